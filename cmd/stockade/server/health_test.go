package server

import (
	"context"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/shard/shardrpc"
)

// statusNode is a node with a fixed status.
type statusNode struct {
	shardrpc.Node
	status shardrpc.Status
}

func (n statusNode) Status(context.Context) (shardrpc.Status, error) { return n.status, nil }

// leaderNode is node b as the ready leader of shard 0.
var leaderNode = statusNode{status: shardrpc.Status{Shards: []shardrpc.ShardStatus{{Leader: "b", IsReadyLeader: true}}}}

// TestReady checks which replica states fail the strict readiness probe, and the reported reasons.
func TestReady(t *testing.T) {
	since := time.UnixMilli(1_700_000_000_000)
	for _, tc := range []struct {
		name    string
		status  shardrpc.ShardStatus
		missing string
		since   api.Time
	}{
		{"follows", shardrpc.ShardStatus{Leader: "b", CommitIndex: 900, AppliedIndex: 900}, "", 0},
		{"leads", shardrpc.ShardStatus{Leader: "a", IsReadyLeader: true, CommitIndex: 1, AppliedIndex: 1}, "", 0},
		{"a bit behind", shardrpc.ShardStatus{Leader: "b", CommitIndex: 900, AppliedIndex: 900 - diagnose.MaxReplicaLag}, "", 0},
		{"applied more than it knows committed", shardrpc.ShardStatus{Leader: "b", CommitIndex: 3, AppliedIndex: 900}, "", 0},
		{"no leader", shardrpc.ShardStatus{LeaderSince: since}, "the local replica has no known leader", api.TimeOf(since)},
		{"new leader", shardrpc.ShardStatus{Leader: "a", LeaderSince: since}, "still applying earlier log entries", api.TimeOf(since)},
		{"far behind", shardrpc.ShardStatus{Leader: "b", CommitIndex: 900, AppliedIndex: 899 - diagnose.MaxReplicaLag}, "not yet applied 513 of 900 log entries", -1},
		{"has just heard of its leader", shardrpc.ShardStatus{Leader: "b"}, "not received the commit index", -1},
		{"outdated commit index", shardrpc.ShardStatus{Leader: "b", CommitIndex: 900, AppliedIndex: 900, CatchingUp: true}, "still catching up", -1},
		{"unknown leader", shardrpc.ShardStatus{Leader: "c", CommitIndex: 900, AppliedIndex: 900}, "outdated list of members", -1},
		{"being rebuilt", shardrpc.ShardStatus{Leader: "b", Rebuilding: true}, "cannot vote yet", -1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 1})
			defer directory.Close()
			directory.SetMember("b", statusNode{})
			h := &health{shardCount: 1, config: hostedBy("b"), self: "a", directory: directory, localNode: statusNode{status: shardrpc.Status{Shards: []shardrpc.ShardStatus{tc.status}}}}
			got := h.Ready(t.Context(), true)
			if got.Ready != (tc.missing == "") || got.Shards[0].Ready != got.Ready || !strings.Contains(got.Shards[0].Missing, tc.missing) {
				t.Errorf("Ready returned %+v, want the reason %q", got, tc.missing)
			}
			if tc.since >= 0 && got.Shards[0].Since != tc.since || tc.since < 0 && got.Shards[0].Since == 0 {
				t.Errorf("since %v, want %v", got.Shards[0].Since, tc.since)
			}
		})
	}
}

