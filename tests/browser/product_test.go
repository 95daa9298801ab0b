package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

const trailName = "Peak One running shoe, black"

// trailSKUs are the sizes of a product, in their natural order. Each has 30 units.
var trailSKUs = strings.Fields("TR1-7 TR1-8 TR1-8.5 TR1-9 TR1-9.5 TR1-10 TR1-10.5 TR1-11 TR1-12 TR1-13")

// TestProductInSeveralSizes follows a limit group from before its draw to its report. Each step continues with the page
// and the stock of the previous one.
func TestProductInSeveralSizes(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1", "--shards", "2", "--in-use", "2"))
	b.runSteps(
		step{"before the draw", b.checkProductBeforeDraw},
		step{"during the draw", b.checkProductDuringDraw},
		step{"after the draw", b.checkProductAfterDraw},
		step{"buttons", b.checkProductButtons},
		step{"wallboard", b.checkProductWallboard},
		step{"search and report", b.checkProductSearch},
		step{"large group", b.checkLargeGroup},
		step{"large group's draw and search", b.checkLargeGroupDrawAndSearch},
		step{"wallboard lookups", b.checkWallboardLookups},
	)
}

// waitForTexts waits until the elements that match a selector have these texts, separated by spaces.
func (b *browser) waitForTexts(selector string, want ...string) {
	b.t.Helper()
	b.waitFor(fmt.Sprintf(`[...document.querySelectorAll(%q)].map((e) => e.textContent).join(' ') === %q`, selector, strings.Join(want, " ")))
}

// waitForSizes waits until a JavaScript condition on "sku" is true for the given number of sizes.
func (b *browser) waitForSizes(condition string, want int) {
	b.t.Helper()
	b.waitFor(fmt.Sprintf(`fetch('v1/skus?prefix=TR1-').then((response) => response.json())
		.then(({data}) => data.filter((sku) => %s).length === %d)`, condition, want))
}

func (b *browser) startTrailDraw(fromNow time.Duration) {
	start := b.shardTime("demo").Add(fromNow).Format(time.RFC3339)
	for _, sku := range trailSKUs {
		b.callAPI("PATCH", b.adminURL+"/v1/skus/"+sku+allowPastStart, `{"draw_seconds":3600,"sale_starts_at":"`+start+`"}`, nil)
	}
}

func (b *browser) checkProductBeforeDraw() {
	for _, sku := range trailSKUs {
		name := trailName + ", US " + strings.TrimPrefix(sku, "TR1-")
		body := fmt.Sprintf(`{"on_hand":30,"max_per_buyer":30,"limit_group":"trail","buyer_required":true,"metadata":{"name":%q}}`, name)
		b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, body, nil)
	}
	b.startTrailDraw(time.Hour)
	b.visit("/#/", `/^Peak One running shoe, blackScheduled.*300available of 300 on handDraw starts in/.test(document.querySelector('.hero').textContent)`)
	b.waitForTexts(".sizes tbody a", trailSKUs...)
	b.waitForTexts(".hero .product, .sizes tr:last-child small", "Limit group trail", "US 13")
	b.checkViewModes("product-before")
}

func (b *browser) checkProductDuringDraw() {
	b.startTrailDraw(-45 * time.Minute)
	b.waitFor(`/Draw running1\d% of turns/.test(document.querySelector('.draws').textContent) && !document.querySelector('.draw-skus a')`)
	b.screenshotPage("light-product-during")
	b.clickButton("Pause " + trailName)
	b.waitForTexts("dialog[open] .sku-choice li", trailSKUs...)
	b.waitForText("A draw is running, and its turns keep passing")
	b.checkViewModes("product-pause")
	b.clickButton("Pause")
	b.waitForSizes("sku.paused", 10)
	b.waitForSKUCount("filter=paused", 10)
	b.clickButton("Resume " + trailName)
	b.waitForTexts("dialog[open] .sku-choice li", trailSKUs...)
	b.waitForObjection("interrupted-draw", "TR1-7, TR1-8,")
	b.screenshotViewport("light-product-new-draw")
	b.clickButton("Resume with a new draw")
	b.waitForMessage("10 SKUs resumed, with a new draw")
	b.waitForSizes("!sku.paused && sku.sale_starts_at === data[0].sale_starts_at", 10)
	b.waitFor(`/^ScheduledStarts in/.test(document.querySelector('.draws ul').textContent) && document.querySelectorAll('.draw').length === 1`)
}

