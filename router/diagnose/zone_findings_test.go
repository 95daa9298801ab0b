package diagnose

import (
	"strings"
	"testing"

	"stockade/router/api"
)

func TestZoneFindings(t *testing.T) {
	crowded := shardOn(0, "n0", "n1", "n2")
	for name, tt := range map[string]struct {
		zones  string      // One letter for each node.
		shards []api.Shard // The default is one shard on all nodes.
		down   []int
		want   string // Part of the findings, each with its advice and its command.
	}{
		"one zone":            {"xxx", nil, nil, "All nodes are in zone x, so the cluster would not survive"},
		"too few zones":       {"xxy", nil, nil, "shard 0 would lose quorum. The cluster needs nodes in three zones."},
		"an unused zone":      {"xxyz", []api.Shard{crowded}, nil, "remove one of the shard's nodes in zone x"},
		"after a split":       {"xxyz", []api.Shard{crowded, shardOn(1, "n3", "n1", "n2")}, nil, "stockade cluster split --to 2"},
		"a zone is down":      {"xxyyz", nil, []int{2, 3}, "nodes n2 and n3 are down, and no node in zone y responds. First check for an outage of zone y."},
		"half a zone is down": {"xxyyz", nil, []int{2}, "would not survive the loss of zone x while a replica is down"},
	} {
		cluster := clusterInZones(strings.Split(tt.zones, "")...)
		if tt.shards != nil {
			cluster.Shards = tt.shards
		}
		for _, i := range tt.down {
			cluster.Nodes[i].Alive = false
		}
		cluster.FailureTolerance = FailureTolerance(cluster)
		var texts []string
		for _, f := range Findings(cluster) {
			texts = append(texts, f.What, f.Do, f.Command)
		}
		if got := strings.Join(texts, " "); !strings.Contains(got, tt.want) {
			t.Errorf("%s: the findings are %q, want %q in them", name, got, tt.want)
		}
	}
}
