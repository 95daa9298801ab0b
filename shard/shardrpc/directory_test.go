package shardrpc

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
)

func newTestDirectory(t *testing.T, shards int, nodes map[NodeID]Node) *Directory {
	d := NewDirectory(DirectoryConfig{Shards: shards})
	t.Cleanup(d.Close)
	for id, n := range nodes {
		d.SetMember(id, n)
	}
	return d
}

func (d *Directory) leaderName(shard allocator.ShardID) NodeID {
	id, _, _ := d.knownLeader(shard)
	return id
}

func TestDirectoryDiscoversLeaders(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		d := newTestDirectory(t, 4, map[NodeID]Node{
			"n1": &fakeNode{status: leaderStatus("n1", 1, 0, 2)},
			"n2": &fakeNode{status: leaderStatus("n2", 1, 1)},
		})
		<-time.After(2 * refreshInterval) // the first round may include only one member
		synctest.Wait()
		for shard, want := range []NodeID{"n1", "n2", "n1", ""} {
			if got := d.leaderName(allocator.ShardID(shard)); got != want {
				t.Errorf("shard %d is led by %q, want %q", shard, got, want)
			}
		}
		if _, _, ok := d.Leader(9); ok {
			t.Error("a shard beyond the last has a leader")
		}
		d.Close()
	})
}

// TestDirectoryTracksLogTime checks that EstimatedLogTime extrapolates from the log time of shard 0, and refreshes it
// when it is old.
func TestDirectoryTracksLogTime(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		reported := time.Now().Add(-time.Hour)
		status := leaderStatus("n1", 1, 0)
		status.Shards[0].LogTime = allocator.Millis(reported.UnixMilli())
		d := newTestDirectory(t, 1, map[NodeID]Node{"n1": &fakeNode{status: status}})
		<-time.After(logTimeRefreshAge)
		if now := d.EstimatedLogTime(); !now.Equal(reported.Add(logTimeRefreshAge)) {
			t.Errorf("Now returned %v, want one second after %v", now, reported)
		}
		<-time.After(time.Minute)
		d.EstimatedLogTime() // triggers a refresh
		synctest.Wait()
		if now := d.EstimatedLogTime(); !now.Equal(reported) {
			t.Errorf("after a refresh, Now returned %v, want %v", now, reported)
		}
		d.Close()
	})
}

// TestEstimateFollowsJump checks that the estimate jumps without a new status, and that a status from before the jump does
// not move it back.
func TestEstimateFollowsJump(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		status := leaderStatus("n1", 1, 0)
		status.Shards[0].LogTime = allocator.Millis(time.Now().Add(-time.Hour).UnixMilli())
		d := newTestDirectory(t, 1, map[NodeID]Node{"n1": &fakeNode{status: status}})
		defer d.Close()
		synctest.Wait()
		to := time.Now().Add(time.Minute)
		d.AdvanceLogTime(allocator.Millis(to.UnixMilli()))
		d.FetchStatuses(t.Context())
		if now := d.EstimatedLogTime(); now.Sub(to).Abs() > time.Millisecond {
			t.Errorf("EstimatedLogTime returned %v, want %v", now, to)
		}
	})
}

func TestDirectoryLimitsRefreshRate(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		d := newTestDirectory(t, 1, nil)
		before := time.Now()
		rounds := 0
		var asked atomic.Int64
		d.SetMember("n1", &fakeNode{onStatus: func() { asked.Add(1) }})
		for time.Since(before) < time.Second {
			d.Leader(0)
			rounds++
			<-time.After(time.Millisecond)
		}
		maxRequests := int64(time.Second/refreshInterval) + 1
		if got := asked.Load(); got < maxRequests/2 || got > maxRequests {
			t.Errorf("sent %d status requests for %d lookups in one second, want %d to %d", got, rounds, maxRequests/2, maxRequests)
		}
		d.Close()
	})
}

