package simtime_test

import (
	"testing"
	"testing/synctest"
	"time"

	"stockade/internal/testutil/simtime"
)

func TestTimeoutIsLongOnlyInRealTime(t *testing.T) {
	if got := simtime.Timeout(time.Second); got != simtime.LongTimeout {
		t.Errorf("Timeout returned %v in real time, want %v", got, simtime.LongTimeout)
	}
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(365 * 24 * time.Hour)
		if got := simtime.Timeout(time.Second); got != time.Second {
			t.Errorf("Timeout returned %v in virtual time, want 1s", got)
		}
	})
}
