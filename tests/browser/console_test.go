// Package browser tests the web console and the example shop in Chromium, against a running "stockade dev" cluster.
// It is a separate module, so that the product does not depend on the browser driver.
package browser

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

var update = flag.Bool("update", false, "write the screenshots for the README")

const (
	waitTimeout  = 90 * time.Second // limits each browser action and each wait
	pollInterval = 50 * time.Millisecond
	demoSKU      = "aurora-sneaker" // the first SKU that the demo sells
)

// requestTimeoutMs replaces the API's default timeout, which an election can outlast on a busy machine.
const requestTimeoutMs = "30000"

// clusterIsHealthy is a JavaScript condition that is true if the page reports no problem. It tolerates a slow network
// and slow disks, because a node that lacks CPU time measures both.
const clusterIsHealthy = `(document.querySelector('#health').hidden ||
	/network is slow|an fsync takes/.test(document.querySelector('#health').textContent))`

// expectedNetworkErrors matches the failed requests that the console explains to the user, such as an invalid file,
// a missing token, an objection or an outage.
var expectedNetworkErrors = regexp.MustCompile(`status of (400|401|403|404|409|412|503|504) `)

// viewModes are the color schemes and window sizes in which each page is checked. axeRules limits the accessibility
// check to the rules whose result depends on the mode. The first mode runs all rules.
var viewModes = []struct {
	name, scheme  string
	width, height int64
	axeRules      []string
}{
	{"light", "light", 1440, 900, nil},
	{"dark", "dark", 1440, 900, []string{"color-contrast", "link-in-text-block"}},
	{"contrast", "contrast", 1440, 900, []string{"link-in-text-block"}}, // The system chooses the colors.
	{"phone", "light", 375, 700, []string{"scrollable-region-focusable", "button-name", "link-name", "th-has-data-cells"}},
}

// page is a page of the console, with a JavaScript condition that is true once the page has loaded its content.
type page struct{ name, path, ready string }

// consolePages lists the pages that show live data.
var consolePages = []page{
	{"sale", "/#/", `document.querySelector('.hero .number')?.textContent && document.querySelectorAll('.figure canvas').length === 3`},
	{"sku", "/#/sku/" + demoSKU, `document.querySelectorAll('.bucket').length === 4 && document.querySelector('.hero .number').textContent`},
	{"skus", "/#/skus", `document.querySelectorAll('.names tbody tr').length > 2`},
	{"cluster", "/#/cluster", `document.querySelectorAll('.matrix .leads').length === 4`},
	{"after", "/#/after/" + demoSKU, `document.querySelector('.facts dd') && document.querySelectorAll('.funnel li').length > 1`},
	{"diary", "/#/diary", `document.querySelectorAll('.diary tbody tr').length > 2`},
	{"find", "/#/find", `document.querySelector('input[name=who]')`},
	{"totals", "/#/totals", `document.querySelector('.totals tbody tr')`},
	{"wall", "/#/wall/" + demoSKU + "/demo", `document.querySelectorAll('.tiles .number:not(:empty)').length === 2`},
}

// manualPages lists some pages of the manual.
var manualPages = []page{
	{"runbook", "/#/docs/runbooks/StockadeDown", `document.querySelector('.docs pre')?.textContent.includes('--ops-url http://127.0.0.1:') && document.querySelector('.docs a[href^="#/docs/operations/recovery"]')`},
	{"manual", "/#/docs/README", `document.querySelector('.docs a[href="#/docs/staff/console"]')`},
	{"help", "/#/docs/staff/console", `document.querySelector('.docs table')`},
	{"reference", "/#/docs/reference/README", `document.querySelector('.docs a[href^="#/docs/reference/reservations?"]')`},
}

// program is the path of the stockade binary, which is built once for all tests.
var program string

// TestMain removes the developer's settings from the environment, and builds the binary.
func TestMain(m *testing.M) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "STOCKADE_") {
			_ = os.Unsetenv(name) // It fails only for an invalid name.
		}
	}
	dir, err := os.MkdirTemp("", "stockade-browser")
	if err != nil {
		log.Fatal(err)
	}
	program = filepath.Join(dir, "stockade")
	build := exec.Command("go", "build", "-o", program, "./cmd/stockade")
	build.Dir = filepath.Join("..", "..")
	code := 1
	if out, err := build.CombinedOutput(); err != nil {
		log.Printf("building the binary failed: %v\n%s", err, out)
	} else {
		code = m.Run()
	}
	_ = os.RemoveAll(dir) // A leftover temporary directory does not affect the result.
	os.Exit(code)
}

// TestPagesDuringSale checks each page in each view mode during a demo sale, and then kills nodes. If
// CONSOLE_PICTURES names a directory, screenshots are saved there.
//
// This test runs alone, because the demo needs most of a small machine. The other tests run in parallel, because they
// spend much of their time waiting for the console's next update.
func TestPagesDuringSale(t *testing.T) {
	b := openBrowser(t, startDevCluster(t, "--demo"))
	b.visit("/#/", `document.querySelectorAll('.bucket').length === 4 && document.querySelector('.transfers li')`)
	b.checkPages(consolePages)
	b.checkNodeFailures()
	b.checkKillTheLeader()
	b.checkDemoHasNoDeadEnd()
}

