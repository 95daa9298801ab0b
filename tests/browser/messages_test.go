package browser

import "fmt"

// checkMessageWording provokes errors that a merchandiser can cause. Each message must name the next step without the
// API's syntax. The headings and cells of a file must stay as they are.
func (b *browser) checkMessageWording() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/bowl", `{"on_hand":3,"sale_ends_at":"2031-01-01T00:00:00Z"}`, nil)
	b.callAPI("PUT", b.adminURL+"/v1/skus/bowl-large", `{"on_hand":9}`, nil)
	expectIn := func(selector, text string) {
		b.t.Helper()
		b.waitFor(fmt.Sprintf(`document.querySelector(%q)?.textContent.includes(%q)`, selector, text))
	}

	b.selectSearch("bowl", 2)
	b.clickButton("Restock")
	b.fill("dialog [name=quantity]", "0")
	b.clickButton("Update stock")
	expectIn("dialog[open]", "Enter a number other than 0.")
	b.fill("dialog [name=quantity]", "-5")
	b.clickButton("Update stock")
	expectIn(".selected-sku", "choose to remove them even if too few are available.")

	b.chooseFromMenu(".chosen", "Set start")
	b.fill("dialog [name=at]", "2032-01-01T00:00")
	b.clickButton("Save")
	expectIn("dialog[open]", "“Sale ends at” must be later than the start of the sale")
	b.fill("dialog [name=end]", "2032-01-02T00:00")
	b.clickButton("Save")
	b.waitForMessage("The sale ends Fri, 2 Jan 2032")

	b.clickButton("Create SKU")
	b.fill("dialog [name=sku]", "bowl")
	b.fill("dialog [name=on_hand]", "1")
	b.clickButton("Create")
	expectIn("dialog[open]", "edit the policy of the existing SKU.")
	b.clickButton("Cancel")

	b.uploadFile("bowl.csv", "sku,on_hand,max_per_buyer\nbowl,9,\nplate,1,many\n")
	expectIn(".result", "These SKUs already exist. Under “Import quantities as”")
	expectIn(".result", "Column max_per_buyer is") // A heading of the file is not translated.
	b.setImportOption("numbers", "count")
	expectIn(".result", "Enter the time of the count, or select “No stock was received")

	b.uploadFile("prices.csv", "Price (EUR),on_hand\n5,3\n")
	expectIn(".result .critical", "(found: Price (EUR), on_hand)")
	expectIn(".result .critical", "Related settings: “File settings”.")

	eval[any](b, `import('./console/actions.js').then(({undo}) => undo('unknown', ''))`)
	b.waitForMessage("“Change ID” does not match any stored bulk change")

	b.visit("/#/sku/bowl", `document.querySelector('.policy dd')`)
	b.clickButton("Edit policy")
	b.callAPI("PATCH", b.adminURL+"/v1/skus/bowl", `{"low_at":1}`, nil)
	b.clickButton("Save")
	expectIn("dialog[open]", "has changed since you opened this dialog")
}
