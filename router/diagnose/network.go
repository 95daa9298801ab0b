package diagnose

import (
	"fmt"
	"net"
	"time"

	"stockade/router/api"
)

// RoundTrip returns the round trip within which a node reaches a majority of the nodes. It returns 0 if that is
// unknown.
func RoundTrip(n *api.Node) time.Duration {
	return time.Duration(n.RoundTripMS * float64(time.Millisecond))
}

// roundTripFindings returns one finding that names all nodes that are too far from a majority of the nodes.
func roundTripFindings(cluster *api.Cluster) []finding {
	limit, condition := MaxRoundTrip, ""
	if len(ActiveShards(cluster)) > 1 {
		limit, condition = MaxRoundTripWithSeveralShards, " with several active shards"
	}
	var distant, roundTrips []string
	for i := range cluster.Nodes {
		n := &cluster.Nodes[i]
		if roundTrip := RoundTrip(n); roundTrip > limit {
			distant = append(distant, n.ID)
			roundTrips = append(roundTrips, FormatLatency(roundTrip)+" from node "+n.ID)
		}
	}
	if len(distant) == 0 {
		return nil
	}
	return []finding{{
		Check: checkNameNetwork, Nodes: distant[:1], Runbook: "StockadeSlowNetwork",
		Command:   "ping -c 5 " + hostOfAnotherNode(cluster, distant[0]),
		Condition: "the network is slow: a round trip to the other nodes takes " + JoinWithAnd(roundTrips),
		Do: fmt.Sprintf("Stockade supports up to %s%s. Check the network for congestion, and run all nodes in one region.",
			FormatLatency(limit), condition),
	}}
}

// poorLinkFindings returns one finding that names all nodes whose network link loses packets or flaps.
func poorLinkFindings(cluster *api.Cluster) []finding {
	var poor []string
	hasGoodNode := false
	for i := range cluster.Nodes {
		if n := &cluster.Nodes[i]; n.PoorLink {
			poor = append(poor, n.ID)
		} else if n.Alive {
			hasGoodNode = true
		}
	}
	if len(poor) == 0 {
		return nil
	}
	subject := "the network link of node " + poor[0] + " has"
	if len(poor) > 1 {
		subject = "the network links of nodes " + JoinWithAnd(poor) + " have"
	}
	advice := "Check the network that the nodes share. Leadership stays in place, because no node has a better link."
	if hasGoodNode {
		advice = "Check the machine's network interface and its bandwidth limits. Other nodes lead until the link has been good for a few minutes."
	}
	return []finding{{
		Check: checkNameNetwork, Nodes: poor[:1], Runbook: "StockadeSlowNetwork",
		Command:   "ping -c 100 -i 0.2 " + hostOfAnotherNode(cluster, poor[0]),
		Condition: subject + " recently lost packets or gone down repeatedly",
		Do:        advice,
	}}
}

// hostOfAnotherNode returns the host of a live node other than the given one, or a placeholder if there is none.
func hostOfAnotherNode(cluster *api.Cluster, id string) string {
	for i := range cluster.Nodes {
		n := &cluster.Nodes[i]
		if host, _, err := net.SplitHostPort(n.Peer); err == nil && n.Alive && n.ID != id {
			return host
		}
	}
	return "OTHER_NODE"
}
