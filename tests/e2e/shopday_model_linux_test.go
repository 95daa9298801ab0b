package e2e

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"stockade/router/api"
)

// This file contains the model of a shop for TestShopDay. It records the stock movements and inventory counts of
// each SKU, and the state of each order. All stock levels that the API reports follow from these records.

// modelSKU is the model of one SKU.
type modelSKU struct {
	sku       string
	movements []stockMovement
	lastCount int64 // the result of the last inventory count
	// Only movements after countedAt change the counted level. If it is zero, lastCount is a correction to the sum
	// of all movements.
	countedAt      time.Time
	safetyStock    int64
	maxPerBuyer    int64
	inLimitGroup   bool // whether the SKU is in the shop's limit group
	paused         bool
	untracked      bool
	datedCounts    bool           // whether counts use counted_at instead of booked
	countOperation *shopOperation // the last inventory count
}

// stockMovement is a change of the on-hand level. Outgoing units are negative.
type stockMovement struct {
	at    time.Time
	units int64
}

func (g *modelSKU) booked() (n int64) {
	for _, m := range g.movements {
		n += m.units
	}
	return n
}

// onHand returns the on-hand level according to the reported movements. It is negative if more units were shipped
// than counted.
func (g *modelSKU) onHand() int64 {
	n := g.lastCount
	for _, m := range g.movements {
		if m.at.After(g.countedAt) {
			n += m.units
		}
	}
	return n
}

// modelOrder is the model of one order, from its reserve request to its returns.
type modelOrder struct {
	key                 string
	originalBuyer       string // the buyer in the reserve request, or empty for a guest
	cart                []api.Line
	ttlSeconds          int64
	id                  string
	buyer               string     // the current buyer
	status              api.Status // empty if the order was rejected or purged
	endedDay            int
	revision            int64 // 1 plus the number of changes
	lines               map[string]*orderLine
	confirmedLines      []api.Line
	partlyConfirmed     bool // whether the confirmation omitted some units
	lateConfirmRejected bool // whether a late confirmation was rejected, which is final
	extended            bool // whether the TTL was extended to several days
	exchanged           bool
	hasCanceledShipment bool
	shippedByTime       bool // whether a shipment with sold_before covered some lines
}

// orderLine is one SKU of an order.
type orderLine struct {
	units     int64 // reserved, or sold and not returned
	withBuyer int64 // the part of units that has been shipped
	shipped   int64 // cumulative, without canceled shipments
	returned  int64 // cumulative
	sentBack  int64 // the part of returned that had shipped
	soldDay   int   // the day of the sale, of the last exchange that added units, or of the last canceled shipment
	// shippedByTime is true if a shipment with sold_before covered the line. Later shipments of the line have no
	// effect.
	shippedByTime bool
}

func (o *modelOrder) isConfirmed() bool { return o.status == api.StatusConfirmed }

// unitsOf returns how many units of a SKU the order has reserved or bought.
func (o *modelOrder) unitsOf(sku string) int64 {
	if l := o.lines[sku]; l != nil && (o.isConfirmed() || o.status == api.StatusReserved) {
		return l.units
	}
	return 0
}

// totalUnits returns the reserved or sold units of all lines.
func (o *modelOrder) totalUnits() (n int64) {
	for sku := range o.lines {
		n += o.unitsOf(sku)
	}
	return n
}

// reserve marks the order as reserved, with exactly the given lines.
func (o *modelOrder) reserve(lines []api.Line) {
	o.status, o.lines = api.StatusReserved, map[string]*orderLine{}
	for _, l := range lines {
		o.lines[l.SKU] = &orderLine{units: l.Quantity}
	}
}

// linesBy returns the order's lines with the quantities that a function selects, sorted by SKU. It omits lines with
// the quantity 0.
func (o *modelOrder) linesBy(quantity func(*orderLine) int64) (lines []api.Line) {
	for _, sku := range slices.Sorted(maps.Keys(o.lines)) {
		if n := quantity(o.lines[sku]); n > 0 {
			lines = append(lines, api.Line{SKU: sku, Quantity: n})
		}
	}
	return lines
}

// unitsWithBuyer returns the units that have been shipped and not returned.
func (o *modelOrder) unitsWithBuyer() []api.Line {
	return o.linesBy(func(l *orderLine) int64 { return l.withBuyer })
}

// hasShipment reports whether any unit has shipped, even if the buyer has sent it back.
func (o *modelOrder) hasShipment() bool {
	return len(o.linesBy(func(l *orderLine) int64 { return l.withBuyer + l.sentBack })) > 0
}

// awaitsFirstShipment reports whether the order has sold units, none of which has shipped.
func (o *modelOrder) awaitsFirstShipment() bool {
	return o.isConfirmed() && o.totalUnits() > 0 && !o.hasShipment()
}

