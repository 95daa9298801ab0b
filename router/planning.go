package router

import (
	"context"
	"maps"
	"slices"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/shard/shardrpc"
)

// This file reads the state that package plan needs. A failed read is an error only if an objection depends on it.

// StateOf returns the planner's view of a SKU. The stock may have only the report of the anchor shard.
func (r *core) StateOf(stock *Stock) *plan.State {
	anchor := stock.Anchor
	state := &plan.State{
		SKU:            string(anchor.SKU),
		Settings:       SettingsAsPatch(anchor),
		Version:        anchor.Policy.PublicVersion(),
		Incarnation:    anchor.Policy.Incarnation,
		CreatedAt:      api.Time(anchor.Created),
		UpdatedAt:      api.Time(anchor.Updated),
		Counts:         anchor.Counts,
		InitialStockAt: api.Time(anchor.InitialStockAt),
		Paused:         anchor.Policy.Paused,
		PausedSince:    r.pausedSince(anchor),
		StoppedSince:   r.SalesStoppedSince(),
	}
	if !r.RecordsStockTimes() && mayHaveInitialStock(anchor) {
		state.UnrecordedInitialStockAt = state.CreatedAt
	}
	if len(stock.Cut) > 0 {
		state.Stock = stock.PlannedStock()
	}
	return state
}

// RecordsStockTimes reports whether the cluster has the feature format.DatedStock.
func (r *core) RecordsStockTimes() bool { return r.members.Cluster().Format >= format.DatedStock }

// mayHaveInitialStock reports whether a SKU of format 12 may have been created with units that no count has replaced.
func mayHaveInitialStock(anchor *allocator.BucketReport) bool {
	return anchor.InitialAndRestocked > 0 && anchor.Counts.TimedAt == 0 && anchor.Counts.UntimedAt == 0
}

// AnchorState is StateOf for a SKU of which only the anchor shard was read.
func (r *core) AnchorState(anchor *allocator.BucketReport) *plan.State {
	return r.StateOf(&Stock{Anchor: anchor})
}

// PlannedStock returns the planner's view of the stock.
func (s *Stock) PlannedStock() *plan.Stock {
	levels := s.TotalLevels()
	return &plan.Stock{
		OnHand:          levels.Booked + int64(s.Anchor.Counts.Correction),
		Reserved:        levels.Reserved,
		Committed:       levels.Committed,
		SafetyStock:     levels.SafetyStock,
		Backordered:     levels.Backordered,
		WaitlistEntries: s.WaitlistEntries(),
		HasShipments:    s.HasShipments(),
	}
}

// ForEachAnchor is like ForEachStock, but needs only the anchor shards. Each Stock has nothing but their report.
func (r *skuOps) ForEachAnchor(ctx context.Context, skus []allocator.SKU, visit func(*Stock)) error {
	for part := range slices.Chunk(skus, shardrpc.MaxSKUsPerBucketsRequest) {
		reports := make([]allocator.BucketReport, len(part))
		skuAt := func(i int) allocator.SKU { return part[i] }
		err := r.queryAnchors(ctx, len(part), skuAt, func(ctx context.Context, group anchorGroup) error {
			return r.readAnchorGroup(ctx, group, reports)
		})
		if err != nil {
			return err
		}
		for i := range reports {
			if reports[i].HasBucket {
				visit(&Stock{Anchor: &reports[i]})
			}
		}
	}
	return nil
}

// AsSKUs converts names to the ledger's type.
func AsSKUs(skus []string) []allocator.SKU {
	names := make([]allocator.SKU, len(skus))
	for i, sku := range skus {
		names[i] = allocator.SKU(sku)
	}
	return names
}

// PlanItem is the change of one SKU.
type PlanItem struct {
	Before *plan.State // Before is nil for a new SKU.
	Change *plan.Change
}

// planFacts returns the facts for a plan at the given time, without the components.
func (r *core) planFacts(now api.Time) plan.Facts {
	return plan.Facts{Now: now, TrialRule: r.trialRule}
}

