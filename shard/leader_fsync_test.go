package shard

import (
	"context"
	"fmt"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// TestCommitWaitsForLeaderFsync checks that no entry commits before the leader's own fsync, which runs in parallel
// with those of the followers. This must hold even if all followers have acknowledged the entry, and if the leader
// is the only voter.
func TestCommitWaitsForLeaderFsync(t *testing.T) {
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				c := newTestCluster(t, size, 1, nil)
				c.startAll()
				defer c.stopAll()
				leader := c.waitForLeader(0)
				disk := c.disks[string(leader.ID())]
				disk.StallSyncs(true)
				defer disk.StallSyncs(false)
				ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
				defer cancel()
				answer := make(chan shardrpc.Response, 1)
				go func() { answer <- leader.Dispatcher().ProposeAndWait(ctx, 0, putSKU("a", 1).AppendTo(nil)) }()
				for name, n := range c.nodes {
					if n != leader {
						eventually(t, name+" has the entry", func() bool {
							return n.replica(0).group.LastIndex() == leader.replica(0).group.LastIndex()
						})
					}
				}
				<-time.After(time.Second)
				if len(answer) > 0 || hasSKU(leader, 0, "a") {
					t.Error("the entry was committed before the leader's fsync, want it to wait")
				}
				disk.StallSyncs(false)
				if r := <-answer; r.Outcome != shardrpc.Applied {
					t.Errorf("the proposal has outcome %v with reason %v, want Applied", r.Outcome, r.Reason)
				}
			})
		})
	}
}
