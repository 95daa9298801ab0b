package e2e

// This part of the month test sends the requests of a shop, and enters their results in the books.

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// monthTTLSeconds makes the reservations of the late shift outlast midnight, and expire before the early shift.
const monthTTLSeconds = 2400

type monthBody map[string]any

type monthShop struct {
	monthBooks
	t        *testing.T
	node     proctest.Addresses // The node that gets all requests.
	rnd      *rand.Rand
	keyCount int
}

func monthPick[T any](s *monthShop, choices ...T) T { return choices[s.rnd.IntN(len(choices))] }

func (s *monthShop) get(path string, result any) {
	s.t.Helper()
	apitest.MustCall(s.t, http.StatusOK, http.MethodGet, s.node.Ops, path, "", nil).Decode(s.t, result)
}

// post sends a request with a new key, and reports whether it was accepted. It replays some accepted requests.
func (s *monthShop) post(address, path string, body any) (response apitest.Response, isAccepted bool) {
	s.t.Helper()
	s.keyCount++
	key := fmt.Sprint("key-", s.keyCount)
	response, err := apitest.CallWith(apitest.PatientClient, http.MethodPost, address, path, key, body)
	if err != nil || response.Status >= http.StatusMultipleChoices && response.Status != http.StatusConflict {
		s.t.Fatalf("POST %s with %+v returned %d %s and %v, want a success or a conflict", path, body, response.Status, response.Body, err)
	}
	isAccepted = response.Status != http.StatusConflict
	if isAccepted && s.keyCount%7 == 0 {
		apitest.MustCall(s.t, response.Status, http.MethodPost, address, path, key, body)
	}
	return response, isAccepted
}

func (s *monthShop) act(order *monthOrder, action string, body any) (isAccepted bool) {
	s.t.Helper()
	_, isAccepted = s.post(s.node.HTTP, "/v1/reservations/"+order.id+"/"+action, body)
	return isAccepted
}

func (s *monthShop) changeStock(sku, action string, body any) (isAccepted bool) {
	s.t.Helper()
	_, isAccepted = s.post(s.node.Ops, "/v1/skus/"+sku+"/"+action, body)
	return isAccepted
}

func (s *monthShop) put(sku string, definition monthBody) {
	apitest.MustCall(s.t, http.StatusCreated, http.MethodPut, s.node.Ops, "/v1/skus/"+sku, "", definition)
}

func (s *monthShop) create(sku string, stock monthStock, definition monthBody) {
	definition["on_hand"] = stock.onHand
	definition["safety_stock"] = stock.safetyStock
	definition["backorder_limit"] = stock.backorderLimit
	s.put(sku, definition)
	s.stock[sku] = &monthStock{safetyStock: stock.safetyStock, backorderLimit: stock.backorderLimit}
	s.move("created", monthUnits{sku: stock.onHand}, 1)
}

func (s *monthShop) createCatalog() {
	for _, sku := range monthSizes {
		s.create(sku, monthStock{onHand: 25}, monthBody{"limit_group": "tee", "max_per_buyer": 6})
	}
	for _, sku := range monthLocations {
		s.create(sku, monthStock{onHand: 8}, monthBody{})
	}
	s.create("bulb", monthStock{onHand: 20, safetyStock: 2}, monthBody{})
	s.create(monthPreorder, monthStock{onHand: 2, backorderLimit: 12}, monthBody{})
	s.create(monthWaitlist, monthStock{onHand: 1}, monthBody{})
	s.create(monthDeleted, monthStock{onHand: 15}, monthBody{})
	s.create(monthOutlet, monthStock{}, monthBody{})
	s.put(monthPostage, monthBody{"tracked": false})
	s.put(monthBundle, monthBody{"components": monthComponents.lines()})
}

