package server

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// closableLeader is node b as the leader of shard 0, which a restore may have closed.
type closableLeader struct {
	shardrpc.Node
	isClosed atomic.Bool
}

func (n *closableLeader) Status(context.Context) (shardrpc.Status, error) {
	isClosed := n.isClosed.Load()
	return shardrpc.Status{Shards: []shardrpc.ShardStatus{{Leader: "b", IsReadyLeader: !isClosed, Restoring: isClosed}}}, nil
}

func TestIdleRouterIsNotReadyDuringRestore(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 1})
		defer directory.Close()
		leader := new(closableLeader)
		directory.SetMember("b", leader)
		h := &health{shardCount: 1, config: hostedBy("b"), directory: directory}
		time.Sleep(time.Second)
		if got := h.Ready(t.Context(), false); !got.Ready {
			t.Fatalf("before the restore, Ready returned %+v, want a ready router", got)
		}
		leader.isClosed.Store(true)
		for range 7 { // A load balancer probes the router.
			h.Ready(t.Context(), false)
			time.Sleep(time.Second)
		}
		if got := h.Ready(t.Context(), false); got.Ready || got.Shards[0].Missing != restoringReason {
			t.Errorf("during the restore, Ready returned %+v, want the reason %q", got, restoringReason)
		}
		leader.isClosed.Store(false)
		if got := h.Ready(t.Context(), false); !got.Ready {
			t.Errorf("after the restore, Ready returned %+v, want a ready router", got)
		}
	})
}
