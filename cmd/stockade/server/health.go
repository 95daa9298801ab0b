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

// maxElectionTime is longer than shards usually are without a leader: after that something is broken.
const maxElectionTime = 10 * time.Second

// leaderQueryTimeout bounds how long nodes are asked which shards they lead. Kubernetes waits a second for a probe.
const leaderQueryTimeout = 500 * time.Millisecond

// health answers the probes of one process. It is safe for concurrent use.
type health struct {
	acceptsPlain bool // connections without TLS are accepted too
	shardCount   int
	self         shardrpc.NodeID
	node         shardrpc.Node // nil for a router alone
	directory    *shardrpc.Directory

	caughtUp           atomic.Bool // the replicas here have caught up since the start
	behindLoadBalancer atomic.Bool // a load balancer goes by the answers
	stopping           atomic.Bool

	mu            sync.Mutex
	notReadySince map[allocator.ShardID]time.Time // made when needed: when a shard was first seen not ready
}

// Live implements httpapi.Health. A node that can't go on ends its process, so
// there is no other fault that a restart would fix.
func (h *health) Live() error { return nil }

// Started implements httpapi.Health: health exists only once the start is over.
func (h *health) Started() bool { return true }

// Balanced implements httpapi.Health.
func (h *health) Balanced() { h.behindLoadBalancer.Store(true) }

// Ready implements httpapi.Health. There are two questions:
//
//   - Should requests be sent here? Yes, as soon as the replicas here have caught up after the start, and
//     as long as any shard can be used. A shard without a leader has none for other processes either: if
//     they all said no, load balancers would have nobody left for the other shards.
//   - With strict: is all well, so that after this process the next one may be restarted? Every shard must
//     have a leader that can be reached, and the replicas here must be caught up and vote.
func (h *health) Ready(ctx context.Context, strict bool) api.Readiness {
	local := h.localReplicas(ctx)
	var hasLeader map[allocator.ShardID]bool
	if strict && len(local) < h.shardCount {
		hasLeader = h.shardsWithLeader(ctx)
	}
	r := api.Readiness{AcceptsPlain: h.acceptsPlain}
	anyUsable, allReady, caughtUp := false, true, true
	for i := range h.shardCount {
		id := allocator.ShardID(i)
		missing, since := h.outageReason(id, local[id], hasLeader)
		unusable := missing != ""
		if !unusable {
			missing = replicaLagReason(local[id])
		}
		s := h.shardReadiness(id, missing, since)
		anyUsable, allReady = anyUsable || !unusable, allReady && s.Ready
		// Nobody knows when a shard without a majority comes back: a start does not wait for it.
		longOutage := unusable && time.Since(s.Since.Time()) > maxElectionTime
		caughtUp = caughtUp && (s.Ready || local[id] == nil || longOutage)
		r.Shards = append(r.Shards, s)
	}
	if caughtUp {
		h.caughtUp.Store(true)
	}
	r.Ready = !h.stopping.Load() && anyUsable && h.caughtUp.Load() && (allReady || !strict)
	return r
}

func (h *health) localReplicas(ctx context.Context) map[allocator.ShardID]*shardrpc.ShardStatus {
	if h.node == nil {
		return nil
	}
	status, err := h.node.Status(ctx)
	if err != nil {
		return nil
	}
	local := make(map[allocator.ShardID]*shardrpc.ShardStatus, len(status.Shards))
	for i := range status.Shards {
		local[status.Shards[i].Shard] = &status.Shards[i]
	}
	return local
}

// shardsWithLeader asks the nodes which shards they lead.
func (h *health) shardsWithLeader(ctx context.Context) map[allocator.ShardID]bool {
	ctx, cancel := context.WithTimeout(ctx, leaderQueryTimeout)
	defer cancel()
	hasLeader := make(map[allocator.ShardID]bool)
	for _, m := range h.directory.Statuses(ctx) {
		for i := range m.Status.Shards {
			if s := &m.Status.Shards[i]; s.Ready && m.Err == nil {
				hasLeader[s.Shard] = true
			}
		}
	}
	return hasLeader
}

