package browser

import "net/http"

// checkBlankName checks that the form explains an invalid name, and keeps the buyer's choices.
func (s shopPage) checkBlankName() {
	s.openProductPage()
	s.click("[name=socks]")
	s.enter("   ", "shoe-42")
	s.waitFor(`document.querySelector('.product form [role=alert]')?.textContent === 'Enter your name.' &&
		document.querySelector('[name=socks]').checked && document.querySelector('[value=shoe-42]').checked`)
	s.checkViewModes("shop-blank-name")
}

// askForTwoPairsWithSocks asks for more pairs of size 43 than are left, and waits for the page's offer.
func (s shopPage) askForTwoPairsWithSocks(buyer string) {
	s.t.Helper()
	s.openProductPage()
	s.waitFor(`document.querySelector('[data-sku=shoe-43] small').textContent === '1 left'`)
	s.fill("[name=quantity]", "2")
	s.click("[name=socks]")
	s.enter(buyer, "shoe-43")
	s.waitForText("Only 1 pair is left")
	s.expectButtons([]string{"Reserve 1 pair", "Join the waitlist"}, nil)
}

// checkTooFewPairs takes both choices of a buyer who wants two pairs when one is left. The socks are sold out.
func (s shopPage) checkTooFewPairs() {
	s.callAPI(http.MethodDelete, s.adminURL+"/v1/skus/shoe-43/waitlist", "", nil)
	s.callAPI(http.MethodPost, s.adminURL+"/v1/skus/shoe-43/adjust", `{"delta":1,"reason":"found"}`, nil)
	s.askForTwoPairsWithSocks("ida")
	s.checkViewModes("shop-too-few-pairs")
	s.clickButton("Join the waitlist")
	s.waitForText("You are on the waitlist")
	s.waitForText("We removed the socks from your cart, because the waitlist is only for shoes.")
	s.waitForText("2 × Trail shoe, size 43")
	s.clickButton("Leave the checkout")
	s.waitForText("You left the checkout")

	s.askForTwoPairsWithSocks("jo")
	s.clickButton("Reserve 1 pair")
	s.waitForText("Your cart is reserved")
	s.waitForText("We removed the socks from your cart, because they are sold out.")
	s.waitForText("1 × Trail shoe, size 43")
	s.screenshotPage("shop-without-socks")
}

// checkSecondCart reserves a pair while the socks are paused, and then checks out another size on the product page.
func (s shopPage) checkSecondCart() {
	s.callAPI(http.MethodPost, s.adminURL+"/v1/skus/socks/pause", "", nil)
	s.openProductPage()
	s.click("[name=socks]")
	s.enter("kai", "shoe-41")
	s.waitForText("We removed the socks from your cart, because they are not on sale right now.")

	askForOtherSize := func() {
		s.click("header a")
		s.waitForText("You have an open checkout")
		s.enter("kai", "shoe-42")
		s.waitForText("Replace your cart?")
	}
	askForOtherSize()
	s.checkViewModes("shop-replace-cart")
	s.click(".message a")
	s.waitForText("Your cart is reserved")
	s.waitForText("1 × Trail shoe, size 41")

	askForOtherSize()
	s.clickButton("Replace the cart")
	s.waitForText("Your cart is reserved")
	s.waitForText("1 × Trail shoe, size 42")
	s.expectNotOnPage("size 41", "We removed the socks")
}
