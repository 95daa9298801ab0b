package router

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// This file decides whether planned maintenance may stop the next node. The decision is separate from the readiness of
// a process, because it fails on all nodes at once, and because it fails between the repairs of two failed nodes.

// MaintenanceCheck is the result of CheckMaintenance.
type MaintenanceCheck struct {
	// Obstacles has one sentence for each reason to wait. It is empty if any one node may stop.
	Obstacles []string
	// Status is the status on which the decision is based.
	Status api.Cluster
}

// CheckMaintenance requests the status of all nodes, and reports whether any one node may stop.
func (r *clusterOps) CheckMaintenance(ctx context.Context) (MaintenanceCheck, error) {
	ctx, release, err := r.admitSyncOperation(ctx, allocator.ClassInternal)
	if err != nil {
		return MaintenanceCheck{}, err
	}
	defer release()
	statuses := r.fetchStatuses(ctx)
	status := r.mergeStatuses(statuses)
	config := r.members.Cluster()
	return MaintenanceCheck{Obstacles: maintenanceObstacles(config, statuses, &status), Status: status}, nil
}

// maintenanceObstacles returns the reasons to wait. It stops at the first kind of reason, because a node that is down
// or a replica that moves would also appear in all later checks.
func maintenanceObstacles(config *clusterconfig.Cluster, statuses []shardrpc.MemberStatus, status *api.Cluster) []string {
	var obstacles []string
	for _, m := range config.Members {
		if reason := memberObstacle(config, m, statuses); reason != "" {
			obstacles = append(obstacles, fmt.Sprintf("Node %s %s.", m.ID, reason))
		}
	}
	if len(obstacles) > 0 {
		return obstacles
	}
	for _, op := range pendingOperations(config, status).Operations {
		if reason := operationObstacle(config, status, op); reason != "" {
			obstacles = append(obstacles, reason)
		}
	}
	if len(obstacles) > 0 {
		return obstacles
	}
	for i := range status.Shards {
		s := &status.Shards[i]
		// If all its replicas are running, this shard will never have a quorum again. It has no stock, and must not block
		// maintenance.
		if len(s.Replicas) >= len(config.Hosts[i]) && diagnose.IsInactiveWithoutQuorum(status, s) {
			continue
		}
		if reason := shardObstacle(config, statuses, allocator.ShardID(i)); reason != "" {
			obstacles = append(obstacles, fmt.Sprintf("Shard %d: %s.", i, reason))
		}
	}
	if len(obstacles) > 0 {
		return obstacles
	}
	if status.FailureTolerance == 0 && len(config.Hosts[0]) >= minRedundantReplicas {
		return []string{"The cluster tolerates no failure. Run stockade doctor to find the cause."}
	}
	return fullDiskObstacles(status)
}

// fullDiskObstacles reports the nodes that exit as soon as they need more disk space. It must be the last check, because
// it permits a single such node to stop.
func fullDiskObstacles(status *api.Cluster) []string {
	var full []string
	for i := range status.Nodes {
		if n := &status.Nodes[i]; diagnose.IsDiskFull(n.DiskFreeBytes, n.DiskTotalBytes) {
			full = append(full, n.ID)
		}
	}
	switch len(full) {
	case 0:
		return nil
	case 1:
		return []string{fmt.Sprintf("The disk of node %s is full, so only node %[1]s may stop. Free up space, or replace that node.", full[0])}
	}
	return []string{fmt.Sprintf("The disks of nodes %s are full, so no node may stop. Free up space or enlarge the disks.", diagnose.JoinWithAnd(full))}
}

// minRedundantReplicas is the smallest number of replicas with which a shard survives the loss of one.
const minRedundantReplicas = 3

// memberObstacle returns why maintenance must wait for a member, as the predicate of a sentence, or "".
func memberObstacle(config *clusterconfig.Cluster, m clusterconfig.Member, statuses []shardrpc.MemberStatus) string {
	node := respondingNode(statuses, m.ID)
	switch {
	case m.State == clusterconfig.DataLost:
		return "awaits its replacement"
	case node == nil && m.State == clusterconfig.Leaving:
		return "is being removed"
	case node == nil:
		return "does not respond"
	case node.IsStopping:
		return "is stopping"
	case node.LostFiles != "":
		return "has lost data files"
	case node.CannotConnect():
		return "cannot open connections to the other nodes"
	case node.ConfigRevision > config.Revision:
		return "knows a change of the cluster that this process has not received yet"
	case node.ConfigRevision < config.Revision:
		return "has not received the latest change of the cluster yet"
	case node.IsCopyingHistory:
		return "is copying the sales history and the audit log"
	}
	for _, id := range node.UncopiedPeers {
		if respondingNode(statuses, id) != nil {
			return fmt.Sprintf("has not copied the history from node %s", id)
		}
	}
	return ""
}

