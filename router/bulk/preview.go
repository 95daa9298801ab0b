package bulk

import (
	"context"
	"maps"
	"slices"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/router/policy"
)

// Preview passes a bulk change to the planner before any SKU is changed. It serves the dry run, the check and the change itself.
type Preview struct {
	Router  *router.Router
	Action  Action
	Allowed plan.Allowed
	// IsDryRun asks for all notes. The change itself reads only what its objections and its response need.
	IsDryRun bool
	// NamesSKUs says that the request lists its SKUs by name.
	NamesSKUs bool
	// UnknownExclusions returns the excluded names that no SKU has. It may be nil.
	UnknownExclusions func(context.Context) ([]string, error)

	change    plan.Change // The change of every SKU, without the name.
	now       api.Time
	selection []string // It is sorted.
	isCheck   bool     // A selection of one name that does not exist is planned as the PUT that creates the SKU.
	// bundleAfterPause has, for the SKUs of a round, a containing bundle that would stay even if the selection were paused first.
	bundleAfterPause map[string]string

	summary     plan.Summary
	shipments   *api.ShipmentReport
	short       shortfalls
	rejected    []rejectedSKU // Only a dry run has them.
	isEmergency bool          // The change is an emergency action, unless a SKU that has not been planned yet shows otherwise.
	stockErr    error         // The error of a read of all shards. The later rounds read only the anchor shards.
	readErr     error         // The error of a read that has left the rejections or the notes incomplete.
}

// rejectedSKU is a SKU that the change is going to reject.
type rejectedSKU struct {
	api.BulkRejection // It lacks the code and the detail.
	err               error
}

// Plan plans the change of the selected SKUs. It returns an error if the rules are invalid, or if the planner requires a state that
// cannot be read.
func (p *Preview) Plan(ctx context.Context, skus []string) (err error) {
	if p.change, err = p.Action.asChange(); err != nil {
		return err
	}
	p.change.Allowed = p.Allowed
	p.selection = skus
	p.now = api.TimeOf(p.Router.LogTime())
	p.isEmergency = p.change.IsEmergency(p.now)
	p.summary.IsPreview = p.IsDryRun
	p.short = make(shortfalls)
	predictsRejections := p.IsDryRun && !p.isCheck
	if predictsRejections || p.change.Need(p.now) != plan.StateUnneeded {
		if err := p.planSKUs(ctx); err != nil {
			return err
		}
	}
	return p.checkExclusions(ctx)
}

// asChange returns the planner's form of the action, without a SKU.
func (a *Action) asChange() (change plan.Change, err error) {
	change = plan.Change{Paused: a.Paused, Delete: a.Delete}
	switch {
	case a.Rules != "":
		change.Rules = new(policy.Patch)
		*change.Rules, err = ParseRules(a.Rules)
	case a.Delta != 0:
		change.Movement = &plan.Movement{Delta: a.Delta, HappenedAt: a.HappenedAt, AllowNegative: a.AllowNegative, IsDelivery: a.Delta > 0}
	case a.SoldBefore != 0:
		change.Shipment = &plan.Shipment{HappenedAt: a.HappenedAt}
	}
	return change, err
}

func (p *Preview) planSKUs(ctx context.Context) error {
	for round := range slices.Chunk(p.selection, skusPerRound) {
		if err := p.planRound(ctx, round); err != nil {
			p.readErr = err
			if p.isEmergency { // Such an action still reaches the SKUs of the other shards.
				return nil
			}
			return err
		}
	}
	objections, err := p.Router.CheckGroupSpellings(ctx, &p.summary.Groups)
	p.summary.AddObjections(objections)
	if err == nil && (p.stockErr == nil || p.IsDryRun && !p.isEmergency) {
		p.summary.Divergence = plan.SummarizeDivergences(p.Router.FindDivergences(ctx, &p.summary.Groups))
	}
	return err
}

// Check is Plan for POST /v1/bulk/check, whose response has no field for an incomplete result. It therefore fails if its notes are
// incomplete, unless the change is an emergency action.
func (p *Preview) Check(ctx context.Context, skus []string) (api.OpeningCheck, error) {
	p.IsDryRun = true
	p.isCheck = true
	err := p.Plan(ctx, skus)
	if err == nil && !p.isEmergency {
		err = p.readErr
	}
	check := p.summary.OpeningCheck()
	check.Emergency = p.isEmergency
	return check, err
}

