package e2e

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"stockade/router/api"
)

// The books of a shop, as its owner would keep them by hand: what came into the house and left it, what was counted, and what
// became of each order. All that the API says of stock follows from these lists.

// modelSKU is a SKU.
type modelSKU struct {
	sku            string
	movements      []stockMovement
	lastCount      int64     // what was counted last, and to it belongs...
	countedAt      time.Time // ...only what happened later; zero: everything, for such a count is a correction
	safetyStock    int64
	maxPerBuyer    int64 // max_per_buyer
	inLimitGroup   bool  // that with the others of its shop that do
	paused         bool
	datedCounts    bool           // it is counted by the clock, and not by what was booked
	countOperation *shopOperation // the last count
}

// stockMovement is units that came in, or left if there are less than none.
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

// onHand is what is on the shelves, as far as the shop was told. It is less than nothing when more has left than was counted.
func (g *modelSKU) onHand() int64 {
	n := g.lastCount
	for _, m := range g.movements {
		if m.at.After(g.countedAt) {
			n += m.units
		}
	}
	return n
}

// modelOrder is a cart, and what became of it.
type modelOrder struct {
	key                 string
	originalBuyer       string // who began it; "": nobody knows
	cart                []api.Line
	ttlSeconds          int64 // its ttl_seconds
	id                  string
	buyer               string     // who has it now
	status              api.Status // "": it was refused, or is forgotten
	endedDay            int        // when it ended
	revision            int64      // changes of the cart, and 1
	lines               map[string]*orderLine
	confirmedLines      []api.Line // that the payment named
	partlyConfirmed     bool       // it held more than that
	lateConfirmRejected bool       // its late payment was refused for good
	extended            bool       // it is held for days
	exchanged           bool       // it was exchanged
	shippedByTime       bool       // some of it has left without a parcel of its own
}

// orderLine is one SKU of an order.
type orderLine struct {
	units         int64 // held, or sold and not returned
	withBuyer     int64 // those of them that are with the buyer
	shipped       int64 // in all
	returned      int64 // in all
	soldDay       int   // on which it was sold, or grew by an exchange
	shippedByTime bool  // it has left with everything, so that a parcel tells nothing new
}

func (o *modelOrder) isConfirmed() bool { return o.status == api.StatusConfirmed }

// unitsOf is how many units of a SKU an order holds or has bought.
func (o *modelOrder) unitsOf(sku string) int64 {
	if l := o.lines[sku]; l != nil && (o.isConfirmed() || o.status == api.StatusReserved) {
		return l.units
	}
	return 0
}

// totalUnits are all of an order.
func (o *modelOrder) totalUnits() (n int64) {
	for sku := range o.lines {
		n += o.unitsOf(sku)
	}
	return n
}

// reserve has an order hold just these lines.
func (o *modelOrder) reserve(lines []api.Line) {
	o.status, o.lines = api.StatusReserved, map[string]*orderLine{}
	for _, l := range lines {
		o.lines[l.SKU] = &orderLine{units: l.Quantity}
	}
}

// linesBy lists a quantity of each line, in the order of their names.
func (o *modelOrder) linesBy(quantity func(*orderLine) int64) (lines []api.Line) {
	for _, sku := range slices.Sorted(maps.Keys(o.lines)) {
		if n := quantity(o.lines[sku]); n > 0 {
			lines = append(lines, api.Line{SKU: sku, Quantity: n})
		}
	}
	return lines
}

// shopModel are those of one shop.
type shopModel struct {
	skus   []*modelSKU
	orders []*modelOrder
}

func (b *shopModel) skuNamed(sku string) *modelSKU {
	return b.skus[slices.IndexFunc(b.skus, func(g *modelSKU) bool { return g.sku == sku })]
}

// stockLevels are what the API must say of a SKU.
func (b *shopModel) stockLevels(g *modelSKU) api.Sums {
	s := api.Sums{Booked: g.booked(), OnHand: max(0, g.onHand()), SafetyStock: g.safetyStock}
	for _, o := range b.orders {
		if l := o.lines[g.sku]; o.isConfirmed() && l != nil {
			s.Committed += l.units - l.withBuyer
		} else {
			s.Reserved += o.unitsOf(g.sku)
		}
	}
	free := g.onHand() - s.Reserved - s.Committed - s.SafetyStock
	s.Available, s.Short = max(0, free), max(0, -free)
	return s
}

