package browser

import (
	"fmt"
	"strings"
	"time"
)

// These steps meet the advice to clear a waitlist in each place that shows it, and follow it there.

// joinWaitlists puts a buyer on the waitlist of each SKU.
func (b *browser) joinWaitlists(skus ...string) {
	b.t.Helper()
	for _, sku := range skus {
		b.callAPI("POST", b.dataURL+"/v1/waitlist", fmt.Sprintf(`{"sku":%q,"quantity":1,"buyer_id":"ann"}`, sku), nil)
		b.expectSKU(sku, `sku.waiting === 1`)
	}
}

// clearWaitlists clicks a button, and confirms the dialog that it opens.
func (b *browser) clearWaitlists(button string) {
	b.t.Helper()
	b.clickButton(button)
	b.waitForText("the buyers lose their positions")
	b.clickButton(button)
	b.waitFor(`!document.body.innerText.includes('the buyers lose their positions')`)
}

// checkImportWithOldWaitlists meets the objection to a new draw, and the warning about a start without one. Each file has both
// kinds of row, and each button may clear only the waitlists of its own kind.
func (b *browser) checkImportWithOldWaitlists() {
	b.callAPI("POST", b.adminURL+"/v1/skus/import", "sku,on_hand\nclog-1,0\nclog-2,0\nclog-3,0\nclog-4,0\n", nil)
	b.joinWaitlists("clog-1", "clog-2", "clog-3", "clog-4")
	b.visit("/#/skus?search=clog", skuListReady)
	const draws = "sku,sale_starts_at,draw_seconds\nclog-1,2099-01-05T20:00:00Z,60\nclog-2,2099-01-05T20:00:00Z,60\n"
	b.uploadFile("first.csv", draws+"clog-3,2099-01-05T20:00:00Z,\n")
	b.setImportOption("policy", "on")
	b.clickButton("Import 1 SKU")
	b.clearWaitlists("Clear waitlist")
	b.waitForTexts(".result h2", "1 SKU updated, 2 rejected")
	b.expectSKU("clog-3", `!sku.waiting && sku.sale_starts_at.startsWith('2099')`)
	b.expectSKU("clog-2", `sku.waiting === 1`)

	b.uploadFile("second.csv", draws+"clog-4,2099-01-05T20:00:00Z,\n")
	b.setImportOption("policy", "on")
	b.waitForText("Clear the waitlist first.")
	b.checkViewModes("import-old-waitlist")
	b.clearWaitlists("Clear waitlists")
	b.waitForMessage("Canceled 2 entries on the waitlists of 2 SKUs.")
	b.clickButton("Import 3 SKUs")
	b.applyPreview("Serve the waitlist first", "3 SKUs updated")
	b.expectSKU("clog-2", `!sku.waiting`)
	b.expectSKU("clog-4", `sku.waiting === 1`)
}

// checkUndoWithOldWaitlist restores a start that was removed.
func (b *browser) checkUndoWithOldWaitlist() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/sandal", `{"on_hand":0,"sale_starts_at":"2099-01-05T20:00:00Z"}`, nil)
	b.callAPI("POST", b.adminURL+"/v1/bulk", `{"skus":["sandal"],"rules":{"sale_starts_at":null}}`, nil)
	b.joinWaitlists("sandal")
	b.visit("/#/diary?search=sandal", `document.querySelector('.diary button')`)
	b.clickButton("Undo")
	b.waitForText("will be served ahead of all other buyers")
	b.screenshotViewport("light-undo-old-waitlist")
	b.clearWaitlists("Clear waitlist")
	b.expectNoText("will be served ahead")
	b.clickButton("Undo change")
	b.expectSKU("sandal", `!sku.waiting && sku.sale_starts_at.startsWith('2099')`)
}

// checkStartOfManyWithOldWaitlists has too many SKUs for a drop. Their first new start only postpones the sale, and so meets no question.
func (b *browser) checkStartOfManyWithOldWaitlists() {
	var file strings.Builder
	file.WriteString("sku,on_hand\n")
	var waitedFor []string
	for i := range 101 {
		sku := fmt.Sprintf("pin-%03d", i)
		fmt.Fprintf(&file, "%s,0\n", sku)
		if i%10 == 0 {
			waitedFor = append(waitedFor, sku)
		}
	}
	b.callAPI("POST", b.adminURL+"/v1/skus/import", file.String(), nil)
	setStart := func(drawSeconds string) {
		b.callAPI("POST", b.adminURL+"/v1/bulk", `{"prefix":"pin-","rules":{"sale_starts_at":null}}`, nil)
		b.joinWaitlists(waitedFor...)
		b.visit("/#/skus?search=pin-", skuListReady)
		b.selectAllSKUs("101")
		b.chooseFromMenu(".chosen", "Set start")
		b.fill("dialog [name=at]", "2099-01-05T20:00")
		b.fill("dialog [name=draw_seconds]", drawSeconds)
		b.clickButton("Save")
	}
	setStart("")
	b.waitForMessage("101 SKUs scheduled")
	b.clearWaitlists("Clear waitlists")
	b.waitForMessage("Canceled 11 entries on the waitlists of 11 SKUs.")

	setStart("60")
	b.clearWaitlists("Clear waitlists")
	b.waitForMessage("with a draw of 60 seconds")
	b.expectSKU("pin-100", `!sku.waiting && sku.draw_seconds === 60`)
}

// checkNewDrawWithOldWaitlist interrupts a draw whose only unit is reserved.
func (b *browser) checkNewDrawWithOldWaitlist() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/tiara", `{"on_hand":1}`, nil)
	b.mustReserve(`{"sku":"tiara","quantity":1}`)
	b.joinWaitlists("tiara")
	b.callAPI("PATCH", b.adminURL+"/v1/skus/tiara"+allowPastStart, `{"low_at":1`+b.drawSince(time.Minute)+`}`, nil)
	b.callAPI("POST", b.adminURL+"/v1/skus/tiara/pause", "", nil)
	b.selectOnly("tiara")
	b.clickButton("Resume tiara")
	b.clearWaitlists("Clear waitlist")
	b.clickButton("Resume with a new draw")
	b.expectSKU("tiara", `!sku.waiting && !sku.paused`)
}

// checkRenamingWithOldWaitlist saves a name and a limit on the way to the next drop. The name must not hide the warning about the limit.
func (b *browser) checkRenamingWithOldWaitlist() {
	for _, sku := range []string{"robe-S", "robe-M"} {
		b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, `{"on_hand":0,"max_per_buyer":1,"limit_group":"robe"}`, nil)
	}
	b.joinWaitlists("robe-S")
	b.visit("/#/sku/robe-S", `document.querySelector('.policy dd')`)
	b.clickButton("Edit policy")
	b.fill("dialog [name=sale_starts_at]", "2099-01-05T20:00")
	b.fill("dialog [name=max_per_buyer]", "2")
	b.fill("dialog [name=name]", "Bathrobe")
	b.clickButton("Save")
	b.clickButton("Prepare next drop")
	b.waitForText("Let the SKUs of a limit group differ?")
}
