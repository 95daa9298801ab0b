package router

import (
	"context"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/router/api"
)

// BatchReceiver receives the outcomes of a batch. Its methods are called on any goroutine, possibly before the batch's
// operation returns, and must not block.
type BatchReceiver interface {
	// Receive is called once per item as soon as that item has ended, so that the receiver need not keep large outcomes
	// until the batch ends. Calls for different items can be concurrent.
	Receive(index int, outcome BatchOutcome)
	// Finish is called once, after all items have ended. If err is not nil, the whole batch was rejected, nothing was
	// applied, and Receive was not called.
	Finish(err error)
}

// ReserveBatchAsync creates independent reservations. If ctx is canceled later, the caller must abandon the request.
func (r *reservationOps) ReserveBatchAsync(ctx context.Context, reqs []api.ReserveBatchItem, receiver BatchReceiver) PendingRequest {
	var needed permits
	for i := range reqs {
		wait := time.Duration(reqs[i].WaitMS) * time.Millisecond
		needed.addRequest(wait)
		needed.addCartLines(len(reqs[i].Lines), wait)
	}
	return r.submitBatch(ctx, allocator.KindReserve.Class(), needed, receiver, func(i int) (*proposal, error) {
		return r.reserveProposal(&reqs[i])
	})
}

// ActBatchAsync applies independent actions. Actions on the same reservation may take effect in any order. If ctx is
// canceled later, the caller must abandon the request.
func (r *reservationOps) ActBatchAsync(ctx context.Context, actions []api.Action, receiver BatchReceiver) PendingRequest {
	needed := permits{inFlight: int64(len(actions))}
	for i := range actions {
		needed.addCartLines(lineCountOf(&actions[i]), 0)
	}
	return r.submitBatch(ctx, allocator.ClassAction, needed, receiver, func(i int) (*proposal, error) {
		return r.actionProposal(&actions[i])
	})
}

// batch is the state that the items of an admitted batch share.
type batch struct {
	router     *core
	receiver   BatchReceiver
	permits    permits // The permits are released when the last item ends.
	unfinished atomic.Int64
	searches   batchSearches
}

// finishItem passes the outcome of an item to the receiver.
func (b *batch) finishItem(index int, outcome BatchOutcome) {
	b.receiver.Receive(index, outcome)
	b.countDown()
}

// countDown decrements unfinished, and ends the batch at zero.
func (b *batch) countDown() {
	if b.unfinished.Add(-1) == 0 {
		b.router.releasePermits(b.permits)
		b.receiver.Finish(nil)
	}
}

// submitBatch admits a batch and sends its proposals. The batch has one item for each in-flight or waiting permit in
// needed.
func (r *reservationOps) submitBatch(
	ctx context.Context, class allocator.Class, needed permits, receiver BatchReceiver, item func(int) (*proposal, error),
) PendingRequest {
	if err := r.acquirePermits(ctx, class, needed); err != nil {
		receiver.Finish(err)
		return PendingRequest{}
	}
	count := needed.requests()
	b := &batch{router: r.core, receiver: receiver, permits: needed}
	b.unfinished.Store(int64(count) + 1) // The loop below also counts, so that the batch cannot finish while it runs.
	var last *proposal
	for i := range count {
		p, err := item(i)
		if err != nil {
			b.finishItem(i, BatchOutcome{Err: err})
			continue
		}
		p.batch, p.indexInBatch = b, int32(i)
		p.prepare(ctx, r.core)
		p.previousInBatch = last
		last = p
		p.send()
	}
	b.countDown()
	return PendingRequest{last}
}
