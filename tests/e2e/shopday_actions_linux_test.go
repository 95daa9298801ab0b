package e2e

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

const (
	shortTTLSeconds = 600     // expires during the night
	longTTLSeconds  = 432_000 // five days
	longAgo         = "1999-12-31T00:00:00Z"
)

var customers = []string{"ann", "bob", "eve"}

// randomCustomer returns a random buyer ID that only this shop uses.
func (s *modelShop) randomCustomer() string {
	return s.name + "-" + customers[s.rand.IntN(len(customers))]
}

// shopActions lists the actions of a shop, each with its relative frequency.
var shopActions = []struct {
	weight int
	do     func(*modelShop)
}{
	{5, (*modelShop).createOrder}, {2, (*modelShop).retryReserve}, {2, (*modelShop).changeCart}, {1, (*modelShop).changeBuyer}, {1, (*modelShop).extend},
	{1, (*modelShop).cancelRandomOrder}, {4, (*modelShop).confirmRandomOrder}, {3, (*modelShop).ship}, {3, (*modelShop).returnUnits}, {1, (*modelShop).shipSoldBefore},
	{1, (*modelShop).restock}, {1, (*modelShop).adjust}, {1, (*modelShop).countStock}, {1, (*modelShop).moveToOtherSKU},
	{1, (*modelShop).pauseRandomSKU}, {1, (*modelShop).setPolicy}, {5, (*modelShop).retryRandomOperation},
	{2, (*modelShop).createAnyOfOrder}, {2, (*modelShop).exchange},
	{2, (*modelShop).cancelShipment}, {1, (*modelShop).returnToOtherSKU},
}

// runRandomAction runs one of the shopActions. It then restocks any shortfall, and resumes each paused SKU with a
// probability of one in four.
func (s *modelShop) runRandomAction() {
	var all []func(*modelShop)
	for _, a := range shopActions {
		all = append(all, slices.Repeat([]func(*modelShop){a.do}, a.weight)...)
	}
	all[s.rand.IntN(len(all))](s)
	s.restockShortfalls()
	for _, g := range s.skus {
		if g.paused && s.rand.IntN(4) == 0 {
			s.togglePause(g)
		}
	}
}

// newKey returns a new idempotency key. Half of the keys are UUIDv7 values, whose timestamp is now or one night
// ago.
func (s *modelShop) newKey(word string) string {
	s.keyCount++
	if s.rand.IntN(2) == 0 {
		return s.timedKey(time.Duration(s.rand.IntN(2)) * nightDuration)
	}
	return fmt.Sprint(s.name, "-", word, "-", s.keyCount)
}

// timedKey returns a UUIDv7 with the given age.
func (s *modelShop) timedKey(age time.Duration) string {
	ms := s.now().Add(-age).UnixMilli()
	return fmt.Sprintf("%08x-%04x-7%03x-8%03x-%012x", ms>>16, ms&0xffff, s.rand.IntN(1<<12), s.rand.IntN(1<<12), s.rand.Int64N(1<<48))
}

