package simtime_test

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

// TestDueTimers polls due timers from several goroutines. Under the race detector, this crashes the process unless
// GOMAXPROCS is 1.
func TestDueTimers(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	simtime.Test(t, func(t *testing.T) {
		var fired sync.WaitGroup
		for range 8 {
			fired.Go(func() {
				for range 2000 {
					due := time.NewTimer(0)
					select {
					case <-due.C:
					default:
						t.Error("a timer with a zero duration has not fired")
					}
				}
			})
		}
		fired.Wait()
	})
	if after := runtime.GOMAXPROCS(0); after != before {
		t.Errorf("GOMAXPROCS is %d after the bubble, want %d", after, before)
	}
}

func TestTimeoutIsLongOnlyInRealTime(t *testing.T) {
	if got := simtime.Timeout(time.Second); got != simtime.LongTimeout {
		t.Errorf("Timeout returned %v in real time, want %v", got, simtime.LongTimeout)
	}
	simtime.Test(t, func(t *testing.T) {
		time.Sleep(365 * 24 * time.Hour)
		if got := simtime.Timeout(time.Second); got != time.Second {
			t.Errorf("Timeout returned %v in virtual time, want 1s", got)
		}
	})
}
