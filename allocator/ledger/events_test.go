package ledger_test

import (
	"bytes"
	"errors"
	"maps"
	"reflect"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// eventTables is the copy of the state that a consumer builds from events alone.
type eventTables struct {
	reservations map[allocator.ReservationID]allocator.Reservation
	skus         map[allocator.SKU]allocator.SKUSummary
	kinds        map[allocator.EventKind]int
}

func newEventTables() *eventTables {
	return &eventTables{map[allocator.ReservationID]allocator.Reservation{}, map[allocator.SKU]allocator.SKUSummary{}, map[allocator.EventKind]int{}}
}

func (f *eventTables) applyEvents(t *testing.T, events []byte) {
	t.Helper()
	for e, err := range allocator.DecodeEvents(events) {
		if err != nil {
			t.Fatal(err)
		}
		f.kinds[e.Kind]++
		switch {
		case e.Kind == allocator.EventSKUDeleted:
			delete(f.skus, e.SKU.SKU)
		case e.Kind == allocator.EventShippedByTime:
		case e.Kind.HasSKUState():
			f.skus[e.SKU.SKU] = e.SKU
		case e.Kind == allocator.EventBuyerErased:
			for id, r := range f.reservations {
				if r.BuyerID == e.Reservation.BuyerID {
					r.BuyerID = ""
					f.reservations[id] = r
				}
			}
		case e.Kind != allocator.EventReturnedAfterPurge && e.Kind != allocator.EventShippedAfterPurge:
			f.reservations[e.Reservation.ID] = e.Reservation
		case e.Reservation.Created != 0 || len(e.Reservation.Lines) == 0:
			t.Errorf("the event of a purged sale contains %+v, want lines and no creation time", e.Reservation)
		}
	}
}

// TestEventsTellEverything checks that tables built from the events alone equal the final state, and that all
// replicas emit the same events. It generates logs until they have contained every kind of event.
func TestEventsTellEverything(t *testing.T) {
	const maxLogs = 50
	testedElsewhere := []allocator.EventKind{
		allocator.EventReservationSnapshot, allocator.EventSKUSnapshot, allocator.EventReturnedAfterPurge, allocator.EventShippedAfterPurge,
		allocator.EventSKULow, allocator.EventSKUSoldOut, allocator.EventSKUBackInStock,
	}
	var missing []allocator.EventKind
	for kind := allocator.EventReserved; kind <= allocator.EventBuyerErased; kind++ {
		if !slices.Contains(testedElsewhere, kind) {
			missing = append(missing, kind)
		}
	}
	for seed := uint64(0); seed < maxLogs && len(missing) > 0; seed++ {
		counts := checkEventsOfLog(t, generateLog(t, seed, replayLength()))
		missing = slices.DeleteFunc(missing, func(kind allocator.EventKind) bool { return counts[kind] > 0 })
	}
	if len(missing) > 0 {
		t.Errorf("%d logs have no events of the kinds %v, want at least one of each", maxLogs, missing)
	}
}

// checkEventsOfLog compares the tables that the events of a log build with the final state. It returns the number of
// events of each kind.
func checkEventsOfLog(t *testing.T, log []logEntry) map[allocator.EventKind]int {
	consumer, now := newEventTables(), newEventTables()
	state, again := newReplayState(t), newReplayState(t)
	for i, b := range log {
		for _, s := range []*ledger.State{state, again} {
			begin(t, s, b.timestamp)
			for _, cmd := range b.cmds {
				if _, err := s.Apply(cmd, nil); err != nil {
					t.Fatal(err)
				}
			}
		}
		if !bytes.Equal(state.EncodedEventsOfBatch(), again.EncodedEventsOfBatch()) {
			t.Fatalf("the replicas emitted different events for batch %d, want equal events", i)
		}
		consumer.applyEvents(t, state.EncodedEventsOfBatch())
		if i%10 == 0 {
			again = restoreView(t, again.Freeze())
		}
	}
	for events := range state.Freeze().CurrentStateEvents("") {
		now.applyEvents(t, events)
	}
	checkSnapshotsOfSingleSKUs(t, state.Freeze())
	if len(now.reservations) == 0 || len(now.skus) == 0 {
		t.Fatal("the log leaves no reservations or no SKUs, want some of both")
	}
	for id, r := range now.reservations {
		fromEvents := consumer.reservations[id]
		fromEvents.Shipped, r.Shipped = nil, nil // A shipment by cutoff time emits only an event for the SKU.
		fromEvents.OmitUnshipped()
		r.OmitUnshipped()
		if !reflect.DeepEqual(r, fromEvents) {
			t.Errorf("reservation built from events:\n got %+v\nwant %+v", fromEvents, r)
		}
	}
	if !reflect.DeepEqual(now.skus, consumer.skus) {
		t.Errorf("SKUs built from events:\n got %+v\nwant %+v", consumer.skus, now.skus)
	}
	return consumer.kinds
}

func TestDecodeEventsRejectsTruncation(t *testing.T) {
	s := newReplayState(t)
	begin(t, s, 5000)
	for _, b := range generateLog(t, 3, 10) {
		begin(t, s, b.timestamp)
		for _, cmd := range b.cmds {
			if _, err := s.Apply(cmd, nil); err != nil {
				t.Fatal(err)
			}
		}
		events := bytes.Clone(s.EncodedEventsOfBatch())
		if len(events) == 0 {
			continue
		}
		var last error
		for _, err := range allocator.DecodeEvents(events[:len(events)-1]) {
			last = err
		}
		if !errors.Is(last, allocator.ErrMalformedEvent) {
			t.Errorf("decoding truncated events returned %v, want %v", last, allocator.ErrMalformedEvent)
		}
	}
}

func restoreView(t *testing.T, v *ledger.View) *ledger.State {
	t.Helper()
	s, err := ledger.Restore(bytes.NewReader(snapshotBytes(t, v)))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestEventOfReturnAfterPurge checks that the event of a return contains the returned lines if the sale's record
// has been purged.
func TestEventOfReturnAfterPurge(t *testing.T) {
	s := newFixtureWithConfig(t, replayConfig)
	do := s.mustApply
	sku := allocator.SKU("mug")
	for allocator.AnchorShard(sku, replayShards) != replayConfig.Shard {
		sku += "s"
	}
	do(&allocator.PutSKU{SKU: sku, HasOnHand: true, OnHand: 1000})
	lines := []allocator.Line{{SKU: sku, Quantity: 2}}
	var sold allocator.ReservationID
	for i := range 256 { // Fill one page of records.
		sold = do(&allocator.Reserve{Key: allocator.Key{1, byte(i)}, Lines: lines}).Reservation.ID
		do(&allocator.Confirm{ID: sold})
	}
	s.begin(s.LogTime() + replayConfig.Retention + 1)
	do(&allocator.Return{Key: allocator.Key{2}, ID: sold, Lines: lines, AllowPurged: true})
	for e, err := range allocator.DecodeEvents(s.EncodedEventsOfBatch()) {
		if err != nil || e.Kind != allocator.EventReturnedAfterPurge || e.Reservation.ID != sold || !reflect.DeepEqual(e.Reservation.Lines, lines) {
			t.Errorf("got the event %+v and the error %v, want a late return with the returned lines", e, err)
		}
	}
}

// checkSnapshotsOfSingleSKUs checks that the snapshot of each SKU has exactly those events of the whole snapshot that
// involve the SKU, with the same numbers.
func checkSnapshotsOfSingleSKUs(t *testing.T, view *ledger.View) {
	snapshotOf := func(sku allocator.SKU) map[uint32]allocator.Event {
		byNumber := make(map[uint32]allocator.Event)
		for encoded, number := range view.CurrentStateEvents(sku) {
			for e, err := range allocator.DecodeEvents(bytes.Clone(encoded)) {
				if err != nil {
					t.Fatal(err)
				}
				byNumber[number] = e
				number++
			}
		}
		return byNumber
	}
	whole := snapshotOf("")
	for _, skuEvent := range whole {
		if skuEvent.Kind != allocator.EventSKUSnapshot {
			continue
		}
		sku := skuEvent.SKU.SKU
		want := maps.Clone(whole)
		maps.DeleteFunc(want, func(_ uint32, e allocator.Event) bool {
			return e.SKU.SKU != sku && !slices.ContainsFunc(e.Reservation.Lines, func(l allocator.Line) bool { return l.SKU == sku })
		})
		if got := snapshotOf(sku); !reflect.DeepEqual(got, want) {
			t.Errorf("the snapshot of %s:\n got %+v\nwant %+v", sku, got, want)
		}
	}
}
