package shard

import (
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
)

// TestReplicaAwaitsEvents checks that a replica holds a request until it has an event, but not longer than MaxEventWait.
func TestReplicaAwaitsEvents(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 1, 1, nil)
		c.startAll()
		defer c.stopAll()
		n := c.waitForLeader(0)
		end, err := n.Dispatcher().ReadEvents(t.Context(), shardrpc.EventsRequest{From: events.EndOfLog}, nil)
		must(t, err)
		expectRead := func(wantsEvents bool) {
			start := time.Now()
			hasEvents := false
			_, err := n.Dispatcher().ReadEvents(t.Context(), shardrpc.EventsRequest{From: end, AwaitsEvents: true}, func([]byte) error {
				hasEvents = true
				return nil
			})
			waited := time.Since(start)
			if err != nil || hasEvents != wantsEvents || (waited < shardrpc.MaxEventWait) != wantsEvents {
				t.Errorf("the read took %v (events: %v, error %v), want events and a short wait: %v", waited, hasEvents, err, wantsEvents)
			}
		}
		expectRead(false)
		done := make(chan struct{})
		go func() {
			defer close(done)
			expectRead(true)
		}()
		time.Sleep(shardrpc.MaxEventWait / 10)
		c.createSKU(n, 0, "shoe")
		<-done
		expectRead(true)
	})
}
