package ledger

import (
	"slices"
	"testing"

	"stockade/allocator"
)

// TestUnitChanges holds what UnitChanges reads against the whole events.
func TestUnitChanges(t *testing.T) {
	s, err := New(Config{Shards: 1})
	if err != nil {
		t.Fatal(err)
	}
	apply := func(at allocator.Millis, commands ...allocator.Command) (all []byte) {
		if err := s.Begin(at); err != nil {
			t.Fatal(err)
		}
		for _, c := range commands {
			if _, err := s.Apply(c.AppendTo(nil), nil); err != nil {
				t.Fatal(err)
			}
		}
		return slices.Clone(s.Events())
	}
	events := apply(1000, &allocator.PutSKU{SKU: "hat", HasOnHand: true, OnHand: 9}, &allocator.PutSKU{SKU: "mug", HasOnHand: true, OnHand: 9})
	events = append(events, apply(2000, &allocator.Reserve{Key: allocator.Key{1}, TTL: 1000, BuyerID: "ann", Reference: "4711", Lines: []allocator.Line{{SKU: "hat", Quantity: 2}, {SKU: "mug", Quantity: 3}}})...)
	events = append(events, apply(9000)...)
	var got, want []allocator.UnitChange
	var id allocator.ReservationID
	for m := range allocator.UnitChanges(events) {
		got = append(got, m)
	}
	for e, err := range allocator.DecodeEvents(events) {
		if err != nil {
			t.Fatal(err)
		}
		id = e.Reservation.ID
		for _, l := range e.Reservation.Lines {
			want = append(want, allocator.UnitChange{Kind: e.Kind, At: e.At, SKU: []byte(l.SKU), Quantity: l.Quantity})
		}
	}
	if len(want) != 4 || !slices.EqualFunc(got, want, func(a, b allocator.UnitChange) bool {
		return a.Kind == b.Kind && a.At == b.At && string(a.SKU) == string(b.SKU) && a.Quantity == b.Quantity
	}) {
		t.Errorf("%v, not %v", got, want)
	}
	for m := range allocator.UnitChanges(apply(9500, &allocator.BeginFacts{}, &allocator.Cancel{ID: id})) {
		t.Errorf("units come free again when what has expired is canceled: %v", m)
	}
}