// TestReadyForRequests checks the non-strict probe. One unusable shard must not take a process out of a load
// balancer. A lagging replica does so only while its node starts.
func TestReadyForRequests(t *testing.T) {
	fine := shardrpc.ShardStatus{Leader: "b", CommitIndex: 900, AppliedIndex: 900}
	lags := shardrpc.ShardStatus{Leader: "b", CommitIndex: 9000}
	lost := shardrpc.ShardStatus{LeaderSince: time.Now(), CommitIndex: 900, AppliedIndex: 900}
	gone := shardrpc.ShardStatus{LeaderSince: time.Now().Add(-2 * maxElectionTime)}
	type step struct {
		shards       [2]shardrpc.ShardStatus
		want, strict bool
	}
	both := func(a, b shardrpc.ShardStatus) [2]shardrpc.ShardStatus {
		b.Shard = 1
		return [2]shardrpc.ShardStatus{a, b}
	}
	for name, steps := range map[string][]step{
		"starts":                    {{both(fine, lags), false, false}, {both(fine, fine), true, true}, {both(fine, lags), true, false}},
		"loses a leader":            {{both(fine, fine), true, true}, {both(lost, fine), true, false}, {both(gone, gone), false, false}},
		"elects all leaders":        {{both(fine, fine), true, true}, {both(lost, lost), true, false}},
		"starts during an election": {{both(lost, fine), false, false}, {both(fine, fine), true, true}},
		"starts during an outage":   {{both(gone, fine), true, false}, {both(gone, gone), false, false}},
	} {
		t.Run(name, func(t *testing.T) {
			directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 2})
			defer directory.Close()
			directory.SetMember("b", statusNode{})
			h := &health{shardCount: 2, config: hostedBy("b"), self: "a", directory: directory}
			for i, s := range steps {
				h.localNode = statusNode{status: shardrpc.Status{Shards: s.shards[:]}}
				if got, strict := h.Ready(t.Context(), false), h.Ready(t.Context(), true); got.Ready != s.want || strict.Ready != s.strict {
					t.Errorf("step %d: %+v, want %v; strictly %v, want %v", i, got, s.want, strict.Ready, s.strict)
				}
			}
		})
	}
}

func TestLostInactiveShardDoesNotBlockRollingRestart(t *testing.T) {
	directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 2})
	defer directory.Close()
	directory.SetMember("b", statusNode{})
	directory.SetActiveShards(1)
	node := statusNode{status: shardrpc.Status{Shards: []shardrpc.ShardStatus{
		{Leader: "b", CommitIndex: 900, AppliedIndex: 900},
		{Shard: 1, LeaderSince: time.Now().Add(-2 * maxElectionTime)},
	}}}
	h := &health{shardCount: 2, config: hostedBy("b"), self: "a", directory: directory, localNode: node}
	if got := h.Ready(t.Context(), true); !got.Ready {
		t.Errorf("Ready returned %+v, want a ready node", got)
	}
}

// TestRouterWithOnlyInactiveShardIsNotReady probes a router that reaches most nodes, but not the active shard's leader.
func TestRouterWithOnlyInactiveShardIsNotReady(t *testing.T) {
	directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 2})
	defer directory.Close()
	directory.SetActiveShards(1)
	directory.SetMember("a", downNode{since: time.Now().Add(-2 * maxElectionTime)})
	directory.SetMember("b", statusNode{})
	directory.SetMember("c", statusNode{})
	directory.LearnLeader(0, "a")
	directory.LearnLeader(1, "b")
	h := &health{shardCount: 2, directory: directory}
	if got := h.Ready(t.Context(), false); got.Ready {
		t.Errorf("Ready returned %+v, want a router that is not ready", got)
	}
}

// TestOutageStartIsStable checks that the reported start of an outage does not change while the outage lasts.
func TestOutageStartIsStable(t *testing.T) {
	node := &statusNode{status: shardrpc.Status{Shards: []shardrpc.ShardStatus{{Leader: "b", CommitIndex: 9000}}}}
	directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 1})
	defer directory.Close()
	directory.SetMember("b", statusNode{})
	h := &health{shardCount: 1, config: hostedBy("b"), self: "a", localNode: node, directory: directory}
	first := h.Ready(t.Context(), true).Shards[0].Since
	h.notReadySince[0] = h.notReadySince[0].Add(-time.Minute)
	if second := h.Ready(t.Context(), true).Shards[0].Since; second != first-60_000 {
		t.Errorf("since %v, want a minute before %v", second, first)
	}
	node.status.Shards[0].AppliedIndex = 9000
	if !h.Ready(t.Context(), true).Ready || len(h.notReadySince) != 0 {
		t.Error("a replica that has caught up is not ready")
	}
}

