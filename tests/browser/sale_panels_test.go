package browser

import (
	"fmt"
	"testing"
	"time"
)

// TestSalePanels checks the draws and the buckets. The draws come first, because they need a cluster without sales.
func TestSalePanels(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	b.runSteps(
		step{"draws", b.checkDrawsPanel},
		step{"estimate", b.checkDrawEstimate},
		step{"transfer", b.checkTransfer},
	)
}

// createDayLongDraw creates a SKU with ten units. Its draw is so long that the share of turns hardly changes in a test.
func (b *browser) createDayLongDraw(sku string, start time.Time) {
	body := fmt.Sprintf(`{"on_hand":10,"sale_starts_at":%q,"draw_seconds":86400}`, start.Format(time.RFC3339))
	b.callAPI("PUT", b.adminURL+"/v1/skus/"+sku, body, nil)
}

func (b *browser) checkDrawsPanel() {
	now := b.shardTime("demo")
	b.createDayLongDraw("boot", now.Add(time.Hour))
	b.visit("/#/", `document.querySelector('.empty h1').textContent === 'A draw is scheduled'`)
	for _, sku := range []string{"shoe-41", "shoe-42"} {
		b.createDayLongDraw(sku, now.Add(-18*time.Hour))
	}
	b.waitForText("A draw is running")
	b.waitFor(`/Draw running1[23]% of turns.*shoe-41 10 availableshoe-42.*Scheduled.*boot/.test(document.querySelector('.draws').textContent)`)
	b.checkViewModes("draws")

	earlyEnd := fmt.Sprintf(`{"sale_ends_at":%q}`, now.Add(30*time.Minute).Format(time.RFC3339))
	for _, sku := range []string{"shoe-41", "shoe-42"} {
		b.callAPI("PATCH", b.adminURL+"/v1/skus/"+sku, earlyEnd, nil)
	}
	b.waitFor(`/Ends in \d+\smin/.test(document.querySelector('.draws').textContent)`)
}

// checkDrawEstimate sells all ten units after an eighth of the turns, so the other buyers wanted about 70.
func (b *browser) checkDrawEstimate() {
	for i, sold := 0, 0; sold < 10; i++ {
		var availability struct{ Status string }
		b.callAPI("GET", fmt.Sprintf("%s/v1/skus/shoe-42/availability?buyer_id=b%d", b.dataURL, i), "", &availability)
		if availability.Status != "not_open" && availability.Status != "ended" { // A turn can lie after the early end.
			b.mustBuy(fmt.Sprintf(`{"sku":"shoe-42","quantity":1,"buyer_id":"b%d"}`, i))
			sold++
		}
	}
	b.waitForText("The reports estimate the demand missed in draws.")
	b.visit("/#/totals", `/\t0 counted\t(6\d|70)\t/.test(document.querySelector('.totals tbody tr').innerText)`)
	b.waitForText("Missed demand in draw (estimate)") // The workbook has the same two columns.
	b.checkViewModes("estimate-totals")
	b.visit("/#/after/shoe-42", `/Missed demand0 countedMissed demand in draw \(estimate\)(6\d|70)R/.test(document.querySelector('.facts').textContent)`)
	b.screenshotPage("light-estimate")
}

// checkTransfer reserves all units at one shard, which needs the buckets of the three others.
func (b *browser) checkTransfer() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/mug", `{"on_hand":400}`, nil)
	b.visit("/#/sku/mug", `[...document.querySelectorAll('.bucket-units b')].map((e) => e.textContent).join() === '100,100,100,100'`)
	b.mustReserve(`{"sku":"mug","quantity":400}`)
	b.waitForText("600 units in total")
	b.waitFor(`/^(100 from shard \d to (\d)) .*(100 from shard \d to \2 .*){2}/.test(document.querySelector('.transfers ol').textContent)`)
	b.expectButtons(nil, []string{"Kill the leader"})
	b.checkViewModes("transfer")
}
