package main

// This part of the shelf test sends requests too early, too late, twice or without a required field. Its rules are:
//   - A request that cannot work fails, changes nothing, and does not spend its idempotency key.
//   - A retry changes nothing, even after the opposite change.

import (
	"net/http"
)

// makeError makes one error about an unshipped order, if there is one, and one error about a SKU. The shop must report each
// shipment. No error changes the units on a shelf.
func (s *shelfSimulation) makeError(shop *shelfShop) {
	aboutSKU := []func(*shelfShop, string){s.omitKeys, s.moveWithBackAt, s.shipUntilFarCutoff, s.retryMove, s.retryResume, s.retryPolicyChange}
	aboutOrder := []func(*shelfShop, *shelfOrder){s.returnEarly, s.cancelShipmentEarly, s.shipCanceledOrder}
	if len(shop.unshipped) > 0 {
		aboutOrder[s.rnd.IntN(len(aboutOrder))](shop, shop.unshipped[s.rnd.IntN(len(shop.unshipped))])
	}
	aboutSKU[s.rnd.IntN(len(aboutSKU))](shop, shop.someProducts()[0].sku)
	s.checkShelves(shop)
}

// expectCode sends a request, or runs its command if it has one. An empty code means success.
func (s *shelfSimulation) expectCode(sku string, r toolRequest, want string) {
	s.t.Helper()
	usesCLI := r.args != nil && s.rnd.IntN(3) == 0
	s.tracef("request for %s: %s %v (key %q, CLI %t)", sku, r.path, r.body, r.key, usesCLI)
	if got := s.send(r, usesCLI, new(struct{})); got != want {
		s.failf(sku, "%s returned the code %q, want %q", r.path, got, want)
	}
	s.cluster.readLevels(sku)
}

// expectNoChange is like expectCode, but also checks that the stock stays the same.
func (s *shelfSimulation) expectNoChange(sku string, r toolRequest, want string) {
	s.t.Helper()
	before := s.cluster.levels[sku]
	s.expectCode(sku, r, want)
	s.checkLevels(sku, "its state before the request", before)
}

func newWholeOrderRequest(verb, id, key string) toolRequest {
	return toolRequest{
		path: "/v1/reservations/" + id + "/" + verb, key: key, body: map[string]any{}, args: []string{"reservation", verb, id, "--all"},
	}
}

// returnEarly lets an order leave and come back. The return is reported before the shipment, and then without its kind of units.
func (s *shelfSimulation) returnEarly(shop *shelfShop, order *shelfOrder) {
	s.tally["errors: early returns"]++
	sku, key := order.product.sku, shop.nextName("return")
	withFrom := newWholeOrderRequest("return", order.id, key)
	withFrom.set("from", "shipped")
	shipment := newWholeOrderRequest("ship", order.id, shop.nextName("shipment"))

	s.expectNoChange(sku, withFrom, "lines-exceed-reservation")
	s.expectCode(sku, shipment, "")
	s.expectNoChange(sku, newWholeOrderRequest("return", order.id, key), "from-required")
	s.expectCode(sku, withFrom, "")
	s.expectNoChange(sku, withFrom, "")
	s.expectNoChange(sku, shipment, "")
	shop.forgetUnshipped(order)
}

// cancelShipmentEarly voids the label of an order that never left. The cancellation is reported before the shipment.
func (s *shelfSimulation) cancelShipmentEarly(shop *shelfShop, order *shelfOrder) {
	s.tally["errors: early canceled shipments"]++
	sku := order.product.sku
	shipment := newWholeOrderRequest("ship", order.id, shop.nextName("shipment"))
	shipment.set("happened_at", formatPaperTime(s.now))
	cancellation := newWholeOrderRequest("cancel-shipment", order.id, shop.nextName("label"))
	cancellation.set("happened_at", formatPaperTime(s.now))

	s.expectNoChange(sku, cancellation, "lines-exceed-reservation")
	s.expectCode(sku, shipment, "")
	s.expectCode(sku, cancellation, "")
	s.expectNoChange(sku, cancellation, "")
	s.expectNoChange(sku, shipment, "")
}

