package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

// This file contains the warehouse operations of a shop, and the checks of its stock.

// requestBuilder returns a function that builds a request for an operation on the SKU.
func (g *modelSKU) requestBuilder(op, key string, body map[string]any) func() shopRequest {
	return func() shopRequest {
		return shopRequest{admin: true, path: "/v1/skus/" + g.sku + "/" + op, key: key, body: body}
	}
}

// ship reports a shipment for a random order, which is sometimes not confirmed yet.
func (s *modelShop) ship() {
	o := s.randomOrder(func(o *modelOrder) bool { return o.id != "" && (o.isConfirmed() || s.rand.IntN(4) == 0) })
	if o == nil {
		return
	}
	body, key := map[string]any{}, s.newKey("parcel")
	lines := s.randomPart(o.linesBy(func(l *orderLine) int64 { return l.units - l.withBuyer }))
	if len(lines) > 0 && s.rand.IntN(3) > 0 {
		body["lines"] = lines
	} else if lines = nil; s.rand.IntN(2) == 0 {
		key = ""
	}
	at := s.randomOrderEventTime(o, body)
	s.enqueue(&shopOperation{
		buildRequest: o.requestBuilder("ship", key, 0, body),
		order:        o,
		apply:        func() string { return s.applyShipment(o, lines, key != "", at()) },
	})
}

// cancelShipment takes back some or all shipped units of a random order, which sometimes has none.
func (s *modelShop) cancelShipment() {
	o := s.randomOrder(func(o *modelOrder) bool { return len(o.unitsWithBuyer()) > 0 || o.id != "" && s.rand.IntN(16) == 0 })
	if o == nil {
		return
	}
	body, lines := map[string]any{}, s.randomPart(o.unitsWithBuyer())
	if len(lines) > 0 && s.rand.IntN(3) > 0 {
		body["lines"] = lines
	} else {
		lines = nil
	}
	at := s.randomOrderEventTime(o, body)()
	body["happened_at"] = at
	s.enqueue(&shopOperation{
		buildRequest: o.requestBuilder("cancel-shipment", s.newKey("void"), 0, body),
		order:        o,
		apply:        func() string { return s.applyCanceledShipment(o, lines, at, s.day) },
	})
}

// returnToOtherSKU reports a return of shipped units, some of which go into the stock of another SKU.
func (s *modelShop) returnToOtherSKU() {
	o := s.randomOrder(func(o *modelOrder) bool { return len(o.unitsWithBuyer()) > 0 })
	if o == nil {
		return
	}
	lines, target := s.randomPart(o.unitsWithBuyer()), s.randomSKU()
	for i, l := range lines {
		if l.SKU != target.sku && s.rand.IntN(len(lines)) < 2 {
			lines[i].RestockSKU = target.sku
		}
	}
	body := map[string]any{"lines": lines, "from": api.FromShipped}
	at := s.randomOrderEventTime(o, body)()
	body["happened_at"] = at
	s.enqueue(&shopOperation{
		buildRequest: o.requestBuilder("return", s.newKey("refund"), 0, body),
		order:        o,
		apply: func() string {
			if target.untracked && slices.ContainsFunc(lines, func(l api.Line) bool { return l.RestockSKU != "" }) {
				return "sku-untracked"
			}
			return s.applyReturn(o, lines, true, false, at)
		},
	})
}

// returnUnits reports a return for a random order.
func (s *modelShop) returnUnits() {
	o := s.randomOrder(func(o *modelOrder) bool { return o.id != "" && (o.isConfirmed() || s.rand.IntN(4) == 0) })
	if o == nil {
		return
	}
	shipped, writeOff := s.rand.IntN(2) == 0, s.rand.IntN(3) == 0
	lines := s.randomPart(o.linesBy(func(l *orderLine) int64 {
		if shipped {
			return l.withBuyer
		}
		return l.units - l.withBuyer
	}))
	body := map[string]any{}
	if writeOff {
		body["disposition"] = "write_off"
	}
	at := s.randomOrderEventTime(o, body)
	if len(lines) > 0 && s.rand.IntN(4) > 0 {
		body["lines"] = lines
	} else {
		lines = nil
	}
	body["from"] = map[bool]string{true: "shipped", false: "unshipped"}[shipped]
	apply := func() string { return s.applyReturn(o, lines, shipped, writeOff, at()) }
	if lines == nil && s.rand.IntN(2) == 0 {
		delete(body, "from")
		apply = func() string {
			if len(o.unitsWithBuyer()) > 0 {
				return "from-required"
			}
			return s.applyReturn(o, nil, false, writeOff, at())
		}
	}
	s.enqueue(&shopOperation{buildRequest: o.requestBuilder("return", s.newKey("refund"), 0, body), order: o, apply: apply})
}

// shipSoldBefore reports the shipment of all units of a SKU that were sold before a random night.
func (s *modelShop) shipSoldBefore() {
	g, until := s.randomSKU(), s.rand.IntN(s.day+1)
	before := longAgo
	if until > 0 {
		before = s.randomNightTime(until-1, 0).Format(time.RFC3339)
	}
	s.enqueue(&shopOperation{
		buildRequest: g.requestBuilder("ship", "", map[string]any{"sold_before": before}),
		apply:        func() string { s.applyShipSoldBefore(g, until, s.now()); return "" },
	})
}

