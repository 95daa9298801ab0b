package reentry

import (
	"context"
	"maps"
	"slices"

	"stockade/cmd/stockade/reentry/missing"
	"stockade/router/api"
)

// An order takes all of its units before it returns some of them, and a later order may need the returned units. Such orders
// are entered in rounds. A round has the orders that fit into the current stock together, and ends with their returns. The orders
// of each SKU stay in the sequence of the old cluster, in which each of them did fit.
//
// A pre-order that needs the units of an unpaid reservation also ends its round, so that no later one takes its place in the queue.

func everySKU(string) bool { return true }

// enterInRounds enters orders that may need each other's returned units. isTight selects the SKUs for which that is possible.
func (r *run) enterInRounds(ctx context.Context, route orderRoute, orders []*order, isTight func(sku string) bool) error {
	for len(orders) > 0 {
		skus := make(map[string]skuInRound)
		if route.isSerial {
			r.markUnpaidSKUs(skus, orders)
		}
		stocks, err := readSKUs(ctx, r.cluster, slices.AppendSeq(contestedSKUs(orders, isTight), maps.Keys(skus)))
		if err != nil {
			return err
		}
		var round []*order
		round, orders = r.nextRound(orders, skus, stocks, isTight)
		if err := r.enter(ctx, route, round); err != nil {
			return err
		}
		if err := r.retryShortages(ctx, route, selectOrders(round, (*order).lacksUnits)); err != nil {
			return err
		}
	}
	return nil
}

// contestedSKUs returns the tight SKUs that one of the orders returns and another one takes.
func contestedSKUs(orders []*order, isTight func(sku string) bool) []string {
	numOrders, isReturned := make(map[string]int), make(map[string]bool)
	for _, o := range orders {
		for i, l := range o.Lines {
			numOrders[l.SKU]++
			if returnedUnits(&o.Lines[i]) > 0 {
				isReturned[l.SKU] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(isReturned)), func(sku string) bool { return numOrders[sku] < 2 || !isTight(sku) })
}

// markUnpaidSKUs adds those SKUs of the orders to a round whose unpaid reservations may be canceled.
func (r *run) markUnpaidSKUs(skus map[string]skuInRound, orders []*order) {
	for _, o := range orders {
		for _, l := range o.Lines {
			if len(r.unpaidLeft[l.SKU]) > 0 {
				skus[l.SKU] = skuInRound{mayFreeUnits: true}
			}
		}
	}
}

// skuInRound is what the orders of a round do to one SKU.
type skuInRound struct {
	soldUnits    int64
	mayFreeUnits bool // The round can end with a return or a cancellation.
	isClosed     bool // An order of the SKU waits for a later round, so the orders after it must wait too.
}

// nextRound selects the orders of the next round. stocks has the contested SKUs, and those in skus. Orders that cannot
// get their units are in neither result.
func (r *run) nextRound(
	orders []*order, skus map[string]skuInRound, stocks map[string]*api.SKU, isTight func(sku string) bool,
) (round, later []*order) {
	for _, o := range orders {
		if o.lacksUnits() && r.hasExhaustedSKU(o, stocks) {
			continue
		}
		mustWait := slices.ContainsFunc(o.Lines, func(l missing.OrderLine) bool { return !skus[l.SKU].admits(&l, stocks[l.SKU]) })
		if mustWait {
			later = append(later, o)
		} else {
			round = append(round, o)
		}
		for i, l := range o.Lines {
			if s := skus[l.SKU]; isTight(l.SKU) {
				skus[l.SKU] = skuInRound{
					soldUnits: s.soldUnits + l.Sold, mayFreeUnits: s.mayFreeUnits || returnedUnits(&o.Lines[i]) > 0, isClosed: mustWait,
				}
			}
		}
	}
	return round, later
}

// admits reports whether a line can join the round. stock is nil unless the SKU is contested.
func (s skuInRound) admits(l *missing.OrderLine, stock *api.SKU) bool {
	if s.isClosed {
		return false
	}
	if stock == nil || s.soldUnits == 0 || !s.mayFreeUnits && returnedUnits(l) == 0 {
		return true
	}
	units := stock.Available
	if l.Shipped > 0 && stock.BackorderLimit > 0 { // Backordered units cannot ship.
		units = min(units, stock.OnHand-stock.Reserved-stock.Committed-stock.SafetyStock)
	}
	return s.soldUnits+l.Sold <= units
}

// hasExhaustedSKU reports whether an order lacks units that neither a return nor a cancellation can provide.
func (r *run) hasExhaustedSKU(o *order, stocks map[string]*api.SKU) bool {
	return slices.ContainsFunc(o.Lines, func(l missing.OrderLine) bool {
		stock := stocks[l.SKU]
		return stock != nil && l.Sold > stock.Available+stock.InTransit && len(r.unpaidLeft[l.SKU]) == 0
	})
}

// tightSKUs selects the SKUs of which partly returned orders return more units than the later orders need. For all other SKUs,
// the partly returned orders fit at once.
func tightSKUs(partlyReturned, later []*order) func(sku string) bool {
	spareUnits := make(map[string]int64)
	for _, o := range later {
		addSoldUnits(spareUnits, o.Order)
	}
	for _, o := range partlyReturned {
		for i := range o.Lines {
			spareUnits[o.Lines[i].SKU] -= returnedUnits(&o.Lines[i])
		}
	}
	return func(sku string) bool { return spareUnits[sku] < 0 }
}