func TestDirectoryPrefersTheHighestTerm(t *testing.T) {
	d := newTestDirectory(t, 1, map[NodeID]Node{"n1": &fakeNode{}, "n2": &fakeNode{}, "n3": &fakeNode{}})
	reportStatus := func(from, leader NodeID, term uint64, ready bool) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.learnLeaderAndLogTime(from, &ShardStatus{Leader: leader, Term: term, IsReadyLeader: ready})
	}
	for i, step := range []struct {
		from, leader NodeID
		term         uint64
		ready        bool
		want         NodeID
	}{
		{"n2", "n1", 5, false, "n1"},
		{"n3", "n2", 5, false, "n1"}, // One follower does not override another.
		{"n2", "n2", 5, true, "n2"},  // The leader itself does.
		{"n1", "n1", 4, true, "n2"},  // a deposed leader that does not know it yet
		{"n3", "", 9, false, "n2"},   // isolated, in an election that it can't win
		{"n3", "n3", 6, true, "n3"},
		{"n1", "n4", 7, true, "n3"}, // not a member
	} {
		reportStatus(step.from, step.leader, step.term, step.ready)
		if got := d.leaderName(0); got != step.want {
			t.Fatalf("step %d: led by %q, want %q", i, got, step.want)
		}
	}
	d.ForgetLeader(0, "n1")
	if d.leaderName(0) != "n3" {
		t.Error("forgetting n1 cleared the leader n3")
	}
	d.RemoveMember("n3")
	if got := d.leaderName(0); got != "" {
		t.Errorf("the leader is %q after its removal, want none", got)
	}
	d.LearnLeader(0, "n3")
	if got := d.leaderName(0); got != "" {
		t.Errorf("the leader is %q after a hint to a removed node, want none", got)
	}
}

// TestDirectoryTreatsGossipAsAHint checks that gossip about a term that a node has already reported is ignored, and
// that a wrong term in gossip does not block later status reports.
func TestDirectoryTreatsGossipAsAHint(t *testing.T) {
	d := newTestDirectory(t, 1, map[NodeID]Node{"n1": &fakeNode{}, "n2": &fakeNode{}})
	reportStatus := func(from NodeID, term uint64) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.learnLeaderAndLogTime(from, &ShardStatus{Leader: from, Term: term, IsReadyLeader: true})
	}
	d.LearnLeaderInTerm(0, "n1", 3)
	if got := d.leaderName(0); got != "n1" {
		t.Errorf("the leader is %q, want n1 from gossip", got)
	}
	reportStatus("n2", 4)
	d.LearnLeaderInTerm(0, "n1", 4)
	d.LearnLeaderInTerm(0, "n9", 9) // not a member
	d.LearnLeaderInTerm(7, "n1", 9) // not a shard
	if got := d.leaderName(0); got != "n2" {
		t.Errorf("the leader is %q, want n2 from its own status", got)
	}
	d.LearnLeaderInTerm(0, "n1", 1<<60)
	if got := d.leaderName(0); got != "n1" {
		t.Errorf("the leader is %q, want n1 from gossip", got)
	}
	reportStatus("n2", 5)
	if got := d.leaderName(0); got != "n2" {
		t.Errorf("the leader is %q, want n2: a wrong term in gossip must not block its status", got)
	}
}

func TestDirectoryKeepsTheFirstFailureSinceTheLastSuccess(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		d := newTestDirectory(t, 1, nil)
		first := time.Now()
		d.RecordFailure(0, ReasonNotLeader, time.Time{})
		<-time.After(time.Second)
		d.RecordFailure(0, ReasonUnreachable, time.Time{})
		if reason, since := d.Outage(0); reason != ReasonUnreachable || !since.Equal(first) {
			t.Errorf("got %v since %v, want the last reason since %v", reason, since, first)
		}
		earlier := first.Add(-time.Minute)
		d.RecordFailure(0, ReasonNotLeader, earlier) // a node knows an earlier start
		if _, since := d.Outage(0); !since.Equal(earlier) {
			t.Errorf("the outage began at %v, want %v", since, earlier)
		}
		d.RecordSuccess(0)
		if reason, since := d.Outage(0); reason != ReasonNone || !since.IsZero() {
			t.Errorf("after a success, got an outage with %v since %v, want none", reason, since)
		}
		d.Close()
	})
}

