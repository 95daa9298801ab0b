package browser

import (
	"fmt"
	"testing"
	"time"
)

// TestStaffSlips checks the console's guards against a movement that is entered twice, and against actions that cannot work.
func TestStaffSlips(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t))
	b.runSteps(
		step{"delivery note", b.checkRepeatedDeliveryNote},
		step{"bundle and pre-order", b.checkBundleAndPreorder},
		step{"double click", b.checkDoubleClickOnPause},
		step{"delete", b.checkDeleteOfSoldUnits},
		step{"old count", b.checkOldCount},
	)
}

const noDialog = `!document.querySelector('dialog[open]')`

func (b *browser) visitSKU(sku string) {
	b.visit("/#/sku/"+sku, fmt.Sprintf(`document.querySelector('h1')?.textContent === %q && document.querySelector('.policy dd')`, sku))
}

func (b *browser) selectOnly(sku string) {
	b.visit("/#/skus?search="+sku, skuListReady+` && document.querySelectorAll('.names tbody tr').length === 1`)
	b.selectShownSKUs()
}

func (b *browser) checkRepeatedDeliveryNote() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/shirt", `{"on_hand":13}`, nil)
	b.callAPI("POST", b.adminURL+"/v1/skus/import?delivery=DN-76", "sku,quantity\nshirt,2\n", nil)
	b.visitSKU("shirt")
	restock := func(field, value string) {
		b.waitFor(noDialog)
		b.clickButton("Restock")
		b.fill("dialog [name=quantity]", "5")
		b.fill("dialog [name="+field+"]", value)
		b.clickButton("Update stock")
	}
	restock("note", "DN-77")
	b.waitForMessage("Added 5 units to shirt.")
	restock("note", " DN-77 ")
	b.waitForText("Nothing was changed. The delivery note DN-77 was already recorded for shirt.")
	b.checkViewModes("repeated-delivery")
	b.clickButton("Cancel")
	restock("note", "DN-76")
	b.waitForText("DN-76 is already recorded for shirt with another quantity.")
	b.clickButton("Cancel")
	b.callAPI("POST", b.adminURL+"/v1/skus/import?delivery=DN-77", "sku,quantity\nshirt,5\n", nil)
	b.expectStock("shirt", "20 0 20")
	for _, stock := range []string{"25 0 25", "30 0 30"} {
		restock("reason", "found")
		b.expectStock("shirt", stock)
	}
	b.waitForText("Restocked 5 units: found")

	b.callAPI("PUT", b.adminURL+"/v1/skus/shirt-xl", `{"on_hand":1}`, nil)
	b.selectSearch("shirt", 2)
	restock("note", "DN-77")
	b.waitForMessage("Added 5 units to shirt-xl. The delivery note DN-77 was already recorded for shirt.")
	b.callAPI("POST", b.adminURL+"/v1/skus/import?delivery=DN-77", "sku,quantity\nshirt-xl,5\n", nil)
	b.expectStock("shirt", "30 0 30")
	b.expectStock("shirt-xl", "6 0 6")
}

func (b *browser) checkBundleAndPreorder() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/gift-set", `{"components":[{"sku":"shirt","quantity":2}]}`, nil)
	b.callAPI("PUT", b.adminURL+"/v1/skus/album", `{"on_hand":0,"backorder_limit":20}`, nil)
	b.mustBuy(`{"sku":"album","quantity":3}`)
	b.visitSKU("gift-set")
	b.expectButtons([]string{"Pause gift-set"}, []string{"Restock", "Set limit"})
	b.checkViewModes("bundle")
	b.visitSKU("album")
	b.waitFor(`document.querySelector('.hero .stock .sold').offsetWidth > 0`)
	b.checkViewModes("pre-order")

	b.visit("/#/skus", skuListReady)
	b.waitForText("Pre-order, 0 on hand")
	b.waitForText("Bundle")
	b.selectOnly("gift-set")
	b.clickButton("More actions")
	b.expectButtons([]string{"Set start"}, []string{"Restock", "Set limit", "Mark as shipped"})
	b.screenshotViewport("light-bundle-selected")
	b.clickContaining(".chosen a", "Show components")
	b.waitForText("Bundle components")
}

// checkDoubleClickOnPause sends the second click after the button has changed to Resume.
func (b *browser) checkDoubleClickOnPause() {
	b.visitSKU("shirt")
	b.clickButton("Pause shirt")
	const resume = `[...document.querySelectorAll('.hero button')].find((b) => b.textContent === 'Resume shirt' && b.checkVisibility() && b.ariaDisabled !== 'true')`
	b.waitFor(resume)
	if eval[bool](b, `((button) => (button.dispatchEvent(new MouseEvent('click', {detail: 2})), button.ariaDisabled === 'true'))(`+resume+`)`) {
		b.t.Error("the second click of a double click has started to resume the SKU, want no effect")
	}
}

func (b *browser) checkDeleteOfSoldUnits() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/beaker", `{"on_hand":10}`, nil)
	b.mustBuy(`{"sku":"beaker","quantity":4}`)
	b.selectOnly("beaker")
	b.chooseFromMenu(".chosen", "Delete")
	b.click("dialog [name=pause]")
	b.clickButton("Delete beaker")
	b.waitForText("Nothing was deleted.")
	b.waitForObjection("sold-units", "4 sold units")
	b.checkViewModes("delete-sold-units")
	b.expectStock("beaker", "10 4 6")
	b.allow("sold-units")
	b.clickButton("Delete beaker")
	b.waitForMessage("beaker deleted.")
}

// checkOldCount enters a delivery eight days after a count, which the console names without a question.
func (b *browser) checkOldCount() {
	b.sellAndCount("jug", 30)
	later := time.Now().Add(8 * 24 * time.Hour).UTC().Format(time.RFC3339)
	b.callAPI("POST", b.adminURL+"/v1/dev/advance-clock", fmt.Sprintf(`{"to":%q}`, later), nil)
	b.visitSKU("jug")
	b.waitForText("Last counted on")
	b.checkViewModes("last-count")
	b.clickButton("Restock")
	b.waitForText("jug was last counted on")
	b.checkViewModes("restock-after-old-count")
	b.fill("dialog [name=quantity]", "1")
	b.clickButton("Update stock")
	b.waitForMessage("Added 1 unit to jug.")
}
