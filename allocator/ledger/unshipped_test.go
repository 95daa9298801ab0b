package ledger

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"stockade/allocator"
	"stockade/internal/testutil/testseed"
	"stockade/raftfsm/format"
)

// packedLine is a line as a warehouse sees it. Unlike the ledger, the model keeps no totals and no shipment cutoff. It
// moves units between two piles.
type packedLine struct {
	onShelf, withBuyer allocator.Quantity
	soldAt             allocator.Millis
}

type packedOrder struct {
	id    allocator.ReservationID
	lines map[allocator.SKU]*packedLine
}

func (o *packedOrder) unshipped() (lines []allocator.Line) {
	for _, sku := range slices.Sorted(maps.Keys(o.lines)) {
		if units := o.lines[sku].onShelf; units > 0 {
			lines = append(lines, allocator.Line{SKU: sku, Quantity: units})
		}
	}
	return lines
}

// packingRun applies the same random actions to a shard and to the model.
type packingRun struct {
	*testShard
	orders []*packedOrder
}

var packedSKUs = []allocator.SKU{"item-0000", "item-0001", "item-0002"}

func TestUnshippedUnitsMatchModel(t *testing.T) {
	t.Parallel()
	testseed.Check(t, func(rt *rapid.T) {
		r := &packingRun{testShard: newCatalogShard(t, len(packedSKUs), allocator.MaxQuantity, allocator.Policy{})}
		r.sell(rt)
		rt.Repeat(map[string]func(*rapid.T){
			"sell":             r.sell,
			"ship":             r.ship,
			"ship by time":     r.shipByTime,
			"cancel shipment":  r.cancelShipment,
			"return shipped":   r.returnShipped,
			"return unshipped": r.returnUnshipped,
			"exchange":         r.exchange,
			"restart":          func(*rapid.T) { r.restartFromSnapshot() },
			// A receipt rounds its time up to a second, which is longer than the retention period.
			"wait": func(*rapid.T) { r.begin(r.LogTime() + 1000) },
			"":     r.checkReads,
		})
	})
}

func (r *packingRun) sell(t *rapid.T) {
	o := &packedOrder{lines: map[allocator.SKU]*packedLine{}}
	for _, sku := range rapid.SliceOfNDistinct(rapid.SampledFrom(packedSKUs), 1, -1, rapid.ID).Draw(t, "SKUs") {
		o.lines[sku] = &packedLine{onShelf: drawUnits(t, 4), soldAt: r.LogTime()}
	}
	o.id = r.reserveLines(o.unshipped())
	r.orders = append(r.orders, o)
	r.applyAndCheck(t, o, &allocator.Confirm{ID: o.id})
}

func drawUnits(t *rapid.T, most allocator.Quantity) allocator.Quantity {
	return allocator.Quantity(rapid.Int64Range(1, int64(most)).Draw(t, "units"))
}

// takeUnits removes some units from one pile of a random line. It skips the action if all those piles are empty.
func (r *packingRun) takeUnits(t *rapid.T, pile func(*packedLine) *allocator.Quantity) (*packedOrder, allocator.Line) {
	o := r.orders[rapid.IntRange(0, len(r.orders)-1).Draw(t, "order")]
	skus := slices.DeleteFunc(slices.Sorted(maps.Keys(o.lines)), func(sku allocator.SKU) bool { return *pile(o.lines[sku]) == 0 })
	if len(skus) == 0 {
		t.Skip("the order has no such units")
	}
	sku := rapid.SampledFrom(skus).Draw(t, "SKU")
	units := drawUnits(t, *pile(o.lines[sku]))
	*pile(o.lines[sku]) -= units
	return o, allocator.Line{SKU: sku, Quantity: units}
}

func pileOnShelf(l *packedLine) *allocator.Quantity   { return &l.onShelf }
func pileWithBuyer(l *packedLine) *allocator.Quantity { return &l.withBuyer }

