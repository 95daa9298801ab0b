package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"stockade/internal/testutil/await"
	"stockade/router"
	"stockade/router/api"
)

// This file contains the SKUs of a shop. Some shops also sell parts, which have ample stock and no rules. Their only
// purpose is to make carts large.

const (
	// untrackedAvailable is the availability of an untracked SKU.
	untrackedAvailable = 1_000_000_000
	partStock          = 1000
	// concurrentCreations is the number of parts that a shop creates at a time.
	concurrentCreations = 64
)

// shopCartSizes contains the number of lines of a large cart in the first shops. The other shops have no large carts.
var shopCartSizes = []int{33, 127, 128, 256, 2000}

// createSKUs creates the SKUs of the shop. It reports a shipment for each, which inventory counts require.
func (s *modelShop) createSKUs() {
	for _, word := range []string{"cup", "lamp", "mug", "postage"} {
		g := &modelSKU{sku: s.name + "-" + word, datedCounts: s.rand.IntN(2) == 0}
		g.maxPerBuyer = []int64{0, 0, 3}[s.rand.IntN(3)]
		body := map[string]any{"max_per_buyer": g.maxPerBuyer, "max_hold_seconds": longTTLSeconds}
		units := 5 + s.rand.Int64N(10)
		switch {
		case word == "postage":
			g.untracked = true
			g.datedCounts = true // Otherwise, the events of its orders would never be dated.
			body["tracked"] = false
		case s.rand.IntN(6) == 0:
			units = -units
			body["on_hand"] = units
		default:
			g.safetyStock = s.rand.Int64N(3)
			body["on_hand"], body["safety_stock"] = units, g.safetyStock
		}
		s.skus = append(s.skus, g)
		m := shopRequest{method: http.MethodPut, admin: true, path: "/v1/skus/" + g.sku, key: s.newKey("new"), body: body}
		put := &shopOperation{
			buildRequest: func() shopRequest { return m },
			apply:        func() string { g.addMovement(s.now(), units); return "" },
		}
		s.operations = append(s.operations, put)
		s.sendAndCheck(put)
		s.sendAndCheck(&shopOperation{
			buildRequest: g.requestBuilder("ship", "", map[string]any{"sold_before": longAgo}),
			apply:        func() string { return "" },
		})
		if units < 0 {
			s.checkStock()
			s.restockNow(g, -2*units)
		}
	}
	s.createParts()
}

// partPrefix starts the names of the shop's parts. They sort between the first and the second of the other SKUs.
func (s *modelShop) partPrefix() string { return s.name + "-fitting-" }

// createParts creates so many parts that a cart with all SKUs of the shop is a large cart.
func (s *modelShop) createParts() {
	for i := range max(0, s.largeCartLines-len(s.skus)) {
		g := &modelSKU{sku: fmt.Sprintf("%s%04d", s.partPrefix(), i), datedCounts: true}
		g.addMovement(s.now(), partStock)
		s.parts = append(s.parts, g)
	}
	err := router.InParallel(concurrentCreations, len(s.parts), func(i int) error {
		sku := s.parts[i].sku
		body := map[string]any{"on_hand": partStock, "max_hold_seconds": longTTLSeconds}
		m := shopRequest{method: http.MethodPut, admin: true, path: "/v1/skus/" + sku, key: sku, body: body}
		if got := s.sendWithRetries(m, i, false); got.code != "" {
			return fmt.Errorf("creating %s returned %s", sku, got.code)
		}
		return nil
	})
	if err != nil {
		s.fail("%v, want success", err)
	}
}

// maybeEnlarge sometimes adds all other SKUs of the shop to a cart, if the shop has large carts.
func (s *modelShop) maybeEnlarge(lines []api.Line) []api.Line {
	if len(s.parts) == 0 || s.rand.IntN(3) > 0 {
		return lines
	}
	var large []api.Line
	for _, g := range s.skus {
		large = append(large, api.Line{SKU: g.sku, Quantity: max(1, quantityOf(lines, g.sku))})
	}
	for _, g := range s.parts {
		large = append(large, api.Line{SKU: g.sku, Quantity: 1 + s.rand.Int64N(3)})
	}
	slices.SortFunc(large, func(a, b api.Line) int { return strings.Compare(a.SKU, b.SKU) })
	return large
}

// checkUntracked checks that an untracked SKU is available, and that its orders have not unbalanced its accounts.
func (s *modelShop) checkUntracked(g *modelSKU) {
	var audit api.Audit
	var availability api.Availability
	s.read("/v1/skus/"+g.sku+"/audit", true, &audit)
	s.read("/v1/skus/"+g.sku+"/availability", false, &availability)
	want := s.stockLevels(g)
	if !audit.Balanced || audit.Reserved != want.Reserved || audit.Committed != want.Committed || audit.OnHand != 0 {
		s.fail("%s has\n%+v, but the model expects\n%+v %v", g.sku, audit.Sums, want, audit.Problems)
	}
	if api.IsTracked(availability.Tracked) || !g.paused && availability.Available != untrackedAvailable {
		s.fail("the availability of %s is %+v, want an untracked SKU with %d units", g.sku, availability, untrackedAvailable)
	}
}

// checkParts checks the stock levels of all parts against the model.
func (s *modelShop) checkParts() {
	if len(s.parts) == 0 || s.failed {
		return
	}
	if err := await.Poll(settleTimeout, s.compareParts); err != nil {
		s.fail("%v", err)
	}
}

func (s *modelShop) compareParts() error {
	var listed []api.SKUSummary
	firstPage := "/v1/skus?with=available&limit=1000&prefix=" + s.partPrefix()
	for path := firstPage; ; {
		var page api.SKUPage
		s.read(path, true, &page)
		listed = append(listed, page.Data...)
		if page.NextCursor == nil {
			break
		}
		path = firstPage + "&cursor=" + *page.NextCursor
	}
	if len(listed) != len(s.parts) {
		return fmt.Errorf("the list has %d parts, want %d", len(listed), len(s.parts))
	}
	for i, got := range listed {
		want := s.stockLevels(s.parts[i])
		if got.Available == nil {
			return fmt.Errorf("the list has no available units for %s", got.SKU)
		}
		if got.OnHand != want.OnHand || got.Booked != want.Booked || *got.Available != want.Available {
			return fmt.Errorf("%s has %d units on hand, %d booked and %d available, but the model expects %+v",
				got.SKU, got.OnHand, got.Booked, *got.Available, want)
		}
	}
	return nil
}
