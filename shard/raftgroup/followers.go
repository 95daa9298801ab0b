package raftgroup

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// responsiveWindow is how recently a follower that answers has answered. Where only small
	// packets get through, a large one blocks the connection until that is given up.
	responsiveWindow = 4 * time.Second
	// alarmInterval is the time between two alarms about a follower.
	alarmInterval = time.Minute
)

// followerTracker is what a leader's requests have told about the other replicas of its group.
type followerTracker struct {
	mu   sync.Mutex
	byID map[raft.ServerID]*follower
}

type follower struct {
	lastAck     ackPosition
	respondedAt time.Time // when it last answered anything
	installs    snapshotLoopDetector
}

func newFollowerTracker() *followerTracker {
	return &followerTracker{byID: make(map[raft.ServerID]*follower)}
}

// get gives what is known of a follower. f.mu is held.
func (f *followerTracker) get(id raft.ServerID) *follower {
	if f.byID[id] == nil {
		f.byID[id] = new(follower)
	}
	return f.byID[id]
}

// recordAck notes that a follower agreed to a request, and so has its last entry and all before
// it; a heartbeat has none. What it had in an older term may have been cut since.
func (f *followerTracker) recordAck(id raft.ServerID, now time.Time, ack ackPosition) {
	f.mu.Lock()
	defer f.mu.Unlock()
	target := f.get(id)
	target.respondedAt = now
	if ack.index > 0 && ack.after(target.lastAck) {
		target.lastAck = ack
	}
}

// progress is the last entry that a follower acknowledged, and when it last answered.
func (f *followerTracker) progress(id raft.ServerID) (index uint64, respondedAt time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	target := f.get(id)
	return target.lastAck.index, target.respondedAt
}

// recordSnapshotInstall notes that a follower took a snapshot, and reports whether to sound the alarm.
func (f *followerTracker) recordSnapshotInstall(id raft.ServerID, now time.Time) (alarm bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.get(id).installs.recordInstall(now)
}

// A follower that is sent this many snapshots within this time is alarmed on: it is slow, or
// often cut off.
const (
	snapshotAlarmCount  = 3
	snapshotAlarmWindow = 10 * time.Minute
)

// snapshotLoopDetector notes the snapshots that a follower was sent. The zero value has
// seen none.
type snapshotLoopDetector struct {
	recent    []time.Time // the last ones, snapshotAlarmCount at most
	alarmedAt time.Time
}

// recordInstall notes an install, and reports whether somebody should know now.
func (w *snapshotLoopDetector) recordInstall(now time.Time) bool {
	w.recent = append(w.recent, now)
	if extra := len(w.recent) - snapshotAlarmCount; extra > 0 {
		w.recent = slices.Delete(w.recent, 0, extra)
	}
	if len(w.recent) < snapshotAlarmCount || now.Sub(w.recent[0]) > snapshotAlarmWindow || now.Sub(w.alarmedAt) < alarmInterval {
		return false
	}
	w.alarmedAt = now
	return true
}
