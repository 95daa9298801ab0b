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

// goods is a SKU.
type goods struct {
	sku    string
	moves  []stockMove
	count  int64     // what was counted last, and to it belongs...
	since  time.Time // ...only what happened later; zero: everything, for such a count is a correction
	safety int64
	limit  int64 // max_per_buyer
	shares bool  // that with the others of its shop that do
	paused bool
	timed  bool  // it is counted by the clock, and not by what was booked
	shelf  *note // the last count
}

// stockMove is units that came in, or left if there are less than none.
type stockMove struct {
	at    time.Time
	units int64
}

func (g *goods) booked() (n int64) {
	for _, m := range g.moves {
		n += m.units
	}
	return n
}

// inHouse is what is on the shelves, as far as the shop was told. It is less than nothing when more has left than was counted.
func (g *goods) inHouse() int64 {
	n := g.count
	for _, m := range g.moves {
		if m.at.After(g.since) {
			n += m.units
		}
	}
	return n
}

// order is a cart, and what became of it.
type order struct {
	key    string
	guest  string // who began it; "": nobody knows
	cart   []api.Line
	keeps  int64 // its ttl_seconds
	id     string
	buyer  string     // who has it now
	status api.Status // "": it was refused, or is forgotten
	day    int        // when it ended
	edits  int64      // changes of the cart, and 1
	lines  map[string]*orderLine
	paid   []api.Line // that the payment named
	part   bool       // it held more than that
	lost   bool       // its late payment was refused for good
	long   bool       // it is held for days
	traded bool       // it was exchanged
	vans   bool       // some of it has left without a parcel of its own
}

// orderLine is one SKU of an order.
type orderLine struct {
	units    int64 // held, or sold and not returned
	away     int64 // those of them that are with the buyer
	shipped  int64 // in all
	returned int64 // in all
	day      int   // on which it was sold, or grew by an exchange
	van      bool  // it has left with everything, so that a parcel tells nothing new
}

func (o *order) sold() bool { return o.status == api.StatusConfirmed }

// has is how many units of a SKU an order holds or has bought.
func (o *order) has(sku string) int64 {
	if l := o.lines[sku]; l != nil && (o.sold() || o.status == api.StatusReserved) {
		return l.units
	}
	return 0
}

// units are all of an order.
func (o *order) units() (n int64) {
	for sku := range o.lines {
		n += o.has(sku)
	}
	return n
}

// hold has an order hold just these lines.
func (o *order) hold(lines []api.Line) {
	o.status, o.lines = api.StatusReserved, map[string]*orderLine{}
	for _, l := range lines {
		o.lines[l.SKU] = &orderLine{units: l.Quantity}
	}
}

// of lists a quantity of each line, in the order of their names.
func (o *order) of(quantity func(*orderLine) int64) (lines []api.Line) {
	for _, sku := range slices.Sorted(maps.Keys(o.lines)) {
		if n := quantity(o.lines[sku]); n > 0 {
			lines = append(lines, api.Line{SKU: sku, Quantity: n})
		}
	}
	return lines
}

// books are those of one shop.
type books struct {
	goods  []*goods
	orders []*order
}

func (b *books) named(sku string) *goods {
	return b.goods[slices.IndexFunc(b.goods, func(g *goods) bool { return g.sku == sku })]
}

// sums are what the API must say of a SKU.
func (b *books) sums(g *goods) api.Sums {
	s := api.Sums{Booked: g.booked(), OnHand: max(0, g.inHouse()), SafetyStock: g.safety}
	for _, o := range b.orders {
		if l := o.lines[g.sku]; o.sold() && l != nil {
			s.Committed += l.units - l.away
		} else {
			s.Reserved += o.has(g.sku)
		}
	}
	free := g.inHouse() - s.Reserved - s.Committed - s.SafetyStock
	s.Available, s.Short = max(0, free), max(0, -free)
	return s
}

// counted is how many units of a SKU a buyer has.
func (b *books) counted(buyer, sku string) (n int64) {
	for _, o := range b.orders {
		if o.buyer == buyer {
			n += o.has(sku)
		}
	}
	return n
}

// refusal judges a wish: an order shall have these lines, and this buyer. It is the code of the refusal, or "".
func (b *books) refusal(o *order, buyer string, lines []api.Line) string {
	return cmp.Or(b.brokenRules(o, buyer, lines)...)
}

