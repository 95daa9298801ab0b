package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/rounds"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// minSaleStall is the shortest stall that can let a buyer's reservation expire.
const minSaleStall = shopTTLSeconds * time.Second / 2

// playScene plays a scripted part of the sale.
func (s *wholeSale) playScene(t *testing.T, name string, scene func(*rounds.Round)) {
	t.Helper()
	rounds.Run(t, minSaleStall, func(round *rounds.Round) {
		scene(round)
		s.stopIfAborted(t)
	})
	s.recordSeen(name)
}

// expectSteps runs steps that must return true, unless they were so slow that a checkout expired. It returns their
// result. The time that the buyer spends in outwaitReservation does not count as a delay.
func (v *shopVisit) expectSteps(round *rounds.Round, behavior string, steps func(*shopVisit) bool) bool {
	began := time.Now()
	v.outwaited = 0
	succeeded := steps(v)
	round.RecordDelay("the buyer", time.Since(began)-v.outwaited)
	if !succeeded {
		v.reportFailure(round, began, behavior)
	}
	return succeeded
}

// reportFailure reports that the buyer did not show a behavior. A stall excuses that only if the buyer has seen an
// expired checkout since the given time. Any other failure aborts the sale.
func (v *shopVisit) reportFailure(round *rounds.Round, since time.Time, behavior string) {
	failure := fmt.Errorf("drop %d: the checkout is %+v, want a buyer who %s", v.sale.drop, v.checkout, behavior)
	if v.sale.hasShownExpiry(v.cart.Get("buyer"), since) {
		round.ExpectUnlessStalled(false, "%v", failure)
	} else {
		v.sale.abort(failure)
	}
}

// expectRejection checks that the shop rejects a buyer for the given reason.
func (s *wholeSale) expectRejection(t *testing.T, buyer, size, reason string) {
	t.Helper()
	v := s.newVisit(buyer, size, 1)
	rounds.Run(t, minSaleStall, func(round *rounds.Round) {
		v.checkOut()
		round.RequireSetup(!v.failedWith("expired"), "the checkout of %s expired before Stockade had decided it", buyer)
	})
	s.stopIfAborted(t)
	if !v.failedWith(reason) {
		t.Errorf("drop %d: the checkout of %s is %+v, want the rejection %s", s.drop, buyer, v.checkout, reason)
	}
}

// purchaseToken returns a token that admits a buyer to all sizes.
func (s *wholeSale) purchaseToken(t *testing.T, buyer string) string {
	t.Helper()
	var token api.PurchaseToken
	resp, err := s.cluster.call(dataPort, http.MethodPost, "/v1/tokens", "", api.PurchaseTokenRequest{LimitGroup: shoeGroup, BuyerID: buyer})
	if err := decodeSuccess(resp, err, &token); err != nil {
		t.Fatalf("create a purchase token: %v", err)
	}
	return token.Token
}

// checkBypassesFail sends reserve requests without a purchase token and without a buyer.
func (s *wholeSale) checkBypassesFail(t *testing.T) {
	t.Helper()
	for _, bypass := range []struct{ key, buyer, want string }{
		{"no-token", "bot", "purchase-token-required"},
		{s.purchaseToken(t, ""), "", "buyer-required"},
	} {
		request := api.ReserveRequest{SKU: shoeSizes[0], Quantity: 1, BuyerID: bypass.buyer}
		resp, err := s.cluster.call(dataPort, http.MethodPost, "/v1/reservations", bypass.key, request)
		if err != nil || !strings.Contains(string(resp.Body), bypass.want) {
			t.Errorf("the request %+v returned %s (error %v), want %s", request, resp.Body, err, bypass.want)
		}
	}
}

// serveRegular lets one buyer buy up to the limit in every drop. A refund of that buyer's order from the previous drop
// must not make room for more.
func (s *wholeSale) serveRegular(t *testing.T) {
	t.Helper()
	const buyer = "regular"
	previous := s.regularsOrder
	s.playScene(t, "the regular buys up to the limit", func(round *rounds.Round) {
		s.regularsOrder = s.newVisit(buyer, shoeSizes[0], pairsPerBuyer)
		s.regularsOrder.expectSteps(round, "pays", (*shopVisit).buy)
	})
	if previous != nil {
		previous.click("ship", nil)
		previous.waitFor("shipped")
		previous.click("refund", nil)
		previous.waitFor("refunded")
	}
	s.expectRejection(t, buyer, shoeSizes[1], "buyer-limit-exceeded")
}

