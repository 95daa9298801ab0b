package browser

import (
	"fmt"
	"time"
)

// checkLimitRequiresBuyer sets a per-buyer limit in each dialog. A limit needs no further option to require a buyer ID.
func (b *browser) checkLimitRequiresBuyer() {
	b.visit("/#/skus", skuListReady)
	b.clickButton("Create SKU")
	b.fill("dialog [name=sku]", "boot-1")
	b.fill("dialog [name=on_hand]", "5")
	b.fill("dialog [name=most]", "2")
	b.waitForText("every reservation needs a buyer ID")
	b.screenshotViewport("light-create-limit")
	b.clickButton("Create")
	b.waitFor(`document.querySelector('.policy')?.textContent.includes('Max per buyer2')`)

	b.clickButton("Set limit")
	b.fill("dialog [name=most]", "3")
	b.waitForText("every reservation needs a buyer ID")
	b.screenshotViewport("light-set-limit")
	b.clickButton("Save")
	b.waitFor(`document.querySelector('.policy').textContent.includes('Max per buyer3')`)

	b.clickButton("Edit policy")
	b.click("dialog [name=buyer_required]")
	b.screenshotViewport("light-policy-buyer")
	b.checkAccessibility("the option that requires a buyer ID")
	b.clickButton("Save")
	b.waitFor(`document.querySelector('.policy').textContent.includes('Require a buyer IDYes')`)
}

// checkRetriedPolicyChange loses the response to a policy change. Saving again must replay the change, although the version
// in the dialog is then outdated.
func (b *browser) checkRetriedPolicyChange() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/boot-2", `{"on_hand":5}`, nil)
	b.visit("/#/sku/boot-2", `document.querySelector('h1')?.textContent === 'boot-2' && document.querySelector('.policy dd')`)
	b.clickButton("Edit policy")
	b.fill("dialog [name=max_per_buyer]", "4")
	eval[any](b, `{ const send = fetch; window.fetch = async (path, how) => {
		const response = await send(path, how);
		if (how?.method !== 'PATCH') return response;
		window.fetch = send;
		throw new TypeError('The response was lost.');
	} } 0`)
	b.clickButton("Save")
	b.waitFor(`document.querySelector('dialog[open] [role=alert]').textContent !== ''`)
	b.clickButton("Save")
	b.waitForMessage("Policy saved.")
}

// checkLimitScope gives each answer to the question about a limit for several SKUs. Ann has reserved one size, which
// counts toward her limit for another size only while the sizes share the limit.
func (b *browser) checkLimitScope() {
	b.callAPI("POST", b.adminURL+"/v1/skus/import", "sku,qty\nmule-41,5\nmule-42,5\nmule-43,5\n", nil)
	openDialog := func(limit string) {
		b.t.Helper()
		b.visit("/#/skus?search=mule-", skuListReady)
		b.selectShownSKUs()
		b.chooseFromMenu(".chosen", "Set limit")
		b.fill("dialog [name=most]", limit)
	}
	save := func(choice, message string) {
		b.t.Helper()
		b.click("dialog " + choice)
		b.clickButton("Save")
		b.waitForMessage(message)
	}
	expectCounted := func(want int) {
		b.t.Helper()
		b.waitFor(fmt.Sprintf(`fetch('v1/skus/mule-42/buyers/ann').then((response) => response.json())
			.then(({counted}) => counted === %d)`, want))
	}

	openDialog("1")
	if eval[bool](b, `document.querySelector('dialog[open] form').checkValidity()`) {
		b.t.Fatal("the dialog can be saved without a scope for the limit, want it to require one")
	}
	b.waitFor(`new Set([...document.querySelectorAll('[aria-haspopup]')].map((menu) => menu.textContent)).size === 2`)
	b.click("dialog [value=together]")
	b.waitFor(`document.querySelector('dialog [name=group]').validity.valueMissing`)
	b.fill("dialog [name=group]", "mule")
	save("[value=together]", "3 SKUs limited to 1 per buyer, for all SKUs in the limit group mule together.")
	b.waitForText("1 per buyer across mule")
	b.mustReserve(`{"sku":"mule-41","quantity":1,"buyer_id":"ann"}`)
	expectCounted(1)

	openDialog("2")
	b.click("dialog [value=together]")
	b.checkViewModes("limit-scope")
	save("[value=keep]", "3 SKUs limited to 2 per buyer.")
	expectCounted(1)

	openDialog("2")
	save("[value=each]", "3 SKUs limited to 2 per buyer, for each SKU separately.")
	expectCounted(0)

	b.callAPI("PATCH", b.adminURL+"/v1/skus/mule-41", `{"limit_group":"mules"}`, nil)
	openDialog("")
	save("[name=none]", "3 SKUs updated: per-buyer limit removed.")
}

