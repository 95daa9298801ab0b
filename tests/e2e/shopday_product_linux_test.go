package e2e

import (
	"cmp"
	"slices"
	"strings"

	"stockade/router/api"
)

// The goods of a shop are also the places of one product.

// sameLimit are the SKUs that count for the limit of some goods.
func (b *books) sameLimit(g *goods) (skus []string) {
	for _, other := range b.goods {
		if other == g || other.shares && g.shares {
			skus = append(skus, other.sku)
		}
	}
	return skus
}

// buyWhatThereIs begins an order that takes units from several places, or fewer than it wants, or both.
func (s *smallShop) buyWhatThereIs() {
	var places []string
	for _, i := range s.rand.Perm(len(s.goods)) {
		places = append(places, s.goods[i].sku)
	}
	l := api.Line{AnyOf: &places, Quantity: 2 + s.rand.Int64N(6), Split: s.rand.IntN(3) > 0}
	if !l.Split || s.rand.IntN(2) == 0 {
		l.AtLeast = 1 + s.rand.Int64N(l.Quantity)
	}
	o := &order{key: s.newKey("order"), cart: []api.Line{l}, keeps: shortHold, day: s.day}
	if s.selling == 1 { // else which limit it meets depends on what its shard knows of the others
		o.guest = s.customer()
	}
	s.orders = append(s.orders, o)
	s.place(o)
}

// best is what such a line should get; nil: there is too little.
func (b *books) best(l api.Line) (lines []api.Line) {
	rest, most := l.Quantity, api.Line{}
	for _, sku := range *l.AnyOf {
		g := b.named(sku)
		has := b.sums(g).Available
		switch {
		case g.paused || has == 0:
			continue
		case has >= l.Quantity:
			return []api.Line{{SKU: sku, Quantity: l.Quantity}}
		case has > most.Quantity:
			most = api.Line{SKU: sku, Quantity: has}
		}
		if n := min(rest, has); n > 0 {
			lines, rest = append(lines, api.Line{SKU: sku, Quantity: n}), rest-n
		}
	}
	if !l.Split {
		lines, rest = []api.Line{most}, l.Quantity-most.Quantity
	}
	if l.Quantity-rest < cmp.Or(l.AtLeast, l.Quantity) {
		return nil
	}
	slices.SortFunc(lines, func(a, b api.Line) int { return strings.Compare(a.SKU, b.SKU) })
	return lines
}

// filled compares the answer to such an order with the books. Where several shards sell it may go by what there was 50 ms ago.
func (s *smallShop) filled(o *order, got reply) {
	asked := o.cart[0]
	lines, code := s.best(asked), "insufficient-stock"
	if s.selling > 1 && (got.code == "" || got.code == code) {
		lines = got.Lines
	}
	if lines != nil {
		code = s.refusal(o, o.guest, lines)
	} else if !slices.ContainsFunc(s.goods, func(g *goods) bool { return !g.paused }) {
		code = "sku-paused"
	}
	if s.want(got, code); code != "" || s.failed {
		return
	}
	o.id = got.ID
	o.hold(lines)
	if n := o.units(); !slices.Equal(got.Lines, lines) || n > asked.Quantity || n < cmp.Or(asked.AtLeast, asked.Quantity) || !asked.Split && len(lines) > 1 {
		s.fail("it holds %v, and by the books %v", got.Lines, lines)
	}
}

// exchange has an order take other units, or more, or fewer. Limits of who has logged in are known only where one shard sells.
func (s *smallShop) exchange() {
	gone := s.rand.IntN(8) == 0
	o := s.some(func(o *order) bool {
		return o.sold() && (s.selling == 1 || o.buyer == o.guest) && (gone || len(o.of(func(l *orderLine) int64 { return l.units - l.away })) > 0)
	})
	if o == nil {
		return
	}
	body, less := map[string]any{}, s.part(o.of(func(l *orderLine) int64 { return l.units - l.away }))
	if s.rand.IntN(4) == 0 {
		less = nil
	}
	more := slices.DeleteFunc(s.cart(), func(l api.Line) bool { return quantityOf(less, l.SKU) > 0 })
	for name, lines := range map[string][]api.Line{"lines": more, "instead_of": less} {
		if len(lines) > 0 {
			body[name] = lines
		}
	}
	s.write(&note{message: o.on("exchange", s.newKey("exchange"), 0, body), order: o, wish: true, judge: func() string { return s.trade(o, more, less, s.day) }})
}

// trade writes an exchange down.
func (b *books) trade(o *order, more, less []api.Line, day int) string {
	inHouse := o.of(func(l *orderLine) int64 { return l.units - l.away })
	if len(inHouse) == 0 {
		return "reservation-shipped"
	}
	var all []api.Line
	for _, g := range b.goods {
		all = append(all, api.Line{SKU: g.sku, Quantity: o.has(g.sku) + quantityOf(more, g.sku) - quantityOf(less, g.sku)})
	}
	if code := cmp.Or(takes(o, inHouse, less), b.refusal(o, o.buyer, all)); code != "" {
		return code
	}
	for _, l := range less {
		o.lines[l.SKU].units, o.lines[l.SKU].returned = o.lines[l.SKU].units-l.Quantity, o.lines[l.SKU].returned+l.Quantity
	}
	for _, l := range more {
		line := cmp.Or(o.lines[l.SKU], &orderLine{})
		line.units, line.day, line.van, o.lines[l.SKU] = line.units+l.Quantity, day, false, line
	}
	o.traded = true
	return ""
}

// mayHavePaid reports whether a payment for some lines can be the one by which an order was sold.
func (o *order) mayHavePaid(lines []api.Line) bool {
	if !o.traded {
		return slices.Equal(lines, o.paid)
	}
	return takes(o, o.of(func(l *orderLine) int64 { return l.units + l.returned }), lines) == ""
}