// brokenRules returns the codes of all rules that forbid the lines, in their order of precedence.
func (b *books) brokenRules(o *order, buyer string, lines []api.Line) (codes []string) {
	for _, rule := range []struct {
		code   string
		broken func(g *goods, more int64) bool
	}{
		{"sku-paused", func(g *goods, more int64) bool { return g.paused && more > 0 }},
		{"buyer-limit-exceeded", func(g *goods, more int64) bool {
			var has int64
			for _, sku := range b.sameLimit(g) {
				if has += b.counted(buyer, sku) + quantityOf(lines, sku); buyer == o.buyer {
					has -= o.has(sku)
				}
			}
			return g.limit > 0 && buyer != "" && (more > 0 || buyer != o.buyer) && has > g.limit
		}},
		{"insufficient-stock", func(g *goods, more int64) bool { return more > 0 && more > b.sums(g).Available }},
	} {
		for _, l := range lines {
			if rule.broken(b.named(l.SKU), l.Quantity-o.has(l.SKU)) {
				codes = append(codes, rule.code)
			}
		}
	}
	return codes
}

// sell writes down that an order was paid: all of it, or only some lines.
func (o *order) sell(lines []api.Line, day int) {
	for sku, l := range o.lines {
		if l.day = day; len(lines) > 0 {
			o.part = o.part || quantityOf(lines, sku) < l.units
			l.units = quantityOf(lines, sku)
		}
	}
	o.status, o.day, o.paid = api.StatusConfirmed, day, o.of(func(l *orderLine) int64 { return l.units })
}

func quantityOf(lines []api.Line, sku string) int64 {
	for _, l := range lines {
		if l.SKU == sku {
			return l.Quantity
		}
	}
	return 0
}

// parcel writes down that sold units have left; without lines all of them.
func (b *books) parcel(o *order, lines []api.Line, at time.Time) string {
	inHouse := o.of(func(l *orderLine) int64 { return l.units - l.away })
	unknown := o.of(func(l *orderLine) int64 { return map[bool]int64{true: l.units, false: l.units - l.away}[l.van] })
	if code := takes(o, unknown, lines); code != "" {
		return code
	}
	for _, l := range orAll(lines, inHouse) {
		line := o.lines[l.SKU]
		if line.van {
			continue
		}
		line.away, line.shipped = line.away+l.Quantity, line.shipped+l.Quantity
		b.named(l.SKU).move(at, -l.Quantity)
	}
	return ""
}

// takes judges a fact about units that an order must have.
func takes(o *order, has, lines []api.Line) string {
	if !o.sold() {
		return "reservation-not-confirmed"
	}
	for _, l := range lines {
		if l.Quantity > quantityOf(has, l.SKU) {
			return "lines-exceed-reservation"
		}
	}
	return ""
}

func orAll(lines, all []api.Line) []api.Line {
	if len(lines) == 0 {
		return all
	}
	return lines
}

func (g *goods) move(at time.Time, units int64) {
	g.moves = append(g.moves, stockMove{at, units})
}

// refund writes down that sold units were given back, without lines all of them: from the buyer, or because they never left. Torn ones
// are not for sale again.
func (b *books) refund(o *order, lines []api.Line, shipped, torn bool, at time.Time) string {
	has := o.of(func(l *orderLine) int64 {
		if shipped {
			return l.away
		}
		return l.units - l.away
	})
	if code := takes(o, has, lines); code != "" {
		return code
	}
	for _, l := range orAll(lines, has) {
		line := o.lines[l.SKU]
		line.units, line.returned = line.units-l.Quantity, line.returned+l.Quantity
		switch {
		case shipped:
			line.away -= l.Quantity
			if !torn {
				b.named(l.SKU).move(at, l.Quantity)
			}
		case torn:
			b.named(l.SKU).move(at, -l.Quantity)
		}
	}
	return ""
}

// van writes down that everything has left that was sold of a SKU before a day.
func (b *books) van(g *goods, day int, at time.Time) {
	for _, o := range b.orders {
		if l := o.lines[g.sku]; l != nil && o.sold() && l.day < day {
			g.move(at, l.away-l.units)
			l.away, l.van, o.vans = l.units, true, true
		}
	}
}

// correct writes down that the units in the house are more, or less. They must be for sale then.
func (b *books) correct(g *goods, units int64, at time.Time) string {
	if -units > b.sums(g).Available {
		return "below-reserved"
	}
	g.move(at, units)
	return ""
}

// String is for the diary of a failure.
func (o *order) String() string {
	return fmt.Sprintf("%s %s %s of %s, day %d, %v", o.key, o.id, o.status, o.buyer, o.day, o.of(func(l *orderLine) int64 { return l.units }))
}
