package router

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// Members reads and changes the cluster configuration, which lists the nodes and the placement of replicas.
type Members interface {
	Cluster() *clusterconfig.Cluster
	Change(ctx context.Context, change clusterconfig.Change) (clusterconfig.Transition, error)
}

// configChangeRetryInterval is the pause before a configuration change without a result is retried.
const configChangeRetryInterval = 50 * time.Millisecond

// These constants are the kinds of an api.Operation. Each describes a pending step for a node or a replica.
const (
	opAwaitUnreachableNode = "awaited" // The shard has no quorum, and the node is unreachable.
	opAddReplica           = "fills"   // The node is receiving a replica, or its event history.
	opDropReplica          = "drops"   // The node's replica is being removed.
	opTransferLeadership   = "leads"   // The node is about to become the shard's leader.
	opRemoveNode           = "leaves"  // The node is being removed from the cluster.
	opReplaceLostNode      = "missing" // The node has lost its data, and no replacement has joined.
)

// ChangeCluster applies a change to the cluster configuration. It returns a *clusterconfig.RejectedError if the
// change is not possible. Shard 0 stores the configuration. The change is sent only while that shard has a leader,
// so an *Unavailable guarantees that nothing was applied.
func (r *clusterOps) ChangeCluster(ctx context.Context, change clusterconfig.Change) error {
	if change.Op == clusterconfig.SetPreferredLeader && change.Node == "" && change.IdempotencyKey == "" {
		change.IdempotencyKey = rand.Text() // Without a key, every retry would move the leader again.
	}
	return r.changeCluster(ctx, func() clusterconfig.Change { return change })
}

// changeCluster is like ChangeCluster for a change that depends on the time. It calls newChange just before each attempt.
func (r *clusterOps) changeCluster(ctx context.Context, newChange func() clusterconfig.Change) error {
	ctx, release, err := r.admitSyncOperation(ctx, allocator.ClassInternal)
	if err != nil {
		return err
	}
	defer release()
	for sent := false; ; {
		status := r.readStatus(ctx)
		if status.Shards[0].Leader != nil {
			change := newChange()
			// Once the change has been sent, it may be in progress, and the check no longer applies.
			if err := checkChangeIsSafe(r.members.Cluster(), &status, change); err != nil && !sent {
				return err
			}
			sent = true
			transition, err := r.members.Change(ctx, change)
			if err == nil {
				reportConfigChange(ctx, change, transition)
				return nil
			}
			if _, rejected := errors.AsType[*clusterconfig.RejectedError](err); rejected {
				return err
			}
		} else if err := r.checkQuorum(&status, 0); err != nil && !sent {
			return err
		}
		if sleep.For(ctx, configChangeRetryInterval) { // Shard 0 may be electing a leader, and changes are idempotent.
			continue
		}
		if sent {
			return &UnknownOutcome{} // The zero value names shard 0.
		}
		return shardUnavailable(0, shardrpc.ReasonNotLeader, time.Time{})
	}
}

