package console

import (
	"testing"

	"stockade/router/api"
)

// clusterInThreeZones returns a healthy cluster with one shard.
func clusterInThreeZones() api.Cluster {
	cluster := api.Cluster{FailureTolerance: 1}
	shard := api.Shard{Leader: new("a"), Voters: []string{"a", "b", "c"}}
	for _, id := range shard.Voters {
		cluster.Nodes = append(cluster.Nodes, api.Node{ID: id, Alive: true, Zone: "zone-" + id})
		shard.Replicas = append(shard.Replicas, api.Replica{Node: id})
	}
	cluster.Shards = []api.Shard{shard}
	return cluster
}

func TestSKUIsNotOnSaleWhileMemoryIsFull(t *testing.T) {
	m := &api.Moment{Cluster: clusterInThreeZones(), SKU: &api.SKU{Sums: api.Sums{OnHand: 5, Available: 5}}}
	m.Cluster.Nodes[2].MemoryUsed = 1
	if got, want := describeSaleState(m), "New reservations are rejected"; got != want {
		t.Errorf("describeSaleState returned %q, want %q", got, want)
	}
}

func TestHealthSummaryNamesZoneTolerance(t *testing.T) {
	for zone, want := range map[string]string{
		"zone-c": "Can tolerate 1 node failure. Survives the loss of a zone.",
		"zone-a": "Can tolerate 1 node failure. Does not survive the loss of a zone.",
	} {
		m := &api.Moment{Cluster: clusterInThreeZones()}
		m.Cluster.Nodes[2].Zone = zone
		if got := summarizeHealth(m).Do; got != want {
			t.Errorf("with node c in %s, the summary ends with %q, want %q", zone, got, want)
		}
	}
}
