package allocator

import "cmp"

// tokenSkew is how much the clocks of routers and shards may differ where a purchase token must be younger than
// its SKU: who deletes a SKU and makes it anew takes longer.
const tokenSkew = Millis(1000)

// planned is one line of a Reserve or a late Confirm, with data collected before
// anything changes.
type planned struct {
	Line
	known    bool
	bucket   uint32
	purchase uint32 // the buyer's counter, plus one; 0: none yet

	beside Quantity // how many more will count for its buyer's limit by the other lines; see group.go

	inStock     bool     // it takes only units that are there
	backordered Quantity // units that were not there when they were taken

	// Of a line that a change lets grow. The quantity comes on top.
	has       Quantity // what the reservation holds already
	uncounted Quantity // the part of it that does not count for the buyer yet
}

// reserve holds units of all lines, or refuses. Of a Wait holds is the TTL, which begins when units come, and else 0.
func (s *State) reserve(v *Reserve, holds Millis) error {
	h, place, seen := s.find(&v.Key)
	if seen {
		s.repeatReserve(v, h, holds != 0)
		return nil
	}
	if s.moved(&v.Key, &v.Buyer) {
		s.answer.Code = CodeMoved
		return nil
	}
	if s.forgotten(KindReserve, v.KeyTime) {
		s.answer.Code = CodeKeyExpired
		return nil
	}
	lines := s.plan[:len(v.Lines)]
	for i := range lines {
		p := &lines[i]
		p.Line, p.purchase, p.inStock = v.Lines[i], 0, v.InStock>>i&1 != 0
		p.bucket, p.known = s.stock.findAgain(p.SKU)
	}
	code, worst := s.judgeAll(v, lines)
	if holds != 0 {
		return s.wait(v, holds, &place, code)
	}
	if code != CodeOK {
		s.refuseReserve(code, v, &lines[worst])
		s.addShortages(code, lines)
		return nil
	}
	return s.hold(v, &place, lines)
}

// repeatReserve answers a known key. The same fingerprint means the same request, so quantities and
// texts are taken from the retry.
func (s *State) repeatReserve(v *Reserve, h handle, waits bool) {
	if s.records.pages[h.slot] == nil {
		s.repeatSold(v, h, waits)
		return
	}
	p, r := s.records.at(h)
	if r.kind != KindReserve || r.body != v.Body || waits != (r.flags&recordWaited != 0) {
		s.answer.Code = CodeKeyReused
		return
	}
	s.answer.Replayed = true
	if r.flags&(recordChanged|recordChosen|recordWaited) != 0 { // then it is shown as it is now, but for the status
		s.show(h)
		s.answer.Reservation.Status, s.answer.Reservation.Ended = StatusReserved, 0
		switch {
		case r.flags&recordWaited != 0:
			s.answer.Reservation.Status = StatusWaiting
		case r.flags&recordChanged == 0:
			s.answer.Reservation.Expires = p.created(r) + Millis(r.ttl)
		}
	} else {
		s.answerReserved(v, p.seq(h.at), p.created(r), Millis(r.ttl))
		s.showMoves(p.moves, uint8(h.at), v.Lines)
		s.answer.Reservation.Shipped, s.answer.Reservation.Returned = nil, nil
	}
	s.answer.Reservation.StatusNow = r.status
}

// repeatSold is repeatReserve for a sale that has only a receipt.
func (s *State) repeatSold(v *Reserve, h handle, waits bool) {
	id := ReservationID{s.cfg.Shard, (s.records.left[h.slot]-1)*pageRecords + uint64(h.at) + 1}
	page, at, ok := s.receipts.find(id.Seq)
	if !ok || s.receipts.pages[page].receipts[at].body != v.Body {
		s.answer.Code = CodeKeyReused
		return
	}
	t := s.saleOfReceipt(id)
	s.showSale(t)
	s.answer.Replayed = true
	r := &s.answer.Reservation
	r.Status, r.StatusNow, r.Ended, r.Reference = StatusReserved, StatusConfirmed, 0, v.Reference
	if t.buyer == v.Buyer { // else it is somebody's whose name is not kept
		r.BuyerID = v.BuyerID
	}
	if waits {
		r.Status = StatusWaiting
	}
}

// answerReserved sets the answer for a new reservation.
func (s *State) answerReserved(v *Reserve, seq uint64, created, ttl Millis) {
	r := &s.answer.Reservation
	r.ID = ReservationID{s.cfg.Shard, seq}
	r.Status = StatusReserved
	r.Lines, r.BuyerID, r.Reference = v.Lines, v.BuyerID, v.Reference
	r.Created, r.Expires = created, created+ttl
}

