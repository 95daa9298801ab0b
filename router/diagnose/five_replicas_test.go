package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"stockade/router/api"
)

// clusterInZones returns a healthy cluster whose only shard has one replica for each of the given zones.
func clusterInZones(zones ...string) *api.Cluster {
	cluster := &api.Cluster{Shards: []api.Shard{{Leader: new("n0")}}}
	shard := &cluster.Shards[0]
	for i, zone := range zones {
		id := fmt.Sprint("n", i)
		cluster.Nodes = append(cluster.Nodes, api.Node{ID: id, Alive: true, Zone: zone})
		shard.Voters = append(shard.Voters, id)
		shard.Replicas = append(shard.Replicas, api.Replica{Node: id})
	}
	return cluster
}

func TestZonesOfFiveReplicas(t *testing.T) {
	if got := zoneFindings(clusterInZones("x", "x", "y", "y", "z")); len(got) != 0 {
		t.Errorf("with at most two replicas per zone, the findings are %v, want none", got)
	}
	got := zoneFindings(clusterInZones("x", "x", "x", "y", "z"))
	if len(got) != 1 || !strings.Contains(got[0].Do, "at most two share a zone") {
		t.Errorf("with three replicas in one of three zones, the findings are %v, want the advice for five replicas", got)
	}
}

func TestOutagesOfFiveReplicas(t *testing.T) {
	cluster := clusterInZones("x", "x", "y", "y", "z")
	for i, want := range []string{"can be tolerated: 1", "One more node failure will interrupt sales"} {
		cluster.Nodes[i+1].Alive = false
		cluster.FailureTolerance = FailureTolerance(cluster)
		if got := OutageFinding(cluster); got.Severe || !strings.Contains(got.Do, want) {
			t.Errorf("with %d nodes down, the finding is %+v, want a warning with %q", i+1, got, want)
		}
	}
}