// shopModel is the expected state of one shop.
type shopModel struct {
	skus   []*modelSKU
	parts  []*modelSKU // sorted by name, and not included in skus
	orders []*modelOrder
}

func (b *shopModel) skuNamed(sku string) *modelSKU {
	byName := func(g *modelSKU, sku string) int { return cmp.Compare(g.sku, sku) }
	if i, isPart := slices.BinarySearchFunc(b.parts, sku, byName); isPart {
		return b.parts[i]
	}
	return b.skus[slices.IndexFunc(b.skus, func(g *modelSKU) bool { return g.sku == sku })]
}

// stockLevels returns the stock levels that the API must report for a SKU.
func (b *shopModel) stockLevels(g *modelSKU) api.Sums {
	s := api.Sums{Booked: g.booked(), OnHand: max(0, g.onHand()), SafetyStock: g.safetyStock}
	for _, o := range b.orders {
		if l := o.lines[g.sku]; o.isConfirmed() && l != nil {
			s.Committed += l.units - l.withBuyer
		} else {
			s.Reserved += o.unitsOf(g.sku)
		}
	}
	if g.untracked {
		s.Available = untrackedAvailable
		return s
	}
	free := g.onHand() - s.Reserved - s.Committed - s.SafetyStock
	s.Available, s.Short = max(0, free), max(0, -free)
	return s
}

// buyerUnits returns how many units of a SKU a buyer has reserved or bought.
func (b *shopModel) buyerUnits(buyer, sku string) (n int64) {
	for _, o := range b.orders {
		if o.buyer == buyer {
			n += o.unitsOf(sku)
		}
	}
	return n
}

// rejectionCode returns the error code for a request that gives an order this buyer and these lines. It returns an
// empty string if the request must succeed.
func (b *shopModel) rejectionCode(o *modelOrder, buyer string, lines []api.Line) string {
	return cmp.Or(b.brokenRules(o, buyer, lines)...)
}

// brokenRules returns the codes of all rules that forbid the lines, in their order of precedence.
func (b *shopModel) brokenRules(o *modelOrder, buyer string, lines []api.Line) (codes []string) {
	for _, rule := range []struct {
		code   string
		broken func(g *modelSKU, more int64) bool
	}{
		{"buyer-required", func(g *modelSKU, more int64) bool { return g.maxPerBuyer > 0 && buyer == "" && more > 0 }},
		{"sku-paused", func(g *modelSKU, more int64) bool { return g.paused && more > 0 }},
		{"buyer-limit-exceeded", func(g *modelSKU, more int64) bool {
			var has int64
			for _, sku := range b.limitGroupOf(g) {
				has += b.buyerUnits(buyer, sku) + quantityOf(lines, sku)
				if buyer == o.buyer {
					has -= o.unitsOf(sku)
				}
			}
			return g.maxPerBuyer > 0 && buyer != "" && (more > 0 || buyer != o.buyer) && has > g.maxPerBuyer
		}},
		{"insufficient-stock", func(g *modelSKU, more int64) bool { return more > 0 && more > b.stockLevels(g).Available }},
	} {
		for _, l := range lines {
			if rule.broken(b.skuNamed(l.SKU), l.Quantity-o.unitsOf(l.SKU)) {
				codes = append(codes, rule.code)
			}
		}
	}
	return codes
}

// confirm records the confirmation of the given lines. Without lines, it confirms the whole order.
func (o *modelOrder) confirm(lines []api.Line, day int) {
	for sku, l := range o.lines {
		l.soldDay = day
		if len(lines) > 0 {
			o.partlyConfirmed = o.partlyConfirmed || quantityOf(lines, sku) < l.units
			l.units = quantityOf(lines, sku)
		}
	}
	o.status = api.StatusConfirmed
	o.endedDay = day
	o.confirmedLines = o.linesBy(func(l *orderLine) int64 { return l.units })
}

// quantityOf returns the quantity of a SKU in lines that are sorted by SKU.
func quantityOf(lines []api.Line, sku string) int64 {
	bySKU := func(l api.Line, sku string) int { return cmp.Compare(l.SKU, sku) }
	if i, found := slices.BinarySearchFunc(lines, sku, bySKU); found {
		return lines[i].Quantity
	}
	return 0
}

// applyShipment records the shipment of the given lines, or of all unshipped units if there are no lines. It
// returns the error code if the shipment must be rejected.
func (b *shopModel) applyShipment(o *modelOrder, lines []api.Line, hasKey bool, at time.Time) string {
	unshipped := o.linesBy(func(l *orderLine) int64 { return l.units - l.withBuyer })
	shippable := o.linesBy(func(l *orderLine) int64 {
		return map[bool]int64{true: l.units, false: l.units - l.withBuyer}[l.shippedByTime]
	})
	if o.isConfirmed() && o.totalUnits() == 0 && !o.hasShipment() {
		return "reservation-canceled"
	}
	if code := checkOrderHasUnits(o, shippable, lines); code != "" {
		return code
	}
	if !hasKey && o.hasCanceledShipment && len(unshipped) > 0 {
		return "idempotency-key-required"
	}
	for _, l := range linesOrAll(lines, unshipped) {
		line := o.lines[l.SKU]
		if line.shippedByTime {
			continue
		}
		line.withBuyer, line.shipped = line.withBuyer+l.Quantity, line.shipped+l.Quantity
		b.skuNamed(l.SKU).addMovement(at, -l.Quantity)
	}
	return ""
}

