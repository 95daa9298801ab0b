package browser

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// tokenIsRejected is a JavaScript condition that is true while the sign-in dialog reports a rejected token.
const tokenIsRejected = `document.querySelector('#token').open &&
	document.querySelector('#token-refused').textContent.startsWith('The token was not accepted')`

// TestSignIn checks what the console shows for tokens that are invalid, revoked or restricted.
func TestSignIn(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	for _, sku := range []string{"outlet-hat", "outlet-scarf"} {
		b.callAPI(http.MethodPut, b.adminURL+"/v1/skus/"+sku, `{"on_hand":50}`, nil)
	}
	b.callAPI(http.MethodPost, b.dataURL+"/v1/reservations", `{"sku":"demo","quantity":1,"buyer_id":"ann","reference":"W-31"}`, nil)
	admin := b.createToken("boss", "admin", "")
	b.runSteps(
		step{"unknown page of the manual", b.checkUnknownManualPage},
		step{"blank token", b.checkBlankToken},
		step{"curly quotes", func() { b.checkTokenInCurlyQuotes(admin) }},
		step{"revoked token", func() { b.checkRevokedToken(admin) }},
		step{"link to the wallboard", func() { b.checkWallboardOfPrefix(admin) }},
		step{"typed wallboard", func() { b.checkTypedWallboard(admin) }},
		step{"stop on wallboards", func() { b.checkStopOnWallboards(admin) }},
	)
}

// signIn enters a token into the open sign-in dialog.
func (b *browser) signIn(secret string) {
	b.t.Helper()
	b.waitFor(`document.querySelector('#token').open`)
	b.fill("#token input", secret)
	b.clickButton("Sign in")
}

// callAPIAs sends a request without a body to the admin port, and fails the test unless it succeeds.
func (b *browser) callAPIAs(secret, method, path string) {
	b.t.Helper()
	request, err := http.NewRequestWithContext(b.t.Context(), method, b.adminURL+path, http.NoBody)
	if err != nil {
		b.t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+secret)
	request.Header.Set("X-Timeout-Ms", requestTimeoutMs)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		b.t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		b.t.Fatalf("%s %s returned %s, want success", method, path, response.Status)
	}
}

func (b *browser) checkUnknownManualPage() {
	for _, path := range []string{"/#/docs/guides/nothing", "/docs/guides/nothing"} {
		b.visit(path, `document.querySelector('.docs h1')?.textContent === 'Page not found' &&
			document.querySelector('.docs a[href="#/docs/README"]')`)
	}
	b.checkViewModes("unknown-manual-page")
}

func (b *browser) checkBlankToken() {
	b.visit("/#/skus", "true")
	b.signIn("   ")
	b.waitFor(`document.querySelector('#token').open && document.querySelector('#token-refused').textContent.startsWith('The token is blank')`)
	b.screenshotViewport("light-blank-token")
}

func (b *browser) checkTokenInCurlyQuotes(admin string) {
	b.visit("/#/skus", "true")
	b.signIn("“" + admin + "”")
	b.waitFor(tokenIsRejected)
	b.do(chromedp.Reload())
	b.waitFor(tokenIsRejected)
	b.signIn(admin)
	b.waitForText("Signed in as boss")
}

// checkRevokedToken checks that the orders and their dialog leave the screen with the token. The orders return with another token.
func (b *browser) checkRevokedToken(admin string) {
	const showsOrder = `document.querySelector('main').textContent.includes('W-31')`
	b.visit("/#/find/ann?token="+b.createToken("leaver", "staff", admin), showsOrder)
	b.waitForText("Signed in as leaver")
	b.clickButton("Release")
	b.waitForText("for ann will be canceled")
	b.callAPIAs(admin, http.MethodDelete, "/v1/cluster/tokens/leaver")
	b.waitFor(tokenIsRejected + " && !" + showsOrder)
	b.clickButton("Cancel")
	b.waitFor(`document.querySelector('main h1')?.textContent === 'You are not signed in' && !document.querySelector('dialog[open]')`)
	b.checkViewModes("signed-out")
	shown := eval[string](b, `document.body.innerText`)
	for _, untrue := range []string{"not responding", "Signed in as", "Connecting"} {
		if strings.Contains(shown, untrue) {
			b.t.Errorf("the page says %q, want only that the user is not signed in:\n%s", untrue, shown)
		}
	}
	b.click("main button")
	b.signIn(admin)
	b.waitFor(showsOrder)
}

func (b *browser) checkWallboardOfPrefix(admin string) {
	secret := b.createToken("outlet", "monitor", admin, "--sku-prefix", "outlet-")
	b.visit("/#/?token="+secret, `document.querySelector('main a[href^="#/wall/"]')`)
	b.checkViewModes("restricted")
	b.click(`main a[href^="#/wall/"]`)
	b.waitForTexts(".tiles h1", "outlet-hat", "outlet-scarf")
}

// checkTypedWallboard opens a wallboard of a SKU that is not selling, whose name the page must not reveal.
func (b *browser) checkTypedWallboard(admin string) {
	b.visit("/#/?token="+b.createToken("screen", "monitor", admin), `document.body.innerText.includes('can open only wallboards')`)
	if eval[bool](b, `document.documentElement.outerHTML.includes('outlet-')`) {
		b.t.Error("the page names a SKU that is not selling, want it to reveal no catalog")
	}
	b.checkViewModes("monitor")
	b.fill("main [name=sku]", "outlet-hta")
	b.clickButton("Open wallboard")
	b.waitForText("SKU not found")
	b.click(`main a[href="#/skus"]`)
	b.fill("main [name=sku]", " outlet-hat ")
	b.clickButton("Open wallboard")
	b.waitForTexts(".tiles h1, .tiles .number", "outlet-hat", "50")
}

// checkStopOnWallboards checks that an open wallboard shows the start and the end of a stop, whatever its token.
func (b *browser) checkStopOnWallboards(admin string) {
	const showsStop = `document.querySelector('.stopped').checkVisibility() === %[1]t &&
		document.querySelector('.tiles').textContent.includes('Sales stopped') === %[1]t`
	for _, secret := range []string{
		b.createToken("wall-all", "monitor", admin),
		b.createToken("wall-outlet", "monitor", admin, "--sku-prefix", "outlet-"),
	} {
		b.visit("/#/wall/outlet-hat?token="+secret, `document.querySelector('.tiles .number')?.textContent === '50'`)
		b.callAPIAs(admin, http.MethodPost, "/v1/cluster/stop-sales")
		b.waitFor(fmt.Sprintf(showsStop, true))
		b.screenshotViewport("light-wall-stopped")
		b.callAPIAs(admin, http.MethodPost, "/v1/cluster/resume-sales")
		b.waitFor(fmt.Sprintf(showsStop, false))
	}
}
