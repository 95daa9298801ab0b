package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// change applies an allocator.Change to an open reservation. The reservation keeps its ID, and the units that it
// keeps are never available to other buyers.
//
// The result reports whether the outcome is final and must be stored under the idempotency key. A rejection that a
// later attempt might not get is stored too. Otherwise, a delayed duplicate could change a cart that its owner
// believes to be unchanged and is about to confirm.
func (s *State) change(v *allocator.Change) (final bool) {
	h, p, r, ok := s.lookup(v.ID)
	switch {
	case !ok:
		return false
	case r.Status != allocator.StatusReserved:
		s.refuse(notOpen[r.Status], h)
		return false
	case v.IfMatch != 0 && v.IfMatch != max(1, p.Revision(r)):
		s.refuse(allocator.CodePreconditionFailed, h)
		return false
	}
	c := s.planChange(p, r, h.At, v)
	if code, worst := s.judgeChange(&c); code != allocator.CodeOK {
		s.refuse(code, h)
		s.refuseLine(code, &c, &c.lines[worst])
		return s.finalize(v.Left) && !v.Choice && code != allocator.CodeSKUComposed
	}
	s.shortenToLimits(h, &c)
	s.writeLines(h, s.moveUnits(&c, v.ID.Seq))
	s.writeTexts(h, v, &c)
	if c.asked != 0 {
		s.holdLonger(h, c.asked)
	}
	s.event = allocator.EventChanged
	s.show(h)
	return true
}

// capExpiryToTTLLimits brings the expiry of a reservation forward to the TTL limits of the SKUs of which a change
// takes more units. The rules of format 5 reject such a change instead.
func (s *State) shortenToLimits(h records.Handle, c *changePlan) {
	limit := allocator.MaxTTL
	for i := range c.lines {
		if l := &c.lines[i]; l.Quantity > 0 {
			limit = min(limit, maxTTL(&s.stock.at(l.bucket).policy))
		}
	}
	if s.usesRules6() && s.records.Page(h.Slot).Expires(h.At) > s.clock.now+limit {
		s.records.Expire(h, s.clock.now+limit)
	}
}

// rejectionByStatus contains the code that rejects a change or an extension of a reservation in each status.
var notOpen = [...]allocator.Code{
	allocator.StatusConfirmed: allocator.CodeReservationConfirmed,
	allocator.StatusCanceled:  allocator.CodeReservationCanceled,
	allocator.StatusExpired:   allocator.CodeReservationExpired,
	allocator.StatusWaiting:   allocator.CodeReservationWaiting,
}

// changePlan describes how a change or an exchange will modify a reservation. It is computed and validated before
// anything is modified.
type changePlan struct {
	terms allocator.Reserve // The TTL and the buyer after the change, in the form that validateLine takes.
	asked allocator.Millis  // The TTL that the command requests, or zero.
	moves bool              // The command gives the reservation another buyer.
	away  bool              // An earlier change replaced the buyer, and another shard counts that buyer's units.
	here  bool              // This shard counts all of the buyer's units for per-buyer limits.
	lines []changeLine
}

// changeLine is one line of a changePlan. Its Quantity is the number of additional units that the line needs.
type changeLine struct {
	planned
	held  records.Held // The stored line, which is zero for a new line.
	wants allocator.Quantity
	was   int  // Exchange only: the line's index in the sale plus one, or zero for a new line.
	bound bool // The line is rejected because another shard enforces the buyer's limit.
}

// planChange compares a reservation with a change command. The lines of the plan are sorted by SKU.
func (s *State) planChange(p *records.Page, r *records.Record, at int, v *allocator.Change) (c changePlan) {
	c.asked = v.TTL
	c.away = r.Flags&records.FlagAway != 0
	c.terms.Buyer = p.BuyerOf(r)
	c.terms.TTL = max(p.Expires(at)-s.clock.now, v.TTL)
	c.terms.Choice = v.Choice
	if s.usesRules6() {
		c.terms.TTL = v.TTL // The remaining time is shortened instead of validated.
	}
	if v.Buyer != (allocator.Buyer{}) && v.Buyer != c.terms.Buyer {
		c.terms.Buyer = v.Buyer
		c.moves = true
	}
	c.here = s.countsAll(&c.terms.Buyer)
	c.away = c.away && !c.here
	c.lines = s.changed[:r.Lines]
	for i := range c.lines {
		l := &c.lines[i]
		*l = changeLine{held: *p.Line(r, i)}
		l.bucket = l.held.Bucket
		l.known = true
		l.has = allocator.Quantity(l.held.Units)
		l.SKU = s.stock.at(l.bucket).sku()
		l.backordered = allocator.Quantity(p.Moves.Of(uint8(at), i).Backordered)
		if l.has == 0 {
			// An earlier change removed the line, and the SKU may have been deleted and recreated since.
			l.bucket, l.known = s.stock.findAgain(l.SKU)
		}
		if len(v.Lines) == 0 {
			l.wants = l.has
		}
	}
	for n, a := range v.Lines {
		l := s.lineFor(&c, a.SKU)
		l.wants = a.Quantity
		l.Quantity = max(0, a.Quantity-l.has)
		l.inStock = v.InStock>>n&1 != 0
	}
	slices.SortFunc(c.lines, func(a, b changeLine) int { return cmp.Compare(a.SKU, b.SKU) })
	return c
}

