package client

import (
	"context"
	"fmt"
	"math"
	"time"
)

const (
	// A queued attempt needs responseTimeMargin times the slowest recent response to finish, but at most the part of its
	// call's timeout that headroomDivisor gives.
	responseTimeMargin = 3
	// responseTimeHalfLife is how quickly a slow response stops counting as recent.
	responseTimeHalfLife = 2 * time.Second
	// overloadedWaitDivisor gives the part of its call's timeout that an attempt may wait in an overloaded queue.
	overloadedWaitDivisor = 10
)

// resultDropped ends a call whose attempt a queuePolicy has dropped.
var resultDropped = attemptResult{
	outcome: outcomeDropped,
	err:     fmt.Errorf("too many calls are waiting to be sent: %w", context.DeadlineExceeded),
}

// queuePolicy decides which queued reads and new reservations are no longer worth sending.
//
// Normally, an attempt waits until it has too little time left to finish, so that even a large burst succeeds. Sending it
// later would waste the node's work and a connection, and could leave units reserved for a caller who gets an error.
//
// Once that has happened, the queue is overloaded until it is empty again. Only part of the calls can succeed then, so
// they wait only briefly. Otherwise, every call would take its whole timeout, and the backlog would outlast the crowd.
//
// The lock of the queue guards its policy.
type queuePolicy struct {
	slowestResponse time.Duration // Its value at recordedAt.
	recordedAt      time.Time
	longestVainWait time.Duration // The longest wait of a dropped attempt since the queue was last empty.
}

func (p *queuePolicy) recordResponse(sentAt, now time.Time) {
	p.slowestResponse, p.recordedAt = max(p.slowestResponseAt(now), now.Sub(sentAt)), now
}

func (p *queuePolicy) recordEmptyQueue() { p.longestVainWait = 0 }

func (p *queuePolicy) slowestResponseAt(now time.Time) time.Duration {
	halfLives := now.Sub(p.recordedAt).Seconds() / responseTimeHalfLife.Seconds()
	return time.Duration(float64(p.slowestResponse) * math.Exp2(-halfLives))
}

// drops reports whether an attempt that has reached the front of the queue must fail instead of being sent.
func (p *queuePolicy) drops(k *call, queuedAt, now time.Time) bool {
	timeout, remaining := k.timeout(), k.deadline.Sub(now)
	waited := now.Sub(queuedAt)
	if remaining < timeout/headroomDivisor && remaining < responseTimeMargin*p.slowestResponseAt(now) {
		p.longestVainWait = max(p.longestVainWait, waited)
		return true
	}
	isOverloaded := p.longestVainWait > timeout/2 // The failure of a much less patient call proves nothing.
	return isOverloaded && waited > timeout/overloadedWaitDivisor
}
