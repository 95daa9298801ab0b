package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestSaleDialogs prepares, interrupts and reviews sales. Correct work must meet no question, and a dialog must have the controls
// that its messages need. Each step has its own SKUs. The steps that stop all sales come first, while no other draw is running.
func TestSaleDialogs(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	b.runSteps(
		step{"resume after a draw", b.checkResumeAfterFinishedDraw},
		step{"unchecked draws", b.checkResumeWithUncheckedDraws},
		step{"pulled sizes", b.checkPulledSizesAfterStop},
		step{"shared new draw", b.checkSharedNewDraw},
		step{"own new draw", b.checkOwnNewDraw},
		step{"undo of many pauses", b.checkUndoOfManyPauses},
		step{"resume of a sold-out SKU", b.checkResumeOfSoldOutDraw},
		step{"end during a new draw", b.checkEndDuringNewDraw},
		step{"first start", b.checkFirstStart},
		step{"rejected limit", b.checkRejectedLimit},
		step{"policy with an old waitlist", b.checkPolicyWithOldWaitlist},
		step{"renaming with an old waitlist", b.checkRenamingWithOldWaitlist},
		step{"old waitlists in an import", b.checkImportWithOldWaitlists},
		step{"old waitlist in an undo", b.checkUndoWithOldWaitlist},
		step{"old waitlists of many SKUs", b.checkStartOfManyWithOldWaitlists},
		step{"old waitlist in a new draw", b.checkNewDrawWithOldWaitlist},
		step{"next drop", b.checkNextDropWithoutQuestion},
		step{"end of the next drop", b.checkEndOfNextDrop},
		step{"restock without pre-orders", b.checkRestockWithoutPreorders},
		step{"restock for a waitlist", b.checkRestockForWaitlist},
		step{"undo of the end", b.checkUndoOfEndNow},
		step{"latest sale", b.checkReportOfLatestDrop},
		step{"erasure in a report", b.checkReportOmitsErasure},
		step{"export of a product", b.checkExportOfProduct},
	)
}

// createProduct creates five sizes with three units each, and returns their names. policy has further fields, each after a comma.
func (b *browser) createProduct(name, policy string) (skus []string) {
	b.t.Helper()
	for size := range strings.FieldsSeq("S M L XL XXL") {
		sku := name + "-" + size
		b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, fmt.Sprintf(`{"on_hand":3,"max_per_buyer":3,"limit_group":%q%s}`, name, policy), nil)
		skus = append(skus, sku)
	}
	return skus
}

func (b *browser) visitProduct(name string) {
	b.t.Helper()
	b.visit("/#/group/"+name, `document.querySelectorAll('.sizes tbody tr').length === 5`)
}

// drawSince returns the fields of a policy whose draw has started some time ago, and lasts an hour.
func (b *browser) drawSince(ago time.Duration) string {
	return fmt.Sprintf(`,"sale_starts_at":%q,"draw_seconds":3600`, b.shardTime("demo").Add(-ago).Format(time.RFC3339))
}

func (b *browser) expectNoText(text string) {
	b.t.Helper()
	if shown := eval[string](b, `document.body.innerText`); strings.Contains(shown, text) {
		b.t.Errorf("the page shows %q, want it not to:\n%s", text, shown)
	}
}

// checkResumeAfterFinishedDraw resumes a SKU after an edit, and another one after a stop of all sales.
func (b *browser) checkResumeAfterFinishedDraw() {
	for _, sku := range []string{"cap-edited", "cap-stopped"} {
		b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, `{"on_hand":3`+b.drawSince(2*time.Hour)+`}`, nil)
		b.callAPI("POST", b.adminURL+"/v1/skus/"+sku+"/pause", "", nil)
	}
	b.callAPI("PATCH", b.adminURL+"/v1/skus/cap-edited", `{"max_per_buyer":2}`, nil)
	b.callAPI("POST", b.adminURL+"/v1/cluster/stop-sales", "", nil)
	b.callAPI("POST", b.adminURL+"/v1/cluster/resume-sales", "", nil)
	for _, sku := range []string{"cap-edited", "cap-stopped"} {
		b.visitSKU(sku)
		b.clickButton("Resume " + sku)
		b.waitForMessage(sku + " resumed.")
	}
}

