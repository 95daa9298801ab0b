package events

import (
	"errors"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/tests/harness/ledgertest"
)

// encodeEvents returns n encoded events for the entry at an index. The quantity of each event, index*100 + number,
// identifies it.
func encodeEvents(t *testing.T, index uint64, n int) []byte {
	t.Helper()
	s := ledgertest.New(t, ledger.Config{Shards: 1})
	if err := s.BeginBatch(1000); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		quantity := allocator.Quantity(int(index)*100 + i)
		command := allocator.Command(&allocator.Restock{SKU: "mug", Quantity: quantity})
		if i == 0 {
			command = &allocator.PutSKU{SKU: "mug", HasOnHand: true, OnHand: quantity}
		}
		if _, err := s.Apply(command.AppendTo(nil), nil); err != nil {
			t.Fatal(err)
		}
	}
	return s.EncodedEventsOfBatch()
}

// readAll reads all events from a position on. It returns their quantities and the end position.
func readAll(t *testing.T, l *Log, at Position) (seen []int, end Position) {
	t.Helper()
	for {
		entries, next, err := l.EntriesFrom(at)
		if err != nil {
			t.Fatal(err)
		}
		for e, err := range Decode(entries, at) {
			if err != nil {
				t.Fatal(err)
			}
			if want := int(e.Position.Index)*100 + int(e.Position.NumberInEntry); int(e.Units) != want {
				t.Errorf("the event at %v has quantity %d, want %d", e.Position, e.Units, want)
			}
			seen = append(seen, int(e.Units))
		}
		if next == at {
			return seen, at
		}
		at = next
	}
}

func TestReadersResumeFromAnyPosition(t *testing.T) {
	l := NewLog(0)
	var all []int
	_, start, _ := l.EntriesFrom(EndOfLog)
	for index := uint64(1); index <= 50; index++ {
		n := int(index % 4) // Some entries have no events, and must still advance the position.
		for i := range n {
			all = append(all, int(index)*100+i)
		}
		l.Add(index, encodeEvents(t, index, n))
	}
	seen, end := readAll(t, l, start)
	if !slices.Equal(seen, all) || end != (Position{Index: 51}) {
		t.Fatalf("read %v up to %v,\nwant %v up to index 51", seen, end, all)
	}
	for i, e := range all {
		from := Position{uint64(e / 100), uint32(e % 100)}
		if rest, _ := readAll(t, l, from); !slices.Equal(rest, all[i:]) {
			t.Errorf("reading from %v returned %v, want %v", from, rest, all[i:])
		}
	}
	if l.HasReached(Position{Index: 52}) || !l.HasReached(end) || !l.HasReached(EndOfLog) {
		t.Error("HasReached is wrong, want false for index 52 and true for the end of the log")
	}
}

func TestOldEventsAreEvicted(t *testing.T) {
	l := NewLog(2 * chunkSize)
	last := uint64(0)
	for len(l.chunks) < 2 || l.firstIndex == 1 {
		last++
		l.Add(last, encodeEvents(t, last, 99))
	}
	if _, _, err := l.EntriesFrom(Position{Index: l.firstIndex - 1}); !errors.Is(err, ErrNotRetained) {
		t.Errorf("reading before the first retained entry returned %v, want ErrNotRetained", err)
	}
	if seen, _ := readAll(t, l, Position{Index: l.firstIndex}); seen[0] != int(l.firstIndex)*100 || seen[len(seen)-1] != int(last)*100+98 {
		t.Errorf("read the events %d to %d, want all events of the entries %d to %d", seen[0], seen[len(seen)-1], l.firstIndex, last)
	}
	l.Reset(last + 10)
	if _, _, err := l.EntriesFrom(Position{Index: last + 1}); !errors.Is(err, ErrNotRetained) {
		t.Errorf("reading an old position after Reset returned %v, want ErrNotRetained", err)
	}
	if _, next, err := l.EntriesFrom(EndOfLog); err != nil || next.Index != last+10 {
		t.Errorf("the end of the log is %v with error %v, want index %d", next, err, last+10)
	}
}

// TestErasedBuyer checks that, after an erasure, only the erasure event still contains the buyer ID.
func TestErasedBuyer(t *testing.T) {
	s := ledgertest.New(t, ledger.Config{Shards: 1})
	ann, l := allocator.BuyerHash{1}, NewLog(0)
	id := allocator.ReservationID{Seq: 1}
	for i, c := range []allocator.Command{
		&allocator.PutSKU{SKU: "mug", HasOnHand: true, OnHand: 9, Policy: allocator.Policy{MaxTTL: 1000, DefaultTTL: 1000}},
		&allocator.Reserve{Key: allocator.Key{1}, Buyer: ann, BuyerID: "ann", Lines: []allocator.Line{{SKU: "mug", Quantity: 2}}},
		&allocator.Confirm{ID: id},
		&allocator.EraseBuyer{Buyer: ann, BuyerID: "ann"},
	} {
		if err := s.BeginBatch(1000); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Apply(c.AppendTo(nil), nil); err != nil {
			t.Fatal(err)
		}
		l.Add(uint64(i+1), s.EncodedEventsOfBatch())
	}
	entries, _, err := l.EntriesFrom(Position{Index: 1})
	if err != nil {
		t.Fatal(err)
	}
	var seen []Event
	for e, err := range Decode(entries, Position{}) {
		if err != nil {
			t.Fatal(err)
		}
		seen = append(seen, e)
		if (e.Reservation.BuyerID != "") != (e.Kind == allocator.EventBuyerErased) || e.Position.Index != uint64(len(seen)) {
			t.Errorf("got event %+v, want index %d and a buyer ID only in the erasure event", e, len(seen))
		}
	}
	if len(seen) != 4 || seen[2].Reservation.Lines[0].Quantity != 2 {
		t.Errorf("read %+v, want 4 events with 2 units in the confirmation", seen)
	}
}

// TestShortPageEndsWithNewestEvent reads across the boundaries of chunks. A reader pauses after a short page, so the
// page must not stop at such a boundary.
func TestShortPageEndsWithNewestEvent(t *testing.T) {
	log := NewLog(16 * chunkSize)
	content := encodeEvents(t, 1, 10)
	for index := uint64(1); len(log.chunks) < 3; index++ {
		log.Add(index, content)
		page, next, err := log.EntriesFrom(Position{Index: max(1, index-1)})
		if err != nil || next.Index != index+1 {
			t.Fatalf("expected a page of %d bytes to end after entry %d, got %v and %v", len(page), index, next, err)
		}
	}
}

// TestLogIsBoundedByBytes adds entries that are each larger than an ordinary chunk, as large carts produce them.
func TestLogIsBoundedByBytes(t *testing.T) {
	const size = 16 * chunkSize
	log := NewLog(size)
	large := allocator.AppendReservationEvent(nil, allocator.EventReserved, make([]byte, 3*chunkSize))
	for index := range uint64(20) {
		log.Add(index+1, large)
	}
	retained := 0
	for _, c := range log.chunks {
		retained += cap(c.entries)
	}
	if retained > size || retained < size-len(large)-entryHeaderLen {
		t.Errorf("the log retains %d bytes, want as many entries as fit %d bytes", retained, size)
	}
}
