package browser

import (
	"bufio"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/network"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

// throttling restores the limits on hidden tabs that chromedp turns off.
var throttling = []chromedp.ExecAllocatorOption{
	chromedp.Flag("disable-background-timer-throttling", false),
	chromedp.Flag("disable-backgrounding-occluded-windows", false),
	chromedp.Flag("disable-renderer-backgrounding", false),
}

// fastClock is a script that sets a page's clock a day ahead. It also shortens the page's random delays, fails its
// first read of the shop's clock as a gateway would, and counts its reads of the stock and the calls that the shop has
// served. It fails all calls while the session has the item isOffline.
const fastClock = `{
	const RealDate = Date, now = () => RealDate.now() + 86400000;
	Date = class extends RealDate {
		constructor(...values) { super(...(values.length ? values : [now()])) }
		static now = now;
	};
	Math.random = () => 0.01;
	const realFetch = fetch;
	let clockReads = 0;
	window.stockReads = 0;
	window.calls = 0;
	fetch = async (path, options) => {
		if (path === '/time' && ++clockReads === 1) return Response.json({ message: 'Busy' }, { status: 503 });
		if (path === '/turn' && sessionStorage.isOffline) throw new TypeError('The network is down');
		if (path === '/stock.json') stockReads++;
		const response = await realFetch(path, options);
		if (path === '/turn' && response.ok && (await response.clone().json()).outcome !== 'retry') calls++;
		return response;
	};
}`

// loseCheckouts is a script that drops every response with a checkout. After the fourth, random delays are at
// their longest.
const loseCheckouts = `{
	const countingFetch = fetch;
	window.losses = 0;
	Math.random = () => (losses < 4 ? 0 : 0.99);
	fetch = async (path, options) => {
		const response = await countingFetch(path, options);
		if (path !== '/turn' || (await response.clone().json()).outcome !== 'checkout') return response;
		losses++;
		window.lostAt ??= losses === 4 ? performance.now() : undefined;
		window.retriedAt ??= losses === 5 ? performance.now() : undefined;
		throw new TypeError('The connection was reset');
	};
}`

// shopPage is a tab that shows the example shop.
type shopPage struct {
	*browser
	url string
}

// TestShopLaunch takes buyers through a launch of the example shop, in a browser whose clock is wrong.
func TestShopLaunch(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t), throttling...)
	for sku, units := range map[string]int{"shoe-41": 1, "shoe-42": 3, "shoe-43": 0, "socks": 0} {
		b.callAPI(http.MethodPut, b.adminURL+"/v1/skus/"+sku, fmt.Sprintf(`{"on_hand":%d}`, units), nil)
	}
	s := shopPage{browser: b, url: startCDN(t, startShop(t, b.dataURL))}
	script := cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: fastClock}
	if _, err := chromedp.Call(b.ctx, cdppage.AddScriptToEvaluateOnNewDocument, script); err != nil {
		t.Fatal(err)
	}
	b.runSteps(
		step{"countdown", s.checkCountdown},
		step{"new draw in a hidden tab", s.checkHiddenTab},
		step{"waitlist", s.checkOffer},
		step{"gone", s.checkGoneSize},
		step{"gone after a pause", s.checkGoneAfterPause},
		step{"lost responses", s.checkLostResponses},
		step{"late visitor", s.checkLateVisitor},
		step{"end during the draw", s.checkEndDuringDraw},
		step{"blank name", s.checkBlankName},
		step{"too few pairs", s.checkTooFewPairs},
		step{"size comes back", s.checkSizeComesBack},
		step{"second cart", s.checkSecondCart},
	)
}

// startShop runs the example shop until the test ends, and returns its URL.
func startShop(t *testing.T, dataURL string) string {
	t.Helper()
	root := filepath.Join("..", "..")
	cmd := exec.CommandContext(t.Context(), "python3", "-B", filepath.Join(root, "examples", "shop", "shop.py"))
	cmd.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(root, "router", "client", "python"),
		"SHOP_STOCKADE_URLS="+dataURL, "SHOP_DATA_DIR="+t.TempDir(), "SHOP_LISTEN=127.0.0.1:0")
	cmd.Stderr = os.Stderr
	output, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // The end of the test's context kills the shop.
	line, err := bufio.NewReader(output).ReadString('\n')
	address, found := strings.CutPrefix(strings.TrimSpace(line), "The shop is at ")
	if !found {
		t.Fatalf("the shop printed %q and %v, want its address", line, err)
	}
	return address
}

