package allocator

import (
	"bytes"
	"reflect"
	"slices"
	"testing"
)

func TestEveryEventKindIsClassified(t *testing.T) {
	for kind := EventReserved; kind < eventKindCount; kind++ {
		if kind.class() == 0 {
			t.Errorf("event kind %d is missing from eventClasses; decide whether it changes the stock on hand", kind)
		}
	}
}

// entryWithChanges returns the encoded events of a log entry with one reservation, and the entry's unit changes.
func entryWithChanges() ([]byte, []UnitChange) {
	r := Reservation{ID: ReservationID{Seq: 1}, Status: StatusReserved, BuyerID: "ann", Lines: []Line{{"hat", 1}}}
	changes := []UnitChange{
		{SKU: []byte("hat"), At: 9, Reserved: 1},
		{SKU: []byte("ann"), At: 9, Reserved: 1, Sold: 2, Released: 3, Returned: 4, RemovedFromCommitted: 5, WaitlistSetAsideDelta: -6, OnHandDelta: -MaxOnHand},
		{SKU: []byte("mug"), At: 9, Reserved: 1, Marks: MarkChecked | MarkEmptied, PolicyDelta: -7},
	}
	event := AppendReservationEvent(nil, EventReserved, Result{At: 9, Reservation: r}.AppendTo(nil))
	return AppendUnitChanges(event, 9, changes), changes
}

func TestUnitChangesSurviveEncodingAndErasure(t *testing.T) {
	events, want := entryWithChanges()
	erased := AppendEventsWithoutBuyers(nil, events, func([]byte) bool { return true })
	for _, encoded := range [][]byte{events, erased} {
		if got := slices.Collect(UnitChanges(encoded)); !reflect.DeepEqual(got, want) {
			t.Errorf("decoded %+v, want %+v", got, want)
		}
	}
	for e, err := range DecodeEvents(erased) {
		if err != nil || e.Kind != EventReserved || e.Reservation.BuyerID != "" {
			t.Errorf("decoded %+v and error %v, want only the reservation without its buyer", e, err)
		}
	}
}

func TestZeroUnitChangesAreOmitted(t *testing.T) {
	if got := AppendUnitChanges([]byte("events"), 9, []UnitChange{{SKU: []byte("hat")}}); !bytes.Equal(got, []byte("events")) {
		t.Errorf("got %q, want the events alone", got)
	}
}

// TestUnitChangesFollowTheEvents checks that the record does not shift the positions of the events.
func TestUnitChangesFollowTheEvents(t *testing.T) {
	events, _ := entryWithChanges()
	var kinds []EventKind
	for kind, body := range eachEvent(events) {
		var e Event
		if err := e.decode(kind, body); err != nil {
			t.Fatal(err)
		}
		kinds = append(kinds, e.Kind)
	}
	if want := []EventKind{EventReserved, 0}; !slices.Equal(kinds, want) {
		t.Errorf("decoded the kinds %v, want %v", kinds, want)
	}
}

func FuzzUnitChanges(f *testing.F) {
	events, _ := entryWithChanges()
	f.Add(events)
	f.Fuzz(func(_ *testing.T, b []byte) {
		for range UnitChanges(b) { // It must end, and must not panic.
		}
	})
}

func BenchmarkUnitChanges(b *testing.B) {
	events, _ := entryWithChanges()
	b.ReportAllocs()
	for b.Loop() {
		for range UnitChanges(events) {
		}
	}
}