// checkPages opens each page once, and checks it in each view mode.
func (b *browser) checkPages(pages []page) {
	for _, p := range pages {
		b.visit(p.path, p.ready)
		b.checkViewModes(p.name)
	}
}

// checkViewModes checks the accessibility and the width of the current page in each view mode.
func (b *browser) checkViewModes(name string) {
	b.t.Helper()
	for _, v := range viewModes {
		b.setViewMode(v.scheme, v.width, v.height)
		eval[any](b, nextFrame)
		b.screenshotPage(v.name + "-" + name)
		b.checkAccessibility(v.name+" "+name, v.axeRules...)
		if wide := eval[int](b, `document.documentElement.scrollWidth - innerWidth`); wide > 0 {
			b.t.Errorf("%s %s is %d pixels too wide", v.name, name, wide)
		}
	}
	b.setViewMode("light", 1280, 900)
}

// nextFrame is a JavaScript promise that resolves when the page has been drawn again.
const nextFrame = `new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn)))`

// step is a part of a test. The steps of a test share a browser and a cluster, because starting those is slow.
type step struct {
	name string
	do   func()
}

// runSteps runs the steps in order, each as a subtest.
func (b *browser) runSteps(steps ...step) {
	t := b.t
	for _, s := range steps {
		t.Run(s.name, func(t *testing.T) {
			b.t = t
			s.do()
		})
	}
	b.t = t
}

// TestControls exercises the controls of the SKU, report and cluster pages, and the sign-in.
func TestControls(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t))
	b.runSteps(
		step{"idle", b.checkIdleCluster},
		step{"numbers", b.checkSKUPage},
		step{"after", b.checkSaleReview},
		step{"find", b.checkOrderLookup},
		step{"paid order", b.checkPaidOrderLookup},
		step{"buyer spellings", b.checkBuyerSpellings},
		step{"erasure of a waiting buyer", b.checkErasureOfWaitingBuyer},
		step{"pre-orders", b.checkPreorders},
		step{"keyboard", b.checkKeyboardAccess},
		step{"failed stops", b.checkFailedStops},
		step{"nodes", b.checkNodeFigures},
		step{"handoff", b.checkLeadershipTransfer},
		step{"changes", b.checkSKUAndNodeChanges},
		step{"manual", func() { b.checkPages(manualPages) }},
		step{"reference", b.checkReferenceLinks},
		step{"token", b.checkTokenSignIn},
		step{"public manual", b.checkPublicManual},
	)
}

// checkIdleCluster checks the start page of a cluster without sales.
func (b *browser) checkIdleCluster() {
	b.visit("/#/", `document.querySelector('.empty h1').textContent === 'No sales activity right now'`)
	b.waitFor(clusterIsHealthy) // The shop's pages do not mention a healthy cluster.
	b.screenshotPage("light-quiet")
	b.checkAccessibility("quiet")
}

// checkSKUPage checks that the SKU page shows the same stock levels as the API, and can release a reservation.
func (b *browser) checkSKUPage() {
	for i, quantity := range []int{3, 4} {
		body := fmt.Sprintf(`{"sku":"demo","quantity":%d,"buyer_id":"ann"}`, quantity)
		var held struct{ ID string }
		b.callAPI("POST", b.dataURL+"/v1/reservations", body, &held)
		if i == 0 {
			b.callAPI("POST", b.dataURL+"/v1/reservations/"+held.ID+"/confirm", "", nil)
		}
	}
	var sku struct{ Available, Reserved, Committed int }
	b.callAPI("GET", b.adminURL+"/v1/skus/demo?consistency=strong", "", &sku)
	b.visit("/#/sku/demo", fmt.Sprintf(`[...document.querySelectorAll('.legend.big b')].slice(0, 3).map((e) => e.textContent).join() === '%d,%d,%d'`, sku.Committed, sku.Reserved, sku.Available))
	if sku.Committed != 3 || sku.Reserved != 4 {
		b.t.Errorf("the API reports %+v, want 3 committed and 4 reserved units", sku)
	}
	// Find the reservation of the buyer ann, and release it with a reason.
	b.do(chromedp.SendKeys(chromedp.CSS(`input[name=buyer]`), "ann\r"))
	b.clickButton("Release")
	b.do(chromedp.SendKeys(chromedp.CSS(`dialog input[name=reason]`), "a test\r"))
	b.waitFor(`document.querySelectorAll('.legend.big b')[1].textContent === '0'`)
}

