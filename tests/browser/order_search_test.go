package browser

import (
	"fmt"
	"net/http"
	"strings"
)

// expectNotOnPage checks that the page shows none of the texts now.
func (b *browser) expectNotOnPage(texts ...string) {
	b.t.Helper()
	shown := eval[string](b, `document.body.innerText`)
	for _, text := range texts {
		if strings.Contains(shown, text) {
			b.t.Errorf("the page shows %q, want it not to:\n%s", text, shown)
		}
	}
}

// openSearch opens the Orders page with a search, and waits for the complete result.
func (b *browser) openSearch(text string) {
	b.t.Helper()
	b.visit("/#/find/"+text, `/orders? found/.test(document.querySelector('main [role=status]').textContent) &&
		!document.querySelector('.search [aria-disabled=true]')`)
}

// checkExchangedOrder exchanges one of two units, and exchanges it back. The buyer has paid for two units throughout.
func (b *browser) checkExchangedOrder() {
	for _, sku := range []string{"polo", "jumper"} {
		b.callAPI(http.MethodPut, b.adminURL+"/v1/skus/"+sku, `{"on_hand":9}`, nil)
	}
	id := b.mustBuy(`{"sku":"polo","quantity":2,"reference":"X-4"}`)
	exchange := func(from, to string) {
		const batch = `{"actions":[{"id":%q,"idempotency_key":%q,"op":"exchange",
			"instead_of":[{"sku":%[2]q,"quantity":1}],"lines":[{"sku":%q,"quantity":1}]}]}`
		b.callAPI(http.MethodPost, b.dataURL+"/v1/actions/batch", fmt.Sprintf(batch, id, from, to), nil)
		b.openSearch("X-4")
		b.expectNotOnPage("Ordered:")
	}
	exchange("polo", "jumper")
	b.expectInStory("Remaining items: 1 × jumper, 1 × polo", "Canceled or exchanged: 1 × polo")
	b.checkViewModes("exchanged-order")
	exchange("jumper", "polo")
	b.expectInStory("Remaining items: 2 × polo")
}

// checkClearedWaitlistEntry compares a cleared entry with a canceled cart that has the same lifetime of 30 days.
func (b *browser) checkClearedWaitlistEntry() {
	b.callAPI(http.MethodPut, b.adminURL+"/v1/skus/vinyl", `{"on_hand":1}`, nil)
	cart := b.mustReserve(`{"sku":"vinyl","quantity":1,"ttl_seconds":2592000}`)
	b.callAPI(http.MethodPost, b.dataURL+"/v1/waitlist", `{"sku":"vinyl","quantity":1,"buyer_id":"wanda"}`, nil)
	b.waitFor(`fetch('v1/skus/vinyl?consistency=strong').then((response) => response.json()).then((sku) => sku.waiting === 1)`)
	b.callAPI(http.MethodDelete, b.adminURL+"/v1/skus/vinyl/waitlist", "", nil)
	b.waitFor(`fetch('v1/reservations?buyer=wanda').then((response) => response.json()).then(({data}) => data.length === 0)`)
	b.callAPI(http.MethodPost, b.dataURL+"/v1/reservations/"+cart+"/cancel", "", nil)

	b.openSearch("wanda")
	b.expectNotOnPage("Reserved until", "The units were released")
	b.expectInStory("Waitlist entry ended", "Joined the waitlist", "Removed from the waitlist.")
	b.checkViewModes("cleared-waitlist-entry")
	b.openSearch(cart)
	b.expectInStory("Reserved until", "The units were released")
}

// checkSimilarOrders searches for an address and an order number that have no order, but are parts of another customer's.
func (b *browser) checkSimilarOrders() {
	b.mustBuy(`{"sku":"lamp","quantity":1,"buyer_id":"cust31@example.com","reference":"Z-5001"}`)
	for _, complete := range []string{"Z-500", "cust3@example.com"} {
		b.openSearch(complete)
		b.expectNotOnPage("cust31@example.com", "Z-5001")
		b.waitForText("The order may still be valid")
	}
	b.checkViewModes("no-exact-order")
	b.clickButton("Show similar orders")
	b.expectInStory("cust31@example.com")
	b.waitForText("may belong to other customers")
	b.expectButtons(nil, []string{"Erase this buyer ID", "Erase personal data"})
	b.screenshotViewport("light-similar-orders")
}

// checkErasureByOrderNumber checks that a search by order number offers to erase only that order's buyer.
func (b *browser) checkErasureByOrderNumber() {
	b.mustBuy(`{"sku":"lamp","quantity":1,"buyer_id":"xena@example.com","reference":"X-5"}`)
	b.openOrdersAfterRetention()
	b.searchOrders("X-5")
	b.expectNotOnPage("Erase this buyer ID", "Erase personal data")
	b.waitForText("search for the buyer ID from your store’s records")

	b.openSearch("X-5")
	b.expectNotOnPage("Erase this buyer ID")
	b.clickButton("Erase personal data")
	b.waitForText("Erase the buyer ID “xena@example.com”?")
	b.clickButton("Erase permanently")
	b.waitForMessage("Personal data erased for xena@example.com.")
	b.openSearch("xena@example.com")
	b.waitForText("No orders found")
}

// checkErasureWithNodeDown follows the advice to repeat an erasure that a node has missed. It needs the demo, which can
// kill nodes.
func (b *browser) checkErasureWithNodeDown() {
	b.outlastElections()
	b.callAPI(http.MethodPut, b.adminURL+"/v1/skus/lamp", `{"on_hand":9}`, nil)
	b.mustBuy(`{"sku":"lamp","quantity":1,"buyer_id":"dora@example.com","reference":"D-1"}`)
	b.openSearch("dora@example.com")
	b.waitFor(`document.querySelector('#live.connected') && ` + clusterIsHealthy)
	b.callAPI(http.MethodPost, b.adminURL+"/v1/demo/n3/kill", "", nil)
	b.waitFor(`document.querySelector('#health.warning:not([hidden])').textContent.includes('n3 is down')`)
	b.clickButton("Erase personal data")
	b.clickButton("Erase permanently")
	b.waitForText("because n3 did not respond. Erase it again when all nodes are up.")
	b.screenshotViewport("light-erasure-with-node-down")
	b.clickButton("Cancel")
	b.waitForText("No orders found")

	b.callAPI(http.MethodPost, b.adminURL+"/v1/demo/n3/start", "", nil)
	b.waitFor(clusterIsHealthy)
	b.clickButton("Erase this buyer ID")
	b.clickButton("Erase permanently")
	b.waitForMessage("It was erased from the audit log")
}
