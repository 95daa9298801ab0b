package server

import (
	"slices"

	"stockade/allocator"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// This file has the checks of whether a node can stand in for another node. They do not affect the default mode of the
// readiness probe, because a move can wait indefinitely for another newcomer, and the node can sell meanwhile.

// notVotingReason returns why this node does not add to a shard's failure tolerance yet. It returns "" if the node does,
// or if the shard is not assigned to it. local is the status of the local replica, or nil if there is none.
func (h *health) notVotingReason(id allocator.ShardID, local *shardrpc.ShardStatus) string {
	if h.localNode == nil || !slices.Contains(h.config().Hosts[id], string(h.self)) {
		return ""
	}
	isPredecessor := func(voter shardrpc.NodeID) bool { return voter != h.self && clusterconfig.NodeOf(voter) == h.self }
	switch {
	case local == nil:
		return "the local replica is not open yet"
	case !slices.Contains(local.Voters, h.self):
		return "the local replica is not a voter yet"
	case slices.ContainsFunc(local.Voters, isPredecessor):
		return "the replica that this node replaces is still a voter"
	}
	return ""
}

// isCopyingHistory reports whether a node is copying the sales history or the event history of a shard from its peers.
func isCopyingHistory(node *shardrpc.Status) bool {
	copiesEvents := func(s shardrpc.ShardStatus) bool { return s.BackfillPercent != nil }
	return node.IsCopyingHistory || slices.ContainsFunc(node.Shards, copiesEvents)
}