func (r *packingRun) ship(t *rapid.T) {
	o, taken := r.takeUnits(t, pileOnShelf)
	o.lines[taken.SKU].withBuyer += taken.Quantity
	r.applyAndCheck(t, o, &allocator.Ship{Key: r.nextKey(), ID: o.id, Lines: []allocator.Line{taken}})
}

func (r *packingRun) shipByTime(t *rapid.T) {
	sku := rapid.SampledFrom(packedSKUs).Draw(t, "SKU")
	before := max(1000, r.LogTime()-1000*allocator.Millis(rapid.IntRange(0, 2).Draw(t, "seconds ago")))
	for _, o := range r.orders {
		if l := o.lines[sku]; l != nil && l.soldAt < before {
			l.withBuyer += l.onShelf
			l.onShelf = 0
		}
	}
	r.mustApply(&allocator.ShipSoldBefore{SKU: sku, Before: before})
}

func (r *packingRun) cancelShipment(t *rapid.T) {
	o, taken := r.takeUnits(t, pileWithBuyer)
	o.lines[taken.SKU].onShelf += taken.Quantity
	o.lines[taken.SKU].soldAt = r.LogTime()
	r.applyAndCheck(t, o, &allocator.CancelShipment{Key: r.nextKey(), ID: o.id, Lines: []allocator.Line{taken}})
}

func (r *packingRun) returnShipped(t *rapid.T) {
	r.returnUnits(t, pileWithBuyer, allocator.FromShipped)
}

func (r *packingRun) returnUnshipped(t *rapid.T) {
	r.returnUnits(t, pileOnShelf, allocator.FromUnshipped)
}

func (r *packingRun) returnUnits(t *rapid.T, pile func(*packedLine) *allocator.Quantity, from allocator.ReturnSource) {
	o, taken := r.takeUnits(t, pile)
	r.applyAndCheck(t, o, &allocator.Return{
		Key: r.nextKey(), ID: o.id, Lines: []allocator.Line{taken},
		AllowPurged: true, From: from, WriteOff: rapid.Bool().Draw(t, "write off"),
	})
}

func (r *packingRun) exchange(t *rapid.T) {
	o, taken := r.takeUnits(t, pileOnShelf)
	others := slices.DeleteFunc(slices.Clone(packedSKUs), func(sku allocator.SKU) bool { return sku == taken.SKU })
	added := allocator.Line{SKU: rapid.SampledFrom(others).Draw(t, "new SKU"), Quantity: drawUnits(t, 3)}
	if o.lines[added.SKU] == nil {
		o.lines[added.SKU] = new(packedLine)
	}
	o.lines[added.SKU].onShelf += added.Quantity
	o.lines[added.SKU].soldAt = r.LogTime()
	r.applyAndCheck(t, o, &allocator.Exchange{
		Key: r.nextKey(), ID: o.id, Lines: []allocator.Line{added}, RemovedLines: []allocator.Line{taken},
	})
}

// applyAndCheck applies a command twice, and compares its result, its event and its replay with the model.
func (r *packingRun) applyAndCheck(t *rapid.T, o *packedOrder, cmd allocator.Command) {
	r.begin(r.LogTime()) // This discards the earlier events.
	expectUnshipped(t, "the result", r.mustApply(cmd).Reservation, o)
	expectUnshipped(t, "the replay", r.mustApply(cmd).Reservation, o)
	events := reservationsInEvents(r.t, r.EncodedEventsOfBatch())
	if len(events) != 1 {
		t.Fatalf("%s emitted %d reservation events, want 1", cmd.Kind().Name(), len(events))
	}
	expectUnshipped(t, "the event", events[0], o)
}

func (r *packingRun) checkReads(t *rapid.T) {
	byID := map[allocator.ReservationID]*packedOrder{}
	for _, o := range r.orders {
		byID[o.id] = o
		got, _ := r.ReservationOrReceipt(o.id)
		expectUnshipped(t, "a read", got, o)
	}
	for _, got := range r.reservationsInEventSnapshot() {
		expectUnshipped(t, "a snapshot event", got, byID[got.ID])
	}
}

