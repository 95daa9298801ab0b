package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// ridgeSKUs are the sizes of a product, in their natural order. Each has two units in the first drop.
var ridgeSKUs = strings.Fields("ridge-8 ridge-9 ridge-9.5 ridge-10 ridge-11")

// TestTwoDropsWithAWaitlist sells a product out, and prepares its next drop while buyers are on its waitlists. It then
// runs two draws and a pre-order with the console's defaults, while buyers keep calling.
func TestTwoDropsWithAWaitlist(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1", "--shards", "2", "--in-use", "2"))
	b.runSteps(
		step{"first drop", b.checkFirstDrop},
		step{"restock", b.checkRestockWithWaitlist},
		step{"second drop", b.checkSecondDrop},
		step{"pause", b.checkPauseDuringDraw},
		step{"no limit", b.checkRemovedLimit},
		step{"count", b.checkCountQuestions},
		step{"formats", b.checkNamesSizesAndDurations},
		step{"two draws with a crowd", b.checkTwoDrawsWithCrowd},
		step{"pre-order with a crowd", b.checkPreorderWithCrowd},
	)
}

// crestSKUs are the sizes of a product that is sold in two draws, with a limit of crestLimit units for each buyer.
var crestSKUs = strings.Fields("crest-7 crest-8 crest-9 crest-10 crest-11")

const crestLimit = 2

func (b *browser) checkFirstDrop() {
	for _, sku := range ridgeSKUs {
		const policy = `{"on_hand":2,"max_per_buyer":2,"limit_group":"ridge-10-group","buyer_required":true,"metadata":{"name":"Ridge Runner US %s"}}`
		b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, fmt.Sprintf(policy, strings.TrimPrefix(sku, "ridge-")), nil)
		order := b.mustReserve(fmt.Sprintf(`{"sku":%q,"quantity":2,"buyer_id":"first-%s"}`, sku, sku))
		b.callAPI("POST", b.dataURL+"/v1/reservations/"+order+"/confirm", "", nil)
		if sku != "ridge-11" {
			b.callAPI("POST", b.dataURL+"/v1/reservations/"+order+"/ship", "", nil)
		}
	}
	for i, sku := range strings.Fields("ridge-9 ridge-9 ridge-9 ridge-10 ridge-10") {
		b.callAPI("POST", b.dataURL+"/v1/waitlist", fmt.Sprintf(`{"sku":%q,"quantity":1,"buyer_id":"waiting-%d"}`, sku, i), nil)
	}
	b.visit("/#/skus?search=ridge", skuListReady)
	b.waitForTexts(".names tbody a", ridgeSKUs...)
	b.visit("/#/group/ridge-10-group", `document.querySelector('.hero h1').textContent === 'Ridge Runner'`)
	b.waitForTexts(".sizes [data-label=waiting]", "0 3 0 2 0")
	b.waitForTexts(".legend.big li:first-child, .sale-totals li", "2 sold, not shipped", "5 on the waitlist")
	b.expectButtons([]string{"Pause Ridge Runner"}, nil)
	b.waitFor(`document.querySelector('.wide-and-side + .buckets')`)
	b.waitFor(`[...document.querySelectorAll('.bucket-bar .sold')].some((piece) => piece.style.width === '100%')`)
	b.checkViewModes("first-drop")
}

func (b *browser) checkRestockWithWaitlist() {
	b.clickButton("Restock")
	b.click(`dialog [value="ridge-9"]`)
	b.fill("dialog [name=quantity]", "2")
	b.waitForText("3 waitlist entries are served first.")
	b.checkViewModes("restock-with-waitlist")
	b.clickButton("Update stock")
	b.waitForMessage("Added 2 units to ridge-9. 3 waitlist entries are served first.")
	b.waitForTexts(".sizes [data-label=waiting]", "0 1 0 2 0")
}