// stopSales stops all sales, and returns the version of that stop.
func (b *browser) stopSales() uint64 {
	b.t.Helper()
	var stop struct{ Version uint64 }
	b.callAPI("POST", b.adminURL+"/v1/cluster/stop-sales", "", &stop)
	return stop.Version
}

// visitStoppedSKUs opens the list of SKUs, and waits until it shows a stop of all sales. The cluster's status can be a
// second old, so the page can first show the stop of an earlier step, which can no longer be resumed.
func (b *browser) visitStoppedSKUs(stopVersion uint64) {
	b.t.Helper()
	b.visit("/#/skus", fmt.Sprintf(`import('./console/live.js').then(({live}) => live.salesStop.version === %d)`, stopVersion))
	b.waitForText("All sales are stopped")
}

// checkResumeWithUncheckedDraws gets the response of a cluster that cannot search for interrupted draws.
func (b *browser) checkResumeWithUncheckedDraws() {
	b.visitStoppedSKUs(b.stopSales())
	eval[any](b, `{
		const send = fetch;
		const hint = {options: [{name: 'allow', value: 'interrupted-draw'}]};
		const problem = {status: 503, code: 'shard-unavailable', summary: 'Sales stay stopped.', detail: 'Sales stay stopped.', hint};
		window.fetch = async (path, how) => (path.endsWith('/resume-sales') ? Response.json(problem, {status: 503}) : send(path, how));
	} 0`)
	b.clickButton("Resume")
	b.clickButton("Resume all sales")
	b.waitForText("Sales stay stopped.")
	b.checkViewModes("unchecked-draws")
	b.allow("interrupted-draw")
	b.clickButton("Resume all sales")
	b.waitForMessage("Sales resumed.")
}

// checkPulledSizesAfterStop pauses two sizes for a defect, before a stop of all sales interrupts the draw of the others.
func (b *browser) checkPulledSizesAfterStop() {
	skus := b.createProduct("hoodie", b.drawSince(time.Minute))
	b.callAPI("POST", b.adminURL+"/v1/bulk", `{"skus":["hoodie-XL","hoodie-XXL"],"paused":true}`, nil)
	b.visitStoppedSKUs(b.stopSales())
	b.clickButton("Resume")
	b.clickButton("Resume all sales")
	b.waitForText("Sales resumed, but 3 SKUs are paused")
	b.expectNoText("start in the future")
	b.expectButtons([]string{"Resume with a new draw"}, nil)
	b.clickButton("Cancel")

	b.visit("/#/group/hoodie", `document.querySelector('.how').textContent.startsWith('Paused')`)
	b.clickButton("Resume hoodie")
	b.waitForTexts("dialog[open] .sku-choice li:has(:checked)", skus[:3]...)
	b.waitForObjection("interrupted-draw", "hoodie-S, hoodie-M and hoodie-L")
	b.expectNoText("start in the future")
	b.click("dialog [value=hoodie-L]")
	b.waitForObjection("interrupted-draw", "hoodie-S and hoodie-M")
	b.checkViewModes("resume-of-product")
	b.clickButton("Resume with a new draw")
	b.waitForMessage("2 SKUs resumed, with a new draw")
	b.waitForSKUCount("prefix=hoodie-&filter=paused", 3)
}

