package cli

// This part of the shelf test sends requests too early, too late, twice or without a required field. Its rules are:
//   - A request that cannot work fails, changes nothing, and does not spend its idempotency key.
//   - A retry changes nothing, even after the opposite change.
//   - A count file that is unclear or incomplete changes nothing.

import (
	"fmt"
	"maps"
	"net/http"
	"strings"

	"stockade/router/api"
)

// spareSKU is an empty shelf that belongs to no shop.
const spareSKU = "spare"

// makeError makes one error about an unshipped order, if there is one, and one error about a SKU. The shop must report each
// shipment. No error changes the units on a shelf.
func (s *shelfSimulation) makeError(shop *shelfShop) {
	aboutOrder := []func(*shelfShop, *shelfOrder){s.returnEarly, s.cancelShipmentEarly, s.shipCanceledOrder}
	if !s.cluster.isBeforeUpgrade {
		aboutOrder = append(aboutOrder, s.retryKeylessShipment, s.retryKeylessReturn)
	}
	if len(shop.unshipped) > 0 {
		pickOne(s.rnd, aboutOrder...)(shop, pickOne(s.rnd, shop.unshipped...))
	}
	aboutSKU := []func(*shelfShop, string){
		s.omitKeys, s.moveWithBackAt, s.shipUntilFarCutoff, s.retryMove, s.retryResume, s.retryPolicyChange, s.importUnclearRows,
	}
	if product := pickOne(s.rnd, shop.products...); product.books.isListed() {
		pickOne(s.rnd, aboutSKU...)(shop, product.sku)
	}
	s.checkShelves(shop.products...)
}

