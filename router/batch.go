package router

import (
	"context"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/router/api"
)

// OutcomeReceiver receives the outcome of the batch item with the given index as soon as that item has ended, so that
// it need not keep large outcomes until the batch ends. It is called once per item, on any goroutine and concurrently
// for different items. It must not block.
type OutcomeReceiver func(index int, outcome BatchOutcome)

// ReserveBatch creates independent reservations. It blocks until all requests have ended, including those that wait
// for units. If it returns an error, nothing was applied.
func (r *reservationOps) ReserveBatch(ctx context.Context, reqs []api.ReserveBatchItem, receive OutcomeReceiver) error {
	var needed permits
	for i := range reqs {
		wait := time.Duration(reqs[i].WaitMS) * time.Millisecond
		needed.addRequest(wait)
		needed.addCartLines(len(reqs[i].Lines), wait)
	}
	return r.runBatch(ctx, priorityReservation, needed, receive, func(i int) (*proposal, error) {
		return r.reserveProposal(&reqs[i])
	})
}

// ActBatch applies independent actions, and blocks until all have ended. Actions on the same reservation may take
// effect in any order. If it returns an error, nothing was applied.
func (r *reservationOps) ActBatch(ctx context.Context, actions []api.Action, receive OutcomeReceiver) error {
	needed := permits{inFlight: int64(len(actions))}
	for i := range actions {
		needed.addCartLines(lineCountOf(&actions[i]), 0)
	}
	return r.runBatch(ctx, priorityHighest, needed, receive, func(i int) (*proposal, error) {
		return r.actionProposal(&actions[i])
	})
}

// runBatch admits a batch, sends its proposals concurrently and waits for all outcomes. The batch has one item for
// each in-flight or waiting permit in needed.
func (r *reservationOps) runBatch(
	ctx context.Context, prio priority, needed permits, receive OutcomeReceiver, item func(int) (*proposal, error),
) error {
	if err := r.acquirePermits(ctx, prio, needed); err != nil {
		return err
	}
	defer r.releasePermits(needed)
	count := int(needed.inFlight + needed.waiting)
	sent := make([]*proposal, 0, count)
	var pending sync.WaitGroup
	for i := range count {
		p, err := item(i)
		if err != nil {
			receive(i, BatchOutcome{Err: err})
			continue
		}
		pending.Add(1)
		p.prepare(ctx, r.core, func(res allocator.Result, err error) {
			receive(i, BatchOutcome{res, err})
			pending.Done()
		})
		sent = append(sent, p)
		p.send()
	}
	unwatch := context.AfterFunc(ctx, func() {
		for _, p := range sent {
			PendingRequest{p}.AbandonIfCanceled(ctx)
		}
	})
	defer unwatch()
	pending.Wait()
	return nil
}
