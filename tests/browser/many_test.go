package browser

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// shows waits until a text is on the page.
func (b *browser) shows(text string) {
	b.t.Helper()
	b.wait(fmt.Sprintf(`document.body.innerText.includes(%q)`, text))
}

// fill sets a control as if it were typed.
func (b *browser) fill(selector, value string) {
	b.t.Helper()
	b.wait(fmt.Sprintf(`document.querySelector(%q)`, selector))
	eval[any](b, fmt.Sprintf(`{ const e = document.querySelector(%q); e.value = %q; for (const what of ['input', 'change']) e.dispatchEvent(new Event(what, {bubbles: true})) } 0`, selector, value))
}

// total waits until a selection has so many SKUs.
func (b *browser) total(query string, want int) {
	b.t.Helper()
	b.wait(fmt.Sprintf(`(window.asking ??= fetch('v1/skus?limit=1&with=total&%s').then((a) => a.json()).then((p) => { window.found = ['%[1]s', p.total]; window.asking = null }), String(window.found) === '%[1]s,%d')`, query, want))
}

// chooseAll chooses all pages of the list.
func (b *browser) chooseAll(n string) {
	b.t.Helper()
	b.shows("Showing 100 of " + n + " SKUs")
	eval[any](b, `document.querySelector('thead input').click()`)
	b.press("Select all " + n)
}

// TestBeforeTheOpening: a merchandiser gives 300 SKUs a limit and an opening, checks that none was forgotten, and takes a mistake back in the diary.
func TestBeforeTheOpening(t *testing.T) {
	b := open(t, startDemo(t))
	file := "sku,name,qty\n"
	for i := range 300 {
		file += fmt.Sprintf("%d,Sneaker size %d,%d\n", 170000+i, 36+i%10, 20+i%50)
	}
	b.api("POST", b.url+"/v1/skus/import?paused=1", file, nil)
	b.view("light", 1280, 900)
	b.visit("/#/skus", pages[2].ready)
	b.fill("[name=search]", "sneaker")
	b.chooseAll("300")
	b.press("Set limit")
	b.do(chromedp.SendKeys(chromedp.CSS(`dialog input[name=most]`), "2\r"))
	b.shows("300 SKUs limited to 2 per buyer")
	b.press("Set start")
	b.fill("dialog [name=at]", "2031-01-05T20:00")
	b.press("Save")
	b.shows("300 SKUs scheduled to start Sun, 5 Jan 2031, 20:00")
	b.press("Resume 300 SKUs")
	b.shows("300 SKUs resumed")
	b.wait(`/Sneaker size 36.*Scheduled5 Jan.*20:00–2 per buyer/.test(document.querySelector('.names tbody tr').textContent)`)
	b.accessible("the plan")
	b.glance("light-plan")
	for _, filter := range []string{"not_limited", "not_opens"} {
		b.fill("[name=filter]", filter)
		b.shows("No SKUs found")
	}
	b.visit("/#/diary", `document.querySelectorAll('.diary button').length === 3`)
	b.glance("light-plan-diary")
	b.do(chromedp.Click(chromedp.Search(`//td[contains(., "Max per buyer: 2")]/button`)))
	b.press("Undo change")
	b.shows("300 SKUs reverted")
	b.total("filter=not_limited,opens", 300)
}

