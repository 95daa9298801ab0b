package server

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/shard/shardrpc"
)

// maxElectionTime is longer than a normal leader election. A shard that has no leader for longer has a real outage.
const maxElectionTime = 10 * time.Second

// leaderQueryTimeout limits how long a probe waits for nodes to report which shards they lead. It is shorter than
// the one second that Kubernetes waits for a probe.
const leaderQueryTimeout = 500 * time.Millisecond

// health implements the liveness, startup and readiness probes of a node or router. It is safe for concurrent use.
type health struct {
	acceptsPlaintext bool // True if connections without TLS are accepted too.
	shardCount       int
	self             shardrpc.NodeID
	localNode        shardrpc.Node // Nil for a standalone router.
	directory        *shardrpc.Directory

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
//     replicas have caught up after the start, and as long as any shard is usable. A shard without a leader is
//     unusable from every process. If that made all processes unready, load balancers could not reach the other
//     shards either.
//   - With strict, it reports whether a rolling restart may continue with the next process. Every shard must have a
//     reachable leader, and the local replicas must be caught-up voters.
func (h *health) Ready(ctx context.Context, strict bool) api.Readiness {
	local := h.localReplicaStatuses(ctx)
	var hasLeader map[allocator.ShardID]bool
	if strict && len(local) < h.shardCount {
		hasLeader = h.shardsWithLeader(ctx)
	}
	r := api.Readiness{AcceptsPlain: h.acceptsPlaintext}
	anyUsable := false
	allReady := true
	caughtUp := true
	for i := range h.shardCount {
		id := allocator.ShardID(i)
		reason, since := h.outageReason(id, local[id], hasLeader)
		unusable := reason != ""
		if !unusable {
			reason = replicaNotCaughtUpReason(local[id])
		}
		s := h.shardReadiness(id, reason, since)
		anyUsable = anyUsable || !unusable
		allReady = allReady && s.Ready
		// A shard without a quorum may stay down indefinitely, so startup does not wait for it.
		longOutage := unusable && time.Since(s.Since.Time()) > maxElectionTime
		caughtUp = caughtUp && (s.Ready || local[id] == nil || longOutage)
		r.Shards = append(r.Shards, s)
	}
	if caughtUp {
		h.caughtUpSinceStart.Store(true)
	}
	r.Ready = !h.stopping.Load() && anyUsable && h.caughtUpSinceStart.Load() && (allReady || !strict)
	return r
}

// localReplicaStatuses returns the status of this node's replicas by shard. It returns nil for a standalone router, or
// if the status is unavailable.
func (h *health) localReplicaStatuses(ctx context.Context) map[allocator.ShardID]*shardrpc.ShardStatus {
	if h.localNode == nil {
		return nil
	}
	status, err := h.localNode.Status(ctx)
	if err != nil {
		return nil
	}
	local := make(map[allocator.ShardID]*shardrpc.ShardStatus, len(status.Shards))
	for i := range status.Shards {
		local[status.Shards[i].Shard] = &status.Shards[i]
	}
	return local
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
		if reason, since := h.leaderUnreachableReason(id, leader, node); reason != "" || hasLeader == nil || hasLeader[id] {
			return reason, since
		}
		return fmt.Sprintf("the last known leader, node %s, is no longer the leader", leader), time.Time{}
	case local.Leader == "":
		// The directory may have noticed the outage earlier, because a connection breaks before an election times
		// out. Use the earlier time, which rejected requests report too.
		since := local.LeaderSince
		if _, failing := h.directory.Outage(id); !failing.IsZero() && failing.Before(since) {
			since = failing
		}
		return "the local replica has no known leader", since
	case local.Restoring:
		return "a restore is in progress or was interrupted (if it was interrupted, run it again)", time.Time{}
	case local.Leader != h.self:
		node, _ := h.directory.Member(local.Leader)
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
	if c, remote := node.(interface{ DisconnectedSince() time.Time }); remote {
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