func (b *browser) checkSecondDrop() {
	b.chooseFromMenu(".hero", "Set start")
	b.fill("dialog [name=at]", b.fieldTime(b.shardTime("demo").Add(time.Hour).Truncate(time.Minute)))
	b.fill("dialog [name=draw_seconds]", "90")
	b.clickButton("Save")
	b.waitForText("3 waitlist entries of 2 SKUs")
	b.checkViewModes("old-waitlist")
	b.clickButton("Prepare next drop")
	b.waitFor(`document.querySelector('dialog [name=start]').value === document.querySelector('dialog [name=at]').value`)
	b.waitForText("Clear the waitlists (3 waiting)")
	b.clickButton("Cancel")
	b.clickButton("Save")
	b.clickButton("Serve the waitlist first")
	b.waitForText(", for 1 min 30 s")
	b.checkViewModes("second-drop")

	// The old waitlist gets its units only when the second drop starts.
	b.clickButton("Restock")
	b.click("dialog .all input")
	b.fill("dialog [name=quantity]", "4")
	b.clickButton("Update stock")
	b.waitForTexts(".hero .number, .sizes [data-label=waiting]", "20", "0 1 0 2 0")
	started := b.shardTime("demo").Add(-time.Hour).Format(time.RFC3339)
	for _, sku := range ridgeSKUs {
		b.callAPI("PATCH", b.adminURL+"/v1/skus/"+sku+allowPastStart, `{"sale_starts_at":"`+started+`"}`, nil)
	}
	b.mustBuy(`{"sku":"ridge-8","quantity":2,"buyer_id":"second"}`)
	b.waitForTexts(".hero .number, .sale-totals:not([hidden])", "15")
	b.screenshotPage("light-second-drop-started")
}

func (b *browser) checkPauseDuringDraw() {
	start := b.shardTime("demo").Add(-time.Minute).Format(time.RFC3339)
	b.callAPI("PATCH", b.adminURL+"/v1/skus/ridge-8", `{"draw_seconds":3600,"sale_starts_at":"`+start+`"}`, nil)
	b.visit("/#/sku/ridge-8", `document.querySelector('.hero') && document.querySelector('.policy').textContent.includes('1 h')`)
	b.clickButton("Pause ridge-8")
	b.waitForMessage("ridge-8 paused. A draw is running")
}

func (b *browser) checkRemovedLimit() {
	b.visit("/#/group/ridge-10-group", `document.querySelector('.sizes tbody tr')`)
	b.clickButton("Set limit")
	b.click("dialog [name=none]")
	b.clickButton("Save")
	b.waitForText("These SKUs no longer share a limit")
	b.waitForTexts(".former-group a", ridgeSKUs...)
	b.checkViewModes("former-group")
}

// checkCountQuestions imports a correct count, which the page must neither reject nor date by itself.
func (b *browser) checkCountQuestions() {
	expectQuestion := func(question string) {
		b.t.Helper()
		b.waitForText(question)
		b.waitFor(`!/rejected|missing/.test(document.querySelector('.result').innerText)`)
		b.expectButtons(nil, []string{"Import 1 SKU"})
	}
	b.visit("/#/skus", skuListReady)
	b.uploadFile("count.csv", "sku,on_hand\ndemo,7\n")
	expectQuestion("These SKUs already exist.")
	b.setImportOption("numbers", "count")
	expectQuestion("Enter the time of the count, or select")
	b.checkViewModes("count-time")
	countedAt := b.shardTime("demo").Truncate(time.Second)
	b.waitForSecondAfter("demo", countedAt)
	b.setImportOption("counted_at", b.fieldTime(countedAt))
	b.clickButton("Import 1 SKU")
	b.waitForMessage("1 SKU updated")
}

