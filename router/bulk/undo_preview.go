package bulk

import (
	"cmp"
	"context"
	"slices"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/plan"
)

var errSKUNotFound = &router.Rejection{Code: allocator.CodeSKUNotFound}

// reversal is the undo of one SKU, which the stored step turns into a change for the planner.
type reversal struct {
	stock            *router.Stock // The current state.
	containingBundle string        // A bundle that contains the SKU after the undo, or "".
	earlierShortfall int64         // The shortfall that an earlier attempt of the undo has caused.

	change plan.Change
	// revertsMovement is also true if the stock on hand stays as it is, because it includes the movement and its undo.
	revertsMovement bool
}

// changesSKU reports whether the undo has anything to revert.
func (u *reversal) changesSKU() bool {
	c := &u.change
	return c.Policy != nil || c.Paused != nil || c.RevertedUnits != 0 || c.Delete || u.revertsMovement
}

// isPartial reports whether the undo of a rejected SKU still changes something. stepErr is the rejection that the stored step
// has found, whose part the change omits. Without it, the planner has rejected the change, but the stock and the policy are
// reverted separately.
func (u *reversal) isPartial(stepErr error) bool {
	c := &u.change
	if stepErr == nil {
		return c.Policy != nil && c.RevertedUnits != 0
	}
	changesPause := c.Paused != nil && *c.Paused != u.stock.Anchor.Policy.Paused
	return c.Policy != nil || c.RevertedUnits != 0 || changesPause
}

// shortfall returns the units that are missing after the undo, because it removes them or has already removed them.
func (u *reversal) shortfall(p *plan.Plan) int64 {
	stillMissing := min(u.earlierShortfall, p.Before.BuyersShortfall())
	return min(stillMissing-u.change.RevertedUnits, p.After.BuyersShortfall())
}

// undoPreview adds up the plans for the SKUs of an undo.
type undoPreview struct {
	router   *router.Router
	allowed  plan.Allowed
	progress *Progress
	summary  plan.Summary
	// needsStock is false for the undo of a pause or a resume, whose preview lacks only a number of units without the stock.
	needsStock bool
	lacksStock bool           // Only the anchor shards have responded.
	bundles    router.Bundles // The bundles of the SKUs that the undo may delete, after the rounds so far.
}

func newUndoPreview(r *router.Router, action *Action, allowed plan.Allowed, skus []string, progress *Progress) *undoPreview {
	progress.Begin(skus)
	progress.Result.GoesOnSale = &api.GoesOnSale{Examples: []api.UnitsOnSale{}}
	return &undoPreview{router: r, allowed: allowed, progress: progress, needsStock: action.Paused == nil}
}

// addRound reads some SKUs and adds their plans to the result. revert fills in the change for skus[i], whose reversal is nil if
// the SKU does not exist, and returns the error with which the undo would reject the SKU.
func (p *undoPreview) addRound(ctx context.Context, skus []string, revert func(i int, u *reversal) error) error {
	reversals, err := p.readReversals(ctx, skus)
	if err != nil {
		return err
	}
	errs := make([]error, len(skus))
	var items []router.PlanItem
	for i, sku := range skus {
		u := reversals[sku]
		errs[i] = revert(i, u)
		if u != nil {
			items = append(items, router.PlanItem{Before: p.router.StateOf(u.stock), Change: &u.change})
		}
	}
	var plans []plan.Plan
	err = router.Retry(ctx, func() (err error) {
		plans, err = p.router.PlanChanges(ctx, items, api.TimeOf(p.router.LogTime()))
		return err
	})
	if err != nil {
		return err
	}
	short := make(shortfalls)
	for i, sku := range skus {
		u, err := reversals[sku], errs[i]
		if u != nil {
			planned := &plans[0]
			plans = plans[1:]
			p.addEffects(planned)
			if planned.Rejection != nil {
				err = cmp.Or(err, router.PlanError(planned))
			}
			if planned.After != nil {
				short.set(sku, u.shortfall(planned))
			}
			if err == nil && planned.After != nil && planned.After.Paused && !planned.Before.Paused {
				p.progress.Result.Paused++
			}
		}
		if err != nil {
			p.progress.addError(sku, err)
			if u != nil && u.isPartial(errs[i]) {
				p.progress.Result.PartlyReverted++
			}
		} else {
			p.progress.addDone(sku, u != nil && u.changesSKU())
		}
	}
	short.report(ctx, p.router, p.progress)
	return nil
}

