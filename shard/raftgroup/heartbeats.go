package raftgroup

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Raft sends a follower one heartbeat at a time, and a leader steps down if no quorum has responded for one lease. On
// nodes that are short of CPU time, a round trip occasionally takes that long, and the election only adds to the load.
// Raft's lease can neither be changed at run time nor exceed the heartbeat timeout, which determines the failover time.
//
// While a follower is slow but keeps responding, its heartbeats are therefore sent in the background, and Raft sees each
// succeed at once. That is safe, because Raft uses a heartbeat's response only for the lease and for VerifyLeader.
// Stockade does not call VerifyLeader, and reads rely on readLease, which counts only real responses.
//
// A new leader has seen no response yet, and receives all the requests that have waited for it. Every follower
// therefore counts as slow at the start of a term.

const (
	// A follower counts as slow for slowFollowerPeriod after a round trip that took more than slowRoundTripPercent of
	// the lease. With the default timing, an idle node holds a heartbeat back for up to 30% of it.
	slowRoundTripPercent = 40
	slowFollowerPeriod   = 10 * time.Second
	// initialSlowLeases is the number of leases for which a follower counts as slow after the first heartbeat of a term.
	initialSlowLeases = 4
	// extraLeases is the number of leases for which a slow follower may be silent before Raft's own lease starts.
	extraLeases = 2
	// backgroundHeartbeatsPerLease limits the rate of heartbeats while a response is pending, and therefore those in flight.
	backgroundHeartbeatsPerLease = 4
)

// heartbeatSender sends a leader's heartbeats. A heartbeat in the background has a goroutine, which ends with its
// request, at the latest when the transport is closed.
type heartbeatSender struct {
	lease     time.Duration
	roundTrip func(raft.ServerID, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error

	mu        sync.Mutex // Guards followers and their fields.
	followers map[raft.ServerID]*heartbeatTarget
}

// heartbeatTarget records how a follower has responded to the heartbeats of one term.
type heartbeatTarget struct {
	term               uint64
	respondedAt        time.Time // It starts as the time of the first heartbeat, and is zero if the last one failed.
	slowUntil          time.Time
	sentInBackgroundAt time.Time // It is zero once the follower has accepted that heartbeat.
}

// send sends a heartbeat. It waits for the response unless the follower is slow and has responded recently.
func (h *heartbeatSender) send(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if h.trySendInBackground(id, req) {
		*resp = raft.AppendEntriesResponse{Term: req.Term, Success: true}
		return nil
	}
	return h.sendAndWait(id, req, resp)
}

// trySendInBackground returns false, and sends nothing, if Raft must wait for the follower's response. Otherwise it
// sends the heartbeat, or drops it if the previous one has just been sent and is still in flight.
func (h *heartbeatSender) trySendInBackground(id raft.ServerID, req *raft.AppendEntriesRequest) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	target := h.followers[id]
	if target == nil || target.term < req.Term {
		now := time.Now()
		target = &heartbeatTarget{term: req.Term, respondedAt: now, slowUntil: now.Add(initialSlowLeases * h.lease)}
		h.followers[id] = target
	}
	if time.Now().After(target.slowUntil) || time.Since(target.respondedAt) > extraLeases*h.lease {
		return false
	}
	if time.Since(target.sentInBackgroundAt) >= h.lease/backgroundHeartbeatsPerLease {
		target.sentInBackgroundAt = time.Now()
		request := *req // Raft reuses req.
		go func() {
			_ = h.sendAndWait(id, &request, new(raft.AppendEntriesResponse)) // After a failure, Raft waits for the next one.
		}()
	}
	return true
}

// sendAndWait sends a heartbeat, and records whether and how quickly the follower accepted it.
func (h *heartbeatSender) sendAndWait(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sentAt := time.Now()
	err := h.roundTrip(id, req, resp)
	now := time.Now()

	h.mu.Lock()
	defer h.mu.Unlock()
	target := h.followers[id]
	if target.term != req.Term {
		return err
	}
	if err != nil || !resp.Success {
		target.respondedAt = time.Time{}
		return err
	}
	target.respondedAt = now
	if !sentAt.Before(target.sentInBackgroundAt) {
		target.sentInBackgroundAt = time.Time{}
	}
	if now.Sub(sentAt) > h.lease*slowRoundTripPercent/100 {
		target.slowUntil = now.Add(slowFollowerPeriod)
	}
	return nil
}
