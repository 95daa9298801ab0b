package deadlines

import (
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
		for i, ms := range []int{50, 10, 2000, 11, 30} {
			p.Add(uint64(i), start.Add(time.Duration(ms)*time.Millisecond), ms)
		}
		if v, ok := p.Take(4); !ok || v != 30 {
			t.Errorf("Take returned %v, %v, want 30, true", v, ok)
		}
		if _, ok := p.Take(4); ok {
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

func TestClearStopsTheTimer(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		fired := false
		p := New[int](func() { fired = true })
		p.Add(1, time.Now().Add(time.Second), 7)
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
