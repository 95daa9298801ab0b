package diagnose

import (
	"slices"
	"strings"
	"testing"

	"stockade/router/api"
)

// TestNoFindingClaimsSalesWhileAllAreRejected adds each cause of rejections to a cluster that has a drained node.
func TestNoFindingClaimsSalesWhileAllAreRejected(t *testing.T) {
	for name, change := range map[string]func(*api.Cluster){
		"full memory":   func(cluster *api.Cluster) { cluster.Nodes[2].MemoryUsed = 1 },
		"stopped sales": func(cluster *api.Cluster) { cluster.SalesStopped = &api.Sales{Stopped: true} },
		"stopped sales and a slow disk": func(cluster *api.Cluster) {
			cluster.SalesStopped, cluster.Nodes[0].FsyncMS = &api.Sales{Stopped: true}, 50
		},
		"a restore":   func(cluster *api.Cluster) { cluster.Shards[0].Restoring = true },
		"no leader":   func(cluster *api.Cluster) { cluster.Shards[0].Leader = nil },
		"lost quorum": func(cluster *api.Cluster) { cluster.Nodes[1].Alive, cluster.Nodes[2].Alive = false, false },
	} {
		cluster := clusterInZones("x", "y", "z")
		cluster.Nodes[0].State = "drained"
		change(cluster)
		for _, f := range Findings(cluster) {
			if strings.Contains(f.What, "continue") || strings.Contains(f.What, "Sales are slow") {
				t.Errorf("%s: a finding says %q, want no claim that sales take place", name, f.What)
			}
		}
	}
}

// TestEffectOnSales uses seven nodes. Shard 0 is on n0 to n2, shard 1 is on n3 to n5, and n6 has only an inactive shard.
func TestEffectOnSales(t *testing.T) {
	for name, tt := range map[string]struct {
		change     func(*api.Cluster)
		want       api.SalesStatus
		rejectsAll bool
		finding    string // The description of one of the findings.
	}{
		"a slow leader": {func(c *api.Cluster) { c.Nodes[3].FsyncMS = 50 },
			api.SalesSlow, false, "Sales are slow: an fsync takes 50 ms on node n3."},
		"a very slow leader": {func(c *api.Cluster) { c.Nodes[3].FsyncMS = 900 },
			api.SalesTimingOut, false, "Sales are slow and may time out: an fsync takes 900 ms on node n3."},
		"one shard is full": {func(c *api.Cluster) { c.Nodes[4].MemoryUsed = 1 },
			api.SalesMemoryFull, false, "New reservations are rejected on 1 of 2 active shards: node n4 has reached its memory limit."},
		"both shards are full": {func(c *api.Cluster) { c.Nodes[1].MemoryUsed, c.Nodes[4].MemoryUsed = 1, 1 },
			api.SalesMemoryFull, true, "New reservations are rejected: node n4 has reached its memory limit."},
		"a full node has no active shard": {func(c *api.Cluster) { c.Nodes[6].MemoryUsed = 1 },
			api.SalesNormal, false, "Sales continue, but node n6 has reached its memory limit."},
		"a full node receives a replica": {func(c *api.Cluster) {
			c.Nodes[6].MemoryUsed = 1
			c.Shards[0].Replicas = append(c.Shards[0].Replicas, api.Replica{Node: "n6"})
		}, api.SalesMemoryFull, false, "New reservations are rejected on 1 of 2 active shards: node n6 has reached its memory limit."},
		"a full follower is being removed": {func(c *api.Cluster) { c.Nodes[4].MemoryUsed, c.Nodes[4].State = 1, "leaving" },
			api.SalesNormal, false, "Sales continue, but node n4 has reached its memory limit."},
		"a full node is down": {func(c *api.Cluster) { c.Nodes[4].MemoryUsed, c.Nodes[4].Alive = 1, false },
			api.SalesNormal, false, "Sales continue, but node n4 is down."},
		"one shard is full, and one has no leader": {func(c *api.Cluster) { c.Nodes[4].MemoryUsed, c.Shards[0].Leader = 1, nil },
			api.SalesUnavailable, true, "Sales are unavailable on 1 of 2 active shards: shard 0 has no leader."},
		"a node is down during a restore": {func(c *api.Cluster) { c.Shards[0].Restoring, c.Nodes[4].Alive = true, false },
			api.SalesRestoring, false, "Node n4 is down."},
		"a node is down during a stop": {func(c *api.Cluster) { c.SalesStopped, c.Nodes[4].Alive = new(api.Sales), false },
			api.SalesAllStopped, true, "Node n4 is down."},
		"a leader has lost its followers": {func(c *api.Cluster) { c.Nodes[4].Alive, c.Nodes[5].Alive = false, false },
			api.SalesUnknown, false, "Nodes n4 and n5 are down."},
	} {
		cluster := clusterInZones(make([]string, 7)...)
		cluster.Shards = []api.Shard{shardOn(0, "n0", "n1", "n2"), shardOn(1, "n3", "n4", "n5"), shardOn(2, "n6", "n0", "n1")}
		cluster.Shards[2].Idle = true
		tt.change(cluster)
		if effect := EffectOnSales(cluster); effect.Status() != tt.want || effect.RejectsAll() != tt.rejectsAll {
			t.Errorf("%s: EffectOnSales returned %+v, want the status %s, and RejectsAll to be %t", name, effect, tt.want, tt.rejectsAll)
		}
		if findings := Findings(cluster); !slices.ContainsFunc(findings, func(f api.Trouble) bool { return f.What == tt.finding }) {
			t.Errorf("%s: the findings are %+v, want %q", name, findings, tt.finding)
		}
	}
}

// shardOn returns a healthy shard that its first host leads.
func shardOn(number int, hosts ...string) api.Shard {
	shard := api.Shard{Shard: number, Leader: &hosts[0], Voters: hosts}
	for _, host := range hosts {
		shard.Replicas = append(shard.Replicas, api.Replica{Node: host})
	}
	return shard
}
