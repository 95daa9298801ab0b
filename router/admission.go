package router

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/internal/overload"
	"stockade/shard/shardrpc"
)

// administrationClass is the class with which the router admits the reads of the admin port. No crowd sends them, staff
// need them most during an overload, and many of them are steps of an action.
const administrationClass = allocator.ClassAction

// inFlightLimitFor returns how much of the in-flight limit may be in use after a request of a class is admitted. The
// rest stays free for the more urgent classes.
func (r *core) inFlightLimitFor(class allocator.Class) int64 {
	switch {
	case class.IsUrgent():
		return r.inFlightLimit
	case class == allocator.ClassDemand:
		return r.inFlightLimit - r.inFlightLimit/8
	}
	return r.inFlightLimit - r.inFlightLimit/2
}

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

// requests returns the number of requests or batch items that the permits are for.
func (n *permits) requests() int { return int(n.inFlight + n.waiting) }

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
func (r *core) acquirePermits(ctx context.Context, class allocator.Class, n permits) error {
	if err := r.CheckTimeToStart(ctx, n.requests()); err != nil {
		return err
	}
	if !r.waitLimiter.tryAcquire(n.waitingCost()) {
		return r.rejectAtLimit(overload.WaitingRequests, n.requests())
	}
	if r.inFlight.Add(r.inFlightCost(n)) > r.inFlightLimitFor(class) {
		r.inFlight.Add(-r.inFlightCost(n))
		r.waitLimiter.connectedRequests.Add(-n.waitingCost())
		return r.rejectAtLimit(overload.RequestsInFlight, n.requests())
	}
	r.metrics.inFlight.Add(float64(n.inFlight))
	if n.waiting != 0 {
		r.metrics.waiting.Add(float64(n.waiting))
	}
	return nil
}

// CheckTimeToStart returns an *Unavailable if a request has waited too long for CPU time, or if its deadline has passed.
// The request has the given number of items, which the metrics count.
func (r *core) CheckTimeToStart(ctx context.Context, items int) error {
	if ctx.Value(sheddingKey{}) != nil {
		return r.rejectAtLimit(overload.CPUQueue, items)
	}
	if deadline, ok := ctx.Deadline(); ctx.Err() != nil || ok && !deadline.After(time.Now()) {
		return &Unavailable{Reason: shardrpc.ReasonDeadline, RejectedByRouter: true}
	}
	return nil
}

// rejectAtLimit counts the requests or batch items that a limit of the router rejects, and returns their error.
func (r *core) rejectAtLimit(limit overload.Limit, requests int) error {
	r.metrics.overloadRejections.Count(limit, requests)
	return &Unavailable{
		Reason:                 shardrpc.ReasonOverloaded,
		RejectedByRouter:       true,
		TooManyWaitingRequests: limit == overload.WaitingRequests,
	}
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
func (r *core) admitSyncOperation(
	ctx context.Context, class allocator.Class,
) (bounded context.Context, release func(), err error) {
	if err := r.acquirePermits(ctx, class, onePermit); err != nil {
		return nil, nil, err
	}
	bounded, cancel := r.withDeadlineTimer(shardrpc.WithClass(ctx, class))
	release = func() {
		cancel()
		r.releasePermits(onePermit)
	}
	return bounded, release, nil
}

// withDeadlineTimer returns a context with a timer for the deadline of ctx, or for the default timeout. Only
// operations that block on a context need the timer. Proposals carry their deadline instead, because a timer per
// request would add to the CPU time of every reservation.
func (r *core) withDeadlineTimer(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(r.defaultTimeout)
	}
	return context.WithDeadline(ctx, deadline)
}