// checkSaleReview checks that the review of a sale shows the same figures as the API, and lists the pause and the
// resumption.
func (b *browser) checkSaleReview() {
	b.callAPI("POST", b.adminURL+"/v1/skus/demo/pause", "", nil)
	b.callAPI("POST", b.adminURL+"/v1/skus/demo/resume", "", nil)
	// The history is recorded in the background, and the sale may span two of its intervals.
	b.waitFor(`fetch('v1/skus/demo/history?step=3600').then((response) => response.json()).then(({data}) => {
		const sum = (of) => data.reduce((total, interval) => total + (of(interval) ?? 0), 0);
		return sum((i) => i.held) === 7 && sum((i) => i.sold) === 3 && sum((i) => i.answers?.ok) === 2;
	})`)
	b.visit("/#/after/demo", `document.querySelector('.facts dd').textContent === '3' &&
		document.querySelector('.funnel b').textContent === '2'`)
	// The default period ends with the minute of the last request, which can be before the pause.
	since := b.shardTime("demo").Add(-10 * time.Minute).Format(time.RFC3339)
	b.visit("/#/after/demo?since="+since, `['Paused', 'Resumed'].every((what) => [...document.querySelectorAll('.diary td')].some((e) => e.textContent === what))`)
	b.waitFor(`[...document.querySelectorAll('.after p')].some((e) => e.textContent.startsWith('Every unit is accounted for'))`)
}

// checkPreorders follows a pre-order through a restock, a partial shipment and its returns.
func (b *browser) checkPreorders() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/game", `{"on_hand":0,"backorder_limit":3}`, nil)
	b.visit("/#/sku/game", `document.querySelector('.hero .number')?.textContent === '3'`)
	b.expectButtons(nil, []string{"Ready to ship", "Awaiting stock"})
	var order struct{ ID string }
	b.callAPI("POST", b.dataURL+"/v1/reservations", `{"sku":"game","quantity":3}`, &order)
	b.callAPI("POST", b.dataURL+"/v1/reservations/"+order.ID+"/confirm", "", nil)
	b.clickButton("Awaiting stock")
	b.waitFor(`document.querySelector('.preorders [role=status]').textContent.startsWith('1 pre-order awaiting stock')`)
	expectOrder := func(cells string) {
		b.t.Helper()
		b.clickContaining(".sku-orders button", " orders")
		b.waitFor(fmt.Sprintf(`document.querySelector('.sku-orders tbody tr')?.innerText.endsWith(%q)`, cells))
	}
	expectOrder("Unshipped\t–\t3\t0\t0") // Backordered units cannot be packed.
	b.clickButton("Restock")
	b.do(chromedp.SendKeys(chromedp.CSS(`dialog input[name=quantity]`), "3\r"))
	b.clickButton("Keep taking pre-orders")
	b.waitFor(`!document.querySelector('dialog[open]') && document.querySelector('.hero .number').textContent === '3'`)
	act := func(key, fields string) { // A batch has its idempotency keys in the body.
		body := fmt.Sprintf(`{"actions":[{"id":%q,"idempotency_key":%q,%s}]}`, order.ID, key, fields)
		b.callAPI("POST", b.dataURL+"/v1/actions/batch", body, nil)
	}
	act("shipment", `"op":"ship","lines":[{"sku":"game","quantity":2}]`)
	expectOrder("Partly shipped\t–\t3\t2\t1")
	b.clickButton("Ready to ship")
	b.waitFor(`document.querySelector('.preorders tbody tr')?.innerText.includes('\t1 × game\t')`)
	b.waitFor(`document.querySelector('.preorders [role=status]').textContent.startsWith('1 pre-order ready to ship')`)
	b.screenshotPage("light-preorders")
	b.checkAccessibility("pre-orders")
	b.visit("/#/find", `document.querySelector('.preorders')?.checkVisibility()`)

	for _, step := range []struct{ from, badge string }{{"unshipped", "Shipped"}, {"shipped", "No remaining units"}} {
		act(step.from, fmt.Sprintf(`"op":"return","from":%q`, step.from))
		b.visit("/#/find", `!document.querySelector('.story')`)
		b.visit("/#/find/"+order.ID, fmt.Sprintf(`document.querySelector('.story .badge')?.textContent === %q`, step.badge))
	}
}

// checkKeyboardAccess checks that the navigation and the pause button work without a mouse, and that the focus is
// visible.
func (b *browser) checkKeyboardAccess() {
	b.visit("/#/sku/demo", `document.querySelector('.policy dd')`)
	eval[any](b, `document.activeElement.blur()`)
	reached := make(map[string]bool)
	for range 40 {
		b.do(chromedp.KeyEvent("\t"))
		name := eval[string](b, `(document.activeElement.textContent || document.activeElement.name || '').trim()`)
		reached[name] = true
		if outline := eval[string](b, `getComputedStyle(document.activeElement).outlineStyle`); name != "" && outline == "none" && !eval[bool](b, `document.activeElement === document.body`) {
			b.t.Errorf("%q has the focus but no outline, want a visible focus", name)
		}
		if name == "Pause demo" {
			break
		}
	}
	for _, name := range []string{"Sale", "SKUs", "Cluster", "Pause demo"} {
		if !reached[name] {
			b.t.Errorf("the keyboard does not reach %s, only %v", name, reached)
		}
	}
	b.do(chromedp.KeyEvent("\r"))
	b.waitFor(`document.querySelector('.how').textContent.startsWith('Paused')`)
	// The button keeps the focus.
	b.waitFor(`document.activeElement.textContent === 'Resume demo' && document.activeElement.ariaDisabled !== 'true'`)
	b.do(chromedp.KeyEvent("\r"))
	b.waitFor(`document.querySelector('.how').textContent === 'On sale'`)
}

