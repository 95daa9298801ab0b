package router

import (
	"context"
	"slices"

	"stockade/router/api"
	"stockade/shard/shardrpc"
)

const (
	// minNonLeadersPerActiveShard is the number of other nodes and standalone routers that each active shard needs before
	// its leader becomes a fallback node. With four, each of the others receives at most a quarter more HTTP requests
	// than with an even distribution. With fewer, the others would become the bottleneck in place of the leader.
	minNonLeadersPerActiveShard = 4
	// minOtherNodesPerActiveShard is how many of these must be nodes, because some clients know only the nodes.
	minOtherNodesPerActiveShard = 2
)

// markFallbackNodes sets Fallback on the nodes that should receive requests only if the others fail.
func markFallbackNodes(cluster *api.Cluster) {
	markPoorLinksAsFallback(cluster)
	markLeadersAsFallback(cluster)
}

// isUsable reports whether a node can take the requests of a fallback node. A node that is not serving is about to be
// stopped.
func isUsable(node *api.Node) bool { return node.Alive && node.State == "serving" && !node.PoorLink }

// markPoorLinksAsFallback marks the nodes with a poor link, provided that most nodes can take their share of the
// requests. Such a node delays the requests that it forwards, even if it leads no shard.
func markPoorLinksAsFallback(cluster *api.Cluster) {
	usable := 0
	for i := range cluster.Nodes {
		if isUsable(&cluster.Nodes[i]) {
			usable++
		}
	}
	for i := range cluster.Nodes {
		cluster.Nodes[i].Fallback = cluster.Nodes[i].PoorLink && 2*usable > len(cluster.Nodes)
	}
}

// markLeadersAsFallback marks the leaders of the active shards, provided that enough other nodes and standalone routers
// can take their share of the requests.
//
// The rule ignores the load. Sparing an idle leader costs no throughput, and load balancers follow a change too slowly
// for a rule like that of PreferredNode. Three nodes alone need the leader's CPU time for HTTP, even if it is busy.
func markLeadersAsFallback(cluster *api.Cluster) {
	activeShards := 0
	leaders := make(map[string]bool)
	for i := range cluster.Shards {
		shard := &cluster.Shards[i]
		if shard.Idle {
			continue
		}
		activeShards++
		if shard.Leader != nil {
			leaders[*shard.Leader] = true
		}
	}
	otherNodes := 0
	for i := range cluster.Nodes {
		node := &cluster.Nodes[i]
		if isUsable(node) && !leaders[node.ID] {
			otherNodes++
		}
	}
	nonLeaders := otherNodes + countLiveRouters(cluster)
	if otherNodes < minOtherNodesPerActiveShard*activeShards || nonLeaders < minNonLeadersPerActiveShard*activeShards {
		return
	}
	for i := range cluster.Nodes {
		if leaders[cluster.Nodes[i].ID] {
			cluster.Nodes[i].Fallback = true
		}
	}
}

func countLiveRouters(cluster *api.Cluster) (count int) {
	for i := range cluster.Routers {
		if cluster.Routers[i].Alive {
			count++
		}
	}
	return count
}

// IsFallback reports whether the cluster status marks a node as a fallback. It returns false if that is unavailable,
// and for the empty ID of a standalone router.
func (r *clusterOps) IsFallback(ctx context.Context, id shardrpc.NodeID) bool {
	if id == "" {
		return false
	}
	status, err := r.CachedCluster(ctx)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(status.Nodes, func(node api.Node) bool { return node.ID == string(id) && node.Fallback })
}
