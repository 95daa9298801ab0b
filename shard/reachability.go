package shard

import (
	"slices"
	"sync"

	"stockade/shard/shardrpc"
)

// reachability detects partial network partitions, in which a node has no connection to a peer that other nodes can
// reach. Such a node should not lead shards. Leaders request transfers from each other, and the node's clients
// cannot reach the leaders on the other side of the partition.
type reachability struct {
	mu sync.Mutex
	// consecutivePartitionedPolls counts the consecutive polls in which each node lacked a connection. One poll proves
	// nothing, because the nodes do not all notice a crash at the same moment.
	consecutivePartitionedPolls map[shardrpc.NodeID]int
}

// update records one poll. connected contains the connected peers of each node. A list is nil if the node did not
// respond.
func (r *reachability) update(connected map[shardrpc.NodeID][]shardrpc.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	partitionedPolls := make(map[shardrpc.NodeID]int)
	for id, own := range connected {
		isMissing := func(other shardrpc.NodeID) bool { return other != id && !slices.Contains(own, other) }
		for _, others := range connected {
			if own != nil && slices.ContainsFunc(others, isMissing) {
				partitionedPolls[id] = r.consecutivePartitionedPolls[id] + 1
			}
		}
	}
	r.consecutivePartitionedPolls = partitionedPolls
}

// isPartitioned reports whether, in at least the last two polls, a node lacked a connection to a peer that other
// nodes reached.
func (r *reachability) isPartitioned(id shardrpc.NodeID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.consecutivePartitionedPolls[id] > 1
}
