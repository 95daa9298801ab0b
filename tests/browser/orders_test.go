package browser

import (
	"fmt"
	"testing"
)

// TestOrdersAndMessages checks how the console shows orders and buyers, and what it says about changes of the stock.
func TestOrdersAndMessages(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	b.callAPI("PUT", b.adminURL+"/v1/skus/lamp", `{"on_hand":9}`, nil)
	b.callAPI("PUT", b.adminURL+"/v1/skus/postage", `{"tracked":false}`, nil)
	b.runSteps(
		step{"postage", b.checkPostage},
		step{"deleted SKU", b.checkReportOfDeletedSKU},
		step{"order figures", b.checkOrderFigures},
		step{"shared limit", b.checkSharedLimit},
		step{"erasure without orders", b.checkErasureWithoutOrders},
		step{"erasure by order number", b.checkErasureByOrderNumber},
		step{"similar orders", b.checkSimilarOrders},
		step{"exchanged order", b.checkExchangedOrder},
		step{"cleared waitlist entry", b.checkClearedWaitlistEntry},
		step{"pre-order links", b.checkPreorderLinks},
		step{"reversed period", b.checkReversedPeriod},
		step{"changes of a SKU", b.checkChangesOfSKU},
		step{"similar new SKU", b.checkSimilarNewSKU},
		step{"typed reference", b.checkTypedReference},
		step{"settings of an export", b.checkSettingsOfExport},
		step{"export of a limit group", b.checkExportOfLimitGroup},
		step{"undo without effect", b.checkUndoWithoutEffect},
		step{"lost responses", b.checkLostResponses},
		step{"lost import responses", b.checkLostImportResponses},
	)
}

// mustBuy reserves and confirms a cart, and returns the order's ID.
func (b *browser) mustBuy(cart string) string {
	b.t.Helper()
	id := b.mustReserve(cart)
	b.callAPI("POST", b.dataURL+"/v1/reservations/"+id+"/confirm", "", nil)
	return id
}

// expectOrderBadge opens an order, and checks its badge.
func (b *browser) expectOrderBadge(id, want string) {
	b.t.Helper()
	b.visit("/#/find/"+id, `document.querySelector('.story .badge')`)
	if got := eval[string](b, `document.querySelector('.story .badge').textContent`); got != want {
		b.t.Errorf("the badge of the order is %q, want %q", got, want)
	}
}

func (b *browser) checkPostage() {
	shipOnly := func(sku string) (id string) {
		id = b.mustBuy(`{"lines":[{"sku":"lamp","quantity":1},{"sku":"postage","quantity":1}]}`)
		const batch = `{"actions":[{"id":%q,"idempotency_key":"shipment","op":"ship","lines":[{"sku":%q,"quantity":1}]}]}`
		b.callAPI("POST", b.dataURL+"/v1/actions/batch", fmt.Sprintf(batch, id, sku), nil)
		return id
	}
	b.expectOrderBadge(shipOnly("postage"), "Unshipped")
	b.waitForText("Shipped: 1 × postage")
	b.expectOrderBadge(shipOnly("lamp"), "Shipped")
	b.screenshotViewport("light-postage")
	b.waitFor(`!document.querySelector('.story').textContent.includes('Left to pack')`)
	b.expectOrderBadge(b.mustBuy(`{"sku":"postage","quantity":1}`), "Nothing to ship")
}

func (b *browser) checkReportOfDeletedSKU() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/mug", `{"on_hand":5}`, nil)
	b.mustBuy(`{"sku":"mug","quantity":2}`)
	b.callAPI("POST", b.adminURL+"/v1/skus/mug/pause", "", nil)
	b.callAPI("DELETE", b.adminURL+"/v1/skus/mug?allow=sold-units", "", nil)
	b.visit("/#/totals", `[...document.querySelectorAll('.totals tbody tr')].some((row) => row.innerText.match(/^mug\s+2\s/))`)
	b.click(`.totals a[href$="/mug"]`)
	b.waitForText("2 units sold in this period. This SKU has been deleted")
	b.screenshotPage("light-report-deleted")
	b.visit("/#/after/mgu", `document.querySelector('.lead').textContent.startsWith('This SKU does not exist')`)
}