func (b *browser) checkNamesSizesAndDurations() {
	expect := func(script, expression, want string) {
		b.t.Helper()
		if got := eval[string](b, `import('./console/`+script+`').then((m) => `+expression+`)`); got != want {
			b.t.Errorf("%s returned %q, want %q", expression, got, want)
		}
	}
	for _, names := range []string{
		"shoe-7 shoe-8 shoe-10 shoe-10.25 shoe-10.5 shoe-11",
		"ART100.7 ART100.7.5 ART100.10",
		"TEE_S_BLK TEE_XL_BLK TEE_2XL_BLK TEE_3XL_BLK",
		"9W 10W 10.5W",
		"eu-42 eu-42,5 eu-43",
		"tee-xxs tee-XS tee-s tee-M tee-L tee-XL tee-XXL tee-3XL",
		"jeans-9/34 jeans-32/30 jeans-32/34",
		"cap-black-S cap-black-L cap-red-S",
		"mug mug-01 mug-1 mug-inf mug-nan",
	} {
		expect("size-order.js", fmt.Sprintf(`%q.split(' ').reverse().sort(m.compareSizes).join(' ')`, names), names)
	}
	expect("product-name.js", `m.nameOfGroup('tee', [{sku: 'tee-S'}, {sku: 'tee-M'}])`, "tee")
	expect("product-name.js", `m.nameOfGroup('tee-M-group', [{sku: 'tee-S'}, {sku: 'tee-M'}])`, "2 SKUs")
	expect("product-name.js", `m.nameOfGroup('Summer tee', [{sku: 'S'}, {sku: 'M'}])`, "Summer tee")
	expect("product-name.js", `m.nameOfGroup('mug', [{sku: 'mug'}, {sku: 'mug-xl'}])`, "mug")
	expect("product-name.js", `m.nameOfGroup('ridge-10-group', [{sku: 'ridge-10'}, {sku: 'ridge-10.5'}])`, "2 SKUs")
	for names, want := range map[string]string{
		"Tee Small|Tee X-Large":         "Tee",
		"Jeans W32 L34|Jeans W33 L32":   "Jeans",
		"The Hobbit|The Silmarillion":   "group",
		"US 9|US 10":                    "group",
		"Air Max 9|Air Max 10":          "Air Max",
		"Runner (EU 41)|Runner (EU 42)": "Runner",
		"Tee, black, S|Tee, white, XL":  "Tee",
	} {
		expect("product-name.js", fmt.Sprintf(`m.nameOfGroup('group', %q.split('|').map((name, i) => ({sku: 'sku-' + i, name})))`, names), want)
	}
	expect("ui.js", `[59, 60, 5400, 129601].map((seconds) => m.duration(1000 * seconds)).join()`, "59 s,1 min,1 h 30 min,1 day 12 h 1 s")
}

// checkTwoDrawsWithCrowd sells 10 units, and then 15. The crowd can buy those 15 only if its limits were reset.
func (b *browser) checkTwoDrawsWithCrowd() {
	for _, sku := range crestSKUs {
		b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, `{"on_hand":0}`, nil)
	}
	buyers := b.startCrowd(crestSKUs...)
	b.selectSearch("crest-", len(crestSKUs))
	b.chooseFromMenu(".chosen", "Set limit")
	b.fill("dialog [name=most]", fmt.Sprint(crestLimit))
	b.click("dialog [value=together]")
	b.fill("dialog [name=group]", "crest")
	b.clickButton("Save")
	b.waitForMessage("5 SKUs limited to 2 per buyer")

	b.selectSearch("crest-", len(crestSKUs))
	start := b.fillNextDrop(".chosen", "2")
	b.fill("dialog [name=draw_seconds]", "60")
	b.clickButton("Schedule drop")
	b.waitForMessage("with a draw of 60 seconds. Added 10 units.")
	buyers.expectBought(0)
	b.advanceClock(start.Add(time.Minute))
	b.checkPurchases(buyers.expectBought(10), start)

	for _, sku := range crestSKUs[:2] {
		b.callAPI("POST", b.dataURL+"/v1/waitlist", fmt.Sprintf(`{"sku":%q,"quantity":1,"buyer_id":"waiting-%[1]s"}`, sku), nil)
	}
	b.visit("/#/group/crest", `document.querySelector('.sizes tbody tr')`)
	start = b.fillNextDrop(".hero", "3")
	b.fill("dialog [data-sku=crest-10]", "1") // Each quantity is a request of its own.
	b.fill("dialog [data-sku=crest-11]", "5")
	b.checkViewModes("next-drop-dialog")
	for _, failure := range []struct{ path, body, message string }{
		{"v1/bulk", "sale_starts_at", "Setting the start did not finish"},
		{"/waitlist", "", "Clearing the waitlist of crest-7 did not finish"},
		{"/buyers", "", "Resetting the limits did not finish"},
	} {
		b.failNextWrite(failure.path, failure.body, false)
		b.clickButton("Schedule drop")
		b.waitForText(failure.message)
		buyers.expectBought(10)
		b.expectSKU("crest-7", `sku.on_hand === 2`)
	}
	b.failNextWrite("v1/bulk", `"delta":1`, true)
	b.clickButton("Schedule drop")
	b.waitForText("Adding the units did not finish")
	b.waitForText("may or may not have been applied. Click “Schedule drop” again")
	b.screenshotViewport("light-next-drop-failed")
	buyers.expectBought(10)
	b.clickButton("Schedule drop")
	b.waitForMessage("with a draw of 60 seconds. Added 15 units.")
	for i, onHand := range []int{5, 5, 5, 3, 7} {
		b.expectSKU(crestSKUs[i], fmt.Sprintf(`sku.on_hand === %d && !sku.waiting`, onHand))
	}
	buyers.expectBought(10)
	b.advanceClock(start.Add(time.Minute))
	b.checkPurchases(buyers.expectBought(25)[10:], start)
}

