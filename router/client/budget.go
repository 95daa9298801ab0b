package client

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

// These constants configure the retry budget.
const (
	retriesEarnedPerFirstAttempt = 0.5
	retryRefillPerSecond         = 10.0
	retryBudgetCapacity          = 20_000 // This lets each call in a burst of 5,000 retry four times during an election.
)

// retryBudget is a token bucket that limits the load from retries. Each first attempt earns a fraction of a retry,
// and some retries are added every second. When the budget is used up, a retry waits until it has been earned. The
// idea comes from Finagle's RetryBudget, which rejects such retries instead.
type retryBudget struct {
	mu         sync.Mutex
	tokens     float64
	refilledAt time.Time
}

func newRetryBudget(now time.Time) *retryBudget {
	return &retryBudget{tokens: retryBudgetCapacity, refilledAt: now}
}

// recordFirstAttempt adds the fraction of a retry that a first attempt earns.
func (b *retryBudget) recordFirstAttempt() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.tokens = min(b.tokens+retriesEarnedPerFirstAttempt, retryBudgetCapacity)
}

// reserveRetry takes one retry from the budget, and returns how long the caller must wait before using it. If the
// wait would pass the deadline, ok is false and nothing is taken. Calls that give up during an outage therefore do
// not delay later calls.
func (b *retryBudget) reserveRetry(now, deadline time.Time) (wait time.Duration, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.tokens = min(b.tokens+retryRefillPerSecond*now.Sub(b.refilledAt).Seconds(), retryBudgetCapacity)
	b.refilledAt = now
	if b.tokens < 1 {
		wait = time.Duration((1 - b.tokens) / retryRefillPerSecond * float64(time.Second))
	}
	if now.Add(wait).After(deadline) {
		return wait, false
	}
	b.tokens--
	return wait, true
}

// These constants bound the backoff before a retry.
const (
	minBackoff = 20 * time.Millisecond // About the time that a node needs to detect that another has failed.
	maxBackoff = time.Second           // About the duration of a leader election.
)

// backoff returns a random delay before the next attempt. The upper bound doubles with each attempt, up to
// maxBackoff. The jitter keeps clients that failed together from retrying together.
func backoff(attempts int) time.Duration {
	longest := maxBackoff
	if attempts < 6 {
		longest = min(longest, minBackoff<<attempts)
	}
	return rand.N(longest) + 1
}

// jitterRetryAfter returns a random delay between 1 and 1.5 times the server's Retry-After value.
func jitterRetryAfter(retryAfter time.Duration) time.Duration {
	return retryAfter + rand.N(retryAfter/2+1)
}

// sleep waits for d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