// checkNodeFigures checks that the cluster page shows the disk space, memory, fsync latency and uptime of each node.
func (b *browser) checkNodeFigures() {
	b.visit("/#/cluster", consolePages[3].ready)
	for column, pattern := range map[string]string{
		"Disk space": `iB free\d+% of .*iB used$`, "Memory": `\d\s[KMG]iB(\d+% of budget used)?$`,
		"Fsync latency": `\d m?s$`, "Uptime": `\d (s|min)$`,
	} {
		cells := fmt.Sprintf(`[...document.querySelectorAll('.members [data-label=%q]')]`, column)
		b.waitFor(fmt.Sprintf(`%s.filter((cell) => /%s/.test(cell.textContent)).length === 3`, cells, pattern))
	}
	b.waitFor(`document.querySelector('.legend .gone').parentElement.textContent === 'Unreachable'`)
	b.screenshotPage("light-node-figures")
}

// checkLeadershipTransfer transfers the leadership of a shard on the cluster page, which pins it, and unpins it.
func (b *browser) checkLeadershipTransfer() {
	b.visit("/#/cluster", consolePages[3].ready)
	// On a busy machine, all followers can lag for a moment.
	b.waitFor(`(window.follower = document.querySelector('.matrix .follows'), window.label = follower.ariaLabel,
		follower.click(), document.querySelector('dialog[open]'))`)
	label := eval[string](b, `window.label`)
	b.clickButton("Transfer leadership")
	var node, shard string
	if _, err := fmt.Sscanf(label, "Make %s the leader of shard %s", &node, &shard); err != nil {
		b.t.Fatalf("the button has the label %q, want it to name a node and a shard: %v", label, err)
	}
	b.waitFor(fmt.Sprintf(`document.querySelector('[aria-label="%s leads shard %s"]')`, node, shard))
	b.waitForText("pinned to " + node)
	b.screenshotPage("light-pinned")
	b.clickButton("Unpin")
	b.clickButton("Unpin leader")
	b.waitFor(`!document.querySelector('.matrix').innerText.includes('pinned')`)
}

// checkSKUAndNodeChanges creates a SKU, restocks it, edits its policy, and views a bundle that contains it. It then
// drains and undrains a node.
func (b *browser) checkSKUAndNodeChanges() {
	b.visit("/#/skus", consolePages[2].ready)
	b.clickButton("Create SKU")
	b.do(chromedp.SendKeys(chromedp.CSS(`dialog input[name=sku]`), "hat"), chromedp.SendKeys(chromedp.CSS(`dialog input[name=on_hand]`), "5\r"))
	b.waitFor(`document.querySelector('.hero .number')?.textContent === '5'`)
	// Lose the first response. The page must retry, and the restock must take effect once.
	eval[any](b, `(() => { const send = fetch; window.fetch = async (path, how) => {
		const answer = await send(path, how);
		if (!path.startsWith('v1/bulk?list_rejected')) return answer;
		await answer.text();
		window.lostResponse = true;
		window.fetch = send;
		return new Response('{"code":"outcome-unknown"}', {status: 504});
	} })()`)
	b.clickButton("Restock")
	b.do(chromedp.SendKeys(chromedp.CSS(`dialog input[name=quantity]`), "7\r"))
	b.waitFor(`document.querySelector('.hero .number').textContent === '12'`)
	b.waitFor(`window.lostResponse && !document.querySelector('dialog[open]')`) // The retry has completed.
	b.clickButton("Restock")
	b.do(chromedp.SendKeys(chromedp.CSS(`dialog input[name=quantity]`), "-2\r")) // A negative quantity removes units.
	b.waitFor(`document.querySelector('.hero .number').textContent === '10'`)
	b.clickButton("Edit policy")
	b.screenshotViewport("light-policy")
	b.click("dialog [name=watch]")
	b.fill("dialog [name=late_confirm]", "reject")
	b.do(chromedp.SendKeys(chromedp.CSS(`dialog input[name=low_at]`), "2"), chromedp.SendKeys(chromedp.CSS(`dialog input[name=limit_group]`), "hats"),
		chromedp.SendKeys(chromedp.CSS(`dialog input[name=max_per_buyer]`), "3\r"))
	b.waitFor(`/Max per buyer3Limit grouphats.*threshold2.*Late paymentRejectedExport metricsYes/.test(document.querySelector('.policy').textContent)`)
	b.callAPI("PUT", b.adminURL+"/v1/skus/hats", `{"components":[{"sku":"hat","quantity":5}]}`, nil)
	b.visit("/#/sku/hats", `document.querySelector('.hero .number')?.textContent === '2' && [...document.querySelectorAll('main li')].some((e) => e.textContent === '5 hat')`)
	b.visit("/#/cluster", consolePages[3].ready)
	b.clickButton("Drain")
	b.clickButton("Drain node")
	b.waitFor(`document.querySelectorAll('.matrix .leads').length === 4 && !document.querySelector('.matrix tbody tr').querySelector('.leads')`)
	b.clickButton("Undrain")
	b.clickButton("Undrain node")
	b.waitFor(`![...document.querySelectorAll('.members button')].some((e) => e.textContent === 'Undrain')`)
}

