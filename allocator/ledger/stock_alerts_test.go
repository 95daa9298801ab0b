package ledger_test

import (
	"fmt"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/format"
	"stockade/tests/harness/ledgertest"
)

// TestStockAlerts proposes the pending alerts after each command, as a leader would. Each change of the level must
// be reported once, and reserved units must count as unsold.
func TestStockAlerts(t *testing.T) {
	s := newFixtureWithConfig(t, ledger.Config{Shards: 1})
	do := s.mustApply
	var alerts []string
	keys := 0
	hold := func(units allocator.Quantity) allocator.ReservationID {
		t.Helper()
		keys++
		return do(&allocator.Reserve{Key: allocator.Key{byte(keys)}, Lines: []allocator.Line{{SKU: "mug", Quantity: units}}}).Reservation.ID
	}
	sell := func(units allocator.Quantity) func() {
		return func() { do(&allocator.Confirm{ID: hold(units)}) }
	}
	restock := func(units allocator.Quantity) func() {
		return func() {
			keys++
			do(&allocator.Restock{Key: allocator.Key{byte(keys)}, SKU: "mug", Quantity: units})
		}
	}
	do(&allocator.PutSKU{SKU: "mug", HasOnHand: true, OnHand: 10, Policy: allocator.Policy{LowAt: 3, MaxTTL: allocator.MaxTTL}})
	for _, step := range []struct {
		name string
		do   func()
		want string
	}{
		{"eight are reserved", func() { hold(8) }, ""},
		{"they are released", func() { do(&allocator.Cancel{ID: allocator.ReservationID{Seq: 1}}) }, ""},
		{"six are sold", sell(6), ""},
		{"one more", sell(1), "low 3"},
		{"one more", sell(1), ""},
		{"the last are reserved", func() { hold(2) }, ""},
		{"and released", func() { do(&allocator.Cancel{ID: allocator.ReservationID{Seq: 5}}) }, ""},
		{"the last are sold", sell(2), "sold out 0"},
		{"one is returned", func() {
			do(&allocator.Return{ID: allocator.ReservationID{Seq: 6}, Key: allocator.Key{100}, Lines: []allocator.Line{{SKU: "mug", Quantity: 1}}})
		}, ""},
		{"and sold again", sell(1), ""},
		{"two come in", restock(2), "back 2"},
		{"more come in", restock(8), ""},
		{"all are sold at once", sell(10), "low 0, sold out 0"},
		{"more may be backordered", func() {
			s.begin(s.LogTime() + 60_000)
			do(&allocator.PutSKU{SKU: "mug", Policy: allocator.Policy{BackorderLimit: 4, MaxTTL: allocator.MaxTTL}})
		}, "back 4"},
		{"all are sold, with no low threshold", sell(4), "sold out 0"},
	} {
		s.begin(s.LogTime() + 1)
		step.do()
		for range 2 {
			s.begin(s.LogTime() + 1)
			turned, _ := s.StockAlertCandidates(0, 10, 10, s.LogTime())
			for _, l := range turned {
				do(&allocator.ReportStockLevel{SKU: l.SKU, Unsold: l.Quantity})
			}
			for e, err := range allocator.DecodeEvents(s.EncodedEventsOfBatch()) {
				if err != nil {
					t.Fatal(err)
				}
				name := map[allocator.EventKind]string{allocator.EventSKULow: "low", allocator.EventSKUSoldOut: "sold out", allocator.EventSKUBackInStock: "back"}[e.Kind]
				alerts = append(alerts, fmt.Sprint(name, " ", e.Units))
			}
			s.State = restoreView(t, s.Freeze())
		}
		if got := strings.Join(alerts, ", "); got != step.want {
			t.Errorf("%s: got the alerts %q, want %q", step.name, got, step.want)
		}
		alerts = nil
	}
}

// TestStockAlertsAfterUpgrade enables stock alerts while a SKU is sold out at its anchor but has units in another
// shard. The transfer of those units must cause no alert, but their sale must.
func TestStockAlertsAfterUpgrade(t *testing.T) {
	cfg := ledger.Config{Shards: 2, Shard: allocator.AnchorShard("mug", 2)}
	s := fixtureOf(t, ledgertest.NewInFormat(t, cfg, format.OldestReleased))
	var alerts []allocator.EventKind
	do := func(c allocator.Command) (r allocator.Result) {
		t.Helper()
		s.begin(s.LogTime() + 1)
		r = s.mustApply(c)
		for e, err := range allocator.DecodeEvents(s.EncodedEventsOfBatch()) {
			if err != nil {
				t.Fatal(err)
			}
			if e.Kind >= allocator.EventSKULow && e.Kind <= allocator.EventSKUBackInStock {
				alerts = append(alerts, e.Kind)
			}
		}
		return r
	}
	policy := allocator.Policy{Version: 1, MaxTTL: allocator.MaxTTL}
	other := 1 - s.Config().Shard
	do(&allocator.PutSKU{SKU: "mug", HasOnHand: true, OnHand: 1, Policy: policy})
	do(&allocator.TransferOut{SKU: "mug", To: other, Quantity: 1})
	do(&allocator.SetReturnWindow{Window: allocator.MaxReturnWindow})
	do(&allocator.TransferIn{From: other, FirstSeq: 1, Messages: []allocator.Message{{Kind: allocator.MessageUnits, SKU: "mug", Quantity: 1, Policy: policy}}})
	do(&allocator.ReportStockLevel{SKU: "mug", Unsold: 1})
	if len(alerts) > 0 {
		t.Errorf("got the alerts %v after a transfer, want none", alerts)
	}
	do(&allocator.Confirm{ID: do(&allocator.Reserve{Key: allocator.Key{1}, Lines: []allocator.Line{{SKU: "mug", Quantity: 1}}}).Reservation.ID})
	do(&allocator.ReportStockLevel{SKU: "mug"})
	if len(alerts) != 1 || alerts[0] != allocator.EventSKUSoldOut {
		t.Errorf("got the alerts %v after the last unit was sold, want one sold-out alert", alerts)
	}
}