// startCDN runs a proxy that lets browsers keep the shop's public responses for hours, and returns its URL.
func startCDN(t *testing.T, shopURL string) string {
	t.Helper()
	origin, err := url.Parse(shopURL)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(origin)
	proxy.ModifyResponse = func(response *http.Response) error {
		if strings.HasPrefix(response.Header.Get("Cache-Control"), "public") {
			response.Header.Set("Cache-Control", "public, max-age=14400")
		}
		return nil
	}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	return server.URL
}

// scheduleDraw lets a draw of two seconds start after a delay.
func (s shopPage) scheduleDraw(delay time.Duration) {
	s.t.Helper()
	start := s.shardTime("shoe-41").Add(delay).Format(time.RFC3339)
	s.changePolicy(fmt.Sprintf(`{"sale_starts_at":%q,"draw_seconds":2}`, start))
}

// changePolicy patches all sizes.
func (s shopPage) changePolicy(patch string) {
	s.t.Helper()
	for _, sku := range []string{"shoe-41", "shoe-42", "shoe-43"} {
		s.callAPI(http.MethodPatch, s.adminURL+"/v1/skus/"+sku, patch, nil)
	}
}

// startLongDraw starts a draw of one day, and returns a new buyer whose turn is more than two hours away.
func (s shopPage) startLongDraw(namePrefix string) string {
	s.t.Helper()
	start := s.shardTime("shoe-41")
	s.changePolicy(fmt.Sprintf(`{"sale_starts_at":%q,"draw_seconds":86400}`, start.Format(time.RFC3339)))
	for number := range 10 {
		buyer := fmt.Sprint(namePrefix, number)
		var sale struct {
			Turn time.Time `json:"opens_at"`
		}
		s.callAPI(http.MethodGet, s.dataURL+"/v1/skus/shoe-41/availability?consistency=strong&buyer_id="+buyer, "", &sale)
		if sale.Turn.Sub(start) > 2*time.Hour {
			return buyer
		}
	}
	s.t.Fatal("ten buyers have turns in the first twelfth of the draw, want nearly all turns to be later")
	return ""
}

// enter chooses a size on the product page, and submits the form.
func (s shopPage) enter(buyer, sku string) {
	s.t.Helper()
	s.fill("[name=buyer]", buyer)
	s.click(fmt.Sprintf("[value=%s]", sku))
	s.click("#check-out")
}

// openProductPage loads the product page as a new visitor.
func (s shopPage) openProductPage() {
	s.t.Helper()
	if _, err := chromedp.Call(s.ctx, network.ClearBrowserCookies, cdp.Empty{}); err != nil {
		s.t.Fatal(err)
	}
	s.do(chromedp.Navigate(s.url))
}

// waitForMinutes waits until a countdown shows between 50 minutes and an hour.
func (s shopPage) waitForMinutes(selector string) {
	s.t.Helper()
	s.waitFor(fmt.Sprintf(`/^5\d:\d\d$/.test(document.querySelector('%s:not([hidden]) strong').textContent)`, selector))
}

// reservationTimes are the times of a reservation in Stockade.
type reservationTimes struct {
	CreatedAt time.Time `json:"created_at"`
	ExpiresAt time.Time `json:"expires_at"`
}

// shownReservation reads the reservation that the checkout page shows.
func (s shopPage) shownReservation() (times reservationTimes) {
	s.t.Helper()
	s.waitForText("Behind the scenes")
	id := eval[string](s.browser, `document.body.innerText.match(/r-[0-9a-z]{16}/)[0]`)
	s.callAPI(http.MethodGet, s.dataURL+"/v1/reservations/"+id, "", &times)
	return times
}