// checkOrderHasUnits returns an error code unless the order is confirmed and held covers the given lines.
func checkOrderHasUnits(o *modelOrder, held, lines []api.Line) string {
	if !o.isConfirmed() {
		return "reservation-not-confirmed"
	}
	for _, l := range lines {
		if l.Quantity > quantityOf(held, l.SKU) {
			return "lines-exceed-reservation"
		}
	}
	return ""
}

func linesOrAll(lines, all []api.Line) []api.Line {
	if len(lines) == 0 {
		return all
	}
	return lines
}

// addMovement records a stock movement. An untracked SKU has none.
func (g *modelSKU) addMovement(at time.Time, units int64) {
	if !g.untracked {
		g.movements = append(g.movements, stockMovement{at, units})
	}
}

// applyCanceledShipment records that the given lines, or all shipped units if there are no lines, are in the warehouse
// again. It returns the error code if the cancellation must be rejected.
func (b *shopModel) applyCanceledShipment(o *modelOrder, lines []api.Line, at time.Time, day int) string {
	shipped := o.unitsWithBuyer()
	if code := checkOrderHasUnits(o, shipped, lines); code != "" {
		return code
	}
	if len(lines) == 0 && o.awaitsFirstShipment() {
		return "lines-exceed-reservation"
	}
	for _, l := range linesOrAll(lines, shipped) {
		line := o.lines[l.SKU]
		line.withBuyer -= l.Quantity
		line.shipped -= l.Quantity
		line.soldDay = day
		line.shippedByTime = false
		o.hasCanceledShipment = true
		b.skuNamed(l.SKU).addMovement(at, l.Quantity)
	}
	return ""
}

// applyReturn records a return of shipped or unshipped units, and of all such units if there are no lines. Units
// that are written off do not become available. It returns the error code if the return must be rejected.
func (b *shopModel) applyReturn(o *modelOrder, lines []api.Line, shipped, writeOff bool, at time.Time) string {
	has := o.linesBy(func(l *orderLine) int64 {
		if shipped {
			return l.withBuyer
		}
		return l.units - l.withBuyer
	})
	if code := checkOrderHasUnits(o, has, lines); code != "" {
		return code
	}
	if shipped && len(lines) == 0 && o.awaitsFirstShipment() {
		return "lines-exceed-reservation"
	}
	isTracked := func(l api.Line) bool { return !b.skuNamed(l.SKU).untracked }
	if !shipped && slices.ContainsFunc(o.unitsWithBuyer(), isTracked) { // Untracked lines are returned only by name.
		has = slices.DeleteFunc(has, func(l api.Line) bool { return !isTracked(l) })
	}
	for _, l := range linesOrAll(lines, has) {
		line := o.lines[l.SKU]
		line.units, line.returned = line.units-l.Quantity, line.returned+l.Quantity
		switch {
		case shipped:
			line.withBuyer -= l.Quantity
			line.sentBack += l.Quantity
			if !writeOff {
				b.skuNamed(cmp.Or(l.RestockSKU, l.SKU)).addMovement(at, l.Quantity)
			}
		case writeOff:
			b.skuNamed(l.SKU).addMovement(at, -l.Quantity)
		}
	}
	return ""
}

// applyShipSoldBefore records the shipment of all units of a SKU that were sold before a day.
func (b *shopModel) applyShipSoldBefore(g *modelSKU, day int, at time.Time) {
	for _, o := range b.orders {
		if l := o.lines[g.sku]; l != nil && o.isConfirmed() && l.soldDay < day {
			g.addMovement(at, l.withBuyer-l.units)
			l.withBuyer = l.units
			l.shippedByTime = true
			o.shippedByTime = true
		}
	}
}

// applyAdjustment records a change of the on-hand level. It returns an error code instead if the change would
// remove units that are not available.
func (b *shopModel) applyAdjustment(g *modelSKU, units int64, at time.Time) string {
	if g.untracked {
		return "sku-untracked"
	}
	if -units > b.stockLevels(g).Available {
		return "below-reserved"
	}
	g.addMovement(at, units)
	return ""
}

// String describes the order for failure messages.
func (o *modelOrder) String() string {
	lines := o.linesBy(func(l *orderLine) int64 { return l.units })
	return fmt.Sprintf("%s %s %s of %s, day %d, %s", o.key, o.id, o.status, o.buyer, o.endedDay, abbreviate(lines))
}
