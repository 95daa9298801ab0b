package imports

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/problems"
	"stockade/router/plan"
	"stockade/router/stockfile"
	"stockade/router/warnings"
)

// These are the warnings for the time of a restock.
var (
	recentCountWarning = &api.ImportWarning{
		Code: api.ImportWarningRecentCount,
		Detail: "A count from the last 24 hours may already include these units. If the delivery arrived before that count, " +
			"give the time of the delivery, or its units are added a second time. If the import has already run, undo it first.",
		Hint: api.NewHint("happened_at", "TIME"),
	}
	untimedCountWarning = &api.ImportWarning{
		Code: api.ImportWarningUntimedCount,
		Detail: "The last count had no time, so Stockade cannot know whether it has already included these units, and adds them. " +
			"If the delivery arrived before that count, count again after the import.",
	}
	repeatedDatedRestockWarning = &api.ImportWarning{
		Code: api.ImportWarningQuantityNotApplied,
		Detail: "This delivery was already recorded under its reference, and keeps the time that it had then. " +
			"If that time was wrong, undo the earlier import, and import the file again with a new reference.",
	}
)

// planRestock adds a restock of the row's quantity to its step. current is nil for a new SKU. A new SKU is created
// without stock and then restocked, so that a repeated import recognizes the restock for it too.
func (im *Import) planRestock(s *step, row *stockfile.Row, current *currentSKU) error {
	switch {
	case ignoresStock(row, current):
		return nil
	case row.InitialOrRestockUnits == nil:
		return &router.Invalid{Errors: []api.FieldError{row.MissingQuantityError()}}
	case *row.InitialOrRestockUnits < 0 || *row.InitialOrRestockUnits > int64(allocator.MaxQuantity):
		problem := api.FieldAtf("/on_hand", "is %d, but a restock quantity must be 0 to %d", *row.InitialOrRestockUnits, allocator.MaxQuantity)
		return &router.Invalid{Errors: row.AddColumnNames([]api.FieldError{problem})}
	case *row.InitialOrRestockUnits == 0:
		return nil
	case current != nil && !api.IsTracked(current.policy.Tracked):
		return &router.Rejection{Code: allocator.CodeSKUUntracked, SKU: allocator.SKU(row.SKU)}
	case current == nil && s.put.SafetyStock > 0:
		return &router.Invalid{Errors: row.AddColumnNames([]api.FieldError{api.FieldAt("/safety_stock", "cannot be set by a restock that creates the SKU: leave it empty, and set it after the import")})}
	case current == nil:
		*s.put.OnHand = 0
	case len(current.policy.Components) > 0:
		return &router.Rejection{Code: allocator.CodeSKUHasComponents, SKU: allocator.SKU(row.SKU)}
	}
	happenedAt := cmp.Or(row.HappenedAt, im.DefaultHappenedAt)
	if errs := im.validateTime(router.ValidateMovementTime, "/happened_at", happenedAt); errs != nil {
		return &router.Invalid{Errors: row.AddColumnNames(errs)}
	}
	s.restock = &api.RestockRequest{Quantity: *row.InitialOrRestockUnits, Reference: im.RestockReference, HappenedAt: happenedAt}
	return nil
}

// checkRepeatedRestocks finds the SKUs that were already restocked under the import's reference. It drops such a
// restock if the quantity is the same, and rejects the row otherwise.
func (im *Import) checkRepeatedRestocks(ctx context.Context) error {
	var lines []allocator.Line
	var steps []*step
	var rows []*stockfile.Row
	for i := range im.steps {
		if s := &im.steps[i]; s.err == nil && s.restock != nil {
			sku := allocator.SKU(im.File.Rows[i].SKU)
			lines = append(lines, allocator.Line{SKU: sku, Quantity: allocator.Quantity(s.restock.Quantity)})
			steps = append(steps, s)
			rows = append(rows, im.File.Rows[i])
		}
	}
	if lines == nil {
		return nil
	}
	deliveries, err := im.Router.FindDeliveries(ctx, im.RestockReference, lines)
	for i := 0; i < len(steps) && err == nil; i++ {
		steps[i].delivery = deliveries[i].Delivery
		switch s := steps[i]; {
		case deliveries[i].SameQuantity:
			if s.restock.HappenedAt != 0 {
				s.Warning = repeatedDatedRestockWarning
			}
			s.restock = nil
			s.repeatsDelivery = true
		case deliveries[i].Restocked:
			s.err = &problems.Error{Code: allocator.CodeKeyReused.String(), Detail: fmt.Sprintf("SKU %s was already restocked under the reference %q with a quantity other than %d. "+
				"If this is another delivery, use a new reference. To correct the earlier one, undo its import and import this file again", lines[i].SKU, im.RestockReference, lines[i].Quantity)}
		case s.Outcome != api.ImportCreated:
			s.err = checkArrivalDay(rows[i], s.current)
		}
	}
	return err
}

// checkArrivalDay returns an error if a row has only a date, and the SKU's last count was on that day. Nothing then says
// whether the count includes the delivery.
func checkArrivalDay(row *stockfile.Row, current *currentSKU) error {
	countedAt, zone := api.Time(current.counts.TimedAt), row.ArrivalDay.Location()
	if row.ArrivalDay.IsZero() || countedAt.Time().In(zone).Format(time.DateOnly) != row.ArrivalDay.Format(time.DateOnly) {
		return nil
	}
	problem := api.FieldAtf("/happened_at", "has only a date, but the SKU was counted on that day, at %s: "+
		"add the time of day, so that Stockade knows whether the count includes the delivery", warnings.FormatTime(countedAt, zone))
	return &router.Invalid{Errors: row.AddColumnNames([]api.FieldError{problem})}
}

// describeRestock sets the planned result of a step that restocks an existing SKU. Its warning has times in zone.
func (s *step) describeRestock(p *plan.Plan, zone *time.Location) {
	s.Outcome = api.ImportChanged
	s.After = max(0, p.After.Stock.OnHand)
	switch {
	case p.Count.IncludesMovement:
		s.Warning = &api.ImportWarning{Code: api.ImportWarningIncludedInCount, Detail: p.IncludedInCountWarning(zone)}
	case p.Count.MayBeUntimed:
		s.Warning = untimedCountWarning
	}
	if s.restock.HappenedAt == 0 {
		s.LastCountedAt = p.Count.CountedAt
	}
	if p.Count.IsRecent {
		s.RecentCountAt = p.Count.CountedAt
	}
}
