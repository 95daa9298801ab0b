package diagnose

import (
	"maps"
	"slices"

	"stockade/router/api"
)

// Placement says where the voting replicas of the active shards are, or where a plan puts them.
type Placement struct {
	Hosts  [][]string        // The nodes of each active shard, indexed by shard.
	Zones  map[string]string // The zone of each node. It is empty for a node without a zone.
	Failed map[int][]string  // For each shard, the hosts that do not count toward its quorum now. It is nil for a plan.
}

// CurrentPlacement returns the placement in a cluster's status. To evaluate a plan, use PlannedPlacement.
func CurrentPlacement(cluster *api.Cluster) Placement {
	if unknownStateFinding(cluster) != nil {
		return Placement{}
	}
	var hosts [][]string
	failed := make(map[int][]string)
	for i, s := range ActiveShards(cluster) {
		hosts = append(hosts, s.Voters)
		working := workingVoters(cluster, &s)
		failed[i] = slices.DeleteFunc(slices.Clone(s.Voters), func(voter string) bool { return slices.Contains(working, voter) })
	}
	placement := PlannedPlacement(cluster, hosts)
	placement.Failed = failed
	return placement
}

// PlannedPlacement returns the placement in which the active shards have the given hosts, and all of those hosts work.
func PlannedPlacement(cluster *api.Cluster, hosts [][]string) Placement {
	zones := make(map[string]string)
	for i := range cluster.Nodes {
		zones[cluster.Nodes[i].ID] = cluster.Nodes[i].Zone
	}
	return Placement{Hosts: hosts, Zones: zones}
}

// ZoneTolerance says whether every active shard keeps its quorum if any one zone is lost.
type ZoneTolerance struct {
	Survives api.ZoneSurvival
	// DependentShards has, for each zone, the shards that have no quorum without it.
	DependentShards map[string][]int
}

// CriticalZones returns the sorted zones whose loss would interrupt sales. The list can be empty although Survives is
// api.ZoneSurvivalNo, if a shard depends on a single node that has no zone.
func (t ZoneTolerance) CriticalZones() []string { return slices.Sorted(maps.Keys(t.DependentShards)) }

// ZoneTolerance returns whether the placement survives the loss of a zone. A host without a zone may share one with any
// other host, so the result is then unknown, unless a shard would lose its quorum in any case.
func (p Placement) ZoneTolerance() ZoneTolerance {
	dependentShards := make(map[string][]int)
	var losesQuorum, isUncertain bool
	for shard, hosts := range p.Hosts {
		if len(hosts) == 0 { // No replica of the shard has reported its voters.
			isUncertain = true
			continue
		}
		spare := -(len(hosts)/2 + 1)
		workingByZone := make(map[string]int)
		for _, host := range hosts {
			if !slices.Contains(p.Failed[shard], host) {
				spare++
				workingByZone[p.Zones[host]]++
			}
		}
		losesQuorum = losesQuorum || spare < 1
		isUncertain = isUncertain || workingByZone[""] > 0
		for zone, working := range workingByZone {
			if zone != "" && working > spare {
				losesQuorum = true
				dependentShards[zone] = append(dependentShards[zone], shard)
			}
		}
	}
	switch {
	case losesQuorum:
		return ZoneTolerance{Survives: api.ZoneSurvivalNo, DependentShards: dependentShards}
	case isUncertain || len(p.Hosts) == 0:
		return ZoneTolerance{Survives: api.ZoneSurvivalUnknown}
	}
	return ZoneTolerance{Survives: api.ZoneSurvivalYes}
}
