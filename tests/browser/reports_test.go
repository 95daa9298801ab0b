package browser

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// mustReserve creates a reservation and returns its ID.
func (b *browser) mustReserve(body string) string {
	b.t.Helper()
	var held struct{ ID string }
	b.callAPI("POST", b.dataURL+"/v1/reservations", body, &held)
	return held.ID
}

// checkOrderLookup covers the tasks of customer support: finding an order, releasing a reservation, resetting a
// buyer's limit and erasing personal data.
func (b *browser) checkOrderLookup() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/scarf", `{"on_hand":9,"max_per_buyer":2}`, nil)
	const anna = `{"sku":"scarf","buyer_id":"anna.müller@example.org",`
	b.mustReserve(anna + `"quantity":1,"reference":"W-10023","ttl_seconds":1}`)
	b.visit("/#/sku/scarf", `document.querySelector('.hero .number')?.textContent === '9'`) // The reservation has expired.
	paid := b.mustReserve(anna + `"quantity":2,"reference":"W-10024"}`)
	b.callAPI("POST", b.dataURL+"/v1/reservations/"+paid+"/confirm", "", nil)
	b.callAPI("POST", b.dataURL+"/v1/reservations/"+paid+"/ship", "", nil)
	b.mustReserve(`{"sku":"scarf","quantity":2,"reference":"order-4711","buyer_id":"caller"}`)
	for part, order := range map[string]string{"Mueller, Anna": "W-10024", "w 10023": "W-10023"} {
		b.openSearch(url.PathEscape(part))
		b.clickButton("Show similar orders")
		b.expectInStory(order)
	}
	for _, c := range [][2]string{
		{"#w-10023", "Expired without confirmation"}, {"w-10024", "Shipped: 2 × scarf"}, {strings.ToUpper(paid), "Confirmed"},
		{"W-99", "The order may still be valid. Try the exact buyer ID"}, {"order-4711", "2 units reserved"},
	} {
		b.visit("/#/find/"+url.PathEscape(c[0]), fmt.Sprintf(`document.querySelector('main').innerText.includes(%q)`, c[1]))
	}
	b.clickButton("Release")
	b.do(chromedp.SendKeys(chromedp.CSS(`dialog input[name=reason]`), "a call\r"))
	b.waitForText("Canceled.")
	b.visit("/#/find/"+url.PathEscape("Anna.Müller@example.org"), `document.querySelector('main').innerText.includes('2 of 2 used, 0 remaining')`)
	b.screenshotViewport("light-story")
	b.checkAccessibility("a story")
	b.clickButton("Reset limit")
	b.clickButton("Reset")
	b.waitForText("0 of 2 used, 2 remaining")
	b.clickButton("Erase personal data")
	b.clickButton("Erase permanently")
	b.waitForText("No orders found")

	b.visit("/#/find/scarf", `document.querySelector('main [role=status] a')?.hash === '#/sku/scarf'`)
	b.callAPI("POST", b.adminURL+"/v1/skus/scarf/adjust", `{"delta":-1,"reason":"taken back"}`, nil)
	b.visit("/#/after/scarf", `document.querySelector('.lead').textContent.endsWith('sold in this period. 6 units available now.')`)
}

// openOrdersAfterRetention opens the Orders page as it is after the retention period. The shortest retention period is
// a minute, so the page's responses lose their texts here, as they do at the end of that period.
func (b *browser) openOrdersAfterRetention() {
	b.visit("/#/find", `document.querySelector('input[name=who]')`)
	eval[any](b, `{ const send = fetch; window.fetch = async (path, how) => {
		const response = await send(path, how);
		if (!path.startsWith('v1/reservations?')) return response;
		const page = await response.json();
		return Response.json({...page, data: page.data.map(({reference, buyer_id, ...order}) => order)});
	} } 0`)
}

// searchOrders searches on the Orders page, and waits for the complete result, which must have an order.
func (b *browser) searchOrders(text string) {
	b.t.Helper()
	b.fill("[name=who]", text)
	b.clickButton("Search")
	b.waitFor(`document.querySelector('.story') && !document.querySelector('.search [aria-disabled=true]')`)
}

// checkPaidOrderLookup finds a paid order by its order number after the retention period.
func (b *browser) checkPaidOrderLookup() {
	paid := b.mustReserve(`{"sku":"scarf","quantity":1,"reference":"W-20017","buyer_id":"Buyer.One@example.org"}`)
	b.callAPI("POST", b.dataURL+"/v1/reservations/"+paid+"/confirm", "", nil)
	b.openOrdersAfterRetention()
	b.searchOrders("#w-20017")
	b.waitFor(fmt.Sprintf(`/^#w-20017Unshipped%sOrdered: 1 × scarf/.test(document.querySelector('.story')?.textContent)`, paid))
}

