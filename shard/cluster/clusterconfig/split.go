package clusterconfig

import (
	"slices"

	"stockade/raftfsm/format"
	"stockade/shard/cluster/placement"
)

// withSplit applies a Split change that results in the given number of active shards. It cannot be undone or repeated
// with another number.
func (c *Cluster) withSplit(activeShards int) (*Cluster, error) {
	switch {
	case c.WasSplit && activeShards == c.ActiveShards():
		return c, nil
	case c.WasSplit:
		return nil, Reject("cannot change the number of active shards: this cluster was already split to %d of its %d shards, and a split is permanent", c.ActiveShards(), c.Shards)
	case c.Shards == 1:
		return nil, Reject("cannot activate more shards: this cluster was created with only one shard, and shards cannot be added")
	case c.AnchorShards() > 1:
		return nil, Reject("cannot activate more shards: this cluster was created with %d active shards, and only a cluster with one active shard can be split", c.AnchorShards())
	case activeShards < 2 || activeShards > c.Shards:
		return nil, Reject("cannot split to %d active shards: this cluster has %d shards, so choose a number from 2 to %[2]d", activeShards, c.Shards)
	case activeShards < c.Shards && c.Format < format.PartialSplits:
		return nil, Reject(`cannot activate only some of the shards: that needs format 10, and the cluster uses format %d; upgrade all nodes, and then run "stockade cluster upgrade"`, c.Format)
	}
	next := c.nextRevision(c.Members)
	next.WasSplit = true
	if activeShards == c.Shards {
		return next, nil
	}
	next.SplitTo = activeShards
	if len(placementNodes(c.Members)) < c.Replicas {
		return next, nil // See replanIfEnoughNodes.
	}
	next.Hosts = next.hostsApartFromShard0()
	return c.replanPlacement(next)
}

// hostsApartFromShard0 returns the table of hosts without the replicas of newly active shards that share a node with
// shard 0. A plan then moves those replicas, which are still empty, and not those of shard 0.
func (c *Cluster) hostsApartFromShard0() placement.Table {
	hosts := slices.Clone(c.Hosts)
	for shard := 1; shard < c.ActiveShards(); shard++ {
		hosts[shard] = slices.DeleteFunc(slices.Clone(hosts[shard]), func(host string) bool {
			return slices.Contains(c.Hosts[0], host) && host != string(c.PinnedLeader(shard))
		})
	}
	return hosts
}

// planHosts places the replicas of all shards on the given nodes. If several shards are active and others are not, it
// spreads each of the two groups on its own, so that the active shards do not share nodes while other nodes are idle.
func (c *Cluster) planHosts(nodes []placement.Node, replicas int) (placement.Table, error) {
	active := c.ActiveShards()
	if active == 1 || active == c.Shards {
		return placement.Plan(nodes, replicas, c.Hosts, c.PinnedShards...)
	}
	// Shard 0 anchors every SKU, so a change of its leader would interrupt the other shards too.
	activeHosts, err := placement.Plan(nodes, replicas, c.Hosts[:active], append([]int{0}, c.PinnedShards...)...)
	if err != nil {
		return nil, err
	}
	var pinnedInactive []int // Counted from the first inactive shard.
	for _, shard := range c.PinnedShards {
		if shard >= active {
			pinnedInactive = append(pinnedInactive, shard-active)
		}
	}
	inactiveHosts, err := placement.Plan(nodes, replicas, c.Hosts[active:], pinnedInactive...)
	return slices.Concat(activeHosts, inactiveHosts), err
}