// checkCountdown checks that the page follows the shop's clock, and that the buyer keeps waiting after a reload.
func (s shopPage) checkCountdown() {
	s.openProductPage()
	s.scheduleDraw(59 * time.Minute)
	s.waitForMinutes("#opening")
	s.waitForText("opens soon")
	s.waitForText("arriving earlier gives no advantage")
	s.screenshotPage("shop-before-opening")
	s.enter("ann", "shoe-41")
	s.waitForMinutes("#turn")
	s.do(chromedp.Reload())
	s.waitForMinutes("#turn")
	s.checkViewModes("shop-turn")
	if eval[bool](s.browser, "document.querySelector('#opening').checkVisibility()") {
		s.t.Error("the page shows two countdowns, want only that of the turn")
	}
	if calls := eval[int](s.browser, "calls"); calls != 1 {
		s.t.Errorf("the page has asked for its turn %d times, want once", calls)
	}
}

// checkHiddenTab moves the start forward while the tab is hidden. The page must get its new turn, and reserve.
func (s shopPage) checkHiddenTab() {
	other, closeOther := chromedp.NewContext(s.ctx, chromedp.WithNewWindow(false))
	defer closeOther()
	if _, err := chromedp.Call(other, cdppage.BringToFront, cdp.Empty{}); err != nil {
		s.t.Fatal(err)
	}
	s.waitFor("document.hidden")
	// A hidden tab runs its timers once per second. After a minute, it runs a chain of timers only once per minute.
	throttledMs := 500
	if os.Getenv("LAUNCH_LONG_HIDDEN") != "" {
		throttledMs = 5000
	}
	eval[any](s.browser, `window.lastTick = performance.now(); setInterval(() => { lastTick = performance.now() }, 10)`)
	s.waitFor(fmt.Sprintf("performance.now() - lastTick > %d", throttledMs))

	s.scheduleDraw(5 * time.Second)
	var sale struct {
		Turn time.Time `json:"opens_at"`
	}
	s.callAPI(http.MethodGet, s.dataURL+"/v1/skus/shoe-41/availability?buyer_id=ann", "", &sale)
	s.waitFor(`document.hidden && document.title.startsWith('Your cart is reserved')`)
	s.t.Logf("the hidden tab reserved %v after its turn", s.shownReservation().CreatedAt.Sub(sale.Turn))
}

// checkOffer lets a late buyer join the waitlist, and get the pair that the first buyer releases.
func (s shopPage) checkOffer() {
	firstCheckout := eval[string](s.browser, "location.href")
	s.openProductPage()
	s.waitForText("all in carts")
	s.enter("ben", "shoe-41")
	s.waitForText("You are on the waitlist")
	s.callAPI(http.MethodPost, firstCheckout+"/leave", "", nil)
	s.waitForText("Your cart is reserved")
	s.screenshotPage("shop-offer")

	offer := s.shownReservation()
	if lifetime := offer.ExpiresAt.Sub(offer.CreatedAt); lifetime < 10*time.Minute {
		s.t.Errorf("the offer expires %v after the buyer joined, want it to be extended to ten minutes", lifetime)
	}
	s.clickButton("Pay $120.00")
	s.waitForText("Thank you")
}

// checkGoneSize checks that the page learns from the public stock that a size is gone, and lets the buyer choose
// another one.
func (s shopPage) checkGoneSize() {
	s.scheduleDraw(59 * time.Minute)
	s.openProductPage()
	s.waitForMinutes("#opening")
	s.enter("cy", "shoe-41")
	s.waitForMinutes("#turn")
	s.waitForText("Size 41 is gone. Choose another size")
	s.scheduleDraw(4 * time.Second)
	s.waitForText("Sorry, size 41 is gone.")
	if calls := eval[int](s.browser, "calls"); calls != 2 {
		s.t.Errorf("the page has called %d times, want once for each draw and not at its turn", calls)
	}
	s.screenshotPage("shop-gone")
	s.enter("cy", "shoe-42")
	s.waitForText("Your cart is reserved")
}