// checkSKUOrders lists more orders than fit on one page, and opens one of them.
func (b *browser) checkSKUOrders() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/sandal", `{"on_hand":100}`, nil)
	b.visit("/#/sku/sandal", `document.querySelector('.policy dd')`)
	b.clickButton("List orders")
	b.waitForText("This SKU has no open orders")

	paid := b.mustReserve(`{"lines":[{"sku":"demo","quantity":1},{"sku":"sandal","quantity":2}],"reference":"W-1","buyer_id":"ann"}`)
	b.callAPI("POST", b.dataURL+"/v1/reservations/"+paid+"/confirm", "", nil)
	b.clickButton("Refresh orders")
	b.waitFor(`/^W-1\t.*\tUnshipped\tann\t2\t0\t2$/.test(document.querySelector('.sku-orders tbody tr').innerText)`)
	b.checkViewModes("sku-orders")

	for range 50 {
		b.mustReserve(`{"sku":"sandal","quantity":1}`)
	}
	b.clickButton("Refresh orders")
	b.waitForText("Showing the oldest 50 orders.")
	b.clickButton("Show more orders")
	b.waitForText("51 orders, oldest first.")
	b.clickContaining(".sku-orders a", "W-1")
	b.waitForText("1 order found: 0 units reserved, 3 units sold.")
}

// checkNextDrop sells out a SKU, and then resets its buyers and clears its waitlist.
func (b *browser) checkNextDrop() {
	const annHasUsed = `fetch('v1/skus/clog/buyers/ann').then((response) => response.json()).then(({counted}) => counted === %d)`
	b.visit("/#/sku/demo", `document.querySelector('.policy dd')`)
	b.expectButtons([]string{"Edit policy"}, []string{"Reset all limits", "Clear waitlist"})

	b.callAPI("PUT", b.adminURL+"/v1/skus/clog", `{"on_hand":1,"max_per_buyer":1,"limit_group":"clogs","buyer_required":true}`, nil)
	b.mustReserve(`{"sku":"clog","quantity":1,"buyer_id":"ann"}`)
	for _, buyer := range []string{"bob", "cat"} {
		b.callAPI("POST", b.dataURL+"/v1/waitlist", `{"sku":"clog","quantity":1,"buyer_id":"`+buyer+`"}`, nil)
	}
	b.visit("/#/sku/clog", `document.querySelector('.policy').textContent.includes('Waitlist2 entries')`)
	b.checkViewModes("next-drop")

	b.clickButton("Reset all limits")
	b.waitForText("all SKUs in the limit group clogs, so every buyer can buy up to 1 unit again")
	b.waitFor(fmt.Sprintf(annHasUsed, 1))
	// The first attempts time out. The user's retry must have the same key.
	eval[any](b, `{ const send = fetch; window.keys = new Set(); window.fetch = async (path, how) => {
		if (how?.method !== 'DELETE') return send(path, how);
		keys.add(how.headers['Idempotency-Key']);
		return window.isReachable ? send(path, how) : Response.json({code: 'outcome-unknown'}, {status: 504});
	} } 0`)
	b.clickButton("Reset all limits")
	b.waitForText("Click “Reset all limits” again to finish it.")
	b.screenshotViewport("light-reset-buyers")
	eval[any](b, `window.isReachable = true`)
	b.clickButton("Reset all limits")
	b.waitForMessage("All buyers’ limits were reset for all SKUs in the limit group clogs.")
	b.waitFor(fmt.Sprintf(annHasUsed, 0))
	if keys := eval[int](b, `keys.size`); keys != 1 {
		b.t.Errorf("the dialog sent %d idempotency keys, want 1", keys)
	}

	b.clickButton("Clear waitlist")
	b.waitForText("The waitlist has 2 entries.")
	b.editNextResponse("/waitlist", `() => ({pending_shards: [2]})`)
	b.clickButton("Clear waitlist")
	b.waitForMessage("Canceled 2 entries on the waitlist of clog. The change is not yet in effect on 1 shard")
	b.expectButtons([]string{"Reset all limits"}, []string{"Clear waitlist"})
	b.waitForText("Reset all buyers’ limits (limit group clogs)")
	b.waitForText("Cleared the waitlist (2 entries)")
	b.screenshotPage("light-next-drop-prepared")
}

