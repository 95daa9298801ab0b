package shard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/simdisk"
)

// stallDisk has the disk of a replica's node not answer, until the returned function is called. If the
// replica leads, it writes at once.
func stallDisk(r *replica) (release func()) {
	disk := r.env.cfg.Files.(*simdisk.Disk)
	disk.Stall(true)
	if r.group.Leading() {
		r.group.Raft.Barrier(0)
	}
	return sync.OnceFunc(func() { disk.Stall(false) })
}

// Hazard: a leader with a hung disk keeps its leadership for ever (issues 503
// and 666). Without a deadline it still leads after a minute, and nobody sells;
// with it, the node ends itself and the others take over.
func TestLeaderWithAHungDisk(t *testing.T) {
	t.Run("without a deadline", func(t *testing.T) {
		simtime.Test(t, func(t *testing.T) {
			c := newTestCluster(t, 3, 1, func(cfg *Config) { cfg.Timing.Write = time.Hour })
			c.startAll()
			defer c.stopAll()
			leader := c.waitForLeader(0)
			release := stallDisk(leader.replica(0))
			defer release()
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			command := putSKU("a", 1).AppendTo(nil)
			if r := leader.Dispatcher().Do(ctx, 0, command); r.Outcome == shardrpc.Applied {
				t.Fatal("it was applied without a disk")
			}
			if !leader.replica(0).group.Leading() {
				t.Fatal("Raft has learned to step down: the deadline may be let go")
			}
			release()
			c.apply(leader, 0, command)
		})
	})
	t.Run("with it", func(t *testing.T) {
		simtime.Test(t, func(t *testing.T) {
			c := newTestCluster(t, 3, 1, nil)
			c.startAll()
			defer c.stopAll()
			leader := c.waitForLeader(0)
			c.createSKU(leader, 0, "before")
			release := stallDisk(leader.replica(0))
			defer release()
			delete(c.nodes, string(leader.ID()))
			defer leader.Close(context.Background())
			began := time.Now()
			assertContains(t, (<-leader.Fatal()).Error(), "cannot write to", "has not responded for 10s")
			if d := time.Since(began); d > 10*time.Second {
				t.Errorf("it took %v", d)
			}
			next := c.waitForLeader(0)
			if d := time.Since(began); d > 13*time.Second {
				t.Errorf("the others took over after %v", d)
			}
			c.createSKU(next, 0, "after")
			if !hasSKU(next, 0, "before") {
				t.Error("what was acknowledged is gone")
			}
			release()
		})
	})
}

// Hazard: NotifyCh blocks Raft. Notices are taken while a term is led, and each ends the term
// before it. Only the newest one is led then.
func TestLeadershipNotificationsNeverBlockRaft(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		l, notices := newLeadership(), make(chan bool)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go l.watchNotifications(ctx, notices)
		terms, next := make(chan context.Context), make(chan struct{})
		go l.forEachTerm(ctx, func(term context.Context) {
			terms <- term
			<-next
		})
		notices <- true
		first := <-terms
		for range 1000 {
			notices <- false
			notices <- true
		}
		synctest.Wait()
		if first.Err() == nil || l.setReady(first, 1) || l.readyTerm.Load() != 0 {
			t.Error("a term that was lost goes on")
		}
		next <- struct{}{}
		newest := <-terms
		synctest.Wait()
		if newest.Err() != nil || !l.setReady(newest, 1001) || l.readyTerm.Load() != 1001 {
			t.Error("the newest term is not led")
		}
		cancel()
		synctest.Wait()
		if newest.Err() == nil || l.readyTerm.Load() != 0 {
			t.Error("the term outlives the replica")
		}
		next <- struct{}{} // there is no other term
	})
}

// On gaining leadership: first everything that was committed is applied, then
// the replica is ready. A restarted replica has its whole log to apply.
func TestReadyMeansApplied(t *testing.T) {
	const entries = 400
	c := newTestCluster(t, 1, 1, nil)
	c.startAll()
	n := c.waitForLeader(0)
	for i := range entries {
		c.createLargeSKU(n, 0, fmt.Sprintf("sku-%d", i))
	}
	c.stopAll()
	c.startAll()
	defer c.stopAll()
	r := c.nodes["n1"].replica(0)
	for !r.isReadyLeader() { // as tightly as possible
		if r.group.Leading() && r.proposer == nil {
			t.Fatal("it leads before it has a proposer")
		}
	}
	for i := range entries {
		if !hasSKU(c.nodes["n1"], 0, fmt.Sprintf("sku-%d", i)) {
			t.Fatalf("ready without sku-%d", i)
		}
	}
}

// Ready is for one term: a replica that has lost its term and won another is
// not made ready for the first.
func TestReadyForOneTerm(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		r := c.waitForLeader(0).replica(0)
		if err := r.tryPrepareToLead(t.Context(), r.group.Raft.CurrentTerm()-1); err == nil {
			t.Error("it is ready for a term that is over")
		}
		over, cancel := context.WithCancel(t.Context())
		cancel()
		if err := r.tryPrepareToLead(over, r.group.Raft.CurrentTerm()); err == nil {
			t.Error("it is ready for a term that is over, by its context")
		}
		must(t, r.tryPrepareToLead(t.Context(), r.group.Raft.CurrentTerm()))
	})
}

