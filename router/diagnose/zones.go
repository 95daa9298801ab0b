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
func ofZones(v *api.Cluster) []api.Trouble {
	of := make(map[string]string)
	unnamed := make([]string, 0, len(v.Nodes))
	for i := range v.Nodes {
		n := &v.Nodes[i]
		of[n.ID] = n.Zone
		if n.Zone == "" {
			unnamed = append(unnamed, n.ID)
		}
	}
	if len(slices.Compact(slices.Sorted(maps.Values(of)))) < 2 {
		return nil
	}
	if len(unnamed) > 0 {
		return []api.Trouble{{
			Check: zones, Nodes: unnamed, Command: `echo "zone: NAME" >> /etc/stockade/node.yaml`,
			What: "Sales continue, but a zone failure could interrupt them. Some nodes have a zone, but these do not: " + strings.Join(unnamed, ", ") + ".",
			Do:   "Set a zone on each of these nodes, and restart them one at a time.",
		}}
	}
	needs := make(map[string][]int) // For each zone, the shards that have no quorum without it.
	for _, s := range v.Shards {
		voters := make(map[string]int)
		for _, node := range s.Voters {
			if zone := of[node]; zone != "" {
				voters[zone]++
				if voters[zone] == (len(s.Voters)+1)/2 {
					needs[zone] = append(needs[zone], s.Shard)
				}
			}
		}
	}
	var found []api.Trouble
	for _, zone := range slices.Sorted(maps.Keys(needs)) {
		found = append(found, api.Trouble{
			Check: zones, Command: "stockade cluster status",
			What: fmt.Sprintf("Sales continue, but a failure of zone %s would interrupt them: %s would lose quorum.", zone, api.ShardList(needs[zone])),
			Do:   "Replicas are redistributed automatically when the cluster has nodes in three zones. If it has fewer zones, add a node in another zone.",
		})
	}
	return found
}
