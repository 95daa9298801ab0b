package router

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// PreviewRemoval returns the operations that removing a node would cause, and what the removal would cost in memory and
// in fault tolerance. A cost causes only a warning. If the removal is not possible, PreviewRemoval returns the error that
// the change would get.
func (r *clusterOps) PreviewRemoval(ctx context.Context, node shardrpc.NodeID) (api.Operations, error) {
	statuses, err := r.admitAndFetchStatuses(ctx)
	if err != nil {
		return api.Operations{}, err
	}
	config := r.members.Cluster()
	ops, err := previewRemoval(config, r.mergeStatuses(statuses), node)
	if err != nil {
		return ops, err
	}
	ops.ReceivingNodes = estimateReceivingNodes(statuses, ops.Operations)
	ops.Warnings = slices.Concat(ops.Warnings, memoryWarnings(ops.ReceivingNodes), removalWarnings(config, statuses, node))
	return ops, nil
}

// previewRemoval returns the part of the preview that follows from the placement of the replicas.
func previewRemoval(
	config *clusterconfig.Cluster, status api.Cluster, node shardrpc.NodeID,
) (ops api.Operations, err error) {
	change := clusterconfig.Change{Op: clusterconfig.Remove, Node: node}
	next, err := config.ApplyChange(change)
	if err == nil {
		err = checkChangeIsSafe(config, &status, change)
	}
	if err != nil {
		return ops, err
	}
	ops = pendingOperations(next, &status)
	before := diagnose.PlannedPlacement(&status, config.ActiveHosts()).ZoneTolerance()
	after := diagnose.PlannedPlacement(&status, next.ActiveHosts()).ZoneTolerance()
	ops.SurvivesZoneLoss = after.Survives
	ops.Warnings = append(ops.Warnings, zoneWarnings(before, after)...)
	for i := range status.Shards {
		s := &status.Shards[i]
		s.Voters = next.Hosts[i]
		for _, voter := range s.Voters { // The removal waits until the new replicas have caught up.
			if !slices.ContainsFunc(s.Replicas, func(r api.Replica) bool { return r.Node == voter }) {
				s.Replicas = append(s.Replicas, api.Replica{Node: voter, AppliedIndex: s.CommitIndex})
			}
		}
	}
	tolerance := diagnose.FailureTolerance(&status)
	ops.FailureTolerance = &tolerance
	return ops, nil
}

// zoneWarnings returns a warning if a removal lowers the cluster's zone tolerance.
func zoneWarnings(before, after diagnose.ZoneTolerance) []string {
	switch {
	case before.Survives == api.ZoneSurvivalNo || after.Survives == api.ZoneSurvivalYes || after.Survives == before.Survives:
		return nil
	case len(after.CriticalZones()) == 0:
		return []string{"After the removal, the loss of a zone may interrupt sales, because a node without a zone will have a replica. " +
			"Set a zone on every node first."}
	}
	return []string{fmt.Sprintf("After the removal, the loss of zone %s would interrupt sales, because too few nodes remain in other zones. "+
		"To keep the zone tolerance, first add a node in the zone of the node that you remove.", strings.Join(after.CriticalZones(), " or "))}
}

// estimateReceivingNodes returns the nodes to which the operations copy a replica, sorted by ID.
func estimateReceivingNodes(statuses []shardrpc.MemberStatus, ops []api.Operation) (receivers []api.ReceivingNode) {
	for i := range statuses {
		m := &statuses[i]
		var shards []allocator.ShardID
		for _, op := range ops {
			if op.Kind == opAddReplica && !op.EventHistory && op.Node == string(m.Node) {
				shards = append(shards, allocator.ShardID(*op.Shard))
			}
		}
		if len(shards) > 0 {
			receivers = append(receivers, api.ReceivingNode{Node: string(m.Node), EstimatedMemoryUsed: estimateMemoryUsed(statuses, m, shards)})
		}
	}
	slices.SortFunc(receivers, func(a, b api.ReceivingNode) int { return strings.Compare(a.Node, b.Node) })
	return receivers
}

// estimateMemoryUsed returns the fraction of its memory budget that a node will use once it has replicas of the given
// shards, or nil if that is unknown. Replicas that leave the node still count, because they may leave last.
func estimateMemoryUsed(statuses []shardrpc.MemberStatus, receiver *shardrpc.MemberStatus, shards []allocator.ShardID) *float64 {
	if receiver.Err != nil || receiver.Status.MemoryBudgetBytes == 0 {
		return nil
	}
	var addedBytes int64
	for _, shard := range shards {
		size, isKnown := shardMemoryBytes(statuses, shard)
		if !isKnown {
			return nil
		}
		for _, own := range receiver.Status.Shards {
			if own.Shard == shard && own.MemoryBytes != nil { // An earlier change has started the copy.
				size = max(0, size-*own.MemoryBytes)
			}
		}
		addedBytes += size
	}
	return new(receiver.Status.MemoryBudgetFraction + float64(addedBytes)/float64(receiver.Status.MemoryBudgetBytes))
}

// shardMemoryBytes returns the largest size that a complete replica of a shard reports, and whether any has reported one.
func shardMemoryBytes(statuses []shardrpc.MemberStatus, shard allocator.ShardID) (size int64, isKnown bool) {
	for i := range statuses {
		m := &statuses[i]
		for _, s := range m.Status.Shards {
			isComplete := !s.CatchingUp && !s.Rebuilding && slices.Contains(s.Voters, m.Node)
			if m.Err == nil && s.Shard == shard && isComplete && s.MemoryBytes != nil {
				size, isKnown = max(size, *s.MemoryBytes), true
			}
		}
	}
	return size, isKnown
}

// memoryWarnings names the receiving nodes whose memory would be full, or would cause an alert.
func memoryWarnings(receivers []api.ReceivingNode) (warnings []string) {
	for _, receiver := range receivers {
		used := receiver.EstimatedMemoryUsed
		if used == nil || *used <= diagnose.MemoryWarningRatio {
			continue
		}
		effect := "At 100%, all shards on that node reject new reservations."
		if *used >= 1 {
			effect = "All shards on that node would then reject new reservations."
		}
		warnings = append(warnings, fmt.Sprintf("Node %s would use about %.0f%% of the memory that is available for its data. %s "+
			"Give the node more memory, or add a node, before the removal.", receiver.Node, 100**used, effect))
	}
	return warnings
}
