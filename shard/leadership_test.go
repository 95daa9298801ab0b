package shard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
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
	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/pauses"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm"
	"stockade/shard/cluster/placement"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/simdisk"
)

// appendIdleEntry makes a leader append an entry that has no effect, and does not wait for its commit.
func appendIdleEntry(r *replica) {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	_ = raftfsm.SetMetaRecord(ended, r.group, r.env.cluster().Format, raftfsm.MetaRecord{}) // No change has revision 0.
}

// stallDisk blocks the disk of a replica's node until release is called. If the replica is the leader, stallDisk
// also starts a write.
func stallDisk(r *replica) (release func()) {
	disk := r.env.cfg.Files.(*simdisk.Disk)
	disk.StallSyncs(true)
	if r.group.IsLeader() {
		appendIdleEntry(r)
	}
	return sync.OnceFunc(func() { disk.StallSyncs(false) })
}

// TestLeaderWithAHungDisk covers a hazard of hashicorp/raft (issues 503 and 666): a leader with a hung disk never
// steps down. Without a write timeout, the shard is still unavailable after a minute. With one, the node stops and
// the other nodes take over. The other disks take no time here, so their latency counts as unknown, and the leader does
// not give up leadership as it would beside faster disks.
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
			if r := leader.Dispatcher().ProposeAndWait(ctx, 0, command); r.Outcome == shardrpc.Applied {
				t.Fatal("the command was applied while the disk hung, want it to fail")
			}
			if !leader.replica(0).group.IsLeader() {
				t.Fatal("the leader stepped down, want it to stay; if Raft now handles a hung disk, the write timeout may be unnecessary")
			}
			release()
			c.apply(leader, 0, command)
		})
	})
	t.Run("with a deadline", func(t *testing.T) {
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
			start := time.Now()
			assertContains(t, waitForFatal(t, leader).Error(), "cannot write to", "has not responded for 10s")
			if d := time.Since(start); d > 10*time.Second {
				t.Errorf("the node stopped after %v, want at most 10s", d)
			}
			next := c.waitForLeader(0)
			if d := time.Since(start); d > 13*time.Second {
				t.Errorf("failover took %v, want at most 13s", d)
			}
			c.createSKU(next, 0, "after")
			if !hasSKU(next, 0, "before") {
				t.Error("the new leader lacks an acknowledged write, want it to survive")
			}
			release()
		})
	})
}

// TestLeadershipNotificationsNeverBlockRaft covers the hazard that an unread NotifyCh blocks Raft. Notifications
// must be read even while the leader's duties run. Each one cancels the previous term, and only the latest term is
// led afterwards.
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
			t.Error("a lost term is still active, want it to be canceled")
		}
		next <- struct{}{}
		newest := <-terms
		synctest.Wait()
		if newest.Err() != nil || !l.setReady(newest, 1001) || l.readyTerm.Load() != 1001 {
			t.Error("the latest term is not active, want it to become ready")
		}
		cancel()
		synctest.Wait()
		if newest.Err() == nil || l.readyTerm.Load() != 0 {
			t.Error("the term is still active after the replica stopped, want it to be canceled")
		}
		next <- struct{}{} // No further term is pending.
	})
}

// TestReadyMeansApplied checks that a new leader becomes ready only after it has applied all committed entries. The
// restarted replica must apply its whole log.
func TestReadyMeansApplied(t *testing.T) {
	suite.Require(t, suite.Slow)
	pauses.SkipRealCluster(t)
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
	for !r.isReadyLeader() { // Spin, to observe the first moment of readiness.
		if r.group.IsLeader() && r.proposer == nil {
			t.Fatal("the replica leads without a proposer, want the proposer to exist first")
		}
	}
	for i := range entries {
		if !hasSKU(c.nodes["n1"], 0, fmt.Sprintf("sku-%d", i)) {
			t.Fatalf("the leader is ready without sku-%d, want all entries to be applied", i)
		}
	}
}

