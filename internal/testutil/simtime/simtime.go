// Package simtime provides timeouts and a clock for tests that may run in the virtual time of a testing/synctest bubble.
// Only tests use it.
package simtime

import "time"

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
