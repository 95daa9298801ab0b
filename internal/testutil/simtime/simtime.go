// Package simtime runs tests in bubbles of testing/synctest, where time is virtual, also
// under the race detector. Only tests use it.
//
// The runtime of Go 1.26 gives all timers of a bubble one race context, and uses it on
// whichever processor finds that a timer's channel is due (unlockAndRun in
// runtime/time.go, called by maybeRunChan without the lock of the bubble's timers). Two
// processors at once end the process with a SIGSEGV within the race detector: some
// hundred bubbles with three Raft nodes are enough. So under the race detector there is
// one processor while a bubble runs. What races is found by the order of events, not by
// their coincidence, and is found all the same.
package simtime

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Test is synctest.Test.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if raceDetector {
		procs.acquire()
		defer procs.release()
	}
	synctest.Test(t, f)
}

// Clock is the clocks of a machine in a bubble: a raftfsm.Clock of virtual time.
type Clock struct{}

// Monotonic implements raftfsm.Clock.
func (Clock) Monotonic() time.Duration { return time.Since(bubbleStart) }

// Wall implements raftfsm.Clock.
func (Clock) Wall() time.Time { return time.Now() }

// bubbleStart is when time begins in every bubble.
var bubbleStart = time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)

// procs are those of this process.
var procs procsLimiter

// procsLimiter keeps a process to one processor while anybody needs that. It is safe for
// concurrent use.
type procsLimiter struct {
	mu         sync.Mutex
	users      int
	savedProcs int
}

func (l *procsLimiter) acquire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.users++; l.users == 1 {
		l.savedProcs = runtime.GOMAXPROCS(1)
	}
}

func (l *procsLimiter) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.users--; l.users == 0 {
		runtime.GOMAXPROCS(l.savedProcs)
	}
}
