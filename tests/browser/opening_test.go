package browser

import (
	"fmt"
	"time"
)

const racerPath = "/v1/skus/racer"

// checkWaitingBuyers mistypes the start of a draw, interrupts the draw in each way, ends it and restarts it. Each step
// continues with the page and the SKU of the previous one.
func (b *browser) checkWaitingBuyers() {
	b.checkMistypedStart()
	b.checkResumeWithoutDraw()
	b.checkResumeAfterFailedCheck()
	b.checkResumeWithNewDraw()
	b.checkResumeAllWithNewDraw()
	b.checkImportShortensDraw()
	b.checkEndNowOf("racer")
	b.checkStartAfterEnd()
	b.checkCallOff()
	b.checkReopeningAfterCallOff()
	b.checkDivergingSizes()
}

func (b *browser) expectRacerStatus(want string) {
	b.t.Helper()
	b.waitFor(fmt.Sprintf(`fetch('v1/skus/racer/availability?consistency=strong').then((response) => response.json())
		.then(({status}) => status === %q)`, want))
}

func (b *browser) startRacerDraw() {
	b.t.Helper()
	start := b.shardTime("racer").Add(-time.Minute).Format(time.RFC3339)
	b.callAPI("PATCH", b.adminURL+racerPath+allowPastStart, `{"sale_starts_at":"`+start+`"}`, nil)
}

func (b *browser) checkMistypedStart() {
	b.callAPI("PUT", b.adminURL+racerPath, `{"on_hand":7,"sale_starts_at":"2099-01-05T20:00:00Z","draw_seconds":3600}`, nil)
	b.visit("/#/sku/racer", `document.querySelector('.policy dd')`)
	b.clickButton("Edit policy")
	b.fill("dialog [name=sale_starts_at]", "2020-01-05T20:00")
	b.clickButton("Save")
	b.waitForObjection("start-in-past", "racer")
	b.clickButton("Cancel")
	b.expectRacerStatus("not_open")
	b.clickButton("Save")
	b.allow("start-in-past")
	b.clickButton("Apply change")
	b.waitForMessage("Policy saved.")
	b.expectRacerStatus("on_sale")
}

func (b *browser) checkResumeWithoutDraw() {
	b.startRacerDraw()
	b.clickButton("Pause racer")
	b.clickButton("Resume racer")
	b.allow("interrupted-draw")
	b.screenshotViewport("light-no-new-draw")
	b.clickButton("Resume without a new draw")
	b.waitForMessage("racer resumed.")
	b.expectRacerStatus("on_sale")
}

func (b *browser) checkResumeAfterFailedCheck() {
	// A failed check leaves the decision to the user, and the resume itself then meets the objection.
	b.clickButton("Pause racer")
	b.waitForMessage("racer paused.")
	eval[any](b, `{
		const send = fetch;
		window.fetch = async (path, options) => {
			if (path !== 'v1/bulk/check') return send(path, options);
			window.fetch = send;
			return new Response('{"status":500,"code":"internal-error"}', {status: 500});
		};
	} 0`)
	b.clickButton("Resume racer")
	b.waitForText("could not check")
	b.clickButton("Apply without a check")
	b.allow("interrupted-draw")
	b.clickButton("Apply change")
	b.waitForMessage("racer resumed.")
}

func (b *browser) checkResumeWithNewDraw() {
	// The sale ends too early for a new draw, so the SKU must stay paused until the user has removed the end.
	end := b.shardTime("racer").Add(time.Hour).Format(time.RFC3339)
	b.callAPI("PATCH", b.adminURL+racerPath, `{"sale_ends_at":"`+end+`"}`, nil)
	b.clickButton("Pause racer")
	b.clickButton("Resume racer")
	b.waitForObjection("interrupted-draw", "racer")
	b.checkViewModes("offer-of-new-draw")
	b.clickButton("Resume with a new draw")
	b.waitForText("“Sale ends at” must be")
	b.screenshotViewport("light-new-draw")
	b.expectRacerStatus("paused")
	b.click("dialog [name=remove_end]")
	b.clickButton("Resume with a new draw")
	b.waitForMessage("racer resumed, with a new draw")
	b.expectRacerStatus("not_open")
}

func (b *browser) checkResumeAllWithNewDraw() {
	b.startRacerDraw()
	b.callAPI("POST", b.adminURL+"/v1/cluster/stop-sales", "", nil)
	b.clickButton("Resume")
	b.clickButton("Resume all sales")
	b.waitForText("Sales resumed, but racer is paused")
	b.expectRacerStatus("paused")
	b.clickButton("Resume with a new draw")
	b.waitForMessage("racer resumed, with a new draw")
	b.expectRacerStatus("not_open")
}

func (b *browser) checkImportShortensDraw() {
	b.startRacerDraw()
	b.visit("/#/skus?search=racer", skuListReady)
	b.uploadFile("racer.csv", "sku,draw_seconds\nracer,1800\n")
	b.click(".result [name=policy]")
	b.clickButton("Import 1 SKU")
	b.clickButton("Admit buyers")
	b.waitForMessage("1 SKU updated")
}