// displayedButtons is a JavaScript expression for the buttons that the user can click. A dialog covers all others.
const displayedButtons = `[...([...document.querySelectorAll('dialog[open]')].at(-1) ?? document).querySelectorAll('button')]
	.filter((e) => e.checkVisibility({visibilityProperty: true}) && !e.disabled && e.ariaDisabled !== 'true')`

// clickButton waits for a displayed button with the given text, and clicks the first one. It does both in one step,
// because the page can change at any time.
func (b *browser) clickButton(text string) {
	b.t.Helper()
	b.waitFor(fmt.Sprintf(`%s.some((e) => e.textContent === %q && (e.focus(), e.click(), true))`, displayedButtons, text))
}

// click waits for an element that matches a selector, and clicks it. Unlike a click with the mouse, this cannot miss
// if the status bar appears and moves the page.
func (b *browser) click(selector string) {
	b.t.Helper()
	b.clickContaining(selector, "")
}

// clickContaining is like click, but takes the first element whose parent contains a text. It skips a closed dialog,
// which stays in the page until the browser has delivered its close event.
func (b *browser) clickContaining(selector, text string) {
	b.t.Helper()
	b.waitFor(fmt.Sprintf(`[...document.querySelectorAll(%q)]
		.filter((e) => !e.closest('dialog:not([open])'))
		.some((e) => e.parentElement.textContent.includes(%q) && (e.click(), true))`, selector, text))
}

// chooseFromMenu opens the menu in the element that matches a selector, and clicks an item.
func (b *browser) chooseFromMenu(within, item string) {
	b.t.Helper()
	eval[any](b, fmt.Sprintf(`document.querySelector('%s [aria-haspopup]').click()`, within))
	b.clickButton(item)
}

// expectButtons waits until the page displays all buttons in shown, and none of those in hidden.
func (b *browser) expectButtons(shown, hidden []string) {
	b.t.Helper()
	var conditions []string
	for _, text := range slices.Concat(shown, hidden) {
		isDisplayed := fmt.Sprintf(`%s.some((e) => e.textContent === %q)`, displayedButtons, text)
		conditions = append(conditions, fmt.Sprintf(`%s === %t`, isDisplayed, slices.Contains(shown, text)))
	}
	b.waitFor(strings.Join(conditions, " && "))
}

// checkNodeFailures kills a node during the demo sale. The page must report the failure, sales must continue, and
// no unit may be lost. It then kills a second node, and the page must show an outage rather than an idle cluster.
// Finally, it restarts both nodes.
func (b *browser) checkNodeFailures() {
	b.visit("/#/", consolePages[0].ready)
	b.waitFor(`Number(document.querySelector('.value').textContent) > 50`)
	b.clickButton("Kill n2") // While a node responds slowly, its button is "Start n2".
	b.waitFor(`document.querySelector('#health').matches('.warning:not([hidden])') && document.querySelector('.nodes .bad')?.textContent === 'unreachable'`)
	b.waitFor(`Number(document.querySelector('.value').textContent) > 50`)
	b.screenshotPage("light-killed")
	b.checkAccessibility("killed")
	b.waitFor(`[...document.querySelectorAll('.audit dd')].map((e) => e.textContent).join() === '0,0'`)
	b.clickButton("Kill n3")
	b.waitFor(`document.querySelector('.how').textContent.match(/^Updated .* ago: .* leader$/) && [...document.querySelectorAll('.audit dd')].map((e) => e.textContent).join() === '–,–'`)
	b.screenshotPage("light-outage")
	b.checkAccessibility("outage")
	b.clickButton("Start n2")
	b.clickButton("Start n3")
	b.waitFor(clusterIsHealthy + ` && !document.querySelector('.nodes .bad') &&
		document.querySelector('.how').textContent.match(/^(Sells|Sold) out/)`)
}

// checkKillTheLeader causes a failover with the button that a laptop shows without scrolling, and restarts the node.
func (b *browser) checkKillTheLeader() {
	b.setViewMode("light", 1440, 800)
	b.waitFor(`[...document.querySelectorAll('.bucket-name .note')].some((e) => /^Leader: n[23]$/.test(e.textContent))`)
	b.visit("/#/", consolePages[0].ready)
	b.expectButtons([]string{"Kill the leader"}, nil)
	if below := eval[float64](b, `document.querySelector('.buckets button').getBoundingClientRect().bottom + scrollY - innerHeight`); below > 0 {
		b.t.Errorf("the button ends %v pixels below the window, want it visible without scrolling", below)
	}
	b.screenshotViewport("light-kill-the-leader")
	b.clickButton("Kill the leader")
	b.waitForText(", the leader of shard ")
	killed := eval[string](b, `document.body.textContent.match(/Killed (n\d)/)[1]`)
	b.waitFor(fmt.Sprintf(`[...document.querySelectorAll('.bucket-name .note')].every((e) => /^Leader: (?!%s)/.test(e.textContent))`, killed))
	b.screenshotViewport("light-leader-killed")
	b.clickButton("Restart " + killed)
	// The console's own node may now lead every shard.
	b.waitFor(displayedButtons + `.some((e) => /^Kill (the leader|a follower)$/.test(e.textContent))`)
}

