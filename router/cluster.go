package router

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/shard/shardrpc"
)

const (
	// nodeStatusTimeout is how long a node may take to respond before it is reported as down.
	nodeStatusTimeout = time.Second

	// clusterStatusCacheTTL is how long CachedCluster reuses its result. After a node fails, many clients request the
	// list at once.
	clusterStatusCacheTTL = time.Second
)

// clusterOps implements the operations on nodes, replicas and cluster-wide settings.
type clusterOps struct {
	*core
	listRouters func() []api.Router // It may be nil.

	// mu guards the cached status. CachedCluster holds mu while it reads, so that concurrent requests share the result.
	mu           sync.Mutex
	cachedStatus api.Cluster
	cachedAt     time.Time
}

// Cluster returns the status of all nodes and shards. A node that does not respond within a second is reported as
// down, and does not cause an error.
func (r *clusterOps) Cluster(ctx context.Context) (status api.Cluster, err error) {
	ctx, release, err := r.admitSyncOperation(ctx, allocator.ClassInternal)
	if err != nil {
		return status, err
	}
	defer release()
	return r.readStatus(ctx), nil
}

// CachedCluster is Cluster for clients that discover nodes. The result may be up to a second old.
func (r *clusterOps) CachedCluster(ctx context.Context) (api.Cluster, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.cachedAt) < clusterStatusCacheTTL {
		return r.cachedStatus, nil
	}
	status, err := r.Cluster(context.WithoutCancel(ctx)) // Other requests share the result.
	if err == nil {
		r.cachedStatus, r.cachedAt = status, time.Now()
	}
	return status, err
}

// RestoredBackupAt returns api.Cluster.RestoredBackupAt. Unlike CachedCluster, it reflects a restore immediately.
func (r *clusterOps) RestoredBackupAt() api.Time {
	return api.Time(r.members.Cluster().RestoredBackupAt)
}

// fetchStatuses requests the status of all nodes, and waits for at most nodeStatusTimeout.
func (r *clusterOps) fetchStatuses(ctx context.Context) []shardrpc.MemberStatus {
	ctx, cancel := context.WithTimeout(ctx, nodeStatusTimeout)
	defer cancel()
	return r.dispatcher.Directory().FetchStatuses(ctx)
}

// readStatus requests the status of all nodes and merges the responses. The data of a node that is down comes from
// its last report.
func (r *clusterOps) readStatus(ctx context.Context) api.Cluster {
	return r.mergeStatuses(r.fetchStatuses(ctx))
}

// mergeStatuses combines the statuses of the nodes into that of the cluster.
func (r *clusterOps) mergeStatuses(statuses []shardrpc.MemberStatus) api.Cluster {
	config := r.members.Cluster()
	status := api.Cluster{
		ClusterID: config.ID, RetentionSeconds: int64(config.Retention() / time.Second), Format: int(config.Format),
		Nodes: make([]api.Node, len(statuses)), Shards: make([]api.Shard, r.shardCount),
	}
	describeAutomaticUpgrade(&status, config, statuses, r.logTime())
	status.RestoredBackupAt = r.RestoredBackupAt()
	if config.RestoredBackupID != 0 {
		status.RestoredBackupID = strconv.FormatUint(config.RestoredBackupID, 10)
	}
	status.SalesVersion = SalesState(config).Version
	if config.Sales.Generation.Stopped() {
		status.SalesStopped = new(SalesState(config))
	}
	for i, m := range statuses {
		member, _ := config.Member(m.Node)
		status.Nodes[i] = api.Node{
			ID:         string(m.Node),
			HTTP:       m.Status.DataAddress,
			Ops:        m.Status.AdminAddress,
			Peer:       m.Status.PeerAddress,
			Alive:      m.Err == nil,
			MemoryUsed: m.Status.MemoryBudgetFraction,
			Version:    m.Status.Version,
			Format:     int(m.Status.NewestFormat),
			Zone:       member.Zone,
			State:      cmp.Or(string(member.State), "serving"),
			PoorLink:   hasPoorLink(statuses, m.Node),
		}
		if m.Err != nil {
			status.Nodes[i].Seen = api.TimeOf(unreachableSince(statuses, m.Node))
		} else {
			copyMeasurements(&status.Nodes[i], &m.Status, len(statuses))
		}
		if f := faultOf(statuses, &statuses[i]); f != nil {
			status.Nodes[i].Fault = &api.Fault{At: api.TimeOf(f.At), Reason: f.Reason, Data: f.IsStorageFault, DiskFull: f.IsDiskFull}
			if f.Shard != nil {
				shard := int(*f.Shard)
				status.Nodes[i].Fault.Shard = &shard
			}
		}
	}
	if r.listRouters != nil {
		status.Routers = r.listRouters()
	}
	for i := range status.Shards {
		status.Shards[i] = mergeShardReports(allocator.ShardID(i), statuses)
		status.Shards[i].Idle = i >= r.activeShardCount()
		status.Shards[i].PinnedLeader = string(config.PinnedLeader(i))
	}
	setTimeLags(status.Shards, statuses)
	markFallbackNodes(&status)
	status.FailureTolerance = diagnose.FailureTolerance(&status)
	status.SurvivesZoneLoss = diagnose.CurrentPlacement(&status).ZoneTolerance().Survives
	status.SalesStatus = diagnose.EffectOnSales(&status).Status()
	status.ReturnsForSeconds = config.ReturnWindowMS / 1000
	// A shard's return window can be longer than the configured one, if its leader has raised it or not lowered it yet.
	for shard := 0; shard < r.activeShardCount(); shard++ {
		if list := shardReports(allocator.ShardID(shard), statuses); len(list) > 0 {
			// Shards store the maximum window as one millisecond less.
			status.ReturnsForSeconds = max(status.ReturnsForSeconds, (int64(list[0].ReturnWindow)+1)/1000)
		}
	}
	return status
}

