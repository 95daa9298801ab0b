package shard

import (
	"testing"
	"time"
)

// TestBusyProcessIsNoLongLink checks that a long round trip is reported only if no recent request was faster.
func TestBusyProcessIsNoLongLink(t *testing.T) {
	const fast, slow = time.Millisecond, 40 * time.Millisecond
	var r roundTrips
	for _, step := range []struct {
		name            string
		roundTrip, want time.Duration
		lasts           time.Duration
	}{
		{"a busy start", slow, 0, 30 * time.Second},
		{"one quiet moment", fast, fast, peerPollInterval},
		{"a busy sale", slow, fast, 2 * time.Minute},
		{"a lasting delay", slow, slow, time.Minute},
	} {
		for range step.lasts / peerPollInterval {
			r.record("peer", step.roundTrip)
		}
		if got := r.shortest()["peer"].Duration(); got != step.want {
			t.Errorf("after %s, the round trip is %v, want %v", step.name, got, step.want)
		}
	}
}