// checkTokenSignIn checks that the console asks for a token as soon as the cluster has one.
func (b *browser) checkTokenSignIn() {
	secret := b.createToken("boss", "admin", "")
	b.visit("/#/skus", `document.querySelector('#token').open`)
	b.screenshotPage("light-token")
	b.do(chromedp.SendKeys(chromedp.CSS(`#token input`), "wrong\r"))
	b.waitFor(`document.querySelector('#token').open && document.querySelector('#token-refused').textContent.startsWith('The token was not accepted')`)
	b.do(chromedp.SendKeys(chromedp.CSS(`#token input`), secret+"\r"))
	b.waitFor(consolePages[2].ready)
	// A wallboard link has its own read-only token.
	b.visit("/#/wall/demo", `document.querySelector('.tiles .number')?.textContent`)
	b.clickButton("Create read-only link")
	b.waitFor(`document.querySelector('main input')?.value.includes('token=')`)
	link := eval[string](b, `(() => { sessionStorage.clear(); return document.querySelector('main input').value })()`)
	b.visit(strings.TrimPrefix(link, b.consoleURL), `document.querySelector('.tiles .number')?.textContent`)
	b.waitFor(`document.body.dataset.role === 'monitor'`)
	eval[any](b, `location.hash = '#/sku/demo'`)
	b.waitForText("which can open only wallboards")
	b.waitForText(" (monitor)")
	b.screenshotViewport("light-reads")
	b.checkRoles(secret)
	b.checkRestrictedToken(secret)
	b.clickButton("Sign out")
	b.waitFor(`document.querySelector('#token').open`)
}

// checkReferenceLinks follows links from the index of the API reference to an operation, and from there to
// another operation on the same page. Each link must scroll its heading to the top of the window.
func (b *browser) checkReferenceLinks() {
	b.visit("/#/docs/reference/README", `document.querySelector('.docs table')`)
	if title, heading := eval[string](b, `document.title`), eval[string](b, `document.querySelector('.docs h1').textContent`); title != heading+" · Stockade" {
		b.t.Errorf("the title is %q, want the heading %q", title, heading)
	}
	for _, operation := range []string{"POST /v1/reservations/{id}/confirm", "POST /v1/reservations/{id}/extend"} {
		b.waitFor(fmt.Sprintf(`[...document.querySelectorAll('article td > a')]
			.some((link) => link.textContent === %q && (link.click(), true))`, operation))
		b.waitFor(fmt.Sprintf(`[...document.querySelectorAll('.docs :is(h2, h3)')].some((h) => h.textContent === %q && Math.abs(h.getBoundingClientRect().top) < 40)`, operation))
	}
	b.screenshotViewport("light-operation")
	b.checkAccessibility("operation")
}

// checkPublicManual checks that the manual needs no token on a cluster with authentication, and that
// leaving the manual asks for one.
func (b *browser) checkPublicManual() {
	b.visit("/#/docs/README", `document.querySelector('.docs table') && !document.querySelector('#sign-in').hidden`)
	b.waitForText("You are not signed in")
	b.click(`.docs a[href="#/docs/guides/how-it-works"]`)
	b.waitFor(`document.querySelector('.docs h1').textContent === 'How Stockade works'`)
	if eval[bool](b, `document.querySelector('#token').open`) {
		b.t.Error("the sign-in dialog covers the manual")
	}
	b.screenshotViewport("light-signed-out")
	b.click(`nav a[href="#/cluster"]`)
	b.waitFor(`document.querySelector('#token').open`)
	// This page has a heading "Token", whose anchor must not replace the dialog's ID.
	b.visit("/#/docs/reference/objects", `document.querySelector('.docs table') && !document.querySelector('#sign-in').hidden`)
	b.click(`#sign-in`)
	b.waitFor(`document.querySelector('dialog#token').open`)
}

// TestWriteReadmeScreenshots captures the screenshots for the README. They show a transfer, in a sale during which a
// node was killed and restarted.
func TestWriteReadmeScreenshots(t *testing.T) {
	if !*update {
		t.Skip("only with -update")
	}
	const width, height = 1200, 1032
	b := openBrowser(t, startDevCluster(t, "--demo", "--shards", "2", "--in-use", "2"))
	b.setViewMode("light", width, height)
	b.visit("/#/", consolePages[0].ready)
	b.waitFor(`document.querySelector('.how').textContent.startsWith('Sold out')`)
	// The start of the browser disturbed the first sale.
	b.waitFor(`document.querySelector('.hero h1').textContent === 'midnight-vinyl'`)
	for _, step := range []struct{ left, do string }{{"31000", "kill"}, {"12500", "start"}, {"7000", ""}} {
		b.waitFor(`Number(document.querySelector('.hero .number').textContent.replace(',', '')) < ` + step.left)
		if step.do != "" {
			b.callAPI("POST", b.adminURL+"/v1/demo/n2/"+step.do, "", nil)
		}
	}
	b.waitFor(`!document.querySelector('.transfer-arrow')`)
	b.waitFor(`document.querySelector('.transfer-arrow')`)
	for _, scheme := range []string{"light", "dark"} {
		b.setViewMode(scheme, width, height)
		eval[any](b, nextFrame)
		b.saveScreenshot(filepath.Join("..", "..", "docs", "console-"+scheme+".png"), chromedp.CaptureScreenshot())
	}
}

