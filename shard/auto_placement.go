package shard

import (
	"context"
	"slices"

	"stockade/allocator"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// improvePlacement makes the changes of placement that no operator requests. It plans a cluster that has just formed. In
// any other cluster, it only moves the inactive shards to the nodes of shard 0, so an upgrade moves no active replica. It
// acts only on the leader of shard 0.
func (m *clusterManager) improvePlacement(ctx context.Context) {
	if r := m.replicas.get(0); r == nil || !r.isReadyLeader() {
		return
	}
	cluster := m.Cluster()
	change := clusterconfig.FollowShard0Change()
	if m.clusterConfig.HasFirstPlacement() {
		change = clusterconfig.ReplanChange()
	}
	if next, err := cluster.ApplyChange(change); err != nil || next == cluster {
		return
	}
	statusCtx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	if !isSettled(cluster, m.collectStatuses(statusCtx)) {
		return
	}
	if _, err := m.changeAsLeader(ctx, change); err != nil {
		m.log.Info("cannot improve the placement of replicas yet", "error", err)
	}
}

// isSettled reports whether all members run their assigned replicas, and no replica of an active shard is moving. An
// initial node has then written its first log entries, which must list the hosts of revision 0.
func isSettled(c *clusterconfig.Cluster, statuses []shardrpc.Status) bool {
	if len(statuses) < len(c.Members) {
		return false
	}
	groups := raftGroupsOf(statuses)
	for i, hosts := range c.Hosts {
		shard := allocator.ShardID(i)
		lacksReplica := func(host string) bool { return replicaStatus(statuses, shardrpc.NodeID(host), shard) == nil }
		if slices.ContainsFunc(hosts, lacksReplica) {
			return false
		}
		have := slices.Sorted(slices.Values(groups[shard]))
		want := slices.Sorted(slices.Values(c.ServerIDs(shard)))
		if i < c.ActiveShards() && !slices.Equal(have, want) {
			return false
		}
	}
	return true
}
