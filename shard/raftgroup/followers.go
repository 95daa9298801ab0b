package raftgroup

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// responsiveWindow is how recently a follower must have responded to count as responsive. It is generous
	// because, on a network that drops large packets, a large packet blocks the connection until that times out.
	responsiveWindow = 4 * time.Second
	// minFollowerAlarmInterval is the minimum time between two alarms about the same follower.
	minFollowerAlarmInterval = time.Minute
)

// followerTracker records what a leader has learned about its followers from their responses.
type followerTracker struct {
	mu   sync.Mutex
	byID map[raft.ServerID]*follower
}

// follower is the leader's record of one other replica.
type follower struct {
	lastAck      ackPosition
	respondedAt  time.Time // When the follower last accepted a request.
	snapshotLoop snapshotLoopDetector
	// installing lists the last index of each snapshot that the follower is receiving or loading. It responds to nothing
	// else meanwhile. There can be several, because a request can outlast its term.
	installing []uint64
}

func newFollowerTracker() *followerTracker {
	return &followerTracker{byID: make(map[raft.ServerID]*follower)}
}

// get returns the record of a follower, and creates it if necessary. The caller must hold f.mu.
func (f *followerTracker) get(id raft.ServerID) *follower {
	if f.byID[id] == nil {
		f.byID[id] = new(follower)
	}
	return f.byID[id]
}

// recordAck records that a follower accepted a request, and therefore has all entries up to ack. For a heartbeat,
// ack.index is 0. An acknowledgment in a newer term wins even with a lower index, because the follower's log may
// have been truncated.
func (f *followerTracker) recordAck(id raft.ServerID, now time.Time, ack ackPosition) {
	f.mu.Lock()
	defer f.mu.Unlock()
	target := f.get(id)
	target.respondedAt = now
	if ack.index > 0 && ack.after(target.lastAck) {
		target.lastAck = ack
	}
}

// progress returns the last index that a follower acknowledged, and when it last responded.
func (f *followerTracker) progress(id raft.ServerID) (index uint64, respondedAt time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	target := f.get(id)
	return target.lastAck.index, target.respondedAt
}

// beginInstall records that a follower is installing the snapshot that ends at index, until end is called.
func (f *followerTracker) beginInstall(id raft.ServerID, index uint64) (end func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	target := f.get(id)
	target.installing = append(target.installing, index)
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		i := slices.Index(target.installing, index)
		target.installing = slices.Delete(target.installing, i, i+1)
	}
}

// slowestPosition returns the lowest index after which a follower will continue. It ignores absent followers, and
// returns false if no follower is present.
func (f *followerTracker) slowestPosition(now time.Time) (index uint64, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var positions []uint64
	for _, target := range f.byID {
		switch {
		case len(target.installing) > 0:
			positions = append(positions, target.installing...)
		case target.lastAck.index > 0 && now.Sub(target.respondedAt) < responsiveWindow:
			positions = append(positions, target.lastAck.index)
		}
	}
	if len(positions) == 0 {
		return 0, false
	}
	return slices.Min(positions), true
}

// recordSnapshotInstall records that a follower accepted a snapshot, and reports whether to raise an alarm.
func (f *followerTracker) recordSnapshotInstall(id raft.ServerID, now time.Time) (alarm bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.get(id).snapshotLoop.recordInstall(now)
}

// The leader raises an alarm if a follower needs snapshotAlarmCount snapshots within snapshotAlarmWindow. Such a
// follower is too slow or often disconnected.
const (
	snapshotAlarmCount  = 3
	snapshotAlarmWindow = 10 * time.Minute
)

// snapshotLoopDetector detects a follower that needs snapshots repeatedly. The zero value is ready to use.
type snapshotLoopDetector struct {
	recent    []time.Time // The times of the last snapshotAlarmCount installs.
	alarmedAt time.Time
}

// recordInstall records a snapshot install, and reports whether to raise an alarm now.
func (w *snapshotLoopDetector) recordInstall(now time.Time) bool {
	w.recent = append(w.recent, now)
	if extra := len(w.recent) - snapshotAlarmCount; extra > 0 {
		w.recent = slices.Delete(w.recent, 0, extra)
	}
	if len(w.recent) < snapshotAlarmCount || now.Sub(w.recent[0]) > snapshotAlarmWindow || now.Sub(w.alarmedAt) < minFollowerAlarmInterval {
		return false
	}
	w.alarmedAt = now
	return true
}
