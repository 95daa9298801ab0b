package server

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// maxElectionTime is longer than a normal leader election. A shard that has no leader for longer has a real outage.
const maxElectionTime = 10 * time.Second

// leaderQueryTimeout limits how long a probe waits for nodes to report which shards they lead. It is shorter than
// the one second that Kubernetes waits for a probe.
const leaderQueryTimeout = 500 * time.Millisecond

// restoringReason explains why a shard that a restore has closed is not ready.
const restoringReason = "a restore is in progress or was interrupted (if it was interrupted, run it again)"

// health implements the liveness, startup and readiness probes of a node or router. It is safe for concurrent use.
type health struct {
	acceptsPlaintext bool // True if connections without TLS are accepted too.
	shardCount       int
	self             shardrpc.NodeID
	localNode        shardrpc.Node // Nil for a standalone router.
	directory        *shardrpc.Directory
	config           func() *clusterconfig.Cluster

	caughtUpSinceStart atomic.Bool // Set once the local replicas have caught up after the start.
	behindLoadBalancer atomic.Bool // Set once a load balancer has probed /readyz.
	stopping           atomic.Bool

	mu            sync.Mutex
	notReadySince map[allocator.ShardID]time.Time // When each shard was first seen not ready. Allocated lazily.
}

// Live implements httpapi.Health. It always succeeds, because a node exits after a fatal error, and a restart would
// not fix any other problem.
func (h *health) Live() error { return nil }

// Started implements httpapi.Health. It always returns true, because the probes are served only after the start.
func (h *health) Started() bool { return true }

// RecordLoadBalancerProbe implements httpapi.Health. It records that a load balancer relies on this process's
// readiness.
func (h *health) RecordLoadBalancerProbe() { h.behindLoadBalancer.Store(true) }

// Ready implements httpapi.Health. It has two modes:
//   - Without strict, it reports whether this process should receive requests. That is the case once the local
//     replicas have caught up after the start, and as long as the process can sell or is no worse off than the others.
//   - With strict, it reports whether this process is complete. Every shard must have a reachable leader, and the
//     replicas that are assigned to this node must be caught-up voters.
func (h *health) Ready(ctx context.Context, strict bool) api.Readiness {
	node := h.localStatus(ctx)
	if node.LostFiles != "" {
		return h.readinessWithLostFiles(node.LostFiles, node.LostFilesAreBack)
	}
	var hasLeader map[allocator.ShardID]bool
	// During a restore, fresh statuses ensure that the first probe after its end succeeds.
	if len(node.Shards) < h.shardCount && (strict || h.isRestoring(0, replicaOf(&node, 0))) {
		hasLeader = h.shardsWithLeader(ctx)
	}
	connections := h.checkConnections()
	r := api.Readiness{AcceptsPlain: h.acceptsPlaintext, CopyingHistory: isCopyingHistory(&node)}
	var canSell, anyUsable, isElecting bool
	allReady := true
	caughtUp := true
	for i := range h.shardCount {
		id := allocator.ShardID(i)
		local := replicaOf(&node, id)
		state := h.checkShard(id, &node, hasLeader)
		if !state.isUsable {
			state.reason += h.isolationAdvice(connections)
		}
		s := h.shardReadiness(id, cmp.Or(state.reason, h.notVotingReason(id, local)), state.since)
		longOutage := !state.isUsable && time.Since(s.Since.Time()) > maxElectionTime
		canSell = canSell || state.isUsable && i < h.directory.ActiveShards()
		anyUsable = anyUsable || state.isUsable
		isElecting = isElecting || !state.isUsable && !longOutage && !h.isRestoring(id, local)
		// An inactive shard may have lost its quorum permanently, which must not block a start or a rolling restart.
		isDispensable := i >= h.directory.ActiveShards() && longOutage && !h.isRestoring(id, local)
		allReady = allReady && (s.Ready || isDispensable)
		// A shard without a quorum may stay down indefinitely, so startup does not wait for it.
		caughtUp = caughtUp && (state.reason == "" || local == nil || longOutage)
		r.Shards = append(r.Shards, s)
	}
	if caughtUp && anyUsable {
		h.caughtUpSinceStart.Store(true)
	}
	// A process in the majority sees the same outage as the others. If they all became unready, a load balancer would
	// have no target for the requests that wait for an election.
	isInMajority := connections.isMajority() && !node.CannotConnect()
	mayReceiveRequests := canSell || isInMajority && isElecting
	r.Ready = !h.stopping.Load() && mayReceiveRequests && h.caughtUpSinceStart.Load() && (allReady || !strict)
	return r
}