// devCluster is a running "stockade dev" process, with the URLs of its ports.
type devCluster struct {
	adminURL, dataURL string
	consoleURL        string // The browser reaches the admin port at this URL.
	isDemo            bool
}

// startDevCluster runs "stockade dev" until the test ends. With the flag --demo, simulated buyers create traffic.
func startDevCluster(t *testing.T, flags ...string) devCluster {
	t.Helper()
	addresses := filepath.Join(t.TempDir(), "addresses")
	var output bytes.Buffer
	cmd := exec.Command(program, append([]string{"dev", "--shards", "4", "--in-use", "4",
		"--http", "127.0.0.1:0", "--ops", "127.0.0.1:0", "--peer", "127.0.0.1:0", "--addr-file", addresses}, flags...)...)
	// The console warns about a disk that is almost full or slow, so the data stays in memory if there is room.
	const memoryDir, neededBytes = "/dev/shm", 1 << 30
	var space syscall.Statfs_t
	if syscall.Statfs(memoryDir, &space) == nil && space.Bavail*uint64(space.Bsize) >= neededBytes {
		cmd.Env = append(os.Environ(), "TMPDIR="+memoryDir)
	}
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { _ = cmd.Wait(); close(ended) }()
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		<-ended
		if t.Failed() {
			t.Logf("log of the cluster:\n%s", output.String())
		}
	})
	var addrs struct{ HTTP, Ops string }
	for deadline := time.After(waitTimeout); ; {
		if text, err := os.ReadFile(addresses); err == nil && json.Unmarshal(text, &addrs) == nil {
			d := devCluster{adminURL: "http://" + addrs.Ops, dataURL: "http://" + addrs.HTTP, isDemo: slices.Contains(flags, "--demo")}
			d.consoleURL = d.adminURL
			if !d.isDemo { // During the demo, the browser connects directly, so that the port's own server is tested too.
				d.consoleURL = startAssetCache(t, d.adminURL)
			}
			return d
		}
		select {
		case <-time.After(pollInterval):
		case <-ended:
			t.Fatal("stockade dev exited before it was ready")
		case <-deadline:
			t.Fatal("timed out waiting for stockade dev to become ready")
		}
	}
}

// browser is one browser tab, with the cluster whose console it shows.
type browser struct {
	devCluster
	t         *testing.T
	ctx       context.Context
	axeSource string
}

// openBrowser starts Chromium. Any message in the JavaScript console fails the test, except for
// expectedNetworkErrors.
func openBrowser(t *testing.T, d devCluster, extra ...chromedp.ExecAllocatorOption) *browser {
	t.Helper()
	path, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatal("install chromium: ", err)
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.WSURLReadTimeout(waitTimeout))
	options = append(options, extra...)
	if os.Geteuid() == 0 { // Chromium does not start as root with its sandbox.
		options = append(options, chromedp.NoSandbox)
	}
	ctx, stop := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(stop)
	ctx, closeTab := chromedp.NewContext(ctx)
	b := &browser{devCluster: d, t: t, ctx: ctx, axeSource: readGzipFile(t, filepath.Join("testdata", "axe-core-4.14.1.min.js.gz"))}
	if err := chromedp.Do(ctx); err != nil {
		t.Fatal(err)
	}
	if !d.isDemo { // During the demo's outage, waiting requests would use up the browser's connections.
		timeout := network.SetExtraHTTPHeadersParams{Headers: network.Headers{"X-Timeout-Ms": requestTimeoutMs}}
		if _, err := chromedp.Call(ctx, network.SetExtraHTTPHeaders, timeout); err != nil {
			t.Fatal(err)
		}
	}
	b.watchForJargon()
	b.setLocale("en-GB", "Europe/Berlin")
	b.setViewMode("light", 1280, 900)
	messages := chromedp.Console(ctx)
	var reading sync.WaitGroup
	reading.Go(func() {
		for m, err := range messages {
			if err != nil {
				return
			}
			if m.Source == "network" && expectedNetworkErrors.MatchString(m.Text) {
				continue
			}
			t.Errorf("unexpected message in the JavaScript console: %s: %s %s", m.Type, m.Text, m.URL)
		}
	})
	t.Cleanup(func() { closeTab(); reading.Wait() })
	return b
}

// setLocale sets the locale and the time zone of the browser.
func (b *browser) setLocale(locale, zone string) {
	b.t.Helper()
	// An existing override must be cleared first.
	_, _ = chromedp.Call(b.ctx, emulation.SetLocaleOverride, emulation.SetLocaleOverrideParams{})
	_, err := chromedp.Call(b.ctx, emulation.SetLocaleOverride, emulation.SetLocaleOverrideParams{Locale: locale})
	if _, failed := chromedp.Call(b.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: zone}); err != nil || failed != nil {
		b.t.Fatalf("setting the locale returned %v, and setting the time zone returned %v, want no errors", err, failed)
	}
}