func expectUnshipped(t *rapid.T, where string, got allocator.Reservation, o *packedOrder) {
	if want := o.unshipped(); !got.UnshippedKnown || !slices.Equal(got.Unshipped, want) {
		t.Fatalf("%s has the unshipped units %v (known: %t), want %v", where, got.Unshipped, got.UnshippedKnown, want)
	}
}

func reservationsInEvents(t testing.TB, encoded []byte) (all []allocator.Reservation) {
	t.Helper()
	for e, err := range allocator.DecodeEvents(encoded) {
		if err != nil {
			t.Fatal(err)
		}
		if !e.Kind.IsSKUEvent() {
			all = append(all, e.Reservation)
		}
	}
	return all
}

// reservationsInEventSnapshot returns the reservations with a record, and the first page of those with only a receipt.
func (c *testShard) reservationsInEventSnapshot() (all []allocator.Reservation) {
	for encoded := range c.Freeze().CurrentStateEvents("") {
		all = append(all, reservationsInEvents(c.t, encoded)...)
	}
	return append(all, reservationsInEvents(c.t, c.ReceiptEvents(0))...)
}

// TestFormat8EncodesNoUnshippedUnits checks everything that a released node decodes as a result, or includes in its
// state hash. Only reads, which are JSON, have the unshipped units in that format.
func TestFormat8EncodesNoUnshippedUnits(t *testing.T) {
	for _, stored := range []string{"record", "receipt"} {
		c := newTestShardInFormat(t, format.Version8)
		reserve := &allocator.Reserve{Key: c.nextKey(), Lines: []allocator.Line{{SKU: "a", Quantity: 2}}}
		id := c.mustApply(reserve).Reservation.ID
		encoded := []allocator.Reservation{c.mustApply(&allocator.Confirm{ID: id}).Reservation}
		if stored == "receipt" {
			c.begin(c.LogTime() + 1000)
			c.begin(c.LogTime() + 1000)
		}
		if _, hasRecord := c.ReservationFromRecord(id); hasRecord != (stored == "record") {
			t.Fatalf("%s: ReservationFromRecord reports %t", stored, hasRecord)
		}
		ship := &allocator.Ship{Key: c.nextKey(), ID: id, Lines: []allocator.Line{{SKU: "a", Quantity: 1}}}
		original, _ := c.ReservationCreatedByCommand(reserve.AppendTo(nil))
		encoded = append(encoded, original, c.mustApply(ship).Reservation, c.mustApply(reserve).Reservation)
		encoded = append(encoded, reservationsInEvents(t, c.EncodedEventsOfBatch())...)
		encoded = append(encoded, c.reservationsInEventSnapshot()...)
		read, _ := c.ReservationOrReceipt(id)
		expectLines(t, stored+": unshipped in a read", read.Unshipped, ship.Lines)

		c.mustApply(&allocator.RaiseRules{To: allocator.Rules9})
		encoded = append(encoded, c.mustApply(ship).Reservation) // The stored result is from before the upgrade.
		for i, r := range encoded {
			if r.ID != id || r.UnshippedKnown {
				t.Errorf("%s: reservation %d is %+v, want %v with unknown unshipped units", stored, i, r, id)
			}
		}
		expectLines(t, stored+": unshipped after the upgrade", c.mustApply(reserve).Reservation.Unshipped, ship.Lines)
	}
}

// TestConfirmationDecodesLikeFormat8 checks that the unshipped units cost the router no allocation.
func TestConfirmationDecodesLikeFormat8(t *testing.T) {
	allocations := func(v format.Version) float64 {
		c := newTestShardInFormat(t, v)
		encoded := c.mustApply(&allocator.Confirm{ID: c.reserve(10)}).AppendTo(nil)
		var r allocator.Result
		return testing.AllocsPerRun(100, func() { _ = allocator.DecodeResult(encoded, &r) }) // mustApply has decoded it.
	}
	if got, want := allocations(format.Version9), allocations(format.Version8); got != want {
		t.Errorf("decoding a confirmation makes %v allocations, want %v", got, want)
	}
}