// isRestoring reports whether a shard is closed for a restore. local is nil if this process has no replica of the shard.
func (h *health) isRestoring(id allocator.ShardID, local *shardrpc.ShardStatus) bool {
	if local != nil {
		return local.Restoring
	}
	return h.directory.IsRestoring(id)
}

// localStatus returns the status of this node. It returns an empty status for a standalone router, or if the status
// is unavailable.
func (h *health) localStatus(ctx context.Context) shardrpc.Status {
	if h.localNode == nil {
		return shardrpc.Status{}
	}
	status, err := h.localNode.Status(ctx)
	if err != nil {
		return shardrpc.Status{}
	}
	return status
}

// replicaOf returns the status of a node's replica of a shard, or nil if the node has none.
func replicaOf(node *shardrpc.Status, id allocator.ShardID) *shardrpc.ShardStatus {
	for i := range node.Shards {
		if node.Shards[i].Shard == id {
			return &node.Shards[i]
		}
	}
	return nil
}

// readinessWithLostFiles returns the readiness of a node that has lost data files for the given cause.
func (h *health) readinessWithLostFiles(cause string, filesAreBack bool) api.Readiness {
	advice := "do not restart it before you have followed docs/runbooks/StockadeDataFilesLost.md"
	if filesAreBack {
		advice = "its files are back, so a restart repairs it (see docs/runbooks/StockadeDataFilesLost.md)"
	}
	reason := "this node has stopped its replicas because " + cause + "; " + advice
	r := api.Readiness{AcceptsPlain: h.acceptsPlaintext}
	for i := range h.shardCount {
		r.Shards = append(r.Shards, h.shardReadiness(allocator.ShardID(i), reason, time.Time{}))
	}
	return r
}

// shardState says whether this process can use a shard. A usable shard can still have a reason not to be ready.
type shardState struct {
	isUsable bool
	reason   string    // It is "" if the shard is ready.
	since    time.Time // It is zero if the start of the problem is unknown.
}

// checkShard returns the state of a shard. node is the status of this node. For hasLeader, see outageReason.
func (h *health) checkShard(id allocator.ShardID, node *shardrpc.Status, hasLeader map[allocator.ShardID]bool) shardState {
	local := replicaOf(node, id)
	if node.CannotConnect() {
		// A leader needs no connections of its own for the requests to its shard.
		return shardState{isUsable: local != nil && local.IsReadyLeader, reason: cannotDialReason(node.UndialablePeers...)}
	}
	if reason, since := h.outageReason(id, local, hasLeader); reason != "" {
		return shardState{reason: reason, since: since}
	}
	return shardState{isUsable: true, reason: cmp.Or(replicaNotCaughtUpReason(local), h.leaderDialReason(id, local))}
}

// shardsWithLeader queries all nodes, and returns the set of shards for which a node reports that it is the ready
// leader.
func (h *health) shardsWithLeader(ctx context.Context) map[allocator.ShardID]bool {
	ctx, cancel := context.WithTimeout(ctx, leaderQueryTimeout)
	defer cancel()
	hasLeader := make(map[allocator.ShardID]bool)
	for _, m := range h.directory.FetchStatuses(ctx) {
		for i := range m.Status.Shards {
			if s := &m.Status.Shards[i]; s.IsReadyLeader && m.Err == nil {
				hasLeader[s.Shard] = true
			}
		}
	}
	return hasLeader
}

// shardReadiness builds the readiness entry of a shard. reason says why the shard is not ready, and is "" if it is
// ready. If since is zero, the entry uses the time at which the shard was first seen not ready.
func (h *health) shardReadiness(id allocator.ShardID, reason string, since time.Time) api.ShardReadiness {
	h.mu.Lock()
	defer h.mu.Unlock()
	if reason == "" {
		delete(h.notReadySince, id)
		return api.ShardReadiness{Shard: int(id), Ready: true}
	}
	if since.IsZero() {
		since = h.firstSeenNotReady(id)
	}
	return api.ShardReadiness{Shard: int(id), Missing: reason, Since: api.TimeOf(since)}
}

