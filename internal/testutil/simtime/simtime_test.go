package simtime_test

import (
	"runtime"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

func TestBubbleRestoresGOMAXPROCS(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	simtime.Test(t, func(*testing.T) {})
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
