package allocator

import "slices"

// Keyed operations (Return, Ship, PutSKU, Restock, Adjust, Count, MoveStock) leave a finished record. So a retry
// gets the first answer again, and another body under the same key is refused, as for
// reservations. What was done leaves a receipt when the record is dropped: see receipts.go.

// keyed is what makes a command idempotent.
type keyed struct {
	kind    Kind
	key     Key // zero: none
	body    Fingerprint
	keyTime Millis // creation time in the key; 0: it does not tell
	sku     SKU    // that it changes; empty: it is about a reservation
	repeat  bool   // only repeat the first answer

	id ReservationID // that it is about; zero: it is about a SKU
}

// once does what a command says, unless its key was used before or is too old for anybody to know that. do reports whether
// the answer is final. Final refusals are recorded too: a delayed duplicate must not make the change after the client was told
// that it failed. But a fact that was refused may become true later, and is told again with its key.
func (s *State) once(k keyed, do func() (final bool)) error {
	if s.repeatKeyed(&k) {
		return nil
	}
	if s.forgotten(k.kind, k.keyTime) {
		s.answer.Code = CodeKeyExpired
		return nil
	}
	if k.repeat {
		s.refuseSKU(CodePreconditionFailed, k.sku)
		return nil
	}
	if !do() || s.facts != 0 && k.kind.tellsFact() && s.answer.Code != CodeOK {
		return nil
	}
	return s.recordKeyed(&k)
}

// finalize reports whether the answer is final. A lack of units is final if the command has a
// Left for the SKU; then it removes the shortages. A full outbox is never final.
func (s *State) finalize(left Left) bool {
	a := &s.answer
	if at := slices.IndexFunc(a.Shortages, func(short Shortage) bool { return short.SKU == left.SKU }); at >= 0 {
		requested, ahead := a.Shortages[at].Requested, Quantity(0) // ahead: units that may be sold before they are there; see lacks
		if a.Code == CodeBelowReserved {
			ahead = requested - a.Requested
		}
		a.Shortages = a.Shortages[:0]
		s.explain(left.SKU, requested-ahead, max(0, left.Units-ahead))
	}
	return len(a.Shortages) == 0 && a.Code != CodeOutboxFull
}

// repeatKeyed answers a known key, and reports whether it was known.
func (s *State) repeatKeyed(k *keyed) bool {
	if k.key == (Key{}) {
		return false
	}
	h, _, seen := s.find(&k.key)
	if !seen {
		return false
	}
	if s.records.pages[h.slot] == nil {
		return s.repeatDone(k, h)
	}
	p, r := s.records.at(h)
	if of := r.first.bucket; r.kind != KindReserve && of != 0 && s.stock.at(of-1).policy.Deleted {
		s.records.disown(h)
		return false
	}
	if r.kind != k.kind || r.body != k.body {
		s.answer.Code = CodeKeyReused
		return true
	}
	s.repeats, s.repeating = p.answerOf(r), true
	return true
}

// repeatDone is repeatKeyed for what has only a receipt: the answer is what there is now.
func (s *State) repeatDone(k *keyed, h handle) bool {
	d := s.receipts.doneAt(s.records.left[h.slot], uint8(h.at))
	switch {
	case d == nil: // a sale has the key
	case d.bucket != 0 && s.stock.at(d.bucket-1).policy.Deleted:
		s.disownDone(h)
		return false
	case d.kind == k.kind && d.body == k.body:
		s.answer.Replayed = true
		s.showDone(k)
		return true
	}
	s.answer.Code = CodeKeyReused
	return true
}

// DoneWith gives the body of the operation on a SKU that a key would repeat; 0: there is none.
func (s *data) DoneWith(key Key) Fingerprint {
	h, _, seen := s.find(&key)
	var bucket uint32
	var body Fingerprint
	if seen && s.records.pages[h.slot] != nil {
		_, r := s.records.at(h)
		bucket, body = r.first.bucket, r.body
	} else if seen {
		if d := s.receipts.doneAt(s.records.left[h.slot], uint8(h.at)); d != nil {
			bucket, body = d.bucket, d.body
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
		if no, ok := s.stock.find(k.sku); ok && k.kind == KindCount {
			s.showCounted(no)
		} else if ok {
			s.answer.Version = s.stock.at(no).policy.Version
		}
		return
	}
	if t := s.saleOfReceipt(k.id); t != nil {
		s.showSale(t)
	} else if h, _, _, ok := s.lookup(k.id); ok {
		s.show(h)
	} else { // its receipt went before that of what was done later
		s.answer.Code = CodeOK
		s.answer.Reservation = Reservation{ID: k.id, Status: StatusConfirmed}
	}
}

// recordKeyed stores the current answer under its key.
func (s *State) recordKeyed(k *keyed) error {
	if k.key == (Key{}) {
		return nil
	}
	if err := s.roomForRecord(); err != nil {
		return err
	}
	_, place, _ := s.find(&k.key)
	h, _, r := s.records.add(&place, &k.key, k.body, s.clock.now)
	r.kind = k.kind
	if s.receipts.keep != 0 && k.sku != "" {
		if no, ok := s.stock.find(k.sku); ok {
			r.first.bucket = no + 1
		}
	}
	s.encoded = AppendResult(s.encoded[:0], &s.answer)
	s.records.closed(h, Keep(s.encoded), s.clock.now)
	return nil
}
