package e2e

import (
	"cmp"
	"slices"
	"strings"

	"stockade/router/api"
)

// In these operations, the SKUs of a shop act as the locations or variants of one product.

// limitGroupOf returns the SKUs that count toward the per-buyer limit of a SKU, including that SKU.
func (b *shopModel) limitGroupOf(g *modelSKU) (skus []string) {
	for _, other := range b.skus {
		if other == g || other.inLimitGroup && g.inLimitGroup {
			skus = append(skus, other.sku)
		}
	}
	return skus
}

// createAnyOfOrder creates an order with an any_of line that allows a split across locations, a partial quantity,
// or both.
func (s *modelShop) createAnyOfOrder() {
	var places []string
	for _, i := range s.rand.Perm(len(s.skus)) {
		if g := s.skus[i]; !g.untracked || s.rand.IntN(4) == 0 { // An untracked SKU makes a split unnecessary.
			places = append(places, g.sku)
		}
	}
	l := api.Line{AnyOf: &places, Quantity: 2 + s.rand.Int64N(6), Split: s.rand.IntN(3) > 0}
	if !l.Split || s.rand.IntN(2) == 0 {
		l.AtLeast = 1 + s.rand.Int64N(l.Quantity)
	}
	o := &modelOrder{key: s.newKey("order"), cart: []api.Line{l}, ttlSeconds: shortTTLSeconds, endedDay: s.day}
	// With several shards, the limit that applies depends on the shard's view of the others.
	if s.activeShards == 1 {
		o.originalBuyer = s.randomCustomer()
	}
	s.orders = append(s.orders, o)
	s.sendReserve(o)
}

// bestAllocation returns the lines that an any_of line should get. It returns nil if the stock is insufficient.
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

// checkAnyOfResponse checks the response to an any_of order against the model. With several active shards, the
// choice of locations may be based on stock levels that are 50 ms old.
func (s *modelShop) checkAnyOfResponse(o *modelOrder, got shopResponse) {
	asked := o.cart[0]
	hasLimit := func(sku string) bool { return s.skuNamed(sku).maxPerBuyer > 0 }
	if got.code == "buyer-required" && o.originalBuyer == "" && slices.ContainsFunc(*asked.AnyOf, hasLimit) {
		return
	}
	lines, code := s.bestAllocation(asked), "insufficient-stock"
	if s.activeShards > 1 && (got.code == "" || got.code == code) {
		lines = got.Lines
	}
	if lines != nil {
		code = s.rejectionCode(o, o.originalBuyer, lines)
	} else if !slices.ContainsFunc(*asked.AnyOf, func(sku string) bool { return !s.skuNamed(sku).paused }) {
		code = "sku-paused"
	}
	if s.expectCode(got, code); code != "" || s.failed {
		return
	}
	o.id = got.ID
	o.reserve(lines)
	if n := o.totalUnits(); !slices.Equal(got.Lines, lines) || n > asked.Quantity || n < cmp.Or(asked.AtLeast, asked.Quantity) || !asked.Split && len(lines) > 1 {
		s.fail("the reservation has the lines %v, but the model expects %v", got.Lines, lines)
	}
}

// exchange replaces, adds or removes units of a confirmed order. With several active shards, it skips orders whose
// buyer has changed, because their limits cannot be checked.
func (s *modelShop) exchange() {
	allowShipped := s.rand.IntN(8) == 0
	o := s.randomOrder(func(o *modelOrder) bool {
		return o.isConfirmed() && (s.activeShards == 1 || o.buyer == o.originalBuyer) &&
			(allowShipped || len(o.linesBy(func(l *orderLine) int64 { return l.units - l.withBuyer })) > 0)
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
	s.enqueue(&shopOperation{
		buildRequest:    o.requestBuilder("exchange", s.newKey("exchange"), 0, body),
		order:           o,
		storesRejection: true,
		apply:           func() string { return s.applyExchange(o, more, less, s.day) },
	})
}

// keepsGuestWithinLimits reports whether an order can be exchanged for the given lines without a buyer.
func (b *shopModel) keepsGuestWithinLimits(o *modelOrder, lines []api.Line) bool {
	var gained int64
	for _, l := range lines {
		g, more := b.skuNamed(l.SKU), l.Quantity-o.unitsOf(l.SKU)
		if g.maxPerBuyer == 0 {
			continue
		}
		gained += more
		var unitsInGroup int64
		for _, sku := range b.limitGroupOf(g) {
			unitsInGroup += quantityOf(lines, sku)
		}
		if more > 0 && unitsInGroup > g.maxPerBuyer {
			return false
		}
	}
	return gained <= 0
}

// applyExchange records an exchange. It returns the error code if the exchange must be rejected.
func (b *shopModel) applyExchange(o *modelOrder, more, less []api.Line, day int) string {
	unshipped := o.linesBy(func(l *orderLine) int64 { return l.units - l.withBuyer })
	if len(unshipped) == 0 {
		return "reservation-shipped"
	}
	var all []api.Line
	for _, g := range b.skus {
		all = append(all, api.Line{SKU: g.sku, Quantity: o.unitsOf(g.sku) + quantityOf(more, g.sku) - quantityOf(less, g.sku)})
	}
	broken := b.brokenRules(o, o.buyer, all)
	if b.keepsGuestWithinLimits(o, all) {
		broken = slices.DeleteFunc(broken, func(code string) bool { return code == "buyer-required" })
	}
	if code := cmp.Or(checkOrderHasUnits(o, unshipped, less), cmp.Or(broken...)); code != "" {
		return code
	}
	for _, l := range less {
		o.lines[l.SKU].units, o.lines[l.SKU].returned = o.lines[l.SKU].units-l.Quantity, o.lines[l.SKU].returned+l.Quantity
	}
	for _, l := range more {
		line := cmp.Or(o.lines[l.SKU], &orderLine{})
		line.units += l.Quantity
		line.soldDay = day
		line.shippedByTime = false
		o.lines[l.SKU] = line
	}
	o.exchanged = true
	return ""
}

// matchesConfirmation reports whether a confirmation of these lines can be a retry of the order's confirmation.
func (o *modelOrder) matchesConfirmation(lines []api.Line) bool {
	if !o.exchanged {
		return slices.Equal(lines, o.confirmedLines)
	}
	return checkOrderHasUnits(o, o.linesBy(func(l *orderLine) int64 { return l.units + l.returned }), lines) == ""
}