// randomOrder returns a random order that satisfies match, or nil if there is none.
func (s *modelShop) randomOrder(match func(*modelOrder) bool) *modelOrder {
	var all []*modelOrder
	for _, o := range s.orders {
		if match(o) {
			all = append(all, o)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all[s.rand.IntN(len(all))]
}

func (s *modelShop) randomSKU() *modelSKU { return s.skus[s.rand.IntN(len(s.skus))] }

// randomCart returns at least one random line, sorted by SKU.
func (s *modelShop) randomCart() (lines []api.Line) {
	for len(lines) == 0 {
		for _, g := range s.skus {
			if s.rand.IntN(2) == 0 {
				lines = append(lines, api.Line{SKU: g.sku, Quantity: 1 + s.rand.Int64N(3)})
			}
		}
	}
	return s.maybeEnlarge(lines)
}

// randomPart returns a random, non-empty part of the given lines. It returns nil if there are no lines.
func (s *modelShop) randomPart(all []api.Line) (lines []api.Line) {
	for len(lines) == 0 && len(all) > 0 {
		for _, l := range all {
			if n := s.rand.Int64N(l.Quantity + 1); n > 0 {
				lines = append(lines, api.Line{SKU: l.SKU, Quantity: n})
			}
		}
	}
	return lines
}

// createOrder creates an order with a random cart. One in six orders expires after a second.
func (s *modelShop) createOrder() {
	o := &modelOrder{key: s.newKey("order"), cart: s.randomCart(), ttlSeconds: shortTTLSeconds, endedDay: s.day}
	if s.rand.IntN(6) == 0 {
		o.ttlSeconds = 1
	}
	if s.rand.IntN(4) > 0 {
		o.originalBuyer = s.randomCustomer()
	}
	s.orders = append(s.orders, o)
	s.sendReserve(o)
}

// reserveRequest returns the reserve request of the order, for the given cart.
func (o *modelOrder) reserveRequest(cart []api.Line) shopRequest {
	body := map[string]any{"lines": cart, "ttl_seconds": o.ttlSeconds}
	if o.originalBuyer != "" {
		body["buyer_id"] = o.originalBuyer
	}
	return shopRequest{path: "/v1/reservations", key: o.key, body: body, batchPath: "/v1/reservations/batch"}
}

// statusInReplay is the status that a replay reports. A sale of which all units were returned counts as canceled.
func (o *modelOrder) statusInReplay() api.Status {
	if o.isConfirmed() && o.totalUnits() == 0 {
		return api.StatusCanceled
	}
	return o.status
}

// sendReserve sends the reserve request of an order, for the first time or as a retry, and checks the response.
func (s *modelShop) sendReserve(o *modelOrder) {
	// The router fills such a line from the figures in rejections, which can be this old.
	if o.cart[0].InParts() {
		time.Sleep(allocator.MaxRejectionCutAgeMillis * time.Millisecond)
	}
	got := s.send(o.reserveRequest(o.cart))
	switch {
	case s.failed:
	case o.status != "" && !s.mayBePurged(o), o.status != "" && got.ID == o.id:
		if now := cmp.Or(got.StatusNow, got.Status); got.ID != o.id || now != o.statusInReplay() {
			s.fail("the retry of the reserve request returned %s %s, want the order %v", got.ID, now, o)
		}
	default:
		*o = modelOrder{key: o.key, originalBuyer: o.originalBuyer, buyer: o.originalBuyer, cart: o.cart, ttlSeconds: o.ttlSeconds, endedDay: s.day, revision: 1}
		if o.cart[0].InParts() {
			s.checkAnyOfResponse(o, got)
			return
		}
		code := s.rejectionCode(o, o.originalBuyer, o.cart)
		for end := time.Now().Add(settleTimeout); code == "" && s.activeShards > 1 && got.code == "insufficient-stock" && time.Now().Before(end); {
			got = s.send(o.reserveRequest(o.cart)) // The units may just have been released in another shard.
		}
		if s.expectCode(got, code); code == "" && !s.failed {
			o.id = got.ID
			o.reserve(o.cart)
			if o.ttlSeconds < shortTTLSeconds {
				s.waitForExpiry(o)
			}
		}
	}
}

// retryReserve retries the reserve request of a random order, whatever its state. If the cart has changed since, it
// sometimes sends the current cart. That request must be rejected with an error that names the reservation.
func (s *modelShop) retryReserve() {
	o := s.randomOrder(func(*modelOrder) bool { return true })
	if o == nil {
		return
	}
	now := o.linesBy(func(l *orderLine) int64 { return l.units })
	if o.status == "" || s.mayBePurged(o) || len(now) == 0 || slices.Equal(now, o.cart) || s.rand.IntN(2) == 0 {
		s.sendReserve(o)
		return
	}
	got := s.send(o.reserveRequest(now))
	if s.expectCode(got, "idempotency-key-reused"); !strings.Contains(string(got.body), o.id) {
		s.fail("the error does not name the reservation of the order %v", o)
	}
}

// waitForExpiry waits until the reservation of an order has expired, and updates the model.
func (s *modelShop) waitForExpiry(o *modelOrder) {
	err := await.Poll(clitest.Timeout, func() error {
		got := s.sendWithRetries(shopRequest{method: http.MethodGet, path: "/v1/reservations/" + o.id}, 0, false)
		if got.Status != api.StatusExpired {
			return fmt.Errorf("%d %s", got.status, got.body)
		}
		return nil
	})
	o.status = api.StatusExpired
	if err != nil {
		s.fail("the order %v did not expire: %v", o, err)
	}
}

// requestBuilder returns a function that builds a request for an operation on the order. The function uses the
// reservation ID that the order has when it is called.
func (o *modelOrder) requestBuilder(op, key string, match int64, body map[string]any) func() shopRequest {
	return func() shopRequest {
		return shopRequest{
			path: "/v1/reservations/" + o.id + "/" + op, key: key, ifMatch: match, body: body,
			batchPath: "/v1/actions/batch", itemFields: map[string]any{"op": strings.ReplaceAll(op, "-", "_"), "id": o.id},
		}
	}
}

// rejectionByStatus gives the error code for an operation that the status of a reservation forbids.
var rejectionByStatus = map[api.Status]string{
	api.StatusCanceled: "reservation-canceled", api.StatusConfirmed: "reservation-confirmed", api.StatusExpired: "reservation-expired",
	"": "reservation-not-found",
}

// randomRevision returns a revision for If-Match: usually 0 for none, and otherwise the current or the previous
// one.
func (s *modelShop) randomRevision(o *modelOrder) int64 {
	return []int64{0, 0, 0, o.revision, max(1, o.revision-1)}[s.rand.IntN(5)]
}

// changeCart changes an order to a random cart, which can have a line with the quantity 0.
func (s *modelShop) changeCart() {
	lines := s.randomCart()
	if gone := s.randomSKU().sku; quantityOf(lines, gone) == 0 {
		lines = append(lines, api.Line{SKU: gone})
	}
	s.change(lines, "")
}

// changeBuyer assigns an order to a buyer, as when a guest logs in.
func (s *modelShop) changeBuyer() {
	buyerID := s.randomCustomer()
	// A shard cannot see the buyer's units in other shards, so use a buyer without any.
	if s.activeShards > 1 {
		s.keyCount++
		buyerID = fmt.Sprint(s.name, "-new-", s.keyCount)
	}
	s.change(nil, buyerID)
}

func (s *modelShop) change(lines []api.Line, buyer string) {
	o := s.randomOrder(func(o *modelOrder) bool { return o.id != "" && (o.status == api.StatusReserved || s.rand.IntN(8) == 0) })
	if o == nil {
		return
	}
	body, match := map[string]any{}, s.randomRevision(o)
	if lines != nil {
		body["lines"] = lines
	}
	if buyer != "" {
		body["buyer_id"] = buyer
	}
	s.enqueue(&shopOperation{buildRequest: o.requestBuilder("change", s.timedKey(0), match, body), order: o, storesRejection: true, keyIsPurged: true, apply: func() string {
		buyerID, wanted := cmp.Or(buyer, o.buyer), slices.DeleteFunc(slices.Clone(lines), func(l api.Line) bool { return l.Quantity == 0 })
		if lines == nil {
			wanted = o.linesBy(func(l *orderLine) int64 { return l.units })
		}
		switch {
		case o.status != api.StatusReserved:
			return rejectionByStatus[o.status]
		case match != 0 && match != o.revision:
			return "precondition-failed"
		}
		if code := s.rejectionCode(o, buyerID, wanted); code != "" {
			return code
		}
		o.reserve(wanted)
		o.buyer, o.revision = buyerID, o.revision+1
		return ""
	}})
}

// confirmRandomOrder confirms all or part of a random order, which may be expired or already confirmed.
func (s *modelShop) confirmRandomOrder() {
	o := s.randomOrder(func(o *modelOrder) bool { return o.id != "" })
	if o == nil {
		return
	}
	body, match := map[string]any{}, int64(0)
	lines := s.randomPart(o.linesBy(func(l *orderLine) int64 { return l.units }))
	if o.isConfirmed() && s.rand.IntN(2) == 0 {
		lines = o.confirmedLines
	}
	if len(lines) > 0 && s.rand.IntN(3) == 0 {
		body["lines"] = lines
	} else if lines = nil; o.status == api.StatusReserved {
		match = s.randomRevision(o)
	}
	s.confirm(o, lines, match, body)
}

func (s *modelShop) confirm(o *modelOrder, lines []api.Line, match int64, body map[string]any) {
	m := o.requestBuilder("confirm", "", match, body)()
	s.sendAndCheck(&shopOperation{buildRequest: func() shopRequest { return m }, order: o, apply: func() string {
		switch {
		case o.status == "", o.status == api.StatusCanceled:
			return rejectionByStatus[o.status]
		case !o.isConfirmed() && match != 0 && match != o.revision:
			return "precondition-failed"
		case o.isConfirmed() && o.totalUnits() == 0:
			return "reservation-canceled"
		case o.isConfirmed() && (match != 0 && match != o.revision || len(lines) == 0 && o.partlyConfirmed || len(lines) > 0 && !o.matchesConfirmation(lines)):
			return "reservation-confirmed"
		case o.isConfirmed():
			return ""
		case o.status == api.StatusExpired && o.lateConfirmRejected:
			return rejectionByStatus[o.status]
		}
		if o.status == api.StatusExpired {
			broken := s.brokenRules(o, o.buyer, linesOrAll(lines, o.linesBy(func(l *orderLine) int64 { return l.units })))
			// A guest's reservation can precede the limit, and still confirms.
			broken = slices.DeleteFunc(broken, func(code string) bool { return code == "buyer-required" })
			switch {
			case len(broken) == 0:
			case broken[0] == "sku-paused" && !slices.Contains(broken, "buyer-limit-exceeded"):
				return broken[0]
			default:
				o.lateConfirmRejected = true
				return rejectionByStatus[o.status]
			}
		}
		o.confirm(lines, s.day)
		return ""
	}})
}

// cancelRandomOrder cancels a random order in any state, except for a sale that was returned completely.
func (s *modelShop) cancelRandomOrder() {
	if o := s.randomOrder(func(o *modelOrder) bool { return o.id != "" && (!o.isConfirmed() || o.totalUnits() > 0) }); o != nil {
		s.cancelOrder(o)
	}
}

func (s *modelShop) cancelOrder(o *modelOrder) {
	m := o.requestBuilder("cancel", "", 0, map[string]any{})
	if s.rand.IntN(3) == 0 { // Cancel by key, like a client that never received the ID.
		m = func() shopRequest {
			body := map[string]any{"idempotency_key": o.key}
			if o.originalBuyer != "" {
				body["buyer_id"] = o.originalBuyer
			}
			return shopRequest{path: "/v1/reservations/cancel", body: body}
		}
	}
	s.sendAndCheck(&shopOperation{buildRequest: m, order: o, apply: func() string {
		if o.status == "" || o.isConfirmed() {
			return rejectionByStatus[o.status]
		}
		if o.status != api.StatusCanceled {
			o.status, o.endedDay = api.StatusCanceled, s.day
		}
		return ""
	}})
}

// extend extends the reservation of a random order to longTTLSeconds.
func (s *modelShop) extend() {
	o := s.randomOrder(func(o *modelOrder) bool { return o.id != "" })
	if o == nil {
		return
	}
	s.sendAndCheck(&shopOperation{buildRequest: o.requestBuilder("extend", "", 0, map[string]any{"ttl_seconds": longTTLSeconds}), order: o, apply: func() string {
		if o.status != api.StatusReserved {
			return rejectionByStatus[o.status]
		}
		o.extended = true
		return ""
	}})
}

// enqueue records an operation for later retries. It sends three in four operations immediately. The others are
// first sent by a later retry.
func (s *modelShop) enqueue(op *shopOperation) {
	op.day = s.day
	s.operations = append(s.operations, op)
	if s.rand.IntN(4) > 0 {
		s.sendAndCheck(op)
	}
}

// retryRandomOperation sends a random earlier operation again, however old it is.
func (s *modelShop) retryRandomOperation() {
	if len(s.operations) == 0 {
		return
	}
	// An order has no ID if it was purged and its retry was rejected.
	if op := s.operations[s.rand.IntN(len(s.operations))]; op.order == nil || op.order.id != "" {
		s.sendAndCheck(op)
	}
}

// randomEventTime returns a function that gives the time of a stock movement. That is usually the current time. If
// timed is true, it can be a time in a past night after the given day, which is then added to body as happened_at.
func (s *modelShop) randomEventTime(day int, timed bool, body map[string]any) func() time.Time {
	if !timed || day >= s.day || s.rand.IntN(2) == 0 {
		return s.now
	}
	at := s.randomNightTime(day+s.rand.IntN(s.day-day), 0)
	body["happened_at"] = at
	return func() time.Time { return at }
}

// randomOrderEventTime is like randomEventTime, for a shipment or a return. A past time is never before the order's
// confirmation.
func (s *modelShop) randomOrderEventTime(o *modelOrder, body map[string]any) func() time.Time {
	timed := o.isConfirmed()
	for sku := range o.lines {
		timed = timed && s.skuNamed(sku).datedCounts
	}
	return s.randomEventTime(o.endedDay, timed, body)
}

// randomNightTime returns a random whole second in the night after a day. Stock movements use even seconds and
// inventory counts use odd seconds, so they never coincide.
func (s *modelShop) randomNightTime(day, odd int) time.Time {
	return s.nightStarts[day].Add(time.Duration(s.rand.IntN(3600)*2+odd) * time.Second).UTC()
}