// judgeAll returns the refusal with the highest precedence over all lines, and
// the first line that has it.
func (s *data) judgeAll(t *Reserve, lines []planned) (lowest Code, worst int) {
	for i := range lines {
		s.stock.countBeside(&lines[i], lines)
		code := s.judge(t, &lines[i])
		if code != CodeOK && (lowest == CodeOK || code < lowest) {
			lowest, worst = code, i
		}
	}
	return lowest, worst
}

// judge returns the refusal of one line. The cases are in the order of the
// codes, but with Choice a lack of units comes before the limits.
func (s *data) judge(t *Reserve, p *planned) Code {
	if !p.known {
		return s.unknown(p.SKU)
	}
	b := s.stock.at(p.bucket)
	now := s.clock.now
	switch {
	case b.policy.RequireToken && p.has == 0 && (!t.Token || t.KeyTime+tokenSkew < b.policy.Born):
		return CodeTokenRequired
	case b.policy.BuyerRequired && t.Buyer == (Buyer{}):
		return CodeBuyerRequired
	case s.paused(b):
		return CodeSKUPaused
	case now < b.policy.SaleStarts, b.policy.ended(now):
		return CodeSaleNotOpen
	case t.Choice && p.Quantity > b.accounts[accountAvailable] && !b.policy.Composed:
		return CodeInsufficientStock
	case p.inStock && p.Quantity > b.there() && p.Quantity <= b.accounts[accountAvailable]:
		return CodeNotThere
	case b.policy.MaxPerReservation != 0 && p.has+p.Quantity > b.policy.MaxPerReservation:
		return CodeQuantityLimitExceeded
	case t.TTL > b.policy.maxTTL():
		return CodeTTLLimitExceeded
	case s.beyondBuyerLimit(p, &t.Buyer, b):
		return CodeBuyerLimitExceeded
	case p.Quantity <= b.accounts[accountAvailable]:
		return CodeOK
	case b.policy.Composed:
		return CodeSKUComposed
	}
	return CodeInsufficientStock
}

// unknown is the refusal for a SKU without a bucket here. Only the anchor knows
// that a SKU does not exist.
func (s *data) unknown(sku SKU) Code {
	if Anchor(sku, s.cfg.InUse) == s.cfg.Shard {
		return CodeSKUNotFound
	}
	return CodeSKUUnknown
}

// beyondBuyerLimit reports whether a line exceeds what its buyer may still take, which
// is nothing here when another shard counts that.
// It stores the buyer's counter in p.
func (s *data) beyondBuyerLimit(p *planned, buyer *Buyer, b *bucket) bool {
	if b.policy.MaxPerBuyer == 0 || *buyer == (Buyer{}) {
		return false
	}
	p.purchase = s.purchases.find(buyer, p.bucket)
	return s.againstLimit(p, buyer)+p.uncounted+p.Quantity > b.policy.MaxPerBuyer || s.moved(&Key{}, buyer)
}

// againstLimit is what counts against the limit of a line, beside what that takes. Its counter must be known.
func (s *data) againstLimit(p *planned, buyer *Buyer) Quantity {
	return s.purchases.units(p.purchase) + s.boughtBeside(buyer, p.bucket) + p.beside
}

func (s *State) refuseReserve(code Code, t *Reserve, p *planned) {
	s.refuseSKU(code, p.SKU)
	if !p.known {
		return
	}
	why := &s.answer
	b := s.stock.at(p.bucket)
	switch code {
	case CodeQuantityLimitExceeded:
		why.Limit, why.Requested = b.policy.MaxPerReservation, p.has+p.Quantity
	case CodeTTLLimitExceeded:
		why.Limit, why.Requested = Quantity(b.policy.maxTTL()), Quantity(t.TTL)
	case CodeBuyerLimitExceeded:
		why.Limit, why.Requested = b.policy.MaxPerBuyer, p.Quantity
		if !s.moved(&Key{}, &t.Buyer) {
			why.Available = max(0, why.Limit-s.againstLimit(p, &t.Buyer)-p.uncounted)
		}
	case CodeInsufficientStock:
		why.Requested, why.Available = p.Quantity, b.accounts[accountAvailable]
	case CodeNotThere:
		why.Requested, why.Available = p.Quantity, b.there()
	}
}

// addShortages lists every line that lacks units, if a transfer could remove the
// refusal.
func (s *State) addShortages(code Code, lines []planned) {
	if code != CodeSKUUnknown && code != CodeInsufficientStock {
		return
	}
	for i := range lines {
		s.addShortage(&lines[i])
	}
}

