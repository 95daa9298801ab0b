package reentry

import (
	"context"
	"maps"
	"slices"

	"stockade/cmd/stockade/reentry/missing"
	"stockade/router/api"
)

// ordersPerRound limits the requests that are prepared at a time.
const ordersPerRound = 4 * maxConcurrentBatches * maxBatchItems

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
	for _, wave := range slices.Concat([][]*order{fullyReturned}, splitIntoWaves(partlyReturned, slices.Concat(sequenced, kept))) {
		if err := r.enter(ctx, wave); err != nil {
			return err
		}
		// The orders of a wave compete for the units that they return, so each one gets a turn of its own.
		for _, o := range selectOrders(wave, (*order).lacksUnits) {
			if err := r.retryShortages(ctx, []*order{o}); err != nil {
				return err
			}
		}
	}
	if err := r.enterInSequence(ctx, sequenced); err != nil {
		return err
	}
	if err := r.enter(ctx, kept); err != nil {
		return err
	}
	return r.retryShortages(ctx, selectOrders(kept, (*order).lacksUnits))
}

func (o *order) isPartlyReturned() bool {
	return o.lines(returnedUnits) != nil && o.lines(keptUnits) != nil
}

func (r *run) mayBeBackordered(o *order) bool {
	return slices.ContainsFunc(o.Lines, func(l missing.OrderLine) bool { return r.allowsBackorders[l.SKU] })
}

// enterInSequence enters orders one after another, because pre-orders receive their units in the order of their entry.
func (r *run) enterInSequence(ctx context.Context, orders []*order) error {
	for len(orders) > 0 {
		next := orders[:r.countEnteredTogether(orders)]
		orders = orders[len(next):]
		if err := r.enter(ctx, next); err != nil {
			return err
		}
		if err := r.retryShortages(ctx, selectOrders(next, (*order).lacksUnits)); err != nil {
			return err
		}
	}
	return nil
}

// countEnteredTogether returns how many of the first orders keep their sequence in one batch. Several shards apply their parts
// of a batch independently. A batch also ends with a return, whose units the next order may need.
func (r *run) countEnteredTogether(orders []*order) int {
	lines := 0
	for i, o := range orders {
		lines += len(o.Lines)
		if i == 0 {
			continue
		}
		isBatchFull := i == maxBatchItems || lines > maxBatchLines
		followsReturn := orders[i-1].lines(returnedUnits) != nil
		if r.hasSeveralShards || isBatchFull || followsReturn {
			return i
		}
	}
	return len(orders)
}

func keptUnits(l *missing.OrderLine) int64 { return l.Sold - returnedUnits(l) }

// splitIntoWaves groups partly returned orders, so that the orders of one wave can be entered in any order.
//
// Usually the later orders need more units of a SKU than these orders return. All of these orders then fit at once.
// Otherwise, the orders of that SKU keep the sequence of the old cluster, in which each of them did fit.
func splitIntoWaves(partlyReturned, later []*order) (waves [][]*order) {
	spareUnits := make(map[string]int64)
	for _, o := range later {
		addSoldUnits(spareUnits, o.Order)
	}
	for _, o := range partlyReturned {
		for i := range o.Lines {
			spareUnits[o.Lines[i].SKU] -= returnedUnits(&o.Lines[i])
		}
	}
	nextWave := make(map[string]int)
	for _, o := range partlyReturned {
		wave := 0
		for _, l := range o.Lines {
			wave = max(wave, nextWave[l.SKU])
		}
		for _, l := range o.Lines {
			if spareUnits[l.SKU] < 0 {
				nextWave[l.SKU] = wave + 1
			}
		}
		if wave == len(waves) {
			waves = append(waves, nil)
		}
		waves[wave] = append(waves[wave], o)
	}
	return waves
}

// enter makes one attempt for each order, and applies the shipments and returns of those that are accepted.
func (r *run) enter(ctx context.Context, orders []*order) error {
	for part := range slices.Chunk(orders, ordersPerRound) {
		items := make([]api.ReenterOrder, len(part))
		for i, o := range part {
			items[i] = api.ReenterOrder{IdempotencyKey: keyPrefix + o.ID, Lines: o.lines(soldUnits), BuyerID: o.BuyerID, Reference: o.Reference}
			if r.hasSafeReentry {
				items[i].FirstID = o.FirstID
			}
		}
		err := reenterRoute.sendAll(ctx, r.cluster, items, func(i int, result *api.BatchResult) {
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
func (r *run) retryShortages(ctx context.Context, orders []*order) error {
	for len(orders) > 0 {
		unpaid, err := r.selectUnpaid(ctx, orders)
		if err == nil {
			err = r.cancelUnpaid(ctx, unpaid)
		}
		if err == nil {
			err = r.enter(ctx, orders)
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
	for _, sku := range slices.Sorted(maps.Keys(lacking)) {
		if len(r.unpaidLeft[sku]) == 0 {
			continue
		}
		stock, err := readSKU(ctx, r.cluster, sku)
		if err != nil {
			return nil, err
		}
		if stock != nil {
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
