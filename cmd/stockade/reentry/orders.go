package reentry

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"stockade/cmd/stockade/reentry/missing"
	"stockade/router/api"
)

// order is an order of the source, with its state in the restored cluster.
type order struct {
	*missing.Order
	newID string // It is empty while the order is not known to exist. It equals ID if the original is the order.
	// needsCheck is true if the order was confirmed before this run and after the backup, possibly with other lines.
	needsCheck bool
	rejection  *api.Problem
	attempt    string // The action that was rejected.
}

func newOrders(source []missing.Order, earlierIDs []OrderIDs) []*order {
	newIDs := make(map[string]string, len(earlierIDs))
	for _, ids := range earlierIDs {
		newIDs[ids.Old] = ids.New
	}
	orders := make([]*order, len(source))
	for i := range source {
		o := &order{Order: &source[i]}
		if o.StatusInBackup == api.StatusConfirmed {
			o.newID = o.ID
		} else if newID, wasEntered := newIDs[o.ID]; wasEntered {
			o.newID, o.needsCheck = newID, true
		}
		orders[i] = o
	}
	return orders
}

func (o *order) reject(attempt string, rejection *api.Problem) {
	o.attempt, o.rejection = attempt, rejection
}

func (o *order) exists() bool           { return o.newID != "" && o.rejection == nil }
func (o *order) needsReplacement() bool { return o.newID == "" && o.rejection == nil }
func (o *order) lacksUnits() bool {
	return o.newID == "" && o.rejection != nil && o.rejection.Code == codeInsufficientStock
}

// lines returns the order's lines for which units is not zero.
func (o *order) lines(units func(*missing.OrderLine) int64) (lines []api.Line) {
	for i := range o.Lines {
		if quantity := units(&o.Lines[i]); quantity != 0 {
			lines = append(lines, api.Line{SKU: o.Lines[i].SKU, Quantity: quantity})
		}
	}
	return lines
}

func soldUnits(l *missing.OrderLine) int64     { return l.Sold }
func returnedUnits(l *missing.OrderLine) int64 { return l.ReturnedShipped + l.ReturnedUnshipped }

func addSoldUnits(unitsBySKU map[string]int64, o *missing.Order) {
	for _, l := range o.Lines {
		unitsBySKU[l.SKU] += l.Sold
	}
}

func selectOrders(orders []*order, isSelected func(*order) bool) (selected []*order) {
	for _, o := range orders {
		if isSelected(o) {
			selected = append(selected, o)
		}
	}
	return selected
}

// reenterOrders makes each order exist once, with its shipments and returns.
func (r *run) reenterOrders(ctx context.Context) error {
	steps := []func(context.Context) error{r.confirmOriginals, r.cancelOriginals, r.checkEarlierOrders, r.updateExistingOrders, r.replaceOrders}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	for _, o := range r.orders {
		switch {
		case o.rejection != nil:
			line := missing.Listed{
				Origin: o.Origin, Kind: kindOrder, At: o.ConfirmedAt, OrderID: o.ID, Description: fmt.Sprintf("Cannot %s order %s", o.attempt, o.ID),
			}
			for _, l := range o.Lines {
				line.SKUs = append(line.SKUs, l.SKU)
			}
			r.addRejection(line, o.rejection)
		case o.newID == o.ID:
			r.report.OrdersWithOldID++
		default:
			r.report.OrdersWithNewID++
		}
	}
	return nil
}

// confirmOriginals confirms the originals that are unchanged. It leaves those that have expired to cancelOriginals.
func (r *run) confirmOriginals(ctx context.Context) error {
	orders := selectOrders(r.orders, func(o *order) bool { return o.IsUnchanged && o.needsReplacement() })
	actions := make([]api.Action, len(orders))
	for i, o := range orders {
		actions[i] = api.Action{Op: api.ActionConfirm, ID: o.ID, Lines: o.lines(soldUnits)}
	}
	r.progress.Start("Confirming the open reservations", len(orders))
	return actionsRoute.sendAll(ctx, r.cluster, actions, func(i int, result *itemResult) {
		r.progress.Add(1)
		if result.Problem == nil {
			orders[i].newID = orders[i].ID
		}
	})
}

