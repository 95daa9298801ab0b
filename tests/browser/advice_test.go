package browser

// checkErasureOfWaitingBuyer follows the advice to release a buyer's open reservations, of which one is a waitlist entry.
func (b *browser) checkErasureOfWaitingBuyer() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/poster", `{"on_hand":0}`, nil)
	b.callAPI("POST", b.dataURL+"/v1/waitlist", `{"sku":"poster","quantity":1,"buyer_id":"zoe"}`, nil)
	b.visit("/#/find/zoe", `document.querySelector('.story .badge')?.textContent === 'On the waitlist'`)
	b.clickButton("Erase personal data")
	b.clickButton("Erase permanently")
	b.waitForText("Release them first.")
	b.clickButton("Cancel")
	b.clickButton("Release")
	b.fill("dialog[open] [name=reason]", "erasure")
	b.clickButton("Release reservation")
	b.waitFor(`document.querySelector('.story .badge')?.textContent === 'Waitlist entry ended'`)
	b.clickButton("Erase personal data")
	b.clickButton("Erase permanently")
	b.waitForMessage("Personal data erased for zoe.")
}
