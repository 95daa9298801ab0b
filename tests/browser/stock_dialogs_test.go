package browser

import (
	"fmt"
	"testing"
	"time"
)

// TestStockDialogs checks that the dialogs about stock say only what happened, and ask only what matters.
func TestStockDialogs(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	b.visit("/#/skus", skuListReady)
	b.runSteps(
		step{"orders after the count", b.checkOrdersAfterCount},
		step{"nothing to mark", b.checkShipmentOfNoOrders},
		step{"blocked deletion", b.checkBlockedDeletion},
		step{"cart during a deletion", b.checkCartDuringDeletion},
		step{"shipment before a deletion", b.checkShipmentBeforeDeletion},
		step{"loss within the safety stock", b.checkLossWithinSafetyStock},
		step{"undo of a resume", b.checkUndoOfResume},
		step{"pasted SKU", b.checkPastedSKU},
		step{"accents and untracked SKUs", b.checkAccentsAndUntrackedFilter},
	)
}

// sellAfter creates a SKU with ten units, and sells two of them. It returns an earlier time, in the form of a date field.
func (b *browser) sellAfter(sku string) string {
	b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, `{"on_hand":10}`, nil)
	b.waitForSecondAfter(sku, b.shardTime(sku))
	earlier := b.shardTime(sku).Truncate(time.Second)
	b.waitForSecondAfter(sku, earlier)
	b.mustBuy(fmt.Sprintf(`{"sku":%q,"quantity":2}`, sku))
	return b.fieldTime(earlier)
}

// checkOrdersAfterCount counts a SKU twice before its only order, and then ships that order. Nothing asks about the shipment.
func (b *browser) checkOrdersAfterCount() {
	countedAt := b.sellAfter("rug")
	for _, counted := range []int{9, 8} {
		b.visit("/#/skus", skuListReady)
		b.uploadFile("count.csv", fmt.Sprintf("sku,on_hand\nrug,%d\n", counted))
		b.setImportOption("numbers", "count")
		b.setImportOption("counted_at", countedAt)
		b.clickButton("Import 1 SKU")
		b.expectStock("rug", fmt.Sprintf("%d 2 %d", counted, counted-2))
	}
	b.visitSKU("rug")
	b.chooseFromMenu(".hero", "Mark as shipped")
	b.click("dialog [value=everything]")
	b.expectResultingStock("dialog", "2 6 0 6")
	b.clickButton("Mark as shipped")
	b.waitForMessage("Marked 2 units as shipped")
	b.expectStock("rug", "6 0 6")
}

// checkShipmentOfNoOrders says that everything left before the only order was paid.
func (b *browser) checkShipmentOfNoOrders() {
	beforeOrder := b.sellAfter("mat")
	b.selectOnly("mat")
	b.chooseFromMenu(".chosen", "Mark as shipped")
	b.click("dialog [value=everything]")
	b.expectResultingStock("dialog", "2 8 0 8")
	b.fillTime("dialog", beforeOrder)
	b.expectResultingStock("dialog", "0 10 2 8")
	b.clickButton("Mark as shipped")
	b.waitForMessage("No orders were marked as shipped")
	b.expectStock("mat", "10 2 8")
}

func (b *browser) checkBlockedDeletion() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/sock", `{"on_hand":10}`, nil)
	b.mustReserve(`{"sku":"sock","quantity":2}`)
	b.selectOnly("sock")
	b.chooseFromMenu(".chosen", "Delete")
	b.waitForText("SKU sock has 2 reserved units.")
	b.waitFor(`!document.querySelector('dialog [name=pause]').checkVisibility()`)
	b.clickButton("Delete sock")
	b.waitForText("Nothing was deleted.")
	b.expectSKU("sock", `!sku.paused && sku.version === 1`)
}

