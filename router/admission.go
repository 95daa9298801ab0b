package router

import (
	"context"
	"math"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// priority determines which operations are rejected first under overload. An operation with the value n must leave
// 1/n of the in-flight limit free for more important operations. Buyers' reads are therefore rejected first, and
// confirmations last.
type priority int64

const (
	priorityRead        priority = 2
	priorityReservation priority = 8
	priorityHighest     priority = math.MaxInt64 // Confirmations, cancellations and administration may use all permits.
)

// permits is the capacity that a request takes from the router's two admission limits.
type permits struct {
	inFlight int64 // The number of operations that do not wait for units.
	waiting  int64 // The number of reservations that may wait for units.
	// extraCartLines counts the cart lines after the first of each operation in inFlight. Each line can need a
	// transfer, so a cart costs about as much as one reservation per line.
	extraCartLines int64
	// extraWaitingWeight is what the large carts in waiting weigh beyond one reservation each.
	extraWaitingWeight int64
}

// onePermit is the capacity that a read, or another operation without a proposal, takes.
var onePermit = permits{inFlight: 1}

// addRequest adds the permit for one command, which may wait for units for up to wait.
func (n *permits) addRequest(wait time.Duration) {
	if wait > 0 {
		n.waiting++
	} else {
		n.inFlight++
	}
}

// addCartLines adds the weight of a command's lines to its permit.
func (n *permits) addCartLines(lines int, wait time.Duration) {
	if wait > 0 {
		n.extraWaitingWeight += int64(allocator.CartWeight(lines) - 1)
	} else {
		n.extraCartLines += int64(max(0, lines-1))
	}
}

// waitingCost returns how much of the limit on waiting requests a request uses.
func (n *permits) waitingCost() int64 { return n.waiting + n.extraWaitingWeight }

// inFlightCost returns how much of the in-flight limit a request uses. Extra lines use at most a quarter of the
// limit, so that an idle router admits the largest valid batch.
func (r *core) inFlightCost(n permits) int64 {
	return n.inFlight + min(n.extraCartLines, r.inFlightLimit/4)
}

type sheddingKey struct{}

// WithShedding marks a request that has waited too long for CPU time. The router rejects its operations as overloaded.
func WithShedding(ctx context.Context) context.Context {
	return context.WithValue(ctx, sheddingKey{}, true)
}

// acquirePermits admits a request. It returns an *Unavailable if the request must be shed, too many requests are in
// progress, or the deadline has passed. After success, the caller must call releasePermits.
func (r *core) acquirePermits(ctx context.Context, prio priority, n permits) error {
	if ctx.Value(sheddingKey{}) != nil {
		return &Unavailable{Reason: shardrpc.ReasonOverloaded, RejectedByRouter: true}
	}
	if deadline, ok := ctx.Deadline(); ctx.Err() != nil || ok && !deadline.After(time.Now()) {
		return &Unavailable{Reason: shardrpc.ReasonDeadline, RejectedByRouter: true}
	}
	if !r.waitLimiter.tryAcquire(n.waitingCost()) {
		return &Unavailable{Reason: shardrpc.ReasonOverloaded, RejectedByRouter: true, TooManyWaitingRequests: true}
	}
	if r.inFlight.Add(r.inFlightCost(n)) > r.inFlightLimit-r.inFlightLimit/int64(prio) {
		r.inFlight.Add(-r.inFlightCost(n))
		r.waitLimiter.connectedRequests.Add(-n.waitingCost())
		return &Unavailable{Reason: shardrpc.ReasonOverloaded, RejectedByRouter: true}
	}
	r.metrics.inFlight.Add(float64(n.inFlight))
	if n.waiting != 0 {
		r.metrics.waiting.Add(float64(n.waiting))
	}
	return nil
}

// releasePermits frees the capacity that acquirePermits took.
func (r *core) releasePermits(n permits) {
	r.inFlight.Add(-r.inFlightCost(n))
	r.metrics.inFlight.Sub(float64(n.inFlight))
	if n.waiting != 0 {
		r.waitLimiter.connectedRequests.Add(-n.waitingCost())
		r.metrics.waiting.Sub(float64(n.waiting))
	}
}

// admitSyncOperation admits an operation that blocks until it has its result. The returned context ends at the
// operation's deadline. The caller must call release when the operation is complete.
func (r *core) admitSyncOperation(ctx context.Context, prio priority) (bounded context.Context, release func(), err error) {
	if err := r.acquirePermits(ctx, prio, onePermit); err != nil {
		return nil, nil, err
	}
	bounded, cancel := r.withDeadlineTimer(ctx)
	release = func() {
		cancel()
		r.releasePermits(onePermit)
	}
	return bounded, release, nil
}

// withDeadlineTimer returns a context with a timer for the deadline of ctx, or for the default timeout. Only
// operations that block on a context need the timer. Proposals carry their deadline instead, because a timer per
// request would take 3 % of a reservation's CPU time.
func (r *core) withDeadlineTimer(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(r.defaultTimeout)
	}
	return context.WithDeadline(ctx, deadline)
}