// shardReadiness says what a shard lacks, if anything, and since when. since is zero if that is not known.
func (h *health) shardReadiness(id allocator.ShardID, missing string, since time.Time) api.ShardReadiness {
	h.mu.Lock()
	defer h.mu.Unlock()
	if missing == "" {
		delete(h.notReadySince, id)
		return api.ShardReadiness{Shard: int(id), Ready: true}
	}
	if since.IsZero() {
		since = h.firstSeenNotReady(id)
	}
	return api.ShardReadiness{Shard: int(id), Missing: missing, Since: api.TimeOf(since)}
}

// firstSeenNotReady is when a shard was first seen not ready. h.mu is held.
func (h *health) firstSeenNotReady(id allocator.ShardID) time.Time {
	if h.notReadySince == nil {
		h.notReadySince = make(map[allocator.ShardID]time.Time)
	}
	if h.notReadySince[id].IsZero() {
		h.notReadySince[id] = time.Now()
	}
	return h.notReadySince[id]
}

// outageReason says why a shard can't be used from here, and since when if that is known; "": it can. own is the
// replica here, nil when there is none. led are the shards that a node leads, or nil: then the directory is
// believed, which may not have heard that a leader has lost its majority.
func (h *health) outageReason(id allocator.ShardID, local *shardrpc.ShardStatus, hasLeader map[allocator.ShardID]bool) (string, time.Time) {
	switch {
	case local == nil:
		leader, node, ok := h.directory.Leader(id)
		if !ok {
			_, since := h.directory.Trouble(id)
			return "no known leader", since
		}
		if reason, since := h.leaderUnreachableReason(leader, node); reason != "" || hasLeader == nil || hasLeader[id] {
			return reason, since
		}
		return fmt.Sprintf("the last known leader, node %s, is no longer the leader", leader), time.Time{}
	case local.Leader == "":
		// The directory may know of the same outage earlier, because a
		// connection breaks before an election times out. Refused requests
		// report its time too.
		since := local.LeaderSince
		if _, failing := h.directory.Trouble(id); !failing.IsZero() && failing.Before(since) {
			since = failing
		}
		return "the local replica has no known leader", since
	case local.Restoring:
		return "a restore is in progress or was interrupted (if it was interrupted, run it again)", time.Time{}
	case local.Leader != h.self:
		node, _ := h.directory.Member(local.Leader)
		return h.leaderUnreachableReason(local.Leader, node)
	case !local.Ready:
		return "the local replica is the leader but is still applying earlier log entries", local.LeaderSince
	}
	return "", time.Time{}
}

// leaderUnreachableReason says that a leader can't be reached, if so. Then it searches for a new one: an idle process
// would not notice the change otherwise.
func (h *health) leaderUnreachableReason(leader shardrpc.NodeID, node shardrpc.Node) (string, time.Time) {
	if c, remote := node.(interface{ Down() time.Time }); remote {
		if since := c.Down(); !since.IsZero() {
			h.directory.Refresh()
			return fmt.Sprintf("the last known leader, node %s, is unreachable", leader), since
		}
	}
	return "", time.Time{}
}

// replicaLagReason says what the replica here lacks of its shard; "": nothing, or there is none.
func replicaLagReason(local *shardrpc.ShardStatus) string {
	if local == nil {
		return ""
	}
	switch lag := diagnose.Lag(local.CommitIndex, local.AppliedIndex); {
	case local.Rebuilding:
		return "the local replica is being rebuilt from the other replicas and cannot vote yet"
	case local.CommitIndex == 0:
		return "the local replica has not received the commit index from the leader yet"
	case lag > diagnose.FarBehind:
		return fmt.Sprintf("the local replica has not yet applied %d of %d log entries", lag, local.CommitIndex)
	}
	return ""
}
