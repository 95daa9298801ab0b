package imports

import (
	"cmp"
	"context"
	"slices"

	"stockade/internal/skuname"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/router/problems"
	"stockade/router/stockfile"
	"stockade/router/warnings"
)

// This file passes each step to package plan, and turns the plans into results. A rejection or an objection rejects one row.

// change returns the planner's form of a step. The previews of its count and its shipment must have run.
func (im *Import) change(row *stockfile.Row, s *step, similarSKUs map[string]string) *plan.Change {
	source := &plan.Row{
		IsCount: im.RecordsInventoryCounts, MayUseSimilarSKU: !im.UsesSimilarSKUs,
		Conflicts: s.conflicts, ConflictsInWords: describeConflicts(s.conflicts),
		EmptiesSchedule: s.emptiesSchedule(row), SetsBackorderLimit: im.setsBackorderLimit(row, s),
	}
	if row.IsAdded() {
		source.Zeros = &im.zeros
	}
	c := &plan.Change{SKU: row.SKU, Row: source, Allowed: im.Allowed}
	if s.put != nil {
		c.Policy = &s.put.PatchSKURequest
	}
	if s.current == nil {
		source.SimilarSKU = similarSKUs[skuname.Fold(row.SKU)]
		source.IsGoneSinceExport = im.UpdatesPolicies && row.Exported != nil && row.Exported.SKU == row.SKU
		c.InitialUnits = s.After // It includes a restock, which no count can precede.
		return c
	}
	if units := s.shippedUnits(); units > 0 {
		c.Shipment = &plan.Shipment{Units: units}
	}
	if s.count != nil {
		c.Count = &plan.Count{OnHand: s.After}
	}
	if s.restock != nil {
		c.Movement = new(im.deliveryOf(row))
		c.Movement.Delta = s.restock.Quantity
	}
	return c
}

// planSteps completes the steps that are valid so far. similarSKUs is the result of compareWithCatalog.
func (im *Import) planSteps(ctx context.Context, similarSKUs map[string]string) error {
	var rows []int
	for i := range im.steps {
		if im.steps[i].err == nil {
			rows = append(rows, i)
		}
	}
	var groups plan.Groups
	for part := range slices.Chunk(rows, maxParallelSKUs) {
		items := make([]router.PlanItem, len(part))
		for n, i := range part {
			s := &im.steps[i]
			items[n].Change = im.change(im.File.Rows[i], s, similarSKUs)
			if s.current != nil {
				items[n].Before = s.current.State
			}
		}
		var plans []plan.Plan
		err := router.Retry(ctx, func() (err error) {
			plans, err = im.Router.PlanChanges(ctx, items, im.plannedAt)
			return err
		})
		if err != nil {
			return err
		}
		for n, i := range part {
			s := &im.steps[i]
			s.err = im.checkPlan(im.File.Rows[i], s, &plans[n])
			if s.err == nil {
				groups.Add(&plans[n])
			}
		}
	}
	im.checkLimitGroups(ctx, &groups)
	return nil
}

// checkPlan sets the planned result of a step, and returns the error that rejects its row. Objections come last, because
// overriding one must not lead to another error.
func (im *Import) checkPlan(row *stockfile.Row, s *step, p *plan.Plan) error {
	if p.Rejection != nil {
		return router.PlanError(p)
	}
	im.describePlan(row, s, p)
	return cmp.Or(im.checkIgnoredPolicy(s, row), im.checkPlannedRow(row, &s.ImportResult), router.PlanError(p))
}

// describePlan sets the planned result of a step.
func (im *Import) describePlan(row *stockfile.Row, s *step, p *plan.Plan) {
	// An import that updates only policies reports no shortfall, because it cannot cause one.
	if s.current == nil || im.RecordsInventoryCounts || im.RestockReference != "" {
		s.Shortfall = p.After.BuyersShortfall()
	}
	s.WaitlistEntries = p.WaitlistGettingUnits
	s.OldWaitlistEntries = p.WaitlistAheadOfStart
	s.SideEffects = p.SideEffects()
	isExported := row.ExportedAt != "" || row.ExportedOnHand != nil // An export has the starts of sales that have really opened.
	if p.Opening != plan.AdmitsNobody && (s.current != nil || !isExported) {
		var summary plan.Summary
		summary.Add(p)
		check := summary.OpeningCheck()
		check.OldWaitlist, check.OldWaitlistSKUs, check.SideEffects = "", nil, nil // The row has its own fields for these.
		s.Opening = &check
	}
	if s.current == nil {
		return
	}
	if stock := cmp.Or(s.Shipment, s.RecountShipment); stock != nil {
		*stock = p.StockAfterShipment()
	}
	if s.count != nil {
		s.unitsBelowZero = max(0, -s.After)
		s.After = max(0, s.After)
		s.CountDifference = s.explainCount()
	}
	if s.restock != nil {
		s.describeRestock(p, im.timeZone)
	}
}

