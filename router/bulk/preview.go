package bulk

import (
	"cmp"
	"context"
	"slices"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

var errSKUNotFound = &router.Rejection{Code: allocator.CodeSKUNotFound}

// forecast is the state that a SKU would have after a change or an undo. It starts as the current state.
type forecast struct {
	router           *router.Router
	stock            *router.Stock // The current state.
	containingBundle string        // A bundle that contains the SKU after the undo, or "".
	earlierShortfall int64         // The shortfall that an earlier attempt of the undo has caused.

	policy       api.PatchSKURequest
	paused       bool
	stoppedSince api.Time // The time at which all sales were stopped, or zero.
	addedUnits   int64    // The change of the units on hand.
	deleted      bool
	changed      bool
}

func newForecast(r *router.Router, stock *router.Stock) *forecast {
	return &forecast{
		router:       r,
		stock:        stock,
		policy:       router.SettingsAsPatch(stock.Anchor),
		paused:       stock.Anchor.Policy.Paused,
		stoppedSince: r.SalesStoppedSince(),
	}
}

func (f *forecast) sku() string { return string(f.stock.Anchor.SKU) }

func (f *forecast) setPaused(paused bool) {
	f.paused = paused
	f.changed = true
}

func (f *forecast) addUnits(units int64) {
	f.addedUnits += units
	f.changed = true
}

// setPolicy replaces the policy. Like a real change, it rejects an end within a scheduled draw, and a safety stock that
// the available units cannot supply.
func (f *forecast) setPolicy(policy api.PatchSKURequest) error {
	if errs := f.router.ValidateSaleEnd(&policy.PolicyRequest); len(errs) > 0 {
		return &router.Invalid{Errors: errs}
	}
	needed := policy.SafetyStock - f.policy.SafetyStock
	if available := f.availableInStock(); needed > available {
		return &router.Rejection{
			Code:      allocator.CodeTooFewAvailableToRemove,
			SKU:       f.stock.Anchor.SKU,
			Requested: allocator.Quantity(needed),
			Available: allocator.Quantity(available),
		}
	}
	f.policy = policy
	f.changed = true
	return nil
}

// freeUnits returns the units on hand that are neither reserved, committed nor safety stock. It is negative if units
// are backordered or missing.
func (f *forecast) freeUnits() int64 {
	anchor := f.stock.Anchor
	releasedSafetyStock := int64(anchor.Policy.SafetyStock) - f.policy.SafetyStock
	return int64(f.stock.AvailableOrInTransit()-anchor.NotInWarehouse) + f.addedUnits + releasedSafetyStock
}

// shortfall returns the units that are missing after the undo, because it removes them or has already removed them.
func (f *forecast) shortfall() int64 {
	stillMissing := min(f.earlierShortfall, f.stock.TotalLevels().Short)
	return max(0, min(stillMissing-f.addedUnits, -f.freeUnits()))
}

func (f *forecast) availableInStock() int64 { return max(0, f.freeUnits()) }

// isOpen reports whether the SKU accepts reservations. It ignores a stop of all sales, which is temporary.
func (f *forecast) isOpen() bool {
	now := api.TimeOf(f.stock.AsOf)
	inSaleWindow := now >= f.policy.SaleStartsAt && (f.policy.SaleEndsAt == 0 || now < f.policy.SaleEndsAt)
	return inSaleWindow && !f.paused && !f.deleted
}

// unitsOnSale returns the units that buyers can reserve, including backorders.
func (f *forecast) unitsOnSale() int64 {
	if !f.isOpen() {
		return 0
	}
	return f.reservableUnits()
}

// reservableUnits returns the SKU's own units that buyers can reserve while its sale is open. It returns 0 if only the
// SKU's anchor was read.
func (f *forecast) reservableUnits() int64 {
	if policy := &f.stock.Anchor.Policy; policy.IsBundle || policy.Untracked || len(f.stock.Cut) == 0 {
		return 0
	}
	return max(0, f.freeUnits()+f.policy.BackorderLimit)
}

// undoPreview adds up the forecasts for the SKUs of an undo.
type undoPreview struct {
	router    *router.Router
	progress  *Progress
	openings  openings
	remaining int         // The number of SKUs in the later rounds.
	bundles   bundleIndex // The bundles after the rounds so far. It is nil if the undo deletes no SKU.
}

func newUndoPreview(r *router.Router, skus []string, progress *Progress) *undoPreview {
	progress.Begin(skus)
	progress.Result.GoesOnSale = &api.GoesOnSale{Examples: []api.UnitsOnSale{}}
	return &undoPreview{router: r, progress: progress, remaining: len(skus)}
}

// addRound reads some SKUs and adds their forecasts to the result. revert changes the forecast for skus[i], which is
// nil if the SKU does not exist, and returns the error with which the undo would reject the SKU.
func (p *undoPreview) addRound(ctx context.Context, skus []string, revert func(i int, f *forecast) error) error {
	forecasts := make(map[string]*forecast, len(skus))
	bundleByComponent := p.bundles.bundleByComponent()
	err := router.Retry(ctx, func() error {
		return p.router.ForEachStock(ctx, asSKUNames(skus), func(stock *router.Stock) {
			f := newForecast(p.router, stock)
			f.containingBundle = bundleByComponent[f.sku()]
			forecasts[f.sku()] = f
		})
	})
	if err != nil {
		return err
	}
	short := make(shortfalls)
	for i, sku := range skus {
		f := forecasts[sku]
		if err := revert(i, f); err != nil {
			p.progress.addError(sku, err)
		} else {
			p.progress.addDone(sku, f != nil && f.changed)
		}
		if f != nil && f.changed {
			p.addEffects(f)
		}
		if f != nil && !f.deleted {
			short.set(sku, f.shortfall())
		}
	}
	short.report(ctx, p.router, p.progress)
	err = router.Retry(ctx, func() error { return p.openings.finishRound(ctx, p.router) })
	p.progress.Result.Warning = p.openings.report.Document().Warning
	p.progress.Result.OldWaitlist = p.openings.waitlists.Warning()
	p.remaining -= len(skus)
	if p.remaining == 0 { // A limit group can span several rounds.
		p.progress.Result.Divergence = p.openings.describeDivergences(ctx, p.router)
	}
	return err
}

func asSKUNames(skus []string) []allocator.SKU {
	names := make([]allocator.SKU, len(skus))
	for i, sku := range skus {
		names[i] = allocator.SKU(sku)
	}
	return names
}

// addEffects adds what the undo does to one SKU, even if it rejects another part of the SKU's change.
func (p *undoPreview) addEffects(after *forecast) {
	before := newForecast(p.router, after.stock)
	p.openings.add(before, after)
	result := &p.progress.Result
	switch {
	case after.deleted:
		result.Deleted++
		delete(p.bundles, after.sku())
	case p.bundles[after.sku()] != nil:
		p.bundles[after.sku()] = after.policy.Components
	}
	policy := &after.stock.Anchor.Policy
	if policy.IsBundle || policy.Untracked {
		if after.isOpen() && !before.isOpen() {
			addUnitsOnSale(result.GoesOnSale, api.UnitsOnSale{SKU: after.sku()})
		}
	} else if units := after.unitsOnSale() - before.unitsOnSale(); units > 0 {
		addUnitsOnSale(result.GoesOnSale, api.UnitsOnSale{SKU: after.sku(), Units: units})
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
