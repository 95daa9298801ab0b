package router

import (
	"context"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

const (
	// MaxWait limits how long a request may wait for units: buyers don't wait
	// longer.
	MaxWait = 30 * time.Second

	// maxWaiting limits the requests waiting for units. They
	// have their own limit because they stay for up to MaxWait, and would soon
	// fill maxInFlight. It is what one shard allows
	// (line.MaxPatient), and more than returned units can serve in time. Each
	// takes a connection and some 30 KB, 250 MB together.
	maxWaiting = 8192

	// tellMargin is how long before its deadline, at most a quarter of its time,
	// a request stops waiting for units. That is enough to ask all shards and
	// answer, so that it ends with a refusal instead of a timeout.
	tellMargin = 500 * time.Millisecond
)

// waiting counts the requests that wait for units. If a client leaves, its
// request no longer counts as living, but its proposal stays at the shard until
// it is served or its wait ends. Those have a limit of the same size, so that
// clients that come and go can't fill the shards' lines.
type waiting struct {
	limit  int64
	living atomic.Int64 // requests whose client is waiting
	open   atomic.Int64 // proposals that may wait, with or without a client
}

// enter takes places for n requests; false if there are none.
func (w *waiting) enter(n int64) bool {
	if n == 0 {
		return true
	}
	if w.living.Add(n) > w.limit || w.open.Load()+n > 2*w.limit {
		w.living.Add(-n)
		return false
	}
	return true
}

// times returns the deadline of a command that comes now, and until when it may wait for units (zero: not at all).
// Without a deadline in ctx it is the default timeout after the wait.
func times(ctx context.Context, now time.Time, wait time.Duration) (deadline, until time.Time) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = now.Add(shardrpc.DefaultTimeout + wait)
	}
	if wait == 0 {
		return deadline, until
	}
	until = now.Add(wait)
	if last := before(deadline, now, tellMargin); until.After(last) {
		until = last
	}
	return deadline, until
}

// giveBack cancels a reservation that was made after its client had left. It is
// only for requests without a key, whose reservation nobody could ever use. A
// client with a key may retry, or may have the reservation already through
// another router.
func (r *core) giveBack(resp shardrpc.Response) {
	res, err := decided(resp)
	if err != nil || res.Reservation.ID == (allocator.ReservationID{}) {
		return
	}
	r.metrics.abandoned.Inc()
	cancel := allocator.Cancel{ID: res.Reservation.ID}
	r.dispatch.Propose(&shardrpc.Proposal{
		Shard: cancel.ID.Shard, Command: encode(&cancel), Deadline: time.Now().Add(shardrpc.DefaultTimeout),
		Done: func(shardrpc.Response) {}, // if it fails, the reservation expires
	})
}
