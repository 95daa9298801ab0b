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
			err = r.ForEachStock(ctx, skus, func(stock *Stock) {
				item := r.endOfStop(stock)
				summary.Add(new(plan.For(item.Before, item.Change, plan.Facts{Now: api.TimeOf(r.logTime())})))
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// endOfStop returns the change that the end of a stop of all sales makes to a SKU.
func (r *Router) endOfStop(stock *Stock) PlanItem {
	return PlanItem{Before: r.StateOf(stock), Change: &plan.Change{SKU: string(stock.Anchor.SKU), EndsStop: true}}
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
// An error means that an interrupted draw might open if sales resumed. The result then has the SKUs that were paused so far.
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
	var anchors []*allocator.BucketReport
	var items []PlanItem
	err = r.ForEachAnchor(ctx, skus, func(stock *Stock) {
		anchors = append(anchors, stock.Anchor)
		items = append(items, r.endOfStop(stock))
	})
	if err != nil {
		return nil, err
	}
	now := api.TimeOf(r.logTime())
	plans, err := r.PlanChanges(ctx, items, now)
	if err != nil {
		return nil, err
	}
	// A version of zero means that the SKU needs no pause.
	pauseVersions := make([]uint64, len(plans))
	errs := make([]error, len(plans))
	_ = InParallel(maxParallelPauses, len(plans), func(i int) error {
		switch p := &plans[i]; {
		case p.HasObjection(api.ObjectionInterruptedDraw):
			result, err := r.storePauseOfJob(ctx, anchors[i], job)
			pauseVersions[i] = result.internalPolicyVersion
			if !isRejectedWith(err, allocator.CodeSKUNotFound) {
				errs[i] = err
			}
		case p.Before.Paused && p.Before.Settings.SaleStartsAt <= now:
			pauseVersions[i] = anchors[i].Policy.Version
		}
		return nil
	})
	for i, anchor := range anchors {
		isNew := pauseVersions[i] != 0 && !anchor.Policy.Paused
		if isNew || anchor.Policy.Paused && r.PauseLastSetByJob(anchor, job) {
			paused = append(paused, string(anchor.SKU))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return paused, err
	}
	return paused, r.awaitPauses(ctx, anchors, pauseVersions)
}

// awaitPauses returns an error unless all shards have the given policy version of each SKU. A shard that lacks a pause would sell
// the SKU as soon as it learns that sales have resumed.
func (r *Router) awaitPauses(ctx context.Context, anchors []*allocator.BucketReport, versions []uint64) error {
	return InParallel(maxParallelPauses, len(anchors), func(i int) error {
		if versions[i] == 0 {
			return nil
		}
		if pending := r.awaitPolicyVersion(ctx, anchors[i].SKU, versions[i]).PendingShards; len(pending) > 0 {
			return &Unavailable{Shard: allocator.ShardID(pending[0]), Reason: shardrpc.ReasonDeadline}
		}
		return nil
	})
}