// checkSharedNewDraw resumes two sizes after the others have got a new draw.
func (b *browser) checkSharedNewDraw() {
	b.createProduct("parka", b.drawSince(time.Minute))
	b.callAPI("POST", b.adminURL+"/v1/bulk", `{"skus":["parka-XL","parka-XXL"],"paused":true}`, nil)
	start := b.shardTime("demo").Add(time.Hour).UTC().Format(time.RFC3339)
	b.callAPI("POST", b.adminURL+"/v1/bulk", `{"skus":["parka-S","parka-M","parka-L"],"rules":{"sale_starts_at":"`+start+`"}}`, nil)
	b.visitProduct("parka")
	b.clickButton("Resume parka")
	b.waitForText("together with the draw of the product’s other SKUs")
	b.expectNoText("get no new draw")
	b.clickButton("Resume with a new draw")
	b.waitForMessage("2 SKUs resumed, with a new draw")
	b.expectSKU("parka-XL", fmt.Sprintf(`!sku.paused && Date.parse(sku.sale_starts_at) === Date.parse(%q)`, start))
}

// checkOwnNewDraw resumes a size without waiting for the draw of another size. A draw next week is not even offered.
func (b *browser) checkOwnNewDraw() {
	b.createProduct("fleece", b.drawSince(time.Minute))
	resume := func(sku string, untilOtherDraw time.Duration) {
		start := b.shardTime("demo").Add(untilOtherDraw).Format(time.RFC3339)
		b.callAPI("PATCH", b.adminURL+"/v1/skus/fleece-XXL", `{"sale_starts_at":"`+start+`"}`, nil)
		b.callAPI("POST", b.adminURL+"/v1/skus/"+sku+"/pause", "", nil)
		b.visitSKU(sku)
		b.clickButton("Resume " + sku)
		b.waitForObjection("interrupted-draw", sku)
	}
	resume("fleece-S", 7*24*time.Hour)
	b.expectNoText("together with")
	resume("fleece-M", 5*time.Hour)
	b.click("dialog [name=share]")
	b.waitForText("get no new draw")
	b.clickButton("Resume with a new draw")
	b.waitForMessage("fleece-M resumed, with a new draw")
	b.expectSKU("fleece-M", fmt.Sprintf(`Date.parse(sku.sale_starts_at) < %d`, b.shardTime("demo").Add(time.Hour).UnixMilli()))
}

// checkUndoOfManyPauses interrupts more draws than an objection lists.
func (b *browser) checkUndoOfManyPauses() {
	for i := range 11 {
		b.callAPI("PUT", fmt.Sprintf("%s/v1/skus/print-%d", b.adminURL, i), `{"on_hand":3`+b.drawSince(time.Minute)+`}`, nil)
	}
	b.selectSearch("print-", 11)
	b.clickButton("Pause 11 SKUs")
	b.waitForMessage("11 SKUs paused.")
	b.clickButton("Undo")
	b.waitForText("Minutes until the new draw starts")
	b.clickButton("Undo change")
	b.waitForMessage("11 SKUs resumed, with a new draw")
}

func (b *browser) checkResumeOfSoldOutDraw() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/visor", `{"on_hand":0`+b.drawSince(time.Minute)+`}`, nil)
	b.visitSKU("visor")
	b.clickButton("Pause visor")
	b.clickButton("Resume visor")
	b.waitForMessage("visor resumed.")
}

func (b *browser) checkEndDuringNewDraw() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/belt", `{"on_hand":3`+b.drawSince(time.Minute)+`}`, nil)
	end := b.shardTime("belt").Add(30 * time.Minute).Format(time.RFC3339)
	b.callAPI("PATCH", b.adminURL+"/v1/skus/belt", `{"sale_ends_at":"`+end+`"}`, nil)
	b.visitSKU("belt")
	b.clickButton("Pause belt")
	b.clickButton("Resume belt")
	b.clickButton("Resume with a new draw")
	b.waitForText("“Sale ends at” must be")
	b.checkViewModes("end-during-new-draw")
	b.fill("dialog [name=end]", "2099-01-05T20:00")
	b.clickButton("Resume with a new draw")
	b.waitForMessage("The sale ends Mon, 5 Jan 2099")
	b.expectSKU("belt", `!sku.paused && sku.sale_ends_at.startsWith('2099')`)
}

