package browser

import (
	"fmt"
	"time"

	"github.com/chromedp/chromedp"
)

// checkChangesOfSKU checks that a SKU's changes name each kind of import and a batch of movements, and have their quantities.
func (b *browser) checkChangesOfSKU() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/bowl", `{"on_hand":5}`, nil)
	createdAt := b.shardTime("bowl")
	b.waitForSecondAfter("bowl", createdAt)
	b.callAPI("POST", b.adminURL+"/v1/skus/import?existing=count&booked=now", "sku,on_hand\nbowl,8\n", nil)
	beforeCount := createdAt.Add(time.Millisecond).Format(time.RFC3339Nano)
	b.callAPI("POST", b.adminURL+"/v1/skus/import?delivery=DN-1&happened_at="+beforeCount, "sku,on_hand\nbowl,30\n", nil)
	b.visit("/#/sku/bowl", `document.querySelectorAll('.diary tbody tr').length === 3`)
	for _, change := range []string{"Created with 5 units", "Imported 1 SKU (file with counts)", "On hand: 5 → 8", "Restocked 1 SKU (DN-1)", "Received: 30 units"} {
		b.waitForText(change)
	}
	const movement = `{"op":"adjust","sku":%q,"delta":-2,"reason":"till","idempotency_key":"receipt-1","happened_at":%q}`
	batch := `{"movements":[` + fmt.Sprintf(movement, "bowl", beforeCount) + "," + fmt.Sprintf(movement, "unknown", beforeCount) + `]}`
	b.callAPI("POST", b.adminURL+"/v1/movements/batch", batch, nil)
	b.waitForText("Recorded 1 stock movement, 1 rejected")
	b.waitForText("Outgoing: 2 units")
	b.screenshotPage("light-kinds-of-changes")
	b.visit("/#/skus", skuListReady)
	b.selectSearch("bowl", 1)
	b.chooseFromMenu(".chosen", "Delete")
	b.waitForText("The units on hand are discarded.")
}

func (b *browser) checkSimilarNewSKU() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/mug-blue", `{"on_hand":5}`, nil)
	b.startCreatingSKU("MUG-BLUE")
	b.clickButton("Create")
	b.waitForObjection("similar-sku", "mug-blue")
	b.waitFor(`!document.querySelector('.objection').textContent.includes('allow')`)
	b.screenshotViewport("light-similar-sku")
	b.waitForSKUCount("search=mug-blue", 1)
	b.allow("similar-sku")
	b.clickButton("Apply change")
	b.waitForSKUCount("search=mug-blue", 2)
}

// startCreatingSKU fills in the dialog for a new SKU.
func (b *browser) startCreatingSKU(sku string) {
	b.t.Helper()
	b.visit("/#/skus", skuListReady)
	b.clickButton("Create SKU")
	b.fill("dialog[open] [name=sku]", sku)
	b.fill("dialog[open] [name=on_hand]", "5")
}

// checkTypedReference checks that the preview follows the reference while its field has the focus. Leaving the field must
// not hide the button again, because a click on the button does that first.
func (b *browser) checkTypedReference() {
	b.visit("/#/skus", skuListReady)
	b.uploadFile("note.csv", "sku,qty\nlamp,2\n")
	b.setImportOption("numbers", "delivery")
	b.do(chromedp.SendKeys(chromedp.CSS(`.result [name=delivery]`), "DN-2"))
	b.expectButtons([]string{"Import 1 SKU"}, nil)
	if eval[bool](b, `document.activeElement.blur(), document.querySelector('.result .main').hidden`) {
		b.t.Error("the button is hidden after the reference has lost the focus, want it to stay")
	}
}

func (b *browser) checkSettingsOfExport() {
	b.visit("/#/skus", skuListReady)
	b.uploadFile("export.csv", eval[string](b, `fetch('v1/skus?prefix=lamp', {headers: {Accept: 'text/csv'}}).then((r) => r.text())`))
	b.screenshotViewport("light-export-settings")
	const want = "File settings All imported columns have standard headings."
	if got := eval[string](b, `document.querySelector('.reading summary').textContent`); got != want {
		b.t.Errorf("the collapsed settings are %q, want %q", got, want)
	}
}

func (b *browser) checkExportOfLimitGroup() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/boot-1", `{"on_hand":9,"max_per_buyer":3,"limit_group":"winter"}`, nil)
	b.visit("/#/skus?search=winter", `document.querySelector('.group-notice')?.checkVisibility()`)
	b.clickButton("Download")
	b.expectButtons([]string{"Export all"}, nil)
}

// checkUndoWithoutEffect previews two undos that reject their only SKU. One of them still pauses that SKU.
func (b *browser) checkUndoWithoutEffect() {
	previewUndo := func(query, file string, thenChange func()) {
		b.t.Helper()
		b.visit("/#/skus", skuListReady)
		id := eval[string](b, fmt.Sprintf(`fetch('v1/skus/import?%s', {method: 'POST', headers: {Accept: 'application/json'}, body: new Blob([%q])})
			.then((response) => response.json()).then(({id}) => id)`, query, file))
		thenChange()
		eval[any](b, fmt.Sprintf(`import('./console/actions.js').then(({undo}) => undo(%q, 'Imported a file.'))`, id))
	}
	previewUndo("", "sku,on_hand\nplate,5\n", func() { b.mustReserve(`{"sku":"plate","quantity":1}`) })
	b.waitForText("1 SKU will be partly reverted.")
	b.expectButtons([]string{"Undo change"}, nil)

	b.callAPI("PUT", b.adminURL+"/v1/skus/fork", `{"on_hand":5}`, nil)
	previewUndo("existing=policy", "sku,low_at\nfork,2\n", func() { b.callAPI("PATCH", b.adminURL+"/v1/skus/fork", `{"low_at":3}`, nil) })
	b.waitForText("No SKU can be reverted.")
	b.expectButtons([]string{"Close"}, []string{"Undo change"})
	b.screenshotViewport("light-undo-without-effect")
}