// copyMeasurements copies the measurements of a live node's disk, memory and network into its status.
func copyMeasurements(node *api.Node, report *shardrpc.Status, nodeCount int) {
	node.MemoryBytes = report.MemoryBytes
	node.DiskFreeBytes = report.DiskFreeBytes
	node.DiskTotalBytes = report.DiskTotalBytes
	node.DiskError = report.DiskError
	node.FsyncMS = inMilliseconds(report.FsyncLatency)
	node.SlowDisk = report.SlowDisk
	node.CannotConnect = report.CannotConnect()
	node.LostFiles = report.LostFiles
	node.LostFilesAreBack = report.LostFilesAreBack
	node.RoundTripMS = inMilliseconds(roundTripToMajority(report.RoundTrips, nodeCount))
	node.StartedAt = api.TimeOf(report.StartedAt)
}

// roundTripToMajority returns the round trip to the farthest of the nearest peers that form a majority with the node.
// Unlike the longest round trip, it is high only for a distant node, and not for the nodes that it is distant from.
// It returns 0 if too few peers respond.
func roundTripToMajority(roundTrips map[shardrpc.NodeID]shardrpc.Nanos, nodeCount int) shardrpc.Nanos {
	peersNeeded := nodeCount / 2
	if peersNeeded == 0 || len(roundTrips) < peersNeeded {
		return 0
	}
	return slices.Sorted(maps.Values(roundTrips))[peersNeeded-1]
}

// hasPoorLink reports whether any node has found the network link of the given node to be poor.
func hasPoorLink(statuses []shardrpc.MemberStatus, node shardrpc.NodeID) bool {
	for i := range statuses {
		if statuses[i].Err == nil && slices.Contains(statuses[i].Status.PoorLinks, node) {
			return true
		}
	}
	return false
}

// inMilliseconds converts a duration, and rounds it up to a microsecond so that a measured value is never 0.
func inMilliseconds(n shardrpc.Nanos) float64 { return math.Ceil(float64(n)/1e3) / 1e3 }

// faultOf returns the fault that made a node exit, as the node reports it or as it reported it to its peers. It
// returns nil if there is none.
func faultOf(statuses []shardrpc.MemberStatus, m *shardrpc.MemberStatus) *shardrpc.Fault {
	for i := range statuses {
		if f := statuses[i].Status.PeerFaults[m.Node]; f != nil && statuses[i].Err == nil && m.Err != nil {
			return f
		}
	}
	return m.Status.Fault
}