// firstSeenNotReady returns when a shard was first seen not ready, and records the current time on the first call.
// The caller must hold h.mu.
func (h *health) firstSeenNotReady(id allocator.ShardID) time.Time {
	if h.notReadySince == nil {
		h.notReadySince = make(map[allocator.ShardID]time.Time)
	}
	if h.notReadySince[id].IsZero() {
		h.notReadySince[id] = time.Now()
	}
	return h.notReadySince[id]
}

// outageReason returns why a shard is unusable from this process, and since when if that is known. The reason is ""
// if the shard is usable.
//
// local is the status of the local replica, or nil if there is none. hasLeader is the result of shardsWithLeader.
// If hasLeader is nil, outageReason trusts the directory, which may not know yet that a leader has lost its quorum.
func (h *health) outageReason(
	id allocator.ShardID, local *shardrpc.ShardStatus, hasLeader map[allocator.ShardID]bool,
) (string, time.Time) {
	switch {
	case local == nil:
		leader, node, ok := h.directory.Leader(id)
		if !ok {
			_, since := h.directory.Outage(id)
			return "no known leader", since
		}
		if reason, since := h.leaderUnreachableReason(id, leader, node); reason != "" {
			return reason, since
		}
		if h.directory.IsRestoring(id) {
			return restoringReason, time.Time{}
		}
		if hasLeader == nil || hasLeader[id] {
			return "", time.Time{}
		}
		formerLeader := fmt.Sprintf("the last known leader, node %s, is no longer the leader", leader)
		return cmp.Or(h.leaderDialReason(id, nil), formerLeader), time.Time{}
	case local.Leader == "":
		// The directory may have noticed the outage earlier, because a connection breaks before an election times
		// out. Use the earlier time, which rejected requests report too.
		since := local.LeaderSince
		if _, failing := h.directory.Outage(id); !failing.IsZero() && failing.Before(since) {
			since = failing
		}
		return "the local replica has no known leader", since
	case local.Restoring:
		return restoringReason, time.Time{}
	case local.Leader != h.self:
		node, isKnown := h.directory.Member(local.Leader)
		if !isKnown {
			return fmt.Sprintf("the leader, node %s, is missing from this node's outdated list of members; "+
				"if that lasts, check that the two nodes can reach each other's peer ports", local.Leader), time.Time{}
		}
		return h.leaderUnreachableReason(id, local.Leader, node)
	case !local.IsReadyLeader:
		return "the local replica is the leader but is still applying earlier log entries", local.LeaderSince
	}
	return "", time.Time{}
}

// leaderUnreachableReason returns a reason and a start time if the connection to a leader is down, and ""
// otherwise. If the connection is down, it also starts a search for a new leader, because an idle process would not
// notice a failover otherwise.
func (h *health) leaderUnreachableReason(id allocator.ShardID, leader shardrpc.NodeID, node shardrpc.Node) (string, time.Time) {
	if c, remote := node.(remoteNode); remote {
		if since := c.DisconnectedSince(); !since.IsZero() {
			h.directory.SearchLeader(id)
			return fmt.Sprintf("the last known leader, node %s, is unreachable", leader), since
		}
	}
	return "", time.Time{}
}

// replicaNotCaughtUpReason returns why the local replica is not a caught-up voter. It returns "" if the replica is
// caught up or local is nil.
func replicaNotCaughtUpReason(local *shardrpc.ShardStatus) string {
	if local == nil {
		return ""
	}
	switch lag := diagnose.Lag(local.CommitIndex, local.AppliedIndex); {
	case local.Rebuilding:
		return "the local replica is being rebuilt from the other replicas and cannot vote yet"
	case local.CommitIndex == 0:
		return "the local replica has not received the commit index from the leader yet"
	case lag > diagnose.MaxReplicaLag:
		return fmt.Sprintf("the local replica has not yet applied %d of %d log entries", lag, local.CommitIndex)
	case local.CatchingUp:
		return "the local replica is still catching up with the leader"
	}
	return ""
}
