package browser

import (
	"fmt"
	"strings"
)

// checkUntrackedSKU creates the untracked SKU "postage", and checks that no page shows a number as its stock.
func (b *browser) checkUntrackedSKU() {
	b.visit("/#/skus", skuListReady)
	b.clickButton("Create SKU")
	b.fill("dialog [name=sku]", "postage")
	b.screenshotViewport("light-create")
	b.click(`dialog [name=untracked]`)
	b.clickButton("Create")
	b.waitFor(`document.querySelector('.hero .number')?.textContent === 'Not tracked'`)
	if eval[bool](b, `/Restock|Safety stock|Buckets/.test(document.body.innerText)`) {
		b.t.Error("the page of an untracked SKU shows stock or offers a restock")
	}
	var order struct{ ID string }
	b.callAPI("POST", b.dataURL+"/v1/reservations", `{"sku":"postage","quantity":2}`, &order)
	b.callAPI("POST", b.dataURL+"/v1/reservations/"+order.ID+"/confirm", "", nil)
	for name, path := range map[string]string{
		"sku": "sku/postage", "skus": "skus?search=postage", "wall": "wall/postage/demo", "totals": "totals", "after": "after/postage",
	} {
		b.visit("/#/"+path, `document.body.innerText.includes('Not tracked')`)
		b.screenshotPage("light-untracked-" + name)
		b.checkAccessibility("untracked " + name)
		if eval[bool](b, `/,000,000|999,999/.test(document.body.innerText)`) {
			b.t.Errorf("the page %s shows the nominal availability of an untracked SKU", name)
		}
	}
}

// checkLoss removes more units than are available.
func (b *browser) checkLoss() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/vase", `{"on_hand":3}`, nil)
	b.callAPI("POST", b.dataURL+"/v1/reservations", `{"sku":"vase","quantity":2}`, nil)
	b.visit("/#/sku/vase", `document.querySelector('.hero .number')?.textContent === '1'`)
	b.clickButton("Restock")
	b.fill("dialog [name=quantity]", "-2")
	b.expectNoText("even if too few")
	b.screenshotViewport("light-loss")
	b.clickButton("Update stock")
	b.waitForText("This will leave a shortfall of 1 unit.")
	b.screenshotViewport("light-loss-question")
	b.clickButton("Remove units")
	b.waitForMessage("This left a shortfall of 1 unit.")
	b.waitForText("Shortfall: 1 unit.")
	b.screenshotViewport("light-shortfall")
	b.visit("/#/diary", `document.body.innerText.includes('Adjusted stock by -2 (recorded as a loss)')`)
}

// checkLargeOrder looks up an order of 2,000 lines, and expands its lines.
func (b *browser) checkLargeOrder() {
	file := []string{"sku,qty"}
	var lines []string
	for i := range 2000 {
		file = append(file, fmt.Sprintf("ART-%04d,5", i))
		lines = append(lines, fmt.Sprintf(`{"sku":"ART-%04d","quantity":2}`, i))
	}
	b.callAPI("POST", b.adminURL+"/v1/skus/import", strings.Join(file, "\n"), nil)
	b.callAPI("POST", b.dataURL+"/v1/reservations", `{"reference":"W-17","lines":[`+strings.Join(lines, ",")+`]}`, nil)
	b.visit("/#/find/W-17", `document.querySelectorAll('.story a').length === 10`)
	b.screenshotViewport("light-large-order")
	b.checkAccessibility("a large order")
	b.clickButton("Show all 2,000 lines")
	b.waitFor(`document.querySelectorAll('.all-lines a').length === 2000`)
	b.screenshotViewport("light-large-order-expanded")
}