// fillNextDrop opens the dialog from a menu, and enters the units of each size. It returns the start, which is in about an hour.
func (b *browser) fillNextDrop(menu, units string) time.Time {
	b.t.Helper()
	start := b.shardTime("demo").Add(time.Hour).Truncate(time.Minute)
	b.setLocale("en-GB", "UTC") // A local time is ambiguous when summer time ends.
	b.chooseFromMenu(menu, "Next drop")
	b.fill("dialog [name=start]", b.fieldTime(start))
	for _, sku := range crestSKUs {
		b.fill(fmt.Sprintf("dialog [data-sku=%s]", sku), units)
	}
	return start
}

func (b *browser) advanceClock(to time.Time) {
	b.t.Helper()
	b.callAPI("POST", b.adminURL+"/v1/dev/advance-clock", fmt.Sprintf(`{"to":%q}`, to.Format(time.RFC3339)), nil)
}

// failNextWrite fails the next write whose path and body contain the given texts. If isApplied is set, only its response is lost.
func (b *browser) failNextWrite(path, body string, isApplied bool) {
	b.t.Helper()
	eval[any](b, fmt.Sprintf(`{ const send = fetch; window.fetch = async (path, how) => {
		const isWrite = ['POST', 'DELETE'].includes(how?.method) && !/dry_run|bulk.check/.test(path);
		if (!isWrite || !path.includes(%q) || !String(how.body).includes(%q)) return send(path, how);
		window.fetch = send;
		if (%t) await (await send(path, how)).text();
		throw new TypeError('The connection was lost.');
	} } 0`, path, body, isApplied))
}

// checkPurchases checks the purchases of one drop.
func (b *browser) checkPurchases(purchases []purchase, start time.Time) {
	b.t.Helper()
	unitsByBuyer := make(map[string]int)
	for _, p := range purchases {
		unitsByBuyer[p.BuyerID]++
		if p.CreatedAt.Before(start) {
			b.t.Errorf("%s bought a unit at %v, want no sale before %v", p.BuyerID, p.CreatedAt, start)
		}
	}
	for buyer, units := range unitsByBuyer {
		if buyer == "" || units > crestLimit {
			b.t.Errorf("buyer %q bought %d units, want at most %d, and none for a guest", buyer, units, crestLimit)
		}
	}
}

// checkPreorderWithCrowd sells 10 pre-orders, whose units arrive in three deliveries. Each is entered in another way.
func (b *browser) checkPreorderWithCrowd() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/atlas", `{"on_hand":0,"backorder_limit":10}`, nil)
	buyers := b.startCrowd("atlas")
	buyers.expectBought(10)
	b.visitSKU("atlas")
	restock := func(units, note string) {
		b.t.Helper()
		b.clickButton("Restock")
		b.fill("dialog[open] [name=quantity]", units)
		b.fill("dialog[open] [name=note]", note)
		b.clickButton("Update stock")
	}

	restock("1", "")
	b.waitForText("atlas: from 10 to 9")
	b.checkViewModes("lower-preorder-limit")
	b.failNextWrite("v1/bulk", "delta", false)
	b.clickButton("Lower limit and restock")
	b.waitForText("The change was interrupted")
	b.clickButton("Update stock")
	b.waitForMessage("Added 1 unit to atlas. The pre-order limit of atlas was lowered to 9. Undoing the delivery does not raise it again.")
	buyers.expectBought(10)

	restock("3", "DN-2")
	b.clickButton("Lower limit and restock")
	b.waitForMessage("Added 3 units to atlas. The pre-order limit of atlas was lowered to 6.")
	buyers.expectBought(10)

	b.visit("/#/skus", skuListReady)
	b.uploadFile("delivery.csv", "sku,qty\natlas,6\n")
	b.waitForText("These SKUs already exist.")
	b.setImportOption("numbers", "delivery")
	b.setImportOption("delivery", "DN-3")
	b.expectButtons([]string{"Import 1 SKU"}, nil)
	b.callAPI("PATCH", b.adminURL+"/v1/skus/atlas", `{"backorder_limit":5}`, nil) // The preview is now outdated.
	b.clickButton("Import 1 SKU")
	b.waitForText("atlas: from 5 to 0")
	b.clickButton("Lower limit and restock")
	b.expectSKU("atlas", `sku.on_hand === 10 && !sku.backorder_limit && !sku.backordered`)
	buyers.expectBought(10)
}
