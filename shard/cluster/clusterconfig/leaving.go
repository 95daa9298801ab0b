package clusterconfig

import "stockade/shard/shardrpc"

// LeavingNodes returns the members that are being removed.
func (c *Cluster) LeavingNodes() (ids []shardrpc.NodeID) {
	for _, m := range c.Members {
		if m.State == Leaving {
			ids = append(ids, m.ID)
		}
	}
	return ids
}