// Hazard: Raft's VerifyLeader asks only whether others still follow, counts those
// who have no vote, and takes old answers. A barrier is an entry of the log: it
// passes when what was committed before is applied here, and not while the state
// machine is behind. (In real time: a mutex is held, which virtual time does not
// see.)
func TestBarrierMeansApplied(t *testing.T) {
	c := newTestCluster(t, 1, 1, nil)
	c.startAll()
	defer c.stopAll()
	n := c.waitForLeader(0)
	r := n.replica(0)
	c.createSKU(n, 0, "before") // after the entry that opens the term, which would be taken for the one below
	began, release := make(chan struct{}), make(chan struct{})
	go r.fsm.Read(func(*ledger.State) { // nothing is applied meanwhile
		close(began)
		<-release
	})
	<-began
	before := r.group.Raft.CommitIndex()
	put := make(chan raftfsm.Completion, 1)
	r.proposer.Submit(&raftfsm.Item{
		Command: putSKU("a", 1).AppendTo(nil), Deadline: time.Now().Add(time.Minute),
		Done: func(a raftfsm.Completion) { put <- a },
	})
	eventually(t, "the command is committed", func() bool { return r.group.Raft.CommitIndex() > before })
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()
	if err := r.group.Barrier(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the barrier has passed what is not applied: %v", err)
	}
	soon, cancelSoon := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancelSoon()
	if err := r.tryPrepareToLead(soon, r.group.Raft.CurrentTerm()); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the replica is ready to lead without what is committed: %v", err)
	}
	close(release)
	must(t, r.group.Barrier(context.Background()))
	if !hasSKU(n, 0, "a") {
		t.Error("the barrier has passed without what was committed before")
	}
	<-put
}

// Raft is set up so that a replica that is removed does not shut down.
func TestRemovedReplicaKeepsRunning(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		leader := c.waitForLeader(0)
		r := leader.replica(0)
		must(t, r.group.Raft.RemoveServer(r.server(), 0, time.Second).Error())
		delete(c.nodes, string(leader.ID()))
		c.waitForLeader(0)
		if s := r.group.Raft.State(); s != raft.Follower {
			t.Errorf("the removed replica is %v", s)
		}
		c.nodes[string(leader.ID())] = leader
	})
}

// The leader and since when it leads are known on every node.
func TestLeaderIsKnown(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 2, nil)
		began := time.Now()
		c.startAll()
		defer c.stopAll()
		for s := range 2 {
			leader := c.waitForLeader(allocator.ShardID(s))
			for _, n := range c.nodes {
				eventually(t, "the leader is known", func() bool {
					st := n.status().Shards[s]
					return st.Leader == leader.ID() && st.LeaderSince.After(began) && len(st.Voters) == 3 && st.CommitIndex > 0
				})
			}
		}
	})
}

// TestColdStartAgreesOnATime: after a stop of all nodes a minority of wrong clocks, fast, slow or never set, changes nothing.
// A leader to whom too few tell their time serves nobody: its log time could be hours ahead.
func TestColdStartAgreesOnATime(t *testing.T) {
	own := time.Unix(2_000_000_000, 0)
	never := time.Unix(10, 0).Sub(own) // a machine without a battery
	for _, tt := range []struct {
		voters int
		walls  []time.Duration // of the others, relative to ours
		ok     bool
		want   time.Duration
	}{
		{1, nil, true, 0},
		{3, nil, false, 0},
		{3, []time.Duration{time.Hour}, true, 0},
		{3, []time.Duration{-time.Hour}, true, -time.Hour}, // nobody knows which is right
		{3, []time.Duration{never}, true, 0},
		{3, []time.Duration{-time.Hour, time.Second}, true, 0},
		{3, []time.Duration{time.Hour, time.Second}, true, time.Second},
		{3, []time.Duration{never, time.Second}, true, 0},
		{3, []time.Duration{never, -time.Second}, true, -time.Second},
		{4, []time.Duration{-time.Hour, time.Second, 2 * time.Second}, true, 0},
		{5, []time.Duration{time.Hour, time.Hour}, true, 0},
		{5, []time.Duration{-time.Hour, -time.Hour, time.Second, time.Second}, true, 0},
	} {
		got, err := quorumWallTime(append(shiftedTimes(own, tt.walls), own), tt.voters)
		if (err == nil) != tt.ok || tt.ok && got != own.Add(tt.want) {
			t.Errorf("%v of %d: %v, %v", tt.walls, tt.voters, got.Sub(own), err)
		}
	}
	if got, err := quorumWallTime(shiftedTimes(own, []time.Duration{never, never}), 3); err != nil || !got.IsZero() {
		t.Errorf("no clock was ever set: %v, %v", got, err)
	}
}

func shiftedTimes(own time.Time, by []time.Duration) (walls []time.Time) {
	for _, d := range by {
		walls = append(walls, own.Add(d))
	}
	return walls
}

// TestFailedLeadershipTransfersBackOff: the node that should lead has a disk too slow to be elected, and each attempt pauses the sale.
func TestFailedLeadershipTransfersBackOff(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var slow atomic.Bool
		var log logBuffer
		c := newTestCluster(t, 3, 1, func(cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		c.disks["n1"] = simdisk.New(1, func() time.Duration {
			if slow.Load() {
				return 600 * time.Millisecond
			}
			return 0
		})
		c.startAll()
		defer c.stopAll()
		eventually(t, "the first host leads", func() bool { return c.waitForLeader(0).ID() == "n1" })
		must(t, c.waitForLeader(0).replica(0).group.HandOver(t.Context(), ""))
		slow.Store(true)
		<-time.After(5 * time.Minute)
		if n := strings.Count(log.take(), "leadership transfer failed"); n == 0 || n > 8 {
			t.Errorf("%d attempts failed", n)
		}
		slow.Store(false)
		<-time.After(leaderTransferDelay << maxTransferDelayDoublings)
		eventually(t, "it leads when its disk is mended", func() bool { return c.waitForLeader(0).ID() == "n1" })
	})
}
