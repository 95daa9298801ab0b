package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// TestManualFiles checks the images of the served manual, a page from outside the directory docs, and a link to a text file.
func TestManualFiles(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1", "--seed", "none"))
	for _, page := range []string{"operations/shards", "staff/console"} {
		b.visit("/#/docs/"+page, `document.querySelector('.docs img')?.naturalWidth > 0`)
	}

	b.visit("/#/docs/clients", `document.querySelector('.docs table')`)
	b.click(`.docs a[href="#/docs/router/client/python/README"]`)
	b.waitFor(`document.querySelector('.docs h1').textContent.includes('Python')`)

	b.visit("/#/docs/operations/monitoring", `document.querySelector('.docs table')`)
	b.click(`.docs a[href="console/deploy/prometheus/alerts.yml"]`)
	b.waitForText("alert: StockadeDown")
}

// TestManualNavigation searches the manual by keyboard, follows the contents and the outline, and goes back.
func TestManualNavigation(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1", "--seed", "none"))
	b.runSteps(
		step{"search", b.checkManualSearch},
		step{"excerpt with a command", b.checkExcerptOfTwoPassages},
		step{"back", b.checkManualKeepsPosition},
		step{"link to a section", b.checkLinkToSection},
		step{"question", b.checkManualQuestion},
		step{"phone", b.checkManualOnPhone},
	)
}

// isInWindow returns a JavaScript condition that is true when the first element that matches a selector is fully visible.
func isInWindow(selector string) string {
	return fmt.Sprintf(`(({top, bottom, height}) => height > 0 && top >= 0 && bottom <= innerHeight)(document.querySelector(%q).getBoundingClientRect())`, selector)
}

// searchManual presses the key that starts a search, and types a query. KeyEvent would also insert that key's character.
func (b *browser) searchManual(query string) {
	b.t.Helper()
	eval[any](b, `document.activeElement.dispatchEvent(new KeyboardEvent('keydown', {key: '/', bubbles: true}))`)
	b.do(chromedp.KeyEvent(query))
}

func (b *browser) checkManualSearch() {
	b.visit("/docs", `document.querySelector('.docs h1')?.textContent === 'Stockade manual'`)
	b.searchManual("--stop-timeout")
	b.waitFor(`document.querySelector('.docs [role=status]')?.textContent.includes('“--stop-timeout”') && document.querySelector('.manual-results mark')`)
	b.checkViewModes("manual-search")
	b.do(chromedp.KeyEvent(kb.ArrowDown), chromedp.KeyEvent(kb.Enter))
	b.waitFor(`document.querySelector('tr.found').textContent.includes('STOCKADE_STOP_TIMEOUT') && ` + isInWindow("tr.found"))
	b.screenshotViewport("light-manual-found")

	eval[any](b, `history.back()`)
	b.waitFor(`document.querySelector('.manual-search input').value === '--stop-timeout' && document.activeElement === document.querySelector('.manual-results a')`)
	b.searchManual("<b>xyzzy</b>?%")
	b.waitForText("“<b>xyzzy</b>?%”")
	b.fill(".manual-search input", "")
	b.do(chromedp.KeyEvent("backup" + kb.ArrowDown)) // The key arrives before the pause that starts a search.
	b.waitFor(`document.querySelector('.docs [role=status]').textContent.includes('“backup”') && document.activeElement.matches('.manual-results a')`)
	b.do(chromedp.KeyEvent(kb.ArrowUp))
	b.waitFor(`document.activeElement.matches('.manual-search input')`)
	b.fill(".manual-search input", "")
	b.do(chromedp.KeyEvent("insufficient-stock" + kb.Enter))
	b.waitFor(`document.activeElement.id === 'docs-insufficient-stock' && ` + isInWindow("#docs-insufficient-stock"))

	// All queries had one entry in the history.
	eval[any](b, `history.go(-2)`)
	b.waitFor(`document.querySelector('.docs h1').textContent === 'Stockade manual'`)
}

func (b *browser) checkExcerptOfTwoPassages() {
	b.searchManual("create a support bundle")
	b.waitFor(`document.querySelector('.manual-results p')?.textContent.includes('stockade support --to')`)
	b.do(chromedp.KeyEvent(kb.Enter))
	b.waitFor(`document.querySelector('p.found')?.textContent.endsWith('attach a support bundle:')`)
}

func (b *browser) checkManualKeepsPosition() {
	b.visit("/#/docs/guides/how-it-works", `document.querySelector('.manual-side [aria-current]')?.textContent === 'How Stockade works'`)
	b.click(`.manual-outline li:nth-child(2) a`)
	b.waitFor(`document.activeElement.matches('.docs h2') && document.activeElement.querySelector('a').hash === location.hash && ` + isInWindow(".docs h2[tabindex]"))
	b.screenshotViewport("light-manual-section")
	position := eval[int](b, `scrollBy(0, 333), Math.round(scrollY)`)

	b.click(`.manual-side a[href="#/docs/guides/checkout"]`)
	b.waitFor(`document.querySelector('.docs h1').textContent === 'Build a checkout' && scrollY === 0`)
	eval[any](b, `history.back()`)
	b.waitFor(fmt.Sprintf(`document.querySelector('.docs h1').textContent === 'How Stockade works' && Math.round(scrollY) === %d`, position))
}

func (b *browser) checkLinkToSection() {
	for _, link := range []string{"/docs/operations/security.md#roles", "/#/docs/operations/security#roles"} {
		b.visit(link, `scrollY > 0 && `+isInWindow("#docs-roles"))
	}
}

func (b *browser) checkManualQuestion() {
	b.searchManual("node n2 is down" + kb.Enter)
	b.waitFor(`document.querySelector('.docs h1').textContent.startsWith('StockadeDown')`)
}

func (b *browser) checkManualOnPhone() {
	b.setViewMode("dark", 375, 700)
	b.visit("/#/docs/guides/checkout", `document.querySelectorAll('.manual-panel:not([open])').length === 2`)
	b.waitFor(isInWindow(".manual-search input") + " && " + isInWindow(".docs h1"))
	b.screenshotViewport("phone-manual")
	b.click(`.manual-outline summary`)
	b.waitFor(isInWindow(".manual-outline a"))
}
