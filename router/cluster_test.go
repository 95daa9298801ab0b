package router

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/shard/shardrpc"
)

func TestCluster(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	v, err := r.Cluster(t.Context())
	if err != nil || v.ClusterID != "c1" || len(v.Nodes) != 3 || len(v.Shards) != 4 || v.FailureTolerance != 1 || v.RetentionSeconds != 900 {
		t.Fatalf("Cluster returned %+v, %v, want 3 nodes, 4 shards and a failure tolerance of 1", v, err)
	}
	if v.SalesStatus != api.SalesNormal || v.SurvivesZoneLoss != api.ZoneSurvivalUnknown {
		t.Errorf("the sales status is %q, and the zone tolerance is %q, want normal and unknown", v.SalesStatus, v.SurvivesZoneLoss)
	}
	c.SetDown("n2", true)
	v, err = r.Cluster(t.Context())
	if err != nil || v.FailureTolerance != 0 || v.Nodes[1].Alive || v.Nodes[1].HTTP != "http-n2" || !v.Nodes[0].Alive {
		t.Errorf("with n2 down, Cluster returned %+v, %v, want n2 down with its last address, and a failure tolerance of 0", v, err)
	}
	for i, s := range v.Shards {
		want := c.Leader(allocator.ShardID(i))
		if want == "n2" {
			want = ""
		}
		if leaderOf(&s) != string(want) || diagnose.TolerableVoterFailures(&v, &s) != 0 || len(s.Voters) != 3 {
			t.Errorf("shard %d: %+v, want the leader %q", i, s, want)
		}
	}
}

// TestNodesIsCached checks that one read of the nodes serves all requests for a second, and completes even if the
// first request is canceled.
func TestNodesIsCached(t *testing.T) { simtime.Test(t, testNodesIsCached) }

func testNodesIsCached(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	alive := func(ctx context.Context) (n int) {
		v, err := r.CachedCluster(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, node := range v.Nodes {
			if node.Alive {
				n++
			}
		}
		return n
	}
	gone, leave := context.WithCancel(t.Context())
	leave()
	if n := alive(gone); n != 3 {
		t.Errorf("a canceled request sees %d live nodes, want 3", n)
	}
	c.SetDown("n2", true)
	if n := alive(t.Context()); n != 3 {
		t.Errorf("a request within the cache TTL sees %d live nodes, want 3", n)
	}
	<-time.After(clusterStatusCacheTTL)
	if n := alive(t.Context()); n != 2 {
		t.Errorf("a request after the cache TTL sees %d live nodes, want 2", n)
	}
}

// TestMergeShardReports checks the status that results from the nodes' reports on one shard.
func TestMergeShardReports(t *testing.T) {
	report := func(id string, s shardrpc.ShardStatus) shardrpc.MemberStatus {
		s.Voters = []shardrpc.NodeID{"c", "a", "b"}
		return shardrpc.MemberStatus{
			Node: shardrpc.NodeID(id), Status: shardrpc.Status{Node: shardrpc.NodeID(id), Shards: []shardrpc.ShardStatus{s}},
		}
	}
	dead := func(id string) shardrpc.MemberStatus {
		return shardrpc.MemberStatus{Node: shardrpc.NodeID(id), Err: errors.New("down")}
	}
	for name, c := range map[string]struct {
		said []shardrpc.MemberStatus
		want string
	}{
		"healthy": {
			[]shardrpc.MemberStatus{
				report("a", shardrpc.ShardStatus{Leader: "b", Term: 3, CommitIndex: 9, AppliedIndex: 7}),
				report("b", shardrpc.ShardStatus{Leader: "b", Term: 3, CommitIndex: 10, AppliedIndex: 10, IsReadyLeader: true}),
				report("c", shardrpc.ShardStatus{Leader: "b", Term: 3, CommitIndex: 10, AppliedIndex: 9}),
			},
			"leader b term 3 commit 10 applied 10 lag 3",
		},
		"an old leader has not noticed": {
			[]shardrpc.MemberStatus{
				report("a", shardrpc.ShardStatus{Leader: "a", Term: 3, CommitIndex: 9, AppliedIndex: 9, IsReadyLeader: true}),
				report("b", shardrpc.ShardStatus{Leader: "b", Term: 4, CommitIndex: 12, AppliedIndex: 12, IsReadyLeader: true}),
				report("c", shardrpc.ShardStatus{Leader: "b", Term: 4, CommitIndex: 12, AppliedIndex: 12}),
			},
			"leader b term 4 commit 12 applied 12 lag 3",
		},
		"one is cut off in a high term": {
			[]shardrpc.MemberStatus{
				report("a", shardrpc.ShardStatus{Term: 90, CommitIndex: 5, AppliedIndex: 5}),
				report("b", shardrpc.ShardStatus{Leader: "b", Term: 4, CommitIndex: 6, AppliedIndex: 6, IsReadyLeader: true}),
				dead("c"),
			},
			"leader b term 4 commit 6 applied 6 lag 1",
		},
		"the leader has just died": {
			[]shardrpc.MemberStatus{
				report("a", shardrpc.ShardStatus{Leader: "b", Term: 4, CommitIndex: 6, AppliedIndex: 6}),
				dead("b"),
				report("c", shardrpc.ShardStatus{Leader: "b", Term: 4, CommitIndex: 7, AppliedIndex: 7}),
			},
			"leader  term 4 commit 7 applied 7 lag 1",
		},
		"no majority": {
			[]shardrpc.MemberStatus{report("a", shardrpc.ShardStatus{Term: 5}), dead("b"), dead("c")},
			"leader  term 5 commit 0 applied 0 lag 0",
		},
		"no node responds": {
			[]shardrpc.MemberStatus{dead("a"), dead("b"), dead("c")},
			"leader  term 0 commit 0 applied 0 lag 0",
		},
	} {
		s := mergeShardReports(0, c.said)
		got := fmt.Sprintf("leader %s term %d commit %d applied %d lag %d", leaderOf(&s), s.Term, s.CommitIndex, s.AppliedIndex, s.Lag)
		if got != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, c.want)
		}
	}
}