// checkDraw schedules a draw in each way, follows a running one, and removes it.
func (b *browser) checkDraw() {
	const length = "dialog [name=draw_seconds]"
	setStart := func(at, seconds string) {
		b.t.Helper()
		b.visit("/#/skus?search=runner-", skuListReady)
		b.selectShownSKUs()
		b.chooseFromMenu(".chosen", "Set start")
		b.fill("dialog [name=at]", at)
		b.fill(length, seconds)
	}
	expectPolicy := func(condition string) {
		b.t.Helper()
		b.waitFor(`fetch('v1/skus/runner-41?consistency=strong').then((response) => response.json()).then((sku) => ` + condition + `)`)
	}

	b.visit("/#/skus", skuListReady)
	b.clickButton("Create SKU")
	b.fill("dialog [name=sku]", "runner-41")
	b.fill("dialog [name=on_hand]", "5")
	b.fill(length, "300")
	b.clickButton("Create")
	b.waitFor(`document.querySelector('dialog[open] [role=alert]').textContent.includes('“Draw length')`)
	b.screenshotViewport("light-draw-create")
	b.fill("dialog [name=opens]", "2020-01-05T20:00")
	b.clickButton("Create")
	b.waitForText("is in the past")
	b.clickButton("Cancel")
	b.fill("dialog [name=opens]", "2031-01-05T20:00")
	b.clickButton("Create")
	b.waitFor(`/Draw ends atSun, 5 Jan 2031, 20:05/.test(document.querySelector('.policy').textContent)`)

	b.callAPI("PUT", b.adminURL+"/v1/skus/runner-42", `{"on_hand":5}`, nil)
	setStart("2031-01-06T20:00", "")
	b.clickButton("Save")
	b.waitForMessage("2 SKUs scheduled to start Mon, 6 Jan 2031")
	expectPolicy(`sku.draw_seconds === 300`)
	setStart("2031-01-07T20:00", "600")
	b.checkViewModes("draw-start")
	b.clickButton("Save")
	b.waitForMessage("with a draw of 600 seconds.")
	b.waitFor(`document.querySelector('.names tbody').textContent.match(/Draw until 7 Jan[^:]*20:10/g)?.length === 2`)

	// The dialog cannot show the seconds of this start, and must keep them when only the length changes.
	b.callAPI("PATCH", b.adminURL+"/v1/skus/runner-41", `{"sale_starts_at":"2031-01-08T20:00:30.250Z"}`, nil)
	b.visit("/#/skus?search=runner-41", `/Draw until [89] Jan/.test(document.querySelector('.names tbody')?.textContent) &&
		document.querySelectorAll('.names tbody tr').length === 1`)
	b.selectShownSKUs()
	b.chooseFromMenu(".chosen", "Set start")
	b.fill(length, "900")
	b.clickButton("Save")
	expectPolicy(`sku.draw_seconds === 900 && sku.sale_starts_at === '2031-01-08T20:00:30.250Z'`)

	// A start that has passed is kept too, so that changing the length of a running draw does not repeat the draw.
	b.callAPI("PATCH", b.adminURL+"/v1/skus/runner-41"+allowPastStart, `{"sale_starts_at":"2020-01-08T20:00:30.250Z"}`, nil)
	b.visit("/#/skus?search=runner-41", `/On sale/.test(document.querySelector('.names tbody')?.textContent) &&
		document.querySelectorAll('.names tbody tr').length === 1`)
	b.selectShownSKUs()
	b.chooseFromMenu(".chosen", "Set start")
	b.fill(length, "800")
	b.clickButton("Save")
	expectPolicy(`sku.draw_seconds === 800 && sku.sale_starts_at === '2020-01-08T20:00:30.250Z'`)

	// The policy form cannot show the milliseconds of this start, and must not start a new draw by dropping them.
	start := b.shardTime("runner-41").Add(-time.Minute).Format("2006-01-02T15:04:05") + ".250Z"
	b.callAPI("PATCH", b.adminURL+"/v1/skus/runner-41", `{"sale_starts_at":"`+start+`","draw_seconds":3600}`, nil)
	b.waitForText("Draw running")
	b.screenshotViewport("light-draw-list")
	b.visit("/#/wall/runner-41/runner-42", `/draw ends .*Draw starts/.test(document.querySelector('.tiles').textContent)`)
	b.screenshotViewport("light-draw-wall")
	b.visit("/#/sku/runner-41", `/Draw running.*Draw ends in \d/.test(document.querySelector('.hero').textContent)`)
	b.checkViewModes("draw")
	b.clickButton("Edit policy")
	b.fill("dialog [name=max_per_reservation]", "2")
	b.screenshotViewport("light-draw-policy")
	b.clickButton("Save")
	expectPolicy(`sku.max_per_reservation === 2 && sku.sale_starts_at === '` + start + `'`)

	setStart("", "")
	b.click("dialog [name=none]")
	b.clickButton("Save")
	b.clickButton("Admit buyers")
	b.waitForMessage("2 SKUs updated: no start time")
	expectPolicy(`!sku.draw_seconds && !sku.sale_starts_at`)
	b.visit("/#/diary", `document.querySelector('.diary').textContent.includes('Draw length (seconds): 600')`)
	b.screenshotViewport("light-draw-audit-log")
}
