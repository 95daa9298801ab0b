package browser

import (
	"fmt"
	"net/url"
	"time"
)

// expectInStory waits for a text in the cards of the Orders page.
func (b *browser) expectInStory(texts ...string) {
	b.t.Helper()
	for _, text := range texts {
		b.waitFor(fmt.Sprintf(`[...document.querySelectorAll('.story')].some((card) => card.innerText.includes(%q))`, text))
	}
}

// checkOrderFigures ships four units of nine, cancels the others, and returns two.
func (b *browser) checkOrderFigures() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/vase", `{"on_hand":9}`, nil)
	id := b.mustBuy(`{"sku":"vase","quantity":9,"reference":"W-9","buyer_id":"vera"}`)
	for i, action := range []string{
		`"op":"ship","lines":[{"sku":"vase","quantity":4}]`,
		`"op":"return","from":"unshipped"`,
		`"op":"return","from":"shipped","lines":[{"sku":"vase","quantity":2}]`,
	} {
		body := fmt.Sprintf(`{"actions":[{"id":%q,"idempotency_key":"step-%d",%s}]}`, id, i, action)
		b.callAPI("POST", b.dataURL+"/v1/actions/batch", body, nil)
	}
	b.visit("/#/find/"+id, `document.querySelector('.story')`)
	b.expectInStory("Ordered: 9 × vase", "Shipped: 4 × vase", "Canceled or exchanged: 5 × vase", "Returned: 2 × vase", "your store’s own system")
}

// checkSharedLimit shows a buyer who has bought two sizes of a limit group.
func (b *browser) checkSharedLimit() {
	for _, sku := range []string{"tee-S", "tee-M"} {
		b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, `{"on_hand":9,"max_per_buyer":3,"limit_group":"tees"}`, nil)
		b.mustBuy(fmt.Sprintf(`{"sku":%q,"quantity":1,"buyer_id":"vera"}`, sku))
	}
	b.visit("/#/find/vera", `document.body.innerText.includes('2 of 3 used')`)
	if lines := eval[int](b, `document.body.innerText.split('Per-buyer limit').length - 1`); lines != 1 {
		b.t.Errorf("the buyer's card has %d limits, want one for the group", lines)
	}
	b.checkViewModes("order-cards")
	b.clickButton("Reset limit")
	b.waitForText("limit for all SKUs in the limit group tees")
}

// checkErasureWithoutOrders erases a buyer whose ID is only in the audit log.
func (b *browser) checkErasureWithoutOrders() {
	const isInAuditLog = `fetch('v1/diary').then((response) => response.text()).then((log) => log.includes('gone@example.org') === %t)`
	b.callAPI("PUT", b.adminURL+"/v1/skus/belt", `{"on_hand":9,"max_per_buyer":1}`, nil)
	b.callAPI("DELETE", b.adminURL+"/v1/skus/belt/buyers/gone@example.org", "", nil)
	b.waitFor(fmt.Sprintf(isInAuditLog, true))
	b.visit("/#/find/gone@example.org", `document.body.innerText.includes('No orders found')`)
	b.clickButton("Erase this buyer ID")
	b.screenshotViewport("light-erase-without-orders")
	b.clickButton("Erase permanently")
	b.waitForMessage("No order had the buyer ID “gone@example.org”")
	b.waitFor(fmt.Sprintf(isInAuditLog, false))
}

func (b *browser) checkPreorderLinks() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/game", `{"on_hand":0,"backorder_limit":3}`, nil)
	id := b.mustBuy(`{"sku":"game","quantity":1,"reference":"W-31"}`)
	b.visit("/#/find", `document.querySelector('.preorders')?.checkVisibility()`)
	b.clickButton("Awaiting stock")
	b.waitFor(fmt.Sprintf(`document.querySelector('.preorders a[href="#/find/%s"]').textContent === 'W-31'`, id))
}

func (b *browser) checkReversedPeriod() {
	now := b.shardTime("lamp")
	period := url.Values{"since": {now.Format(time.RFC3339)}, "until": {now.Add(-time.Hour).Format(time.RFC3339)}}
	for _, report := range []string{"/#/totals?", "/#/after/lamp?"} {
		b.visit(report+period.Encode(), `document.body.innerText.includes('“From” must be earlier than “To”')`)
	}
}
