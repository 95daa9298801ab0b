package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// allowPastStart is the query with which a test moves a sale into its draw.
const allowPastStart = "?allow=start-in-past"

// TestObjections meets the server's objections in the dialogs, and checks that an urgent change meets no question.
// The tests of draws and of two drops meet the remaining ones.
func TestObjections(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	b.runSteps(
		step{"past start", b.checkPastStart},
		step{"two objections", b.checkTwoObjections},
		step{"sold units", b.checkChangedSoldUnits},
		step{"unknown exclusion", b.checkUnknownExclusion},
		step{"undo of a pause", b.checkUndoDuringDraw},
		step{"resume all sales", b.checkDrawsEndedDuringStop},
		step{"urgent changes", b.checkUrgentChanges},
		step{"pause without a match", b.checkPauseWithoutMatch},
		step{"shipment of a bundle", b.checkShipmentOfBundle},
		step{"resume after a defect", b.checkResumeAfterDefect},
		step{"resume of all results", b.checkResumeOfAllResults},
		step{"start of a paused SKU", b.checkStartOfPausedSKU},
		step{"shared group", b.checkSharedGroup},
		step{"restock after a draw", b.checkRestockAfterDraw},
		step{"kept pre-orders", b.checkKeptPreorders},
		step{"repeated import of pre-orders", b.checkRepeatedImportOfPreorders},
	)
}

// objectionBox returns the selector of an objection's checkbox.
func objectionBox(code string) string {
	return fmt.Sprintf(`dialog[open] .objection [value=%s]`, code)
}

// waitForObjection waits until a dialog has an unchecked objection whose detail contains a text.
func (b *browser) waitForObjection(code, text string) {
	b.t.Helper()
	b.waitFor(fmt.Sprintf(`document.querySelector(%q).closest('.objection').innerText.includes(%q)`, objectionBox(code)+":not(:checked)", text))
}

// allow selects the checkbox of an objection.
func (b *browser) allow(code string) {
	b.t.Helper()
	b.click(objectionBox(code) + ":not(:checked)")
}

// expectSKU waits until a JavaScript condition on the variable sku is true.
func (b *browser) expectSKU(name, condition string) {
	b.t.Helper()
	b.waitFor(fmt.Sprintf(`fetch('v1/skus/%s?consistency=strong').then((response) => response.json()).then((sku) => %s)`, name, condition))
}

// selectSearch selects the results of a search, which must have the given number of SKUs.
func (b *browser) selectSearch(search string, results int) {
	b.t.Helper()
	b.visit("/#/skus?search="+search, fmt.Sprintf(`%s && document.querySelectorAll('.names tbody tr').length === %d`, skuListReady, results))
	b.selectShownSKUs()
}

func (b *browser) checkPastStart() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/kayak", `{"on_hand":5,"sale_starts_at":"2099-01-05T20:00:00Z"}`, nil)
	b.selectOnly("kayak")
	b.chooseFromMenu(".chosen", "Set start")
	b.fill("dialog [name=at]", "2020-01-05T20:00")
	b.clickButton("Save")
	b.waitForObjection("start-in-past", "kayak")
	if notices := eval[int](b, `document.querySelectorAll('dialog[open] .notice').length`); notices != 1 {
		b.t.Errorf("the question has %d notices, want the objection without the warning that repeats it", notices)
	}
	b.clickButton("Apply change")
	b.waitForText("Nothing was changed. To continue, select “Use the past start anyway”.")
	b.checkViewModes("start-in-past")
	b.expectSKU("kayak", `sku.sale_starts_at.startsWith('2099')`)
	b.allow("start-in-past")
	b.clickButton("Apply change")
	b.expectSKU("kayak", `sku.sale_starts_at.startsWith('2020')`)
	b.visit("/#/diary", `document.querySelector('.diary').textContent.includes('(objections overridden: “Use the past start anyway”)')`)
}

