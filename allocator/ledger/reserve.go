package ledger

import (
	"cmp"

	"stockade/allocator"
	"stockade/allocator/internal/container"
	"stockade/allocator/internal/records"
)

// maxTokenClockSkew is the clock difference between routers and shards that is tolerated when checking that a
// purchase token was issued after its SKU was created. Deleting and recreating a SKU takes longer than this.
const tokenSkew = allocator.Millis(1000)

// linePlan is one line of a command that takes units, together with the data that validation collects before anything
// is modified.
type planned struct {
	allocator.Line
	known    bool // This shard has a bucket of the SKU.
	bucket   uint32
	purchase uint32 // The reference of the per-buyer counter, or zero if there is none yet.

	// groupUnitsInOtherLines is the number of units that the command's other lines add to the same limit group.
	beside allocator.Quantity

	inStock     bool               // The line must not be backordered.
	backordered allocator.Quantity // The units that were not in stock when the line took them.

	// These fields are set for a line that a change or an exchange increases. Quantity is the increase.
	has       allocator.Quantity // The units that the line already has.
	uncounted allocator.Quantity // The part of oldQuantity that the per-buyer counter does not include yet.
}

// reserve reserves the units of all lines atomically, or rejects the command. A non-zero offerTTL makes the command
// join a waitlist instead, and is the TTL that starts when units are offered.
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
		p.Line = v.Lines[i]
		p.purchase = 0
		p.inStock = v.InStock>>i&1 != 0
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

// setNewReservationResult sets the result to a new reservation with the lines and texts of the command.
func (s *State) answerReserved(v *allocator.Reserve, seq uint64, created, ttl allocator.Millis) {
	r := &s.answer.Reservation
	r.ID = allocator.ReservationID{Shard: s.cfg.Shard, Seq: seq}
	r.Status = allocator.StatusReserved
	r.Lines = v.Lines
	r.BuyerID = v.BuyerID
	r.Reference = v.Reference
	r.Created = created
	r.Expires = created + ttl
}

// validateLines returns the rejection with the highest precedence among all lines, and the index of the first line
// that has it. It returns allocator.CodeOK if all lines are valid.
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

// validateLine returns the rejection for one line, or allocator.CodeOK. The cases follow the precedence of the
// codes, with one exception. If the request has alternative SKUs, insufficient stock takes precedence over the
// limits.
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

// codeForUnknownSKU returns the rejection for a SKU that has no bucket in this shard. Only the anchor knows that a
// SKU does not exist.
func (s *data) unknown(sku allocator.SKU) allocator.Code {
	if allocator.Anchor(sku, s.cfg.InUse) == s.cfg.Shard {
		return allocator.CodeSKUNotFound
	}
	return allocator.CodeSKUUnknown
}

// exceedsBuyerLimit reports whether a line would exceed its buyer's limit. That is always the case if a split has
// moved the buyer's counters to another shard. As a side effect, it stores the reference of the buyer's counter in
// line.
func (s *data) beyondBuyerLimit(p *planned, buyer *allocator.Buyer, b *bucket) bool {
	if b.policy.MaxPerBuyer == 0 || *buyer == (allocator.Buyer{}) {
		return false
	}
	p.purchase = s.purchases.find(buyer, p.bucket)
	return s.againstLimit(p, buyer)+p.uncounted+p.Quantity > b.policy.MaxPerBuyer || s.moved(&allocator.Key{}, buyer)
}

// unitsAlreadyCountedForLimit returns the units that count against a line's per-buyer limit, excluding the units
// that the line itself takes. line.counterRef must be set.
func (s *data) againstLimit(p *planned, buyer *allocator.Buyer) allocator.Quantity {
	return s.purchases.units(p.purchase) + s.boughtBeside(buyer, p.bucket) + p.beside
}

// rejectReserve sets the result to the rejection of a line, with the limit and quantities that explain it.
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

// addShortages adds every line that lacks units to the result, if a transfer could resolve the rejection.
func (s *State) addShortages(code allocator.Code, lines []planned) {
	if code != allocator.CodeSKUUnknown && code != allocator.CodeInsufficientStock {
		return
	}
	for i := range lines {
		s.addShortage(&lines[i])
	}
}

// addShortage adds a line to the result's shortages if this shard has too few available units for it.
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
		s.answer.Shortages = append(s.answer.Shortages, allocator.Shortage{
			SKU:       p.SKU,
			Requested: p.Quantity,
			Available: available,
			Known:     p.known,
		})
	}
}

// createReservation stores a validated reservation and reserves its units. probe is the position in the key index
// at which the lookup of the command's key ended.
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

// addReservationRecord adds the record of a new reservation. The caller must add the lines.
func (s *State) newReservation(
	v *allocator.Reserve, place *container.Probe, ttl allocator.Millis, lines int,
) (records.Handle, *records.Page, *records.Record) {
	h, page, r := s.records.Add(place, &v.Key, v.Body, s.clock.now)
	r.Kind = allocator.KindReserve
	r.Status = allocator.StatusReserved
	r.TTL = uint32(ttl)
	r.Lines = uint8(lines)
	if v.Choice {
		r.Flags |= records.FlagChosen
	}
	s.records.WriteTexts(page, r, &v.Buyer, v.BuyerID, v.Reference)
	return h, page, r
}

// checkRecordCapacity returns ErrSequenceExhausted if no more records can be created.
func (s *data) roomForRecord() error {
	if s.records.Full() {
		return ErrFull
	}
	return nil
}

// reservationTTL returns the TTL that the command requests. If there is none, it returns the shortest default TTL
// of the SKUs, capped at their limits.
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

// takeAvailableUnits moves a line's units from the available account to another account, and returns the line as a
// record stores it.
func (s *State) take(p *planned, buyer *allocator.Buyer, to account) records.Held {
	p.backordered = s.handOut(p.bucket, p.Quantity)
	s.stock.move(p.bucket, accountAvailable, to, p.Quantity)
	return s.heldBy(p, buyer)
}

// buildAndCountRecordLine returns a line as a record stores it. If the SKU has a per-buyer limit, it also adds the
// line's units to the buyer's counter.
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

// maxTTL returns the longest TTL with which units of a SKU can be reserved.
func maxTTL(p *allocator.Policy) allocator.Millis {
	return min(maxExtension(p), cmp.Or(p.MaxHold, allocator.MaxTTL))
}

// maxExtensionTTL returns the longest TTL that an extension can request. See extendExpiry.
func maxExtension(p *allocator.Policy) allocator.Millis { return cmp.Or(p.MaxTTL, allocator.MaxTTL) }
