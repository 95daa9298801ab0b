package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// Keyed operations (Return, Ship, PutSKU, Restock, Adjust, Count, MoveStock) leave a finished record. So a retry
// gets the first answer again, and another body under the same key is refused, as for
// reservations. What was done leaves a receipt when the record is dropped: see records/receipts.go.

// keyed is what makes a command idempotent.
type keyed struct {
	kind    allocator.Kind
	key     allocator.Key // zero: none
	body    allocator.Fingerprint
	keyTime allocator.Millis // creation time in the key; 0: it does not tell
	sku     allocator.SKU    // that it changes; empty: it is about a reservation
	repeat  bool             // only repeat the first answer

	id allocator.ReservationID // that it is about; zero: it is about a SKU
}

// once does what a command says, unless its key was used before or is too old for anybody to know that. do reports whether
// the answer is final. Final refusals are recorded too: a delayed duplicate must not make the change after the client was told
// that it failed. But a fact that was refused may become true later, and is told again with its key.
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

// finalize reports whether the answer is final. A lack of units is final if the command has a
// Left for the SKU; then it removes the shortages. A full outbox is never final.
func (s *State) finalize(left allocator.Left) bool {
	a := &s.answer
	if at := slices.IndexFunc(a.Shortages, func(short allocator.Shortage) bool { return short.SKU == left.SKU }); at >= 0 {
		requested, ahead := a.Shortages[at].Requested, allocator.Quantity(0) // ahead: units that may be sold before they are there; see lacks
		if a.Code == allocator.CodeBelowReserved {
			ahead = requested - a.Requested
		}
		a.Shortages = a.Shortages[:0]
		s.explain(left.SKU, requested-ahead, max(0, left.Units-ahead))
	}
	return len(a.Shortages) == 0 && a.Code != allocator.CodeOutboxFull
}

// repeatKeyed answers a known key, and reports whether it was known.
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
	s.repeats, s.repeating = p.AnswerOf(r), true
	return true
}

// repeatDone is repeatKeyed for what has only a receipt: the answer is what there is now.
func (s *State) repeatDone(k *keyed, h records.Handle) bool {
	d := s.records.DoneAt(h)
	switch {
	case d == nil: // a sale has the key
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

// DoneWith gives the body of the operation on a SKU that a key would repeat; 0: there is none.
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

// showDone adds to the answer what there is now of what a keyed operation was about.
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
	} else { // its receipt went before that of what was done later
		s.answer.Code = allocator.CodeOK
		s.answer.Reservation = allocator.Reservation{ID: k.id, Status: allocator.StatusConfirmed}
	}
}

// recordKeyed stores the current answer under its key.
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
