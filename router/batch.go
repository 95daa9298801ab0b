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
func (r *reservations) ReserveBatch(ctx context.Context, reqs []api.ReserveBatchItem) ([]Outcome, error) {
	var taken places
	for i := range reqs {
		taken.add(time.Duration(reqs[i].WaitMS) * time.Millisecond)
		taken.addLines(&reqs[i])
	}
	return r.batch(ctx, aReservation, taken, func(i int) (*proposal, error) { return r.reserve(&reqs[i]) })
}

// ActBatch applies independent actions and returns their outcomes in the same order. Actions on the same
// reservation may take effect in any order. If it returns an error, nothing was applied.
func (r *reservations) Actions(ctx context.Context, actions []api.Action) ([]Outcome, error) {
	taken := places{work: int64(len(actions))}
	return r.batch(ctx, anyOther, taken, func(i int) (*proposal, error) { return r.action(&actions[i]) })
}

// runBatch admits a batch, sends its proposals concurrently and waits for all outcomes. The batch has one item for
// each in-flight or waiting permit in needed.
func (r *reservations) batch(
	ctx context.Context, of rank, taken places, item func(int) (*proposal, error),
) ([]Outcome, error) {
	if err := r.enter(ctx, of, taken); err != nil {
		return nil, err
	}
	defer r.leave(taken)
	out, sent := make([]Outcome, taken.work+taken.waiting), []*proposal(nil)
	var open sync.WaitGroup
	for i := range out {
		p, err := item(i)
		if err != nil {
			out[i].Err = err
			continue
		}
		open.Add(1)
		p.prepare(ctx, r.core, func(res allocator.Result, err error) {
			out[i] = Outcome{res, err}
			open.Done()
		})
		sent = append(sent, p)
		r.dispatch.Propose(&p.Proposal)
	}
	unwatch := context.AfterFunc(ctx, func() {
		for _, p := range sent {
			Pending{p}.AbandonIfCanceled(ctx)
		}
	})
	defer unwatch()
	open.Wait()
	return out, nil
}
