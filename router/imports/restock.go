package imports

import (
	"context"
	"fmt"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/router/problems"
	"stockade/router/stockfile"
)

var repeatedDatedRestockWarning = &api.ImportWarning{
	Code: api.ImportWarningQuantityNotApplied,
	Detail: "This delivery was already recorded under its reference, and keeps the time that it had then. " +
		"If that time was wrong, undo the earlier import and import this file again, or count the SKUs again.",
}

// parseArrival returns a delivery without units, given valid values of the parameters happened_at and same_day.
func parseArrival(happenedAt, sameDay string, zone *time.Location) plan.Movement {
	arrival := plan.Movement{IsDelivery: true, IsNow: happenedAt == "now", SameDay: plan.SameDay(sameDay)}
	if day, isDate := stockfile.StartOfDay(happenedAt, zone); isDate {
		arrival.Day, arrival.HappenedAt = day, api.TimeOf(day)
	} else {
		arrival.HappenedAt = parseMovementTime(happenedAt)
	}
	return arrival
}

// deliveryOf returns the delivery in a row, without its units. The parameter happened_at dates a row without a time, and
// completes a row that has only the parameter's date, unless same_day answers for that row.
func (im *Import) deliveryOf(row *stockfile.Row) plan.Movement {
	arrival, givenAt := im.DefaultArrival, im.DefaultArrival.HappenedAt
	if arrival.IsNow {
		givenAt = im.plannedAt
	}
	completesDate := arrival.Day.IsZero() && arrival.SameDay == "" && plan.IsOnDay(givenAt, row.ArrivalDay)
	if row.HappenedAt == 0 || completesDate {
		return arrival
	}
	return plan.Movement{IsDelivery: true, HappenedAt: row.HappenedAt, Day: row.ArrivalDay, SameDay: arrival.SameDay}
}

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
	case current != nil && !api.IsTracked(current.Settings.Tracked):
		return &router.Rejection{Code: allocator.CodeSKUUntracked, SKU: allocator.SKU(row.SKU)}
	case current == nil && s.put.SafetyStock > 0:
		return &router.Invalid{Errors: row.AddColumnNames([]api.FieldError{api.FieldAt("/safety_stock", "cannot be set by a restock that creates the SKU: leave it empty, and set it after the import")})}
	case current == nil:
		*s.put.OnHand = 0
	case len(current.Settings.Components) > 0:
		return &router.Rejection{Code: allocator.CodeSKUHasComponents, SKU: allocator.SKU(row.SKU)}
	}
	happenedAt := im.deliveryOf(row).HappenedAt
	if errs := im.validateTime(router.ValidateMovementTime, "/happened_at", happenedAt); errs != nil {
		return &router.Invalid{Errors: row.AddColumnNames(errs)}
	}
	s.restock = &api.RestockRequest{Quantity: *row.InitialOrRestockUnits, Reference: im.RestockReference, HappenedAt: happenedAt}
	return nil
}

// checkRepeatedRestocks finds the SKUs that were already restocked under the import's reference. It drops such a
// restock if the quantity is the same, and rejects the row otherwise.
func (im *Import) checkRepeatedRestocks(ctx context.Context) error {
	var lines []router.DeliveryLine
	var steps []*step
	for i := range im.steps {
		if s := &im.steps[i]; s.err == nil && s.restock != nil {
			lines = append(lines, router.DeliveryLine{SKU: im.File.Rows[i].SKU, Reference: im.RestockReference, Quantity: s.restock.Quantity})
			steps = append(steps, s)
		}
	}
	if lines == nil {
		return nil
	}
	deliveries, err := im.Router.FindDeliveries(ctx, lines)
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
				"If this is another delivery, import only the rejected rows under a new reference. "+
				"To correct the earlier one, undo its import and import this file again", lines[i].SKU, im.RestockReference, lines[i].Quantity)}
		}
	}
	return err
}

// describeRestock sets the time and the planned result of a step that restocks an existing SKU. zone is that of the file.
func (s *step) describeRestock(p *plan.Plan, zone *time.Location) {
	s.Outcome = api.ImportChanged
	s.After = max(0, p.After.Stock.OnHand)
	s.restock.HappenedAt = p.HappenedAt
	if p.HappenedAt == 0 {
		s.LastCountedAt = api.Time(p.Before.Counts.TimedAt)
	}
	if p.IsIncluded {
		s.Warning = &api.ImportWarning{Code: api.ImportWarningIncludedInCount, Detail: p.IncludedInCountWarning(zone)}
	}
}