// unreachableSince returns the earliest time at which a live node lost contact with the given node, so that all
// routers report the same time. If no node has noticed, it returns the time of the node's last report, or the zero
// time without one.
func unreachableSince(statuses []shardrpc.MemberStatus, id shardrpc.NodeID) (since time.Time) {
	for i := range statuses {
		at := statuses[i].Status.DisconnectedSince[id]
		if statuses[i].Err == nil && !at.IsZero() && (since.IsZero() || at.Before(since)) {
			since = at
		}
	}
	i := slices.IndexFunc(statuses, func(m shardrpc.MemberStatus) bool { return m.Node == id })
	if i >= 0 && since.IsZero() {
		return statuses[i].Status.WallClock
	}
	return since
}

// shardReport is one node's report on one shard.
type shardReport struct {
	node           shardrpc.NodeID
	configRevision uint64
	receivedAt     time.Time
	*shardrpc.ShardStatus
}

// shardReports returns the live nodes' reports on a shard, the most reliable first. Reports that name a leader come
// first, because an isolated replica may be alone in a higher term. They are then ordered by the highest term, the
// newest cluster configuration and the highest applied index. A node cannot name the voters that its configuration lacks.
func shardReports(shard allocator.ShardID, statuses []shardrpc.MemberStatus) (list []shardReport) {
	for i := range statuses {
		for j := range statuses[i].Status.Shards {
			if s := &statuses[i].Status.Shards[j]; s.Shard == shard && statuses[i].Err == nil {
				list = append(list, shardReport{statuses[i].Node, statuses[i].Status.ConfigRevision, statuses[i].ReceivedAt, s})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b shardReport) int {
		if (a.Leader == "") != (b.Leader == "") {
			return cmp.Compare(b.Leader, a.Leader)
		}
		return cmp.Or(
			cmp.Compare(b.Term, a.Term),
			cmp.Compare(b.configRevision, a.configRevision),
			cmp.Compare(b.AppliedIndex, a.AppliedIndex),
		)
	})
	return list
}

// equivalentHistoryPercent is how much of a shard's longest event history a replica must have to count as a copy. Nodes
// with equally small disks all delete their oldest events, but not at the same moment.
const equivalentHistoryPercent = 90

// mergeShardReports combines the nodes' reports on a shard into the shard's status.
func mergeShardReports(shard allocator.ShardID, statuses []shardrpc.MemberStatus) api.Shard {
	status := api.Shard{Shard: int(shard), Voters: []string{}, Replicas: []api.Replica{}}
	list := shardReports(shard, statuses)
	if len(list) == 0 {
		return status
	}
	best := list[0]
	status.LeaderSince = api.TimeOf(best.LeaderSince)
	status.Term = best.Term
	status.AppliedIndex = best.AppliedIndex
	for _, id := range best.Voters {
		status.Voters = append(status.Voters, string(id))
	}
	slices.Sort(status.Voters)
	var longestHistory uint64
	for _, c := range list {
		longestHistory = max(longestHistory, c.HistoryEntries)
	}
	slowest := best.AppliedIndex
	for _, c := range list {
		status.CommitIndex, slowest = max(status.CommitIndex, c.CommitIndex), min(slowest, c.AppliedIndex)
		status.Replicas = append(status.Replicas, api.Replica{
			Node:         string(c.node),
			AppliedIndex: c.AppliedIndex,
			Rebuilding:   c.Rebuilding,
			Applied:      c.AppliedCommands,
			Hash:         fmt.Sprintf("%016x", c.StateHash),

			EventHistoryPercent:   c.BackfillPercent,
			EventHistoryShortened: c.HistoryShortened && 100*c.HistoryEntries < equivalentHistoryPercent*longestHistory,
		})
		if c.node == best.Leader {
			status.AppliedIndex = c.AppliedIndex
			status.Restoring = c.Restoring
		}
	}
	// A leader that does not respond counts as missing, even if the other replicas have not noticed yet.
	leaderIndex := slices.IndexFunc(statuses, func(m shardrpc.MemberStatus) bool { return m.Node == best.Leader })
	if leaderIndex >= 0 && statuses[leaderIndex].Err == nil {
		leader := string(best.Leader)
		status.Leader = &leader
	} else if best.Leader != "" {
		status.LeaderSince = api.TimeOf(unreachableSince(statuses, best.Leader))
	}
	slices.SortFunc(status.Replicas, func(a, b api.Replica) int { return cmp.Compare(a.Node, b.Node) })
	status.Lag = diagnose.Lag(status.CommitIndex, slowest)
	return status
}