// PlanChanges returns the plan of each item at the given time. It reads the stock of a SKU if an objection depends on it, and
// the components of a bundle that opens. The objections that span SKUs come from CheckGroupSpellings.
func (r *Router) PlanChanges(ctx context.Context, items []PlanItem, now api.Time) ([]plan.Plan, error) {
	plans := make([]plan.Plan, len(items))
	var incomplete []*plan.Plan
	for i, item := range items {
		plans[i] = plan.For(item.Before, item.Change, r.planFacts(now))
		if p := &plans[i]; p.NeedsStock || p.WantsComponents {
			incomplete = append(incomplete, p)
		}
	}
	return plans, r.completePlans(ctx, incomplete, now)
}

// PlanObjections is PlanChanges for one SKU whose notes the caller does not need.
func (r *Router) PlanObjections(ctx context.Context, item PlanItem, now api.Time) (*plan.Plan, error) {
	p := new(plan.For(item.Before, item.Change, r.planFacts(now)))
	if !p.NeedsStock && !p.NeedsComponents {
		return p, nil
	}
	return p, r.completePlans(ctx, []*plan.Plan{p}, now)
}

// completePlans reads the state that some plans have asked for, and replaces the plans.
func (r *Router) completePlans(ctx context.Context, plans []*plan.Plan, now api.Time) error {
	components := make(map[allocator.SKU]bool)
	for _, p := range plans {
		if p.WantsComponents {
			for _, component := range p.Before.Settings.Components {
				components[allocator.SKU(component.SKU)] = true
			}
		}
	}
	stocks, err := r.readPlannedStocks(ctx, plans)
	if err != nil {
		return err
	}
	facts := r.planFacts(now)
	facts.Components = make(map[string]*plan.State)
	addComponent := func(s *Stock) { facts.Components[string(s.Anchor.SKU)] = r.StateOf(s) }
	err = r.ForEachAnchor(ctx, slices.Sorted(maps.Keys(components)), addComponent)
	if err != nil && slices.ContainsFunc(plans, func(p *plan.Plan) bool { return p.NeedsComponents }) {
		return err
	}
	for _, p := range plans {
		before := *p.Before
		if p.NeedsStock {
			before.Stock = stocks[before.SKU] // It stays nil if the SKU was deleted, which the command will find out.
		}
		*p = plan.For(&before, p.Change, facts)
	}
	return nil
}

// planWithGroups returns the current plan of a request for one SKU, including the objections about its limit group.
func (r *Router) planWithGroups(ctx context.Context, item PlanItem) (*plan.Plan, error) {
	p, err := r.PlanObjections(ctx, item, api.TimeOf(r.logTime()))
	if err != nil {
		return nil, err
	}
	var groups plan.Groups
	groups.Add(p)
	spellings, err := r.CheckGroupSpellings(ctx, &groups)
	p.Objections = append(p.Objections, spellings...)
	return p, err
}

// PlanError returns the rejection of a plan as a *Rejection, an *Invalid, a *ComponentInUse or a *plan.NoEffectOnBundle, or else
// its objections as an *Objected. It returns nil if the plan has neither.
func PlanError(p *plan.Plan) error {
	switch rejection := p.Rejection; {
	case rejection != nil && rejection.Errors != nil:
		return &Invalid{rejection.Errors}
	case rejection != nil && rejection.ContainingBundle != "":
		return &ComponentInUse{SKU: allocator.SKU(p.Change.SKU), Bundle: allocator.SKU(rejection.ContainingBundle)}
	case rejection != nil && rejection.NoEffect != nil:
		return rejection.NoEffect
	case rejection != nil:
		return &Rejection{
			Code:      rejection.Code,
			SKU:       allocator.SKU(p.Change.SKU),
			Requested: allocator.Quantity(rejection.Requested),
			Available: allocator.Quantity(rejection.Available),
			Limit:     allocator.Quantity(rejection.Limit),

			IsForSafetyStock: rejection.IsForSafetyStock,
		}
	case len(p.Objections) > 0:
		return &Objected{p.Objections}
	}
	return nil
}
