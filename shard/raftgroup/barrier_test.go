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

// TestBarriersAreShared checks that concurrent callers of Barrier share log entries.
func TestBarriersAreShared(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		leader, _ := waitForLeader(t, startReplicas(t, "a", "b"))
		release := stallDisk(leader)
		defer release()
		leader.raft.Barrier(0) // This barrier is in flight when the callers arrive.
		before := leader.raft.LastIndex()
		var waiters sync.WaitGroup
		for range 1000 {
			waiters.Go(func() {
				if err := leader.Barrier(context.Background()); err != nil {
					t.Errorf("Barrier returned %v, want no error", err)
				}
			})
		}
		synctest.Wait()
		release()
		waiters.Wait()
		if n := leader.raft.LastIndex() - before; n > 3 {
			t.Errorf("1,000 callers used %d log entries, want at most 3", n)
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
			t.Errorf("Barrier returned %v after %v, want DeadlineExceeded after 1s", err, time.Since(began))
		}
	})
}

// TestBarrierEndsWithTheGroup covers a shutdown that does not wait for the barrier in flight, which Raft may then never
// complete. Both the caller of that barrier and the caller of the next one must return.
func TestBarrierEndsWithTheGroup(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		leader, _ := waitForLeader(t, startReplicas(t, "a", "b"))
		release := stallDisk(leader)
		defer release()
		results := make(chan error, 2)
		for range cap(results) {
			go func() { results <- leader.Barrier(context.Background()) }()
			synctest.Wait()
		}
		canceled, cancel := context.WithCancel(context.Background())
		cancel()
		leader.PrepareShutdown(canceled)
		synctest.Wait()
		if len(results) < cap(results) {
			t.Fatalf("%d callers of Barrier have returned, want %d", len(results), cap(results))
		}
		for range cap(results) {
			if err := <-results; !errors.Is(err, raft.ErrRaftShutdown) {
				t.Errorf("Barrier returned %v, want ErrRaftShutdown", err)
			}
		}
	})
}

// TestBarrierOfAFollower checks that Barrier fails on a follower.
func TestBarrierOfAFollower(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		_, follower := waitForLeader(t, startReplicas(t, "a", "b"))
		if err := follower.Barrier(context.Background()); !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("Barrier on a follower returned %v, want ErrNotLeader", err)
		}
	})
}