// TestProbeAndRequestsReportSameOutageStart checks that a probe and a failed request report the same start of an
// outage, whichever noticed it first.
func TestProbeAndRequestsReportSameOutageStart(t *testing.T) {
	leaderLostAt := time.Now().Add(-time.Minute)
	for name, failed := range map[string]time.Time{
		"the connection broke first":   leaderLostAt.Add(-time.Second),
		"the replica noticed first":    leaderLostAt.Add(time.Second),
		"no request has failed so far": {},
	} {
		t.Run(name, func(t *testing.T) {
			directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{
				Shards: 1, LeaderlessSince: func(allocator.ShardID) time.Time { return leaderLostAt },
			})
			defer directory.Close()
			want := leaderLostAt
			if !failed.IsZero() {
				directory.RecordFailure(0, shardrpc.ReasonUnreachable, failed)
				if failed.Before(want) {
					want = failed
				}
				if _, since := directory.Outage(0); !since.Equal(want) {
					t.Errorf("requests say since %v, want %v", since, want)
				}
			}
			status := shardrpc.Status{Shards: []shardrpc.ShardStatus{{LeaderSince: leaderLostAt}}}
			h := &health{shardCount: 1, config: hostedBy("b"), self: "a", directory: directory, localNode: statusNode{status: status}}
			if got := h.Ready(t.Context(), true).Shards[0].Since; got != api.TimeOf(want) {
				t.Errorf("the probe says since %v, want %v", got, want)
			}
		})
	}
}

// TestReadyWithoutReplica checks the readiness of a standalone router, which relies on the directory of leaders.
func TestReadyWithoutReplica(t *testing.T) {
	directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 1})
	defer directory.Close()
	h := &health{shardCount: 1, config: hostedBy("b"), directory: directory}
	if h.Ready(t.Context(), true).Ready {
		t.Error("Ready is true without a leader, want false")
	}
	directory.SetMember("b", statusNode{})
	directory.LearnLeader(0, "b")
	if !h.Ready(t.Context(), false).Ready || h.Ready(t.Context(), true).Ready {
		t.Error("with a leader that has lost its quorum, want the non-strict probe to pass and the strict probe to fail")
	}
	directory.SetMember("b", leaderNode)
	directory.LearnLeader(0, "b")
	if got := h.Ready(t.Context(), true); !got.Ready {
		t.Errorf("not ready with a leader: %+v", got)
	}
	h.stopping.Store(true)
	if h.Ready(t.Context(), true).Ready {
		t.Error("Ready is true while stopping, want false")
	}
}

// downNode is a node whose connection has been down since a given time. A zero time means that the connection is
// up.
type downNode struct {
	statusNode
	since time.Time
}

func (n downNode) DisconnectedSince() time.Time { return n.since }
func (downNode) IsUndialable() bool             { return false }
func (downNode) HasResponded() bool             { return true }

// TestReadyRequiresReachableLeader checks that the probe notices a broken connection to the leader by itself. An
// idle router has no failed request to learn from, and a replica notices only when its election timer expires.
func TestReadyRequiresReachableLeader(t *testing.T) {
	follower := statusNode{status: shardrpc.Status{Shards: []shardrpc.ShardStatus{{Leader: "b", CommitIndex: 1, AppliedIndex: 1}}}}
	for name, own := range map[string]shardrpc.Node{"router": nil, "node": follower} {
		t.Run(name, func(t *testing.T) {
			directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 1})
			defer directory.Close()
			since := time.UnixMilli(1_700_000_000_000)
			directory.SetMember("b", downNode{since: since})
			directory.LearnLeader(0, "b")
			h := &health{shardCount: 1, config: hostedBy("b"), self: "a", localNode: own, directory: directory}
			got := h.Ready(t.Context(), true)
			if got.Ready || !strings.Contains(got.Shards[0].Missing, "the last known leader, node b, is unreachable") || got.Shards[0].Since != api.TimeOf(since) {
				t.Errorf("Ready returned %+v, want an unreachable leader since %v", got, since)
			}
			directory.SetMember("b", downNode{statusNode: leaderNode})
			directory.LearnLeader(0, "b")
			if got := h.Ready(t.Context(), true); !got.Ready {
				t.Errorf("Ready returned %+v after the leader came back, want ready", got)
			}
		})
	}
}
