package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// replayReserve replays the result of a command that created a reservation or a waitlist entry with the same key.
// It rejects the command if the request differs.
func (s *State) replayReserve(cmd *allocator.Reserve, h records.Handle, isWaitlistJoin bool) {
	if s.records.Page(h.Slot) == nil {
		s.replayReserveFromReceipt(cmd, h, isWaitlistJoin)
		return
	}
	p, r := s.records.At(h)
	if r.Kind != allocator.KindReserve || r.Fingerprint != cmd.Fingerprint || isWaitlistJoin != (r.Flags&records.FlagWaitlisted != 0) {
		s.result.Code = allocator.CodeKeyReused
		return
	}
	s.result.Replayed = true
	replay := &s.result.Reservation
	if s.linesMayDifferFromRequest(r) {
		s.setReservationResult(h)
		replay.Status, replay.Ended = allocator.StatusReserved, 0
		if r.Flags&(records.FlagWaitlisted|records.FlagChanged) == 0 {
			replay.Expires = p.Created(r) + allocator.Millis(r.TTL)
		}
	} else { // The fingerprints match, so the retry has the lines and texts of the reservation.
		s.setNewReservationResult(cmd, p.Seq(h.RecordIndex), p.Created(r), allocator.Millis(r.TTL))
		s.addLineProgressToResult(p.Progress, uint8(h.RecordIndex), cmd.Lines)
		replay.Shipped, replay.Returned = nil, nil
	}
	if isWaitlistJoin && (waitlistEntryNeverOffered(p, h.RecordIndex) || !s.usesRules6()) {
		replay.Status = allocator.StatusWaiting
	}
	s.setReplayCurrentStatus(r.Status)
}

// waitlistEntryNeverOffered reports whether a waitlist entry is still waiting, or has ended without an offer.
// records.FlagLateConfirmRejected alone does not show that, because a rejected late confirmation sets it too. An offer
// also replaces the expiry.
func waitlistEntryNeverOffered(p *records.Page, at int) bool {
	r := &p.Records[at]
	endedWaiting := r.Flags&records.FlagLateConfirmRejected != 0 && p.Expires(at) == p.Created(r)+MaxWaitlistTime
	return r.Status == allocator.StatusWaiting || endedWaiting
}

// linesMayDifferFromRequest reports whether a reservation can have other lines than the request that created it. Its
// replay then shows the current lines. The rules of format 5 overlook partial confirmations and returns.
func (s *persistentState) linesMayDifferFromRequest(r *records.Record) bool {
	if r.Flags&(records.FlagChanged|records.FlagHadAlternatives|records.FlagWaitlisted) != 0 {
		return true
	}
	return r.Status == allocator.StatusConfirmed && s.usesRules6()
}

// replayReserveFromReceipt is like replayReserve for a sale that has only a receipt.
func (s *State) replayReserveFromReceipt(cmd *allocator.Reserve, h records.Handle, isWaitlistJoin bool) {
	id := allocator.ReservationID{Shard: s.cfg.Shard, Seq: s.records.PurgedRecordSeq(h)}
	page, at, ok := s.records.Receipts.Find(id.Seq)
	if !ok || s.records.Receipts.Pages[page].Receipts[at].Fingerprint != cmd.Fingerprint {
		s.result.Code = allocator.CodeKeyReused
		return
	}
	sale := s.saleFromReceipt(id)
	s.setSaleResult(sale)
	s.result.Replayed = true
	replay := &s.result.Reservation
	replay.Status = allocator.StatusReserved
	replay.Ended = 0
	replay.Reference = cmd.Reference
	if sale.buyer == cmd.Buyer { // Otherwise the buyer was changed, and a receipt does not store the new buyer's ID.
		replay.BuyerID = cmd.BuyerID
	}
	if isWaitlistJoin && !s.usesRules6() {
		replay.Status = allocator.StatusWaiting
	}
	s.setReplayCurrentStatus(allocator.StatusConfirmed)
}

// setReplayCurrentStatus adds the current status to a replay. A sale of which all units were returned counts as
// canceled, as it does for a repeated Confirm: a client that sees "confirmed" would capture the payment.
func (s *State) setReplayCurrentStatus(status allocator.Status) {
	replay := &s.result.Reservation
	replay.CurrentStatus = status
	if status == allocator.StatusConfirmed && s.usesRules6() && !replay.HasRemainingUnits() {
		replay.CurrentStatus = allocator.StatusCanceled
	}
}
