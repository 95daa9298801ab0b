package e2e

// This part of the month test keeps the books. They follow the manual, and take only decisions from the cluster: whether a
// request was accepted, which alternative was chosen, which SKUs a rejection lists, and which waitlist entry got an offer.

import (
	"maps"
	"slices"
	"time"

	"stockade/router/api"
)

// These SKUs have a special role in the month.
const (
	monthBundle       = "kit"
	monthPreorder     = "pre"
	monthWaitlist     = "cam"
	monthDeleted      = "temp"
	monthNeverShipped = "drop"
	monthOutlet       = "outlet"
	monthPostage      = "post"
)

var (
	monthSizes      = []string{"tee-s", "tee-m"}
	monthLocations  = []string{"lamp:ham", "lamp:muc"}
	monthComponents = monthUnits{"bulb": 2, "lamp:muc": 1}
)

// monthUnits contains a number of units by SKU. It has no zeros.
type monthUnits map[string]int64

func monthUnitsOf(lines []api.Line) monthUnits {
	units := monthUnits{}
	for _, line := range lines {
		units.add(monthUnits{line.SKU: line.Quantity}, 1)
	}
	return units
}

func (u monthUnits) add(more monthUnits, factor int64) {
	for sku, n := range more {
		u[sku] += factor * n
		if u[sku] == 0 {
			delete(u, sku)
		}
	}
}

// minus returns the units that exceed the other ones.
func (u monthUnits) minus(other monthUnits) monthUnits {
	rest := monthUnits{}
	for sku, n := range u {
		if n > other[sku] {
			rest[sku] = n - other[sku]
		}
	}
	return rest
}

func (u monthUnits) skus() []string { return slices.Sorted(maps.Keys(u)) }

func (u monthUnits) lines() (lines []api.Line) {
	for _, sku := range u.skus() {
		lines = append(lines, api.Line{SKU: sku, Quantity: u[sku]})
	}
	return lines
}

// monthOrder is a reservation or a waitlist entry.
type monthOrder struct {
	id        string
	status    api.Status
	reserved  monthUnits
	unshipped monthUnits
	withBuyer monthUnits // It omits the units of a SKU that was deleted later.
}

// monthStock is the stock of a tracked SKU. onHand is negative if more units have left than have arrived.
type monthStock struct{ onHand, safetyStock, backorderLimit int64 }

// monthLevels contains the stock levels that the API and the history share.
type monthLevels struct{ OnHand, Available, Reserved, Committed int64 }

// monthDay contains the figures of a day.
type monthDay struct {
	since, until time.Time

	reserved, sold, released, returned, missedDemand monthUnits
	rejectedForStock, rejectedOtherwise              int64
	soldOut                                          map[string]bool
	movements                                        map[string]monthUnits // By their type in stockade_movements.
	closingLevels                                    map[string]monthLevels
}

type monthBooks struct {
	stock      map[string]*monthStock
	orders     []*monthOrder
	days       []*monthDay
	deliveries monthUnits // By reference instead of SKU.
}

func (b *monthBooks) today() *monthDay { return b.days[len(b.days)-1] }

func (b *monthBooks) openDay(since time.Time) {
	b.days = append(b.days, &monthDay{
		since: since, reserved: monthUnits{}, sold: monthUnits{}, released: monthUnits{}, returned: monthUnits{}, missedDemand: monthUnits{},
		soldOut: map[string]bool{}, movements: map[string]monthUnits{}, closingLevels: map[string]monthLevels{},
	})
}

func (b *monthBooks) closeDay(until time.Time) {
	b.today().until = until
	for sku := range b.stock {
		b.today().closingLevels[sku] = b.levels(sku)
	}
}

func (b *monthBooks) trackedSKUs() []string { return slices.Sorted(maps.Keys(b.stock)) }

func (b *monthBooks) levels(sku string) (levels monthLevels) {
	if sku == monthBundle {
		var sets []int64
		for component, quantity := range monthComponents {
			sets = append(sets, b.levels(component).Available/quantity)
		}
		return monthLevels{Available: slices.Min(sets)}
	}
	for _, order := range b.orders {
		levels.Reserved += order.reserved[sku]
		levels.Committed += order.unshipped[sku]
	}
	stock := b.stock[sku]
	levels.OnHand = max(0, stock.onHand)
	levels.Available = max(0, stock.onHand+stock.backorderLimit-stock.safetyStock-levels.Reserved-levels.Committed)
	return levels
}

// move changes the stock on hand by the units multiplied by sign. It ignores untracked SKUs.
func (b *monthBooks) move(kind string, units monthUnits, sign int64) {
	movements := b.today().movements
	if movements[kind] == nil {
		movements[kind] = monthUnits{}
	}
	for sku, n := range units {
		if stock := b.stock[sku]; stock != nil {
			stock.onHand += sign * n
			movements[kind].add(monthUnits{sku: n}, sign)
		}
	}
}

// take books units that an order has just taken from the available ones.
func (b *monthBooks) take(units monthUnits) {
	b.today().reserved.add(units, 1)
	for sku := range units {
		if b.stock[sku] != nil && b.levels(sku).Available == 0 {
			b.today().soldOut[sku] = true
		}
	}
}

// setReserved replaces the reserved units of an order.
func (b *monthBooks) setReserved(order *monthOrder, units monthUnits) {
	before := order.reserved
	order.reserved = units
	b.today().released.add(before.minus(units), 1)
	b.take(units.minus(before))
}

// end books that an order has ended without a sale.
func (b *monthBooks) end(order *monthOrder, status api.Status) {
	order.status = status
	b.setReserved(order, nil)
}

// reject books the rejection of a cart. Each short line counts once as missed demand.
func (b *monthBooks) reject(cart []api.Line, problem *api.Problem) {
	day := b.today()
	if problem.Code != "insufficient-stock" {
		day.rejectedOtherwise++
		return
	}
	day.rejectedForStock++
	short := []string{problem.SKU}
	for _, shortage := range problem.Shortages {
		short = append(short, shortage.SKU)
	}
	for _, line := range cart {
		skus := []string{line.SKU}
		if line.AnyOf != nil {
			skus = *line.AnyOf
		} else if line.SKU == monthBundle {
			skus = monthComponents.skus()
		}
		if i := slices.IndexFunc(short, func(sku string) bool { return slices.Contains(skus, sku) }); i >= 0 {
			day.missedDemand[monthProductOf(short[i])]++
		}
	}
}

// monthProductOf returns the same name for all locations of a product, because the books do not model which location
// comes closest to filling a line.
func monthProductOf(sku string) string {
	if slices.Contains(monthLocations, sku) {
		return "lamp"
	}
	return sku
}
