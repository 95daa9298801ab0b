package router

import "time"

// maxPreferringLatency is the longest that a write may take for its response to name a preferred node. The leader needs
// up to half a second to report that it is busy, but its backlog delays the writes on every node at once.
const maxPreferringLatency = 10 * time.Millisecond

// PreferredNode returns the data address to which clients should send their writes, or "" if they should spread them.
// The latency is that of the write whose response names the node.
//
// A write that arrives at the leader saves a network round trip. But the leader limits the peak throughput, so it is
// preferred only while it has spare CPU time, and never in a cluster that is large enough to make it a fallback node.
func (r *core) PreferredNode(latency time.Duration) string {
	if r.activeShardCount() > 1 {
		return ""
	}
	address, nodes := r.dispatcher.Directory().LeaderWithSpareCPU()
	if nodes > minNonLeadersPerActiveShard || latency > maxPreferringLatency {
		return ""
	}
	return address
}
