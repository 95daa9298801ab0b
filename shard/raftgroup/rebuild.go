package raftgroup

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A replica loses acknowledged entries when its corrupt directory is moved away or its node loses the write-ahead
// log. The leader then rebuilds the replica. Until the replica has the entries again, it must not vote. Otherwise,
// it could elect a leader that lacks committed entries, and acknowledged reservations would be lost.
//
// The replica therefore withholds its votes, even across restarts, until it has caught up with a leader that has
// committed an entry in its own term. Such a leader has all earlier committed entries. Meanwhile, the replica
// counts as one of the failures that the group tolerates.
//
// With more than three voters, an entry that the replica has acknowledged may still be uncommitted, and the leader keeps
// counting that acknowledgment. The replica therefore also waits for the entries that the leader believes it to have.
//
// One gap remains after the loss of the write-ahead log: the replica no longer knows how it voted. Waiting for a
// leader that has committed an entry closes the gap in practice. A replica that is added under a new server ID has
// no such gap.

// rebuildPollInterval is how often a rebuilding replica checks whether it has caught up.
const rebuildPollInterval = 200 * time.Millisecond

var errVotesWithheld = errors.New("this replica is being rebuilt and cannot vote yet")

// rebuilder enables voting on a starting replica as soon as the replica is known to have all its acknowledged
// entries.
type rebuilder struct {
	cfg               *Config
	votes             *voteFilter
	logTracker        *logTracker
	positionAtStartup ackPosition // The term and last index on disk at startup.
}

// run returns when voting is enabled or ctx ends.
func (r *rebuilder) run(ctx context.Context) {
	storedVotes := r.logTracker.logStore.Votes()
	switch {
	case r.votes == nil:
		return
	case storedVotes.Withheld():
		r.cfg.Log.Warn("replica log is empty; rebuilding from the other replicas, and not voting until caught up")
	default:
		acked, witness := findLostAck(r.positionAtStartup, r.cfg.Self, r.cfg.Shard, r.cfg.PeerStatusesAtStartup(ctx))
		if acked == (ackPosition{}) {
			r.votes.votingEnabled.Store(true)
			return
		}
		r.cfg.Log.Error("replica is missing entries that it had acknowledged: the disk lost writes or was restored from an older copy. Rebuilding from the "+
			"other replicas. Never start a node from a copy of its data directory; use stockade cluster replace (see docs/operations/recovery.md#stale-disks)",
			"known_to", witness, "had", acked.index, "has", r.positionAtStartup.index)
		r.votes.setMinCandidatePosition(acked)
	}
	ticker := time.NewTicker(rebuildPollInterval)
	defer ticker.Stop()
	for !r.votes.catchUpTarget().isReachedBy(r.logTracker) {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
	if storedVotes.Withheld() {
		storedVotes.SetWithheld(false)
	}
	r.votes.votingEnabled.Store(true)
	r.cfg.Log.Info("replica rebuilt; voting resumed")
}

// catchUpTarget is how far a rebuilding replica must follow the leader of a term before it votes.
type catchUpTarget struct {
	term        uint64
	commitIndex uint64
	// lastIndex is the last entry that the leader has believed the replica to have. The replica must store it, but need
	// not commit it: under constant load, the fastest of four followers is always ahead of the commit index.
	lastIndex uint64
}

func (c catchUpTarget) isReachedBy(log *logTracker) bool {
	return log.hasCaughtUp(c.term, c.commitIndex) && !log.endsBefore(c.lastIndex, c.term)
}

// voteFilter rejects vote requests until votingEnabled is set. Meanwhile, it derives a catchUpTarget from the leader's
// requests. A nil voteFilter never withholds votes.
type voteFilter struct {
	votingEnabled atomic.Bool

	mu     sync.Mutex
	target catchUpTarget
	// minCandidatePosition is the log position that a candidate needs to get a vote while voting is disabled. If it is
	// zero, no candidate gets one.
	minCandidatePosition ackPosition
}

// isWithheld reports whether voting is still disabled.
func (v *voteFilter) isWithheld() bool { return v != nil && !v.votingEnabled.Load() }

// setMinCandidatePosition lets the replica vote for candidates whose log reaches position, the last position that the
// replica is known to have acknowledged.
func (v *voteFilter) setMinCandidatePosition(position ackPosition) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.minCandidatePosition = position
}

// allowsCandidate reports whether a candidate with this log position may get a vote while voting is disabled.
func (v *voteFilter) allowsCandidate(candidate ackPosition) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.minCandidatePosition != ackPosition{} && !v.minCandidatePosition.after(candidate)
}

// intercept rejects an election RPC if votes are withheld, and reports whether it did. For an AppendEntries
// request, it updates catchUpTarget.
func (v *voteFilter) intercept(rpc *raft.RPC) bool {
	if !v.isWithheld() {
		return false
	}
	switch req := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		if v.allowsCandidate(ackPosition{req.LastLogTerm, req.LastLogIndex}) {
			return false
		}
		rpc.Respond(&raft.RequestVoteResponse{}, errVotesWithheld)
		return true
	case *raft.RequestPreVoteRequest:
		if v.allowsCandidate(ackPosition{req.LastLogTerm, req.LastLogIndex}) {
			return false
		}
		rpc.Respond(&raft.RequestPreVoteResponse{}, errVotesWithheld)
		return true
	case *raft.TimeoutNowRequest:
		rpc.Respond(&raft.TimeoutNowResponse{}, errVotesWithheld)
		return true
	case *raft.AppendEntriesRequest:
		v.raiseCatchUpTarget(req)
	}
	return false
}

func (v *voteFilter) raiseCatchUpTarget(req *raft.AppendEntriesRequest) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if req.Term > v.target.term {
		v.target = catchUpTarget{term: req.Term}
	}
	if req.Term == v.target.term {
		v.target.commitIndex = max(v.target.commitIndex, req.LeaderCommitIndex)
		v.target.lastIndex = max(v.target.lastIndex, req.PrevLogEntry)
	}
}

// catchUpTarget returns the target that the latest leader has set.
func (v *voteFilter) catchUpTarget() catchUpTarget {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.target
}
