package raftgroup

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
)

// Who waits for a barrier shares it with everyone who came before it began.
func TestBarriersAreShared(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		leader, _ := waitForLeader(t, startReplicas(t, "a", "b"))
		release := stallDisk(leader)
		defer release()
		leader.Raft.Barrier(0) // under way when the others come
		before := leader.Raft.LastIndex()
		var waiters sync.WaitGroup
		for range 1000 {
			waiters.Go(func() {
				if err := leader.Barrier(context.Background()); err != nil {
					t.Errorf("barrier: %v", err)
				}
			})
		}
		synctest.Wait()
		release()
		waiters.Wait()
		if n := leader.Raft.LastIndex() - before; n > 3 {
			t.Errorf("1,000 waiters took %d entries", n)
		}
	})
}

func TestBarrierEndsWithItsContext(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		leader, _ := waitForLeader(t, startReplicas(t, "a", "b"))
		release := stallDisk(leader)
		defer release()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		began := time.Now()
		if err := leader.Barrier(ctx); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}

// A replica that does not lead can't give a barrier.
func TestBarrierOfAFollower(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		_, follower := waitForLeader(t, startReplicas(t, "a", "b"))
		if err := follower.Barrier(context.Background()); !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("a follower gave a barrier: %v", err)
		}
	})
}
