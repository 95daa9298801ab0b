package browser

import (
	"fmt"
	"testing"
	"time"
)

// TestSummaries provokes the errors whose details are worded for the API. The check of all texts rejects the API's terms,
// so each step only checks that the fact and the remedy are there.
func TestSummaries(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	b.callAPI("PUT", b.adminURL+"/v1/skus/vase", `{"on_hand":5}`, nil)
	b.runSteps(
		step{"safety stock", b.checkSummaryOfSafetyStock},
		step{"count in the future", b.checkSummaryOfFutureCount},
		step{"unknown SKU in a count", b.checkSummaryOfObjection},
		step{"local times", b.checkLocalTimesInMessages},
	)
}

func (b *browser) checkSummaryOfSafetyStock() {
	b.visit("/#/sku/vase", `document.querySelector('.policy dd')`)
	b.clickButton("Edit policy")
	b.fill("dialog[open] [name=safety_stock]", "9")
	b.clickButton("Save")
	b.waitForText("SKU vase has too few available units for this safety stock: 9 more needed, 5 available. Set a lower safety stock")

	// The steps of the remedy keep the delivery from a waiting buyer, who would otherwise get it at once.
	b.callAPI("PUT", b.adminURL+"/v1/skus/urn", `{"on_hand":0}`, nil)
	b.joinWaitlists("urn")
	setSafetyStock := func() {
		b.waitFor(noDialog)
		b.clickButton("Edit policy")
		b.fill("dialog[open] [name=safety_stock]", "2")
		b.clickButton("Save")
	}
	b.visitSKU("urn")
	setSafetyStock()
	b.waitForText("pause the SKU, restock it, set the safety stock, and resume it.")
	b.clickButton("Cancel")
	b.clickButton("Pause urn")
	b.waitForMessage("urn paused.")
	b.restockOnPage("urn", "2")
	b.waitForTexts(".hero .number", "2")
	setSafetyStock()
	b.waitForMessage("Policy saved.")
	b.clickButton("Resume urn")
	b.expectSKU("urn", `!sku.paused && sku.safety_stock === 2 && sku.waiting === 1`)
}

func (b *browser) checkSummaryOfFutureCount() {
	b.visit("/#/skus", skuListReady)
	b.uploadFile("future.csv", "sku,on_hand\nvase,4\n")
	b.setImportOption("numbers", "count")
	b.setImportOption("counted_at", b.fieldTime(b.shardTime("vase").Add(48*time.Hour)))
	b.waitFor(`/“Counted at” must not be in the future: the server time is \w+, .* CES?T\./.test(document.body.innerText)`)
}

func (b *browser) checkSummaryOfObjection() {
	b.previewCount("typo.csv", "vsae,4\n")
	b.waitForText("If its name is mistyped, correct it.")
}

// checkLocalTimesInMessages checks that only the server's own times are converted.
func (b *browser) checkLocalTimesInMessages() {
	const at = "2027-01-08T21:21:48.000Z"
	const message = `SKU %[1]s and lot-%[1]s have "%[1]s", and were counted at %[2]s (since %[2]s).`
	got := eval[string](b, fmt.Sprintf(`Promise.all([import('./console/server-texts.js'), import('./console/ui.js')])
		.then(([{withLocalTimes}, {when}]) => withLocalTimes(%q, when))`, fmt.Sprintf(message, at, at)))
	if want := fmt.Sprintf(message, at, "Fri, 8 Jan 2027, 22:21:48 CET"); got != want {
		b.t.Errorf("the message is %q, want %q", got, want)
	}
}
