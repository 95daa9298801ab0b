package exporter

import (
	"net/http"
	"time"
)

const (
	// outageFailures is how many events in a row must fail at their first attempt before the receiver counts as down.
	// Failed retries are no evidence of an outage, because a working receiver can reject an event forever.
	outageFailures = 32
	// workingWindow is how long a success proves that the receiver works.
	workingWindow = 10 * time.Minute
	// Each success earns retriesPerSuccess retries, so that the retries speed up as a receiver recovers.
	// maxRetryCredit limits the earned retries that are not used yet.
	retriesPerSuccess = 2
	maxRetryCredit    = 32
)

// pacer tracks the health of a webhook's receiver, and limits the rate of requests while the receiver fails.
type pacer struct {
	lastSuccess  time.Time
	failingSince time.Time // The first failure after lastSuccess, or zero.
	failedEvents int       // The failed first attempts after lastSuccess.
	isOverloaded bool      // New events are sent only as probes, until a request succeeds.

	// workingTime is a clock that stops during an outage. It is the time for which the receiver has worked, up to
	// lastSuccess. The age of a failing event is measured on this clock.
	workingTime time.Duration

	pausedUntil time.Time // The receiver has asked for no requests until this time.
	retryCredit int
	lastRetry   time.Time // The last retry that used no credit.
	lastProbe   time.Time
}

func (p *pacer) recordSuccess(now time.Time) {
	p.workingTime = p.workingTimeAt(now)
	p.lastSuccess = now
	p.failingSince = time.Time{}
	p.failedEvents = 0
	p.isOverloaded = false
	p.retryCredit = min(p.retryCredit+retriesPerSuccess, maxRetryCredit)
}

func (p *pacer) recordFailure(now time.Time, failure *deliveryError, isRetry bool) {
	p.failingSince = earliest(p.failingSince, now)
	if !isRetry {
		p.failedEvents++
	}
	pause := failure.retryAfter
	switch {
	case failure.status == http.StatusTooManyRequests:
		p.isOverloaded = true
		pause = max(pause, minBackoff)
	case failure.isUnavailable() && p.failedEvents >= outageFailures:
		p.isOverloaded = true
	}
	if until := now.Add(pause); until.After(p.pausedUntil) {
		p.pausedUntil = until
	}
}

// workingTimeAt returns the value that workingTime gets if a request succeeds now.
func (p *pacer) workingTimeAt(now time.Time) time.Duration {
	if p.lastSuccess.IsZero() {
		return p.workingTime
	}
	return p.workingTime + min(now.Sub(p.lastSuccess), workingWindow)
}

// hasSucceededWithin reports whether the last success is more recent than a period.
func (p *pacer) hasSucceededWithin(now time.Time, period time.Duration) bool {
	return now.Sub(p.lastSuccess) < period
}

// isDown reports whether the receiver seems to fail for all events, rather than for particular ones.
func (p *pacer) isDown(now time.Time) bool {
	hasFailedLong := !p.failingSince.IsZero() && now.Sub(p.failingSince) > workingWindow
	return hasFailedLong || p.isOverloaded || p.failedEvents >= outageFailures
}

// interval returns the time between probes, and between retries without credit. It grows during an outage.
func (p *pacer) interval(now time.Time) time.Duration {
	if !p.isDown(now) {
		return minBackoff
	}
	return min(max(now.Sub(p.failingSince)/4, minBackoff), maxBackoff)
}

// takeRetry reports whether a retry may start now, and counts it if so.
func (p *pacer) takeRetry(now time.Time) bool {
	switch {
	case p.retryCredit > 0 && !p.isOverloaded:
		p.retryCredit--
	case now.Sub(p.lastRetry) >= p.interval(now):
		p.lastRetry = now
	default:
		return false
	}
	return true
}

// takeProbe reports whether a new event may test the receiver now, and counts it if so.
func (p *pacer) takeProbe(now time.Time) bool {
	interval := minBackoff // A receiver that responds may only be rejecting a long run of events.
	if p.isOverloaded {
		interval = p.interval(now)
	}
	if now.Sub(p.lastProbe) < interval {
		return false
	}
	p.lastProbe = now
	return true
}
