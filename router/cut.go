package router

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/shard/shardrpc"
)

// These constants bound the backoff before an inexact cut is read again. A cut is the set of all shards' reports on
// one SKU. It is inexact while a transfer is in transit, which takes only milliseconds.
const (
	minCutPause = time.Millisecond
	maxCutPause = 20 * time.Millisecond
)

// readExactCut reads a SKU from all active shards until their reports are consistent, as if they were read at the
// same instant. On failure, it returns an *Unavailable that names a shard.
func (r *core) exactCut(ctx context.Context, sku allocator.SKU, strong bool) (shardrpc.Gathered, error) {
	for pause := minCutPause; ; pause = min(2*pause, maxCutPause) {
		all, err := r.cut(ctx, sku, strong)
		if err != nil {
			return all, err
		}
		if all.Exact() {
			return all, nil
		}
		if err := r.pauseBeforeCut(ctx, sku, pause); err != nil {
			return all, err
		}
	}
}

// pauseBeforeCut waits for at most pause before a SKU is read again. If ctx ends first, it returns an *Unavailable
// that names the SKU's anchor shard.
func (r *core) pauseBeforeCut(ctx context.Context, sku allocator.SKU, pause time.Duration) error {
	if !sleep.For(ctx, pause/2+rand.N(pause/2)) {
		return unavailable(allocator.Anchor(sku, r.inUse), shardrpc.ReasonDeadline, time.Time{})
	}
	return nil
}

// countedTwice returns the number of units that appear in two reports of a cut, because the sender reported before a
// transfer and the receiver after it. It returns 0 for an exact cut.
func countedTwice(cut allocator.Cut) (units allocator.Quantity) {
	for i := range cut {
		for _, flow := range cut[i].Flows {
			if sender := cut.Of(flow.Peer); sender != nil {
				units += max(0, flow.Received-sender.With(cut[i].Shard).Sent)
			}
		}
	}
	return units
}

// availableOnce returns the available units of a cut that may be inexact, without counting any unit twice.
func availableOnce(cut allocator.Cut) allocator.Quantity {
	return max(0, cut.Available()-countedTwice(cut))
}

// readCut reads a SKU once from all active shards. The reports may be inconsistent with each other.
func (r *core) cut(ctx context.Context, sku allocator.SKU, strong bool) (shardrpc.Gathered, error) {
	r.metrics.rounds.Inc()
	all := r.dispatch.Buckets(ctx, sku, strong)
	return all, r.complete(all)
}

// requireAllShards returns an *Unavailable that names the first shard without a report, or nil if all shards have
// responded.
func (r *core) complete(all shardrpc.Gathered) error {
	if len(all.Missing) == 0 {
		return nil
	}
	reason, since := r.dispatch.Directory().Trouble(all.Missing[0])
	if reason == shardrpc.ReasonNone {
		reason = shardrpc.ReasonDeadline
	}
	return unavailable(all.Missing[0], reason, since)
}

// asUnavailable converts a *shardrpc.UnavailableError to an *Unavailable. It returns other errors unchanged.
func asUnavailable(err error) error {
	var u *shardrpc.UnavailableError
	if errors.As(err, &u) {
		return unavailable(u.Shard, u.Reason, u.Since)
	}
	return err
}

// InParallel calls do for each index below n, with at most limit calls running concurrently. It returns the error
// with the lowest index.
func InParallel(most, n int, do func(i int) error) error {
	errs, places := make([]error, n), make(chan struct{}, most)
	var doing sync.WaitGroup
	for i := range n {
		places <- struct{}{}
		doing.Go(func() {
			errs[i] = do(i)
			<-places
		})
	}
	doing.Wait()
	return cmp.Or(errs...)
}

// deadlineWithMargin returns deadline minus margin. The margin is capped at a quarter of the time between began and
// deadline.
func before(deadline, began time.Time, margin time.Duration) time.Time {
	return deadline.Add(-min(margin, deadline.Sub(began)/4))
}
