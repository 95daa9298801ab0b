package router

import (
	"cmp"
	"context"
	"slices"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/plan"
)

// This file has the part of resuming all sales that concerns single SKUs. A draw continues while sales are stopped, so the
// buyers whose turns have passed would all be admitted together.

// maxParallelPauses is the number of SKUs that PauseInterruptedDraws pauses at the same time.
const maxParallelPauses = 256

// PlanEndOfStop calls visit with the plan of each SKU that has a draw, if all sales are stopped. It changes nothing.
func (r *Router) PlanEndOfStop(ctx context.Context, visit func(*Stock, *plan.Plan), read StockReader) error {
	if r.SalesStoppedSince() == 0 {
		return nil
	}
	return r.ForEachSKUPage(ctx, SKUSelection{}, func(rows []allocator.SKUSummary) error {
		var withDraw []allocator.SKU
		for i := range rows {
			if rows[i].Policy.DrawLength != 0 {
				withDraw = append(withDraw, rows[i].SKU)
			}
		}
		return read(ctx, withDraw, func(stock *Stock) {
			change := &plan.Change{SKU: string(stock.Anchor.SKU), EndsStop: true}
			visit(stock, new(plan.For(r.StateOf(stock), change, plan.Facts{Now: api.TimeOf(r.logTime())})))
		})
	})
}

// StockReader is ForEachStock or ForEachAnchor.
type StockReader func(ctx context.Context, skus []allocator.SKU, visit func(*Stock)) error

// PauseInterruptedDraws pauses the SKUs for which the end of a stop of all sales would meet an objection, and returns them,
// sorted. The result includes the SKUs that an earlier attempt has paused during the same stop. After an error, it has the SKUs
// that were paused so far.
func (r *Router) PauseInterruptedDraws(ctx context.Context) (paused []string, err error) {
	job := "stop " + r.SalesStoppedSince().String()
	var interrupted []*allocator.BucketReport
	readErr := r.PlanEndOfStop(ctx, func(stock *Stock, p *plan.Plan) {
		switch {
		case p.HasObjection(api.ObjectionInterruptedDraw):
			interrupted = append(interrupted, stock.Anchor)
		case p.Before.Paused && r.PauseLastSetByJob(stock.Anchor, job):
			paused = append(paused, p.Change.SKU)
		}
	}, r.ForEachAnchor)
	errs := make([]error, len(interrupted))
	_ = InParallel(maxParallelPauses, len(interrupted), func(i int) error {
		cmd := &allocator.SetPaused{SKU: interrupted[i].SKU, Paused: true, Job: r.jobFingerprint(job)}
		_, errs[i] = r.proposeAndAwaitPolicy(ctx, cmd.SKU, cmd)
		return nil
	})
	for i, anchor := range interrupted {
		if errs[i] == nil {
			paused = append(paused, string(anchor.SKU))
		}
	}
	slices.Sort(paused)
	return paused, cmp.Or(readErr, cmp.Or(errs...))
}
