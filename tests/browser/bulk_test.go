package browser

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// waitForText waits until the page shows a text.
func (b *browser) waitForText(text string) {
	b.t.Helper()
	b.waitFor(fmt.Sprintf(`document.body.innerText.includes(%q)`, text))
}

// waitForMessage waits until the result of the last action contains a text. It does not matter whether the message has
// faded by then.
func (b *browser) waitForMessage(text string) {
	b.t.Helper()
	b.waitFor(fmt.Sprintf(`document.querySelector('#said').textContent.includes(%q)`, text))
}

// skuListReady is a JavaScript condition that is true when the SKUs page has its list and its live data.
const skuListReady = `/SKUs?\b/.test(document.querySelector('.finder .note')?.textContent) &&
	document.querySelector('#live.connected')`

// fill sets the value of a control, and dispatches the events that typing would.
func (b *browser) fill(selector, value string) {
	b.t.Helper()
	// A closed dialog stays in the page until the browser has delivered its close event.
	field := fmt.Sprintf(`[...document.querySelectorAll(%q)].find((e) => !e.closest('dialog:not([open])'))`, selector)
	b.waitFor(field)
	eval[any](b, fmt.Sprintf(`{ const e = %s; e.value = %q; for (const what of ['input', 'change']) e.dispatchEvent(new Event(what, {bubbles: true})) } 0`, field, value))
}

// waitForSKUCount waits until the given number of SKUs match a query of GET /v1/skus.
func (b *browser) waitForSKUCount(query string, want int) {
	b.t.Helper()
	b.waitFor(fmt.Sprintf(`fetch('v1/skus?limit=1&with=total&%s')
		.then((response) => response.json()).then((page) => page.total === %d)`, query, want))
}

// selectAllSKUs selects the SKUs on all pages of the list. The argument is their number, as the page formats it.
func (b *browser) selectAllSKUs(n string) {
	b.t.Helper()
	b.waitForText("Showing 100 of " + n + " SKUs")
	eval[any](b, `document.querySelector('thead input').click()`)
	b.clickButton("Select all " + n)
}

// TestBulkChanges changes several SKUs at once, and recovers from mistakes.
func TestBulkChanges(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	b.runSteps(
		step{"before a sale", b.checkChangesBeforeSale},
		step{"changes of a SKU", b.checkSKUChanges},
		step{"back button", b.checkBackRestoresFilters},
		step{"selection", b.checkSelection},
		step{"menu", b.checkMenuKeys},
		step{"delete", b.checkDelete},
		step{"wallboard", b.checkWallboardNames},
		step{"untracked", b.checkUntrackedSKU},
		step{"loss", b.checkLoss},
		step{"messages", b.checkMessageWording},
		step{"large order", b.checkLargeOrder},
		step{"message position", b.checkMessagePosition},
		step{"rejected rows", b.checkRejectedRowsInAuditLog},
		step{"restore", b.checkRestoreInAuditLog},
		step{"tab order", b.checkSelectionTabOrder},
		step{"focus", b.checkFocusAfterActions},
		step{"silent stream", b.checkSilentStream},
		step{"buyer ID", b.checkLimitRequiresBuyer},
		step{"retried policy change", b.checkRetriedPolicyChange},
		step{"limit scope", b.checkLimitScope},
		step{"orders of a SKU", b.checkSKUOrders},
		step{"next drop", b.checkNextDrop},
		step{"draw", b.checkDraw},
		step{"waiting buyers", b.checkWaitingBuyers},
		step{"low stock", b.checkLowStock},
	)
}

