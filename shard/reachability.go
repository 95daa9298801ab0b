package shard

import (
	"slices"
	"sync"

	"stockade/shard/shardrpc"
)

// reachability knows which nodes have no connection with a node that others reach. Such a node had better lead nothing:
// leaders ask each other for units, and its own clients miss what is led on the other side.
type reachability struct {
	mu               sync.Mutex
	partitionedPolls map[shardrpc.NodeID]int // in how many looks in a row; a node that dies is not missed by all at once
}

// update takes whom each node reaches. Nodes of older versions don't say.
func (r *reachability) update(connected map[shardrpc.NodeID][]shardrpc.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	broken := make(map[shardrpc.NodeID]int)
	for id, own := range connected {
		for _, others := range connected {
			if own != nil && slices.ContainsFunc(others, func(o shardrpc.NodeID) bool { return o != id && !slices.Contains(own, o) }) {
				broken[id] = r.partitionedPolls[id] + 1
			}
		}
	}
	r.partitionedPolls = broken
}

// isPartitioned reports whether a node misses one that others reach.
func (r *reachability) isPartitioned(id shardrpc.NodeID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.partitionedPolls[id] > 1
}
