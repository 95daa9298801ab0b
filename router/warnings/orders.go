package warnings

import (
	"fmt"

	"stockade/allocator"
	"stockade/internal/wording"
	"stockade/router/api"
)

// OrderAction is the part of an action on a reservation that its warning depends on. The zero value never warns.
type OrderAction struct {
	Op           api.ActionOp
	From         api.ReturnFrom
	IsWholeOrder bool // The action has no lines.
}

// OrderActionOf returns the OrderAction of an action.
func OrderActionOf(a *api.Action) OrderAction {
	return OrderAction{Op: a.Op, From: a.From, IsWholeOrder: len(a.Lines) == 0}
}

// Warning returns the warning for the action, given the reservation in its result. The result does not say how many units
// have moved, so the warning describes only the state that the action has left. A replay therefore warns like its original.
func (a OrderAction) Warning(order *allocator.Reservation) string {
	if a.Op != api.ActionReturn || !a.IsWholeOrder { // The ledger rejects lines that it cannot apply.
		return ""
	}
	return unitsStaySold(a.From, order)
}

// unitsStaySold returns the warning for the return of a whole order that has taken only one kind of units.
func unitsStaySold(from api.ReturnFrom, order *allocator.Reservation) string {
	var units int64
	for _, line := range order.Lines {
		units += int64(line.Quantity)
	}
	if units == 0 || from == "" {
		return ""
	}
	subject := fmt.Sprintf("The order still has %s", wording.Count(units, "sold unit"))
	if from == api.FromShipped {
		return subject + ", because this return takes only units whose shipment is recorded. " +
			"If the buyer has sent the rest back, record the shipment, and repeat the return with a new idempotency key. " +
			"If the rest never left, return it as unshipped with a new key."
	}
	warning := subject + ", because this return takes only units that have not shipped. " +
		"When the shipped units come back, return them as shipped with a new idempotency key."
	if len(order.Unshipped) > 0 {
		warning += " Untracked lines, such as a coupon, stay sold with the shipped goods. To return them, list them in lines."
	}
	return warning
}

// HasShippedUnits reports whether any remaining unit of an order is recorded as shipped.
func HasShippedUnits(order *api.Reservation) bool {
	if order.Unshipped == nil {
		return len(order.Shipped) > 0
	}
	return sumUnits(order.Lines) > sumUnits(order.Unshipped)
}

func sumUnits(lines []api.Line) (units int64) {
	for _, line := range lines {
		units += line.Quantity
	}
	return units
}
