package sink

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"stockade/internal/sleep"
)

// backoff slows down the requests to a receiver that is overloaded, fails all requests, or has sent Retry-After.
// While it backs off, it lets through one probe at a time to find out whether the receiver has recovered. It is
// safe for concurrent use.
type backoff struct {
	mu                  sync.Mutex
	consecutiveFailures int       // The failed requests since the last success.
	exponent            int       // The exponent of the delay between probes, or 0 for no delay.
	exponentRaisedAt    time.Time // When exponent last increased. Earlier requests do not change it.
	nextProbe           time.Time // Requests wait until this time, unless a probe succeeds first.
	retryAfter          time.Time // Requests wait until this time, as the receiver has asked.
}

// wait blocks until a request may be sent. It returns an error if ctx is done.
func (b *backoff) wait(ctx context.Context) error {
	for {
		b.mu.Lock()
		left := max(time.Until(b.nextProbe), time.Until(b.retryAfter))
		if left <= 0 {
			b.scheduleNextProbe()
		}
		b.mu.Unlock()
		// Check again every second, because a probe may succeed in the meantime.
		if left <= 0 || !sleep.For(ctx, min(left, time.Second)) {
			return ctx.Err()
		}
	}
}

// scheduleNextProbe delays the next request, if the backoff is active. The caller holds mu.
func (b *backoff) scheduleNextProbe() {
	if b.exponent > 0 {
		b.nextProbe = time.Now().Add(jitter(min(minBackoff<<min(b.exponent, 16), maxBackoff)))
	}
}

// recordSuccess records that the receiver accepted a request that was sent at the given time. This ends the
// backoff, unless the request was sent before the exponent last increased.
func (b *backoff) recordSuccess(sent time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.consecutiveFailures = 0
	if sent.After(b.exponentRaisedAt) {
		b.exponent = 0
		b.nextProbe = time.Time{}
	}
}

// recordFailure records a failed request that was sent at the given time. It raises the exponent if the receiver is
// busy, or if many requests in a row have failed. pause is the delay from the Retry-After header, or 0.
func (b *backoff) recordFailure(sent time.Time, busy bool, pause time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	b.consecutiveFailures++
	if (busy || b.consecutiveFailures >= maxConcurrentDeliveries) && sent.After(b.exponentRaisedAt) {
		b.exponent++
		b.exponentRaisedAt = now
		b.scheduleNextProbe()
	}
	if until := now.Add(pause); until.After(b.retryAfter) {
		b.retryAfter = until
	}
}

// receiverSeemsDown reports whether so many requests in a row have failed that the receiver seems to be down, rather
// than rejecting particular events.
func (b *backoff) receiverSeemsDown() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.consecutiveFailures >= maxConcurrentDeliveries
}

// jitter changes a delay randomly by up to a quarter, so that retries do not all happen at the same time.
func jitter(d time.Duration) time.Duration { return d*3/4 + rand.N(d/2+1) }
