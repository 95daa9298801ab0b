package raftgroup

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// answeredWithin is how recently a follower that answers has answered. Where only small
	// packets get through, a large one blocks the connection until that is given up.
	answeredWithin = 4 * time.Second
	// alarmPause is the time between two alarms about a follower.
	alarmPause = time.Minute
)

// followers is what a leader's requests have told about the other replicas of its group.
type followers struct {
	mu  sync.Mutex
	all map[raft.ServerID]*follower
}

type follower struct {
	last     acknowledged
	heard    time.Time // when it last answered anything
	installs installWatch
}

func newFollowers() *followers { return &followers{all: make(map[raft.ServerID]*follower)} }

// get gives what is known of a follower. f.mu is held.
func (f *followers) get(id raft.ServerID) *follower {
	if f.all[id] == nil {
		f.all[id] = new(follower)
	}
	return f.all[id]
}

// answered notes that a follower agreed to a request, and so has its last entry and all before
// it; a heartbeat has none. What it had in an older term may have been cut since.
func (f *followers) answered(id raft.ServerID, now time.Time, has acknowledged) {
	f.mu.Lock()
	defer f.mu.Unlock()
	to := f.get(id)
	to.heard = now
	if has.index > 0 && has.after(to.last) {
		to.last = has
	}
}

// progress is the last entry that a follower acknowledged, and when it last answered.
func (f *followers) progress(id raft.ServerID) (index uint64, heard time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	from := f.get(id)
	return from.last.index, from.heard
}

// installed notes that a follower took a snapshot, and reports whether to sound the alarm.
func (f *followers) installed(id raft.ServerID, now time.Time) (alarm bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.get(id).installs.alarm(now)
}

// A follower that is sent this many snapshots within this time is alarmed on: it is slow, or
// often cut off.
const (
	loopInstalls = 3
	loopSpan     = 10 * time.Minute
)

// installWatch notes the snapshots that a follower was sent. The zero value has
// seen none.
type installWatch struct {
	recent []time.Time // the last ones, loopInstalls at most
	told   time.Time
}

// alarm notes an install, and reports whether somebody should know now.
func (w *installWatch) alarm(now time.Time) bool {
	w.recent = append(w.recent, now)
	if extra := len(w.recent) - loopInstalls; extra > 0 {
		w.recent = slices.Delete(w.recent, 0, extra)
	}
	if len(w.recent) < loopInstalls || now.Sub(w.recent[0]) > loopSpan || now.Sub(w.told) < alarmPause {
		return false
	}
	w.told = now
	return true
}
