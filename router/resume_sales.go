package router

import (
	"context"
	"errors"
	"slices"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/shard/shardrpc"
)

// This file has the part of resuming all sales that concerns single SKUs. A draw continues while sales are stopped, so the
// buyers whose turns have passed would all be admitted together.

// maxParallelPauses is the number of SKUs of one anchor shard that PauseInterruptedDraws pauses at the same time.
const maxParallelPauses = 256

// PlanEndOfStop adds the plan of each SKU with an unfinished draw to a summary, if all sales are stopped. It changes nothing.
func (r *Router) PlanEndOfStop(ctx context.Context, summary *plan.Summary) error {
	stoppedSince := r.SalesStoppedSince()
	if stoppedSince == 0 {
		return nil
	}
	for shard := range allocator.ShardID(r.anchorShardCount) {
		skus, err := r.listSKUsWithDraw(ctx, shard, stoppedSince)
		if err == nil {
			err = r.ForEachStock(ctx, skus, func(stock *Stock) { summary.Add(r.planEndOfStop(stock)) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *Router) planEndOfStop(stock *Stock) *plan.Plan {
	change := &plan.Change{SKU: string(stock.Anchor.SKU), EndsStop: true}
	return new(plan.For(r.StateOf(stock), change, plan.Facts{Now: api.TimeOf(r.logTime())}))
}

// listSKUsWithDraw returns the SKUs of one anchor shard whose draw has run during the stop. The stop cannot have interrupted any
// other draw. The list includes paused SKUs with a later draw, because an earlier attempt may have paused them before they
// were rescheduled.
func (r *Router) listSKUsWithDraw(ctx context.Context, shard allocator.ShardID, stoppedSince api.Time) (skus []allocator.SKU, err error) {
	hasDraw := shardrpc.SKUFilter{RequiredFlags: shardrpc.FlagUnfinishedDraw, Now: allocator.Millis(stoppedSince)}
	request := shardrpc.ListSKUsRequest{Shard: shard, Limit: shardrpc.MaxSKUsPerListOrLookup, Filter: hasDraw}
	for {
		pageCtx, cancel := r.withDeadlineTimer(ctx)
		page, err := r.dispatcher.ListSKUs(pageCtx, request)
		cancel()
		now := allocator.Millis(r.logTime().UnixMilli())
		for i := range page.SKUs {
			row := &page.SKUs[i]
			if row.Policy.SaleStarts <= now || row.Policy.Paused {
				skus = append(skus, row.SKU)
			}
			request.After = row.SKU
		}
		if err != nil || len(page.SKUs) < request.Limit {
			return skus, asUnavailable(err)
		}
	}
}

// PauseInterruptedDraws pauses the SKUs for which the end of a stop of all sales would meet an objection, and returns them,
// sorted. The result includes the SKUs that an earlier attempt has paused during the same stop.
//
// An outage is the usual reason for a stop, so each anchor shard is handled on its own. After an error, the result has the SKUs
// of the other shards.
func (r *Router) PauseInterruptedDraws(ctx context.Context) (paused []string, err error) {
	stoppedSince := r.SalesStoppedSince()
	if stoppedSince == 0 {
		return nil, nil
	}
	pausedByShard := make([][]string, r.anchorShardCount)
	errs := make([]error, r.anchorShardCount)
	_ = InParallel(r.anchorShardCount, r.anchorShardCount, func(i int) error {
		pausedByShard[i], errs[i] = r.pauseDrawsOfShard(ctx, allocator.ShardID(i), stoppedSince)
		return nil
	})
	paused = slices.Concat(pausedByShard...)
	slices.Sort(paused)
	return paused, errors.Join(errs...)
}

// pauseDrawsOfShard is PauseInterruptedDraws for one anchor shard.
func (r *Router) pauseDrawsOfShard(ctx context.Context, shard allocator.ShardID, stoppedSince api.Time) (paused []string, err error) {
	job := "stop " + stoppedSince.String() // It marks the pauses of this stop.
	skus, err := r.listSKUsWithDraw(ctx, shard, stoppedSince)
	if err != nil {
		return nil, err
	}
	var commands []*allocator.SetPaused
	readErr := r.ForEachAnchor(ctx, skus, func(stock *Stock) {
		switch p := r.planEndOfStop(stock); {
		case p.HasObjection(api.ObjectionInterruptedDraw):
			commands = append(commands, &allocator.SetPaused{
				SKU: stock.Anchor.SKU, Paused: true, IfMatch: p.Before.Version, Job: r.jobFingerprint(job),
			})
		case p.Before.Paused && r.PauseLastSetByJob(stock.Anchor, job):
			paused = append(paused, p.Change.SKU)
		}
	})
	results := make([]SKUChangeResult, len(commands))
	errs := make([]error, len(commands))
	_ = InParallel(maxParallelPauses, len(commands), func(i int) error {
		results[i], errs[i] = r.proposeAtAnchor(ctx, string(commands[i].SKU), commands[i])
		return nil
	})
	// All pauses are stored first, because each wait lasts until the deadline if another shard is unreachable.
	_ = InParallel(maxParallelPauses, len(commands), func(i int) error {
		if errs[i] == nil {
			r.awaitPolicyVersion(ctx, commands[i].SKU, results[i].internalPolicyVersion)
		}
		return nil
	})
	for i := range results {
		if errs[i] == nil {
			paused = append(paused, results[i].SKU)
		}
	}
	return paused, errors.Join(readErr, errors.Join(errs...))
}