func (b *browser) checkProductAfterDraw() {
	b.startTrailDraw(-2 * time.Hour)
	eval[any](b, `import(new URL('console/live.js', location)).then(({live}) => setInterval(() => {
		if (live.moment.busy.some(({sku}) => sku === 'TR1-13')) window.textWhileBusy ??= document.body.innerText;
	}, 50)); 0`)
	b.mustBuy(`{"sku":"TR1-9","quantity":30,"buyer_id":"ann"}`)
	b.mustBuy(`{"sku":"TR1-13","quantity":4,"buyer_id":"bob"}`)
	b.mustReserve(`{"sku":"TR1-13","quantity":7,"buyer_id":"cat"}`)
	b.waitForTexts(".hero .number, .legend.big li:not([hidden]) b", "259", "34", "7", "259")
	b.waitForTexts(".sizes tbody tr:is(:nth-child(4), :last-child) :is(.units, .badge)", "30 0 0 0 Sold out", "4 7 19 0 On sale")
	b.waitForTexts(".sizes .caption > *", "Limit group of 10 SKUs, 30 per buyer", "1 sold out")
	b.waitFor(`document.querySelector('.chart').ariaLabel.includes('34 sold but not shipped, 7 reserved, 259 available, 300 on hand')`)
	b.waitFor(`[...document.querySelectorAll('.bucket-units b')].reduce((sum, e) => sum + Number(e.textContent), 0) === 259`)
	// Only demand at its anchor shard makes a SKU busy, and a buyer's shard depends on the cluster's random secret.
	for i := range 30 {
		id := b.mustReserve(fmt.Sprintf(`{"sku":"TR1-13","quantity":1,"buyer_id":"visitor-%d"}`, i))
		b.callAPI("POST", b.dataURL+"/v1/reservations/"+id+"/cancel", "", nil)
	}
	b.waitFor(`'textWhileBusy' in window`)
	if strings.Contains(eval[string](b, `textWhileBusy`), "Also selling now") {
		b.t.Error("a busy size is listed under \"Also selling now\", want it only in the table of sizes")
	}
	b.checkViewModes("product-after")
}

func (b *browser) checkProductButtons() {
	b.clickButton("Set limit")
	b.fill("dialog [name=most]", "1")
	b.waitForTexts("dialog[open] .sku-choice li", trailSKUs...)
	b.checkViewModes("product-limit")
	b.clickButton("Save")
	b.waitForSizes("sku.max_per_buyer === 1 && sku.limit_group === 'trail' && sku.buyer_required", 10)

	b.waitForText("10 SKUs, 1 per buyer")
	b.clickButton("Set limit")
	b.fill("dialog [name=most]", "2")
	b.click(`dialog[open] [value="TR1-13"]`)
	b.clickButton("Save")
	b.clickButton("Change anyway")
	b.waitForText("10 SKUs, 1 to 2 per buyer")
	b.waitForSizes("sku.max_per_buyer === 2 && sku.sku !== 'TR1-13'", 9)

	b.clickButton("Restock")
	b.fill("dialog [name=quantity]", "5")
	if eval[bool](b, `document.querySelector('dialog[open] form').checkValidity()`) {
		b.t.Fatal("the restock can be sent without a choice of SKUs, want it to require one")
	}
	b.click(`dialog [value="TR1-9"]`)
	b.screenshotViewport("light-product-restock")
	b.clickButton("Update stock")
	b.clickButton("Sell now")
	b.waitForTexts(".hero .number", "264")

	b.clickButton("Pause " + trailName)
	b.click("dialog .all input")
	b.click(`dialog [value="TR1-8"]`)
	b.clickButton("Pause")
	b.waitForTexts(".sizes .caption b", "1 paused")
	b.expectButtons([]string{"Pause " + trailName, "Resume " + trailName}, nil)
	b.screenshotPage("light-product-mixed")
	b.clickButton("Resume " + trailName)
	b.waitForTexts("dialog[open] .sku-choice li", "TR1-8")
	b.clickButton("Resume")
	b.waitForSizes("sku.paused", 0)

	b.chooseFromMenu(".hero", "Set start")
	b.fill("dialog [name=at]", "2099-01-05T20:00")
	b.screenshotViewport("light-product-start")
	b.clickButton("Save")
	b.waitForSizes("sku.sale_starts_at.startsWith('2099') && sku.draw_seconds === 3600", 10)
}

