package diagnose

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"stockade/router/api"
)

// zoneFindings reports zones whose failure would cost a shard its quorum, and nodes without a zone. It reports
// nothing if all nodes are in one zone, because the operator then expects no zone redundancy.
func zoneFindings(cluster *api.Cluster) []api.Trouble {
	zoneByNode := make(map[string]string)
	withoutZone := make([]string, 0, len(cluster.Nodes))
	for i := range cluster.Nodes {
		n := &cluster.Nodes[i]
		zoneByNode[n.ID] = n.Zone
		if n.Zone == "" {
			withoutZone = append(withoutZone, n.ID)
		}
	}
	if len(slices.Compact(slices.Sorted(maps.Values(zoneByNode)))) < 2 {
		return nil
	}
	if len(withoutZone) > 0 {
		return []api.Trouble{{
			Check: checkNameZones, Nodes: withoutZone, Command: `echo "zone: NAME" >> /etc/stockade/node.yaml`,
			What: "Sales continue, but a zone failure could interrupt them. Some nodes have a zone, but these do not: " + strings.Join(withoutZone, ", ") + ".",
			Do:   "Set a zone on each of these nodes, and restart them one at a time.",
		}}
	}
	dependentShards := make(map[string][]int) // For each zone, the shards that have no quorum without it.
	for _, s := range ActiveShards(cluster) {
		voters := make(map[string]int)
		for _, node := range s.Voters {
			if zone := zoneByNode[node]; zone != "" {
				voters[zone]++
				if voters[zone] == (len(s.Voters)+1)/2 {
					dependentShards[zone] = append(dependentShards[zone], s.Shard)
				}
			}
		}
	}
	var findings []api.Trouble
	for _, zone := range slices.Sorted(maps.Keys(dependentShards)) {
		findings = append(findings, api.Trouble{
			Check: checkNameZones, Command: "stockade cluster status",
			What: fmt.Sprintf("Sales continue, but a failure of zone %s would interrupt them: %s would lose quorum.", zone, api.ShardList(dependentShards[zone])),
			Do:   zoneAdvice(cluster),
		})
	}
	return findings
}

// zoneAdvice says which nodes a cluster needs to survive the failure of any zone.
func zoneAdvice(cluster *api.Cluster) string {
	if slices.ContainsFunc(cluster.Shards, func(s api.Shard) bool { return len(s.Voters) >= 5 }) {
		return "Replicas are redistributed automatically when the cluster has five nodes of which at most two share a zone. " +
			"Otherwise, add nodes in a new zone, or in a zone that has only one node."
	}
	return "Replicas are redistributed automatically when the cluster has nodes in three zones. If it has fewer zones, add a node in another zone."
}