// checkBuyerSpellings searches for buyers whose IDs differ only in letter case, after the retention period. Limits and
// erasures must use only an ID that an order really has, and the page must say if it does not know that ID.
func (b *browser) checkBuyerSpellings() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/glove", `{"on_hand":9,"max_per_buyer":3}`, nil)
	for i, buyer := range []string{"Bob@example.org", "BOB@example.org"} {
		paid := b.mustReserve(fmt.Sprintf(`{"sku":"glove","quantity":%d,"buyer_id":%q}`, i+1, buyer))
		b.callAPI("POST", b.dataURL+"/v1/reservations/"+paid+"/confirm", "", nil)
	}
	expectText := func(text string, want bool) {
		b.t.Helper()
		if shown := eval[string](b, `document.querySelector('main').innerText`); strings.Contains(shown, text) != want {
			b.t.Errorf("the page shows %q: %t, want %t; its text is %q", text, !want, want, shown)
		}
	}
	erase := func() string {
		b.t.Helper()
		b.clickButton("Erase personal data")
		b.clickButton("Erase permanently")
		b.waitFor(`!document.querySelector('dialog[open], .search [aria-disabled=true]')`)
		return eval[string](b, `document.querySelector('#said').textContent`)
	}

	b.openOrdersAfterRetention()
	b.searchOrders("bob@example.org")
	expectText("The buyer ID of 2 orders is spelled differently", true)
	expectText("Per-buyer limit", false)
	b.expectButtons(nil, []string{"Erase personal data", "Reset limit"})

	b.searchOrders("Bob@example.org")
	expectText("bob@example.org", false)
	expectText("1 of 3 used", true)
	expectText("The buyer ID of 1 order is spelled differently", true)
	b.screenshotViewport("light-spellings")
	if got, want := erase(), "Personal data erased for Bob@example.org."; got != want {
		b.t.Errorf("the message after erasing is %q, want %q", got, want)
	}
	expectText("1 order found", true)

	// A colleague erases the other buyer first.
	b.searchOrders("BOB@example.org")
	expectText("2 of 3 used", true)
	expectText("spelled differently", false)
	b.callAPI("POST", b.adminURL+"/v1/buyers/erase", `{"buyer_id":"BOB@example.org"}`, nil)
	if got, want := erase(), "No orders were changed"; !strings.HasPrefix(got, want) {
		b.t.Errorf("the message after erasing nothing is %q, want it to start with %q", got, want)
	}
}

