// Package rounds repeats a test in real time if the machine, and not the code under test, has spoiled it. No test
// repeats a failed assertion in any other way.
package rounds

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"stockade/internal/sleep"
)

const (
	// maxRounds limits how often a test is repeated.
	maxRounds = 20
	// samplesPerStall is how often the test process shows that it is running during the shortest stall.
	samplesPerStall = 10
)

// Round is one execution of a test. It is safe for concurrent use.
//
// An assertion that holds under any timing does not need a Round, and fails the test directly.
type Round struct {
	minStall time.Duration

	mu           sync.Mutex
	failure      string // The first failure of ExpectUnlessStalled.
	missingSetup string
	stall        string
}

// Run calls play until a round is conclusive. It repeats a round in only two cases:
//
//   - The setup did not arise, and no assertion has failed.
//   - An assertion of [Round.ExpectUnlessStalled] has failed, and a stall was measured during the round.
//
// A stall is a delay of at least minStall. Choose the shortest delay that can upset the assertions. Run measures the
// pauses of the test process, and play reports those of other processes with [Round.RecordDelay].
func Run(t testing.TB, minStall time.Duration, play func(*Round)) {
	t.Helper()
	reason := ""
	for range maxRounds {
		r := &Round{minStall: minStall}
		r.measure(t.Context(), play)
		failure, missingSetup, stall := r.findings()
		switch {
		case failure != "" && stall == "":
			t.Errorf("%s (no stall of %v was measured)", failure, minStall)
			return
		case failure != "":
			reason = fmt.Sprintf("%s, after a stall: %s", failure, stall)
		case missingSetup != "":
			reason = "the setup did not arise: " + missingSetup
		default:
			return
		}
		t.Logf("the round is inconclusive: %s", reason)
		if t.Failed() {
			return
		}
	}
	t.Errorf("none of %d rounds was conclusive: %s", maxRounds, reason)
}

// measure calls play, and records the longest pause of the test process meanwhile.
func (r *Round) measure(ctx context.Context, play func(*Round)) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var process PauseMeter
	process.RecordProgress()
	go func() { // It stops when measure returns.
		for sleep.For(ctx, r.minStall/samplesPerStall) {
			process.RecordProgress()
		}
	}()
	play(r)
	r.RecordDelay("the test process", process.LongestPause())
}

// RequireSetup repeats the round unless the situation under test has arisen, and returns hasArisen. The condition must
// not be the behavior under test.
func (r *Round) RequireSetup(hasArisen bool, format string, args ...any) bool {
	if !hasArisen {
		r.keepFirst(&r.missingSetup, fmt.Sprintf(format, args...))
	}
	return hasArisen
}

// ExpectUnlessStalled asserts a condition that a stall can upset. If the condition is false, the test fails at the end
// of the round, unless the round had a stall.
func (r *Round) ExpectUnlessStalled(condition bool, format string, args ...any) {
	if !condition {
		r.keepFirst(&r.failure, fmt.Sprintf(format, args...))
	}
}

// RecordDelay records how long the subject took for a step that is normally quick. A long delay is a stall.
func (r *Round) RecordDelay(subject string, delay time.Duration) {
	if delay >= r.minStall {
		r.RecordStall(fmt.Sprintf("%s was delayed by %v", subject, delay))
	}
}

// RecordStall records a stall that another process has measured, such as a node that reports overload.
func (r *Round) RecordStall(evidence string) { r.keepFirst(&r.stall, evidence) }

func (r *Round) keepFirst(finding *string, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*finding = cmp.Or(*finding, text)
}

func (r *Round) findings() (failure, missingSetup, stall string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failure, r.missingSetup, r.stall
}
