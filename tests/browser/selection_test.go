package browser

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// searchSKUs enters a search on the SKUs page, and waits until the list has the given number of rows.
func (b *browser) searchSKUs(search string, rows int) {
	b.t.Helper()
	b.fill("[name=search]", search)
	b.waitFor(fmt.Sprintf(`/^%d SKUs?\./.test(document.querySelector('.finder .note').textContent)`, rows))
}

// selectShownSKUs selects every row of the list.
func (b *browser) selectShownSKUs() {
	b.t.Helper()
	eval[any](b, `document.querySelector('thead input:not(:checked)')?.click()`)
}

// waitForRejected waits until exactly the given SKUs are selected, and each is listed with a reason.
func (b *browser) waitForRejected(skus ...string) {
	b.t.Helper()
	b.waitForText(fmt.Sprintf("%d selected (%[1]d rejected", len(skus)))
	got := eval[[]string](b, `[...document.querySelectorAll('.selected-sku')]
		.filter((item) => item.querySelector('.bad').innerText).map((item) => item.querySelector('a').textContent)`)
	if strings.Join(got, " ") != strings.Join(skus, " ") {
		b.t.Errorf("the selection lists reasons for %q, want %q", got, skus)
	}
}

// checkSelection removes units from SKUs that were selected in two searches. Two of the SKUs have too few units.
func (b *browser) checkSelection() {
	b.callAPI("POST", b.adminURL+"/v1/skus/import", "sku,qty\ncap-1,9\ncap-2,2\ncap-3,9\n<i>parka</i>,1\n", nil)
	b.visit("/#/skus", skuListReady)
	b.searchSKUs("parka", 1)
	b.selectShownSKUs()
	b.searchSKUs("cap-", 3)
	b.selectShownSKUs()
	b.waitForText("4 selected (1 not in this list)")
	b.clickButton("Show selection")
	b.waitForText("<i>parka</i>")

	b.clickButton("Restock")
	b.fill("dialog [name=quantity]", "-5")
	b.clickButton("Update stock")
	b.waitForRejected("<i>parka</i>", "cap-2")
	b.waitForMessage("Removed 5 units from each of 2 SKUs. 2 SKUs were not changed and are still selected.")
	b.waitFor(`[...document.querySelectorAll('.names tbody tr')]
		.map((row) => row.querySelector('input').checked && row.querySelector('.bad').innerText !== '').join() === 'false,true,false'`)
	b.checkViewModes("rejected")

	b.clickButton("Pause 2 SKUs")
	b.waitForMessage("2 SKUs paused")
	b.waitFor(`document.querySelector('.chosen').hidden && !document.querySelector('.names :checked, .names .bad:not(:empty)')`)
}

// checkMenuKeys operates the menu of a selection with the keyboard.
func (b *browser) checkMenuKeys() {
	b.selectShownSKUs()
	eval[any](b, `document.querySelector('.chosen [aria-haspopup]').focus()`)
	for _, press := range []struct{ key, focus string }{
		{kb.Enter, "Set limit"}, {kb.ArrowDown, "Set start"}, {kb.End, "Delete"}, {kb.ArrowDown, "Set limit"},
		{kb.Escape, "More actions"}, {kb.ArrowUp, "Delete"}, {kb.Enter, "Cancel"}, {kb.Enter, "More actions"},
	} {
		b.do(chromedp.KeyEvent(press.key))
		b.waitFor(fmt.Sprintf(`document.activeElement.textContent === %q`, press.focus))
	}
	b.clickButton("More actions")
	b.checkAccessibility("an open menu")
}

// checkDelete deletes the SKUs of checkSelection. Only cap-2 is paused, and a buyer has reserved cap-3.
func (b *browser) checkDelete() {
	b.mustReserve(`{"sku":"cap-3","quantity":1}`)
	b.visit("/#/skus?search=cap-", skuListReady)
	b.selectShownSKUs()
	b.chooseFromMenu(".chosen", "Delete")
	b.waitForText("SKU cap-3 has 1 reserved unit.")
	b.screenshotViewport("light-delete")
	b.clickButton("Delete 3 SKUs")
	b.waitForRejected("cap-1", "cap-3")
	b.chooseFromMenu(".chosen", "Delete")
	b.click(`dialog [name=pause]`)
	b.clickButton("Delete 2 SKUs")
	b.waitForRejected("cap-3")
	b.waitForSKUCount("search=cap-", 1)
	b.expectSKU("cap-3", `sku.paused === false`)
}

// checkSKUChanges checks that the last of the 300 SKUs of checkChangesBeforeSale lists the bulk changes, although the
// audit log names only the first 100 SKUs of each.
func (b *browser) checkSKUChanges() {
	for _, path := range []string{"/#/sku/170299", "/#/diary?search=170299"} {
		b.visit(path, `document.querySelectorAll('.diary tbody tr').length === 5`)
		for _, change := range []string{"Imported 300 SKUs", "Resumed 300 SKUs", "Undo: Updated policy for 300 SKUs"} {
			b.waitForText(change)
		}
		b.screenshotPage("light-changes-" + path[3:6])
	}
	// The search also finds a change that is made while the page is open.
	b.callAPI("POST", b.adminURL+"/v1/bulk", `{"search":"sneaker","paused":true}`, nil)
	b.waitForText("Paused 300 SKUs")
}

