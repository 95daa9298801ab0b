package raftgroup

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"stockade/shard/storage/wal"
)

// A vote must be durable before it counts, so an election on slow disks takes seconds. With a fixed timeout, every
// candidate would give up before its votes arrive. This file makes such elections succeed, with three measures:
//   - The election timeout grows with the fsync latency (Group.AdaptElectionTimeout). The heartbeat timeout does not,
//     so a dead leader is detected as quickly as on fast disks.
//   - A replica that supports a candidate does not compete with it while the votes are being written (elections).
//   - A new term and the vote in that term take one write instead of two (voteWriter).

const (
	// fsyncsPerElection is the longest duration of an election, in fsyncs. The candidate and then its voters write a
	// vote with two fsyncs, and each may first wait for the write of another shard. One more is a margin.
	fsyncsPerElection = 9

	// maxElectionTime limits the election timeout, and suffices for fsyncs of 500 ms. Raft allows a leadership
	// transfer to take two election timeouts, which must be less than stuckTransferTimeout.
	maxElectionTime = 4500 * time.Millisecond
)

// elections holds a replica's knowledge about the elections in its group. The zero value is ready to use.
type elections struct {
	expectedTime atomic.Int64            // How long an election may take on the current disks, as a time.Duration.
	support      atomic.Pointer[support] // It is nil while the group has a leader.
	// requestedTerm is the term of the vote request that Raft is handling, or 0 if there is none.
	requestedTerm atomic.Uint64
}

// support is the last vote or pre-vote that a replica has granted.
type support struct {
	candidate raft.ServerID
	grantedAt time.Time
}

// recordSupport records that the replica has granted a vote or a pre-vote to the sender of a request.
func (e *elections) recordSupport(request raft.RPCHeader) {
	e.support.Store(&support{raft.ServerID(request.Addr), time.Now()})
}

// endSupport records that the group has a leader.
func (e *elections) endSupport() { e.support.Store(nil) }

// supportedCandidate returns the candidate that the replica supports, or an empty ID. The support lasts while that
// candidate's votes may be being written, and for at least minDuration. Another candidacy would split the votes.
func (e *elections) supportedCandidate(minDuration time.Duration) raft.ServerID {
	s := e.support.Load()
	if s == nil || time.Since(s.grantedAt) >= max(minDuration, time.Duration(e.expectedTime.Load())) {
		return ""
	}
	return s.candidate
}

// AdaptElectionTimeout gives elections enough time for votes that are written with the given fsync latency. The
// timeout is never shorter than the configured one. It must not be called concurrently.
func (g *Group) AdaptElectionTimeout(fsyncLatency time.Duration) {
	expectedTime := min(fsyncsPerElection*fsyncLatency, maxElectionTime)
	g.transport.filter.elections.expectedTime.Store(int64(expectedTime))

	g.reloadMu.Lock()
	defer g.reloadMu.Unlock()
	config := g.raft.ReloadableConfig()
	config.ElectionTimeout = g.cfg.Raft.ElectionTimeout
	config.HeartbeatTimeout = g.cfg.Raft.HeartbeatTimeout
	if expectedTime > config.ElectionTimeout {
		config.ElectionTimeout = expectedTime
		// Raft restarts a candidate's timer only when the heartbeat timeout decreases. Removing this nanosecond later
		// ends a long wait as soon as the disks are fast again.
		config.HeartbeatTimeout += time.Nanosecond
	}
	_ = g.raft.ReloadConfig(config) // It is valid, because the configured timeouts are.
}

// voteWriter is the raft.StableStore of a replica. Raft writes a new term and then the vote in that term, and
// voteWriter combines the two writes. No message that depends on either leaves the node before it is durable.
type voteWriter struct {
	*wal.Votes
	logTracker *logTracker
	elections  *elections
}

// SetUint64 implements raft.StableStore. Raft's main loop calls it, so the Raft state cannot change during the call.
func (w voteWriter) SetUint64(key []byte, value uint64) error {
	r := w.logTracker.raft.Load()
	switch {
	case string(key) != wal.KeyCurrentTerm || r == nil || value <= r.CurrentTerm():
		return w.Votes.SetUint64(key, value)
	case r.State() == raft.Candidate:
		// A candidate raises its term only to vote for itself. It becomes a follower before it adopts a peer's term.
		w.SetTermAndVote(value, []byte(w.logTracker.self))
	case value == w.elections.requestedTerm.Load():
		// The replica handles no other request until rpcFilter.BeforeResponse has made the term durable.
		w.StageTerm(value)
	default:
		return w.Votes.SetUint64(key, value)
	}
	return nil
}
