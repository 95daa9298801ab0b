package reentry

import (
	"slices"
	"strings"
	"testing"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/reentry/missing"
	"stockade/router/api"
)

// TestReturnedUnitsWereSoldAgain has orders that fit only in the sequence of the old cluster.
func TestReturnedUnitsWereSoldAgain(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 3, "cap": 1})
	s.order("a", "", missing.OrderLine{SKU: "tee", Sold: 3, ReturnedUnshipped: 2})
	s.order("b", "", missing.OrderLine{SKU: "tee", Sold: 2, ReturnedUnshipped: 1})
	s.order("c", "", one("tee"))
	for _, id := range []string{"d", "e", "f"} {
		s.order(id, "", missing.OrderLine{SKU: "cap", Sold: 1, Shipped: 1, ReturnedShipped: 1})
	}
	s.order("g", "", one("cap"))
	s.total("cap", 1)
	s.total("tee", 3)
	report, ids := s.mustApply(t)
	if report.OrdersWithNewID != len(s.Orders) || len(ids) != len(s.Orders) {
		t.Errorf("%d of %d orders were entered, with the IDs %v:\n%s", report.OrdersWithNewID, len(s.Orders), ids, describeProblems(report))
	}
}

func TestOnlyNeededReservationsAreCanceled(t *testing.T) {
	tees := func(units int64) missing.OrderLine { return missing.OrderLine{SKU: "tee", Sold: units} }
	for name, c := range map[string]struct {
		teesOnHand   int64 // Three of them are reserved.
		orders       [][]missing.OrderLine
		wantCanceled []string
		wantEntered  int
	}{
		"available units come first":             {4, [][]missing.OrderLine{{tees(2)}}, []string{"cart"}, 1},
		"released units cover a shortfall first": {2, [][]missing.OrderLine{{tees(1)}}, []string{"cart", "newer"}, 1},
		"a cart frees two SKUs":                  {3, [][]missing.OrderLine{{one("cap"), tees(2)}}, []string{"cart", "newer"}, 1},
		"the reservations do not suffice":        {3, [][]missing.OrderLine{{tees(3)}, {tees(3)}}, []string{"cart", "newer", "older"}, 1},
		"the order has an unknown SKU":           {3, [][]missing.OrderLine{{one("absent"), tees(1)}}, nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(map[string]int64{"cap": 1, "tee": c.teesOnHand})
			s.unpaid("older", "tee")
			s.unpaid("newer", "tee")
			s.unpaid("cart", "cap", "tee")
			for i, lines := range c.orders {
				s.order(string(rune('a'+i)), "", lines...)
			}
			report, ids := s.mustApply(t)
			if !slices.Equal(report.Canceled, c.wantCanceled) || len(ids) != c.wantEntered {
				t.Errorf("the run canceled %v and entered %d orders, want %v and %d", report.Canceled, len(ids), c.wantCanceled, c.wantEntered)
			}
		})
	}
}

// TestUnitsInTransitSpareReservations has a unit that reaches its shard only after the run has read the SKU's stock.
func TestUnitsInTransitSpareReservations(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 2})
	s.unpaid("cart", "tee")
	s.order("a", "", one("tee"))
	s.skus["tee"].InTransit = 1
	wasRejected := false
	s.intercept = func(r admin.Request, apply func() ([]byte, error)) ([]byte, error) {
		response, err := apply()
		wasRejected = wasRejected || strings.Contains(string(response), codeInsufficientStock)
		if wasRejected && r.Path == stockPath {
			s.skus["tee"].InTransit = 0
		}
		return response, err
	}
	s.mustApply(t)
	expectLines(t, "the cluster", s.describe(), "cart: reserved", "new-a: confirmed", "tee: 2 on hand, paused=false")
}

func TestReservationPaidAfterPreviewIsNotCanceled(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 2})
	s.unpaid("older", "tee")
	s.unpaid("newer", "tee")
	s.order("a", "", one("tee"))
	plan := s.mustPlan(t)
	s.find("newer").status = api.StatusConfirmed
	report, _, err := plan.Apply(t.Context(), nil)
	if err != nil || !slices.Equal(report.Canceled, []string{"older"}) {
		t.Errorf("Apply returned %+v and %v, want only the older reservation as canceled", report, err)
	}
	expectLines(t, "the cluster", s.describe(), "new-a: confirmed", "newer: confirmed", "older: canceled", "tee: 2 on hand, paused=false")
}

func TestRunContinuesIfSKUCannotBeRead(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 1})
	s.unpaid("older", "tee")
	s.order("a", "", one("tee"))
	plan := s.mustPlan(t)
	s.respondFirst(stockPath, api.SKUList{})
	if report, _, err := plan.Apply(t.Context(), nil); err != nil || !slices.Equal(report.Canceled, []string{"older"}) {
		t.Errorf("Apply returned %+v and %v, want it to continue without the SKU's stock", report, err)
	}
}

func TestEndedReservationsAreCanceledFirst(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 2})
	s.unpaid("declined", "tee")
	s.unpaid("valid", "tee")
	s.EndedUnpaid = map[string]bool{"declined": true}
	s.order("a", "", one("tee"))
	if report, _ := s.mustApply(t); !slices.Equal(report.Canceled, []string{"declined"}) {
		t.Errorf("the run canceled %v, want only the reservation that had ended", report.Canceled)
	}
}

func TestPreordersKeepTheirSequenceOnSeveralShards(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 9})
	s.status.Shards = make([]api.Shard, 2)
	s.skus["tee"].BackorderLimit = 9
	s.order("a", "", one("tee"))
	s.order("b", "", missing.OrderLine{SKU: "tee", Sold: 2, ReturnedUnshipped: 1})
	s.order("c", "", one("tee"))
	s.order("d", "", one("tee"))
	s.mustApply(t)
	var entered []string
	for _, r := range s.reservations {
		entered = append(entered, r.id)
	}
	if want := []string{"new-a", "new-b", "new-c", "new-d"}; !slices.Equal(entered, want) {
		t.Errorf("the orders were entered as %v, want %v", entered, want)
	}
}

func TestPreorderReturnsItsUnitsBeforeTheyAreSoldAgain(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 3, "pre": 1})
	s.skus["pre"].BackorderLimit = 9
	s.order("a", "", one("pre"), missing.OrderLine{SKU: "tee", Sold: 3, ReturnedUnshipped: 2})
	s.order("b", "", missing.OrderLine{SKU: "tee", Sold: 2, ReturnedUnshipped: 1})
	if report, ids := s.mustApply(t); len(ids) != 2 {
		t.Errorf("the run entered %v, want both orders:\n%s", ids, describeProblems(report))
	}
}

func TestPreorderThatNeedsACancellationKeepsItsPlace(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 3})
	s.skus["tee"].BackorderLimit = 9
	s.unpaid("older", "tee")
	s.unpaid("newer", "tee")
	s.order("a", "", missing.OrderLine{SKU: "tee", Sold: 2})
	s.order("b", "", one("tee"))
	s.mustApply(t)
	var entered []string
	for _, r := range s.reservations {
		entered = append(entered, r.id)
	}
	if want := []string{"older", "newer", "new-a", "new-b"}; !slices.Equal(entered, want) {
		t.Errorf("the reservations were created as %v, want %v", entered, want)
	}
}
