package router

import (
	"context"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/router/api"
)

// ReserveBatch creates independent reservations and returns their outcomes in the order of the requests. It blocks
// until all requests have ended, including those that wait for units. If it returns an error, nothing was applied.
func (r *reservationOps) ReserveBatch(ctx context.Context, reqs []api.ReserveBatchItem) ([]BatchOutcome, error) {
	var needed permits
	for i := range reqs {
		wait := time.Duration(reqs[i].WaitMS) * time.Millisecond
		needed.addRequest(wait)
		needed.addCartLines(len(reqs[i].Lines), wait)
	}
	return r.runBatch(ctx, priorityReservation, needed, func(i int) (*proposal, error) {
		return r.reserveProposal(&reqs[i])
	})
}

// ActBatch applies independent actions and returns their outcomes in the same order. Actions on the same
// reservation may take effect in any order. If it returns an error, nothing was applied.
func (r *reservationOps) ActBatch(ctx context.Context, actions []api.Action) ([]BatchOutcome, error) {
	needed := permits{inFlight: int64(len(actions))}
	for i := range actions {
		needed.addCartLines(lineCountOf(&actions[i]), 0)
	}
	return r.runBatch(ctx, priorityHighest, needed, func(i int) (*proposal, error) {
		return r.actionProposal(&actions[i])
	})
}

// runBatch admits a batch, sends its proposals concurrently and waits for all outcomes. The batch has one item for
// each in-flight or waiting permit in needed.
func (r *reservationOps) runBatch(
	ctx context.Context, prio priority, needed permits, item func(int) (*proposal, error),
) ([]BatchOutcome, error) {
	if err := r.acquirePermits(ctx, prio, needed); err != nil {
		return nil, err
	}
	defer r.releasePermits(needed)
	out, sent := make([]BatchOutcome, needed.inFlight+needed.waiting), []*proposal(nil)
	var pending sync.WaitGroup
	for i := range out {
		p, err := item(i)
		if err != nil {
			out[i].Err = err
			continue
		}
		pending.Add(1)
		p.prepare(ctx, r.core, func(res allocator.Result, err error) {
			out[i] = BatchOutcome{res, err}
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
	return out, nil
}
