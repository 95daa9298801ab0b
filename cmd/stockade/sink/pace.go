package sink

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"stockade/internal/sleep"
)

// pace spaces the requests to a receiver that takes none of them, or asks for a pause. So one request at
// a time finds out whether it works again. It is safe for concurrent use.
type pace struct {
	mu       sync.Mutex
	failures int       // since a request succeeded
	pauses   int       // of those, what asked for fewer requests, or came when nothing succeeded for long
	began    time.Time // the last of the pauses: what was sent before tells nothing new
	next     time.Time // no request before, unless the one that is under way succeeds
	asked    time.Time // no request before: the receiver said so
}

// wait returns when a request may be sent.
func (p *pace) wait(ctx context.Context) error {
	for {
		p.mu.Lock()
		left := max(time.Until(p.next), time.Until(p.asked))
		if left <= 0 {
			p.space()
		}
		p.mu.Unlock()
		// Not all of it at once: meanwhile the receiver may turn out to work.
		if left <= 0 || !sleep.For(ctx, min(left, time.Second)) {
			return ctx.Err()
		}
	}
}

// space has the next request wait for what becomes of this one, unless the receiver works. The caller
// holds mu.
func (p *pace) space() {
	if p.pauses > 0 {
		p.next = time.Now().Add(jitter(min(firstPause<<min(p.pauses, 16), longestPause)))
	}
}

// succeeded notes that the receiver took what was sent at that time.
func (p *pace) succeeded(sent time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failures = 0
	if sent.After(p.began) {
		p.pauses, p.next = 0, time.Time{}
	}
}

// failed notes that it did not. busy tells that it wants fewer requests, and none at all for pause.
func (p *pace) failed(sent time.Time, busy bool, pause time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.failures++
	if (busy || p.failures >= webhookLanes) && sent.After(p.began) {
		p.pauses++
		p.began = now
		p.space()
	}
	if asked := now.Add(pause); asked.After(p.asked) {
		p.asked = asked
	}
}

// stopped reports whether the receiver takes nothing at all, rather than some events.
func (p *pace) stopped() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failures >= webhookLanes
}

// jitter changes a pause by up to a quarter, so that not everything is retried at the same moment.
func jitter(d time.Duration) time.Duration { return d*3/4 + rand.N(d/2+1) }
