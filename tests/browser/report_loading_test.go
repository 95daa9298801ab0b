package browser

import (
	"fmt"
	"strings"
)

// openWithFetch opens a page of the console whose requests for reports go to a JavaScript function. The function gets
// the request's URL and options, and can call send to forward the request.
func (b *browser) openWithFetch(hash, handler string) {
	b.t.Helper()
	b.visit("/#/find", `document.querySelector('#live.connected')`)
	eval[any](b, fmt.Sprintf(`{
		const send = fetch;
		window.fetch = (path, how) => (/^v1.(sales|.*history)/.test(path) ? (%s)(new URL(path, location), how) : send(path, how));
		location.hash = %q;
	} 0`, handler, hash))
}

// checkIncompleteReports checks that every page and export warns about a gap in the history, and only about a gap.
func (b *browser) checkIncompleteReports() {
	const addGap = `async (url, how) => {
		const response = await send(url, how);
		if (url.searchParams.has('time_zone')) return new Response(response.body, {headers: {'Report-Warning': 'A day is missing.'}});
		return Response.json({...await response.json(), gaps: [{since: '2020-03-01T09:00:00Z', until: '2020-03-02T09:00:00Z'}]});
	}`
	const notice = "This report is incomplete. Sales from 1 Mar 2020, 10:00 to 2 Mar 2020, 10:00 may be missing"
	for _, p := range []struct{ name, hash, loaded, warning string }{
		{"sale", "#/", "units sold", "Incomplete"},
		{"empty", "#/after/demo", "No reservation requests", notice},
		{"sku", "#/after/E-020", "Sold out at", notice},
		{"totals", "#/totals?range=60d", "SKUs sold out", notice},
	} {
		b.visit("/"+p.hash, fmt.Sprintf(`document.body.innerText.includes(%q)`, p.loaded))
		if shown := eval[string](b, `document.body.innerText`); strings.Contains(strings.ToLower(shown), "incomplete") {
			b.t.Errorf("%s warns about a complete history, want no warning:\n%.600s", p.hash, shown)
		}
		b.openWithFetch(p.hash, addGap)
		b.waitForText(p.warning)
		b.screenshotViewport("light-incomplete-" + p.name)
	}
	const silentNodesAreIncomplete = `import('./console/incomplete.js').then(({isIncomplete}) =>
		[['n1'], ['n1', 'n2']].map((silent) => isIncomplete({silent})).join())`
	if got, want := eval[string](b, silentNodesAreIncomplete), "false,true"; got != want {
		b.t.Errorf("whether a report with one and with two silent nodes is incomplete is %s, want %s", got, want)
	}
	eval[any](b, `HTMLAnchorElement.prototype.click = () => {}; 0`) // Do not save the file.
	b.clickButton("Export")
	b.waitForMessage("it is incomplete. A day is missing.")
}

// checkReportOfSeveralPages loads the report of TestSalesReport in three pages. The second page fails once, and then
// has a gap. The third page waits until the test has seen the preview. lead is the expected summary.
func (b *browser) checkReportOfSeveralPages(lead string) {
	b.openWithFetch("#/totals", `async (url, how) => {
		window.requests = (window.requests ?? 0) + 1;
		window.signal = how.signal;
		if (requests === 2) return Response.json({code: 'overloaded', detail: 'Too busy.'}, {status: 503});
		if (requests === 4) await new Promise((resolve) => { window.sendLastPage = resolve });
		if (requests === 6) return new Promise(() => {});
		url.searchParams.set('limit', 50);
		const page = await (await send(url, how)).json();
		return Response.json(requests === 3 ? {...page, gaps: [{since: page.since, until: page.until}]} : page);
	}`)
	b.waitFor(`Boolean(window.sendLastPage)`)
	if !eval[bool](b, `document.querySelector('.totals tbody a') !== null`) {
		b.t.Error("the table is empty until the last page arrives, want the first rows")
		return
	}
	b.waitForText("Showing only the first")
	const showsTotal = `document.querySelector('.totals thead').innerText.includes('Total')`
	b.waitFor(`!` + showsTotal)

	// The complete report must be sorted, although the focus normally keeps the rows in place.
	eval[any](b, `document.querySelector('.totals tbody a').focus(); sendLastPage()`)
	b.waitForText(lead)
	b.waitFor(showsTotal)
	b.waitFor(`[...document.querySelectorAll('.totals tbody tr')].map((row) => Number(row.cells[3].textContent.replace('0 counted', '0')))
		.every((rejected, i, all) => i === 0 || rejected <= all[i - 1])`)
	b.waitForText("This report is incomplete.")
	b.waitForText("does not update automatically")
	if requests := eval[int](b, `requests`); requests != 4 {
		b.t.Errorf("the report took %d requests, want 3 and 1 retry", requests)
	}

	b.clickButton("Refresh")
	b.waitForText("SKUs so far")
	eval[any](b, `location.hash = '#/find'`)
	b.waitFor(`signal.aborted`)
}

// checkSlowSKUCount needs more than one page of SKUs. It advances the page's clock, so that a count takes ten seconds.
func (b *browser) checkSlowSKUCount() {
	b.visit("/#/find", `document.querySelector('#live.connected')`)
	eval[any](b, `{
		const [send, realNow] = [fetch, performance.now.bind(performance)];
		Object.assign(window, {skippedMs: 0, counts: 0, listReads: 0});
		performance.now = () => realNow() + skippedMs;
		window.fetch = (path, how) => {
			if (path.includes('with=available')) listReads++;
			if (path.includes('with=total')) {
				counts++;
				skippedMs += 10_000;
			}
			return send(path, how);
		};
		location.hash = '#/skus';
	} 0`)
	b.waitForText("Showing 100 of")
	eval[any](b, `skippedMs += 31_000; listReads = 0`)
	b.waitFor(`listReads >= 2`)
	if counts := eval[int](b, `counts`); counts != 1 {
		b.t.Errorf("the page counted the SKUs %d times, want once", counts)
	}
	b.selectShownSKUs()
	b.waitFor(`counts >= 2`)
}