// checkChangesBeforeSale sets a per-buyer limit and a sale start for 300 SKUs, checks that no SKU was missed, and
// undoes one change from the audit log. It previews the undo of the sale start, which would open the sale.
func (b *browser) checkChangesBeforeSale() {
	file := "sku,name,qty\n"
	for i := range 300 {
		file += fmt.Sprintf("%d,Sneaker size %d,%d\n", 170000+i, 36+i%10, 20+i%50)
	}
	b.callAPI("POST", b.adminURL+"/v1/skus/import?paused=1", file, nil)
	b.visit("/#/skus", consolePages[2].ready)
	b.fill("[name=search]", "sneaker")
	b.selectAllSKUs("300")
	b.chooseFromMenu(".chosen", "Set limit")
	b.click("dialog [value=each]")
	b.clickButton("Save") // An empty field must not remove the limits.
	b.waitForText("Enter a limit")
	b.do(chromedp.SendKeys(chromedp.CSS(`dialog input[name=most]`), "2\r"))
	b.waitForMessage("300 SKUs limited to 2 per buyer")
	b.chooseFromMenu(".chosen", "Set start")
	b.fill("dialog [name=at]", "2031-01-05T20:00")
	b.clickButton("Save")
	b.waitForMessage("300 SKUs scheduled to start Sun, 5 Jan 2031, 20:00")
	b.clickButton("Resume 300 SKUs")
	b.waitForText("This also resumes any SKU that was paused separately")
	b.clickButton("Resume")
	b.waitForMessage("300 SKUs resumed")
	b.waitFor(`/Sneaker size 36.*Scheduled5 Jan.*20:00–2 per buyer/.test(document.querySelector('.names tbody tr').textContent)`)
	b.checkAccessibility("the plan")
	b.screenshotViewport("light-plan")
	for _, filter := range []string{"not_limited", "not_opens"} {
		b.fill("[name=filter]", filter)
		b.waitForText("No SKUs found")
	}
	b.visit("/#/diary", `document.querySelectorAll('.diary button').length === 4`)
	b.screenshotViewport("light-plan-diary")
	b.clickContaining(".diary button", "Sale starts at")
	b.waitForText("13,350 units of the following SKUs will go on sale immediately.")
	b.checkViewModes("undo")
	b.clickButton("Cancel")
	b.clickContaining(".diary button", "Max per buyer: 2")
	b.waitForText("Nothing will go on sale.")
	b.clickButton("Undo change")
	b.waitForMessage("300 SKUs reverted")
	b.waitForSKUCount("filter=not_limited,opens", 300)
}