// cancelOriginals frees the units of the originals that need a replacement, and prevents their late confirmation.
func (r *run) cancelOriginals(ctx context.Context) error {
	orders := selectOrders(r.orders, func(o *order) bool { return o.StatusInBackup != "" && o.needsReplacement() })
	actions := make([]api.Action, len(orders))
	for i, o := range orders {
		actions[i] = api.Action{Op: api.ActionCancel, ID: o.ID}
	}
	r.progress.Start("Canceling the outdated reservations", len(orders))
	return actionsRoute.sendAll(ctx, r.cluster, actions, func(i int, result *itemResult) {
		r.progress.Add(1)
		switch o := orders[i]; {
		case result.Problem == nil, result.Problem.Code == codeReservationNotFound:
		case result.Problem.Code == codeReservationConfirmed:
			o.newID, o.needsCheck = o.ID, true
		default:
			o.reject("cancel the outdated reservation of", result.Problem)
		}
	})
}

// checkEarlierOrders rejects the orders that an earlier run or an application has confirmed with other lines.
func (r *run) checkEarlierOrders(ctx context.Context) error {
	orders := selectOrders(r.orders, func(o *order) bool { return o.needsCheck })
	r.progress.Start("Checking the orders of an earlier run", len(orders))
	reads := make([]api.ReadItem, len(orders))
	for i, o := range orders {
		reads[i].ID = o.newID
	}
	return readsRoute.sendAll(ctx, r.cluster, reads, func(i int, result *itemResult) {
		r.progress.Add(1)
		switch o := orders[i]; {
		case result.Problem != nil:
			o.reject("read", result.Problem)
		case !o.hasSameUnitsAs(result.Reservation):
			o.reject("re-enter", &api.Problem{Detail: "It already exists as " + o.newID + ", but with other lines."})
		}
	})
}

func (o *order) hasSameUnitsAs(existing *api.Reservation) bool {
	want, got := make(map[string]int64), make(map[string]int64)
	addSoldUnits(want, o.Order)
	for _, l := range slices.Concat(existing.Lines, existing.Returned) {
		if l.Quantity != 0 {
			got[l.SKU] += l.Quantity
		}
	}
	return maps.Equal(got, want)
}

func (r *run) updateExistingOrders(ctx context.Context) error {
	orders := selectOrders(r.orders, (*order).exists)
	r.progress.Start("Updating the existing orders", len(orders))
	for part := range slices.Chunk(orders, ordersPerPart) {
		if err := r.shipAndReturn(ctx, part); err != nil {
			return err
		}
		r.progress.Add(len(part))
	}
	return nil
}

// movements lists the actions that follow a confirmation, in the order in which they are applied.
var movements = []struct {
	attempt   string
	keySuffix string
	op        api.ActionOp
	from      api.ReturnFrom
	units     func(*missing.OrderLine) int64
	at        func(*order) api.Time
}{
	{
		"return the unshipped units of", "-unshipped", api.ActionReturn, api.FromUnshipped,
		func(l *missing.OrderLine) int64 { return l.ReturnedUnshipped },
		func(*order) api.Time { return 0 }, // These units have not moved.
	},
	{
		"ship", "-ship", api.ActionShip, "",
		func(l *missing.OrderLine) int64 { return l.Shipped },
		func(o *order) api.Time { return o.ShippedAt },
	},
	{
		"return the shipped units of", "-return", api.ActionReturn, api.FromShipped,
		func(l *missing.OrderLine) int64 { return l.ReturnedShipped },
		func(o *order) api.Time { return o.ReturnedAt },
	},
}

// shipAndReturn applies the missing shipments and returns of the orders that exist. It leaves an order at its first
// rejection.
func (r *run) shipAndReturn(ctx context.Context, orders []*order) error {
	for _, m := range movements {
		var moved []*order
		var actions []api.Action
		for _, o := range orders {
			if lines := o.lines(m.units); o.exists() && len(lines) > 0 {
				moved = append(moved, o)
				actions = append(actions, api.Action{
					Op: m.op, ID: o.newID, Lines: lines, From: m.from, HappenedAt: movementTime(m.at(o)), IdempotencyKey: keyPrefix + o.ID + m.keySuffix,
				})
			}
		}
		err := actionsRoute.sendAll(ctx, r.cluster, actions, func(i int, result *itemResult) {
			if result.Problem != nil {
				moved[i].reject(m.attempt, explainKeyReuse(result.Problem))
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}
