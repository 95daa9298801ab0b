package deadlines

import (
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"stockade/internal/testutil/simtime"
)

// TestEachEntryExpiresOnce adds entries with unordered deadlines, and checks when they expire.
func TestEachEntryExpiresOnce(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		start := time.Now()
		var mu sync.Mutex // guards p, as its owner's would
		var p *Set[int]
		out := make(chan []int, 100)
		p = New[int](func() {
			mu.Lock()
			defer mu.Unlock()
			out <- p.TakeOverdue(time.Now())
		})
		mu.Lock()
		var lastID uint64
		for _, ms := range []int{50, 10, 2000, 11, 30} {
			lastID = p.Add(start.Add(time.Duration(ms)*time.Millisecond), ms)
		}
		if v, ok := p.Take(lastID); !ok || v != 30 {
			t.Errorf("Take returned %v, %v, want 30, true", v, ok)
		}
		if _, ok := p.Take(lastID); ok {
			t.Error("an entry was taken twice")
		}
		mu.Unlock()
		var got []int
		for len(got) < 4 {
			due := <-out
			now := int(time.Since(start) / time.Millisecond)
			for _, ms := range due {
				if now < ms || now > ms+2*int(MinSweepInterval/time.Millisecond) {
					t.Errorf("the entry due at %d ms expired at %d ms, want within two sweep intervals", ms, now)
				}
			}
			got = append(got, due...)
		}
		slices.Sort(got)
		if want := []int{10, 11, 50, 2000}; !slices.Equal(got, want) {
			t.Errorf("the expired entries are %v, want %v", got, want)
		}
	})
}

// TestStaleAndUnknownIDsTakeNothing checks that a late or corrupt response cannot end the call that has reused a slot.
func TestStaleAndUnknownIDsTakeNothing(t *testing.T) {
	s := New[int](func() {})
	defer s.TakeAll()
	deadline := time.Now().Add(time.Hour)
	invalidIDs := []uint64{0, 2, slotReuseIncrement, math.MaxUint64}
	for value := range 3 {
		id := s.Add(deadline, value)
		for _, invalid := range invalidIDs {
			if v, ok := s.Take(invalid); ok {
				t.Fatalf("Take(%#x) returned the entry %d, whose ID is %#x", invalid, v, id)
			}
		}
		if v, ok := s.Take(id); !ok || v != value {
			t.Fatalf("Take returned %v, %v, want %d, true", v, ok, value)
		}
		invalidIDs = append(invalidIDs, id)
	}
	if s.Len() != 0 || len(s.slots) != 1 {
		t.Errorf("the set has %d entries in %d slots, want 0 in 1", s.Len(), len(s.slots))
	}
}

func TestClearStopsTheTimer(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		fired := false
		p := New[int](func() { fired = true })
		p.Add(time.Now().Add(time.Second), 7)
		if got := p.TakeAll(); !slices.Equal(got, []int{7}) {
			t.Errorf("Clear returned %v, want [7]", got)
		}
		<-time.After(time.Minute)
		synctest.Wait()
		if fired {
			t.Error("the timer fired after clear")
		}
	})
}
