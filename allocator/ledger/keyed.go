package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// A command with an idempotency key (such as a change, return, shipment, restock or count) leaves a record with its
// result. A retry gets that result again, and a different request with the same key is rejected, as for
// reservations. When the record is purged, a successful command other than a change leaves a receipt (see package
// records).

// idempotentOp identifies a command with an idempotency key, and the SKU or reservation that the command changes.
type keyed struct {
	kind    allocator.Kind
	key     allocator.Key // Zero if the command has no key.
	body    allocator.Fingerprint
	keyTime allocator.Millis // The creation time in the key, or zero if the key contains none.
	sku     allocator.SKU    // Empty if the command changes a reservation.
	repeat  bool             // Replay a stored result, but reject the command if the key is new.

	id allocator.ReservationID // Zero if the command changes a SKU.
}

// applyIdempotently calls apply, unless the key was used before or is too old to tell. apply reports whether its
// result is final. A final result is stored under the key.
//
// Final rejections are stored too, because a delayed duplicate must not take effect after the client has seen a
// failure. The exception is the report of a physical event, which can become valid later and is then retried with
// the same key.
func (s *State) once(k keyed, do func() (final bool)) error {
	if s.repeatKeyed(&k) {
		return nil
	}
	if s.forgotten(k.kind, k.keyTime) {
		s.answer.Code = allocator.CodeKeyExpired
		return nil
	}
	if k.repeat {
		s.refuseSKU(allocator.CodePreconditionFailed, k.sku)
		return nil
	}
	if !do() || s.facts != 0 && tellsFact(k.kind) && s.answer.Code != allocator.CodeOK {
		return nil
	}
	return s.recordKeyed(&k)
}

// finalizeResult reports whether the current result is final. A rejection for missing units is not final, because a
// transfer may bring them. If the leader has attached the cluster-wide stock of a missing SKU in left, no transfer
// can help. finalizeResult then removes the shortages from the result, which makes it final. A rejection for a full
// outbox is never final.
func (s *State) finalize(left allocator.Left) bool {
	a := &s.answer
	at := slices.IndexFunc(a.Shortages, func(short allocator.Shortage) bool { return short.SKU == left.SKU })
	if at >= 0 {
		requested := a.Shortages[at].Requested
		ahead := allocator.Quantity(0) // Available units that are not in stock. See rejectIfNotEnoughInStock.
		if a.Code == allocator.CodeBelowReserved {
			ahead = requested - a.Requested
		}
		a.Shortages = a.Shortages[:0]
		s.explain(left.SKU, requested-ahead, max(0, left.Units-ahead))
	}
	return len(a.Shortages) == 0 && a.Code != allocator.CodeOutboxFull
}

// replayIfKeyKnown reports whether the key was used before. If so, it sets the result to a replay, or to a
// rejection if the request differs. A key that was used for a deleted SKU is released and counts as new.
func (s *State) repeatKeyed(k *keyed) bool {
	if k.key == (allocator.Key{}) {
		return false
	}
	h, _, seen := s.records.Find(&k.key)
	if !seen {
		return false
	}
	if s.records.Page(h.Slot) == nil {
		return s.repeatDone(k, h)
	}
	p, r := s.records.At(h)
	if of := r.First.Bucket; r.Kind != allocator.KindReserve && of != 0 && s.stock.at(of-1).policy.Deleted {
		s.records.Disown(h)
		return false
	}
	if r.Kind != k.kind || r.Body != k.body {
		s.answer.Code = allocator.CodeKeyReused
		return true
	}
	s.repeats = p.AnswerOf(r)
	s.repeating = true
	return true
}

// replayFromOperationReceipt is like replayIfKeyKnown for a key that has only a receipt. A receipt does not store
// the result, so the replay shows the current state.
func (s *State) repeatDone(k *keyed, h records.Handle) bool {
	d := s.records.DoneAt(h)
	switch {
	case d == nil: // The key belongs to a sale.
	case d.Bucket != 0 && s.stock.at(d.Bucket-1).policy.Deleted:
		s.records.DisownDone(h)
		return false
	case d.Kind == k.kind && d.Body == k.body:
		s.answer.Replayed = true
		s.showDone(k)
		return true
	}
	s.answer.Code = allocator.CodeKeyReused
	return true
}

// FingerprintForKey returns the request fingerprint of the SKU operation that used a key. It returns 0 if there is
// no such operation, or if the SKU was deleted.
func (s *data) DoneWith(key allocator.Key) allocator.Fingerprint {
	h, _, seen := s.records.Find(&key)
	var bucket uint32
	var body allocator.Fingerprint
	if seen && s.records.Page(h.Slot) != nil {
		_, r := s.records.At(h)
		bucket, body = r.First.Bucket, r.Body
	} else if seen {
		if d := s.records.DoneAt(h); d != nil {
			bucket, body = d.Bucket, d.Body
		}
	}
	if bucket == 0 || s.stock.at(bucket-1).policy.Deleted {
		return 0
	}
	return body
}

// setResultFromCurrentState adds the current state of the operation's SKU or reservation to the result.
func (s *State) showDone(k *keyed) {
	if k.sku != "" {
		if no, ok := s.stock.find(k.sku); ok && k.kind == allocator.KindCount {
			s.showCounted(no)
		} else if ok {
			s.showVersion(no)
		}
		return
	}
	if t := s.saleOfReceipt(k.id); t != nil {
		s.showSale(t)
	} else if h, _, _, ok := s.lookup(k.id); ok {
		s.show(h)
	} else { // The sale's receipt was purged before the receipt of this later operation.
		s.answer.Code = allocator.CodeOK
		s.answer.Reservation = allocator.Reservation{ID: k.id, Status: allocator.StatusConfirmed}
	}
}

// storeResultUnderKey stores the current result in a new record under the operation's key. It does nothing if the
// operation has no key.
func (s *State) recordKeyed(k *keyed) error {
	if k.key == (allocator.Key{}) {
		return nil
	}
	if err := s.roomForRecord(); err != nil {
		return err
	}
	_, place, _ := s.records.Find(&k.key)
	h, _, r := s.records.Add(&place, &k.key, k.body, s.clock.now)
	r.Kind = k.kind
	if s.records.Receipts.Keep != 0 && k.sku != "" {
		if no, ok := s.stock.find(k.sku); ok {
			r.First.Bucket = no + 1
		}
	}
	s.encoded = allocator.AppendResult(s.encoded[:0], &s.answer)
	s.records.Closed(h, allocator.Keep(s.encoded), s.clock.now)
	return nil
}