func (p *Preview) checkExclusions(ctx context.Context) error {
	if p.UnknownExclusions == nil || p.isEmergency || p.Allowed.Has(api.ObjectionUnknownExclusion) {
		return nil
	}
	unknown, err := p.UnknownExclusions(ctx)
	if len(unknown) > 0 {
		p.summary.AddObjections([]api.Objection{plan.UnknownExclusions(unknown)})
	}
	return err
}

// planRound adds some SKUs to the summary.
func (p *Preview) planRound(ctx context.Context, skus []string) error {
	states, err := p.readStates(ctx, skus)
	if err == nil && p.change.Delete {
		err = p.readContainingBundles(ctx, skus, states)
	}
	if err != nil {
		return err
	}
	items := make([]router.PlanItem, 0, len(skus))
	for _, sku := range skus {
		isCreation := p.isCheck && len(p.selection) == 1 && p.change.Rules != nil
		if states[sku] == nil && !isCreation {
			p.reject(sku, errSKUNotFound)
			continue
		}
		change := p.change
		change.SKU = sku
		items = append(items, router.PlanItem{Before: states[sku], Change: &change})
	}
	if err := p.readShippedUnits(ctx, items); err != nil {
		return err
	}
	plans, err := p.Router.PlanChanges(ctx, items, p.now)
	if err != nil {
		return err
	}
	for i := range plans {
		p.add(&plans[i])
	}
	return nil
}

// readStates reads the SKUs that exist. Most objections need only the anchor shards, so it continues with those if another shard
// is unreachable. The dry run of a change that needs no state reads only those.
func (p *Preview) readStates(ctx context.Context, skus []string) (map[string]*plan.State, error) {
	states := make(map[string]*plan.State, len(skus))
	add := func(stock *router.Stock) { states[string(stock.Anchor.SKU)] = p.Router.StateOf(stock) }
	if p.stockErr == nil && p.change.Need(p.now) != plan.StateUnneeded {
		p.stockErr = p.read(ctx, p.Router.ForEachStock, skus, add)
		if p.stockErr == nil {
			return states, nil
		}
	}
	clear(states)
	return states, p.read(ctx, p.Router.ForEachAnchor, skus, add)
}

// read calls a reader of the router. An emergency action waits only briefly for it.
func (p *Preview) read(
	ctx context.Context, forEach func(context.Context, []allocator.SKU, func(*router.Stock)) error, skus []string, visit func(*router.Stock),
) error {
	if p.isEmergency {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.Router.OptionalReadTimeout())
		defer cancel()
	}
	return forEach(ctx, router.AsSKUs(skus), visit)
}

// readContainingBundles marks the SKUs that a deletion leaves, because a bundle that contains them stays.
func (p *Preview) readContainingBundles(ctx context.Context, skus []string, states map[string]*plan.State) error {
	bundles, err := p.Router.BundlesContaining(ctx, skus)
	if err != nil {
		return err
	}
	selected, err := p.readStates(ctx, slices.DeleteFunc(slices.Sorted(maps.Keys(bundles)), p.isUnselected))
	for name, bundle := range selected {
		if plan.For(bundle, &plan.Change{SKU: name, Delete: true}, plan.Facts{Now: p.now}).Rejection == nil {
			delete(bundles, name)
		}
	}
	bundleByComponent := bundles.ByComponent()
	for sku, state := range states {
		state.ContainingBundle = bundleByComponent[sku]
	}
	for name, bundle := range selected {
		if bundle.IsDeletableOncePaused() {
			delete(bundles, name)
		}
	}
	p.bundleAfterPause = bundles.ByComponent()
	return err
}

func (p *Preview) isUnselected(sku string) bool {
	_, isSelected := slices.BinarySearch(p.selection, sku)
	return !isSelected
}