// expectCode sends a request, or runs its command if it has one. An empty code means success.
func (s *shelfSimulation) expectCode(sku string, r toolRequest, want string) {
	s.t.Helper()
	usesCLI := r.args != nil && s.rnd.IntN(3) == 0
	s.tracef("request for %s: %s %v (key %q, CLI %t)", sku, r.path, r.body, r.key, usesCLI)
	if got := s.send(r, usesCLI, new(struct{})).Code; got != want {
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

// noteDeparture tells the checks that the units of an order have stopped being committed, although the shelf is the same.
func (s *shelfSimulation) noteDeparture(order *shelfOrder) {
	m := &shelfMovement{product: order.product, soldUnits: order.units, at: s.now}
	order.product.movements = append(order.product.movements, m)
	s.bookMovement(m, s.now)
}

// noteWholeReturn is noteDeparture for an order that has ended, which also frees its use of a quota.
func (s *shelfSimulation) noteWholeReturn(shop *shelfShop, order *shelfOrder) {
	s.noteDeparture(order)
	shop.forgetUnshipped(order)
	order.product.store.quotaUses++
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
	s.noteWholeReturn(shop, order)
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
	s.noteDeparture(order)
}

// newKeylessRequest returns a request that has no command, because the commands always send a key.
func newKeylessRequest(verb, id string) toolRequest {
	return toolRequest{path: "/v1/reservations/" + id + "/" + verb, body: map[string]any{}}
}

// retryKeylessShipment voids the label of an order between its shipment and the retry of that shipment.
func (s *shelfSimulation) retryKeylessShipment(shop *shelfShop, order *shelfOrder) {
	s.tally["errors: retried shipments without a key"]++
	sku := order.product.sku
	cancellation := newWholeOrderRequest("cancel-shipment", order.id, shop.nextName("label"))
	cancellation.set("happened_at", formatPaperTime(s.now))

	s.expectCode(sku, newWholeOrderRequest("ship", order.id, shop.nextName("shipment")), "")
	s.expectNoChange(sku, newKeylessRequest("ship", order.id), "")
	s.expectCode(sku, cancellation, "")
	s.expectNoChange(sku, newKeylessRequest("ship", order.id), keyRequired)
	s.noteDeparture(order)
}

// retryKeylessReturn lets the first unit of an order leave and come back. The retry of that return follows the second shipment.
func (s *shelfSimulation) retryKeylessReturn(shop *shelfShop, order *shelfOrder) {
	if order.units == 1 {
		return
	}
	s.tally["errors: retried returns without a key"]++
	sku := order.product.sku
	firstShipment := newOrderRequest("ship", order.id, sku, 1)
	firstShipment.key = shop.nextName("shipment")
	keyless := newKeylessRequest("return", order.id)
	keyless.body["from"] = "shipped"

	s.expectCode(sku, firstShipment, "")
	s.expectCode(sku, keyless, "")
	s.expectCode(sku, newWholeOrderRequest("ship", order.id, shop.nextName("shipment")), "")
	s.expectNoChange(sku, keyless, keyRequired)
	keyless.key = shop.nextName("return")
	s.expectCode(sku, keyless, "")
	s.noteWholeReturn(shop, order)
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
	s.noteWholeReturn(shop, order)
}

func (s *shelfSimulation) omitKeys(_ *shelfShop, sku string) {
	s.tally["errors: missing keys"]++
	adjustment := toolRequest{path: "/v1/skus/" + sku + "/adjust", body: map[string]any{"delta": 1, "reason": "found"}}
	move := newMoveRequest(sku, spareSKU, 1, "")
	move.args = nil // The commands always send a key.
	s.expectNoChange(sku, adjustment, "invalid-request")
	s.expectNoChange(sku, move, "invalid-request")
}

func (s *shelfSimulation) moveWithBackAt(shop *shelfShop, sku string) {
	s.tally["errors: moves with back_at"]++
	move := newMoveRequest(sku, spareSKU, 1, shop.nextName("move"))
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

// retryMove carries a unit to the spare shelf and back, and then retries the first move.
func (s *shelfSimulation) retryMove(shop *shelfShop, sku string) {
	if s.cluster.levels[sku]["available"] == 0 {
		return
	}
	s.tally["errors: retried moves"]++
	move := newMoveRequest(sku, spareSKU, 1, shop.nextName("move"))
	s.expectCode(sku, move, "")
	s.expectCode(sku, newMoveRequest(spareSKU, sku, 1, shop.nextName("move")), "")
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

// expectRejectedFile imports a count of which a row or the whole file must be rejected, and checks that a SKU keeps its stock.
func (s *shelfSimulation) expectRejectedFile(sku, file string, parameters map[string]string, want string) {
	all := map[string]string{"existing": "count", "shipped": "none", "counted_at": formatPaperTime(s.now)}
	maps.Copy(all, parameters)
	before := s.cluster.levels[sku]
	result := s.importFile(&paperEntry{tool: shelfTool{usesCLI: s.rnd.IntN(3) == 0}}, stockFile{file, []string{sku}, all})
	if len(result.rejections) == 0 {
		s.failf(sku, "the import of %q with %v succeeded, want %s", file, all, want)
	}
	for _, problem := range result.rejections {
		if problem.Code != want {
			s.failf(sku, "the import of %q with %v was rejected with %+v, want %s", file, all, problem, want)
		}
	}
	s.cluster.readLevels(sku)
	s.checkLevels(sku, "its state before the import", before)
}

func (s *shelfSimulation) importUnclearRows(_ *shelfShop, sku string) {
	s.tally["errors: unclear rows"]++
	s.expectRejectedFile(sku, erpHeadings+sku+";Gr\xF6\xDFe;;0\r\n", nil, "invalid-request")
	allowsCreation := map[string]string{"allow": api.ObjectionCountCreatesSKU}
	s.expectRejectedFile(sku, erpHeadings+strings.ToUpper(sku)+";Gr\xF6\xDFe;5;0\r\n", allowsCreation, api.ObjectionSimilarSKU)
}

// importIncompleteCatalog imports the first row of a large count, with the right prefix and with a mistyped one.
func (s *shelfSimulation) importIncompleteCatalog() {
	const headings, size = "sku,on_hand\n", 102
	catalog := stockFile{content: headings}
	for i := range size {
		catalog.skus = append(catalog.skus, fmt.Sprint("catalog:", i))
		catalog.content += catalog.skus[i] + ",5\n"
	}
	catalog.parameters = map[string]string{"counted_at": formatPaperTime(s.now.Add(-officeDuration))}
	s.checkAccepted("the catalog", s.importFile(&paperEntry{}, catalog))
	last, firstRow := catalog.skus[size-1], headings+catalog.skus[0]+",5\n"
	s.cluster.readLevels(last)
	s.expectRejectedFile(last, firstRow, map[string]string{"missing": "zero", "prefix": "catalog:"}, api.ObjectionEmptiesCatalog)
	s.expectRejectedFile(last, firstRow, map[string]string{"missing": "zero", "prefix": "catlog:"}, "invalid-request")
}