// work sends random requests. An operation that is listed several times is more frequent.
func (s *monthShop) work(operations int) {
	reserve := func() { s.reserve(s.randomCart()...) }
	restock := func() { s.restock(monthPick(s, s.trackedSKUs()...), 1+s.rnd.Int64N(12)) }
	count := func() {
		sku := monthPick(s, s.trackedSKUs()...)
		s.count(sku, max(0, s.stock[sku].onHand+s.rnd.Int64N(8)-4))
	}
	confirm := s.withPartOfAnOrder(func(o *monthOrder) monthUnits { return o.reserved }, s.confirm)
	unshipped := func(o *monthOrder) monthUnits { return o.unshipped }
	withBuyer := func(o *monthOrder) monthUnits { return o.withBuyer }
	all := slices.Concat(
		slices.Repeat([]func(){reserve}, 10), slices.Repeat([]func(){confirm}, 7), slices.Repeat([]func(){restock}, 3),
		slices.Repeat([]func(){s.withPartOfAnOrder(unshipped, s.ship)}, 6),
		[]func(){
			s.joinWaitlist, s.changeCart, s.cancelAny, count, s.loseUnits, s.moveUnit, s.changeBackorderLimit,
			s.withPartOfAnOrder(unshipped, s.exchange), s.withPartOfAnOrder(unshipped, s.returnUnshipped),
			s.withPartOfAnOrder(withBuyer, s.returnShipped), s.withPartOfAnOrder(withBuyer, s.cancelShipment),
		})
	for range operations {
		monthPick(s, all...)()
		s.bookOffers()
	}
}

// recentOrder returns one of the last orders that match, or nil.
func (s *monthShop) recentOrder(matches func(*monthOrder) bool) *monthOrder {
	const recent = 10
	orders := slices.DeleteFunc(slices.Clone(s.orders), func(o *monthOrder) bool { return !matches(o) })
	if len(orders) == 0 {
		return nil
	}
	return monthPick(s, orders[max(0, len(orders)-recent):]...)
}

// withPartOfAnOrder returns an operation that acts on all or some of the eligible units of a random order.
func (s *monthShop) withPartOfAnOrder(eligible func(*monthOrder) monthUnits, act func(*monthOrder, monthUnits)) func() {
	return func() {
		order := s.recentOrder(func(o *monthOrder) bool { return len(eligible(o)) > 0 })
		if order == nil {
			return
		}
		units := eligible(order).minus(nil)
		if s.rnd.IntN(3) == 0 {
			sku := monthPick(s, units.skus()...)
			units = monthUnits{sku: 1 + s.rnd.Int64N(units[sku])}
		}
		act(order, units)
	}
}

func (s *monthShop) randomCart() []api.Line {
	lamp := monthPick(s, api.Line{SKU: monthBundle}, api.Line{SKU: "bulb"},
		api.Line{AnyOf: &monthLocations}, api.Line{AnyOf: &monthLocations, Split: true})
	lines := []api.Line{lamp, {SKU: monthPick(s, monthSizes...)}, {SKU: monthPreorder}, {SKU: monthDeleted}, {SKU: monthPostage}, {SKU: monthOutlet}}
	if s.rnd.IntN(3) > 0 {
		s.rnd.Shuffle(len(lines), func(i, j int) { lines[i], lines[j] = lines[j], lines[i] })
	}
	lines = lines[:1+s.rnd.IntN(3)]
	for i := range lines {
		lines[i].Quantity = 1 + s.rnd.Int64N(3)
	}
	return lines
}

func (s *monthShop) addOrder(response apitest.Response, status api.Status) (order *monthOrder, units monthUnits) {
	var created api.Reservation
	response.Decode(s.t, &created)
	order = &monthOrder{id: created.ID, status: status, unshipped: monthUnits{}, withBuyer: monthUnits{}}
	s.orders = append(s.orders, order)
	return order, monthUnitsOf(created.Lines)
}

// reserve returns the new order, or nil after a rejection.
func (s *monthShop) reserve(cart ...api.Line) *monthOrder {
	body := monthBody{"lines": cart, "buyer_id": fmt.Sprint("buyer-", s.rnd.IntN(30)), "ttl_seconds": monthTTLSeconds}
	response, isAccepted := s.post(s.node.HTTP, "/v1/reservations", body)
	if !isAccepted {
		var problem api.Problem
		response.Decode(s.t, &problem)
		s.reject(cart, &problem)
		return nil
	}
	order, units := s.addOrder(response, api.StatusReserved)
	s.setReserved(order, units)
	return order
}