// readShippedUnits completes the shipments of a dry run with the units that the shards would ship.
func (p *Preview) readShippedUnits(ctx context.Context, items []router.PlanItem) error {
	var shipments []*plan.Shipment
	var names []allocator.SKU
	for _, item := range items {
		if p.showsShipment(item.Change, item.Before) {
			item.Change.Shipment = new(*item.Change.Shipment) // The items share the original.
			shipments = append(shipments, item.Change.Shipment)
			names = append(names, allocator.SKU(item.Change.SKU))
		}
	}
	if names == nil {
		return nil
	}
	cutoffs := slices.Repeat([]allocator.Millis{allocator.Millis(p.Action.SoldBefore)}, len(names))
	units, err := p.Router.PreviewShipments(ctx, names, cutoffs)
	if err != nil {
		return err
	}
	for i, shipment := range shipments {
		shipment.Units = units[i]
	}
	return nil
}

// showsShipment reports whether the result describes the stock that a SKU has after its shipment.
func (p *Preview) showsShipment(change *plan.Change, before *plan.State) bool {
	return p.IsDryRun && change.Shipment != nil && before.Stock != nil && before.Stock.Committed > 0 && before.HasOwnStock()
}

func (p *Preview) add(planned *plan.Plan) {
	sku := planned.Change.SKU
	switch {
	case planned.Rejection != nil && p.change.Delete:
		if needsPause := p.rejectDeletion(planned); !needsPause {
			return // The SKU stays even if the user pauses the selection first, so the summary omits its sold units.
		}
	case planned.Rejection != nil:
		p.reject(sku, router.PlanError(planned))
	case p.change.Shipment != nil && p.NamesSKUs:
		p.reject(sku, checkShipmentOfNamedSKU(sku, planned.Before.Settings.Components, p.selection))
	}
	p.summary.Add(planned)
	p.isEmergency = p.isEmergency && (planned.IsEmergency || planned.Rejection != nil)
	if planned.WantsStock {
		p.readErr = p.stockErr
	}
	if p.showsShipment(planned.Change, planned.Before) {
		p.shipments = plan.WithShipment(p.shipments, planned.StockAfterShipment())
	}
	if p.IsDryRun && p.Action.mayCauseShortfall() {
		p.short.set(sku, planned.After.BuyersShortfall()-planned.Before.BuyersShortfall())
	}
}

// reject records the error of a SKU for a dry run, unless the error is nil. The change itself finds its rejections in its rounds.
func (p *Preview) reject(sku string, err error) {
	if err != nil && p.IsDryRun {
		p.rejected = append(p.rejected, rejectedSKU{api.BulkRejection{SKU: sku}, err})
	}
}

// rejectDeletion is reject for a SKU that a deletion leaves. It reports whether a pause of the selection would be enough.
func (p *Preview) rejectDeletion(planned *plan.Plan) (needsPause bool) {
	if !p.IsDryRun {
		return false
	}
	sku := *planned.Before
	sku.ContainingBundle = p.bundleAfterPause[sku.SKU]
	rejection := api.BulkRejection{
		SKU:            sku.SKU,
		NeedsPause:     sku.IsDeletableOncePaused(),
		UnshippedUnits: sku.Stock.ProtectedSoldUnits(),
	}
	p.rejected = append(p.rejected, rejectedSKU{rejection, explainObstacles(planned.Before, router.PlanError(planned))})
	return rejection.NeedsPause
}

// Report adds the findings to the result. The change itself reports its shortfalls when it has caused them.
func (p *Preview) Report(ctx context.Context, progress *Progress) {
	p.summary.AddTo(&progress.Result)
	progress.Result.Shipments = p.shipments
	for _, sku := range p.rejected {
		progress.addErrorWith(sku.BulkRejection, sku.err)
	}
	p.short.report(ctx, p.Router, progress)
	if p.readErr != nil && p.IsDryRun {
		progress.AddUnchecked(p.uncheckedQuestion())
	}
}

func (p *Preview) uncheckedQuestion() string {
	switch a := &p.Action; {
	case a.mayCauseShortfall():
		return "whether this change leaves a shortfall"
	case a.SoldBefore != 0:
		return "which stock this change leaves"
	case a.Delta != 0:
		return "whether these SKUs were counted recently"
	case a.pauses():
		return "whether all of these SKUs exist"
	case p.change.Rules != nil && p.change.Rules.Sets("safety_stock"):
		return "whether enough units are available for the safety stock"
	}
	return "whether this change admits waiting buyers"
}
