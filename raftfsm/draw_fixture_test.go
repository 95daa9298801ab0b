package raftfsm

import (
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// From format 10 on, the snapshot and backup fixtures contain a SKU with a draw. Its only unit has been offered to a
// buyer who waited for it. From format 13 on, the SKU is then paused during a stop of all sales.
const (
	drawSKU         = allocator.SKU("shoe")
	drawLength      = allocator.Millis(60_000)
	waitForOffer    = allocator.Millis(150_000)
	offerTTL        = allocator.Millis(60_000)
	maxOfferHold    = allocator.Millis(120_000)
	commandsForDraw = 3
)

// addDrawAndOffer applies commandsForDraw log entries that create drawSKU and its offer.
func addDrawAndOffer(t *testing.T, m *testFSM) {
	t.Helper()
	last, _, _ := m.Freeze(t.Context())
	starts := last.Stamp
	joined := starts + drawLength
	policy := allocator.Policy{SaleStarts: starts, DrawLength: drawLength, MaxReservationLifetime: maxOfferHold}
	join := allocator.JoinWaitlist{
		Key: testKey(100), Buyer: allocator.BuyerHash{1}, TTL: offerTTL, Lines: []allocator.Line{{SKU: drawSKU, Quantity: 1}},
	}
	restock := allocator.Restock{Key: testKey(101), SKU: drawSKU, Quantity: 1}
	m.Apply(commandLog(last.Index+1, last.Term, starts, (&allocator.PutSKU{SKU: drawSKU, HasOnHand: true, Policy: policy}).AppendTo(nil)))
	m.Apply(commandLog(last.Index+2, last.Term, joined, join.AppendTo(nil)))
	pause := allocator.SetPaused{SKU: drawSKU, Paused: true, Job: 7, StoppedSince: joined}
	m.Apply(commandLog(last.Index+3, last.Term, joined+waitForOffer, restock.AppendTo(nil), pause.AppendTo(nil)))
	m.requireHealthy(t)
}

// checkDrawAndOffer checks that a state has kept the draw and the time of the offer. It extends the offer.
func checkDrawAndOffer(t *testing.T, state *ledger.State) {
	t.Helper()
	policy := state.FullBucketReport(drawSKU).Policy
	if policy.DrawLength != drawLength {
		t.Errorf("the policy is %+v, want a draw of %d ms", policy, drawLength)
	}
	if state.Rules() >= allocator.Rules13 {
		joined := policy.SaleStarts + drawLength
		want := allocator.PauseChange{Version: policy.PublicVersion(), Job: 7, PausedAt: joined + waitForOffer, ClosedSince: joined}
		if got := state.FullBucketReport(drawSKU).LastPauseOrResume; got != want {
			t.Errorf("the pause is %+v, want %+v", got, want)
		}
	}
	offers, err := state.Freeze().SearchReservations(allocator.ReservationFilter{SKU: drawSKU}, 1, t.Context().Err)
	if err != nil || len(offers) != 1 {
		t.Fatalf("found %+v with the error %v, want one offer", offers, err)
	}
	out, err := state.Apply((&allocator.Extend{ID: offers[0].ID, TTL: 2 * maxOfferHold}).AppendTo(nil), nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := decodeResult(t, out).Reservation.Expires, offers[0].Created+waitForOffer+maxOfferHold; got != want {
		t.Errorf("the extended offer expires at %d, want %d", got, want)
	}
}
