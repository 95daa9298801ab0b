package router

// PreferredNode returns the data address to which clients should send their writes, or "" if they should spread them.
//
// A write that arrives at the leader saves a network round trip. But the leader limits the peak throughput, so it is
// preferred only while it has spare CPU time, and never in a cluster whose nodes alone make it a fallback node.
// Standalone routers do not end the preference, so adding them does not slow down a client that uses the nodes.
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