func (b *browser) checkEndNowOf(selection string) {
	b.selectShownSKUs()
	b.chooseFromMenu(".chosen", "Set end")
	b.click("dialog [name=now]")
	b.clickButton("Save")
	b.waitForMessage(selection + " updated: the sale has ended")
	b.expectRacerStatus("ended")
}

func (b *browser) checkStartAfterEnd() {
	b.waitFor(`[...document.querySelectorAll('tbody tr')].some((row) => /racer.*ended/is.test(row.textContent))`)
	b.selectShownSKUs()
	b.chooseFromMenu(".chosen", "Set start")
	b.clickButton("Save")
	b.waitForText("Admit waiting buyers?") // Without its end, the sale would reopen with the past start.
	b.waitForTexts("dialog[open]:last-of-type .main", "Cancel")
	b.clickButton("Cancel")
	b.fill("dialog [name=at]", "2099-01-05T20:00")
	b.clickButton("Save")
	b.waitForText("The end time was removed.")
	b.expectRacerStatus("not_open")
}

// checkCallOff ends a scheduled sale and a running one together with a SKU that is rejected, because it does not exist.
// Only the scheduled sale may lose its draw.
func (b *browser) checkCallOff() {
	const runningPath = racerPath + "-2"
	b.createDayLongDraw("racer-2", b.shardTime("racer").Add(-time.Minute))
	b.visit("/#/skus?search=racer", `document.querySelectorAll('.names tbody tr').length === 2`)
	eval[any](b, `{
		const send = fetch;
		window.fetch = (path, options) => {
			if (!String(path).startsWith('v1/bulk?')) return send(path, options);
			window.fetch = send;
			const body = {skus: ['racer', 'racer-2', 'racer-deleted'], rules: JSON.parse(options.body).rules};
			return send(path, {...options, body: JSON.stringify(body)});
		};
	} 0`)
	b.checkEndNowOf("2 SKUs")
	b.waitForText("removed from 1 SKU that had not started. To undo the two changes, use the audit log. 1 SKU ")
	for path, want := range map[string]int{racerPath: 0, runningPath: 86400} {
		var sku struct {
			DrawSeconds int `json:"draw_seconds"`
		}
		b.callAPI("GET", b.adminURL+path, "", &sku)
		if sku.DrawSeconds != want {
			b.t.Errorf("%s has a draw of %d seconds, want %d", path, sku.DrawSeconds, want)
		}
	}
}

// checkReopeningAfterCallOff removes the end of a sale that has lost its start and its draw.
func (b *browser) checkReopeningAfterCallOff() {
	b.visit("/#/sku/racer", `document.querySelector('.policy dd')`)
	b.clickButton("Edit policy")
	b.fill("dialog [name=sale_ends_at]", "2099-01-05T20:00")
	b.clickButton("Save")
	b.waitForText("reopens the ended sale")
	b.clickButton("Cancel")
	b.expectRacerStatus("ended")
	b.clickButton("Cancel")

	b.visit("/#/skus?search=racer", `document.querySelectorAll('.names tbody tr').length === 2`)
	b.callAPI("PATCH", b.adminURL+racerPath+"-2", `{"draw_seconds":null}`, nil) // A draw has another warning.
	b.selectShownSKUs()
	b.chooseFromMenu(".chosen", "Set end")
	b.click("dialog [name=none]")
	b.clickButton("Save")
	b.waitForText("2 SKUs (racer, racer-2) to all buyers at once")
	b.clickButton("Admit buyers")
	b.waitForMessage("no end time")
	b.expectRacerStatus("on_sale")
}

// checkDivergingSizes changes the limit of one of two sizes, and then resumes only that size during its draw.
func (b *browser) checkDivergingSizes() {
	start := b.shardTime("racer").Add(-time.Minute).Format(time.RFC3339)
	policy := `{"on_hand":5,"limit_group":"clog","max_per_buyer":2,"sale_starts_at":"` + start + `","draw_seconds":3600}`
	for _, sku := range []string{"clog-41", "clog-42"} {
		b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, policy, nil)
	}
	b.visit("/#/sku/clog-41", `document.querySelector('.policy dd')`)
	b.clickButton("Edit policy")
	b.fill("dialog [name=max_per_buyer]", "1")
	b.clickButton("Save")
	b.waitForText(`"clog" with different per-buyer limits`)
	b.screenshotViewport("light-diverging-limit")
	b.clickButton("Change anyway")
	b.waitForMessage("Policy saved.")

	b.clickButton("Pause clog-41")
	b.clickButton("Resume clog-41")
	b.waitForText("The other SKUs of the limit group keep their start")
	b.screenshotViewport("light-diverging-draw")
	b.clickButton("Cancel")
}