// checkChangeIsSafe rejects draining, removing or replacing a node if the reachable nodes cannot take over its
// work. It also rejects an upgrade while any node does not support the new format, and a split to a shard that
// has lost its quorum. Otherwise, inactive shards do not count.
func checkChangeIsSafe(config *clusterconfig.Cluster, status *api.Cluster, change clusterconfig.Change) error {
	if blockers := diagnose.DescribeUpgradeBlockers(status); change.Op == clusterconfig.UpgradeFormat && blockers != "" {
		return clusterconfig.Reject("%s", blockers)
	}
	change.IdempotencyKey = ""            // Recording a key does not affect any node.
	next, _ := config.ApplyChange(change) // The leader of shard 0 reports why a change is invalid.
	if next == nil || next == config {
		return nil
	}
	node, withoutNode := string(change.Node), *status
	withoutNode.Nodes = slices.DeleteFunc(slices.Clone(status.Nodes), func(n api.Node) bool { return n.ID == node })
	advice := "the cluster needs at least three nodes to run without one of them"
	if unreachable := unreachableNodes(&withoutNode); len(unreachable) > 0 {
		advice = "start the unreachable nodes first (" + strings.Join(unreachable, ", ") + ")"
	} else if len(status.Nodes) >= clusterconfig.DefaultReplicas {
		advice = "run stockade doctor, and repair the other nodes first"
	}
	switch change.Op {
	case clusterconfig.Split:
		for shard := range next.ActiveShards() {
			if diagnose.IsInactiveWithoutQuorum(status, &status.Shards[shard]) {
				return clusterconfig.Reject("cannot activate shard %d, because it has no quorum: start its nodes, or, if "+
					"they are lost, take a backup and restore it into a new cluster", shard)
			}
		}
	case clusterconfig.Drain: // A drained node is about to be stopped.
		isVoter := func(s *api.Shard) bool { return slices.Contains(s.Voters, node) }
		losesQuorum := func(s *api.Shard) bool { return isVoter(s) && diagnose.TolerableVoterFailures(&withoutNode, s) < 0 }
		if lost := activeShardsWhere(status, losesQuorum); lost != nil {
			return clusterconfig.Reject("without node %s, %s would lose quorum: %s", node, api.ShardList(lost), advice)
		}
		hasNoSuccessor := func(s *api.Shard) bool { return isVoter(s) && preferredLeader(next, &withoutNode, s) == "" }
		if lost := activeShardsWhere(status, hasNoSuccessor); lost != nil {
			return clusterconfig.Reject("no other node can lead %s: the other replicas are on nodes that are drained, are unreachable, "+
				"cannot open connections or have lost data files", api.ShardList(lost))
		}
	case clusterconfig.Remove, clusterconfig.Replace:
		lacksQuorum := func(s *api.Shard) bool {
			return slices.Contains(config.Hosts[s.Shard], node) && diagnose.TolerableVoterFailures(status, s) < 0
		}
		if lost := activeShardsWhere(status, lacksQuorum); lost != nil {
			return clusterconfig.Reject("cannot change the replicas of %s without a quorum: %s", api.ShardList(lost), advice)
		}
		if !isNodeAlive(status, node) {
			return nil // Two dead nodes can be each other's successors, so one of the removals must be allowed to wait.
		}
		for shard, hosts := range next.Hosts[:next.ActiveShards()] {
			for _, h := range hosts {
				if h != node && !slices.Contains(config.Hosts[shard], h) && !isNodeAlive(status, h) {
					return clusterconfig.Reject("node %s must receive a replica of shard %d: %s. If node %s will not return, "+
						"first remove or replace it (docs/operations/recovery.md#replace-a-node)", h, shard, advice, h)
				}
			}
		}
	}
	return nil
}

// activeShardsWhere returns the numbers of the active shards that match a predicate.
func activeShardsWhere(status *api.Cluster, matches func(*api.Shard) bool) (shards []int) {
	for i := range diagnose.ActiveShards(status) {
		if matches(&status.Shards[i]) {
			shards = append(shards, status.Shards[i].Shard)
		}
	}
	return shards
}

func isNodeAlive(status *api.Cluster, node string) bool {
	return slices.ContainsFunc(status.Nodes, func(n api.Node) bool { return n.ID == node && n.Alive })
}

func unreachableNodes(status *api.Cluster) (unreachable []string) {
	for i := range status.Nodes {
		if !status.Nodes[i].Alive {
			unreachable = append(unreachable, status.Nodes[i].ID)
		}
	}
	return unreachable
}

// CheckQuorums returns an *Unavailable if an active shard lacks a quorum because nodes are unreachable. It returns nil if
// a node has lost data files, because a backup can read that node's memory without a quorum.
func (r *clusterOps) CheckQuorums(ctx context.Context) error {
	status, err := r.Cluster(ctx)
	if slices.ContainsFunc(status.Nodes, func(n api.Node) bool { return n.LostFiles != "" }) {
		return nil
	}
	for i := 0; err == nil && i < len(diagnose.ActiveShards(&status)); i++ {
		err = r.checkQuorum(&status, allocator.ShardID(i))
	}
	return err
}

// checkQuorum returns an *Unavailable if the shard lacks a quorum because nodes are unreachable. It also records
// the outage in the directory.
func (r *clusterOps) checkQuorum(status *api.Cluster, shard allocator.ShardID) error {
	unreachable := unreachableNodes(status)
	if len(unreachable) == 0 || diagnose.TolerableVoterFailures(status, &status.Shards[shard]) >= 0 {
		return nil
	}
	r.dispatcher.Directory().RecordFailure(shard, shardrpc.ReasonNotLeader, time.Time{})
	_, since := r.dispatcher.Directory().Outage(shard)
	unavailable := shardUnavailable(shard, shardrpc.ReasonNotLeader, since)
	unavailable.UnreachableNodes = unreachable
	return unavailable
}

// ClusterConfig returns the replicated cluster configuration, which includes the nodes' states and the API tokens.
func (r *clusterOps) ClusterConfig() *clusterconfig.Cluster { return r.members.Cluster() }

// ReadOperations returns the pending operations, with the warnings about removals. newlyRemoved is the node whose
// removal the caller has just started, or "".
func (r *clusterOps) ReadOperations(ctx context.Context, newlyRemoved shardrpc.NodeID) (ops api.Operations, err error) {
	statuses, err := r.admitAndFetchStatuses(ctx)
	if err != nil {
		return ops, err
	}
	status := r.mergeStatuses(statuses)
	ops = r.PendingOperations(&status)
	ops.Warnings = append(ops.Warnings, removalWarnings(r.members.Cluster(), statuses, newlyRemoved)...)
	return ops, nil
}