// playSoldOutScenes plays the scenes that need a sold-out size. The scenes that leave the shop running each have
// their own size, and run concurrently.
func (s *wholeSale) playSoldOutScenes(t *testing.T) {
	scenes := []struct {
		name string
		play func(t *testing.T, round *rounds.Round, size string)
	}{
		{"a late payer loses the last unit to the wait queue", s.loseUnitToWaitQueue},
		{"a late payer gets the unit that a disconnected visitor waited for", s.payLateAfterDisconnect},
		{"a restock goes to the first buyer on the waitlist", s.serveWaitlist},
	}
	var running sync.WaitGroup
	for i, scene := range scenes {
		running.Go(func() {
			t.Run(fmt.Sprintf("drop %d %s", s.drop, shoeSizes[i]), func(t *testing.T) {
				s.playScene(t, scene.name, func(round *rounds.Round) {
					s.sellOut(t, shoeSizes[i])
					scene.play(t, round, shoeSizes[i])
				})
			})
		})
	}
	running.Wait()
	s.playScene(t, "the shop is killed before it reads a response", func(round *rounds.Round) {
		s.sellOut(t, shoeSizes[0])
		s.loseResponse(t, round, shoeSizes[0])
	})
}

// sellOut sends new buyers to the shop until every unit of a size is sold.
func (s *wholeSale) sellOut(t *testing.T, size string) {
	t.Helper()
	await.EventuallyWithin(t, "every unit of "+size+" is sold", s.patience(), func() error {
		var stock api.SKU
		s.cluster.mustGet(t, adminPort, "/v1/skus/"+size, &stock)
		unsold := s.unitsSupplied(size) - stock.Committed
		if unsold <= 0 {
			return nil
		}
		var visits []*shopVisit
		for range min(unsold, concurrentArrivals) {
			visits = append(visits, s.newVisit(s.newBuyer(), size, 1))
		}
		inTabs((*shopVisit).buy, visits...)
		s.stopIfAborted(t)
		return fmt.Errorf("%d units were unsold", unsold)
	})
}

// loseUnitToWaitQueue lets the only unit expire while its buyer is at the bank and another buyer is in the wait queue.
func (s *wholeSale) loseUnitToWaitQueue(t *testing.T, round *rounds.Round, size string) {
	const wait = shopWaitMS * time.Millisecond
	const arrivalDelay = time.Second // With this delay, the wait outlasts the reservation by more than minSaleStall.
	s.restock(t, size, 1)
	late, waiting := s.newVisit(s.newBuyer(), size, 1), s.newVisit(s.newBuyer(), size, 1)
	if !late.expectSteps(round, "goes to the bank", (*shopVisit).checkOutAndGoToBank) {
		return
	}
	time.Sleep(arrivalDelay)
	arrivedAt := time.Now()
	reserved := make(chan bool, 1)
	go func() { reserved <- waiting.checkOut() }()
	queueErr := s.waitForQueueLength(size, 1, wait)
	await.Eventually(t, "the reservation expires", late.expectReservationEnded)
	releasedAt := time.Now()
	// The waiting buyer's delay is no evidence of a stall, because a buyer who gets no unit always waits until the end.
	s.cluster.mustGet(t, adminPort, "/v1/skus/"+size+"?consistency=strong", new(api.SKU))
	round.RecordDelay("the cluster", time.Since(releasedAt))
	gotUnit := <-reserved
	hasPaid := gotUnit && waiting.pay("good")
	if gotUnit || waiting.checkout.hasExpired() {
		round.RecordDelay("the waiting buyer", time.Since(releasedAt))
	}
	late.approve()
	remainingWait := wait - releasedAt.Sub(arrivedAt)
	if !round.RequireSetup(queueErr == nil && (gotUnit || remainingWait > minSaleStall), "no buyer was in the wait queue at the expiry") {
		return
	}
	switch {
	case !gotUnit:
		round.ExpectUnlessStalled(false, "the checkout of the waiting buyer is %+v, want it to get the unit", waiting.checkout)
	case !hasPaid:
		waiting.reportFailure(round, arrivedAt, "pays for the unit from the wait queue")
	case !late.failedWith("reservation-expired"):
		t.Errorf("the checkout of the late payer is %+v, want the rejection reservation-expired", late.checkout)
	}
}

