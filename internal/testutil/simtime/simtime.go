// Package simtime runs tests in the virtual time of a testing/synctest bubble. Only tests use it.
//
// Under the race detector, it sets GOMAXPROCS to 1 while a bubble runs, so that the schedule varies less between runs.
// Races are still detected, because the detector relies on happens-before order and not on simultaneous execution.
package simtime

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Test runs f in a bubble like synctest.Test, with GOMAXPROCS set to 1 under the race detector.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if raceDetectorEnabled {
		procs.acquire()
		defer procs.release()
	}
	synctest.Test(t, f)
}

// LongTimeout is a timeout in real time that a passing test does not reach, even on a very busy machine.
const LongTimeout = 2 * time.Minute

// Timeout returns the timeout that a harness gives to the code under test. In virtual time, that is the product's own
// timeout. In real time, it is LongTimeout, so a test that waits for a timeout belongs in virtual time.
func Timeout(ofProduct time.Duration) time.Duration {
	if IsVirtual() {
		return ofProduct
	}
	return LongTimeout
}

// IsVirtual reports whether the caller runs in virtual time.
func IsVirtual() bool { return time.Now().Before(processStart) }

// processStart is a real time, and therefore decades after bubbleStart.
var processStart = time.Now()

// Clock implements raftfsm.Clock with the virtual time of a bubble.
type Clock struct{}

// Monotonic implements raftfsm.Clock.
func (Clock) Monotonic() time.Duration { return time.Since(bubbleStart) }

// Wall implements raftfsm.Clock.
func (Clock) Wall() time.Time { return time.Now() }

// bubbleStart is the virtual time at which every bubble starts.
var bubbleStart = time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)

// procs limits GOMAXPROCS for all bubbles of this process.
var procs procsLimiter

// procsLimiter keeps GOMAXPROCS at 1 while at least one caller has acquired it. It is safe for concurrent use.
type procsLimiter struct {
	mu         sync.Mutex
	users      int
	savedProcs int
}

func (l *procsLimiter) acquire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.users++
	if l.users == 1 {
		l.savedProcs = runtime.GOMAXPROCS(1)
	}
}

func (l *procsLimiter) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.users--
	if l.users == 0 {
		runtime.GOMAXPROCS(l.savedProcs)
	}
}