func (s *monthShop) joinWaitlist() {
	body := monthBody{"sku": monthWaitlist, "quantity": 1, "buyer_id": fmt.Sprint("waiting-", s.keyCount), "ttl_seconds": monthTTLSeconds}
	if response, isAccepted := s.post(s.node.HTTP, "/v1/waitlist", body); isAccepted {
		s.addOrder(response, api.StatusWaiting)
	}
}

// bookOffers waits until the waitlist has taken the available units.
func (s *monthShop) bookOffers() {
	await.Eventually(s.t, "the waitlist has taken the available units", func() error {
		for _, order := range s.orders {
			if order.status != api.StatusWaiting || s.levels(monthWaitlist).Available == 0 {
				continue
			}
			var got api.Reservation
			apitest.MustCall(s.t, http.StatusOK, http.MethodGet, s.node.HTTP, "/v1/reservations/"+order.id, "", nil).Decode(s.t, &got)
			order.status = got.Status
			if got.Status == api.StatusReserved {
				s.setReserved(order, monthUnits{monthWaitlist: 1})
			}
		}
		isWaiting := slices.ContainsFunc(s.orders, func(o *monthOrder) bool { return o.status == api.StatusWaiting })
		if isWaiting && s.levels(monthWaitlist).Available > 0 {
			return fmt.Errorf("the books have %+v", s.levels(monthWaitlist))
		}
		return nil
	})
}

func (s *monthShop) changeCart() {
	order := s.recentOrder(func(o *monthOrder) bool { return len(o.reserved) > 0 && o.reserved[monthWaitlist] == 0 })
	if order == nil {
		return
	}
	if response, isAccepted := s.post(s.node.HTTP, "/v1/reservations/"+order.id+"/change", monthBody{"lines": s.randomCart()}); isAccepted {
		var changed api.Reservation
		response.Decode(s.t, &changed)
		s.setReserved(order, monthUnitsOf(changed.Lines))
	}
}

func (s *monthShop) cancelAny() {
	if order := s.recentOrder(func(o *monthOrder) bool { return len(o.reserved) > 0 || o.status == api.StatusWaiting }); order != nil {
		s.cancel(order)
	}
}

func (s *monthShop) cancel(order *monthOrder) {
	if s.act(order, "cancel", nil) {
		s.end(order, api.StatusCanceled)
	}
}

func (s *monthShop) confirm(order *monthOrder, units monthUnits) {
	if s.act(order, "confirm", monthBody{"lines": units.lines()}) {
		s.today().sold.add(units, 1)
		s.today().released.add(order.reserved.minus(units), 1)
		order.status = api.StatusConfirmed
		order.reserved = nil
		order.unshipped.add(units, 1)
	}
}

func (s *monthShop) exchange(order *monthOrder, old monthUnits) {
	sku := monthPick(s, monthSizes[0], monthPreorder, monthBundle)
	replacement := monthUnits{sku: 1}
	if sku == monthBundle {
		replacement = monthComponents
	}
	if slices.ContainsFunc(replacement.skus(), func(sku string) bool { return old[sku] > 0 }) {
		return
	}
	if s.act(order, "exchange", monthBody{"lines": monthUnits{sku: 1}.lines(), "instead_of": old.lines()}) {
		order.unshipped.add(old, -1)
		order.unshipped.add(replacement, 1)
		s.today().returned.add(old, 1)
		s.today().sold.add(replacement, 1)
		s.take(replacement)
	}
}

func (s *monthShop) ship(order *monthOrder, units monthUnits) {
	if s.act(order, "ship", monthBody{"lines": units.lines()}) {
		order.unshipped.add(units, -1)
		order.withBuyer.add(units, 1)
		s.move("shipped", units, -1)
	}
}

func (s *monthShop) cancelShipment(order *monthOrder, units monthUnits) {
	if s.act(order, "cancel-shipment", monthBody{"lines": units.lines(), "happened_at": s.afterAllCounts()}) {
		order.unshipped.add(units, 1)
		order.withBuyer.add(units, -1)
		s.move("shipped", units, 1)
	}
}

func (s *monthShop) returnUnshipped(order *monthOrder, units monthUnits) {
	disposition := monthPick(s, "resell", "resell", "write_off")
	if units[monthPreorder] > 0 { // Backordered units cannot be written off, and the books do not know which units those are.
		disposition = "resell"
	}
	if !s.act(order, "return", monthBody{"lines": units.lines(), "from": "unshipped", "disposition": disposition}) {
		return
	}
	order.unshipped.add(units, -1)
	s.today().returned.add(units, 1)
	if disposition == "write_off" {
		s.move("shipped", units, -1)
	}
}