// checkTwoObjections allows only one of two objections at first.
func (b *browser) checkTwoObjections() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/paddle-s", `{"on_hand":5,"max_per_buyer":1,"limit_group":"paddle"}`, nil)
	b.callAPI("PUT", b.adminURL+"/v1/skus/paddle-m", `{"on_hand":5,"max_per_buyer":1,"sale_starts_at":"2099-01-05T20:00:00Z"}`, nil)
	b.visitSKU("paddle-m")
	b.clickButton("Edit policy")
	b.fill("dialog [name=limit_group]", "Paddle")
	b.fill("dialog [name=sale_starts_at]", "2020-01-05T20:00")
	b.clickButton("Save")
	b.waitForObjection("similar-limit-group", "Paddle")
	b.allow("start-in-past")
	b.clickButton("Apply change")
	b.waitForText("To continue, select “Create a separate limit group”.")
	b.checkViewModes("two-objections")
	b.expectSKU("paddle-m", `!sku.limit_group`)
	b.allow("similar-limit-group")
	b.clickButton("Apply change")
	b.waitForMessage("Policy saved.")
	b.expectSKU("paddle-m", `sku.limit_group === 'Paddle' && sku.sale_starts_at.startsWith('2020')`)
}

// checkChangedSoldUnits allows the deletion of one SKU's sold units. Stopping the sale then adds those of another SKU.
func (b *browser) checkChangedSoldUnits() {
	for _, sku := range []string{"flask-1", "flask-2"} {
		b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, `{"on_hand":10}`, nil)
		b.mustBuy(fmt.Sprintf(`{"sku":%q,"quantity":3}`, sku))
	}
	b.callAPI("POST", b.adminURL+"/v1/skus/flask-1/pause", "", nil)
	b.selectSearch("flask", 2)
	b.chooseFromMenu(".chosen", "Delete")
	b.waitForObjection("sold-units", "3 sold units")
	b.allow("sold-units")
	b.click("dialog [name=pause]")
	b.clickButton("Delete 2 SKUs")
	b.waitForText("Nothing was deleted.")
	b.waitForObjection("sold-units", "6 sold units")
	b.expectSKU("flask-2", `sku.paused === false`)
	b.allow("sold-units")
	b.clickButton("Delete 2 SKUs")
	b.waitForMessage("2 SKUs deleted.")
}

// selectAllPegs selects all results of a search that has more than one page, apart from peg-000.
func (b *browser) selectAllPegs(results int) {
	b.t.Helper()
	b.visit("/#/skus?search=peg-", skuListReady)
	b.selectShownSKUs()
	b.clickButton(fmt.Sprint("Select all ", results))
	b.click(".names tbody input")
}

// checkUnknownExclusion deletes the SKU that a selection excludes. A restock has no check, so it meets a 409.
func (b *browser) checkUnknownExclusion() {
	var file strings.Builder
	file.WriteString("sku,on_hand\n")
	for i := range 150 {
		fmt.Fprintf(&file, "peg-%03d,5\n", i)
	}
	b.callAPI("POST", b.adminURL+"/v1/skus/import", file.String(), nil)
	b.selectAllPegs(150)
	b.clickButton("Restock")
	b.callAPI("POST", b.adminURL+"/v1/skus/peg-000/pause", "", nil)
	b.callAPI("DELETE", b.adminURL+"/v1/skus/peg-000", "", nil)
	b.fill("dialog [name=quantity]", "2")
	b.clickButton("Update stock")
	b.waitForObjection("unknown-exclusion", "peg-000")
	b.screenshotViewport("light-unknown-exclusion")
	b.allow("unknown-exclusion")
	b.clickButton("Apply change")
	b.waitForMessage("Added 2 units to each of 149 SKUs.")
	b.expectSKU("peg-001", `sku.on_hand === 7`)
}

func (b *browser) checkUndoDuringDraw() {
	b.createDayLongDraw("canoe", b.shardTime("demo").Add(-time.Hour))
	b.visitSKU("canoe")
	b.clickButton("Pause canoe")
	b.waitForMessage("canoe paused.")
	b.click("#said button")
	b.waitForObjection("interrupted-draw", "canoe")
	b.checkViewModes("undo-during-draw")
	b.allow("interrupted-draw")
	b.clickButton("Undo change")
	b.waitForMessage("canoe reverted.")
	b.expectSKU("canoe", `sku.paused === false`)

	b.clickButton("Pause canoe")
	b.waitForMessage("canoe paused.")
	b.click("#said button")
	b.clickButton("Undo change")
	b.waitForMessage("canoe resumed, with a new draw")
	b.expectSKU("canoe", `sku.paused === false`)
	b.callAPI("POST", b.adminURL+"/v1/skus/canoe/pause", "", nil) // The next step expects no other draw.
}

