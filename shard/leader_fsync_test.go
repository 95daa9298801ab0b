package shard

import (
	"context"
	"fmt"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// A leader's sync runs beside those of its followers, and nothing is committed without it: neither on
// the followers' word, nor when the leader is the only one who votes.
func TestCommitWaitsForLeaderFsync(t *testing.T) {
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				c := newTestCluster(t, size, 1, nil)
				c.startAll()
				defer c.stopAll()
				leader := c.waitForLeader(0)
				disk := c.disks[string(leader.ID())]
				disk.Stall(true)
				defer disk.Stall(false)
				ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
				defer cancel()
				answer := make(chan shardrpc.Response, 1)
				go func() { answer <- leader.Dispatcher().Do(ctx, 0, putSKU("a", 1).AppendTo(nil)) }()
				for name, n := range c.nodes {
					if n != leader {
						eventually(t, name+" has the entry", func() bool {
							return n.replica(0).group.Raft.LastIndex() == leader.replica(0).group.Raft.LastIndex()
						})
					}
				}
				<-time.After(time.Second)
				if len(answer) > 0 || hasSKU(leader, 0, "a") {
					t.Error("it was committed without the leader's disk")
				}
				disk.Stall(false)
				if r := <-answer; r.Outcome != shardrpc.Applied {
					t.Errorf("outcome %v, reason %v", r.Outcome, r.Reason)
				}
			})
		})
	}
}