// TestReadyForOneTerm checks that a replica cannot become ready for a term that has ended, even if it leads a later
// one.
func TestReadyForOneTerm(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		r := c.waitForLeader(0).replica(0)
		if err := r.tryPrepareToLead(t.Context(), r.group.Term()-1); err == nil {
			t.Error("tryPrepareToLead succeeded for an earlier term, want an error")
		}
		over, cancel := context.WithCancel(t.Context())
		cancel()
		if err := r.tryPrepareToLead(over, r.group.Term()); err == nil {
			t.Error("tryPrepareToLead succeeded with a canceled context, want an error")
		}
		must(t, r.tryPrepareToLead(t.Context(), r.group.Term()))
	})
}

// TestBarrierMeansApplied checks that a barrier completes only after all earlier committed entries are applied.
// Raft's VerifyLeader would not guarantee that, and it also counts non-voters and old responses. The test runs in
// real time, because virtual time does not advance while a goroutine waits for a mutex.
func TestBarrierMeansApplied(t *testing.T) {
	suite.Require(t, suite.Slow)
	pauses.SkipRealCluster(t)
	c := newTestCluster(t, 1, 1, nil)
	c.startAll()
	defer c.stopAll()
	n := c.waitForLeader(0)
	r := n.replica(0)
	// Wait for the term's first entry, so that it is not mistaken for the one below.
	c.createSKU(n, 0, "before")
	start, release := make(chan struct{}), make(chan struct{})
	go r.fsm.Read(func(*ledger.State) { // This blocks the state machine.
		close(start)
		<-release
	})
	<-start
	before := r.group.CommitIndex()
	put := make(chan raftfsm.Completion, 1)
	r.proposer.Submit(&raftfsm.Item{
		Command: putSKU("a", 1).AppendTo(nil), Deadline: time.Now().Add(time.Minute),
		Done: func(a raftfsm.Completion) { put <- a },
	})
	eventually(t, "the command is committed", func() bool { return r.group.CommitIndex() > before })
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()
	if err := r.group.Barrier(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Barrier returned %v while an entry was not applied, want DeadlineExceeded", err)
	}
	soon, cancelSoon := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancelSoon()
	if err := r.tryPrepareToLead(soon, r.group.Term()); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("tryPrepareToLead returned %v while an entry was not applied, want DeadlineExceeded", err)
	}
	close(release)
	must(t, r.group.Barrier(context.Background()))
	if !hasSKU(n, 0, "a") {
		t.Error("an earlier committed entry is not applied after Barrier, want it to be applied")
	}
	<-put
}

// TestRemovedReplicaKeepsRunning checks that Raft does not shut down a replica that is removed from its group.
func TestRemovedReplicaKeepsRunning(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		leader := c.waitForLeader(0)
		r := leader.replica(0)
		must(t, r.group.ChangeMembership(t.Context(), placement.Remove, string(r.server())))
		delete(c.nodes, string(leader.ID()))
		c.waitForLeader(0)
		if err := r.group.Barrier(t.Context()); !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("a barrier on the removed replica returned %v, want ErrNotLeader", err)
		}
		c.nodes[string(leader.ID())] = leader
	})
}

// TestLeaderIsKnown checks that the status of every node names the leader and the time of its election.
func TestLeaderIsKnown(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 2, nil)
		start := time.Now()
		c.startAll()
		defer c.stopAll()
		for s := range 2 {
			leader := c.waitForLeader(allocator.ShardID(s))
			for _, n := range c.nodes {
				eventually(t, "the leader is known", func() bool {
					st := n.status().Shards[s]
					return st.Leader == leader.ID() && st.LeaderSince.After(start) && len(st.Voters) == 3 && st.CommitIndex > 0
				})
			}
		}
	})
}

