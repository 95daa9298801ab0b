package browser

import (
	"fmt"
	"time"
)

// createSizes creates the SKUs product-s, product-m and product-l, which share a limit.
func (b *browser) createSizes(product string) {
	b.t.Helper()
	for _, size := range []string{"s", "m", "l"} {
		b.callAPI("PUT", b.adminURL+"/v1/skus/"+product+"-"+size, fmt.Sprintf(`{"on_hand":5,"max_per_buyer":1,"limit_group":%q}`, product), nil)
	}
}

// checkResumeAfterDefect pauses a product of which one size is already paused. Each resume starts from a fresh page.
func (b *browser) checkResumeAfterDefect() {
	b.createSizes("parka")
	b.callAPI("POST", b.adminURL+"/v1/skus/parka-m/pause", "", nil)
	resume := func(button string) {
		b.t.Helper()
		b.clickButton(button)
		b.waitForTexts("dialog[open] .sku-choice li:has(:checked)", "parka-s", "parka-l")
		b.screenshotViewport("light-resume-after-defect")
		b.clickButton("Resume")
		b.waitForMessage("2 SKUs resumed.")
		b.expectSKU("parka-m", `sku.paused`)
		b.waitForSKUCount("prefix=parka-&filter=paused", 1)
	}
	b.visit("/#/group/parka", `document.querySelector('.sizes .caption b').textContent === '1 paused'`)
	b.clickButton("Pause parka")
	b.clickButton("Pause")
	b.waitForMessage("2 SKUs paused.")
	b.visit("/#/group/parka", `document.querySelector('.how').textContent.startsWith('Paused')`)
	resume("Resume parka")

	b.callAPI("POST", b.adminURL+"/v1/bulk", `{"prefix":"parka-","paused":true}`, nil)
	b.waitForSKUCount("prefix=parka-&filter=paused", 3)
	b.selectSearch("parka-", 3)
	resume("Resume 3 SKUs")

	// The sizes that an import has created paused have no pause ID, but count as one pause.
	b.callAPI("POST", b.adminURL+"/v1/skus/import?paused=true", "sku,qty\nponcho-s,5\nponcho-m,5\n", nil)
	b.selectSearch("poncho-", 2)
	b.clickButton("Resume 2 SKUs")
	b.waitForSKUCount("prefix=poncho-&filter=paused", 0)
}

// checkResumeOfAllResults selects more SKUs than the page has loaded, of which one has a defect. It needs the pegs.
func (b *browser) checkResumeOfAllResults() {
	b.callAPI("POST", b.adminURL+"/v1/skus/peg-140/pause", "", nil)
	b.callAPI("POST", b.adminURL+"/v1/bulk", `{"skus":["peg-140","peg-141","peg-142"],"paused":true}`, nil)
	b.waitForSKUCount("prefix=peg-&filter=paused", 3)
	b.selectAllPegs(149)
	b.clickButton("Resume 148 SKUs")
	b.waitForTexts("dialog[open] .sku-choice li:has(:checked)", "peg-141", "peg-142")
}

func (b *browser) checkStartOfPausedSKU() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/anorak", `{"on_hand":5}`, nil)
	b.callAPI("POST", b.adminURL+"/v1/skus/anorak/pause", "", nil)
	b.selectOnly("anorak")
	b.chooseFromMenu(".chosen", "Set start")
	b.fill("dialog [name=at]", "2099-01-05T20:00")
	b.clickButton("Save")
	b.waitForMessage("anorak is still paused")
}

// checkSharedGroup gives another product the name of an existing limit group, in a dialog and in a file.
func (b *browser) checkSharedGroup() {
	const warning = "The limit group “winter” already has winter-s, winter-m and winter-l."
	b.createSizes("winter")
	b.callAPI("POST", b.adminURL+"/v1/skus/import", "sku,qty\nglove-s,5\nglove-m,5\n", nil)
	b.selectSearch("glove-", 2)
	b.chooseFromMenu(".chosen", "Set limit")
	b.fill("dialog [name=most]", "1")
	b.click("dialog [value=together]")
	b.fill("dialog [name=group]", "winter")
	b.clickButton("Save")
	b.waitForText(warning)
	b.screenshotViewport("light-shared-group")
	b.clickButton("Cancel")
	b.expectSKU("glove-s", `!sku.limit_group`)

	b.visit("/#/skus", skuListReady)
	b.uploadFile("winter.csv", "sku,qty,max_per_buyer,limit_group\nwinter-xl,5,1,winter\n")
	b.clickButton("Import 1 SKU")
	b.waitForText(warning)
	b.clickButton("Share the limit")
	b.expectSKU("winter-xl", `sku.limit_group === 'winter'`)
}