// checkFirstStart follows the manual's steps for new SKUs, with one selection.
func (b *browser) checkFirstStart() {
	b.callAPI("POST", b.adminURL+"/v1/skus/import?paused=true", "sku,qty\nsmock-S,5\nsmock-M,5\n", nil)
	b.selectSearch("smock-", 2)
	b.chooseFromMenu(".chosen", "Set limit")
	b.fill("dialog [name=most]", "2")
	b.click("dialog [value=each]")
	b.clickButton("Save")
	b.waitForMessage("2 SKUs limited")
	b.waitForText("2 per buyer\t")
	b.waitForText("2 selected")
	b.chooseFromMenu(".chosen", "Set start")
	b.fill("dialog [name=at]", "2099-01-05T20:00")
	b.expectNoText("To start afresh")
	b.clickButton("Save")
	b.waitForMessage("2 SKUs scheduled")
	b.clickButton("Resume 2 SKUs")
	b.waitForMessage("2 SKUs resumed.")
}

// checkRejectedLimit deletes the selected SKU while the dialog is open.
func (b *browser) checkRejectedLimit() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/apron", `{"on_hand":0}`, nil)
	b.callAPI("POST", b.adminURL+"/v1/skus/apron/pause", "", nil)
	b.selectOnly("apron")
	b.chooseFromMenu(".chosen", "Set limit")
	b.fill("dialog [name=most]", "2")
	b.callAPI("DELETE", b.adminURL+"/v1/skus/apron", "", nil)
	b.clickButton("Save")
	b.waitFor(`document.querySelector('dialog[open] [role=alert]').textContent !== ''`)
}

// checkPolicyWithOldWaitlist edits a start and another field. The next drop takes over only the schedule.
func (b *browser) checkPolicyWithOldWaitlist() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/poncho", `{"on_hand":0}`, nil)
	b.callAPI("POST", b.dataURL+"/v1/waitlist", `{"sku":"poncho","quantity":1,"buyer_id":"ann"}`, nil)
	b.expectSKU("poncho", `sku.waiting === 1`)
	b.visit("/#/sku/poncho", `document.querySelector('.policy dd')`)
	b.clickButton("Edit policy")
	b.fill("dialog [name=sale_starts_at]", "2099-01-05T20:00")
	b.fill("dialog [name=draw_seconds]", "60")
	b.fill("dialog [name=max_per_reservation]", "2")
	b.clickButton("Save")
	b.clickButton("Prepare next drop")
	b.waitForText("Next drop of poncho")
	b.clickButton("Cancel")
	b.expectSKU("poncho", `sku.max_per_reservation === 2 && !sku.sale_starts_at`)
	b.clickButton("Save")
	b.clickButton("Prepare next drop")
	b.clickButton("Schedule drop")
	b.waitFor(noDialog)
	b.expectSKU("poncho", `sku.sale_starts_at.startsWith('2099') && sku.draw_seconds === 60 && !sku.waiting`)
}

// checkNextDropWithoutQuestion repeats the quantity of the first drop on the day of the creation. Nobody is on a waitlist.
func (b *browser) checkNextDropWithoutQuestion() {
	skus := b.createProduct("tunic", "")
	b.mustBuy(`{"sku":"tunic-S","quantity":3,"buyer_id":"ann"}`)
	b.visitProduct("tunic")
	b.setViewMode("light", 1280, 800)
	b.chooseFromMenu(".hero", "Next drop")
	b.fill("dialog [name=start]", "2099-01-05T20:00")
	b.fill("dialog [name=draw_seconds]", "60")
	for _, sku := range skus {
		b.fill("dialog [data-sku="+sku+"]", "3")
	}
	b.screenshotViewport("light-next-drop-on-laptop")
	if hidden := eval[int](b, `{ const e = document.querySelector('dialog[open]'); e.scrollHeight - e.clientHeight }`); hidden > 0 {
		b.t.Errorf("%d pixels of the dialog need scrolling, want it to fit a laptop's window", hidden)
	}
	b.clickButton("Schedule drop")
	b.waitForMessage("Added 15 units.")
	b.setViewMode("light", 1280, 900)
	b.visit("/#/diary?search=tunic-S", `document.querySelector('.diary').textContent.includes('Draw length')`)
	b.expectNoText("overridden")
}

