package doctor

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/cluster/placement"
)

// checkPlacement reports active shards that share nodes or a leader without need. Each of them must have a leader.
func checkPlacement(o *observations) []Finding {
	if found := checkSharedNodes(&o.cluster); found != nil {
		return found // Its remedy spreads the leaders too.
	}
	return checkLeaderBalance(o)
}

// checkSharedNodes reports active shards that would share fewer nodes after a new plan. It asks the planner, so that it
// accepts what zones and pinned leaders require. It reports nothing while replicas are moving.
func checkSharedNodes(cluster *api.Cluster) []Finding {
	var nodes []placement.Node
	for _, n := range cluster.Nodes {
		if n.State != string(clusterconfig.Leaving) {
			nodes = append(nodes, placement.Node{Name: n.ID, Zone: n.Zone})
		}
	}
	var current placement.Table
	var descriptions []string
	pinned := []int{0} // In most clusters, a plan keeps the leader of shard 0.
	for _, s := range diagnose.ActiveShards(cluster) {
		if len(s.Replicas) != len(s.Voters) || len(s.Voters) != len(cluster.Shards[0].Voters) {
			return nil
		}
		leader := cmp.Or(s.PinnedLeader, *s.Leader)
		followers := slices.DeleteFunc(slices.Clone(s.Voters), func(voter string) bool { return voter == leader })
		current = append(current, append([]string{leader}, followers...))
		descriptions = append(descriptions, fmt.Sprintf("shard %d is on %s", s.Shard, diagnose.JoinWithAnd(s.Voters)))
		if s.PinnedLeader != "" {
			pinned = append(pinned, s.Shard)
		}
	}
	if len(current) < 2 {
		return nil
	}
	planned, err := placement.Plan(nodes, len(current[0]), current, pinned...)
	if err != nil || sameNodePairs(planned) >= sameNodePairs(current) {
		return nil
	}
	const advice = "This reduces throughput under high load. Spread the replicas with this command, " +
		"which activates no further shard"
	finding := newFinding(levelWarning, advice, "active shards share nodes although other nodes have room: %s", strings.Join(descriptions, "; "))
	return []Finding{finding.withRemedy("", diagnose.SpreadCommand(cluster))}
}

// sameNodePairs returns the number of pairs of replicas that share a node.
func sameNodePairs(table placement.Table) (pairs int) {
	replicas := make(map[string]int)
	for _, host := range slices.Concat(table...) {
		pairs += replicas[host]
		replicas[host]++
	}
	return pairs
}

// checkLeaderBalance reports a node that leads far more shards than another, unless all of them are pinned to it. It
// ignores nodes that must not lead.
func checkLeaderBalance(o *observations) []Finding {
	leads := make(map[string]int)
	leadsUnpinned := make(map[string]bool)
	for _, s := range diagnose.ActiveShards(&o.cluster) {
		leads[*s.Leader]++
		if s.PinnedLeader != *s.Leader {
			leadsUnpinned[*s.Leader] = true
		}
	}
	var words []string
	least, most := math.MaxInt, 0
	for _, n := range o.cluster.Nodes {
		if n.Alive && n.State != "drained" && !n.SlowDisk && !n.PoorLink && !n.CannotConnect && n.LostFiles == "" {
			least = min(least, leads[n.ID])
			if leadsUnpinned[n.ID] {
				most = max(most, leads[n.ID])
			}
			words = append(words, fmt.Sprintf("%s leads %d", n.ID, leads[n.ID]))
		}
	}
	if most-least <= 1 {
		return nil
	}
	const advice = "This reduces throughput under high load. If it persists, spread the leaders with this command, which " +
		"activates no further shard. If leaders are pinned or nodes are drained, use stockade cluster handoff SHARD --to NODE instead"
	finding := newFinding(levelWarning, advice, "shard leadership is unbalanced: %s", strings.Join(words, ", "))
	return []Finding{finding.withRemedy("", diagnose.SpreadCommand(&o.cluster))}
}

// checkZones reports that the cluster survives the loss of a zone, or that it has no zones. Package diagnose reports
// the other cases.
func checkZones(o *observations) []Finding {
	hasZones := slices.ContainsFunc(o.cluster.Nodes, func(n api.Node) bool { return n.Zone != "" })
	switch survives := diagnose.CurrentPlacement(&o.cluster).ZoneTolerance().Survives; {
	case survives == api.ZoneSurvivalYes:
		return []Finding{newFinding(levelOK, "", "the cluster survives the loss of any one zone")}
	case survives == api.ZoneSurvivalUnknown && !hasZones:
		return []Finding{newFinding(levelOK, "", "no node has a zone, so it is unknown whether the cluster survives the loss of a zone")}
	}
	return nil
}
