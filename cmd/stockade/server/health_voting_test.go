package server

import (
	"strings"
	"testing"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// hostedBy returns the configuration of a cluster in which the given nodes host each of two shards.
func hostedBy(nodes ...string) func() *clusterconfig.Cluster {
	return func() *clusterconfig.Cluster { return &clusterconfig.Cluster{Hosts: [][]string{nodes, nodes}} }
}

// TestStrictCheckWaitsForVote probes node a, which has caught up. The default probe must succeed in each case, because
// the replacement of another node can delay the vote indefinitely.
func TestStrictCheckWaitsForVote(t *testing.T) {
	following := func(voters ...shardrpc.NodeID) []shardrpc.ShardStatus {
		return []shardrpc.ShardStatus{{Leader: "b", CommitIndex: 900, AppliedIndex: 900, Voters: voters}}
	}
	for name, c := range map[string]struct {
		host     string
		replicas []shardrpc.ShardStatus
		reason   string
	}{
		"votes":                      {"a", following("a", "b", "c"), ""},
		"has not opened its replica": {"a", nil, "not open yet"},
		"knows no voters":            {"a", following(), "not a voter yet"},
		"is not promoted":            {"a", following("a.old", "b", "c"), "not a voter yet"},
		"votes beside its old disk":  {"a", following("a", "a.old", "b", "c"), "still a voter"},
		"another replacement waits":  {"a", following("a", "b", "c.old"), ""},
		"gives up its replica":       {"d", following("b", "c", "d"), ""},
		"has no replica":             {"d", nil, ""},
	} {
		directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 1})
		directory.SetMember("b", leaderNode)
		directory.LearnLeader(0, "b")
		node := statusNode{status: shardrpc.Status{Shards: c.replicas}}
		h := &health{shardCount: 1, self: "a", directory: directory, localNode: node, config: hostedBy(c.host, "b", "c")}
		if got := h.Ready(t.Context(), true); got.Ready != (c.reason == "") || !strings.Contains(got.Shards[0].Missing, c.reason) {
			t.Errorf("%s: the strict probe returned %+v, want the reason %q", name, got, c.reason)
		}
		if got := h.Ready(t.Context(), false); !got.Ready {
			t.Errorf("%s: the default probe returned %+v, want a ready node", name, got)
		}
		directory.Close()
	}
}

// TestCopyOfHistoryIsOnlyReported checks that a long copy delays neither systemd nor a load balancer.
func TestCopyOfHistoryIsOnlyReported(t *testing.T) {
	directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 1})
	defer directory.Close()
	directory.SetMember("b", leaderNode)
	for _, c := range []struct{ copiesSales, copiesEvents bool }{{false, false}, {true, false}, {false, true}} {
		replica := shardrpc.ShardStatus{Leader: "b", CommitIndex: 1, AppliedIndex: 1}
		if c.copiesEvents {
			replica.BackfillPercent = new(5)
		}
		node := statusNode{status: shardrpc.Status{IsCopyingHistory: c.copiesSales, Shards: []shardrpc.ShardStatus{replica}}}
		h := &health{shardCount: 1, self: "a", directory: directory, localNode: node, config: hostedBy("b")}
		if got := h.Ready(t.Context(), true); !got.Ready || got.CopyingHistory != (c.copiesSales || c.copiesEvents) {
			t.Errorf("%+v: Ready returned %+v, want a ready node that reports any copy", c, got)
		}
	}
}