// payLateAfterDisconnect lets the only unit expire while its buyer is at the bank. Another visitor has joined the wait
// queue and disconnected, so the unit must still be available for the late payment.
func (s *wholeSale) payLateAfterDisconnect(t *testing.T, round *rounds.Round, size string) {
	buyer := s.newBuyer()
	body := fmt.Sprintf(`{"sku":%q,"quantity":1,"buyer_id":%q,"wait_ms":30000}`, size, buyer)
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.cluster.dataURLs()[0]+"/v1/reservations", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Idempotency-Key", s.purchaseToken(t, buyer))
	go func() { _, _ = apitest.Send(s.cluster.asStaff, req) }() // The request ends with the disconnect.

	// This limit is shorter than the request's wait, so only a withdrawal can empty the queue in time.
	const limit = 10 * time.Second
	queueErr := s.waitForQueueLength(size, 1, limit)
	disconnect()
	if err := s.waitForQueueLength(size, 0, limit); err != nil {
		t.Fatalf("the request of a disconnected visitor stays in the wait queue: %v", err)
	}

	s.restock(t, size, 1)
	late := s.newVisit(s.newBuyer(), size, 1)
	late.expectSteps(round, "pays after the expiry", func(v *shopVisit) bool {
		if !v.checkOutAndGoToBank() {
			return false
		}
		v.outwaitReservation()
		return v.approve()
	})
	round.RequireSetup(queueErr == nil, "the visitor did not join the wait queue: %v", queueErr)
}

// loseResponse suspends the shop while it waits for a unit, and kills it after Stockade has reserved that unit. The
// restarted shop must continue with the same reservation, or cancel it if the restart has outlasted the deadline.
func (s *wholeSale) loseResponse(t *testing.T, round *rounds.Round, size string) {
	const wait = shopWaitMS * time.Millisecond
	buyer := s.newBuyer()
	v := s.newVisit(buyer, size, 1)
	began := time.Now()
	reserved := make(chan bool, 1)
	go func() { reserved <- v.checkOut() }()
	queueErr := s.waitForQueueLength(size, 1, wait)
	s.shop.Signal(t, syscall.SIGSTOP)
	s.restock(t, size, 1)
	var found []api.Reservation
	reserveErr := await.Poll(wait, func() error {
		found = s.cluster.reservationsOf(t, buyer)
		return expectCount(int64(len(found)), 1)
	})
	s.shop.Kill(t)
	s.shop.Start(t)
	if <-reserved {
		v.pay("good")
	}
	round.RecordDelay("the interrupted checkout", time.Since(began))
	if err := errors.Join(queueErr, reserveErr); !round.RequireSetup(err == nil, "no unit was reserved while the shop was suspended: %v", err) {
		return
	}
	var lost api.Reservation
	s.cluster.mustGet(t, dataPort, "/v1/reservations/"+found[0].ID, &lost)
	if v.checkout.ReservationID != lost.ID && lost.Status != api.StatusCanceled {
		t.Errorf("the reservation %s from before the kill is %s, but the checkout is now %+v", lost.ID, lost.Status, v.checkout)
	}
	if v.checkout.State != "paid" {
		v.reportFailure(round, began, "pays after the restart")
	}
}

func (s *wholeSale) waitForQueueLength(size string, want int64, limit time.Duration) error {
	return await.Poll(limit, func() error {
		length, err := s.cluster.queueLength(size)
		if err != nil {
			return err
		}
		return expectCount(length, want)
	})
}

// serveWaitlist lets two latecomers join the waitlist, and restocks one unit. The second stays on the waitlist,
// even though the first edits the cart.
func (s *wholeSale) serveWaitlist(t *testing.T, round *rounds.Round, size string) {
	first, second := s.newVisit(s.newBuyer(), size, 1), s.newVisit(s.newBuyer(), size, 1)
	join := func(v *shopVisit) bool {
		v.cart.Set("waitlist", "1")
		v.checkOut()
		return v.checkout.State == "waiting"
	}
	takeOffer := func(v *shopVisit) bool {
		s.restock(t, size, 1)
		v.waitFor("reserved")
		v.cart.Del("waitlist")
		return v.checkout.State == "reserved" && v.edit("socks", "1") && v.pay("good")
	}
	keepWaiting := func(v *shopVisit) bool {
		v.reload()
		return v.checkout.State == "waiting"
	}
	firstJoined := first.expectSteps(round, "joins the waitlist", join)
	secondJoined := second.expectSteps(round, "joins the waitlist", join)
	if firstJoined && secondJoined && first.expectSteps(round, "gets the restock", takeOffer) &&
		second.expectSteps(round, "stays on the waitlist", keepWaiting) {
		s.stillWaiting = second
		return
	}
	first.leave()
	second.leave()
}
