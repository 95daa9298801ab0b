package router

import (
	"context"
	"slices"

	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// minNonLeadersPerActiveShard is the number of other nodes that each active shard needs before its leader becomes a
// fallback node. With four, each of the others receives at most a quarter more HTTP requests than with an even
// distribution. With fewer, the others would become the bottleneck in place of the leader.
const minNonLeadersPerActiveShard = 4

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

// markLeadersAsFallback marks the leaders of the active shards, provided that enough other nodes can take their share
// of the requests.
//
// The rule ignores the load. Sparing an idle leader costs no throughput, and load balancers follow a change too slowly
// for a rule like that of PreferredNode.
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
	others := 0
	for i := range cluster.Nodes {
		node := &cluster.Nodes[i]
		if isUsable(node) && !leaders[node.ID] {
			others++
		}
	}
	if others < minNonLeadersPerActiveShard*activeShards {
		return
	}
	for i := range cluster.Nodes {
		if leaders[cluster.Nodes[i].ID] {
			cluster.Nodes[i].Fallback = true
		}
	}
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
