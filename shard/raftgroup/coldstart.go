package raftgroup

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// When the nodes of a majority come back from old copies of their disks, nobody else may be there who knows
// better, and they go on from an older state. Their next terms would be those that others have led in
// before. Two entries with the same index and term would then differ, and Raft, which takes them for equal,
// would mix the two histories when a node returns that has the other one. So a replica that has had no leader
// for long, or since its start, only stands for election in a term that nobody can have reached by counting:
// the seconds since 2020. That takes another attempt, once after a full stop.
//
// So the node that returns has entries of older terms where the others have newer ones. It can't be elected
// by them, and stops when it is to replace what was committed (journal.Log.DeleteRange).

// coldStartAfter is after how long without a leader a replica starts cold. Others may have been led meanwhile.
const coldStartAfter = time.Minute

var termEpoch = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// coldStart raises the term of the first election after a time without a leader.
type coldStart struct {
	mu           sync.Mutex
	leaderSeenAt time.Time // when there was a leader; zero: not since the start
	termFloor    uint64    // the term that was passed; 0: there was none to pass
}

// recordLeaderContact notes that there is a leader.
func (c *coldStart) recordLeaderContact() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leaderSeenAt, c.termFloor = time.Now(), 0
}

// interceptVoteRequest reports whether somebody may have led in the term of a request for a vote, which is to be sent to others.
// Then it has answered: Raft stands again, in the term after that of the answer. wall is the time of day.
func (c *coldStart) interceptVoteRequest(req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse, wall time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.leaderSeenAt) < coldStartAfter {
		return false
	}
	if c.termFloor == 0 {
		c.termFloor = uint64(max(0, wall.Sub(termEpoch)/time.Second))
	}
	if req.Term > c.termFloor {
		return false
	}
	*resp = raft.RequestVoteResponse{RPCHeader: req.RPCHeader, Term: c.termFloor}
	return true
}