// shipCanceledOrder cancels an order, which needs no kind of units, and then reports its shipment.
func (s *shelfSimulation) shipCanceledOrder(shop *shelfShop, order *shelfOrder) {
	s.tally["errors: shipments of canceled orders"]++
	sku := order.product.sku
	cancellation := newWholeOrderRequest("return", order.id, shop.nextName("cancellation"))
	if s.rnd.IntN(2) == 0 {
		cancellation.set("from", "unshipped")
	}
	s.expectCode(sku, cancellation, "")
	s.expectNoChange(sku, newWholeOrderRequest("ship", order.id, shop.nextName("shipment")), "reservation-canceled")
	s.expectNoChange(sku, cancellation, "")
	shop.forgetUnshipped(order)
}

func newMoveRequest(from, to, key string) toolRequest {
	r := newSKURequest("move", from)
	r.key = key
	r.body["quantity"] = 1
	r.args = append(r.args, "1")
	r.set("to_sku", to)
	return r
}

func (s *shelfSimulation) omitKeys(_ *shelfShop, sku string) {
	s.tally["errors: missing keys"]++
	adjustment := toolRequest{path: "/v1/skus/" + sku + "/adjust", body: map[string]any{"delta": 1, "reason": "found"}}
	move := newMoveRequest(sku, twinOf(sku), "")
	move.args = nil // The commands always send a key.
	s.expectNoChange(sku, adjustment, "invalid-request")
	s.expectNoChange(sku, move, "invalid-request")
}

func (s *shelfSimulation) moveWithBackAt(shop *shelfShop, sku string) {
	s.tally["errors: moves with back_at"]++
	move := newMoveRequest(sku, twinOf(sku), shop.nextName("move"))
	move.body["back_at"] = formatPaperTime(s.now.Add(shiftDuration))
	move.args = nil // The command has no such flag.
	s.expectNoChange(sku, move, "invalid-request")
}

func (s *shelfSimulation) shipUntilFarCutoff(shop *shelfShop, sku string) {
	s.tally["errors: far cutoffs"]++
	bulk := toolRequest{path: "/v1/bulk", body: map[string]any{"skus": []string{sku}}, args: []string{"sku", "bulk", "--yes", sku}}
	for _, r := range []toolRequest{newSKURequest("ship", sku), bulk} {
		r.key = shop.nextName("pickup")
		r.set("sold_before", formatPaperTime(s.now.Add(2*officeDuration)))
		s.expectNoChange(sku, r, "invalid-request")
	}
}

// retryMove carries a unit to the twin's shelf and back, and then retries the first move.
func (s *shelfSimulation) retryMove(shop *shelfShop, sku string) {
	if s.cluster.levels[sku]["available"] == 0 {
		return
	}
	s.tally["errors: retried moves"]++
	move := newMoveRequest(sku, twinOf(sku), shop.nextName("move"))
	s.expectCode(sku, move, "")
	s.expectCode(sku, newMoveRequest(twinOf(sku), sku, shop.nextName("move")), "")
	s.expectNoChange(sku, move, "")
}

func (s *shelfSimulation) retryResume(shop *shelfShop, sku string) {
	s.tally["errors: retried resumes"]++
	pause, resume := newSKURequest("pause", sku), newSKURequest("resume", sku)
	resume.key = shop.nextName("resume")
	for _, r := range []toolRequest{pause, resume, pause, resume} {
		s.expectNoChange(sku, r, "")
	}
	if !s.cluster.readSKU(sku).Paused {
		s.failf(sku, "the retry of a resume has reverted a later pause, want the SKU to stay paused")
	}
	resume.key = shop.nextName("resume")
	s.expectNoChange(sku, resume, "")
}

func (s *shelfSimulation) retryPolicyChange(shop *shelfShop, sku string) {
	s.tally["errors: retried policy changes"]++
	setLimit := func(units int) toolRequest {
		r := toolRequest{
			method: http.MethodPatch, path: "/v1/skus/" + sku, key: shop.nextName("policy"),
			body: map[string]any{}, args: []string{"sku", "set", sku},
		}
		r.set("max_per_reservation", units)
		return r
	}
	const firstLimit, laterLimit = 100, 200 // No order of the test reaches them.
	first := setLimit(firstLimit)
	for _, r := range []toolRequest{first, setLimit(laterLimit), first} {
		s.expectNoChange(sku, r, "")
	}
	if got := s.cluster.readSKU(sku).MaxPerReservation; got != laterLimit {
		s.failf(sku, "the limit is %d after the retry of an earlier change, want %d", got, laterLimit)
	}
}
