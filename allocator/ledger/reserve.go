package ledger

import (
	"cmp"

	"stockade/allocator"
	"stockade/allocator/internal/container"
	"stockade/allocator/internal/records"
)

// tokenSkew is how much the clocks of routers and shards may differ where a purchase token must be younger than
// its SKU: who deletes a SKU and makes it anew takes longer.
const tokenSkew = allocator.Millis(1000)

// planned is one line of a Reserve or a late Confirm, with data collected before
// anything changes.
type planned struct {
	allocator.Line
	known    bool
	bucket   uint32
	purchase uint32 // the buyer's counter, plus one; 0: none yet

	beside allocator.Quantity // how many more will count for its buyer's limit by the other lines; see group.go

	inStock     bool               // it takes only units that are there
	backordered allocator.Quantity // units that were not there when they were taken

	// Of a line that a change lets grow. The quantity comes on top.
	has       allocator.Quantity // what the reservation holds already
	uncounted allocator.Quantity // the part of it that does not count for the buyer yet
}

// reserve holds units of all lines, or refuses. Of a Wait holds is the TTL, which begins when units come, and else 0.
func (s *State) reserve(v *allocator.Reserve, holds allocator.Millis) error {
	h, place, seen := s.records.Find(&v.Key)
	if seen {
		s.repeatReserve(v, h, holds != 0)
		return nil
	}
	if s.moved(&v.Key, &v.Buyer) {
		s.answer.Code = allocator.CodeMoved
		return nil
	}
	if s.forgotten(allocator.KindReserve, v.KeyTime) {
		s.answer.Code = allocator.CodeKeyExpired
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
	if code != allocator.CodeOK {
		s.refuseReserve(code, v, &lines[worst])
		s.addShortages(code, lines)
		return nil
	}
	return s.hold(v, &place, lines)
}

// answerReserved sets the answer for a new reservation.
func (s *State) answerReserved(v *allocator.Reserve, seq uint64, created, ttl allocator.Millis) {
	r := &s.answer.Reservation
	r.ID = allocator.ReservationID{Shard: s.cfg.Shard, Seq: seq}
	r.Status = allocator.StatusReserved
	r.Lines, r.BuyerID, r.Reference = v.Lines, v.BuyerID, v.Reference
	r.Created, r.Expires = created, created+ttl
}

// judgeAll returns the refusal with the highest precedence over all lines, and
// the first line that has it.
func (s *data) judgeAll(t *allocator.Reserve, lines []planned) (lowest allocator.Code, worst int) {
	for i := range lines {
		s.stock.countBeside(&lines[i], lines)
		code := s.judge(t, &lines[i])
		if code != allocator.CodeOK && (lowest == allocator.CodeOK || code < lowest) {
			lowest, worst = code, i
		}
	}
	return lowest, worst
}

// judge returns the refusal of one line. The cases are in the order of the
// codes, but with Choice a lack of units comes before the limits.
func (s *data) judge(t *allocator.Reserve, p *planned) allocator.Code {
	if !p.known {
		return s.unknown(p.SKU)
	}
	b := s.stock.at(p.bucket)
	now := s.clock.now
	switch {
	case b.policy.RequireToken && p.has == 0 && (!t.Token || t.KeyTime+tokenSkew < b.policy.Born):
		return allocator.CodeTokenRequired
	case b.policy.BuyerRequired && t.Buyer == (allocator.Buyer{}):
		return allocator.CodeBuyerRequired
	case s.paused(b):
		return allocator.CodeSKUPaused
	case now < b.policy.SaleStarts, b.policy.Ended(now):
		return allocator.CodeSaleNotOpen
	case t.Choice && p.Quantity > b.accounts[accountAvailable] && !b.policy.Composed:
		return allocator.CodeInsufficientStock
	case p.inStock && p.Quantity > b.there() && p.Quantity <= b.accounts[accountAvailable]:
		return allocator.CodeNotThere
	case b.policy.MaxPerReservation != 0 && p.has+p.Quantity > b.policy.MaxPerReservation:
		return allocator.CodeQuantityLimitExceeded
	case t.TTL > maxTTL(&b.policy):
		return allocator.CodeTTLLimitExceeded
	case s.beyondBuyerLimit(p, &t.Buyer, b):
		return allocator.CodeBuyerLimitExceeded
	case p.Quantity <= b.accounts[accountAvailable]:
		return allocator.CodeOK
	case b.policy.Composed:
		return allocator.CodeSKUComposed
	}
	return allocator.CodeInsufficientStock
}

// unknown is the refusal for a SKU without a bucket here. Only the anchor knows
// that a SKU does not exist.
func (s *data) unknown(sku allocator.SKU) allocator.Code {
	if allocator.Anchor(sku, s.cfg.InUse) == s.cfg.Shard {
		return allocator.CodeSKUNotFound
	}
	return allocator.CodeSKUUnknown
}

// beyondBuyerLimit reports whether a line exceeds what its buyer may still take, which
// is nothing here when another shard counts that.
// It stores the buyer's counter in p.
func (s *data) beyondBuyerLimit(p *planned, buyer *allocator.Buyer, b *bucket) bool {
	if b.policy.MaxPerBuyer == 0 || *buyer == (allocator.Buyer{}) {
		return false
	}
	p.purchase = s.purchases.find(buyer, p.bucket)
	return s.againstLimit(p, buyer)+p.uncounted+p.Quantity > b.policy.MaxPerBuyer || s.moved(&allocator.Key{}, buyer)
}

// againstLimit is what counts against the limit of a line, beside what that takes. Its counter must be known.
func (s *data) againstLimit(p *planned, buyer *allocator.Buyer) allocator.Quantity {
	return s.purchases.units(p.purchase) + s.boughtBeside(buyer, p.bucket) + p.beside
}

func (s *State) refuseReserve(code allocator.Code, t *allocator.Reserve, p *planned) {
	s.refuseSKU(code, p.SKU)
	if !p.known {
		return
	}
	why := &s.answer
	b := s.stock.at(p.bucket)
	switch code {
	case allocator.CodeQuantityLimitExceeded:
		why.Limit, why.Requested = b.policy.MaxPerReservation, p.has+p.Quantity
	case allocator.CodeTTLLimitExceeded:
		why.Limit, why.Requested = allocator.Quantity(maxTTL(&b.policy)), allocator.Quantity(t.TTL)
	case allocator.CodeBuyerLimitExceeded:
		why.Limit, why.Requested = b.policy.MaxPerBuyer, p.Quantity
		if !s.moved(&allocator.Key{}, &t.Buyer) {
			why.Available = max(0, why.Limit-s.againstLimit(p, &t.Buyer)-p.uncounted)
		}
	case allocator.CodeInsufficientStock:
		why.Requested, why.Available = p.Quantity, b.accounts[accountAvailable]
	case allocator.CodeNotThere:
		why.Requested, why.Available = p.Quantity, b.there()
	}
}

// addShortages lists every line that lacks units, if a transfer could remove the
// refusal.
func (s *State) addShortages(code allocator.Code, lines []planned) {
	if code != allocator.CodeSKUUnknown && code != allocator.CodeInsufficientStock {
		return
	}
	for i := range lines {
		s.addShortage(&lines[i])
	}
}

// addShortage lists a line if not all its units are here.
func (s *State) addShortage(p *planned) {
	available := allocator.Quantity(0)
	if p.known {
		b := s.stock.at(p.bucket)
		if b.policy.Composed {
			return
		}
		available = b.accounts[accountAvailable]
	}
	if p.Quantity > available {
		s.answer.Shortages = append(s.answer.Shortages, allocator.Shortage{SKU: p.SKU, Requested: p.Quantity, Available: available, Known: p.known})
	}
}

func (s *State) hold(v *allocator.Reserve, place *container.Probe, lines []planned) error {
	if err := s.roomForRecord(); err != nil {
		return err
	}
	ttl := s.holdTime(v, lines)
	h, page, r := s.newReservation(v, place, ttl, len(lines))
	for i := range lines {
		l := s.take(&lines[i], &v.Buyer, accountReserved)
		if i == 0 {
			r.First = l
		} else {
			s.records.AddLine(page, l)
		}
	}
	s.records.Opened(h, page, s.clock.now+ttl)
	s.answerReserved(v, page.Seq(h.At), s.clock.now, ttl)
	for i := range lines {
		if late := lines[i].backordered; late > 0 {
			s.noteBackordered(&page.Moves, uint8(h.At), i, late)
			s.claim(allocator.MessageHeldAhead, lines[i].bucket, page.Seq(h.At), late)
			s.showMoves(page.Moves, uint8(h.At), v.Lines)
		}
	}
	s.event = allocator.EventReserved
	return nil
}

// newReservation adds the record of a reservation, without its lines.
func (s *State) newReservation(
	v *allocator.Reserve, place *container.Probe, ttl allocator.Millis, lines int,
) (records.Handle, *records.Page, *records.Record) {
	h, page, r := s.records.Add(place, &v.Key, v.Body, s.clock.now)
	r.Kind, r.Status, r.TTL, r.Lines = allocator.KindReserve, allocator.StatusReserved, uint32(ttl), uint8(lines)
	if v.Choice {
		r.Flags |= records.FlagChosen
	}
	s.records.WriteTexts(page, r, &v.Buyer, v.BuyerID, v.Reference)
	return h, page, r
}

// roomForRecord fails when no more records can be made.
func (s *data) roomForRecord() error {
	if s.records.Full() {
		return ErrFull
	}
	return nil
}

// holdTime is the reservation's lifetime: as requested, or else the shortest
// default, but at most the SKUs' limits.
func (s *data) holdTime(v *allocator.Reserve, lines []planned) allocator.Millis {
	if v.TTL != 0 {
		return v.TTL
	}
	ttl := allocator.MaxTTL
	for i := range lines {
		policy := &s.stock.at(lines[i].bucket).policy
		ttl = min(ttl, defaultTTL(policy), maxTTL(policy))
	}
	return ttl
}

// take moves a line's available units to another account.
func (s *State) take(p *planned, buyer *allocator.Buyer, to account) records.Held {
	p.backordered = s.handOut(p.bucket, p.Quantity)
	s.stock.move(p.bucket, accountAvailable, to, p.Quantity)
	return s.heldBy(p, buyer)
}

// heldBy is a line as its record has it. It counts for the buyer if the SKU has a limit now.
func (s *State) heldBy(p *planned, buyer *allocator.Buyer) records.Held {
	l := records.Held{Bucket: p.bucket, Units: uint32(p.Quantity)}
	if s.stock.at(p.bucket).policy.MaxPerBuyer != 0 && *buyer != (allocator.Buyer{}) {
		l.Purchase = s.purchases.add(p.purchase, buyer, p.bucket, p.Quantity)
	}
	return l
}

func defaultTTL(p *allocator.Policy) allocator.Millis {
	if p.DefaultTTL == 0 {
		return allocator.DefaultTTL
	}
	return p.DefaultTTL
}

// maxTTL is the longest time for which units can be taken.
func maxTTL(p *allocator.Policy) allocator.Millis {
	return min(maxExtension(p), cmp.Or(p.MaxHold, allocator.MaxTTL))
}

// maxExtension is the longest time that can be asked for units that are held; see holdLonger.
func maxExtension(p *allocator.Policy) allocator.Millis { return cmp.Or(p.MaxTTL, allocator.MaxTTL) }
