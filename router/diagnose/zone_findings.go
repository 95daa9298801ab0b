package diagnose

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"stockade/router/api"
)

// zoneFindings reports why the cluster might not survive the loss of a zone. It reports nothing if no node has a zone.
func zoneFindings(cluster *api.Cluster) []finding {
	nodesByZone := groupByZone(cluster)
	withoutZone := matchingNodeIDs(cluster, func(n *api.Node) bool { return n.Zone == "" })
	switch {
	case len(nodesByZone) == 0:
		return nil
	case len(withoutZone) > 0:
		return []finding{{
			Check: checkNameZones, Nodes: withoutZone, Command: "editor /etc/stockade/node.yaml",
			Condition: "the cluster may not survive the loss of a zone. Some nodes have a zone, but these do not: " + strings.Join(withoutZone, ", "),
			Do:        "Set a zone on each of these nodes, and restart them one at a time.",
		}}
	case len(nodesByZone) == 1: // This is only a note, because many clusters are meant to run in one zone.
		return []finding{{
			Check: checkNameZones, Note: true, Command: "stockade cluster status", Link: linkNone,
			Condition: fmt.Sprintf("all nodes are in zone %s, so the cluster would not survive the loss of that zone", cluster.Nodes[0].Zone),
			Do:        "To survive the loss of a zone, run the nodes in three zones.",
		}}
	}
	if findings := crowdedZoneFindings(cluster); findings != nil {
		return findings
	}
	// If no node may fail at all, another finding says so.
	if critical := CurrentPlacement(cluster).ZoneTolerance().CriticalZones(); len(critical) > 0 && cluster.FailureTolerance > 0 {
		return []finding{{
			Check: checkNameZones, Command: "stockade cluster status",
			Condition: "the cluster would not survive the loss of zone " + strings.Join(critical, " or ") + " while a replica is down or behind",
			Do:        "Start the nodes that are down, and wait until their replicas have caught up.",
		}}
	}
	return nil
}

// crowdedZoneFindings reports the zones on which a shard would depend even if all its voters worked.
func crowdedZoneFindings(cluster *api.Cluster) (findings []finding) {
	tolerance := PlannedPlacement(cluster, CurrentPlacement(cluster).Hosts).ZoneTolerance()
	for _, zone := range tolerance.CriticalZones() {
		f := finding{
			Check: checkNameZones, Command: "stockade cluster status",
			Condition: fmt.Sprintf("the cluster would not survive the loss of zone %s: %s would lose quorum", zone, api.ShardList(tolerance.DependentShards[zone])),
		}
		addCrowdedZoneAdvice(&f, cluster, zone)
		findings = append(findings, f)
	}
	return findings
}

// addCrowdedZoneAdvice names a step that spreads the replicas. The cluster plans them only after a change, so waiting
// helps only while a move is pending.
func addCrowdedZoneAdvice(f *finding, cluster *api.Cluster, zone string) {
	replicas := 3 // A shard has one more voter during a move.
	if slices.ContainsFunc(cluster.Shards, func(s api.Shard) bool { return len(s.Voters) >= 5 }) {
		replicas = 5
	}
	usableNodes := 0 // No zone may have more than a minority of a shard's replicas.
	for _, nodes := range groupByZone(cluster) {
		staying := slices.DeleteFunc(nodes, func(n *api.Node) bool { return n.State == "leaving" })
		usableNodes += min(len(staying), replicas/2)
	}
	const awaitMoves = "If the status lists pending operations, start the nodes that are down and wait for the operations. "
	switch {
	case usableNodes < replicas && replicas == 5:
		f.Do = "The cluster needs five nodes of which at most two share a zone. Add nodes in a new zone, or in a zone that has only one node."
	case usableNodes < replicas:
		f.Do = "The cluster needs nodes in three zones. Add a node in another zone."
	case len(ActiveShards(cluster)) > 1:
		f.Do = awaitMoves + "Otherwise, spread the replicas with this command, which activates no further shard."
		f.Command = SpreadCommand(cluster)
	default:
		f.Do = awaitMoves + "Otherwise, remove one of the shard's nodes in zone " + zone + ", which moves its replica to another zone."
	}
}

// SpreadCommand returns the command that plans the replicas again. It needs several active shards.
func SpreadCommand(cluster *api.Cluster) string {
	return fmt.Sprint("stockade cluster split --to ", len(ActiveShards(cluster)))
}

// groupByZone returns the nodes of each zone. It omits the nodes without a zone.
func groupByZone(cluster *api.Cluster) map[string][]*api.Node {
	nodesByZone := make(map[string][]*api.Node)
	for i := range cluster.Nodes {
		if n := &cluster.Nodes[i]; n.Zone != "" {
			nodesByZone[n.Zone] = append(nodesByZone[n.Zone], n)
		}
	}
	return nodesByZone
}

// silentZones returns the sorted zones in which no node responds.
func silentZones(cluster *api.Cluster) (zones []string) {
	nodesByZone := groupByZone(cluster)
	for _, zone := range slices.Sorted(maps.Keys(nodesByZone)) {
		if !slices.ContainsFunc(nodesByZone[zone], func(n *api.Node) bool { return n.Alive }) {
			zones = append(zones, zone)
		}
	}
	return zones
}

// zoneList formats a list that is not empty, such as "zone x" or "zones x and y".
func zoneList(zones []string) string {
	if len(zones) == 1 {
		return "zone " + zones[0]
	}
	return "zones " + JoinWithAnd(zones)
}
