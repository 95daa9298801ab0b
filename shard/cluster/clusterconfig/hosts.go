package clusterconfig

import (
	"slices"

	"stockade/shard/cluster/placement"
)

// This file assigns the replicas to nodes. The active shards are planned after formation, a join, a removal, a zone change, a
// split and a restore. The inactive shards use the nodes of shard 0, so that they have a quorum whenever shard 0 has one.
// Only the leader of shard 0 plans, and it stores the result, so releases need not agree on these rules.

// ReplanChange returns the change that plans the replicas of all shards again.
func ReplanChange() Change { return Change{Op: opReplan} }

// FollowShard0Change returns the change that moves the inactive shards to the nodes of shard 0. It moves no active shard.
func FollowShard0Change() Change { return Change{Op: opFollowShard0} }

// replanned plans the replicas of an otherwise unchanged cluster. It returns c itself if the plan cannot be improved.
func (c *Cluster) replanned() (*Cluster, error) {
	next, err := c.replanIfEnoughNodes(c.nextRevision(c.Members))
	if err != nil {
		return nil, err
	}
	return c.withHosts(next.Hosts), nil
}

// withHosts returns the next revision with the given hosts, or c itself if it has them.
func (c *Cluster) withHosts(hosts placement.Table) *Cluster {
	if hosts.Equal(c.Hosts) {
		return c
	}
	next := c.nextRevision(c.Members)
	next.Hosts = hosts
	return next
}

// replanIfEnoughNodes calls replanPlacement if there are enough nodes for the configured number of replicas. Until
// then, the replicas stay where they are, because spreading them over more nodes without adding replicas only adds
// points of failure.
func (c *Cluster) replanIfEnoughNodes(next *Cluster) (*Cluster, error) {
	if len(placementNodes(next.Members)) < c.Replicas {
		return next, nil
	}
	return c.replanPlacement(next)
}

// replanPlacement recomputes the replica placement of next, which is a successor of c. It does nothing if next is c
// itself.
func (c *Cluster) replanPlacement(next *Cluster) (*Cluster, error) {
	if next == c {
		return c, nil
	}
	nodes, replicas := placementNodes(next.Members), len(c.Hosts[0])
	if len(nodes) >= c.Replicas {
		replicas = c.Replicas
	}
	if len(nodes) < replicas {
		return nil, Reject("each shard requires %d replicas, but only %d nodes would remain: add a node first, or use stockade cluster replace if the node has lost its disk", replicas, len(nodes))
	}
	next.PinnedShards = nil
	for shard := range c.Shards {
		if leader, isPinned := next.Member(c.PinnedLeader(shard)); isPinned && leader.State != Leaving {
			next.PinnedShards = append(next.PinnedShards, shard)
		}
	}
	hosts, err := next.planHosts(nodes, replicas)
	if err != nil {
		return nil, &RejectedError{Reason: err.Error()}
	}
	next.Hosts = hosts
	return next, nil
}

// planHosts spreads the active shards over the given nodes, and returns the hosts of all shards.
func (c *Cluster) planHosts(nodes []placement.Node, replicas int) (placement.Table, error) {
	pinned := c.PinnedShards
	if c.AnchorShards() == 1 { // Shard 0 anchors every SKU, so a change of its leader would interrupt all shards.
		pinned = append([]int{0}, pinned...)
	}
	active, err := placement.Plan(nodes, replicas, c.ActiveHosts(), pinned...)
	if err != nil {
		return nil, err
	}
	return c.appendInactiveHosts(active), nil
}

// ActiveHosts returns the hosts of the active shards.
func (c *Cluster) ActiveHosts() placement.Table { return c.Hosts[:c.ActiveShards()] }

// appendInactiveHosts returns the hosts of all shards, given those of the active shards.
func (c *Cluster) appendInactiveHosts(active placement.Table) placement.Table {
	hosts := slices.Clone(active)
	for shard := len(active); shard < c.Shards; shard++ {
		hosts = append(hosts, c.hostsOfInactiveShard(shard, active[0]))
	}
	return hosts
}

// hostsOfInactiveShard returns the hosts of shard 0, in an order that keeps the inactive shard's leader if possible. A
// pinned leader stays even if it does not host shard 0.
func (c *Cluster) hostsOfInactiveShard(shard int, hostsOfShard0 []string) []string {
	hosts := slices.DeleteFunc(slices.Clone(c.Hosts[shard]), func(host string) bool {
		return !slices.Contains(hostsOfShard0, host) && host != string(c.PinnedLeader(shard))
	})
	for _, host := range hostsOfShard0 {
		if !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts[:len(hostsOfShard0)]
}
