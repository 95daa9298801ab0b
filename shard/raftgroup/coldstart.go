package raftgroup

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// If a quorum of nodes is restarted from stale copies of their disks, no running node may be able to detect it. The
// group then continues from an older state, and would reuse terms that already had a leader. Two different entries
// could get the same index and term. Raft assumes that such entries are equal, so it would mix the two logs when a
// node with the original entries returns.
//
// To prevent this, a replica that has seen no leader since its start, or for a long time, performs a cold start. It
// requests votes only in a term that counting cannot have reached: the number of seconds since 2020. This costs one
// extra election round after a full restart.
//
// The entries of a returning node then have older terms than those of the other nodes. It cannot win an election,
// and it stops when it is asked to overwrite committed entries (wal.Log.DeleteRange).

// leaderlessTimeForColdStart is how long a replica must be without a leader before it performs a cold start. By then,
// the other replicas may have had leaders that it does not know of.
const leaderlessTimeForColdStart = time.Minute

// coldStartTermEpoch is the time from which a cold start counts the seconds to get a term.
var coldStartTermEpoch = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// coldStart raises the term of the first election after a restart or a long time without a leader.
type coldStart struct {
	mu           sync.Mutex
	leaderSeenAt time.Time // When the group last had a leader. It is zero after a restart.
	termFloor    uint64    // The term that an election must exceed. It is 0 until it is needed.
}

// recordLeaderContact records that the group has a leader, which ends a cold start.
func (c *coldStart) recordLeaderContact() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leaderSeenAt = time.Now()
	c.termFloor = 0
}

// interceptVoteRequest reports whether an outgoing vote request must not be sent, because its term may have been
// used before. In that case, it fills resp with a rejection in a higher term, which makes Raft start the next
// election above that term. wall is the current wall-clock time.
func (c *coldStart) interceptVoteRequest(req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse, wall time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.leaderSeenAt) < leaderlessTimeForColdStart {
		return false
	}
	if c.termFloor == 0 {
		c.termFloor = uint64(max(0, wall.Sub(coldStartTermEpoch)/time.Second))
	}
	if req.Term > c.termFloor {
		return false
	}
	*resp = raft.RequestVoteResponse{RPCHeader: req.RPCHeader, Term: c.termFloor}
	return true
}