// An outage starts at its earliest known sign, but never before the last success. An unused connection or an
// isolated replica may have been broken for a long time while the shard still worked.
func TestOutageBeginsAfterTheLastSuccess(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var leaderlessSince time.Time
		d := NewDirectory(DirectoryConfig{Shards: 1, LeaderlessSince: func(allocator.ShardID) time.Time { return leaderlessSince }})
		defer d.Close()
		want := func(what string, since time.Time) {
			t.Helper()
			if _, got := d.Outage(0); !got.Equal(since) {
				t.Errorf("%s: the outage began at %v, want %v", what, got, since)
			}
		}
		hour := time.Now()
		<-time.After(time.Hour)
		d.RecordSuccess(0)
		worked := time.Now()
		leaderlessSince = hour
		want("the replica here is cut off, requests succeed", time.Time{})
		<-time.After(time.Minute)
		d.RecordFailure(0, ReasonUnreachable, hour)
		want("both are older than the last success", worked)

		<-time.After(time.Minute)
		d.RecordSuccess(0)
		<-time.After(time.Second)
		leaderlessSince = time.Now()
		<-time.After(time.Second)
		d.RecordFailure(0, ReasonNotLeader, time.Time{})
		want("the replica here noticed first", leaderlessSince)
		broke := leaderlessSince.Add(-time.Millisecond)
		d.RecordFailure(0, ReasonUnreachable, broke)
		want("the connection broke first", broke)
	})
}

func TestStatusesReportUnreachableNodes(t *testing.T) {
	n1, n2 := &fakeNode{status: leaderStatus("n1", 1, 0)}, &fakeNode{status: leaderStatus("n2", 1)}
	d := newTestDirectory(t, 1, map[NodeID]Node{"n1": n1, "n2": n2})
	d.FetchStatuses(t.Context())
	down := errors.New("down")
	n2.setStatus(Status{}, down)
	all := d.FetchStatuses(t.Context())
	if len(all) != 2 || all[0].Err != nil || !errors.Is(all[1].Err, down) || all[1].Status.Node != "n2" {
		t.Errorf("Statuses returned %+v, want n1 without an error, and n2 with its error and last status", all)
	}
	if got := d.Members(); !slices.Equal(got, []NodeID{"n1", "n2"}) {
		t.Errorf("Members returned %v, want [n1 n2]", got)
	}
}

// delayedNode responds to a status request after a delay, unless the request is canceled first.
type delayedNode struct {
	Node
	delay time.Duration
}

func (n delayedNode) Status(ctx context.Context) (Status, error) {
	select {
	case <-time.After(n.delay):
		return Status{}, nil
	case <-ctx.Done():
		return Status{}, ctx.Err()
	}
}

// TestFetchStatusesIgnoresOtherCallersErrors cancels one call while another waits for its slowest node.
func TestFetchStatusesIgnoresOtherCallersErrors(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		d := newTestDirectory(t, 1, map[NodeID]Node{
			"fast": delayedNode{delay: time.Millisecond}, "slow": delayedNode{delay: time.Minute},
		})
		statuses := make(chan []MemberStatus)
		go func() { statuses <- d.FetchStatuses(t.Context()) }()
		<-time.After(time.Minute / 2)
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		if m := d.FetchStatuses(canceled)[0]; !errors.Is(m.Err, context.Canceled) {
			t.Errorf("the canceled call returned the error %v, want %v", m.Err, context.Canceled)
		}
		for _, m := range <-statuses {
			if m.Err != nil {
				t.Errorf("the other call returned the error %v for the %s node, want none", m.Err, m.Node)
			}
		}
		d.Close()
	})
}

func TestLogTimeIsRequestedOnlyFromItsLeader(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		status := leaderStatus("n1", 1, 0)
		status.Shards[0].LogTime = allocator.Millis(time.Now().UnixMilli())
		var toLeader, toOther atomic.Int64
		d := newTestDirectory(t, 1, map[NodeID]Node{
			"n1": &fakeNode{status: status, onStatus: func() { toLeader.Add(1) }},
			"n2": &fakeNode{onStatus: func() { toOther.Add(1) }},
		})
		<-time.After(2 * logTimeRefreshAge)
		toLeader.Store(0)
		toOther.Store(0)
		for range 100 {
			d.EstimatedLogTime()
		}
		<-time.After(logTimeRefreshAge / 2)
		if toLeader.Load() != 1 || toOther.Load() != 0 {
			t.Errorf("sent %d status requests to the leader and %d to the other node, want 1 and 0", toLeader.Load(), toOther.Load())
		}
		d.Close()
	})
}
