package shard

import (
	"context"
	"slices"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// This file decides which replicas may receive leadership. A transfer chooses among the servers that it has
// probed, except for the last resort of handOverLeadership.

// leaderFitness says whether a replica could serve as the leader.
type leaderFitness int

const (
	fitnessUnknown leaderFitness = iota // The node has not responded, or has just started.
	fitToLead
	unfitToLead
)

// probedServer is another server of the group, with the state that its node has reported.
// The state is zero if the node has not responded.
type probedServer struct {
	name      string
	wouldVote bool // The replica has caught up and is not being rebuilt.
	fitness   leaderFitness
	disk      peerDisk
}

func (s probedServer) canLead() bool { return s.fitness == fitToLead }

// probeServers requests the status of the given other servers. It keeps their order, and omits those that lag or do
// not respond to Raft.
func (r *replica) probeServers(ctx context.Context, servers ...string) []probedServer {
	caughtUp := slices.DeleteFunc(slices.Clone(servers), func(s string) bool { return !r.group.IsServerCaughtUp(s) })
	return r.probeRegardlessOfLag(ctx, caughtUp)
}

// probeRegardlessOfLag is like probeServers, but omits no server.
func (r *replica) probeRegardlessOfLag(ctx context.Context, servers []string) (probed []probedServer) {
	var nodes []shardrpc.NodeID
	for _, server := range servers {
		nodes = append(nodes, clusterconfig.NodeOf(server))
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	statuses := r.env.fetchStatuses(ctx, nodes)
	for _, server := range servers {
		result := probedServer{name: server}
		node := clusterconfig.NodeOf(server)
		if i := slices.IndexFunc(statuses, func(s shardrpc.Status) bool { return s.Node == node }); i >= 0 {
			result.wouldVote = r.votingReplicaOf(&statuses[i]) != nil
			result.fitness = r.fitnessOf(&statuses[i])
			result.disk = diskOf(&statuses[i])
		}
		probed = append(probed, result)
	}
	return probed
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
func (r *replica) fitnessOf(node *shardrpc.Status) leaderFitness {
	other := r.votingReplicaOf(node)
	if other == nil || node.CannotConnect() || node.ConfigRevision < r.env.cluster().Revision {
		return unfitToLead
	}
	// A replica learns log time over a connection of its own, so this shows a fault long before CannotConnect does. No
	// replica reports log time if the cluster started while no wall clock was set.
	if other.LogTime == 0 && r.logTime.logTimeOrZero() > 0 {
		return fitnessUnknown
	}
	return fitToLead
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

// chooseSuccessor returns the best successor for a leader that cannot stay, or "" if there is none.
//
// If no voter is known to be able to lead, it chooses a connected voter whose fitness is unknown. This node may be the one
// that cannot open connections, and the alternative is an election among the same voters, which pauses sales for longer.
func (r *replica) chooseSuccessor(ctx context.Context) string {
	voters := r.otherVoters()
	wanted := r.wantedServers(r.env.cluster())
	rank := func(server string) int {
		position := positionIn(wanted, server)
		if r.backoff.isWaiting(server) {
			position += len(wanted) + 1
		}
		return position
	}
	slices.SortStableFunc(voters, func(a, b string) int { return rank(a) - rank(b) })
	probed := r.probeServers(ctx, voters...)
	if i := slices.IndexFunc(probed, probedServer.canLead); i >= 0 {
		return probed[i].name
	}
	connected := r.env.connectedPeers()
	for _, s := range probed {
		if s.fitness == fitnessUnknown && slices.Contains(connected, clusterconfig.NodeOf(s.name)) {
			return s.name
		}
	}
	return ""
}

// chooseLaggingSuccessor returns a voter that can lead although it lags, as all followers may under load. It does so only
// if another voter is unfit. Otherwise it returns "", because Raft knows best which voter is the most up to date.
func (r *replica) chooseLaggingSuccessor(ctx context.Context) string {
	connected := r.env.connectedPeers()
	voters := slices.DeleteFunc(r.otherVoters(), func(s string) bool { return !slices.Contains(connected, clusterconfig.NodeOf(s)) })
	probed := r.probeRegardlessOfLag(ctx, voters)
	fit := slices.IndexFunc(probed, probedServer.canLead)
	if fit < 0 || !slices.ContainsFunc(probed, func(s probedServer) bool { return s.fitness == unfitToLead }) {
		return ""
	}
	return probed[fit].name
}

// handOverLeadership transfers leadership away from a replica that is stopping or cannot serve. It calls beforeTransfer
// once it has chosen the successor, so that the choice does not prolong a pause of sales. A replica that does not lead, or
// is the only voter, only calls beforeTransfer.
//
// If there is no successor at all, Raft chooses the most up-to-date voter. An election would choose no better, and would
// pause sales for longer.
func (r *replica) handOverLeadership(ctx context.Context, beforeTransfer func()) error {
	var successor string
	if r.group.IsLeader() {
		if successor = r.chooseSuccessor(ctx); successor == "" {
			successor = r.chooseLaggingSuccessor(ctx)
		}
	}
	beforeTransfer()
	err := r.group.TransferLeadership(ctx, successor)
	if err != nil && successor != "" {
		r.backoff.recordFailure(successor)
	}
	return err
}