// TestLargeCatalogue works with 20,000 SKUs on a phone.
func TestLargeCatalogue(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	var file strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&file, `{"sku":"ART-%d-%s","on_hand":%d}`+"\n", 170000+i/4, []string{"S", "M", "L", "XL"}[i%4], min(i, 1))
	}
	b.callAPI("POST", b.adminURL+"/v1/skus/import", file.String(), nil)
	b.setViewMode("light", 375, 700)
	b.visit("/#/skus", consolePages[2].ready)
	for search, want := range map[string]string{"170007": "4 SKUs.", "art-1700": "of 400 SKUs", "-XL": "of 5,000 SKUs"} {
		b.fill("[name=search]", search)
		b.waitForText(want)
	}
	for _, search := range []string{"170001-m", "174999-m"} { // The selection survives a new search.
		b.fill("[name=search]", search)
		b.waitFor(`document.querySelector('.names tbody').textContent.toLowerCase().startsWith('art-` + search + `')`)
		eval[any](b, `document.querySelector('.names tbody input').click()`)
	}
	b.screenshotViewport("phone-chosen")
	b.clickButton("Pause 2 SKUs")
	b.waitForMessage("2 SKUs paused")
	b.click("#said button") // The message may have faded.
	b.waitForText("2 units of 2 SKUs will go on sale immediately.")
	b.waitForSKUCount("filter=paused", 2)
	b.clickButton("Undo change")
	b.waitForSKUCount("filter=paused", 0)

	// Leave the page while a bulk change of all SKUs is running.
	b.visit("/#/skus", consolePages[2].ready)
	b.fill("[name=search]", "art")
	b.selectAllSKUs("20,000")
	b.chooseFromMenu(".chosen", "Set limit")
	b.click("dialog [value=keep]")
	eval[any](b, `new MutationObserver(() => { window.messages += document.querySelector('#said').textContent })
		.observe(document.querySelector('#said'), {childList: true})`)
	b.do(chromedp.SendKeys(chromedp.CSS(`dialog input[name=most]`), "2\r"))
	b.waitFor(`window.messages?.includes('of 20,000 SKUs. The change continues')`)
	b.visit("/#/diary", `document.querySelector('.diary')`)
	b.waitForText("Updated policy for 20,000 SKUs (Max per buyer: 2)")
	b.waitForSKUCount("search=art&filter=limited", 20_000)

	b.visit("/#/skus", consolePages[2].ready)
	b.clickButton("Stop all sales")
	b.click(`dialog[open] .main`)
	b.waitForMessage("All sales stopped") // The banner can appear before every shard has stopped.
	b.waitForText("All sales are stopped (since")
	if status := b.reserve(t.Context(), "ART-174999-XL"); status != http.StatusConflict {
		t.Errorf("while sales are stopped, a reserve request returned %d, want 409", status)
	}
	for _, path := range []string{"/#/wall/demo", "/#/cluster"} {
		b.visit(path, `document.body.innerText.includes('All sales are stopped (since')`)
		if eval[bool](b, `document.body.innerText.includes('read-only link')`) {
			t.Error("the page offers a read-only link, want none on a cluster without tokens")
		}
	}
	b.checkAccessibility("stopped")
	b.screenshotViewport("phone-stopped")
	b.clickButton("Resume")
	b.clickButton("Resume all sales")
	b.waitForMessage("Sales resumed")
	if status := b.reserve(t.Context(), "ART-174999-XL"); status != http.StatusCreated {
		t.Errorf("after sales resumed, a reserve request returned %d, want 201", status)
	}
}

// reserve requests one unit of a SKU, and returns the status code. It returns 0 if there is no response.
func (d devCluster) reserve(ctx context.Context, sku string) int {
	body := fmt.Sprintf(`{"sku":%q,"quantity":1,"buyer_id":%q}`, sku, rand.Text())
	// The method and URL are valid.
	r, _ := http.NewRequestWithContext(ctx, "POST", d.dataURL+"/v1/reservations", strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("X-Timeout-Ms", requestTimeoutMs)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	return resp.StatusCode
}

// TestSalePageKeepsItsSKU checks that the sale page keeps its SKU while the user is active, although another SKU
// becomes the busiest. The Pause button must pause the SKU that is shown.
func TestSalePageKeepsItsSKU(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	b.callAPI("POST", b.adminURL+"/v1/skus/import", "sku,qty\nhis,99999\nhers,99999\n", nil)
	var wanted atomic.Value
	wanted.Store("his")
	ctx, stop := context.WithCancel(t.Context())
	var buyers sync.WaitGroup
	defer buyers.Wait()
	defer stop()
	buyers.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			b.reserve(ctx, wanted.Load().(string))
		}
	})
	b.visit("/#/", `document.querySelector('.hero h1')?.textContent === 'his'`)
	wanted.Store("hers")
	eval[any](b, `import('./console/live.js').then((m) => { window.live = m.live })`)
	b.waitFor(`document.querySelector('.hero').dispatchEvent(new Event('pointermove')) && live.moment.busy.length === 1 && live.moment.busy[0].sku === 'hers'`)
	b.clickButton("Pause his")
	b.waitForMessage("his paused")
	b.waitForSKUCount("search=his&filter=paused", 1)
	b.waitForSKUCount("filter=paused", 1)
}

// screenshotViewport saves a screenshot of the visible part of the page, if CONSOLE_PICTURES is set.
func (b *browser) screenshotViewport(name string) {
	if dir := os.Getenv("CONSOLE_PICTURES"); dir != "" {
		b.saveScreenshot(filepath.Join(dir, name+".png"), chromedp.CaptureScreenshot())
	}
}