// checkEndOfNextDrop enters an end before the start, then one during the draw, and then a valid one.
func (b *browser) checkEndOfNextDrop() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/kilt", `{"on_hand":0}`, nil)
	b.selectOnly("kilt")
	b.chooseFromMenu(".chosen", "Next drop")
	b.fill("dialog [name=start]", "2099-01-05T20:00")
	b.fill("dialog [name=draw_seconds]", "600")
	for end, message := range map[string]string{
		"2099-01-04T20:00": "The end must be after the start",
		"2099-01-05T20:05": "“Sale ends at” must be more than 600 seconds after the start",
	} {
		b.fill("dialog [name=end]", end)
		b.clickButton("Schedule drop")
		b.waitForText(message)
		b.expectNoText("again to finish")
	}
	b.fill("dialog [name=end]", "2099-01-06T20:00")
	const submit = `{ const form = document.querySelector('dialog[open] form'); form.requestSubmit(); form.querySelector('[role=alert]').textContent }`
	if message := eval[string](b, submit); message != "" {
		b.t.Errorf("the dialog shows %q during the corrected attempt, want no error", message)
	}
	b.waitForMessage("The next drop of kilt starts")
}

func (b *browser) restockOnPage(sku, units string) {
	b.t.Helper()
	b.visitSKU(sku)
	b.clickButton("Restock")
	b.fill("dialog [name=quantity]", units)
	b.clickButton("Update stock")
}

func (b *browser) checkRestockWithoutPreorders() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/beanie", `{"on_hand":20,"backorder_limit":10}`, nil)
	b.restockOnPage("beanie", "30")
	b.expectSKU("beanie", `sku.on_hand === 50 && sku.backorder_limit === 10`)
}

// checkRestockForWaitlist asks about a sale without a draw only if the waitlist leaves some of the units.
func (b *browser) checkRestockForWaitlist() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/beret", `{"on_hand":0`+b.drawSince(2*time.Hour)+`}`, nil)
	b.callAPI("POST", b.dataURL+"/v1/waitlist", `{"sku":"beret","quantity":1,"buyer_id":"ann"}`, nil)
	b.restockOnPage("beret", "2")
	b.waitForText("Sell these units now?")
	b.clickButton("Cancel")
	b.fill("dialog [name=quantity]", "1")
	b.clickButton("Update stock")
	b.waitForMessage("Added 1 unit to beret. 1 waitlist entry is served first.")
}

// checkUndoOfEndNow reopens a product of which one size is paused.
func (b *browser) checkUndoOfEndNow() {
	b.createProduct("vest", b.drawSince(2*time.Hour))
	b.callAPI("POST", b.adminURL+"/v1/skus/vest-L/pause", "", nil)
	b.selectSearch("vest-", 5)
	b.chooseFromMenu(".chosen", "Set end")
	b.click("dialog [name=now]")
	b.clickButton("Save")
	b.waitForMessage("the sale has ended")
	b.click("#said button")
	b.waitForText("12 units of the following SKUs will go on sale")
	b.waitForText("puts 12 units of 4 SKUs")
	b.waitForText("1 paused SKU (vest-L)")
	b.screenshotViewport("light-undo-of-end")
}

// waitForUnitsSold waits until the sales history, which is recorded in the background, has all sales of a SKU.
func (b *browser) waitForUnitsSold(sku string, want int) {
	b.t.Helper()
	b.waitFor(fmt.Sprintf(`fetch('v1/skus/%s/history').then((response) => response.json())
		.then(({data}) => data.reduce((sum, {sold}) => sum + sold, 0) === %d)`, sku, want))
}

