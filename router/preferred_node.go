package router

// PreferredNode returns the data address to which clients should send their writes, or "" if they should spread them.
//
// A write that arrives at the leader saves a network round trip. But the leader limits the peak throughput, so it is
// preferred only while it has spare CPU time, and never in a cluster that is large enough to make it a fallback node.
func (r *core) PreferredNode() string {
	if r.activeShardCount() > 1 {
		return ""
	}
	address, nodes := r.dispatcher.Directory().LeaderWithSpareCPU()
	if nodes > minNonLeadersPerActiveShard {
		return ""
	}
	return address
}