func (b *browser) checkProductWallboard() {
	b.setViewMode("light", 1280, 800)
	b.chooseFromMenu(".hero", "Open wallboard")
	b.waitForText("trail: 264 available, 7 reserved, 34 sold but not shipped")
	b.waitFor(fmt.Sprintf(`[...document.querySelectorAll('.tiles h1')].map((e) => e.firstChild.data).join(' ') === %q`, strings.Join(trailSKUs, " ")))
	b.screenshotViewport("light-product-wall")
	if eval[bool](b, `[document.documentElement, ...document.querySelectorAll('.tiles h1')].some((e) => e.scrollWidth > e.clientWidth) ||
		document.documentElement.scrollHeight > innerHeight`) {
		b.t.Error("the wallboard cuts a name or exceeds the window, want everything visible")
	}
	b.checkViewModes("product-wall-modes")
}

func (b *browser) checkProductSearch() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/trail-socks", `{"on_hand":5}`, nil)
	b.mustBuy(`{"sku":"trail-socks","quantity":1}`)
	b.visit("/#/skus?search=trail", skuListReady)
	b.waitForTexts(".names tbody a", strings.Join(trailSKUs, " "), "trail-socks")
	b.waitForSKUCount("search=trail", 1)
	b.checkViewModes("product-search")
	b.clickContaining(".group-notice [href*=totals]", "trail is a limit group of 10 SKUs.")
	b.waitForText("34 units sold, 1 of 10 SKUs sold out.")
	b.waitForTexts(".totals tbody a", trailSKUs...)
	b.checkViewModes("product-report")
	b.visit("/#/after/trail", `document.querySelectorAll('.totals tbody tr').length === 10`)
	b.click(".report-group a")
	b.waitForTexts(".sizes tbody a", trailSKUs...)
	b.visit("/#/group/road", `document.querySelector('.empty h1').textContent === 'Limit group road was not found'`)
}

func (b *browser) checkLargeGroup() {
	file := "sku,qty,max_per_buyer,limit_group\n"
	for i := range 101 {
		file += fmt.Sprintf("pin-%d,5,1,badges\n", i)
	}
	b.callAPI("POST", b.adminURL+"/v1/skus/import", file, nil)
	b.visit("/#/group/badges", `document.body.innerText.includes('changes only one SKU of the limit group badges')`)
	b.screenshotViewport("light-product-large")
	b.waitFor(displayedButtons + `.some((e) => e.textContent.startsWith('Pause pin-')) && !document.querySelector('.sizes tbody tr')`)
	b.click(".group-notice a")
	b.waitFor(`document.querySelectorAll('.names tbody tr').length === 101`)
}

func (b *browser) checkLargeGroupDrawAndSearch() {
	start := b.shardTime("demo").Add(time.Hour).Format(time.RFC3339)
	for _, sku := range []string{"pin-1", "pin-2"} {
		b.callAPI("PATCH", b.adminURL+"/v1/skus/"+sku, `{"draw_seconds":60,"sale_starts_at":"`+start+`"}`, nil)
	}
	b.visit("/#/group/trail", `document.querySelector('.draw-skus a')?.hash === '#/skus?search=badges'`)

	// The search finds every SKU of this group, but pin-99 is not on its first page.
	for _, sku := range []string{"pin-98", "pin-99"} {
		b.callAPI("PATCH", b.adminURL+"/v1/skus/"+sku, `{"limit_group":"pin"}`, nil)
	}
	b.visit("/#/skus?search=pin", `document.body.innerText.includes('Showing 101 of 101 SKUs')`)
}

// checkWallboardLookups uses a SKU that has the name of a group, a lookup that finds a part of the group, and one that fails.
func (b *browser) checkWallboardLookups() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/trail", `{"on_hand":3}`, nil)
	b.visit("/#/wall/trail", `document.querySelector('.tiles .number')`)
	if got := eval[string](b, `[...document.querySelectorAll('.tiles h1')].map((e) => e.textContent).join()`); got != "trail" {
		b.t.Errorf("the wallboard of the SKU trail shows %s, want only that SKU", got)
	}

	b.visit("/#/group-wall/trail", `document.body.innerText.includes('trail: 264 available')`)
	eval[any](b, `{ const send = fetch; window.fetch = async (path, how) => {
		if (!path.includes('console/group')) return send(path, how);
		if (window.hasLookedUp) return new Response('', {status: 503});
		window.hasLookedUp = true;
		return Response.json({...await (await send(path, how)).json(), truncated: true});
	} } 0`)
	b.waitForText("Part of trail (10 SKUs): 264 available")
	b.callAPI("PATCH", b.adminURL+"/v1/skus/TR1-7", `{"metadata":{"name":"Renamed shoe"}}`, nil)
	b.waitForText("Renamed shoe")
}