// checkRestockAfterDraw restocks one size after its draw, with another product. The default answer first schedules a drop for
// all sizes, and only for them.
func (b *browser) checkRestockAfterDraw() {
	now := b.shardTime("demo")
	policy := fmt.Sprintf(`{"on_hand":0,"max_per_buyer":1,"limit_group":"cape","sale_starts_at":%q,"draw_seconds":60}`, now.Add(-time.Hour).Format(time.RFC3339))
	for _, sku := range []string{"cape-s", "cape-m"} {
		b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, policy, nil)
	}
	b.callAPI("PUT", b.adminURL+"/v1/skus/cape-rack", `{"on_hand":9}`, nil)
	buyers := b.startCrowd("cape-s", "cape-m")
	b.selectSearch("cape-", 3)
	b.click(".names tbody input[aria-label*=cape-m]")
	b.clickButton("Restock")
	b.fill("dialog [name=quantity]", "4")
	b.fill("dialog [name=note]", "DN-7")
	b.clickButton("Update stock")
	b.waitForText("cape-s was sold in a draw.")
	b.checkViewModes("sell-now")
	b.clickButton("Prepare next drop")
	b.fill("dialog [name=start]", b.fieldTime(now.Add(-time.Minute).Truncate(time.Minute)))
	b.clickButton("Schedule drop")
	b.waitForText("The start must be at least a minute from now.")
	b.expectSKU("cape-s", `sku.on_hand === 0`)
	b.fill("dialog [name=start]", "2099-01-05T20:00")
	b.clickButton("Schedule drop")
	b.waitForMessage("Added 4 units to each of 2 SKUs.")
	buyers.expectBought(0)
	b.expectSKU("cape-rack", `sku.on_hand === 13 && !sku.sale_starts_at`)
	for _, sku := range []string{"cape-s", "cape-m"} {
		b.expectSKU(sku, `sku.sale_starts_at.startsWith('2099') && sku.draw_seconds === 60`)
	}
}

func (b *browser) checkKeptPreorders() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/sled", `{"on_hand":0,"backorder_limit":10}`, nil)
	b.visitSKU("sled")
	b.clickButton("Restock")
	b.fill("dialog [name=quantity]", "4")
	b.clickButton("Update stock")
	b.clickButton("Keep taking pre-orders")
	b.expectSKU("sled", `sku.on_hand === 4 && sku.backorder_limit === 10`)
}

// checkRepeatedImportOfPreorders closes an import while it starts, and then chooses the file again after a failure.
// It needs the sled.
func (b *browser) checkRepeatedImportOfPreorders() {
	preview := func() {
		b.uploadFile("delivery.csv", "sku,qty\nsled,3\n")
		b.waitForText("These SKUs already exist.")
		b.setImportOption("numbers", "delivery")
		b.setImportOption("delivery", "DN-8")
	}
	b.mustBuy(`{"sku":"sled","quantity":4}`)
	b.visit("/#/skus", skuListReady)
	preview()
	b.expectButtons([]string{"Import 1 SKU"}, nil)
	eval[any](b, `window.importButton = `+displayedButtons+`.find((e) => e.textContent === 'Import 1 SKU');
		importButton.click(); `+displayedButtons+`.find((e) => e.textContent === 'Close').click(); 0`)
	b.waitFor(`importButton.ariaDisabled === 'false' && !document.querySelector('dialog[open]')`)

	preview()
	b.failNextWrite("v1/skus/import", "", false)
	b.clickButton("Import 1 SKU")
	b.clickButton("Lower limit and restock")
	b.waitForText("import the file again")
	preview()
	b.clickButton("Import 1 SKU")
	b.expectSKU("sled", `sku.on_hand === 7 && sku.backorder_limit === 7`)
}
