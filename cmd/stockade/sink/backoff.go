package sink

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"stockade/internal/sleep"
)

// backoff spaces the requests to a receiver that takes none of them, or asks for a pause. So one request at
// a time finds out whether it works again. It is safe for concurrent use.
type backoff struct {
	mu         sync.Mutex
	failures   int       // since a request succeeded
	level      int       // of those, what asked for fewer requests, or came when nothing succeeded for long
	raisedAt   time.Time // the last of the pauses: what was sent before tells nothing new
	nextProbe  time.Time // no request before, unless the one that is under way succeeds
	retryAfter time.Time // no request before: the receiver said so
}

// wait returns when a request may be sent.
func (b *backoff) wait(ctx context.Context) error {
	for {
		b.mu.Lock()
		left := max(time.Until(b.nextProbe), time.Until(b.retryAfter))
		if left <= 0 {
			b.scheduleNextProbe()
		}
		b.mu.Unlock()
		// Not all of it at once: meanwhile the receiver may turn out to work.
		if left <= 0 || !sleep.For(ctx, min(left, time.Second)) {
			return ctx.Err()
		}
	}
}

// scheduleNextProbe has the next request wait for what becomes of this one, unless the receiver works. The caller
// holds mu.
func (b *backoff) scheduleNextProbe() {
	if b.level > 0 {
		b.nextProbe = time.Now().Add(jitter(min(minBackoff<<min(b.level, 16), maxBackoff)))
	}
}

// recordSuccess notes that the receiver took what was sent at that time.
func (b *backoff) recordSuccess(sent time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures = 0
	if sent.After(b.raisedAt) {
		b.level, b.nextProbe = 0, time.Time{}
	}
}

// recordFailure notes that it did not. busy tells that it wants fewer requests, and none at all for pause.
func (b *backoff) recordFailure(sent time.Time, busy bool, pause time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	b.failures++
	if (busy || b.failures >= maxConcurrentDeliveries) && sent.After(b.raisedAt) {
		b.level++
		b.raisedAt = now
		b.scheduleNextProbe()
	}
	if until := now.Add(pause); until.After(b.retryAfter) {
		b.retryAfter = until
	}
}

// isOutage reports whether the receiver takes nothing at all, rather than some events.
func (b *backoff) isOutage() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.failures >= maxConcurrentDeliveries
}

// jitter changes a pause by up to a quarter, so that not everything is retried at the same moment.
func jitter(d time.Duration) time.Duration { return d*3/4 + rand.N(d/2+1) }
