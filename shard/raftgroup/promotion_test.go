package raftgroup

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-metrics"

	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/placement"
)

// TestPromotionCommitsAfterEarlyAck lets the new voter acknowledge its promotion before the leader counts it as a voter. The
// group is idle, and needs that acknowledgment for its quorum.
func TestPromotionCommitsAfterEarlyAck(t *testing.T) {
	dispatches := watchDispatches(t)
	simtime.Test(t, func(t *testing.T) {
		all := startReplicas(t, "a", "b", "c", "d")
		leader, _ := waitForLeader(t, all)
		followers := slices.DeleteFunc(slices.Clone(all), func(r *testReplica) bool { return r == leader })
		lost, late, added := followers[0], followers[1], followers[2]
		must(t, leader.ChangeMembership(t.Context(), placement.Demote, added.name()))
		lost.isolate(true)
		late.isolate(true)
		waitForEarlyAck := func() {
			time.Sleep(time.Millisecond)
			late.isolate(false)
		}
		dispatches.afterNext.Store(&waitForEarlyAck)

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		must(t, leader.ChangeMembership(ctx, placement.Promote, added.name()))
		if dispatches.afterNext.Load() != nil {
			t.Error("Raft reported no dispatch, so the acknowledgment was not early")
		}
	})
}

// dispatchSink receives Raft's metrics. A leader reports the duration of a dispatch on its main goroutine, right after it has
// handed an entry to its followers.
type dispatchSink struct {
	metrics.BlackholeSink
	afterNext atomic.Pointer[func()]
}

func (s *dispatchSink) AddSampleWithLabels(key []string, _ float32, _ []metrics.Label) {
	if !slices.Contains(key, "dispatchLog") {
		return
	}
	if f := s.afterNext.Swap(nil); f != nil {
		(*f)()
	}
}

// watchDispatches installs a dispatchSink until the test ends.
func watchDispatches(t *testing.T) *dispatchSink {
	sink := new(dispatchSink)
	_, err := metrics.NewGlobal(&metrics.Config{FilterDefault: true, TimerGranularity: time.Millisecond}, sink)
	must(t, err)
	t.Cleanup(metrics.Shutdown)
	return sink
}