// findOrAddPlanLine returns the plan's line for a SKU, and adds the line if the plan has none.
func (s *State) lineFor(c *changePlan, sku allocator.SKU) *changeLine {
	i := slices.IndexFunc(c.lines, func(l changeLine) bool { return l.SKU == sku })
	if i < 0 {
		i = len(c.lines)
		l := changeLine{planned: planned{Line: allocator.Line{SKU: sku}}}
		l.bucket, l.known = s.stock.findAgain(sku)
		c.lines = append(c.lines, l)
	}
	return &c.lines[i]
}

// buyerCounterDelta returns by how many units a line will change the per-buyer counter of the plan's buyer. The
// result can be negative.
func (s *data) countsMore(c *changePlan, l *changeLine) allocator.Quantity {
	switch {
	case l.held.Purchase != 0 && l.held.Purchase == s.purchases.find(&c.terms.Buyer, l.bucket):
		return l.wants - l.has
	case l.Quantity > 0 || c.moves && c.here:
		return l.wants
	}
	return 0
}

// validateChange returns the rejection with the highest precedence among all lines, and the index of the first line
// that has it. It returns allocator.CodeOK if the change is valid.
func (s *data) judgeChange(c *changePlan) (lowest allocator.Code, worst int) {
	for i := range c.lines {
		l := &c.lines[i]
		if l.wants == 0 {
			continue
		}
		for j := range c.lines {
			if other := &c.lines[j]; s.stock.sameLimit(&l.planned, &other.planned) {
				l.beside += s.countsMore(c, other)
			}
		}
		code := s.judgeChanged(c, l)
		if code != allocator.CodeOK && (lowest == allocator.CodeOK || code < lowest) {
			lowest, worst = code, i
		}
	}
	return lowest, worst
}

// validateChangeLine returns the rejection for one line, or allocator.CodeOK. A line that does not grow is
// validated only against a longer TTL and a new buyer.
//
// Per-buyer limits are counted at the home shard of the buyer who reserved. If the new buyer may have another home
// shard, a line with such a limit cannot go to that buyer, and cannot grow after the buyer has changed.
func (s *data) judgeChanged(c *changePlan, l *changeLine) (code allocator.Code) {
	if l.Quantity > 0 {
		if l.held.Purchase == 0 || l.held.Purchase != s.purchases.find(&c.terms.Buyer, l.bucket) {
			l.uncounted = l.has
		}
		code = s.judge(&c.terms, &l.planned)
	} else if c.asked > maxExtension(&s.stock.at(l.bucket).policy) {
		code = allocator.CodeTTLLimitExceeded
	}
	outranksBuyerLimit := code < allocator.CodeBuyerLimitExceeded ||
		c.terms.Choice && code == allocator.CodeInsufficientStock
	if !l.known || code != allocator.CodeOK && outranksBuyerLimit {
		return code
	}
	b := s.stock.at(l.bucket)
	switch {
	case code == allocator.CodeBuyerLimitExceeded && s.usesRules6() && s.moved(&allocator.Key{}, &c.terms.Buyer):
		return allocator.CodeBuyerElsewhere // A split has given the buyer another home shard.
	case b.policy.MaxPerBuyer == 0 || !c.moves && !(c.away && l.Quantity > 0):
		return code
	case c.here:
		if l.Quantity == 0 { // A line that grows was validated above.
			l.uncounted = l.wants
			if s.beyondBuyerLimit(&l.planned, &c.terms.Buyer, b) {
				return allocator.CodeBuyerLimitExceeded
			}
		}
		return code
	case s.facts != 0:
		return allocator.CodeBuyerElsewhere
	}
	l.bound = true
	return allocator.CodeBuyerLimitExceeded
}

// countsAllUnitsOfBuyer reports whether this shard's per-buyer counters include all units of a buyer. That is the
// case if the shard was the only active shard from the start, and no split has moved the buyer to another shard.
func (s *data) countsAll(buyer *allocator.Buyer) bool {
	return s.facts != 0 && s.cfg.InUse == 1 && s.cfg.Shard == 0 && !s.moved(&allocator.Key{}, buyer)
}