// addShortage lists a line if not all its units are here.
func (s *State) addShortage(p *planned) {
	available := Quantity(0)
	if p.known {
		b := s.stock.at(p.bucket)
		if b.policy.Composed {
			return
		}
		available = b.accounts[accountAvailable]
	}
	if p.Quantity > available {
		s.answer.Shortages = append(s.answer.Shortages, Shortage{SKU: p.SKU, Requested: p.Quantity, Available: available, Known: p.known})
	}
}

func (s *State) hold(v *Reserve, place *probe, lines []planned) error {
	if err := s.roomForRecord(); err != nil {
		return err
	}
	ttl := s.holdTime(v, lines)
	h, page, r := s.newReservation(v, place, ttl, len(lines))
	for i := range lines {
		l := s.take(&lines[i], &v.Buyer, accountReserved)
		if i == 0 {
			r.first = l
		} else {
			s.records.addLine(page, l)
		}
	}
	s.records.opened(h, page, s.clock.now+ttl)
	s.answerReserved(v, page.seq(h.at), s.clock.now, ttl)
	for i := range lines {
		if late := lines[i].backordered; late > 0 {
			s.noteBackordered(&page.moves, uint8(h.at), i, late)
			s.claim(MessageHeldAhead, lines[i].bucket, page.seq(h.at), late)
			s.showMoves(page.moves, uint8(h.at), v.Lines)
		}
	}
	s.event = EventReserved
	return nil
}

// newReservation adds the record of a reservation, without its lines.
func (s *State) newReservation(v *Reserve, place *probe, ttl Millis, lines int) (handle, *page, *record) {
	h, page, r := s.records.add(place, &v.Key, v.Body, s.clock.now)
	r.kind, r.status, r.ttl, r.lines = KindReserve, StatusReserved, uint32(ttl), uint8(lines)
	r.buyer, r.ref = uint8(len(v.BuyerID)), uint8(len(v.Reference))
	if v.Choice {
		r.flags |= recordChosen
	}
	if v.Buyer != (Buyer{}) {
		r.flags |= recordHasBuyer
		s.records.write(page, string(v.Buyer[:]))
	}
	s.records.write(page, v.BuyerID)
	s.records.write(page, v.Reference)
	return h, page, r
}

// roomForRecord fails when the sequence numbers are used up, or with four
// billion records in memory.
func (s *data) roomForRecord() error {
	if s.records.next >= MaxSeq-pageRecords || len(s.records.pages)-len(s.records.free) >= maxSlots {
		return ErrFull
	}
	return nil
}

// holdTime is the reservation's lifetime: as requested, or else the shortest
// default, but at most the SKUs' limits.
func (s *data) holdTime(v *Reserve, lines []planned) Millis {
	if v.TTL != 0 {
		return v.TTL
	}
	ttl := MaxTTL
	for i := range lines {
		policy := &s.stock.at(lines[i].bucket).policy
		ttl = min(ttl, policy.defaultTTL(), policy.maxTTL())
	}
	return ttl
}

// take moves a line's available units to another account.
func (s *State) take(p *planned, buyer *Buyer, to account) held {
	p.backordered = s.handOut(p.bucket, p.Quantity)
	s.stock.move(p.bucket, accountAvailable, to, p.Quantity)
	return s.heldBy(p, buyer)
}

// heldBy is a line as its record has it. It counts for the buyer if the SKU has a limit now.
func (s *State) heldBy(p *planned, buyer *Buyer) held {
	l := held{bucket: p.bucket, units: uint32(p.Quantity)}
	if s.stock.at(p.bucket).policy.MaxPerBuyer != 0 && *buyer != (Buyer{}) {
		l.purchase = s.purchases.add(p.purchase, buyer, p.bucket, p.Quantity)
	}
	return l
}

// ended reports whether the sale is over.
func (p *Policy) ended(now Millis) bool { return p.SaleEnds != 0 && now >= p.SaleEnds }

func (p *Policy) defaultTTL() Millis {
	if p.DefaultTTL == 0 {
		return DefaultTTL
	}
	return p.DefaultTTL
}

// maxTTL is the longest time for which units can be taken.
func (p *Policy) maxTTL() Millis { return min(p.maxExtension(), cmp.Or(p.MaxHold, MaxTTL)) }

// maxExtension is the longest time that can be asked for units that are held; see holdLonger.
func (p *Policy) maxExtension() Millis { return cmp.Or(p.MaxTTL, MaxTTL) }