// TestSalesReport simulates a sale with known results, and checks the report pages. SKU i has 1 + i%5 units, and
// i%7 buyers request one unit each. Every tenth SKU is then restocked with 4 units, one of which is written off.
func TestSalesReport(t *testing.T) {
	t.Parallel()
	const skus = 140 // The report has 120 rows, and shows 100 at first.
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	file, wall := "sku,name,qty\n", ""
	for i := range skus {
		file += fmt.Sprintf("E-%03d,Shirt %d,%d\n", i, i, 1+i%5)
	}
	b.callAPI("POST", b.adminURL+"/v1/skus/import", file, nil)
	want := make(map[string]string)
	var sold, soldOut, rejected int
	for i := range skus {
		sku := fmt.Sprintf("E-%03d", i)
		units := 1 + i%5
		buyers := i % 7
		for n := range buyers {
			if n >= units {
				b.reserve(t.Context(), sku)
			} else {
				b.callAPI("POST", b.dataURL+"/v1/reservations/"+b.mustReserve(`{"sku":"`+sku+`","quantity":1}`)+"/confirm", "", nil)
			}
		}
		left := max(0, units-buyers)
		if i%10 == 0 {
			left += 3
		}
		if buyers > 0 {
			missed := fmt.Sprint(max(0, buyers-units))
			if buyers == units { // The SKU sold out without a rejection.
				missed = "0 counted"
			}
			want[sku] = fmt.Sprintf("%d %t %s 0 0 %d 0", min(units, buyers), buyers >= units, missed, left)
			sold, rejected = sold+min(units, buyers), rejected+max(0, buyers-units)
		}
		if buyers >= units {
			soldOut++
		}
		if i < 40 {
			wall += "/" + sku
		}
	}
	lead := fmt.Sprintf("%d units sold, %d of %d SKUs sold out. Missed demand: %d.", sold, soldOut, len(want), rejected)
	lastSale := b.shardTime("demo")
	b.visit("/#/totals", fmt.Sprintf(`document.querySelector('.lead').textContent === %q`, lead))
	// The sales history has a resolution of one second, so the restock must fall into a later second than the sales.
	b.waitForSecondAfter("demo", lastSale)
	b.callAPI("POST", b.adminURL+"/v1/skus/import?delivery=1", everyTenthSKUFile(skus, 4), nil)
	for i := 0; i < skus; i += 10 {
		b.callAPI("POST", fmt.Sprintf("%s/v1/skus/E-%03d/adjust", b.adminURL, i), `{"delta":-1,"reason":"broken"}`, nil)
	}
	b.visit("/#/totals", fmt.Sprintf(`document.querySelector('.lead').textContent === %q`, lead))
	b.screenshotViewport("light-evening")
	b.checkSortingAndTimeRange()
	b.visit("/#/totals", fmt.Sprintf(`document.querySelector('.lead').textContent === %q`, lead))
	b.clickButton("Show more")
	rows := eval[[][]string](b, `[...document.querySelectorAll('.totals tbody tr')].map((r) => [r.querySelector('a').textContent, ...[...r.cells].slice(1).filter((c) => !c.hidden).map((c) => c.textContent)])`)
	for _, r := range rows {
		if got := fmt.Sprint(r[1], " ", r[2] != "–", " ", strings.Join(r[3:], " ")); got != want[r[0]] {
			t.Errorf("the row of %s is %s, want %s", r[0], got, want[r[0]])
		}
	}
	if len(rows) != len(want) || rows[0][3] != "5" {
		t.Errorf("the table has %d rows, want %d; the first row is %v, want a missed demand of 5 in it", len(rows), len(want), rows[0])
	}
	b.visit("/#/after/E-020", `document.querySelector('.lead').textContent.startsWith('Sold out at') && document.querySelector('.facts dd').textContent === '1'`)
	summary := fmt.Sprintf(": %d units sold. Missed demand: %d.", sold, rejected)
	b.visit("/#/", fmt.Sprintf(`document.querySelector('.together').textContent.includes(%q)`, summary))
	if eval[bool](b, `performance.getEntriesByType('resource').some(({name}) => name.includes('v1/sales?'))`) {
		t.Error("the Sale page read the report of all SKUs, want it to read only the summary")
	}
	b.runSteps(
		step{"slow count", b.checkSlowSKUCount},
		step{"incomplete", b.checkIncompleteReports},
		step{"several pages", func() { b.checkReportOfSeveralPages(lead) }},
	)

	// The wall turns its page every 10 seconds, so the test controls the page's clock.
	eval[any](b, fmt.Sprintf(`window.now = Math.ceil(performance.now()); performance.now = () => window.now; location.hash = %q`, "#/wall"+wall))
	b.waitFor(`document.body.innerText.match(/Updated .* page 1 of 3/)`)
	b.screenshotViewport("light-wall-forty")
	if more := eval[int](b, `document.documentElement.scrollHeight - innerHeight`); more > 0 {
		t.Errorf("the wall is %d pixels too high", more)
	}
	eval[any](b, `window.now += 10_000`)
	b.waitFor(`document.querySelector('.tiles h1').textContent === 'E-016 Shirt 16'`)

	b.setLocale("de-DE", "Asia/Tokyo")
	b.callAPI("PATCH", b.adminURL+"/v1/skus/demo", `{"sale_ends_at":"2031-03-05T11:00:00Z"}`, nil)
	b.visit("/#/sku/demo", `document.querySelector('.hero .number')?.textContent === '1.000' && /5\. März 2031.*20:00/.test(document.querySelector('.policy').textContent)`)
	b.visit("/#/diary", `/Sale ends at: .*5\. März 2031.*20:00/.test(document.querySelector('.diary').textContent)`)

	// A row keeps the focus when it moves.
	if !eval[bool](b, `import('./console/ui.js').then(({el, keyed}) => {
		const list = document.body.appendChild(el('div'));
		const show = (...names) => keyed(list, names, (n) => n, (n) => ({element: el('button', {}, n)}));
		show('a', 'b', 'c'); list.lastChild.focus(); show('c', 'a', 'b');
		return document.activeElement === list.firstChild;
	})`) {
		t.Error("a row lost the focus when it moved, want it to keep the focus")
	}
}

// checkSortingAndTimeRange sorts the report of TestSalesReport, whose last SKU is not among the rows shown at first.
// The order must survive another time range and the Back button.
func (b *browser) checkSortingAndTimeRange() {
	const firstSKU = `document.querySelector('.totals tbody a')?.textContent`
	b.clickButton("SKU")
	b.waitFor(firstSKU + ` === 'E-001'`)
	b.clickButton("SKU")
	b.waitFor(firstSKU + ` === 'E-139' && document.querySelector('[aria-sort=descending]').textContent === 'SKU'`)
	b.fill("[name=range]", "7d")
	b.waitFor(`document.querySelector('.totals tbody a')?.hash.endsWith('?range=7d')`)
	b.fill("[name=range]", "custom")
	b.fill("[name=since]", "2020-01-01T00:00")
	b.fill("[name=until]", "2020-01-02T00:00")
	b.clickButton("Apply")
	b.waitForText("No reservation requests")
	eval[any](b, `history.back()`)
	b.waitFor(firstSKU + ` === 'E-139' && document.querySelector('[name=range]').value === '7d'`)
}

// everyTenthSKUFile returns a CSV stock file with the given quantity for every tenth SKU.
func everyTenthSKUFile(skus, units int) string {
	file := "sku,qty\n"
	for i := 0; i < skus; i += 10 {
		file += fmt.Sprintf("E-%03d,%d\n", i, units)
	}
	return file
}