// buyerUnits is how many units of a SKU a buyer has.
func (b *shopModel) buyerUnits(buyer, sku string) (n int64) {
	for _, o := range b.orders {
		if o.buyer == buyer {
			n += o.unitsOf(sku)
		}
	}
	return n
}

// rejectionCode judges a wish: an order shall have these lines, and this buyer. It is the code of the refusal, or "".
func (b *shopModel) rejectionCode(o *modelOrder, buyer string, lines []api.Line) string {
	return cmp.Or(b.brokenRules(o, buyer, lines)...)
}

// brokenRules returns the codes of all rules that forbid the lines, in their order of precedence.
func (b *shopModel) brokenRules(o *modelOrder, buyer string, lines []api.Line) (codes []string) {
	for _, rule := range []struct {
		code   string
		broken func(g *modelSKU, more int64) bool
	}{
		{"sku-paused", func(g *modelSKU, more int64) bool { return g.paused && more > 0 }},
		{"buyer-limit-exceeded", func(g *modelSKU, more int64) bool {
			var has int64
			for _, sku := range b.limitGroupOf(g) {
				if has += b.buyerUnits(buyer, sku) + quantityOf(lines, sku); buyer == o.buyer {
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

// confirm writes down that an order was paid: all of it, or only some lines.
func (o *modelOrder) confirm(lines []api.Line, day int) {
	for sku, l := range o.lines {
		if l.soldDay = day; len(lines) > 0 {
			o.partlyConfirmed = o.partlyConfirmed || quantityOf(lines, sku) < l.units
			l.units = quantityOf(lines, sku)
		}
	}
	o.status, o.endedDay, o.confirmedLines = api.StatusConfirmed, day, o.linesBy(func(l *orderLine) int64 { return l.units })
}

func quantityOf(lines []api.Line, sku string) int64 {
	for _, l := range lines {
		if l.SKU == sku {
			return l.Quantity
		}
	}
	return 0
}

// applyShipment writes down that sold units have left; without lines all of them.
func (b *shopModel) applyShipment(o *modelOrder, lines []api.Line, at time.Time) string {
	unshipped := o.linesBy(func(l *orderLine) int64 { return l.units - l.withBuyer })
	shippable := o.linesBy(func(l *orderLine) int64 {
		return map[bool]int64{true: l.units, false: l.units - l.withBuyer}[l.shippedByTime]
	})
	if code := checkOrderHasUnits(o, shippable, lines); code != "" {
		return code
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

// checkOrderHasUnits judges a fact about units that an order must have.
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

func (g *modelSKU) addMovement(at time.Time, units int64) {
	g.movements = append(g.movements, stockMovement{at, units})
}

// applyReturn writes down that sold units were given back, without lines all of them: from the buyer, or because they never left. Torn ones
// are not for sale again.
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
	for _, l := range linesOrAll(lines, has) {
		line := o.lines[l.SKU]
		line.units, line.returned = line.units-l.Quantity, line.returned+l.Quantity
		switch {
		case shipped:
			line.withBuyer -= l.Quantity
			if !writeOff {
				b.skuNamed(l.SKU).addMovement(at, l.Quantity)
			}
		case writeOff:
			b.skuNamed(l.SKU).addMovement(at, -l.Quantity)
		}
	}
	return ""
}

// applyShipSoldBefore writes down that everything has left that was sold of a SKU before a day.
func (b *shopModel) applyShipSoldBefore(g *modelSKU, day int, at time.Time) {
	for _, o := range b.orders {
		if l := o.lines[g.sku]; l != nil && o.isConfirmed() && l.soldDay < day {
			g.addMovement(at, l.withBuyer-l.units)
			l.withBuyer, l.shippedByTime, o.shippedByTime = l.units, true, true
		}
	}
}

// applyAdjustment writes down that the units in the house are more, or less. They must be for sale then.
func (b *shopModel) applyAdjustment(g *modelSKU, units int64, at time.Time) string {
	if -units > b.stockLevels(g).Available {
		return "below-reserved"
	}
	g.addMovement(at, units)
	return ""
}

// String is for the diary of a failure.
func (o *modelOrder) String() string {
	return fmt.Sprintf("%s %s %s of %s, day %d, %v", o.key, o.id, o.status, o.buyer, o.endedDay, o.linesBy(func(l *orderLine) int64 { return l.units }))
}