// readReversals returns an empty reversal for each SKU that exists.
func (p *undoPreview) readReversals(ctx context.Context, skus []string) (map[string]*reversal, error) {
	var stocks []*router.Stock
	add := func(stock *router.Stock) { stocks = append(stocks, stock) }
	err := router.Retry(ctx, func() error {
		stocks = nil
		if !p.lacksStock {
			err := p.router.ForEachStock(ctx, router.AsSKUs(skus), add)
			if err == nil || p.needsStock {
				return err
			}
		}
		stocks = nil
		p.lacksStock = true
		return p.router.ForEachAnchor(ctx, router.AsSKUs(skus), add)
	})
	reversals := make(map[string]*reversal, len(stocks))
	bundleByComponent := p.bundles.ByComponent()
	for _, stock := range stocks {
		sku := string(stock.Anchor.SKU)
		change := plan.Change{SKU: sku, IsUndo: true, Allowed: p.allowed}
		reversals[sku] = &reversal{stock: stock, containingBundle: bundleByComponent[sku], change: change}
	}
	return reversals, err
}

// addEffects adds what the undo does to one SKU, even if it rejects another part of the SKU's change.
func (p *undoPreview) addEffects(planned *plan.Plan) {
	p.summary.Add(planned)
	sku, result := planned.Change.SKU, &p.progress.Result
	switch {
	case planned.After == nil:
		result.Deleted++
		delete(p.bundles, sku)
	case p.bundles[sku] != nil:
		p.bundles[sku] = planned.After.Settings.Components
	}
	if units, goesOnSale := planned.UnitsPutOnSale(); goesOnSale {
		addUnitsOnSale(result.GoesOnSale, api.UnitsOnSale{SKU: sku, Units: units})
	}
}

// finish adds the findings that span the rounds to the result.
func (p *undoPreview) finish(ctx context.Context) {
	p.summary.Divergence = plan.SummarizeDivergences(p.router.FindDivergences(ctx, &p.summary.Groups))
	p.summary.AddTo(&p.progress.Result)
	p.progress.Result.InterruptedDraws = p.summary.OpeningCheck().InterruptedDraws
	if p.lacksStock {
		p.progress.AddUnchecked("how many units this undo puts on sale")
	}
}

// addUnitsOnSale counts one SKU, and keeps the examples with the most units.
func addUnitsOnSale(total *api.GoesOnSale, sku api.UnitsOnSale) {
	total.SKUs++
	total.Units += sku.Units
	total.Examples = append(total.Examples, sku)
	slices.SortStableFunc(total.Examples, func(a, b api.UnitsOnSale) int { return cmp.Compare(b.Units, a.Units) })
	total.Examples = total.Examples[:min(len(total.Examples), maxListedSKUs)]
}

// CheckUndo plans an undo that is about to start, and adds the notes to its result. It returns a *router.Objected if the undo may not
// run. A failed read is an error only if the planner requires the state.
func CheckUndo(ctx context.Context, change Change, action *Action, allowed plan.Allowed, progress *Progress) error {
	if action.Delta != 0 || action.resumes() { // Such an undo opens no sale, so its result has no notes.
		return nil
	}
	undo := plan.Change{IsUndo: true, Allowed: allowed}
	if action.pauses() {
		undo.Paused = new(false)
	}
	preview := &Progress{OnChange: func(string, api.MergePatch, api.MergePatch) {}, OnUnknownOutcome: func(string) {}, OnRound: func() {}}
	err := change.PreviewUndo(ctx, allowed, preview)
	found := &preview.Result
	switch {
	case err != nil && undo.Need(0) == plan.StateRequired: // The need of an undo does not depend on the time.
		return err
	case found.Objections != nil:
		return &router.Objected{Objections: found.Objections}
	}
	progress.Result.Warning = found.Warning
	progress.Result.Divergence = found.Divergence
	progress.Result.OldWaitlist = found.OldWaitlist
	progress.Result.OldWaitlistSKUs = found.OldWaitlistSKUs
	return nil
}