// operationObstacle describes a pending operation in a sentence. It returns "" if maintenance need not wait for it.
func operationObstacle(config *clusterconfig.Cluster, status *api.Cluster, op api.Operation) string {
	switch {
	case op.Kind == opRemoveNode:
		return fmt.Sprintf("Node %s is being removed.", op.Node)
	case op.Kind == opAddReplica && op.EventHistory:
		return fmt.Sprintf("Node %s is copying the event history of shard %d (%d%%).", op.Node, *op.Shard, *op.Percent)
	case op.Kind == opAddReplica:
		return fmt.Sprintf("Node %s is receiving a replica of shard %d (%d%%).", op.Node, *op.Shard, *op.Percent)
	case op.Kind == opDropReplica:
		return fmt.Sprintf("The old replica of shard %d on node %s is being removed.", *op.Shard, op.Node)
	case op.Kind == opTransferLeadership:
		// A busy leader postpones a transfer that only balances the load, possibly for a whole sale.
		leader := status.Shards[*op.Shard].Leader
		if leader == nil {
			return ""
		}
		if m, _ := config.Member(shardrpc.NodeID(*leader)); m.State == clusterconfig.Drained {
			return fmt.Sprintf("Node %s is drained, but still leads shard %d.", *leader, *op.Shard)
		}
		return ""
	}
	return fmt.Sprintf("The cluster is waiting for node %s.", op.Node)
}

// shardObstacle returns why a shard might not survive the loss of a replica, or "". All members must be responding.
func shardObstacle(config *clusterconfig.Cluster, statuses []shardrpc.MemberStatus, shard allocator.ShardID) string {
	reports := shardReports(shard, statuses)
	leaderIndex := slices.IndexFunc(reports, func(r shardReport) bool { return r.IsReadyLeader && r.Term == reports[0].Term })
	if leaderIndex < 0 {
		return "no leader is ready"
	}
	leader := reports[leaderIndex]

	// The voters in a status may come from a change of the Raft group that a new leader could still undo.
	var hosts []shardrpc.NodeID
	var servers []string
	for _, host := range config.Hosts[shard] {
		m, _ := config.Member(shardrpc.NodeID(host))
		hosts = append(hosts, m.ID)
		servers = append(servers, m.ServerID())
	}
	if !haveSameElements(leader.RaftServerIDs, servers) {
		return "a change of its replicas is not committed yet"
	}
	for _, host := range hosts {
		i := slices.IndexFunc(reports, func(r shardReport) bool { return r.node == host })
		if i < 0 {
			return fmt.Sprintf("node %s has not opened its replica yet", host)
		}
		if !isCurrentVoter(reports[i], leader, hosts) {
			return fmt.Sprintf("the replica on node %s has not caught up yet", host)
		}
		node := respondingNode(statuses, host)
		if time.Duration(node.FsyncLatency) > diagnose.MaxFsync {
			return fmt.Sprintf("the disk of node %s is too slow for an election, so repair that node first", host)
		}
		for _, other := range hosts {
			if !node.DisconnectedSince[other].IsZero() {
				return fmt.Sprintf("node %s is not connected to node %s", host, other)
			}
		}
	}
	return ""
}

// isCurrentVoter reports whether a replica follows the leader closely, and knows the voters that it would need in an
// election.
func isCurrentVoter(replica, leader shardReport, voters []shardrpc.NodeID) bool {
	isFollowing := replica.Leader == leader.node && replica.CommitIndex > 0 && !replica.Rebuilding && !replica.CatchingUp
	isClose := diagnose.Lag(leader.CommitIndex, replica.AppliedIndex) <= diagnose.MaxReplicaLag
	return isFollowing && isClose && haveSameElements(replica.Voters, voters)
}

// respondingNode returns the status of a node, or nil if the node has not responded.
func respondingNode(statuses []shardrpc.MemberStatus, id shardrpc.NodeID) *shardrpc.Status {
	for i := range statuses {
		if statuses[i].Node == id && statuses[i].Err == nil {
			return &statuses[i].Status
		}
	}
	return nil
}

func haveSameElements[T cmp.Ordered](a, b []T) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}
