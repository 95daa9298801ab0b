package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestStockInSaleReport checks the stock that the report of a SKU shows after staff have changed it.
func TestStockInSaleReport(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	b.visit("/#/find", `document.querySelector('#live.connected')`) // The steps send requests from the page.
	b.runSteps(
		step{"shortfall", b.checkReportOfShortfall},
		step{"backorders", b.checkReportOfBackorders},
		step{"removal", b.checkReportOfRemoval},
		step{"bundle", b.checkReportOfBundle},
		step{"stopped sales", b.checkReportOfStoppedSales},
	)
}

// createAndSell creates a SKU and sells some units. It returns in a later second, so that the next change of stock has
// its own row in the history.
func (b *browser) createAndSell(sku, definition string, quantity int) {
	b.t.Helper()
	b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, definition, nil)
	b.mustBuy(fmt.Sprintf(`{"sku":%q,"quantity":%d}`, sku, quantity))
	// The history counts the units by shard time and the request by the node's clock, so either can have the last row.
	b.waitFor(fmt.Sprintf(`%s.then(({data}) => data.some((row) => row.sold) && data.some((row) => row.answers.ok))`, historyBySecond(sku)))
	b.waitForSecondAfter(sku, eval[time.Time](b, historyBySecond(sku)+`.then(({data}) => data.at(-1).at)`))
}

// historyBySecond returns a JavaScript promise of a SKU's history, with a row for each second.
func historyBySecond(sku string) string {
	return fmt.Sprintf(`fetch('v1/skus/%s/history?step=1').then((response) => response.json())`, sku)
}

func (b *browser) checkReportOfShortfall() {
	b.createAndSell("cap", `{"on_hand":2}`, 2)
	b.callAPI("POST", b.adminURL+"/v1/skus/cap/adjust", `{"delta":-1,"reason":"lost","allow_negative":true}`, nil)
	b.visit("/#/after/cap?range=1h", `document.body.innerText.includes('Current stock: 1 on hand, 2 sold but not shipped')`)
	b.screenshotPage("light-report-shortfall")
	b.waitFor(`document.querySelector('.after p.bad')?.textContent.startsWith('Shortfall: 1 unit.')`)
}

func (b *browser) checkReportOfBackorders() {
	b.createAndSell("boot", `{"on_hand":10,"backorder_limit":3}`, 13)
	b.visit("/#/after/boot", `document.body.innerText.includes('Current stock: 10 on hand, 13 sold but not shipped')`)
	b.screenshotPage("light-report-backorders")
	b.waitForText("Backordered: 3 units")
}

func (b *browser) checkReportOfBundle() {
	b.createAndSell("pot", `{"on_hand":9}`, 1)
	b.callAPI("PUT", b.adminURL+"/v1/skus/lid", `{"on_hand":20}`, nil)
	b.callAPI("PUT", b.adminURL+"/v1/skus/kit", `{"components":[{"sku":"lid","quantity":1},{"sku":"pot","quantity":1}]}`, nil)
	b.mustBuy(`{"sku":"kit","quantity":3}`)
	b.visit("/#/after/kit?range=1h", `document.querySelector('.lead')?.textContent.startsWith('5 available now.')`)
	b.waitForTexts(".lead a", "lid", "pot")
	b.screenshotPage("light-report-bundle")
	eval[any](b, `document.querySelector('.lead a').click()`)
	b.waitFor(`location.hash === '#/after/lid?range=1h' && document.querySelector('.facts')?.textContent.includes('Units sold3')`)
	b.waitForText("Returned or canceled")
}

// checkReportOfRemoval takes back the unsold units after the last sale.
func (b *browser) checkReportOfRemoval() {
	b.createAndSell("sock", `{"on_hand":10}`, 2)
	b.callAPI("POST", b.adminURL+"/v1/skus/sock/adjust", `{"delta":-8,"reason":"taken back"}`, nil)
	b.waitFor(historyBySecond("sock") + `.then((h) => h.stock_changes?.at(-1).available === 0)`)
	removedAt := eval[time.Time](b, historyBySecond("sock")+`.then((h) => h.stock_changes.at(-1).at)`)
	b.waitForSecondAfter("sock", removedAt) // The legend names the end of a period only if that is in the past.
	for _, c := range []struct{ name, query, legend string }{
		{"with-removal", "range=1h", "2 sold, not shipped0 reserved0 available"},
		{"before-removal", "until=" + removedAt.Format(time.RFC3339), "2 sold, not shipped0 reserved8 availableat "},
	} {
		b.visit("/#/after/sock?"+c.query, `document.querySelector('.facts')?.textContent.includes('Available now0')`)
		b.screenshotPage("light-report-" + c.name)
		b.waitFor(fmt.Sprintf(`document.querySelector('.legend').textContent.startsWith(%q)`, c.legend))
	}
}

// checkReportOfStoppedSales checks that the list of changes does not present a stop of all sales as a policy field.
func (b *browser) checkReportOfStoppedSales() {
	b.callAPI("POST", b.adminURL+"/v1/cluster/stop-sales", "", nil)
	b.callAPI("POST", b.adminURL+"/v1/cluster/resume-sales", "", nil)
	b.waitFor(`fetch('v1/diary').then((response) => response.text()).then((text) => text.includes('resume_sales'))`)
	b.visit("/#/after/sock?range=1h", `document.querySelector('.diary')?.textContent.includes('Resumed all sales')`)
	if changes := eval[string](b, `document.querySelector('.diary').innerText`); strings.Contains(changes, "stopped:") {
		b.t.Errorf("the changes are %q, want no field named stopped", changes)
	}
}