// checkGoneAfterPause checks that a page whose turn has passed during a pause does not call for a size that is gone.
func (s shopPage) checkGoneAfterPause() {
	s.scheduleDraw(59 * time.Minute)
	s.callAPI(http.MethodPost, s.adminURL+"/v1/skus/shoe-41/pause", "", nil)
	s.openProductPage()
	s.waitForMinutes("#opening")
	s.enter("di", "shoe-41")
	s.waitFor(`calls === 1`)
	s.waitFor(fmt.Sprintf(`stockReads > %d && document.querySelector('#turn').hidden`, eval[int](s.browser, "stockReads")))
	s.scheduleDraw(5 * time.Second)
	s.waitFor(`document.querySelector('#opening').hidden`) // The last turn has passed.
	s.waitForText("Sales are paused.")
	s.callAPI(http.MethodPost, s.adminURL+"/v1/skus/shoe-41/resume?allow=interrupted-draw", "", nil)
	s.waitForText("Sorry, size 41 is gone.")
	if calls := eval[int](s.browser, "calls"); calls != 2 {
		s.t.Errorf("the page has called %d times, want once for each draw and not after the pause", calls)
	}
}

// checkLostResponses checks that the page backs off while its calls fail. The buyer then finds the reservation with a
// reload and pays, after which the page must not reserve again.
func (s shopPage) checkLostResponses() {
	s.openProductPage()
	s.waitFor("stockReads > 0")
	eval[any](s.browser, loseCheckouts+"; null")
	s.enter("ed", "shoe-42")
	s.waitFor("performance.now() - window.lostAt > 4000")
	if eval[bool](s.browser, "window.retriedAt - lostAt < 4000") {
		s.t.Error("the page has retried its fourth failed call as soon as its first, want it to back off")
	}

	// The reloaded page would otherwise find the reservation by itself, and leave before the click.
	eval[any](s.browser, "sessionStorage.isOffline = true; null")
	s.do(chromedp.Reload())
	s.waitForText("You have an open checkout")
	s.click(".notice a")
	s.clickButton("Pay $120.00")
	s.waitForText("Thank you")
	eval[any](s.browser, "delete sessionStorage.isOffline; null")
	s.click(".order a.primary")
	s.waitFor("stockReads > 2 || document.title.startsWith('Your cart is reserved')")
	if eval[bool](s.browser, "location.pathname !== '/' || !!document.querySelector('form.waiting')") {
		s.t.Error("the page has called for a second pair, want it to wait for a click")
	}
}

// checkLateVisitor checks that a visitor learns of a running draw, and joins the waitlist only at the turn. The page
// must follow when staff shorten the draw, and when they remove it.
func (s shopPage) checkLateVisitor() {
	buyer := s.startLongDraw("flo")
	s.openProductPage()
	s.waitForText("A draw is running. It ends in")
	s.fill("[name=buyer]", buyer)
	s.click("[value=shoe-43]")
	s.checkViewModes("shop-late-visitor")
	s.clickButton("Join the waitlist")
	s.waitForText("At your turn, it joins the waitlist")
	eval[any](s.browser, "calls = 0")
	s.changePolicy(`{"draw_seconds":43200}`)
	s.waitFor("calls > 0")
	s.waitForText("Your turn is in")
	s.changePolicy(`{"sale_starts_at":null,"draw_seconds":null}`)
	s.waitForText("You are number 1 on the waitlist")
}

// checkEndDuringDraw checks that the page stops waiting for a turn that lies after the end of the sale.
func (s shopPage) checkEndDuringDraw() {
	buyer := s.startLongDraw("gus")
	s.openProductPage()
	s.waitForText("A draw is running. It ends in")
	s.enter(buyer, "shoe-42")
	s.waitForText("Your turn is in")
	end := s.shardTime("shoe-42").Add(time.Hour).Format(time.RFC3339)
	s.changePolicy(fmt.Sprintf(`{"sale_ends_at":%q}`, end))
	s.waitForText("Sorry, the sale ends before your turn.")
	s.changePolicy(`{"sale_starts_at":null,"sale_ends_at":null,"draw_seconds":null}`)
	s.waitForText("You can try again.")
}

// checkSizeComesBack checks that the page stops calling a size gone once it is back, and then waits for a click.
func (s shopPage) checkSizeComesBack() {
	s.openProductPage()
	s.waitFor("stockReads > 0")
	s.enter("hal", "shoe-41")
	s.waitForText("Sorry, size 41 is gone.")
	s.changePolicy(`{"backorder_limit":5}`)
	s.waitForText("You can try size 41 again.")
	if calls := eval[int](s.browser, "calls"); calls != 1 {
		s.t.Errorf("the page has called %d times, want only once for the click", calls)
	}
}
