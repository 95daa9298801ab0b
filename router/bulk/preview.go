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

	rules     policy.Patch
	now       api.Time
	selection []string // It is sorted.
	isCheck   bool     // A selection of one name that does not exist is planned as the PUT that creates the SKU.

	summary      plan.Summary
	shipments    *api.ShipmentReport
	short        shortfalls
	rejected     []rejectedSKU     // Only the dry run of a deletion or a shipment has them.
	opensEarlier bool              // The rules admit the buyers of some SKU earlier than before.
	keptBundles  map[string]string // For each component, a bundle that is not selected. It is nil until a deletion needs it.
	readErr      error             // The error of a read that no objection needed. The notes are then incomplete.
}

// rejectedSKU is a SKU that the change is going to reject.
type rejectedSKU struct {
	name string
	err  error
}

// These are the policy fields that the planner's objections and notes depend on.
var (
	scheduleFields = []string{"sale_starts_at", "draw_seconds", "sale_ends_at"}
	openingFields  = append([]string{"require_token"}, scheduleFields...)
	plannedFields  = append([]string{"limit_group", "max_per_buyer"}, openingFields...)
)

// Plan plans the change of the selected SKUs. It returns an error if the rules are invalid, or if an objection depends on a read that
// has failed.
func (p *Preview) Plan(ctx context.Context, skus []string) (err error) {
	if p.rules, err = ParseRules(p.Action.Rules); err != nil {
		return err
	}
	p.now = api.TimeOf(p.Router.LogTime())
	p.summary.IsPreview = p.IsDryRun
	p.short = make(shortfalls)
	if p.needsStates() {
		if err := p.planSKUs(ctx, skus); err != nil {
			return err
		}
	}
	return p.checkExclusions(ctx)
}

func (p *Preview) planSKUs(ctx context.Context, skus []string) error {
	p.selection = skus
	for round := range slices.Chunk(skus, skusPerRound) {
		if err := p.planRound(ctx, round); err != nil {
			p.readErr = err
			return p.errorIfNeeded(err)
		}
	}
	objections, err := p.Router.CheckGroupSpellings(ctx, &p.summary.Groups)
	p.summary.AddObjections(objections)
	if err == nil && (p.IsDryRun || p.readErr == nil) {
		p.summary.Divergence = plan.SummarizeDivergences(p.Router.FindDivergences(ctx, &p.summary.Groups))
	}
	return err
}

// Check is Plan for POST /v1/bulk/check, whose response has no field for an incomplete result. It therefore fails if a read has
// failed, unless the rules let no buyer reserve.
func (p *Preview) Check(ctx context.Context, skus []string) (api.OpeningCheck, error) {
	p.IsDryRun = true
	p.isCheck = true
	err := p.Plan(ctx, skus)
	check := p.summary.OpeningCheck()
	switch {
	case err != nil || p.readErr == nil:
		return check, err
	case p.Action.Rules == "" || p.rules.Sets(openingFields...):
		return check, p.readErr
	}
	check.Divergence = plan.GroupsNotCompared
	return check, nil
}

// isEmergency reports whether the action is a pause, a loss or a shipment, or only ends or postpones sales. Such an action must
// work while a shard is unreachable. A start in the future counts as a postponement until a SKU shows otherwise.
func (p *Preview) isEmergency() bool {
	a := &p.Action
	removesDraw := p.rules.Sets("draw_seconds") && p.rules.Values.DrawSeconds == 0
	postpones := p.rules.Values.SaleStartsAt > p.now && p.setsOnlySchedule() && !removesDraw && !p.opensEarlier
	return a.pauses() || a.Delta < 0 || a.SoldBefore != 0 || p.endsSales() || postpones
}

func (p *Preview) endsSales() bool {
	end := p.rules.Values.SaleEndsAt
	return end != 0 && end <= p.now && p.setsOnlySchedule()
}

func (p *Preview) setsOnlySchedule() bool {
	return !slices.ContainsFunc(p.rules.Names, func(name string) bool { return !slices.Contains(scheduleFields, name) })
}