func (s *monthShop) returnShipped(order *monthOrder, units monthUnits) {
	disposition := monthPick(s, "resell", "write_off", "outlet")
	body := monthBody{"lines": units.lines(), "from": "shipped", "disposition": disposition}
	if disposition == "outlet" {
		line := units.lines()[0]
		if line.SKU == monthOutlet || line.SKU == monthPostage {
			return
		}
		units = monthUnits{line.SKU: line.Quantity}
		line.RestockSKU = monthOutlet
		body = monthBody{"lines": []api.Line{line}, "from": "shipped", "happened_at": s.afterAllCounts()}
	}
	if !s.act(order, "return", body) {
		return
	}
	order.withBuyer.add(units, -1)
	s.today().returned.add(units, 1)
	switch disposition {
	case "resell":
		s.move("shipped", units, 1)
	case "outlet":
		s.move("restocked", monthUnits{monthOutlet: units.lines()[0].Quantity}, 1)
	}
}

func (s *monthShop) restock(sku string, units int64) {
	reference := fmt.Sprint("PO-", s.keyCount)
	if s.changeStock(sku, "restock", monthBody{"quantity": units, "reference": reference}) {
		s.move("restocked", monthUnits{sku: units}, 1)
		s.deliveries[reference] = units
	}
}

func (s *monthShop) count(sku string, counted int64) {
	settledAt := s.waitForLevels(sku) // The count includes all earlier movements.
	if s.changeStock(sku, "count", monthBody{"counted": counted, "counted_at": settledAt}) {
		s.move("counted", monthUnits{sku: counted - s.stock[sku].onHand}, 1)
	}
}

func (s *monthShop) loseUnits() {
	sku := monthPick(s, s.trackedSKUs()...)
	units := 1 + s.rnd.Int64N(3)
	if s.changeStock(sku, "adjust", monthBody{"delta": -units, "allow_negative": true, "reason": "damaged"}) {
		s.move("adjusted", monthUnits{sku: units}, -1)
	}
}

func (s *monthShop) moveUnit() {
	if s.changeStock(monthLocations[0], "move", monthBody{"to_sku": monthLocations[1], "quantity": 1}) {
		s.move("moved", monthUnits{monthLocations[0]: -1, monthLocations[1]: 1}, 1)
	}
}

func (s *monthShop) changeBackorderLimit() { s.setBackorderLimit(8 + s.rnd.Int64N(12)) }

func (s *monthShop) setBackorderLimit(limit int64) {
	apitest.MustCall(s.t, http.StatusOK, http.MethodPatch, s.node.Ops, "/v1/skus/"+monthPreorder, "", monthBody{"backorder_limit": limit})
	s.stock[monthPreorder].backorderLimit = limit
}

// waitForLevels waits until the API has the levels of the books, and the shards have acknowledged all messages. It
// returns the time of the shards' last change.
func (s *monthShop) waitForLevels(sku string) (settledAt api.Time) {
	await.Eventually(s.t, "the stock of "+sku+" matches the books", func() error {
		var audit api.Audit
		s.get("/v1/skus/"+sku+"/audit", &audit)
		for _, shard := range audit.Shards {
			settledAt = max(settledAt, shard.AsOf)
			if !slices.Equal(shard.Vector.Sent, shard.Vector.Acked) {
				return fmt.Errorf("shard %d has unacknowledged messages", shard.Shard)
			}
		}
		if got, want := monthLevelsOf(&audit.Sums), s.levels(sku); got != want {
			return fmt.Errorf("the levels are %+v, want %+v", got, want)
		}
		return nil
	})
	return settledAt
}

// afterAllCounts returns a time for a movement that no inventory count has included. Any SKU shows the time of the shards.
func (s *monthShop) afterAllCounts() api.Time { return s.waitForLevels(monthOutlet) + 1 }

func monthLevelsOf(sums *api.Sums) monthLevels {
	return monthLevels{OnHand: sums.OnHand, Available: sums.Available + sums.InTransit, Reserved: sums.Reserved, Committed: sums.Committed}
}