func readGzipFile(t *testing.T, file string) string {
	t.Helper()
	packed, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// do runs browser actions, and fails the test with a screenshot if one of them fails.
func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, waitTimeout)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		b.screenshotPage("failed-" + strings.ReplaceAll(b.t.Name(), "/", "-"))
		b.t.Fatal(err)
	}
}

// eval returns the value of a JavaScript expression. If the value is a promise, eval awaits it.
func eval[T any](b *browser, expression string) T {
	b.t.Helper()
	v, err := tryEval[T](b, expression)
	if err != nil {
		b.t.Fatalf("evaluation failed with %v: %s", err, expression)
	}
	return v
}

// tryEval is like eval, but returns an error instead of failing the test.
func tryEval[T any](b *browser, expression string) (T, error) {
	ctx, cancel := context.WithTimeout(b.ctx, waitTimeout)
	defer cancel()
	awaitPromise := func(p *runtime.EvaluateParams) { p.AwaitPromise = new(true) }
	return chromedp.Run(ctx, chromedp.Evaluate[T](expression, awaitPromise))
}

// waitFor waits until a JavaScript expression, or the result of its promise, is truthy. An error counts as false,
// because an element may not exist yet, or the page may be reloading.
func (b *browser) waitFor(expression string) {
	b.t.Helper()
	deadline := time.After(waitTimeout)
	for {
		isTrue, err := tryEval[bool](b, `Promise.resolve((`+expression+`)).then(Boolean)`)
		if isTrue {
			return
		}
		select {
		case <-time.After(pollInterval):
		case <-deadline:
			b.screenshotPage("failed-" + strings.ReplaceAll(b.t.Name(), "/", "-"))
			shown := eval[string](b, `document.body.innerText.slice(0, 2000)`)
			b.t.Fatalf("timed out (last error: %v), want this to become true: %s\nThe page shows:\n%s", err, expression, shown)
		}
	}
}

func (b *browser) setViewMode(scheme string, width, height int64) {
	b.t.Helper()
	b.do(chromedp.EmulateViewport(width, height))
	features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}
	if scheme == "contrast" { // This emulates the high-contrast mode of Windows.
		features = []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: "dark"}, {Name: "forced-colors", Value: "active"}}
	}
	// The contrast of a message is too low while it fades in.
	features = append(features, &emulation.MediaFeature{Name: "prefers-reduced-motion", Value: "reduce"})
	if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features}); err != nil {
		b.t.Fatal(err)
	}
}

// visit loads a page from scratch, and waits until the JavaScript condition ready is true.
func (b *browser) visit(path, ready string) {
	b.t.Helper()
	b.do(chromedp.Navigate("about:blank"), chromedp.Navigate(b.consoleURL+path))
	b.waitFor(ready)
}

// checkAccessibility runs axe-core on the current page, and fails the test for any violation. Without rules, it runs
// all of them.
func (b *browser) checkAccessibility(name string, rules ...string) {
	b.t.Helper()
	if !eval[bool](b, `'axe' in window`) {
		eval[any](b, b.axeSource+";0")
	}
	// On a busy machine, the check delays the live updates for so long that the page would dim itself.
	eval[any](b, `document.querySelectorAll('main, .tiles').forEach((e) => { e.style.opacity = 1 })`)
	options := map[string]any{"resultTypes": []string{"violations"}} // Describing the passed checks is slow.
	if len(rules) > 0 {
		options["runOnly"] = rules
	}
	encoded, _ := json.Marshal(options) // The options are lists of strings.
	found := eval[[]string](b, `axe.run(`+string(encoded)+`).then((r) => r.violations.map((v) => v.id + ': ' + v.nodes.map((n) => n.html + ' ' + n.failureSummary).join('\n')))`)
	if len(found) > 0 {
		b.t.Errorf("axe-core found accessibility violations on %s:\n%s", name, strings.Join(found, "\n"))
	}
}

// screenshotPage saves a screenshot of the whole page, if CONSOLE_PICTURES is set.
func (b *browser) screenshotPage(name string) {
	if dir := os.Getenv("CONSOLE_PICTURES"); dir != "" {
		b.saveScreenshot(filepath.Join(dir, name+".png"), chromedp.FullScreenshot(100))
	}
}

func (b *browser) saveScreenshot(file string, take chromedp.Action[[]byte]) {
	b.t.Helper()
	image, err := chromedp.Run(b.ctx, take)
	if err == nil {
		err = os.WriteFile(file, image, 0o644)
	}
	if err != nil {
		b.t.Error(err)
	}
}

// callAPI sends a request to the cluster, and fails the test unless it succeeds. It decodes the response if into is
// not nil.
func (b *browser) callAPI(method, url, body string, into any) {
	t := b.t
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Timeout-Ms", requestTimeoutMs)
	if strings.HasSuffix(url, "/adjust") || strings.HasSuffix(url, "/waitlist") { // These routes require a key.
		r.Header.Set("Idempotency-Key", rand.Text())
	}
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		t.Fatalf("%s %s returned %s, want success", method, url, resp.Status)
	}
	response, err := io.ReadAll(resp.Body) // An import is complete only when its response has ended.
	if err == nil && into != nil {
		err = json.Unmarshal(response, into)
	}
	if err != nil {
		t.Fatal(err)
	}
}
