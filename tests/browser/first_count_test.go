package browser

import (
	"fmt"
	"testing"
	"time"
)

// TestFirstCount counts SKUs that have paid orders, but no reported shipment. It then enters late paperwork, and counts again.
func TestFirstCount(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	b.runSteps(
		step{"import", b.checkFirstCountImport},
		step{"dialog", b.checkShipmentDialog},
		step{"shortfall", b.checkCountWithShortfall},
		step{"late movements", b.checkLateMovements},
		step{"next drop", b.checkNextDropAfterCount},
		step{"later count", b.checkLaterCount},
		step{"first and later count", b.checkFirstAndLaterCount},
		step{"reported shipments", b.checkCountWithReportedShipments},
	)
}

// sellFourOfTen creates a SKU with ten units, and sells four of them in two orders. It returns a time between the orders,
// in the form of a date field.
func (b *browser) sellFourOfTen(sku string) string {
	b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, `{"on_hand":10}`, nil)
	b.mustBuy(fmt.Sprintf(`{"sku":%q,"quantity":1}`, sku))
	between := b.shardTime(sku).Add(2 * time.Second).Truncate(time.Second)
	b.waitForSecondAfter(sku, between)
	b.mustBuy(fmt.Sprintf(`{"sku":%q,"quantity":3}`, sku))
	return b.fieldTime(between)
}

// expectResultingStock waits for the shipped, on-hand, committed and available units in the first row of each table of the preview.
func (b *browser) expectResultingStock(within, want string) {
	b.t.Helper()
	b.waitFor(fmt.Sprintf(`[...document.querySelectorAll('%s .shipments tbody tr:first-child td')]
		.map((cell) => cell.textContent).join(' ') === %q`, within, want))
}

// expectStock waits for the on-hand, committed and available units of a SKU.
func (b *browser) expectStock(sku, want string) {
	b.t.Helper()
	b.waitFor(fmt.Sprintf(`fetch('v1/skus/%s?consistency=strong').then((response) => response.json())
		.then((sku) => [sku.on_hand, sku.committed, sku.available].join(' ') === %q)`, sku, want))
}

func (b *browser) previewCount(name, rows string) {
	b.t.Helper()
	b.uploadFile(name, "sku,on_hand\n"+rows)
	b.setImportOption("numbers", "count")
	b.setImportOption("booked", "on")
}

func (b *browser) checkFirstCountImport() {
	b.visit("/#/skus", skuListReady)
	between := b.sellFourOfTen("mug")
	b.previewCount("count.csv", "mug,9\ndemo,7\n")
	b.waitForText("What had left the warehouse when you counted?")
	b.expectButtons(nil, []string{"Import 1 SKU", "Import 2 SKUs"})
	b.checkViewModes("first-count-question")
	b.click(".count-shipments [value=everything]")
	b.waitForText("Enter the time of the count.")
	b.expectButtons(nil, []string{"Import 1 SKU", "Import 2 SKUs"})
	b.waitFor(`!document.querySelector('.count-shipments').hidden`)
	b.fill(".count-shipments [name=counted_at]", between)
	b.expectResultingStock(".result", "1 9 3 6")
	b.fill(".count-shipments [name=counted_at]", "")
	b.waitForText("Enter the time of the count.")
	b.click(".count-shipments [value=some]")
	b.fill(".count-shipments [name=paid_before]", between)
	b.expectResultingStock(".result", "1 9 3 6")
	b.checkViewModes("first-count-preview")
	b.click(".count-shipments [value=nothing]")
	b.expectResultingStock(".result", "0 9 4 5")
	b.expectStock("mug", "10 4 6")
	b.clickButton("Import 2 SKUs")
	b.waitForMessage("2 SKUs updated")
	b.expectStock("mug", "9 4 5")
}

func (b *browser) checkShipmentDialog() {
	between := b.sellFourOfTen("jug")
	b.visit("/#/skus?search=ug", skuListReady)
	b.selectShownSKUs()
	b.chooseFromMenu(".chosen", "Mark as shipped")
	b.clickButton("Mark as shipped")
	b.waitForText("Nothing was changed. Select what has left the warehouse.")
	b.click("dialog [value=nothing]")
	b.expectResultingStock("dialog", "0 10 4 6")
	b.click("dialog [value=some]")
	b.fill("dialog [name=paid_before]", "2131-01-01T00:00")
	b.waitForText("is in the future")
	b.fill("dialog [name=paid_before]", between)
	b.waitForText(askedWhen)
	b.click("dialog [value=now]")
	b.expectResultingStock("dialog", "1 9 3 6")
	b.checkViewModes("mark-as-shipped")
	b.expectStock("jug", "10 4 6")
	b.clickButton("Mark as shipped")
	b.waitForMessage("Marked 5 units as shipped: units sold before")
	b.expectStock("jug", "9 3 6")
}

// checkFirstAndLaterCount answers once for a SKU without shipments, and for one that has been counted before.
func (b *browser) checkFirstAndLaterCount() {
	b.sellAndCount("pan", 10)
	b.sellFourOfTen("wok")
	b.waitForSecondAfter("wok", b.shardTime("wok"))
	b.uploadFile("both.csv", "sku,on_hand\npan,10\nwok,6\n")
	b.setImportOption("numbers", "count")
	b.setImportOption("counted_at", b.fieldTime(b.shardTime("wok")))
	b.waitForText("Select what has left the warehouse.")
	b.click(".count-shipments [value=everything]")
	b.expectResultingStock(".result", "4 6 0 6 4 10 0 10")
	b.checkViewModes("first-and-later-count")
	b.click(".count-shipments [name=still_here]")
	b.expectResultingStock(".result", "4 6 0 6 0 10 4 6")
	b.clickButton("Import 1 SKU")
	b.expectStock("wok", "6 0 6")
	b.expectStock("pan", "10 4 6")
}

// checkCountWithReportedShipments ships a single order. Neither a first count nor a later one then meets a question.
func (b *browser) checkCountWithReportedShipments() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/lid", `{"on_hand":10}`, nil)
	b.mustBuy(`{"sku":"lid","quantity":4}`)
	b.callAPI("POST", b.dataURL+"/v1/reservations/"+b.mustBuy(`{"sku":"wok","quantity":1}`)+"/ship", "", nil)
	b.previewCount("lids.csv", "lid,9\npan,8\n")
	b.expectButtons([]string{"Import 2 SKUs"}, nil)
	b.waitFor(`document.querySelector('.count-shipments').hidden`)
	b.clickButton("Import 2 SKUs")
	b.expectStock("lid", "9 4 5")
	b.expectStock("pan", "8 4 4")
}

func (b *browser) checkCountWithShortfall() {
	b.visit("/#/skus", skuListReady)
	b.previewCount("short.csv", "demo,900\njug,1\n")
	b.waitFor(`document.querySelector('.result .notice.critical')?.textContent.includes('1 SKU ("jug") with a shortfall of 2 units')`)
	b.checkViewModes("import-shortfall")
	b.click(".count-shipments [value=nothing]")
	b.clickButton("Import 2 SKUs")
	b.waitForMessage("with a shortfall of 2 units")
	b.visit("/#/skus?filter=shortfall", skuListReady)
	b.waitFor(`[...document.querySelectorAll('.names .badge')].map((badge) => badge.textContent).join() === 'Shortfall of 2'`)
	b.checkViewModes("shortfall-list")
	b.visit("/#/sku/jug", `document.querySelector('.hero .badge')?.textContent === 'Shortfall of 2'`)
	b.checkViewModes("shortfall-sku")
}
