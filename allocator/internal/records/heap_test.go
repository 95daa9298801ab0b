package records

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"stockade/allocator"
)

func TestHeapOrder(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 4))
	var h pageHeap
	want := map[uint32]pageDeadline{}
	for range 4_000 {
		slot := uint32(rnd.IntN(200))
		if rnd.IntN(4) == 0 {
			h.remove(slot)
			delete(want, slot)
		} else {
			e := pageDeadline{at: allocator.Millis(rnd.IntN(50)), pageNumber: uint64(slot) ^ 0x55, slot: slot}
			h.set(e)
			want[slot] = e
		}
		if err := h.check(); err != nil {
			t.Fatal(err)
		}
		checkTop(t, &h, want)
	}
}

func TestHeapEntrySize(t *testing.T) {
	if size := reflect.TypeFor[pageDeadline]().Size(); size != 24 {
		t.Errorf("a heap entry has %d bytes, want 24; update Table.MemoryBytes if the size changes", size)
	}
}

func checkTop(t *testing.T, h *pageHeap, want map[uint32]pageDeadline) {
	t.Helper()
	top := h.top()
	if (top == nil) != (len(want) == 0) || len(h.entries) != len(want) {
		t.Fatalf("the heap has top %v and %d entries, want %d entries", top, len(h.entries), len(want))
	}
	for slot, e := range want {
		if got := h.entryFor(slot); got == nil || *got != e {
			t.Fatalf("the entry for slot %d is %v, want %v", slot, got, e)
		}
		if e.before(top) {
			t.Fatalf("entry %v is earlier than the top entry %v", e, *top)
		}
	}
}