// admitAndFetchStatuses is like Cluster, but returns the statuses of the nodes without merging them.
func (r *clusterOps) admitAndFetchStatuses(ctx context.Context) ([]shardrpc.MemberStatus, error) {
	ctx, release, err := r.admitSyncOperation(ctx, allocator.ClassInternal)
	if err != nil {
		return nil, err
	}
	defer release()
	return r.fetchStatuses(ctx), nil
}

// PendingOperations returns the steps that the cluster, in the given status, still has to take to match its
// configuration.
func (r *clusterOps) PendingOperations(status *api.Cluster) api.Operations {
	return pendingOperations(r.members.Cluster(), status)
}

// pendingOperations compares the cluster's status with its configuration, and returns the steps that remain.
func pendingOperations(config *clusterconfig.Cluster, status *api.Cluster) api.Operations {
	ops := []api.Operation{}
	for _, m := range config.Members {
		switch m.State {
		case clusterconfig.Leaving:
			ops = append(ops, api.Operation{Kind: opRemoveNode, Node: string(m.ID)})
		case clusterconfig.DataLost:
			ops = append(ops, api.Operation{Kind: opReplaceLostNode, Node: string(m.ID)})
		case clusterconfig.Serving, clusterconfig.Drained:
		}
	}
	for i := range status.Shards {
		ops = append(ops, pendingShardOperations(config, status, &status.Shards[i])...)
	}
	return api.Operations{Operations: ops, Warnings: deadSuccessorWarnings(config, status, ops)}
}

// pendingShardOperations returns the steps that remain until a shard has the replicas and the leader that the
// configuration specifies.
func pendingShardOperations(config *clusterconfig.Cluster, status *api.Cluster, s *api.Shard) (ops []api.Operation) {
	hosts := config.Hosts[s.Shard]
	if diagnose.IsInactiveWithoutQuorum(status, s) {
		return nodesAwaitedByRemoval(config, status, s)
	}
	if diagnose.TolerableVoterFailures(status, s) < 0 {
		for _, h := range hosts {
			if !isNodeAlive(status, h) {
				ops = append(ops, api.Operation{Kind: opAwaitUnreachableNode, Node: h, Shard: &s.Shard})
			}
		}
	}
	if len(ops) > 0 || len(s.Voters) == 0 {
		return ops // No other step is possible until the shard has a quorum.
	}
	for _, h := range hosts {
		if !slices.Contains(s.Voters, h) {
			ops = append(ops, api.Operation{Kind: opAddReplica, Node: h, Shard: &s.Shard, Percent: catchUpPercent(s, h)})
		}
	}
	for _, r := range s.Replicas {
		if r.EventHistoryPercent != nil && slices.Contains(hosts, r.Node) && slices.Contains(s.Voters, r.Node) {
			ops = append(ops, api.Operation{
				Kind: opAddReplica, Node: r.Node, Shard: &s.Shard, Percent: r.EventHistoryPercent, EventHistory: true,
			})
		}
	}
	for _, voter := range s.Voters {
		if !slices.Contains(hosts, voter) {
			node, _, _ := strings.Cut(voter, ".") // The Raft ID of a replaced node has a suffix.
			ops = append(ops, api.Operation{Kind: opDropReplica, Node: node, Shard: &s.Shard})
		}
	}
	if next := nextLeader(config, status, s); len(ops) == 0 && next != "" {
		ops = append(ops, api.Operation{Kind: opTransferLeadership, Node: next, Shard: &s.Shard})
	}
	return ops
}

// nodesAwaitedByRemoval returns the operations of an inactive shard without a quorum. Only the end of a removal waits for
// such a shard, and only until each node that is down has returned or is given up.
func nodesAwaitedByRemoval(config *clusterconfig.Cluster, status *api.Cluster, s *api.Shard) (ops []api.Operation) {
	if len(config.LeavingNodes()) == 0 {
		return nil
	}
	for _, m := range config.Members {
		if !m.IsGivenUp() && !isNodeAlive(status, string(m.ID)) {
			ops = append(ops, api.Operation{Kind: opAwaitUnreachableNode, Node: string(m.ID), Shard: &s.Shard})
		}
	}
	return ops
}

// catchUpPercent returns the percentage of the committed log that a node's replica has applied.
func catchUpPercent(s *api.Shard, node string) *int {
	part := 0
	for _, r := range s.Replicas {
		if r.Node == node && s.CommitIndex > 0 {
			part = int(100 * min(r.AppliedIndex, s.CommitIndex) / s.CommitIndex)
		}
	}
	return &part
}
