package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// replayReserve replays the result of a command that created a reservation or a waitlist entry with the same key.
// It rejects the command if the request differs.
func (s *State) repeatReserve(v *allocator.Reserve, h records.Handle, waits bool) {
	if s.records.Page(h.Slot) == nil {
		s.repeatSold(v, h, waits)
		return
	}
	p, r := s.records.At(h)
	if r.Kind != allocator.KindReserve || r.Body != v.Body || waits != (r.Flags&records.FlagWaited != 0) {
		s.answer.Code = allocator.CodeKeyReused
		return
	}
	s.answer.Replayed = true
	replay := &s.answer.Reservation
	if s.mayDifferFromRequest(r) {
		s.show(h)
		replay.Status, replay.Ended = allocator.StatusReserved, 0
		if r.Flags&(records.FlagWaited|records.FlagChanged) == 0 {
			replay.Expires = p.Created(r) + allocator.Millis(r.TTL)
		}
	} else { // The fingerprints match, so the retry has the lines and texts of the reservation.
		s.answerReserved(v, p.Seq(h.At), p.Created(r), allocator.Millis(r.TTL))
		s.showMoves(p.Moves, uint8(h.At), v.Lines)
		replay.Shipped, replay.Returned = nil, nil
	}
	if waits && (neverOffered(p, h.At) || !s.usesRules6()) {
		replay.Status = allocator.StatusWaiting
	}
	s.showStatusNow(r.Status)
}

// neverOffered reports whether a waitlist entry is still waiting, or has ended without an offer.
// records.FlagRefused alone does not show that, because a rejected late confirmation sets it too. An offer also
// replaces the expiry.
func neverOffered(p *records.Page, at int) bool {
	r := &p.Records[at]
	endedWaiting := r.Flags&records.FlagRefused != 0 && p.Expires(at) == p.Created(r)+MaxWait
	return r.Status == allocator.StatusWaiting || endedWaiting
}

// mayDifferFromRequest reports whether a reservation can have other lines than the request that created it. Its replay
// then shows the current lines. The rules of format 5 overlook partial confirmations and returns.
func (s *data) mayDifferFromRequest(r *records.Record) bool {
	if r.Flags&(records.FlagChanged|records.FlagChosen|records.FlagWaited) != 0 {
		return true
	}
	return r.Status == allocator.StatusConfirmed && s.usesRules6()
}

// replayReserveFromReceipt is like replayReserve for a sale that has only a receipt.
func (s *State) repeatSold(v *allocator.Reserve, h records.Handle, waits bool) {
	id := allocator.ReservationID{Shard: s.cfg.Shard, Seq: s.records.SeqLeft(h)}
	page, at, ok := s.records.Receipts.Find(id.Seq)
	if !ok || s.records.Receipts.Pages[page].Receipts[at].Body != v.Body {
		s.answer.Code = allocator.CodeKeyReused
		return
	}
	t := s.saleOfReceipt(id)
	s.showSale(t)
	s.answer.Replayed = true
	replay := &s.answer.Reservation
	replay.Status = allocator.StatusReserved
	replay.Ended = 0
	replay.Reference = v.Reference
	if t.buyer == v.Buyer { // Otherwise the buyer was changed, and a receipt does not store the new buyer's ID.
		replay.BuyerID = v.BuyerID
	}
	if waits && !s.usesRules6() {
		replay.Status = allocator.StatusWaiting
	}
	s.showStatusNow(allocator.StatusConfirmed)
}

// showStatusNow adds the current status to a replay. A sale of which all units were returned counts as canceled, as it
// does for a repeated Confirm: a client that sees "confirmed" would capture the payment.
func (s *State) showStatusNow(status allocator.Status) {
	replay := &s.answer.Reservation
	replay.StatusNow = status
	if status == allocator.StatusConfirmed && s.usesRules6() && !replay.HasUnits() {
		replay.StatusNow = allocator.StatusCanceled
	}
}