// checkReportOfLatestDrop sells a SKU out, and sells one unit of a second drop.
func (b *browser) checkReportOfLatestDrop() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/sash", `{"on_hand":2}`, nil)
	b.visitSKU("sash")
	b.mustBuy(`{"sku":"sash","quantity":2}`)
	b.waitForUnitsSold("sash", 2)
	start := b.shardTime("sash").Truncate(time.Second).Add(time.Second)
	b.callAPI("PATCH", b.adminURL+"/v1/skus/sash", `{"sale_starts_at":"`+start.Format(time.RFC3339)+`"}`, nil)
	b.callAPI("POST", b.adminURL+"/v1/skus/sash/adjust", `{"delta":10,"reason":"found"}`, nil)
	b.waitForSecondAfter("sash", start)
	b.mustBuy(`{"sku":"sash","quantity":1}`)
	b.waitForUnitsSold("sash", 3)
	b.visit("/#/after/sash", `document.querySelector('.lead').textContent === '1 unit sold in this period. 9 units available now.'`)
}

func (b *browser) checkReportOmitsErasure() {
	since := b.shardTime("demo").Add(-time.Minute).Format(time.RFC3339)
	b.callAPI("PUT", b.adminURL+"/v1/skus/mitten", `{"on_hand":2}`, nil)
	b.callAPI("POST", b.adminURL+"/v1/buyers/erase", `{"buyer_id":"stranger"}`, nil)
	b.visitSKU("mitten")
	b.mustBuy(`{"sku":"mitten","quantity":1}`)
	b.waitForUnitsSold("mitten", 1)
	b.visit("/#/after/mitten?since="+since, `document.querySelector('.diary').innerText.includes('Created with 2 units')`)
	b.expectNoText("Erased")
}

func (b *browser) checkExportOfProduct() {
	b.createProduct("toga", "")
	b.callAPI("PUT", b.adminURL+"/v1/skus/toga-pin", `{"on_hand":2}`, nil)
	b.visitSKU("toga-pin")
	for _, sku := range []string{"toga-M", "toga-pin"} {
		b.mustBuy(fmt.Sprintf(`{"sku":%q,"quantity":1,"buyer_id":"ann"}`, sku))
		b.waitForUnitsSold(sku, 1)
	}
	b.visit("/#/totals?search=toga", `document.querySelectorAll('.totals tbody tr').length === 5`)
	eval[any](b, keepDownloads)
	b.clickButton("Export")
	b.waitFor(`window.savedName`)
	if text := b.savedWorkbookXML(); !strings.Contains(text, "toga-M") || strings.Contains(text, "toga-pin") {
		b.t.Errorf("the export is %s, want toga-M without toga-pin", text)
	}
}

// checkSaleWithNodeDown resumes an interrupted draw and prepares the next drop, while a node of the demo is down.
func (b *browser) checkSaleWithNodeDown() {
	b.outlastElections()
	b.callAPI("POST", b.adminURL+"/v1/demo/n2/kill", "", nil)
	b.createProduct("cloak", b.drawSince(time.Minute))
	b.callAPI("POST", b.adminURL+"/v1/bulk", `{"prefix":"cloak-","paused":true}`, nil)
	b.visit("/#/group/cloak", `document.querySelector('.how').textContent.startsWith('Paused') && document.querySelector('.nodes .bad')`)
	b.clickButton("Resume cloak")
	b.clickButton("Resume with a new draw")
	b.waitForMessage("5 SKUs resumed, with a new draw")

	b.chooseFromMenu(".hero", "Next drop")
	b.fill("dialog [name=start]", "2099-01-05T20:00")
	b.fill("dialog [data-sku=cloak-M]", "4")
	b.clickButton("Schedule drop")
	b.waitForMessage("Added 4 units. All buyers’ limits were reset.")
	b.expectSKU("cloak-M", `sku.on_hand === 7 && !sku.paused && sku.sale_starts_at.startsWith('2099')`)
	b.callAPI("POST", b.adminURL+"/v1/demo/n2/start", "", nil)
	b.visit("/#/", consolePages[0].ready+` && !document.querySelector('.nodes .bad')`)
}