// TestOutageStartTime checks that a failed leader counts as down, and its shard as leaderless, from the time at
// which the first other node noticed.
func TestOutageStartTime(t *testing.T) {
	at := time.UnixMilli(1_000_000)
	report := func(id shardrpc.NodeID, lost time.Duration) shardrpc.MemberStatus {
		return shardrpc.MemberStatus{Node: id, Status: shardrpc.Status{
			DisconnectedSince: map[shardrpc.NodeID]time.Time{"b": at.Add(lost)}, Shards: []shardrpc.ShardStatus{{Leader: "b", LeaderSince: at.Add(-time.Hour)}},
		}}
	}
	all := []shardrpc.MemberStatus{report("a", time.Second), {Node: "b", Err: errors.New("down"), Status: shardrpc.Status{WallClock: at.Add(-time.Minute)}}, report("c", 0)}
	if since, s := unreachableSince(all, "b"), mergeShardReports(0, all); !since.Equal(at) || s.LeaderSince != api.TimeOf(at) {
		t.Errorf("the node is down since %v and the shard leaderless since %v, want %v for both", since, s.LeaderSince, at)
	}
}

// TestOnlyLiveNodesReportPoorLinks checks that the last report of a stopped node does not blame a link forever.
func TestOnlyLiveNodesReportPoorLinks(t *testing.T) {
	statuses := []shardrpc.MemberStatus{
		{Node: "a", Status: shardrpc.Status{PoorLinks: []shardrpc.NodeID{"b"}}},
		{Node: "b", Err: errors.New("down"), Status: shardrpc.Status{PoorLinks: []shardrpc.NodeID{"a"}}},
	}
	if a, b := hasPoorLink(statuses, "a"), hasPoorLink(statuses, "b"); a || !b {
		t.Errorf("hasPoorLink returned %v for a and %v for b, want false and true", a, b)
	}
}

// TestShardReplicas checks that a shard's status lists the replicas of the live nodes, sorted by node.
func TestShardReplicas(t *testing.T) {
	report := func(id string, s shardrpc.ShardStatus) shardrpc.MemberStatus {
		return shardrpc.MemberStatus{Node: shardrpc.NodeID(id), Status: shardrpc.Status{Shards: []shardrpc.ShardStatus{s}}}
	}
	v := mergeShardReports(0, []shardrpc.MemberStatus{
		report("c", shardrpc.ShardStatus{Leader: "c", Term: 3, AppliedIndex: 9, AppliedCommands: 7, StateHash: 70}),
		report("a", shardrpc.ShardStatus{Leader: "c", Term: 3, AppliedIndex: 8, AppliedCommands: 6, StateHash: 60}),
		{Node: "b", Err: errors.New("down")},
	})
	want := []api.Replica{{Node: "a", AppliedIndex: 8, Applied: 6, Hash: "000000000000003c"}, {Node: "c", AppliedIndex: 9, Applied: 7, Hash: "0000000000000046"}}
	if got := v.Replicas; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestInternalCodesAreHidden(t *testing.T) {
	for _, code := range allocator.Codes() {
		result := allocator.Result{Code: code}.AppendTo(nil)
		_, err := decodeResponse(shardrpc.Response{Outcome: shardrpc.Applied, Result: result})
		switch code {
		case allocator.CodeOK:
			if err != nil {
				t.Errorf("code %v returned %v, want nil", code, err)
			}
		case allocator.CodeHomeShardChanged, allocator.CodeTransferGap, allocator.CodeOutboxFull, allocator.CodeNotWithinLimitGroup:
			if _, ok := errors.AsType[*Rejection](err); err == nil || ok {
				t.Errorf("code %v returned %v, want an error that is not a rejection", code, err)
			}
		case allocator.CodeNoBucket:
			if !isRejectedWith(err, allocator.CodeSKUNotFound) {
				t.Errorf("code %v returned %v, want CodeSKUNotFound", code, err)
			}
		default:
			if !isRejectedWith(err, code) {
				t.Errorf("code %v returned %v, want a rejection with that code", code, err)
			}
		}
	}
}

func leaderOf(s *api.Shard) string {
	if s.Leader == nil {
		return ""
	}
	return *s.Leader
}

// TestRoundTripToMajority checks that only a node that is far from a majority has a long round trip.
func TestRoundTripToMajority(t *testing.T) {
	type roundTrips = map[shardrpc.NodeID]shardrpc.Nanos
	for name, c := range map[string]struct {
		peers roundTrips
		nodes int
		want  shardrpc.Nanos
	}{
		"a single node":                {nil, 1, 0},
		"one peer is distant":          {roundTrips{"b": 1, "c": 80}, 3, 1},
		"the node is distant":          {roundTrips{"a": 60, "b": 80}, 3, 60},
		"the node is in a minority":    {roundTrips{"a": 80, "b": 80, "c": 80, "d": 1}, 5, 80},
		"too few peers have responded": {roundTrips{"a": 1}, 5, 0},
	} {
		if got := roundTripToMajority(c.peers, c.nodes); got != c.want {
			t.Errorf("%s: roundTripToMajority returned %d, want %d", name, got, c.want)
		}
	}
}
