package client

import (
	"context"
	"math/rand/v2"
	"time"
)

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
