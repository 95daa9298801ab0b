package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// ridgeSKUs are the sizes of a product, in their natural order. Each has two units in the first drop.
var ridgeSKUs = strings.Fields("ridge-8 ridge-9 ridge-9.5 ridge-10 ridge-11")

// TestTwoDropsWithAWaitlist sells a product out, and prepares its next drop while buyers are on its waitlists.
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
	)
}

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
	b.restockWholeStock()
	b.waitForMessage("Added 2 units to ridge-9. 3 waitlist entries are served first.")
	b.waitForTexts(".sizes [data-label=waiting]", "0 1 0 2 0")
}

// restockWholeStock submits a restock that equals everything that a new SKU has received, which the server takes for a repetition.
func (b *browser) restockWholeStock() {
	b.t.Helper()
	b.clickButton("Update stock")
	b.waitForObjection("may-be-counted", "ridge-9")
	b.allow("may-be-counted")
	b.clickButton("Apply change")
}

func (b *browser) checkSecondDrop() {
	b.chooseFromMenu(".hero", "Set start")
	b.fill("dialog [name=at]", b.fieldTime(b.shardTime("demo").Add(time.Hour).Truncate(time.Minute)))
	b.fill("dialog [name=draw_seconds]", "90")
	b.clickButton("Save")
	b.waitForObjection("old-waitlist", "1 other SKU")
	b.checkViewModes("old-waitlist")
	b.allow("old-waitlist")
	b.clickButton("Apply change")
	b.waitForText(", for 1 min 30 s")
	b.checkViewModes("second-drop")

	// The old waitlist gets its units only when the second drop starts.
	b.clickButton("Restock")
	b.click("dialog .all input")
	b.fill("dialog [name=quantity]", "4")
	b.restockWholeStock()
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