// checkLimitGroups rejects the rows that would start a second spelling of a limit group. It marks the first row of each other
// group that has further SKUs, or whose SKUs would differ in their limit, start or draw.
func (im *Import) checkLimitGroups(ctx context.Context, groups *plan.Groups) {
	var objections []api.Objection
	err := router.Retry(ctx, func() (err error) {
		objections, err = im.Router.CheckGroupSpellings(ctx, groups)
		return err
	})
	errBySKU := make(map[string]error)
	if err != nil { // The error must not be transient, because Apply would retry such a row without the check.
		for sku := range groups.Joiners() {
			errBySKU[sku] = errGroupNotChecked
		}
	}
	for _, objection := range objections {
		errBySKU[objection.SKUs[0]] = &router.Objected{Objections: []api.Objection{objection}}
	}
	divergenceBySKU := make(map[string]string)
	for _, divergence := range im.Router.FindDivergences(ctx, groups) {
		divergenceBySKU[divergence.SKU] = divergence.Warning
	}
	sharedBySKU := make(map[string]*api.SideEffects)
	for _, group := range groups.Shared {
		sharedBySKU[group.SKU] = group.SideEffects()
	}
	for i, row := range im.File.Rows {
		if s := &im.steps[i]; s.err == nil {
			s.SideEffects = plan.MergeSideEffects(s.SideEffects, sharedBySKU[row.SKU])
			s.err = errBySKU[row.SKU]
			s.Divergence = divergenceBySKU[row.SKU]
		}
	}
}

var errGroupNotChecked = &problems.Error{
	Code:   problems.ShardUnavailable,
	Detail: "the row's limit group could not be compared with the other groups, because part of the cluster did not respond. Import the file again",
}

// summarizeNotes adds one warning for all rows that have the same kind of note. It uses only the rows' results, because the
// command line also summarizes the results of its batches.
func (im *Import) summarizeNotes(s *api.ImportSummary, resultOf ResultFunc) {
	var opened, withOldWaitlist []string
	var openedUnits, oldEntries, servedEntries int64
	var firstOpening string
	var divergences []plan.Divergence
	for i, row := range im.File.Rows {
		result := resultOf(i)
		if check := result.Opening; check != nil {
			opened = append(opened, row.SKU)
			openedUnits += check.Units
			firstOpening = cmp.Or(firstOpening, check.Warning)
		}
		if result.Divergence != "" {
			divergences = append(divergences, plan.Divergence{SKU: row.SKU, Warning: result.Divergence})
		}
		if result.OldWaitlistEntries > 0 {
			withOldWaitlist = append(withOldWaitlist, row.SKU)
			oldEntries += result.OldWaitlistEntries
		}
		servedEntries += result.WaitlistEntries
		s.SideEffects = plan.MergeSideEffects(s.SideEffects, result.SideEffects)
	}
	if len(opened) > 1 {
		firstOpening = "The import admits waiting buyers to " + plan.DescribeUnits(openedUnits, opened) + ". For example: " + firstOpening
	}
	var served string
	if servedEntries > 0 {
		served = "The added units go to SKUs that have a waitlist. " + warnings.WaitlistServedFirst(servedEntries)
	}
	all := slices.Concat([]api.ImportWarning{
		{Code: api.ImportWarningAdmitsWaitingBuyers, Detail: firstOpening},
		{Code: api.ImportWarningLimitGroupDiverges, Detail: plan.SummarizeDivergences(divergences)},
	}, s.Warnings, []api.ImportWarning{
		{Code: api.ImportWarningOldWaitlist, Detail: plan.DescribeWaitlistsAheadOfStart(oldEntries, withOldWaitlist)},
		{Code: api.ImportWarningWaitlistServedFirst, Detail: served},
	})
	s.Warnings = slices.DeleteFunc(all, func(warning api.ImportWarning) bool { return warning.Detail == "" })
}