// checkCartDuringDeletion lets a buyer reserve one of two SKUs between the dialog's check and its pause. That SKU then gets
// a running draw, so that the buyer needs no turn, but the pause interrupts the draw.
func (b *browser) checkCartDuringDeletion() {
	b.callAPI("POST", b.adminURL+"/v1/skus/import", "sku,on_hand\nglove-1,5\nglove-2,5\n", nil)
	b.selectSearch("glove", 2)
	b.chooseFromMenu(".chosen", "Delete")
	b.clickButton("Delete 2 SKUs")
	b.waitForText("Nothing was deleted. To continue, select “Stop selling glove-1 and glove-2, and delete them”.")
	b.click("dialog [name=pause]")
	eval[any](b, `{ const send = fetch; window.fetch = async (path, how) => {
		if (how?.body?.includes('"paused":true')) await new Promise((release) => { window.releasePause = release });
		return send(path, how);
	} } 0`)
	b.clickButton("Delete 2 SKUs")
	b.waitFor(`window.releasePause`)
	b.mustReserve(`{"sku":"glove-2","quantity":1}`)
	b.callAPI("PATCH", b.adminURL+"/v1/skus/glove-2", `{"low_at":1`+b.drawSince(time.Minute)+`}`, nil)
	eval[any](b, `releasePause(); 0`)
	b.waitForRejected("glove-2")
	b.waitFor(`document.querySelector('#said').textContent === '1 SKU deleted. 1 SKU was not changed and is still selected.'`)
	b.expectSKU("glove-2", `sku.paused === false`)
}

// checkShipmentBeforeDeletion deletes a SKU from its own page. It has an earlier shipment, and a new paid order.
func (b *browser) checkShipmentBeforeDeletion() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/scarf", `{"on_hand":10}`, nil)
	b.callAPI("POST", b.dataURL+"/v1/reservations/"+b.mustBuy(`{"sku":"scarf","quantity":1}`)+"/ship", "", nil)
	b.mustBuy(`{"sku":"scarf","quantity":3}`)
	b.visitSKU("scarf")
	b.chooseFromMenu(".hero", "Delete")
	b.waitForText("SKU scarf has 3 sold units that are not marked as shipped.")
	b.checkViewModes("delete-blocked")
	b.clickButton("Mark as shipped")
	b.click("dialog [value=everything]")
	b.expectResultingStock("dialog", "3 6 0 6")
	b.clickButton("Mark as shipped")
	b.waitForText("Stop selling scarf, and delete it")
	b.click("dialog [name=pause]")
	b.clickButton("Delete scarf")
	b.waitForMessage("scarf deleted.")
	b.waitFor(`location.hash === '#/skus'`)
}

func (b *browser) checkLossWithinSafetyStock() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/vase", `{"on_hand":20,"safety_stock":5}`, nil)
	b.mustBuy(`{"sku":"vase","quantity":15}`)
	b.visitSKU("vase")
	remove := func(units string) {
		b.waitFor(noDialog)
		b.clickButton("Restock")
		b.fill("dialog[open] [name=quantity]", "-"+units)
		b.clickButton("Update stock")
	}
	remove("1")
	b.waitFor(`document.querySelector('#said').textContent === 'Removed 1 unit from vase. Undo'`)
	b.waitForText("The safety stock lacks 1 unit. No order is affected.")
	b.waitForTexts(".hero .legend.big b", "15", "0", "0", "4")
	b.waitForTexts(".hero .badge", "Sold out, safety stock low")
	b.checkViewModes("safety-stock-low")
	remove("6")
	b.waitForText("This will leave a shortfall of 2 units.")
	b.waitForTexts("dialog[open]:last-of-type .main", "Cancel")
	b.clickButton("Remove units")
	b.waitForMessage("This left a shortfall of 2 units.")
	b.waitForTexts(".hero .badge", "Shortfall of 2")
}

func (b *browser) checkUndoOfResume() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/belt", `{"on_hand":5}`, nil)
	b.callAPI("POST", b.adminURL+"/v1/skus/belt/pause", "", nil)
	b.visitSKU("belt")
	b.clickButton("Resume belt")
	b.waitForMessage("belt resumed.")
	b.click("#said button")
	b.waitForText("1 SKU will be paused.")
	b.screenshotViewport("light-undo-resume")
	b.clickButton("Undo change")
	b.waitForMessage("belt paused.")
}

func (b *browser) checkPastedSKU() {
	b.startCreatingSKU(" tie-1\u00a0")
	b.clickButton("Create")
	b.waitFor(`location.hash === '#/sku/tie-1'`)
}

func (b *browser) checkAccentsAndUntrackedFilter() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/voucher", `{"tracked":false,"metadata":{"name":"Café voucher"}}`, nil)
	b.visit("/#/skus?search=cafe", skuListReady)
	b.waitForTexts(".names tbody a", "voucher")
	b.visit("/#/skus", skuListReady)
	b.fill("[name=filter]", "not_tracked")
	b.waitForTexts(".names tbody a", "voucher")
}
