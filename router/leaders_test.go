package router

import (
	"strings"
	"testing"

	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// TestOnlyUsefulTransfersArePending checks that no command waits for a transfer from a leader that will stay.
func TestOnlyUsefulTransfersArePending(t *testing.T) {
	for name, test := range map[string]struct {
		activeShards                 int
		leaders, down, drained, want string
	}{
		"the first host is down":    {activeShards: 1, leaders: "cc", down: "a"},
		"the first host is back":    {activeShards: 1, leaders: "cc", want: "a"},
		"the first host is drained": {activeShards: 1, leaders: "cc", drained: "a", want: "b"},
		"the leader is drained":     {activeShards: 1, leaders: "cc", down: "a", drained: "c", want: "b"},
		"one node leads both":       {activeShards: 2, leaders: "cc", down: "a", want: "b"},
		"the leaders are spread":    {activeShards: 2, leaders: "cb", down: "a"},
	} {
		config := &clusterconfig.Cluster{
			Shards: 2, ConfiguredAnchorShards: test.activeShards, Hosts: [][]string{{"a", "b", "c"}, {"a", "b", "c"}},
		}
		var status api.Cluster
		for _, id := range config.Hosts[0] {
			member := clusterconfig.Member{ID: shardrpc.NodeID(id)}
			if id == test.drained {
				member.State = clusterconfig.Drained
			}
			config.Members = append(config.Members, member)
			status.Nodes = append(status.Nodes, api.Node{ID: id, Alive: id != test.down})
		}
		for shard, leader := range strings.Split(test.leaders, "") {
			status.Shards = append(status.Shards, api.Shard{Shard: shard, Voters: config.Hosts[shard], Leader: &leader})
		}
		var nodes []string
		for _, op := range pendingShardOperations(config, &status, &status.Shards[0]) {
			nodes = append(nodes, op.Node)
		}
		if got := strings.Join(nodes, ","); got != test.want {
			t.Errorf("%s: shard 0 has pending operations for %q, want %q", name, got, test.want)
		}
	}
}
