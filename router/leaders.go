package router

import (
	"slices"

	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/cluster/placement"
	"stockade/shard/shardrpc"
)

// This file predicts the choices of the shards' leaders from the cluster's status. It omits the facts that only delay a
// transfer, such as lag, backoffs and CPU load, so that a delayed transfer counts as pending.

// nextLeader returns the node that is about to become the leader of a shard. It returns "" if the leader will stay, or if
// no node can lead.
func nextLeader(config *clusterconfig.Cluster, status *api.Cluster, s *api.Shard) string {
	if s.Leader == nil {
		return preferredLeader(config, status, s)
	}
	leaders := make(map[int]string)
	for i := range status.Shards {
		if other := &status.Shards[i]; other.Leader != nil {
			leaders[other.Shard] = *other.Leader
		}
	}
	active := config.ActiveHosts()
	facts := placement.Group{Leader: describeVoter(config, status, s, *s.Leader), SharesSales: active.SharesSales(s.Shard)}
	for _, v := range servingHosts(config, status, s) {
		if v.Name != *s.Leader {
			v.SpreadsLeaders = active.SpreadsLeaders(leaders, s.Shard, *s.Leader, v.Name)
			facts.Followers = append(facts.Followers, v)
		}
	}
	return placement.ChooseSuccessor(&facts, placement.Rebalance)
}

// preferredLeader returns the best leader for a shard, regardless of the current one. It returns "" if no serving node
// can lead.
func preferredLeader(config *clusterconfig.Cluster, status *api.Cluster, s *api.Shard) string {
	return placement.ChooseSuccessor(&placement.Group{Followers: servingHosts(config, status, s)}, placement.MustLeave)
}

// servingHosts returns the facts about the hosts of a shard that are not drained. That includes the old voters of a move.
func servingHosts(config *clusterconfig.Cluster, status *api.Cluster, s *api.Shard) (hosts []placement.Voter) {
	names := slices.Concat(config.Hosts[s.Shard], s.Voters)
	slices.Sort(names)
	for _, host := range slices.Compact(names) {
		if v := describeVoter(config, status, s, host); !v.Drained {
			hosts = append(hosts, v)
		}
	}
	return hosts
}

// describeVoter returns the facts about a node as a voter of a shard.
func describeVoter(config *clusterconfig.Cluster, status *api.Cluster, s *api.Shard, name string) placement.Voter {
	var node api.Node
	if i := slices.IndexFunc(status.Nodes, func(n api.Node) bool { return n.ID == name }); i >= 0 {
		node = status.Nodes[i]
	}
	fitness := placement.Unfit
	if node.Alive && !node.CannotConnect && node.LostFiles == "" {
		fitness = placement.Fit
	}
	member, _ := config.Member(shardrpc.NodeID(name))
	return placement.Voter{
		Name:     name,
		Position: slices.Index(config.Hosts[s.Shard], name),
		Drained:  member.State != clusterconfig.Serving,
		PoorLink: node.PoorLink,
		SlowDisk: node.SlowDisk,
		Fitness:  fitness,
	}
}