// TestLargeCatalogue has 20,000 SKUs on a slow phone.
func TestLargeCatalogue(t *testing.T) {
	b := open(t, startDemo(t))
	var file strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&file, `{"sku":"ART-%d-%s","on_hand":%d}`+"\n", 170000+i/4, []string{"S", "M", "L", "XL"}[i%4], min(i, 1))
	}
	b.api("POST", b.url+"/v1/skus/import", file.String(), nil)
	b.view("light", 375, 700)
	if _, err := chromedp.Call(b.ctx, emulation.SetCPUThrottlingRate, emulation.SetCPUThrottlingRateParams{Rate: 4}); err != nil {
		t.Fatal(err)
	}
	b.visit("/#/skus", pages[2].ready)
	t.Logf("the first rows are there after %.0f ms", eval[float64](b, `performance.now()`))
	for search, want := range map[string]string{"170007": "4 SKUs.", "art-1700": "of 400 SKUs", "-XL": "of 5,000 SKUs"} {
		b.fill("[name=search]", search)
		b.shows(want)
	}
	for _, search := range []string{"170001-m", "174999-m"} { // what is chosen stays so
		b.fill("[name=search]", search)
		b.wait(`document.querySelector('.names tbody').textContent.toLowerCase().startsWith('art-` + search + `')`)
		eval[any](b, `document.querySelector('.names tbody input').click()`)
	}
	b.press("Pause 2 SKUs")
	b.shows("2 SKUs paused")
	b.glance("phone-chosen")
	b.total("filter=paused", 2)
	b.press("Undo")
	b.total("filter=paused", 0)

	// The page is closed in the middle of a change for all.
	b.visit("/#/skus", pages[2].ready)
	b.fill("[name=search]", "art")
	b.chooseAll("20,000")
	b.press("Set limit")
	b.do(chromedp.SendKeys(chromedp.CSS(`dialog input[name=most]`), "2\r"))
	b.shows("of 20,000 SKUs. The change continues")
	b.visit("/#/diary", `document.querySelector('.diary')`)
	b.shows("Updated policy for 20,000 SKUs (Max per buyer: 2)")
	b.total("search=art&filter=limited", 20_000)

	b.visit("/#/skus", pages[2].ready)
	b.press("Stop all sales")
	b.do(chromedp.Click(chromedp.CSS(`dialog[open] .main`)))
	b.shows("All sales are stopped (since")
	if status := b.reserve(t.Context(), "ART-174999-XL"); status != http.StatusConflict {
		t.Errorf("the last SKU is answered with %d", status)
	}
	for _, path := range []string{"/#/wall/demo", "/#/cluster"} {
		b.visit(path, `document.body.innerText.includes('All sales are stopped (since')`)
		if eval[bool](b, `document.body.innerText.includes('read-only link')`) {
			t.Error("without tokens no link only reads")
		}
	}
	b.accessible("stopped")
	b.glance("phone-stopped")
	b.press("Resume")
	b.press("Resume all sales")
	b.shows("Sales resumed")
	if status := b.reserve(t.Context(), "ART-174999-XL"); status != http.StatusCreated {
		t.Errorf("after resuming: %d", status)
	}
}

// reserve gives the status of a reservation; 0: there is no answer.
func (d demo) reserve(ctx context.Context, sku string) int {
	r, _ := http.NewRequestWithContext(ctx, "POST", d.selling+"/v1/reservations", strings.NewReader(`{"sku":"`+sku+`","quantity":1}`)) // it is valid
	r.Header.Set("Content-Type", "application/json")
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0
	}
	defer answer.Body.Close()
	return answer.StatusCode
}

// TestSaleKeepsItsSKU: another SKU sells most while somebody reads, and Pause stops the one that was read.
func TestSaleKeepsItsSKU(t *testing.T) {
	b := open(t, startDemo(t))
	b.api("POST", b.url+"/v1/skus/import", "sku,qty\nhis,99999\nhers,99999\n", nil)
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
	b.view("light", 1280, 900)
	b.visit("/#/", `document.querySelector('.hero h1')?.textContent === 'his'`)
	wanted.Store("hers")
	eval[any](b, `import('./console/live.js').then((m) => { window.live = m.live })`)
	b.wait(`document.querySelector('.hero').dispatchEvent(new Event('pointermove')) && live.moment.busy.length === 1 && live.moment.busy[0].sku === 'hers'`)
	b.press("Pause his")
	b.shows("his paused")
	b.total("search=his&filter=paused", 1)
	b.total("filter=paused", 1)
}

// glance is a picture of what is on the screen.
func (b *browser) glance(name string) {
	if dir := os.Getenv("CONSOLE_PICTURES"); dir != "" {
		b.save(filepath.Join(dir, name+".png"), chromedp.CaptureScreenshot())
	}
}
