package router

import (
	"context"
	"math"
	"time"

	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// rank is how important an operation is: it leaves one of so many places to more important ones. So under
// overload reads by buyers are refused first, and confirmations last.
type rank int64

const (
	aRead        rank = 2
	aReservation rank = 8
	anyOther     rank = math.MaxInt64 // confirmations, cancellations and administration may use all places
)

// places are the capacity that requests take: among those in flight, and among those that wait for units.
type places struct {
	work, waiting int64
	// extraLines counts the cart lines after the first of each reservation in work. Each line can need a transfer,
	// so a cart costs about as much as one reservation per line.
	extraLines int64
}

// aPlace is what an operation takes that sends no command.
var aPlace = places{work: 1}

// add adds the place of a command that may wait so long.
func (n *places) add(wait time.Duration) {
	if wait > 0 {
		n.waiting++
	} else {
		n.work++
	}
}

// addLines counts the lines of a reservation. Reservations that wait for units have a separate limit.
func (n *places) addLines(req *api.ReserveBatchItem) {
	if req.WaitMS == 0 && len(req.Lines) > 1 {
		n.extraLines += int64(len(req.Lines) - 1)
	}
}

// cost returns how much of the in-flight limit a request uses. Extra lines use at most a quarter of the limit, so
// that an idle router admits the largest valid batch.
func (r *core) cost(n places) int64 {
	return n.work + min(n.extraLines, r.limit/4)
}

// enter takes places for a request, or refuses it without asking a shard, if too many are in flight or its
// deadline has passed. After success the caller must call leave.
func (r *core) enter(ctx context.Context, of rank, n places) error {
	if deadline, ok := ctx.Deadline(); ctx.Err() != nil || ok && !deadline.After(time.Now()) {
		return &Unavailable{Reason: shardrpc.ReasonDeadline, Local: true}
	}
	if !r.waiting.enter(n.waiting) {
		return &Unavailable{Reason: shardrpc.ReasonOverloaded, Local: true, Waiting: true}
	}
	if r.inFlight.Add(r.cost(n)) > r.limit-r.limit/int64(of) {
		r.inFlight.Add(-r.cost(n))
		r.waiting.living.Add(-n.waiting)
		return &Unavailable{Reason: shardrpc.ReasonOverloaded, Local: true}
	}
	r.metrics.inFlight.Add(float64(n.work))
	if n.waiting != 0 {
		r.metrics.waiting.Add(float64(n.waiting))
	}
	return nil
}

// leave gives places back.
func (r *core) leave(n places) {
	r.inFlight.Add(-r.cost(n))
	r.metrics.inFlight.Sub(float64(n.work))
	if n.waiting != 0 {
		r.waiting.living.Add(-n.waiting)
		r.metrics.waiting.Sub(float64(n.waiting))
	}
}

// during admits an operation that waits for its answer: until the returned context ends, and end is
// called.
func (r *core) during(ctx context.Context, of rank) (limited context.Context, end func(), err error) {
	if err := r.enter(ctx, of, aPlace); err != nil {
		return nil, nil, err
	}
	limited, cancel := bounded(ctx)
	return limited, func() { cancel(); r.leave(aPlace) }, nil
}

// bounded adds a timer to ctx for its deadline, or for the default timeout. Only operations that
// wait for a context need it. Proposals carry their deadline, since a timer per request took 3 % of
// a reservation's processor time.
func bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(shardrpc.DefaultTimeout)
	}
	return context.WithDeadline(ctx, deadline)
}