// rejectChangeLine sets the result to the rejection of one line. If a transfer could resolve the rejection, it also
// lists the missing units of all lines.
func (s *State) refuseLine(code allocator.Code, c *changePlan, l *changeLine) {
	s.refuseReserve(code, &c.terms, &l.planned)
	why := &s.answer
	switch {
	case l.bound:
		why.Requested, why.Available = l.wants, 0
	case code == allocator.CodeBuyerLimitExceeded && l.Quantity == 0: // The line goes to another buyer.
		why.Requested = l.wants
		why.Available = max(0, why.Limit-s.againstLimit(&l.planned, &c.terms.Buyer))
	}
	if code == allocator.CodeSKUUnknown || code == allocator.CodeInsufficientStock {
		for i := range c.lines {
			s.addShortage(&c.lines[i].planned)
		}
	}
}

// applyLineChanges releases the units of the lines that shrink, and reserves the units of the lines that grow. It
// returns the lines that the reservation keeps. A removed line stays with zero units, unless the reservation would
// then exceed allocator.MaxLines.
func (s *State) moveUnits(c *changePlan, seq uint64) []changeLine {
	for i := range c.lines {
		if l := &c.lines[i]; l.wants < l.has {
			s.putBack(&l.held, accountReserved, l.has-l.wants, l.wants)
			l.held.Units = uint32(l.wants)
			lacks := s.stillLacks(l.backordered, l.has-l.wants, l.wants)
			s.handBack(l.bucket, l.backordered-lacks)
			l.backordered = lacks
		}
		// The old buyer's counter includes the line if the SKU had a limit when the line was reserved.
		if l := &c.lines[i].held; c.moves && l.Purchase != 0 {
			s.purchases.sub(l.Purchase, allocator.Quantity(l.Units))
			l.Purchase = 0
		}
	}
	for i := range c.lines {
		l := &c.lines[i]
		switch {
		case l.Quantity > 0:
			s.takeMore(l, &c.terms.Buyer, seq)
		case c.moves && c.here && l.wants > 0 && s.stock.at(l.bucket).policy.MaxPerBuyer != 0:
			l.held.Purchase = s.countFor(&c.terms.Buyer, l.bucket, l.wants)
		}
	}
	kept := c.lines
	for i := len(kept) - 1; i >= 0 && len(kept) > allocator.MaxLines; i-- {
		if kept[i].wants == 0 {
			kept = slices.Delete(kept, i, i+1)
		}
	}
	return kept
}

// reserveAdditionalUnits reserves the units by which a line grows.
func (s *State) takeMore(l *changeLine, buyer *allocator.Buyer, seq uint64) {
	late := s.handOut(l.bucket, l.Quantity)
	l.backordered += late
	s.claim(allocator.MessageHeldAhead, l.bucket, seq, late)
	s.stock.move(l.bucket, accountAvailable, accountReserved, l.Quantity)
	l.held.Bucket = l.bucket
	counterRef := s.countGrown(buyer, l.held, l.Quantity)
	l.held.Units = uint32(l.wants)
	l.held.Purchase = counterRef
}

// countGrownLineForBuyer adds the additional units of a line to the per-buyer counter, and returns the reference of
// that counter. If the SKU has a limit and the counter did not include the line before, it adds the line's existing
// units too.
func (s *State) countGrown(buyer *allocator.Buyer, l records.Held, more allocator.Quantity) uint32 {
	limited := s.stock.at(l.Bucket).policy.MaxPerBuyer != 0 && *buyer != (allocator.Buyer{})
	switch {
	case limited && (l.Purchase == 0 || l.Purchase != s.purchases.find(buyer, l.Bucket)):
		counter := s.countFor(buyer, l.Bucket, allocator.Quantity(l.Units)+more)
		if l.Purchase != 0 {
			s.purchases.sub(l.Purchase, allocator.Quantity(l.Units))
		}
		return counter
	case l.Purchase != 0:
		s.purchases.add(l.Purchase, buyer, l.Bucket, more)
	}
	return l.Purchase
}

// writeLines stores the lines of a reservation and increments its revision.
func (s *State) writeLines(h records.Handle, lines []changeLine) {
	var all [allocator.MaxLines]records.Held
	for i := range lines {
		all[i] = lines[i].held
	}
	p := s.records.Edit(h.Slot)
	r := &p.Records[h.At]
	s.records.ReplaceLines(p, r, all[:len(lines)], max(1, p.Revision(r))+1)
	s.moveBackordered(&p.Moves, uint8(h.At), lines)
}

// writeBuyerAndReference stores the buyer and the reference of a reservation, if a change replaces either of them.
func (s *State) writeTexts(h records.Handle, v *allocator.Change, c *changePlan) {
	if !c.moves && !v.HasReference {
		return
	}
	p := s.records.Edit(h.Slot)
	r := &p.Records[h.At]
	buyer := p.BuyerOf(r)
	buyerID, reference := p.TextsOf(r)
	if c.moves {
		buyer, buyerID = v.Buyer, v.BuyerID
		r.Flags |= records.FlagAway
		if c.here {
			r.Flags &^= records.FlagAway
		}
	}
	if v.HasReference {
		reference = v.Reference
	}
	s.records.WriteTexts(p, r, &buyer, buyerID, reference)
	s.records.PackTexts(p)
}
