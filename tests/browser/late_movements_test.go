package browser

import (
	"fmt"
	"strings"
	"time"
)

// sellAndCount sells four of ten units, and counts the given number without marking any order as shipped. It returns a
// time between the sales and the count, in the form of a date field.
func (b *browser) sellAndCount(sku string, counted int) string {
	b.visit("/#/skus", skuListReady) // The waits run in a page of the console.
	b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, `{"on_hand":10}`, nil)
	b.mustBuy(fmt.Sprintf(`{"sku":%q,"quantity":4}`, sku))
	between := b.shardTime(sku).Add(time.Second).Truncate(time.Second)
	b.waitForSecondAfter(sku, between)
	countedAt := between.Add(time.Second).UTC().Format(time.RFC3339)
	b.callAPI("POST", b.adminURL+"/v1/skus/import?existing=count&shipped=none&counted_at="+countedAt,
		fmt.Sprintf("sku,on_hand\n%s,%d\n", sku, counted), nil)
	return b.fieldTime(between)
}

// fieldTime returns a time in the form of a date field.
func (b *browser) fieldTime(at time.Time) string {
	return eval[string](b, fmt.Sprintf(`import('./console/ui.js').then(({local}) => local(%d))`, at.UnixMilli()))
}

// fillTime enters a result of fieldTime, or only a date, as the time of a stock movement.
func (b *browser) fillTime(within, at string) {
	b.t.Helper()
	date, timeOfDay, _ := strings.Cut(at, "T")
	b.fill(within+" [name=happened_on]", date)
	b.fill(within+" [name=happened_time]", timeOfDay)
}

// askedWhen is the message for a movement after a recent count, until the user has said when it happened.
const askedWhen = "Select “Just now” or “Earlier”."

// checkLateMovements enters a delivery, a loss and a shipment that a count already includes, and a delivery that it does not.
func (b *browser) checkLateMovements() {
	beforeCount := b.sellAndCount("cup", 30)
	b.visit("/#/skus?search=cup", skuListReady+` && document.querySelector('.names tbody tr')`)
	submitRestock := func(units string) {
		b.waitFor(noDialog)
		b.selectShownSKUs()
		b.clickButton("Restock")
		b.fill("dialog [name=quantity]", units)
		b.clickButton("Update stock")
		b.waitForText(askedWhen)
	}
	submitRestock("20")
	b.checkViewModes("restock-after-count")
	b.click("dialog [value=earlier]")
	b.fillTime("dialog", beforeCount[:len(time.DateOnly)])
	b.clickButton("Update stock")
	b.waitForText("Enter the time of day too.")
	b.fillTime("dialog", beforeCount)
	b.clickButton("Update stock")
	b.waitForMessage("Recorded a restock of 20 units for cup. The stock on hand stays as it is")
	b.expectStock("cup", "30 4 26")
	submitRestock("-2")
	b.click("dialog [value=earlier]")
	b.fillTime("dialog", beforeCount)
	b.clickButton("Update stock")
	b.waitForMessage("Recorded a loss of 2 units for cup. The stock on hand stays as it is")
	submitRestock("20")
	b.click("dialog [value=now]")
	b.clickButton("Update stock")
	b.waitForMessage("Added 20 units to cup.")
	b.expectStock("cup", "50 4 46")
	b.waitFor(noDialog)

	b.selectShownSKUs()
	b.chooseFromMenu(".chosen", "Mark as shipped")
	b.click("dialog [value=everything]")
	b.waitForText(askedWhen)
	b.mustBuy(`{"sku":"cup","quantity":1}`)
	b.click("dialog [value=earlier]")
	b.fillTime("dialog", beforeCount)
	b.expectResultingStock("dialog", "4 50 1 49")
	b.checkViewModes("shipment-before-count")
	b.clickButton("Mark as shipped")
	b.waitForMessage("The stock on hand stays as it is")
	b.expectStock("cup", "50 1 49")

	b.uploadFile("note.csv", "sku,quantity\ncup,4\n")
	b.setImportOption("numbers", "delivery")
	b.setImportOption("delivery", "DN-7")
	b.waitForText(askedWhen)
	b.expectButtons(nil, []string{"Import 1 SKU"})
	b.checkViewModes("import-after-count")
	b.click(".result [value=earlier]")
	b.fillTime(".result", beforeCount)
	b.clickButton("Import 1 SKU")
	b.waitForMessage("1 SKU updated")
	b.screenshotPage("light-import-included")
	b.expectStock("cup", "50 1 49")
	b.visit("/#/diary?search=cup", `document.body.innerText.match(/Happened at/g)?.length === 5`)
	b.screenshotPage("light-dated-changes")
}

// checkNextDropAfterCount adds the units of a drop to a SKU that has just been counted.
func (b *browser) checkNextDropAfterCount() {
	b.sellAndCount("urn", 6)
	b.selectOnly("urn")
	b.chooseFromMenu(".chosen", "Next drop")
	b.fill("dialog [name=start]", "2099-01-05T20:00")
	b.fill("dialog [data-sku=urn]", "10")
	b.clickButton("Schedule drop")
	b.waitForText(askedWhen)
	b.checkViewModes("next-drop-after-count")
	b.expectSKU("urn", `!sku.sale_starts_at`)
	b.click("dialog [value=now]")
	b.clickButton("Schedule drop")
	b.waitForMessage("Added 10 units.")
	b.expectSKU("urn", `sku.on_hand === 16`)
}

// checkLaterCount counts a SKU again, which was restocked since that count.
func (b *browser) checkLaterCount() {
	b.sellAndCount("pot", 10)
	countedAt := b.shardTime("pot")
	b.waitForSecondAfter("pot", countedAt)
	b.callAPI("POST", b.adminURL+"/v1/skus/import?delivery=DN-8&allow=may-be-counted", "sku,quantity\npot,20\n", nil)
	b.uploadFile("recount.csv", "sku,on_hand\npot,6\n")
	b.setImportOption("numbers", "count")
	b.setImportOption("counted_at", b.fieldTime(countedAt))
	b.waitForText("Select what has left the warehouse.")
	b.click(".count-shipments [value=nothing]")
	b.expectResultingStock(".result", "0 26 4 22")
	b.click(".count-shipments [value=everything]")
	b.expectResultingStock(".result", "4 26 0 26")
	const explanation = "pot: 6 counted, +20 from restocks, shipments and other movements since"
	b.waitForText(explanation)
	b.checkViewModes("later-count")
	b.clickButton("Import 1 SKU")
	b.waitForText("The stock on hand of 1 SKU differs from the file.")
	b.waitForText(explanation)
	b.expectStock("pot", "26 0 26")

	// A count that matches the stock is recorded too, because it may include a late movement.
	b.uploadFile("same.csv", "sku,on_hand\npot,26\n")
	b.setImportOption("numbers", "count")
	b.setImportOption("counted_at", b.fieldTime(b.shardTime("pot")))
	b.clickButton("Record count")
	b.waitForMessage("1 SKU unchanged")
	b.waitFor(fmt.Sprintf(`fetch('v1/skus/pot').then((response) => response.json())
		.then((sku) => Date.parse(sku.last_counted_at) >= %d)`, 1000*(countedAt.Unix()+1)))
}