// checkBackRestoresFilters opens a SKU from a filtered list, and goes back.
func (b *browser) checkBackRestoresFilters() {
	const search = "r&d 100%25"
	b.callAPI("PUT", b.adminURL+"/v1/skus/lamp", `{"on_hand":0,"metadata":{"name":"`+search+`"}}`, nil)
	b.visit("/#/skus", skuListReady)
	b.fill("[name=filter]", "sold_out")
	b.searchSKUs(search, 1)
	b.click(".names tbody a")
	b.waitFor(`document.querySelector('.hero .badge')?.textContent === 'Sold out'`)
	eval[any](b, `history.back()`)
	b.waitFor(fmt.Sprintf(`document.querySelector('[name=search]')?.value === %q &&
		document.querySelector('[name=filter]').value === 'sold_out' &&
		document.querySelectorAll('.names tbody tr').length === 1`, search))
}

// checkLowStock lists the SKUs that are low in stock, and opens one of them.
func (b *browser) checkLowStock() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/candle-red", `{"on_hand":2,"low_at":10}`, nil)
	b.callAPI("PUT", b.adminURL+"/v1/skus/candle-white", `{"on_hand":393,"low_at":10}`, nil)
	b.visit("/#/skus", skuListReady)
	b.searchSKUs("candle-", 2)
	const badges = `[...document.querySelectorAll('.names tbody .badge')].map((b) => b.textContent).join()`
	b.waitFor(badges + ` === 'Low stock,On sale'`)
	b.screenshotViewport("light-low-stock")
	b.fill("[name=filter]", "low")
	b.waitFor(badges + ` === 'Low stock'`)
	b.click(".names tbody a")
	b.waitFor(`document.querySelector('.hero .badge')?.textContent === 'Low stock'`)
}

// checkWallboardNames shows a SKU that has a slash in its name, and whose sale has ended.
func (b *browser) checkWallboardNames() {
	const sku = "JEANS-32/34"
	file := `{"sku":"` + sku + `","on_hand":7,"sale_ends_at":"2020-01-01T00:00:00Z"}`
	b.callAPI("POST", b.adminURL+"/v1/skus/import", file, nil)
	b.visit("/#/wall/"+url.PathEscape(sku), `document.querySelector('.tiles p')?.textContent`)
	if got := eval[string](b, `document.querySelector('.tiles').textContent`); !strings.HasPrefix(got, sku+"7availableSale ended") {
		b.t.Errorf("the wallboard shows %q, want %s with 7 available units and an ended sale", got, sku)
	}
}

// checkMessagePosition checks that a message is in view, and covers neither the navigation nor the bar of a selection.
func (b *browser) checkMessagePosition() {
	b.visit("/#/skus", skuListReady)
	b.selectShownSKUs()
	for _, width := range []int64{375, 1280} {
		b.setViewMode("light", width, 900)
		for _, scrolled := range []string{"0", "document.body.scrollHeight"} {
			eval[any](b, `import('./console/ui.js').then(({say}) => say('A long message. '.repeat(8), true, () => {}))`)
			eval[any](b, `scrollTo(0, `+scrolled+`)`)
			eval[any](b, nextFrame)
			covered := eval[[]string](b, `['nav', '.chosen'].filter((selector) => {
				const message = document.querySelector('#said').getBoundingClientRect();
				const other = document.querySelector(selector).getBoundingClientRect();
				return message.top < other.bottom && other.top < message.bottom;
			})`)
			if len(covered) > 0 {
				b.t.Errorf("at a width of %d and scrolled to %s, the message covers %q", width, scrolled, covered)
			}
			if !eval[bool](b, `{ const box = document.querySelector('#said').getBoundingClientRect();
				box.top >= 0 && box.bottom <= innerHeight }`) {
				b.t.Errorf("at a width of %d and scrolled to %s, the message is outside the window", width, scrolled)
			}
		}
	}
	b.screenshotViewport("light-message")
}

// checkRejectedRowsInAuditLog checks that the audit log counts the rejected rows of an import.
func (b *browser) checkRejectedRowsInAuditLog() {
	b.callAPI("POST", b.adminURL+"/v1/skus/import", "sku,qty\nbelt,4\ndemo,7\n", nil) // The SKU demo exists.
	b.visit("/#/diary?search=belt", `document.querySelector('.diary tbody tr')`)
	got := eval[string](b, `document.querySelector('.diary tbody tr').textContent`)
	if want := "Imported 1 SKU, 1 rejected"; !strings.Contains(got, want) {
		b.t.Errorf("the entry is %q, want it to contain %q", got, want)
	}
}

// checkRestoreInAuditLog shows the entry of a restore, whose field "skus" is a number instead of a list.
func (b *browser) checkRestoreInAuditLog() {
	b.visit("/#/skus", skuListReady)
	eval[any](b, `{
		const send = fetch;
		window.restore = {at: new Date().toISOString(), operation: 'restore', target: {}, detail: {skus: 3}};
		const page = {data: [restore], next_cursor: null, silent: []};
		window.fetch = async (path, how) => (path.startsWith('v1/diary') ? Response.json(page) : send(path, how));
		location.hash = '#/diary';
	} 0`)
	b.waitForText("Restored a backup")
	b.waitFor(`import('./console/diary.js').then(({marks}) => marks([restore], ['demo']).length === 1)`)
}