// checkDrawsEndedDuringStop resumes all sales after two draws have started and ended during the stop.
func (b *browser) checkDrawsEndedDuringStop() {
	start := b.shardTime("demo").Add(10 * time.Minute)
	for _, sku := range []string{"oar-1", "oar-2"} {
		b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, fmt.Sprintf(`{"on_hand":5,"sale_starts_at":%q,"draw_seconds":60}`, start.Format(time.RFC3339)), nil)
	}
	stopVersion := b.stopSales()
	b.callAPI("POST", b.adminURL+"/v1/dev/advance-clock", fmt.Sprintf(`{"to":%q}`, start.Add(5*time.Minute).Format(time.RFC3339)), nil)
	b.visitStoppedSKUs(stopVersion)
	b.clickButton("Resume")
	b.clickButton("Resume all sales")
	b.waitForTexts("dialog[open] .sku-choice li", "oar-1", "oar-2")
	b.checkViewModes("paused-after-stop")
	b.clickButton("Resume with a new draw")
	b.waitForMessage("2 SKUs resumed, with a new draw")
	b.waitFor(noDialog)
}

// checkUrgentChanges postpones and ends a running draw in each dialog, and expects no question.
// The other size of the limit group keeps its start, so the server warns.
func (b *browser) checkUrgentChanges() {
	now := b.shardTime("demo")
	policy := fmt.Sprintf(`{"on_hand":5,"max_per_buyer":1,"limit_group":"raft","sale_starts_at":%q,"draw_seconds":3600}`, now.Format(time.RFC3339))
	for _, sku := range []string{"raft-s", "raft-m"} {
		b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, policy, nil)
	}
	editPolicy := func(field string, at time.Time, message string) {
		b.t.Helper()
		b.visitSKU("raft-s")
		b.clickButton("Edit policy")
		b.fill("dialog [name="+field+"]", b.fieldTime(at.Truncate(time.Minute)))
		b.clickButton("Save")
		b.waitForMessage(message)
	}
	editPolicy("sale_starts_at", now.Add(time.Hour), `"raft" with different start times`)

	b.selectOnly("raft-m")
	b.chooseFromMenu(".chosen", "Set start")
	b.fill("dialog [name=at]", "2099-01-05T20:00")
	b.clickButton("Save")
	b.waitForMessage("raft-m scheduled to start")
	b.waitForMessage(`"raft" with different start times`)
	b.screenshotViewport("light-postponed-size")

	b.callAPI("PATCH", b.adminURL+"/v1/skus/raft-s", `{"sale_starts_at":null,"draw_seconds":null}`, nil)
	editPolicy("sale_ends_at", now.Add(-time.Minute), "Policy saved.")
}

// checkPauseWithoutMatch sends a pause whose search no longer matches. Sales need not be stopped in another way then.
func (b *browser) checkPauseWithoutMatch() {
	b.visit("/#/skus", skuListReady)
	message := eval[string](b, `import('./console/actions.js')
		.then(({pause}) => pause({name: 'them', select: {search: 'no-such-sku'}}))
		.then(() => '', (error) => error.message)`)
	if message == "" || strings.Contains(message, "block the data port") {
		b.t.Errorf("the pause failed with %q, want only the server's error", message)
	}
}

// checkShipmentOfBundle selects a bundle without its component.
func (b *browser) checkShipmentOfBundle() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/rope", `{"on_hand":9}`, nil)
	b.callAPI("PUT", b.adminURL+"/v1/skus/camp-kit", `{"components":[{"sku":"rope","quantity":1}]}`, nil)
	b.callAPI("PUT", b.adminURL+"/v1/skus/camp-mug", `{"on_hand":9}`, nil)
	b.mustBuy(`{"sku":"camp-mug","quantity":1}`)
	b.selectSearch("camp-", 2)
	b.chooseFromMenu(".chosen", "Mark as shipped")
	b.click("dialog [value=everything]")
	b.waitForText("Resulting stock")
	b.clickButton("Mark as shipped")
	b.waitForRejected("camp-kit")
	b.waitForText("SKU camp-kit is a bundle")
	b.screenshotViewport("light-shipment-of-bundle")
}