func (s *modelShop) restock() {
	g, units := s.randomSKU(), 1+s.rand.Int64N(6)
	body := map[string]any{"quantity": units}
	at := s.randomEventTime(0, g.datedCounts, body)
	s.enqueue(&shopOperation{
		buildRequest: g.requestBuilder("restock", s.newKey("delivery"), body),
		apply:        func() string { return s.applyAdjustment(g, units, at()) },
	})
}

// adjust adjusts the stock of a random SKU up or down. Half of the adjustments allow negative stock.
func (s *modelShop) adjust() {
	g, units := s.randomSKU(), s.rand.Int64N(4)-4
	if s.rand.IntN(3) == 0 {
		units = -units
	}
	body := map[string]any{"delta": units, "reason": "looked"}
	op := &shopOperation{
		buildRequest: g.requestBuilder("adjust", s.newKey("correction"), body),
		apply:        func() string { return s.applyAdjustment(g, units, s.now()) },
	}
	if !g.untracked && s.rand.IntN(2) == 0 {
		body["delta"], body["allow_negative"] = 2*units, true
		op.ignoresStock = true
		op.apply = func() string { g.addMovement(s.now(), 2*units); return "" }
	}
	s.enqueue(op)
}

// moveToOtherSKU moves units between two random SKUs.
func (s *modelShop) moveToOtherSKU() {
	from, to := s.randomSKU(), s.randomSKU()
	units := 1 + s.rand.Int64N(3)
	if from == to {
		return
	}
	s.enqueue(&shopOperation{buildRequest: from.requestBuilder("move", s.newKey("partner"), map[string]any{"to_sku": to.sku, "quantity": units}), storesRejection: true, apply: func() string {
		if to.untracked {
			return "sku-untracked"
		}
		code := s.applyAdjustment(from, -units, s.now())
		if code == "" {
			to.addMovement(s.now(), units)
		}
		return code
	}})
}

// countStock reports an inventory count that is close to the expected level. Other operations can be sent between
// the count and its report, but no other count can.
func (s *modelShop) countStock() {
	g := s.randomSKU()
	switch {
	case g.untracked:
		s.sendAndCheck(&shopOperation{
			buildRequest: s.countRequest(g, map[string]any{"counted": 1, "counted_at": s.now()}),
			apply:        func() string { return "sku-untracked" },
		})
	case g.datedCounts && s.day == 0:
	case g.datedCounts:
		s.reportDatedCount(g)
	case s.rand.IntN(8) == 0: // Simulate a file with swapped columns.
		s.sendAndCheck(&shopOperation{
			buildRequest: s.countRequest(g, map[string]any{"counted": max(0, g.booked()), "booked": 1_000_000}),
			apply:        func() string { return "booked-too-high" },
		})
	case g.countOperation != nil && !g.countOperation.applied:
		s.sendAndCheck(g.countOperation)
	default:
		booked, counted := g.booked(), max(0, g.onHand()+s.rand.Int64N(4)-2)
		body := map[string]any{"counted": counted, "booked": booked}
		g.countOperation = &shopOperation{buildRequest: s.countRequest(g, body), apply: func() string {
			g.lastCount, g.countedAt = counted-booked, time.Time{}
			return ""
		}}
		s.enqueue(g.countOperation)
	}
}

// reportDatedCount reports an inventory count from one of the last three nights.
func (s *modelShop) reportDatedCount(g *modelSKU) {
	at := s.randomNightTime(max(0, s.day-1-s.rand.IntN(3)), 1)
	counted := g.lastCount
	for _, m := range g.movements {
		if m.at.After(g.countedAt) && m.at.Before(at) {
			counted += m.units
		}
	}
	counted = max(0, counted+s.rand.Int64N(4)-2)
	s.enqueue(&shopOperation{buildRequest: s.countRequest(g, map[string]any{"counted": counted, "counted_at": at}), apply: func() string {
		if s.now().Sub(at) > 72*time.Hour {
			return "count-too-old"
		}
		if at.After(g.countedAt) {
			g.lastCount, g.countedAt = counted, at
		}
		return ""
	}})
}

// countRequest returns a function that builds the request for an inventory count.
func (s *modelShop) countRequest(g *modelSKU, body map[string]any) func() shopRequest {
	m := g.requestBuilder("count", s.newKey("count"), body)()
	m.batchPath, m.itemFields = "/v1/counts/batch", map[string]any{"sku": g.sku}
	return func() shopRequest { return m }
}

// pauseRandomSKU pauses or resumes a random SKU. runRandomAction resumes a paused SKU after a few actions.
func (s *modelShop) pauseRandomSKU() { s.togglePause(s.randomSKU()) }

// togglePause pauses a SKU that is on sale, and resumes one that is paused.
func (s *modelShop) togglePause(g *modelSKU) {
	op := map[bool]string{true: "resume", false: "pause"}[g.paused]
	s.sendAndCheck(&shopOperation{buildRequest: g.requestBuilder(op, "", nil), apply: func() string { g.paused = !g.paused; return "" }})
}

