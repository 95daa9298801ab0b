package router

import (
	"slices"
	"testing"

	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// TestShardStatusPrefersCurrentMembers merges the report of a node that can name new voters only by their Raft IDs.
func TestShardStatusPrefersCurrentMembers(t *testing.T) {
	report := func(node shardrpc.NodeID, revision uint64, voters ...shardrpc.NodeID) shardrpc.MemberStatus {
		shard := shardrpc.ShardStatus{Leader: "n4", Term: 5, AppliedIndex: 9, Voters: voters}
		return shardrpc.MemberStatus{Node: node, Status: shardrpc.Status{ConfigRevision: revision, Shards: []shardrpc.ShardStatus{shard}}}
	}
	got := mergeShardReports(0, []shardrpc.MemberStatus{
		report("n3", 0, "n3", "n4.0a0a0a0a", "n5.0b0b0b0b"),
		report("n4", 6, "n3", "n4", "n5"),
	})
	if want := []string{"n3", "n4", "n5"}; !slices.Equal(got.Voters, want) {
		t.Errorf("the voters are %q, want %q", got.Voters, want)
	}
}

// TestPreferredLeaderIsFit checks that no operation waits for a transfer that the leader would never make.
func TestPreferredLeaderIsFit(t *testing.T) {
	config := &clusterconfig.Cluster{Members: []clusterconfig.Member{{ID: "n1"}, {ID: "n2"}}, Hosts: [][]string{{"n1", "n2"}}}
	for fault, unfit := range map[string]api.Node{
		"cannot connect":     {ID: "n1", Alive: true, CannotConnect: true},
		"has lost its files": {ID: "n1", Alive: true, LostFiles: "wal was removed"},
	} {
		status := &api.Cluster{Nodes: []api.Node{unfit, {ID: "n2", Alive: true}}}
		if got := preferredLeader(config, status, &api.Shard{}); got != "n2" {
			t.Errorf("the preferred leader is %q although n1 %s, want n2", got, fault)
		}
	}
}
