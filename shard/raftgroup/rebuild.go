package raftgroup

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A replica whose directory was moved away, because it was damaged, or whose node
// lost its journal, comes back without entries that it once acknowledged, and is filled by
// the leader. Until it has them again it must not vote: it would elect a leader that
// lacks committed entries, and an acknowledged reservation would be gone. So its
// votes are withheld, over restarts too, until it has caught up with a leader that has
// committed an entry of its own term, which implies everything committed before.
// With another replica down the group has no majority meanwhile. That is the price
// of a lost disk.
//
// One gap remains when the journal was lost: the replica forgets for whom it voted. It
// is closed in practice by waiting for a leader that has committed. A new replica under a new
// name, added by a change of the group, would have no such gap.

// rebuildPollInterval is how often the progress is looked at.
const rebuildPollInterval = 200 * time.Millisecond

var errVotesWithheld = errors.New("this replica is being rebuilt and cannot vote yet")

// A rebuild lets a replica vote whose votes are withheld when it starts.
type rebuilder struct {
	cfg             *Config
	votes           *voteFilter
	logTracker      *logTracker
	initialPosition ackPosition // what it had on its disk
}

// run returns when the replica votes, or when ctx ends.
func (r *rebuilder) run(ctx context.Context) {
	storedVotes := r.logTracker.store.Votes()
	switch {
	case r.votes == nil:
		return
	case storedVotes.Withheld():
		r.cfg.Log.Warn("replica log is empty; rebuilding from the other replicas, and not voting until caught up")
	default:
		acked, witness := findLostAck(r.initialPosition, r.cfg.Self, r.cfg.Shard, r.cfg.Before(ctx))
		if acked == (ackPosition{}) {
			r.votes.votingEnabled.Store(true)
			return
		}
		r.cfg.Log.Error("replica is missing entries that it had acknowledged: the disk lost writes or was restored from an older copy. Rebuilding from the "+
			"other replicas. Never start a node from a copy of its data directory; use stockade cluster replace (see docs/operations/recovery.md#stale-disks)",
			"known_to", witness, "had", acked.index, "has", r.initialPosition.index)
		r.votes.setMinCandidate(acked)
	}
	ticker := time.NewTicker(rebuildPollInterval)
	defer ticker.Stop()
	for !r.logTracker.hasCaughtUp(r.votes.leaderCommit()) {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
	if storedVotes.Withheld() {
		storedVotes.Withhold(false)
	}
	r.votes.votingEnabled.Store(true)
	r.cfg.Log.Info("replica rebuilt; voting resumed")
}

// voteFilter refuses to vote until it is opened; nil: it is open. It notes what the leader calls
// committed.
type voteFilter struct {
	votingEnabled atomic.Bool

	mu           sync.Mutex
	term         uint64
	commit       uint64
	minCandidate ackPosition // who has this much may be elected; zero: nobody
}

// isWithheld reports whether the replica does not vote yet.
func (v *voteFilter) isWithheld() bool { return v != nil && !v.votingEnabled.Load() }

// setMinCandidate lets the replica vote for those who have what it has had.
func (v *voteFilter) setMinCandidate(position ackPosition) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.minCandidate = position
}

func (v *voteFilter) allowsCandidate(candidate ackPosition) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.minCandidate != ackPosition{} && !v.minCandidate.after(candidate)
}

// intercept reports whether it has answered a request for a vote, with a refusal. From other requests it notes the
// leader's progress.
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
		v.recordLeaderCommit(req.Term, req.LeaderCommitIndex)
	}
	return false
}

func (v *voteFilter) recordLeaderCommit(term, commit uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if term > v.term {
		v.term, v.commit = term, 0
	}
	if term == v.term {
		v.commit = max(v.commit, commit)
	}
}

// leaderCommit is what the leader of the newest term calls committed.
func (v *voteFilter) leaderCommit() (term, commit uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.term, v.commit
}