// needsStates reports whether the planner can find anything that the caller needs.
func (p *Preview) needsStates() bool {
	if p.Action.Rules == "" {
		return !p.Action.pauses()
	}
	return p.rules.Sets(plannedFields...) && (p.IsDryRun || !p.endsSales())
}

// errorIfNeeded returns the error of a read, unless the action can continue without it. The rounds of the change check each SKU
// again, so an emergency action then reaches the SKUs of the other shards.
func (p *Preview) errorIfNeeded(err error) error {
	rules := &p.rules.Values
	for code, isPossible := range map[string]bool{
		api.ObjectionSoldUnits:         p.Action.Delete,
		api.ObjectionInterruptedDraw:   p.Action.resumes(),
		api.ObjectionStartInPast:       plan.IsStartInPast(rules.SaleStartsAt, p.now),
		api.ObjectionOldWaitlist:       rules.SaleStartsAt > p.now || rules.DrawSeconds != 0,
		api.ObjectionSimilarLimitGroup: rules.LimitGroup != "",
		// The dry run of a delivery says that it could not check the counts, so that the console can ask for a time instead.
		api.ObjectionMayBeCounted: p.Action.Delta > 0 && !p.IsDryRun,
	} {
		if isPossible && !p.Allowed.Has(code) && !p.isEmergency() {
			return err
		}
	}
	return nil
}

func (p *Preview) checkExclusions(ctx context.Context) error {
	if p.UnknownExclusions == nil || p.isEmergency() || p.Allowed.Has(api.ObjectionUnknownExclusion) {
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
	stocks, err := p.readStocks(ctx, skus)
	if err != nil {
		return err
	}
	items := make([]router.PlanItem, 0, len(stocks))
	for _, stock := range stocks {
		before := p.Router.StateOf(stock)
		if change, isValid := p.changeOf(before.SKU, &before.Settings); isValid {
			items = append(items, router.PlanItem{Before: before, Change: change})
		}
	}
	if p.isCheck && len(p.selection) == 1 && len(stocks) == 0 && p.Action.Rules != "" {
		if change, isValid := p.changeOf(skus[0], &api.PatchSKURequest{}); isValid {
			items = append(items, router.PlanItem{Change: change})
		}
	}
	if err := p.readShippedUnits(ctx, items); err != nil {
		return err
	}
	plans, err := p.Router.PlanChanges(ctx, items, p.now)
	if err == nil && p.keptBundles == nil && p.dependsOnBundles(plans) {
		err = p.readKeptBundles(ctx)
	}
	if err != nil {
		return err
	}
	for i := range plans {
		p.add(&plans[i])
	}
	return nil
}

// dependsOnBundles reports whether a deletion has findings that would differ if a bundle contained the SKU. Only a dry run
// reports components as rejected, and the rejection of a plan takes precedence.
func (p *Preview) dependsOnBundles(plans []plan.Plan) bool {
	return p.Action.Delete && slices.ContainsFunc(plans, func(planned plan.Plan) bool {
		return planned.DiscardedUnits > 0 || p.IsDryRun && planned.Rejection == nil
	})
}

// readKeptBundles finds the components that a deletion leaves, because an unselected bundle contains them.
func (p *Preview) readKeptBundles(ctx context.Context) error {
	bundles, err := p.Router.ComponentsByBundle(ctx)
	if err != nil {
		return err
	}
	maps.DeleteFunc(bundles, func(bundle string, _ []api.Component) bool {
		_, isSelected := slices.BinarySearch(p.selection, bundle)
		return isSelected
	})
	p.keptBundles = bundleIndex(bundles).bundleByComponent()
	return nil
}

// readStocks reads the SKUs that exist. Most objections need only the anchor shards, so it continues with those if another shard
// is unreachable.
func (p *Preview) readStocks(ctx context.Context, skus []string) ([]*router.Stock, error) {
	var stocks []*router.Stock
	add := func(stock *router.Stock) { stocks = append(stocks, stock) }
	if p.readErr == nil {
		p.readErr = p.read(ctx, p.Router.ForEachStock, skus, add)
		if p.readErr == nil {
			return stocks, nil
		}
	}
	stocks = nil
	err := p.read(ctx, p.Router.ForEachAnchor, skus, add)
	return stocks, err
}

// read calls a reader of the router. An emergency action waits only briefly for it.
func (p *Preview) read(
	ctx context.Context, forEach func(context.Context, []allocator.SKU, func(*router.Stock)) error, skus []string, visit func(*router.Stock),
) error {
	if p.isEmergency() && !p.IsDryRun {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.Router.DefaultTimeout()/4)
		defer cancel()
	}
	return forEach(ctx, router.AsSKUs(skus), visit)
}

