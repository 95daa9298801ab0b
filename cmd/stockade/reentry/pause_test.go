package reentry

import (
	"net/http"
	"testing"

	"stockade/cmd/stockade/reentry/missing"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
)

func TestUnresolvedLinesPauseTheirSKUs(t *testing.T) {
	s := newScenario(map[string]int64{"short": 1, "with-short": 5, "postage": 0, "damaged": 2, "counted": 2, "unknown": 2, "fine": 2, "twice": 1})
	s.skus["postage"].Tracked = new(false)
	s.order("a", "", one("postage"), missing.OrderLine{SKU: "short", Sold: 2}, one("with-short"))
	s.order("b", "", one("created"))
	s.stockChange(missing.KindRestock, "created", 1)
	s.order("c", "", missing.OrderLine{SKU: "damaged", Sold: 1, Shipped: 1, ReturnedShipped: 1})
	s.order("d", "", missing.OrderLine{SKU: "unknown", Sold: 1, Shipped: 1, ReturnedShipped: 1})
	s.order("e", "", one("fine"), one("postage"))
	s.original("f", api.StatusConfirmed, api.StatusConfirmed, missing.OrderLine{SKU: "twice", Sold: 1, ReturnedShipped: 1})
	s.Listed = []missing.Listed{{Origin: s.origin(), Kind: missing.KindCount, SKUs: []string{"counted"}, Description: "A count"}}
	s.total("damaged", 1)
	s.total("fine", 2)
	for range 2 {
		report, ids := s.mustApply(t)
		expectLines(t, "the problems", describeProblems(report),
			"events:1: Cannot enter order a: insufficient-stock",
			"events:2: Cannot enter order b: sku-not-found",
			`events:3: Cannot change the stock of "created" by +1: sku-not-found`,
			"events:7: Cannot return the shipped units of order f: lines-exceed-reservation",
			"events:8: A count",
			"counted: It has 1 unresolved line, such as events:8.",
			"damaged: It has 2 units on hand, but the source has 1. The return of 1 unit may include a write-off.",
			"short: It has 1 unresolved line, such as events:1.",
			"twice: It has 1 unresolved line, such as events:7.",
			"unknown: No source states its stock, so the return of 1 unit may have been a write-off.",
			"with-short: It has 1 unresolved line, such as events:1.")
		for sku, stock := range s.skus {
			if want := sku != "fine" && sku != "postage"; stock.Paused != want {
				t.Errorf("%s has paused=%t, want %t", sku, stock.Paused, want)
			}
		}
		if len(ids) != 4 || report.OrdersWithNewID != 3 {
			t.Errorf("the IDs are %v and the report is %+v, want the four orders that exist, of which three are complete", ids, report)
		}
	}
}

// TestOlderTotalCannotRuleOutWriteOff has a shipment and a return that are newer than the total, and cancel each other out.
func TestOlderTotalCannotRuleOutWriteOff(t *testing.T) {
	s := newScenario(map[string]int64{"cap": 5})
	s.order("a", "", missing.OrderLine{SKU: "cap", Sold: 1, Shipped: 1, ReturnedShipped: 1})
	s.Totals = []missing.Total{{SKU: "cap", OnHand: 5, MayLackReturns: true}}
	report, _ := s.mustApply(t)
	expectLines(t, "the problems", describeProblems(report),
		"cap: Your list has a return but not the SKU's final stock, so the return may have been a write-off.")
}

// TestPauseWaitsForAllShards has a shard that misses the first pause, and would sell the SKU when sales resume.
func TestPauseWaitsForAllShards(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		s := newScenario(map[string]int64{"tee": 2})
		s.total("tee", 1)
		pending := &api.Problem{Status: http.StatusGatewayTimeout, Retryable: true, Kind: api.KindUnknown}
		s.respondFirst(stockRoute.path, api.ReenterAnswer{Results: []api.ReenterResult{{Problem: pending}}})
		s.mustApply(t)
		expectLines(t, "the cluster", s.describe(), "tee: 2 on hand, paused=true")
	})
}

// TestPausedSKUShowsDifference checks that only a surplus after a return is attributed to a write-off.
func TestPausedSKUShowsDifference(t *testing.T) {
	s := newScenario(map[string]int64{"cap": 2, "tee": 2})
	s.order("a", "", missing.OrderLine{SKU: "cap", Sold: 1, ReturnedUnshipped: 1})
	s.total("cap", 3)
	s.total("tee", 1)
	report, _ := s.mustApply(t)
	expectLines(t, "the problems", describeProblems(report),
		"cap: It has 2 units on hand, but the source has 3.", "tee: It has 2 units on hand, but the source has 1.")
	for i, paused := range report.Paused {
		if want := s.Totals[i].OnHand; paused.OnHand != 2 || paused.SourceOnHand == nil || *paused.SourceOnHand != want {
			t.Errorf("the report has %+v, want 2 units on hand and %d in the source", paused, want)
		}
	}
}

func TestUntrackedSKUIsPausedOnlyForItsOwnChange(t *testing.T) {
	s := newScenario(map[string]int64{"postage": 0, "voucher": 0})
	s.skus["postage"].Tracked = new(false)
	s.skus["voucher"].Tracked = new(false)
	s.order("a", "", missing.OrderLine{SKU: "postage", Sold: 1, ReturnedUnshipped: 1})
	s.Listed = []missing.Listed{{Origin: s.origin(), Kind: missing.KindUpdate, SKUs: []string{"voucher"}, Description: "A change"}}
	report, _ := s.mustApply(t)
	expectLines(t, "the problems", describeProblems(report), "events:2: A change", "voucher: It has 1 unresolved line, such as events:2.")
}
