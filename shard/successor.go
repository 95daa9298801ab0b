package shard

import (
	"context"
	"math"
	"slices"

	"github.com/hashicorp/raft"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/cluster/placement"
	"stockade/shard/shardrpc"
)

// This file gathers the facts from which placement.ChooseSuccessor chooses the next leader.

// describeVoter returns the facts about a server that every replica knows.
func (r *replica) describeVoter(c *clusterconfig.Cluster, server string) placement.Voter {
	node := clusterconfig.NodeOf(server)
	member, _ := c.Member(node)
	return placement.Voter{
		Name:        server,
		Position:    slices.Index(c.ServerIDs(r.shard), server),
		Drained:     member.State != clusterconfig.Serving,
		Partitioned: r.env.reachability.isPartitioned(node),
		PoorLink:    r.env.links.isPoor(node),
		SlowDisk:    r.env.disks.isSlow(node),
	}
}

// describeGroup returns the facts that the leader knows without a request. probeFollowers adds the others.
func (r *replica) describeGroup(c *clusterconfig.Cluster) *placement.Group {
	facts := &placement.Group{
		Leader:          r.describeVoter(c, string(r.env.groupConfig.Self)),
		Pinned:          c.PinnedLeader(int(r.shard)) != "",
		LeaderSaturated: r.env.cfg.cpuLoad().IsSaturated,
		SharesSales:     c.ActiveHosts().SharesSales(int(r.shard)),
	}
	facts.Leader.FsyncLatency = r.env.disks.latency()
	connected := r.env.connectedPeers()
	for _, server := range r.otherVoters() {
		v := r.describeVoter(c, server)
		member, _ := c.Member(clusterconfig.NodeOf(server))
		v.Connected = member.ServerID() == server && slices.Contains(connected, member.ID)
		v.Lag = r.lagOf(server)
		v.BackedOff = r.backoff.isWaiting(server)
		facts.Followers = append(facts.Followers, v)
	}
	return facts
}

// lagOf returns the value of placement.Voter.Lag for a follower.
func (r *replica) lagOf(server string) uint64 {
	if r.group.IsServerCaughtUp(server) {
		return 0
	}
	if lag := r.group.FollowerLags()[raft.ServerID(server)]; lag > 0 {
		return lag
	}
	return math.MaxUint64 // The server does not respond.
}

func isCaughtUp(v placement.Voter) bool { return v.Lag == 0 }

// probeFollowers requests the statuses of the selected followers, and adds them to the facts. A selected node that is
// down can delay the result by statusTimeout.
func (r *replica) probeFollowers(ctx context.Context, facts *placement.Group, isSelected func(placement.Voter) bool) {
	var nodes []shardrpc.NodeID
	for _, v := range facts.Followers {
		if isSelected(v) {
			nodes = append(nodes, clusterconfig.NodeOf(v.Name))
		}
	}
	statuses := r.probe(ctx, nodes...)
	hosts, leaders := r.env.cluster().ActiveHosts(), r.leadersAmong(statuses)
	for i := range facts.Followers {
		v := &facts.Followers[i]
		found := slices.IndexFunc(statuses, func(s shardrpc.Status) bool { return s.Node == clusterconfig.NodeOf(v.Name) })
		if found < 0 || !isSelected(*v) { // A replaced server and its replacement have the same node.
			continue
		}
		status := &statuses[found]
		v.Fitness = r.fitnessOf(status)
		v.WouldVote = r.votingReplicaOf(status) != nil
		v.SlowDisk = v.SlowDisk || status.SlowDisk
		v.FsyncLatency = status.FsyncLatency.Duration()
		v.HasSpareCPU = status.HasSpareCPU
		v.SpreadsLeaders = hosts.SpreadsLeaders(leaders, int(r.shard), string(r.env.cfg.NodeID), string(status.Node))
	}
}

// probe returns the statuses of those nodes that respond within statusTimeout.
func (r *replica) probe(ctx context.Context, nodes ...shardrpc.NodeID) []shardrpc.Status {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return r.env.fetchStatuses(ctx, nodes)
}

// leadersAmong returns the leading node of each shard that this node or one of the other nodes leads.
func (r *replica) leadersAmong(others []shardrpc.Status) map[int]string {
	leaders := make(map[int]string)
	for _, local := range r.env.localReplicas() {
		if local.group.IsLeader() {
			leaders[int(local.shard)] = string(r.env.cfg.NodeID)
		}
	}
	for i := range others {
		for _, s := range others[i].Shards {
			if s.Leader == others[i].Node {
				leaders[int(s.Shard)] = string(s.Leader)
			}
		}
	}
	return leaders
}

// votingReplicaOf returns a node's replica of this shard, or nil unless that replica has caught up and would vote. A
// node that has lost its data files reports no replicas.
func (r *replica) votingReplicaOf(node *shardrpc.Status) *shardrpc.ShardStatus {
	for i := range node.Shards {
		if s := &node.Shards[i]; s.Shard == r.shard && !s.Rebuilding && !s.CatchingUp {
			return s
		}
	}
	return nil
}

// fitnessOf returns whether another node could serve this shard as its leader. Raft's view does not suffice, because Raft
// also works over the connections that other nodes open, and with servers that the cluster configuration lacks.
func (r *replica) fitnessOf(node *shardrpc.Status) placement.Fitness {
	other := r.votingReplicaOf(node)
	if other == nil || node.CannotConnect() || node.ConfigRevision < r.env.cluster().Revision {
		return placement.Unfit
	}
	// A replica learns log time over a connection of its own, so this shows a fault long before CannotConnect does. No
	// replica reports log time if the cluster started while no wall clock was set.
	if other.LogTime == 0 && r.logTime.logTimeOrZero() > 0 {
		return placement.FitnessUnknown
	}
	return placement.Fit
}

// otherVoters returns the server IDs of the voters other than this replica.
func (r *replica) otherVoters() (others []string) {
	for _, s := range r.group.Servers() {
		if s.Voter && s.Name != string(r.env.groupConfig.Self) {
			others = append(others, s.Name)
		}
	}
	return others
}