// TestColdStartAgreesOnATime checks that, after a restart of all nodes, a minority of fast, slow or unset clocks
// does not affect log time. A leader that gets too few wall clocks must not serve, because its log time could be
// hours ahead.
func TestColdStartAgreesOnATime(t *testing.T) {
	own := time.Unix(2_000_000_000, 0)
	never := time.Unix(10, 0).Sub(own) // The clock of a machine without a battery.
	for _, tt := range []struct {
		voters int
		walls  []time.Duration // The clocks of the other nodes, relative to this one.
		ok     bool
		want   time.Duration
	}{
		{1, nil, true, 0},
		{3, nil, false, 0},
		{3, []time.Duration{time.Hour}, true, 0},
		{3, []time.Duration{-time.Hour}, true, -time.Hour}, // Either clock could be the right one.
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
			t.Errorf("quorumWallTime(%v, %d voters) returned offset %v and error %v, want offset %v and success %v",
				tt.walls, tt.voters, got.Sub(own), err, tt.want, tt.ok)
		}
	}
	if got, err := quorumWallTime(shiftedTimes(own, []time.Duration{never, never}), 3); err != nil || !got.IsZero() {
		t.Errorf("quorumWallTime of unset clocks returned %v and error %v, want the zero time", got, err)
	}
}

func shiftedTimes(own time.Time, offsets []time.Duration) (walls []time.Time) {
	for _, d := range offsets {
		walls = append(walls, own.Add(d))
	}
	return walls
}

// transferSpotter is a log destination that notices when a leadership transfer starts.
type transferSpotter struct{ started atomic.Bool }

func (s *transferSpotter) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("transferring leadership")) {
		s.started.Store(true)
	}
	return len(line), nil
}

// TestFailedLeadershipTransfersBackOff gives the preferred leader one slow fsync during each transfer, so that it
// cannot catch up in time. Each attempt pauses sales, so the attempts must become less frequent.
func TestFailedLeadershipTransfersBackOff(t *testing.T) {
	suite.Require(t, suite.Slow)
	simtime.Test(t, func(t *testing.T) {
		var slow atomic.Bool
		var log logBuffer
		var transfers transferSpotter
		c := newTestCluster(t, 3, 1, func(cfg *Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(io.MultiWriter(&log, &transfers), nil))
		})
		c.disks["n1"] = simdisk.New(1, func() time.Duration {
			if transfers.started.Swap(false) && slow.Load() {
				return 600 * time.Millisecond
			}
			return 0
		})
		c.startAll()
		defer c.stopAll()
		eventually(t, "the first host leads", func() bool { return c.waitForLeader(0).ID() == "n1" })
		must(t, c.waitForLeader(0).replica(0).group.TransferLeadership(t.Context(), ""))
		slow.Store(true)
		<-time.After(5 * time.Minute)
		if n := strings.Count(log.take(), "leadership transfer failed"); n == 0 || n > 8 {
			t.Errorf("%d leadership transfers failed in 5 minutes, want 1 to 8", n)
		}
		slow.Store(false)
		<-time.After(maxLeaderBackoff)
		eventually(t, "n1 leads once its disk is fast again", func() bool { return c.waitForLeader(0).ID() == "n1" })
	})
}

// TestSlowResponsesCauseNoElection slows the network until a round trip takes longer than the lease. The leader must
// not step down until its follower falls silent.
func TestSlowResponsesCauseNoElection(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var delay atomic.Int64
		c := newTestCluster(t, 3, 1, nil)
		c.net = memnet.NewWithLinks(memnet.NewLinks(func() time.Duration { return time.Duration(delay.Load()) }, nil))
		defer c.net.Links().WaitConnsClosed()
		c.startAll()
		defer c.stopAll()
		defer delay.Store(0)
		<-time.After(15 * time.Second) // A new cluster moves its leader once.
		node := c.waitForLeader(0)
		leader := node.replica(0).group
		term := leader.Term()
		c.stop(string(c.otherNode(node).ID())) // Two followers could take turns to renew the lease.

		lease := c.base.Timing.Lease
		for oneWay := lease / 20; oneWay <= lease*3/4; oneWay += lease / 20 {
			delay.Store(int64(oneWay))
			<-time.After(2 * time.Second)
			if !leader.IsLeader() || leader.Term() != term {
				t.Fatalf("with round trips of %v, the leader is %q in term %d, want the leader of term %d",
					2*oneWay, leader.LeaderServer(), leader.Term(), term)
			}
		}

		c.net.Links().Pause(string(node.ID()), true)
		defer c.net.Links().UnblockAll()
		<-time.After(3*lease + lease/5)
		if leader.IsLeader() {
			t.Error("the node still leads after three leases without a response, want it to step down")
		}
	})
}
