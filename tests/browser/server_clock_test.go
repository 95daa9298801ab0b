package browser

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

// slowClock is a script that sets a page's date two days back. The variables dateErrorMs and monotonicErrorMs shift
// the page's two clocks.
const slowClock = `{
	Object.assign(window, {dateErrorMs: -2 * 86400000, monotonicErrorMs: 0});
	const RealDate = Date, now = () => RealDate.now() + dateErrorMs;
	Date = class extends RealDate {
		constructor(...values) { super(...(values.length ? values : [now()])) }
		static now = now;
	};
	const realMonotonic = performance.now.bind(performance);
	performance.now = () => realMonotonic() + monotonicErrorMs;
}`

// TestWrongBrowserClock uses the console in a browser whose clock is two days slow.
func TestWrongBrowserClock(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	script := cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: slowClock}
	if _, err := chromedp.Call(b.ctx, cdppage.AddScriptToEvaluateOnNewDocument, script); err != nil {
		t.Fatal(err)
	}
	opened := b.shardTime("demo").Add(-time.Minute).Format(time.RFC3339)
	b.callAPI("PUT", b.adminURL+"/v1/skus/lamp", fmt.Sprintf(`{"on_hand":9,"sale_starts_at":%q}`, opened), nil)
	b.runSteps(
		step{"status", b.checkStatusWithWrongClock},
		step{"mark as shipped", b.checkShipmentCutoff},
		step{"mark as shipped without a time", b.checkShipmentWithoutServerTime},
		step{"time range", b.checkTimeRangeWithWrongClock},
		step{"no time at first", b.checkClockWithoutShardTime},
		step{"sleep", b.checkClockAfterSleep},
	)
}

func (b *browser) checkStatusWithWrongClock() {
	b.visit("/#/skus?search=lamp", `document.querySelector('.names tbody .badge')`)
	if status := eval[string](b, `document.querySelector('.names tbody .badge').textContent`); status != "On sale" {
		b.t.Errorf("the first status of an open sale is %q, want On sale", status)
	}
}

// checkShipmentCutoff ships an order from before the dialog opened, but not one that arrives while the dialog is open.
func (b *browser) checkShipmentCutoff() {
	const lamp = `{"sku":"lamp","quantity":1}`
	b.visit("/#/skus?search=lamp", skuListReady+` && document.querySelector('.names tbody tr')`)
	b.selectShownSKUs()
	packed := b.mustBuy(lamp)
	var order struct {
		EndedAt time.Time `json:"ended_at"`
	}
	b.callAPI("GET", b.dataURL+"/v1/reservations/"+packed, "", &order)
	// The order's shard can be slightly ahead. The dialog usually still opens in the second of the sale.
	b.waitFor(fmt.Sprintf(`fetch('console/time').then((response) => response.json()).then((now) => Date.parse(now) >= %d)`,
		order.EndedAt.UnixMilli()))
	b.chooseFromMenu(".chosen", "Mark as shipped")
	b.waitForText("All orders paid up to")
	b.click("dialog [value=everything]")
	b.waitForText("Resulting stock")
	b.screenshotViewport("light-mark-as-shipped")
	b.waitForSecondAfter("lamp", b.shardTime("lamp"))
	late := b.mustBuy(lamp)
	b.clickButton("Mark as shipped")
	b.waitForMessage("as shipped: units sold up to")
	b.expectOrderBadge(packed, "Shipped")
	b.expectOrderBadge(late, "Unshipped")
}

// checkShipmentWithoutServerTime confirms the dialog before it names its cutoff, and after the read has failed.
func (b *browser) checkShipmentWithoutServerTime() {
	order := b.mustBuy(`{"sku":"lamp","quantity":1}`)
	b.visit("/#/skus?search=lamp", skuListReady+` && document.querySelector('.names tbody tr')`)
	b.selectShownSKUs()
	eval[any](b, `{
		const send = fetch, failure = new Promise((_, reject) => { window.failTimeRead = reject });
		window.fetch = (path, how) => (path === 'console/time' ? failure : send(path, how));
	} 0`)
	b.chooseFromMenu(".chosen", "Mark as shipped")
	b.click("dialog [value=everything]")
	b.clickButton("Mark as shipped")
	b.waitForText("Nothing was changed. The server’s time is not known")
	eval[any](b, `failTimeRead(new Error('the connection was lost')); 0`)
	b.waitForText("The server’s time could not be read")
	b.clickButton("Mark as shipped")
	b.expectOrderBadge(order, "Unshipped")
}

// checkClockWithoutShardTime starts a second copy of the clock. Its first request reaches a gateway, which responds with 404.
func (b *browser) checkClockWithoutShardTime() {
	date := time.Date(2031, time.March, 4, 12, 0, 0, 0, time.UTC)
	got := eval[time.Time](b, fmt.Sprintf(`import('./console/server-clock.js?copy').then(async ({readServerTime, serverNow}) => {
		const send = fetch;
		window.fetch = async () => new Response('', {status: 404, headers: {Date: %q}});
		const read = readServerTime();
		window.fetch = send;
		await read.catch(() => {});
		return new Date(serverNow()).toISOString();
	})`, date.Format(http.TimeFormat)))
	if !got.Round(time.Hour).Equal(date) {
		b.t.Errorf("the console's time is %v, want about %v, which is the date of the response", got, date)
	}
}

func (b *browser) checkTimeRangeWithWrongClock() {
	b.openWithFetch("#/totals?range=1h", `(url, how) => { window.since ??= url.searchParams.get('since'); return send(url, how) }`)
	b.waitFor(`window.since`)
	if length := b.shardTime("lamp").Sub(eval[time.Time](b, `since`)); length.Round(time.Hour) != time.Hour {
		b.t.Errorf("the range of the last hour starts %v ago, want an hour", length)
	}
}

// checkClockAfterSleep shifts both clocks as a sleep of a day does, after which the date has advanced as far as the server's
// time, and the monotonic clock is a day behind both.
func (b *browser) checkClockAfterSleep() {
	eval[any](b, `dateErrorMs += 86400000; monotonicErrorMs -= 86400000`)
	b.waitFor(fmt.Sprintf(`import('./console/server-clock.js').then(({serverNow}) => serverNow() >= %d)`, b.shardTime("lamp").UnixMilli()))
}