// setPolicy changes the safety stock or the per-buyer limit of a random SKU.
func (s *modelShop) setPolicy() {
	g, body := s.randomSKU(), map[string]any{}
	safety, limit := s.rand.Int64N(4), []int64{0, 3, 6}[s.rand.IntN(3)]
	shares := limit > 0 && s.rand.IntN(4) > 0
	if g.untracked || s.rand.IntN(4) > 0 {
		safety = g.safetyStock
		body["max_per_buyer"] = limit
		body["limit_group"] = map[bool]any{true: s.name}[shares]
	} else {
		limit = g.maxPerBuyer
		shares = g.inLimitGroup
		body["safety_stock"] = safety
	}
	m := shopRequest{method: http.MethodPatch, admin: true, path: "/v1/skus/" + g.sku, body: body}
	s.sendAndCheck(&shopOperation{buildRequest: func() shopRequest { return m }, apply: func() string {
		if safety-g.safetyStock > s.stockLevels(g).Available {
			return "below-reserved"
		}
		g.safetyStock = safety
		g.maxPerBuyer = limit
		g.inLimitGroup = shares
		return ""
	}})
	// Wait until all shards apply the policy and have counted their buyers.
	err := await.Poll(clitest.Timeout, func() error {
		if got := s.sendWithRetries(m, 0, false); got.code == "" && !strings.Contains(string(got.body), `"effective_at"`) {
			return fmt.Errorf("%s", got.body)
		}
		return nil
	})
	if err != nil {
		s.fail("the policy did not take effect: %v", err)
	}
}

// restockShortfalls restocks each SKU that has a shortfall, by the missing units. It first checks the shortfall.
func (s *modelShop) restockShortfalls() {
	for _, g := range s.skus {
		if short := s.stockLevels(g).Short; short > 0 {
			s.checkStock()
			s.restockNow(g, short)
		}
	}
}

func (s *modelShop) restockNow(g *modelSKU, units int64) {
	s.sendAndCheck(&shopOperation{
		buildRequest: g.requestBuilder("restock", s.newKey("more"), map[string]any{"quantity": units}),
		apply:        func() string { return s.applyAdjustment(g, units, s.now()) },
	})
}

// checkStock checks the stock levels of all SKUs against the model.
func (s *modelShop) checkStock() {
	for _, g := range s.skus {
		if s.failed {
			return
		}
		if g.untracked {
			s.checkUntracked(g)
			continue
		}
		var got api.Audit
		want := s.stockLevels(g)
		err := await.Poll(settleTimeout, func() error {
			got = api.Audit{}
			s.read("/v1/skus/"+g.sku+"/audit", true, &got)
			got.Backordered = 0
			if !got.Balanced || got.Sums != want {
				return errors.New("the stock differs from the model")
			}
			return nil
		})
		if err != nil {
			s.fail("%s has\n%+v, but the model expects\n%+v %v", g.sku, got.Sums, want, got.Problems)
		}
	}
}

// checkAll checks the stock levels, the orders and the buyers' counts against the model.
func (s *modelShop) checkAll() {
	s.checkStock()
	s.checkParts()
	for _, o := range s.orders {
		if o.id == "" || o.status == "" || s.failed {
			continue
		}
		err := await.Poll(settleTimeout, func() error { return s.compareOrder(o) })
		if err != nil {
			s.fail("the model has the order %v, but the API returns %v", o, err)
		}
	}
	for _, g := range s.skus {
		for _, customer := range customers {
			if g.maxPerBuyer == 0 || s.failed {
				continue
			}
			buyer, got := s.name+"-"+customer, api.Buyer{}
			s.read("/v1/skus/"+g.sku+"/buyers/"+buyer, true, &got)
			var want int64
			for _, sku := range s.limitGroupOf(g) {
				want += s.buyerUnits(buyer, sku)
			}
			if got.Counted != want {
				s.fail("%d units of %s are counted for %s, but the model expects %d", got.Counted, g.sku, buyer, want)
			}
		}
	}
}

// compareOrder returns an error if the reservation that the API returns differs from the model of the order.
func (s *modelShop) compareOrder(o *modelOrder) error {
	got := s.sendWithRetries(shopRequest{method: http.MethodGet, path: "/v1/reservations/" + o.id}, 0, false)
	if got.code == rejectionByStatus[""] && s.mayBePurged(o) {
		return nil
	}
	lines := slices.DeleteFunc(got.Lines, func(l api.Line) bool { return l.Quantity == 0 })
	if got.Status != o.status || got.ExpiresAt-got.CreatedAt > longTTLSeconds*1000 || !slices.Equal(lines, o.linesBy(func(l *orderLine) int64 { return l.units })) ||
		!slices.Equal(got.Returned, o.linesBy(func(l *orderLine) int64 { return l.returned })) ||
		!o.shippedByTime && !slices.Equal(got.Shipped, o.linesBy(func(l *orderLine) int64 { return l.shipped })) {
		return fmt.Errorf("%d %s", got.status, got.body)
	}
	return nil
}
