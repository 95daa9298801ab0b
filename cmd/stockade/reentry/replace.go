package reentry

import (
	"context"
	"maps"
	"slices"

	"stockade/cmd/stockade/reentry/missing"
	"stockade/router/api"
)

// ordersPerPart limits the requests that are prepared at a time.
const ordersPerPart = 4 * maxConcurrentBatches * maxBatchItems

// replaceOrders enters the orders whose originals are gone.
//
// An order takes all of its units before it returns some of them, and the old cluster may have sold the returned units
// again. The orders with returns therefore come first, while the units of the other orders are still available.
func (r *run) replaceOrders(ctx context.Context) error {
	var fullyReturned, partlyReturned, sequenced, kept []*order
	orders := selectOrders(r.orders, (*order).needsReplacement)
	// Orders with returns can depend on each other's units, so they all join the sequence if one of them must.
	returnsNeedSequence := slices.ContainsFunc(orders, func(o *order) bool { return o.isPartlyReturned() && r.mayBeBackordered(o) })
	for _, o := range orders {
		switch {
		case o.lines(keptUnits) == nil:
			fullyReturned = append(fullyReturned, o)
		case r.mayBeBackordered(o), returnsNeedSequence && o.isPartlyReturned():
			sequenced = append(sequenced, o)
		case o.lines(returnedUnits) == nil:
			kept = append(kept, o)
		default:
			partlyReturned = append(partlyReturned, o)
		}
	}
	r.progress.Start("Entering the missing orders", len(orders))
	if err := r.enter(ctx, reenterRoute, fullyReturned); err != nil {
		return err
	}
	if err := r.enterInRounds(ctx, reenterRoute, selectOrders(fullyReturned, (*order).lacksUnits), everySKU); err != nil {
		return err
	}
	if err := r.enterInRounds(ctx, reenterRoute, partlyReturned, tightSKUs(partlyReturned, slices.Concat(sequenced, kept))); err != nil {
		return err
	}
	// If a SKU has less stock than it had in the old cluster, some more of these orders can fit one after another.
	if err := r.enterInRounds(ctx, reenterRoute, selectOrders(partlyReturned, (*order).lacksUnits), everySKU); err != nil {
		return err
	}
	if err := r.enterInRounds(ctx, r.preorderRoute(), sequenced, everySKU); err != nil {
		return err
	}
	return r.enterInRounds(ctx, reenterRoute, kept, everySKU)
}

func (o *order) isPartlyReturned() bool {
	return o.lines(returnedUnits) != nil && o.lines(keptUnits) != nil
}

func (r *run) mayBeBackordered(o *order) bool {
	return slices.ContainsFunc(o.Lines, func(l missing.OrderLine) bool { return r.allowsBackorders[l.SKU] })
}

// preorderRoute returns a route that enters orders one after another, because pre-orders receive their units in the order of
// their entry. One shard applies a batch in order, but several shards apply their parts independently.
func (r *run) preorderRoute() orderRoute {
	route := reenterRoute
	route.isSerial = true
	route.body = func(orders []api.ReenterOrder) any {
		return api.ReenterRequest{Orders: orders, InSequence: r.hasSeveralShards}
	}
	return route
}

func keptUnits(l *missing.OrderLine) int64 { return l.Sold - returnedUnits(l) }

// enter makes one attempt for each order, and applies the shipments and returns of those that are accepted.
func (r *run) enter(ctx context.Context, route orderRoute, orders []*order) error {
	for part := range slices.Chunk(orders, ordersPerPart) {
		items := make([]api.ReenterOrder, len(part))
		for i, o := range part {
			items[i] = api.ReenterOrder{
				IdempotencyKey: keyPrefix + o.ID, Lines: o.lines(soldUnits), BuyerID: o.BuyerID, Reference: o.Reference, FirstID: o.FirstID,
			}
		}
		err := route.sendAll(ctx, r.cluster, items, func(i int, result *itemResult) {
			o := part[i]
			if o.rejection == nil { // A retry does not count again.
				r.progress.Add(1)
			}
			o.reject("enter", result.Problem)
			if result.Problem == nil {
				o.newID = result.Reservation.ID
			}
		})
		if err == nil {
			err = r.shipAndReturn(ctx, part)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// retryShortages enters orders that have lacked units. It cancels unpaid reservations for as long as that can help.
func (r *run) retryShortages(ctx context.Context, route orderRoute, orders []*order) error {
	for len(orders) > 0 {
		unpaid, err := r.selectUnpaid(ctx, orders)
		if err == nil {
			err = r.cancelUnpaid(ctx, unpaid)
		}
		if err == nil {
			err = r.enter(ctx, route, orders)
		}
		if err != nil || len(unpaid) == 0 {
			return err
		}
		// Units can still be missing, because released units cover a shortfall first.
		orders = selectOrders(orders, (*order).lacksUnits)
	}
	return nil
}

// selectUnpaid returns the IDs of unpaid reservations that have the units which the orders lack. It prefers those that have
// ended in the old cluster, and then the newest. It returns each reservation only once in a run.
func (r *run) selectUnpaid(ctx context.Context, orders []*order) (ids []string, err error) {
	lacking := make(map[string]int64)
	for _, o := range orders {
		addSoldUnits(lacking, o.Order)
	}
	skus := slices.DeleteFunc(slices.Sorted(maps.Keys(lacking)), func(sku string) bool { return len(r.unpaidLeft[sku]) == 0 })
	stocks, err := readSKUs(ctx, r.cluster, skus)
	if err != nil {
		return nil, err
	}
	for _, sku := range skus {
		if stock := stocks[sku]; stock != nil {
			lacking[sku] -= stock.Available + stock.InTransit
		}
		for left := r.unpaidLeft[sku]; lacking[sku] > 0 && len(left) > 0; left = r.unpaidLeft[sku] {
			next := left[len(left)-1]
			r.unpaidLeft[sku] = left[:len(left)-1]
			if r.isSelected[next] {
				continue
			}
			r.isSelected[next] = true
			ids = append(ids, r.Unpaid[next].ID)
			for _, l := range r.Unpaid[next].Lines {
				lacking[l.SKU] -= l.Quantity
			}
		}
	}
	return ids, nil
}
