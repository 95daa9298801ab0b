package e2e

import (
	"cmp"
	"slices"
	"strings"

	"stockade/router/api"
)

// The goods of a shop are also the places of one product.

// limitGroupOf are the SKUs that count for the limit of some goods.
func (b *shopModel) limitGroupOf(g *modelSKU) (skus []string) {
	for _, other := range b.skus {
		if other == g || other.inLimitGroup && g.inLimitGroup {
			skus = append(skus, other.sku)
		}
	}
	return skus
}

// createAnyOfOrder begins an order that takes units from several places, or fewer than it wants, or both.
func (s *modelShop) createAnyOfOrder() {
	var places []string
	for _, i := range s.rand.Perm(len(s.skus)) {
		places = append(places, s.skus[i].sku)
	}
	l := api.Line{AnyOf: &places, Quantity: 2 + s.rand.Int64N(6), Split: s.rand.IntN(3) > 0}
	if !l.Split || s.rand.IntN(2) == 0 {
		l.AtLeast = 1 + s.rand.Int64N(l.Quantity)
	}
	o := &modelOrder{key: s.newKey("order"), cart: []api.Line{l}, ttlSeconds: shortTTLSeconds, endedDay: s.day}
	if s.activeShards == 1 { // else which limit it meets depends on what its shard knows of the others
		o.originalBuyer = s.randomCustomer()
	}
	s.orders = append(s.orders, o)
	s.sendReserve(o)
}

// bestAllocation is what such a line should get; nil: there is too little.
func (b *shopModel) bestAllocation(l api.Line) (lines []api.Line) {
	rest, largest := l.Quantity, api.Line{}
	for _, sku := range *l.AnyOf {
		g := b.skuNamed(sku)
		has := b.stockLevels(g).Available
		switch {
		case g.paused || has == 0:
			continue
		case has >= l.Quantity:
			return []api.Line{{SKU: sku, Quantity: l.Quantity}}
		case has > largest.Quantity:
			largest = api.Line{SKU: sku, Quantity: has}
		}
		if n := min(rest, has); n > 0 {
			lines, rest = append(lines, api.Line{SKU: sku, Quantity: n}), rest-n
		}
	}
	if !l.Split {
		lines, rest = []api.Line{largest}, l.Quantity-largest.Quantity
	}
	if l.Quantity-rest < cmp.Or(l.AtLeast, l.Quantity) {
		return nil
	}
	slices.SortFunc(lines, func(a, b api.Line) int { return strings.Compare(a.SKU, b.SKU) })
	return lines
}

// checkAnyOfResponse compares the answer to such an order with the books. Where several shards sell it may go by what there was 50 ms ago.
func (s *modelShop) checkAnyOfResponse(o *modelOrder, got shopResponse) {
	asked := o.cart[0]
	lines, code := s.bestAllocation(asked), "insufficient-stock"
	if s.activeShards > 1 && (got.code == "" || got.code == code) {
		lines = got.Lines
	}
	if lines != nil {
		code = s.rejectionCode(o, o.originalBuyer, lines)
	} else if !slices.ContainsFunc(s.skus, func(g *modelSKU) bool { return !g.paused }) {
		code = "sku-paused"
	}
	if s.expectCode(got, code); code != "" || s.failed {
		return
	}
	o.id = got.ID
	o.reserve(lines)
	if n := o.totalUnits(); !slices.Equal(got.Lines, lines) || n > asked.Quantity || n < cmp.Or(asked.AtLeast, asked.Quantity) || !asked.Split && len(lines) > 1 {
		s.fail("it holds %v, and by the books %v", got.Lines, lines)
	}
}

// exchange has an order take other units, or more, or fewer. Limits of who has logged in are known only where one shard sells.
func (s *modelShop) exchange() {
	allowShipped := s.rand.IntN(8) == 0
	o := s.randomOrder(func(o *modelOrder) bool {
		return o.isConfirmed() && (s.activeShards == 1 || o.buyer == o.originalBuyer) && (allowShipped || len(o.linesBy(func(l *orderLine) int64 { return l.units - l.withBuyer })) > 0)
	})
	if o == nil {
		return
	}
	body, less := map[string]any{}, s.randomPart(o.linesBy(func(l *orderLine) int64 { return l.units - l.withBuyer }))
	if s.rand.IntN(4) == 0 {
		less = nil
	}
	more := slices.DeleteFunc(s.randomCart(), func(l api.Line) bool { return quantityOf(less, l.SKU) > 0 })
	for name, lines := range map[string][]api.Line{"lines": more, "instead_of": less} {
		if len(lines) > 0 {
			body[name] = lines
		}
	}
	s.enqueue(&shopOperation{buildRequest: o.requestBuilder("exchange", s.newKey("exchange"), 0, body), order: o, storesRejection: true, apply: func() string { return s.applyExchange(o, more, less, s.day) }})
}

// applyExchange writes an exchange down.
func (b *shopModel) applyExchange(o *modelOrder, more, less []api.Line, day int) string {
	unshipped := o.linesBy(func(l *orderLine) int64 { return l.units - l.withBuyer })
	if len(unshipped) == 0 {
		return "reservation-shipped"
	}
	var all []api.Line
	for _, g := range b.skus {
		all = append(all, api.Line{SKU: g.sku, Quantity: o.unitsOf(g.sku) + quantityOf(more, g.sku) - quantityOf(less, g.sku)})
	}
	if code := cmp.Or(checkOrderHasUnits(o, unshipped, less), b.rejectionCode(o, o.buyer, all)); code != "" {
		return code
	}
	for _, l := range less {
		o.lines[l.SKU].units, o.lines[l.SKU].returned = o.lines[l.SKU].units-l.Quantity, o.lines[l.SKU].returned+l.Quantity
	}
	for _, l := range more {
		line := cmp.Or(o.lines[l.SKU], &orderLine{})
		line.units, line.soldDay, line.shippedByTime, o.lines[l.SKU] = line.units+l.Quantity, day, false, line
	}
	o.exchanged = true
	return ""
}

// matchesConfirmation reports whether a payment for some lines can be the one by which an order was sold.
func (o *modelOrder) matchesConfirmation(lines []api.Line) bool {
	if !o.exchanged {
		return slices.Equal(lines, o.confirmedLines)
	}
	return checkOrderHasUnits(o, o.linesBy(func(l *orderLine) int64 { return l.units + l.returned }), lines) == ""
}
