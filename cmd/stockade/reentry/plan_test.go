package reentry

import (
	"testing"

	"stockade/cmd/stockade/reentry/missing"
	"stockade/router/api"
)

// TestListedOrderIsNotUnpaid has an order that cannot be re-entered, and whose reservation is still open.
func TestListedOrderIsNotUnpaid(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 2})
	s.unpaid("unpaid", "tee")
	s.add("paid", "", api.StatusReserved, api.Line{SKU: "tee", Quantity: 1})
	s.Listed = []missing.Listed{{Origin: s.origin(), Kind: missing.KindUnclearOrder, SKUs: []string{"tee"}, OrderID: "paid"}}
	s.order("a", "", one("tee"))
	s.mustApply(t)
	expectLines(t, "the cluster", s.describe(), "new-a: confirmed", "paid: reserved", "tee: 2 on hand, paused=true", "unpaid: canceled")
}

// TestPreviewOmitsReservationsOfSufficientStock has an order of the backup, which needs no further unit.
func TestPreviewOmitsReservationsOfSufficientStock(t *testing.T) {
	s := newScenario(map[string]int64{"tee": 3})
	s.unpaid("unpaid", "tee")
	s.original("sold", api.StatusConfirmed, api.StatusConfirmed, missing.OrderLine{SKU: "tee", Sold: 1, Shipped: 1})
	s.order("a", "", one("tee"))
	if unpaid := s.mustPlan(t).Unpaid; len(unpaid) != 0 {
		t.Errorf("the preview may cancel %+v, want no reservation", unpaid)
	}
}