// changeOf returns the planner's form of the action for a SKU with the given policy. isValid is false if the rules do not fit
// that policy, so that the change is going to reject the SKU.
func (p *Preview) changeOf(sku string, settings *api.PatchSKURequest) (change *plan.Change, isValid bool) {
	a := &p.Action
	change = &plan.Change{SKU: sku, Paused: a.Paused, Delete: a.Delete, Allowed: p.Allowed}
	switch {
	case a.Rules != "":
		change.Policy = new(*settings)
		return change, applyAndValidate(&p.rules, change.Policy) == nil
	case a.Delta != 0:
		change.Movement = &plan.Movement{Delta: a.Delta, HappenedAt: a.HappenedAt, AllowNegative: a.AllowNegative, IsDelivery: a.Delta > 0}
	case a.SoldBefore != 0:
		change.Shipment = &plan.Shipment{HappenedAt: a.HappenedAt}
	}
	return change, true
}

// readShippedUnits completes the shipments of a dry run with the units that the shards would ship.
func (p *Preview) readShippedUnits(ctx context.Context, items []router.PlanItem) error {
	var shipments []*plan.Shipment
	var names []allocator.SKU
	for _, item := range items {
		if p.showsShipment(item.Change, item.Before) {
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
	if err := p.rejectionOf(planned); err != nil && p.IsDryRun {
		p.rejected = append(p.rejected, rejectedSKU{sku, err})
	}
	if p.keptBundles[sku] != "" { // The SKU stays, so it raises no objection.
		return
	}
	p.summary.Add(planned)
	if planned.Change.Policy != nil && planned.Before != nil && !planned.ClosesOrPostponesSale() {
		p.opensEarlier = true
	}
	if p.showsShipment(planned.Change, planned.Before) {
		p.shipments = plan.WithShipment(p.shipments, planned.StockAfterShipment())
	}
	if p.IsDryRun && p.Action.mayCauseShortfall() {
		p.short.set(sku, planned.After.Shortfall()-planned.Before.Shortfall())
	}
}

// rejectionOf returns the error with which a deletion or a shipment is going to reject a SKU, or nil.
func (p *Preview) rejectionOf(planned *plan.Plan) error {
	switch sku := planned.Change.SKU; {
	case p.Action.Delete && planned.Rejection != nil:
		return notDeletableError(sku, router.PlanError(planned))
	case p.keptBundles[sku] != "":
		return &router.ComponentInUse{SKU: allocator.SKU(sku), Bundle: allocator.SKU(p.keptBundles[sku])}
	case p.Action.SoldBefore != 0 && p.NamesSKUs:
		return checkShipmentOfNamedSKU(sku, planned.Before.Settings.Components, p.selection)
	}
	return nil
}

// Report adds the findings to the result. The change itself reports its shortfalls when it has caused them.
func (p *Preview) Report(ctx context.Context, progress *Progress) {
	p.summary.AddTo(&progress.Result)
	progress.Result.Shipments = p.shipments
	for _, sku := range p.rejected {
		progress.addError(sku.name, sku.err)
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
	}
	return "whether this change admits waiting buyers"
}
