package raftgroup

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// readLease decides whether a leader can serve a read that may be slightly stale without a barrier. Being Raft's leader
// is not enough, because heartbeatSender lets an isolated node remain the leader after its successor was elected.
//
// A follower that accepts a request supports no other candidate for one heartbeat timeout, which is at least as long as
// the lease. The lease counts from when the request was sent, so a delayed response cannot extend it.
//
// The zero value is ready to use.
type readLease struct {
	mu             sync.Mutex
	accepted       map[raft.ServerID]sentRequest // The newest request that each follower has accepted.
	latestTakeover sentRequest
}

// sentRequest records in which term and when the leader sent a request.
type sentRequest struct {
	term   uint64
	sentAt time.Time
}

// isRecent reports whether the request was sent in the given term, and less than maxAge ago.
func (r sentRequest) isRecent(term uint64, maxAge time.Duration) bool {
	return r.term == term && time.Since(r.sentAt) < maxAge
}

// renew records that a follower has accepted a request.
func (l *readLease) renew(id raft.ServerID, request sentRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.accepted == nil {
		l.accepted = make(map[raft.ServerID]sentRequest)
	}
	if !request.sentAt.Before(l.accepted[id].sentAt) {
		l.accepted[id] = request
	}
}

// suspend makes the lease invalid for the duration of an election. The leader calls it before it asks a follower to
// take over, because the voters in that election do not wait for the heartbeat timeout.
func (l *readLease) suspend(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.latestTakeover = sentRequest{term, time.Now()}
}

// isValid reports whether a quorum of the servers has accepted requests of a term that were sent within the duration of
// the lease.
func (l *readLease) isValid(self raft.ServerID, servers []raft.Server, term uint64, duration time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.latestTakeover.isRecent(term, maxElectionTime) {
		return false
	}
	return isQuorum(servers, func(id raft.ServerID) bool { return id == self || l.accepted[id].isRecent(term, duration) })
}

// HasReadLease reports whether a quorum has followed this leader so recently that it cannot have elected a successor.
// That depends on the clocks of several machines, so a linearizable read must call Barrier instead.
func (g *Group) HasReadLease() bool {
	servers := g.raft.GetConfiguration().Configuration().Servers
	return g.transport.readLease.isValid(g.cfg.Self, servers, g.raft.CurrentTerm(), g.cfg.Raft.LeaderLeaseTimeout)
}

// isQuorum reports whether the servers for which supports returns true include a quorum of the voters.
func isQuorum(servers []raft.Server, supports func(raft.ServerID) bool) bool {
	voters, supporters := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if supports(s.ID) {
			supporters++
		}
	}
	return supporters > voters/2
}
