package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// change gives an open reservation what a Change names. Its id stays, and nobody else can get the units that it keeps.
// Refusals that may turn out otherwise later are recorded: a delayed duplicate must not change a cart that its owner
// believes to be as before, and sells like this.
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

// shortenToLimits brings the expiry of a reservation forward to the TTL limits of the SKUs of which a change takes more
// units. Under the rules of format 5, such a change was rejected before it got here.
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

// notOpen is why a reservation with a status can't be changed or extended.
var notOpen = [...]allocator.Code{
	allocator.StatusConfirmed: allocator.CodeReservationConfirmed, allocator.StatusCanceled: allocator.CodeReservationCanceled,
	allocator.StatusExpired: allocator.CodeReservationExpired,
	allocator.StatusWaiting: allocator.CodeReservationWaiting,
}

// changePlan is a reservation on the way from what it is to what a change wants.
type changePlan struct {
	terms allocator.Reserve // the time that it has left, and the buyer, as they will be
	asked allocator.Millis  // time that was asked for; 0: none
	moves bool              // it gets another buyer
	away  bool              // it did so before, and another shard counts what the buyer has
	here  bool              // this shard counts all that the buyer has
	lines []changeLine
}

// changeLine is one line of it. Its quantity is what it lacks.
type changeLine struct {
	planned
	held  records.Held // as it is; empty: a new line
	wants allocator.Quantity
	was   int  // of an exchange: its place in the sale, from 1 on; 0: it is new
	bound bool // its buyer's limit is counted at another shard
}

// planChange compares a reservation with a change. The lines are in the order of their SKUs.
func (s *State) planChange(p *records.Page, r *records.Record, at int, v *allocator.Change) (c changePlan) {
	c.asked, c.away, c.terms.Buyer = v.TTL, r.Flags&records.FlagAway != 0, p.BuyerOf(r)
	c.terms.TTL, c.terms.Choice = max(p.Expires(at)-s.clock.now, v.TTL), v.Choice
	if s.usesRules6() {
		c.terms.TTL = v.TTL // The time that is left is shortened instead of validated.
	}
	if v.Buyer != (allocator.Buyer{}) && v.Buyer != c.terms.Buyer {
		c.terms.Buyer, c.moves = v.Buyer, true
	}
	c.here = s.countsAll(&c.terms.Buyer)
	c.away = c.away && !c.here
	c.lines = s.changed[:r.Lines]
	for i := range c.lines {
		l := &c.lines[i]
		*l = changeLine{held: *p.Line(r, i)}
		l.bucket, l.known, l.has = l.held.Bucket, true, allocator.Quantity(l.held.Units)
		l.SKU, l.backordered = s.stock.at(l.bucket).sku(), allocator.Quantity(p.Moves.Of(uint8(at), i).Backordered)
		if l.has == 0 { // it was taken out, and the SKU may have been deleted and made anew since
			l.bucket, l.known = s.stock.findAgain(l.SKU)
		}
		if len(v.Lines) == 0 {
			l.wants = l.has
		}
	}
	for n, a := range v.Lines {
		l := s.lineFor(&c, a.SKU)
		l.wants, l.Quantity, l.inStock = a.Quantity, max(0, a.Quantity-l.has), v.InStock>>n&1 != 0
	}
	slices.SortFunc(c.lines, func(a, b changeLine) int { return cmp.Compare(a.SKU, b.SKU) })
	return c
}

// lineFor finds the line of a SKU in a plan, or adds it.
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

// countsMore is how many more units of a line will count for the buyer of a plan; it may be negative.
func (s *data) countsMore(c *changePlan, l *changeLine) allocator.Quantity {
	switch {
	case l.held.Purchase != 0 && l.held.Purchase == s.purchases.find(&c.terms.Buyer, l.bucket):
		return l.wants - l.has
	case l.Quantity > 0 || c.moves && c.here:
		return l.wants
	}
	return 0
}

// judgeChange returns the refusal with the highest precedence over all lines, and the first line that has it.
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

// judgeChanged returns the refusal of one line. One that does not grow is judged only by what is new for it: more time,
// or another buyer. Buyers' limits are counted at the shard of the buyer who reserved. If that may be another one, a line with such
// a limit can't go to another buyer, nor can it grow afterwards.
func (s *data) judgeChanged(c *changePlan, l *changeLine) (code allocator.Code) {
	if l.Quantity > 0 {
		if l.held.Purchase == 0 || l.held.Purchase != s.purchases.find(&c.terms.Buyer, l.bucket) {
			l.uncounted = l.has
		}
		code = s.judge(&c.terms, &l.planned)
	} else if c.asked > maxExtension(&s.stock.at(l.bucket).policy) {
		code = allocator.CodeTTLLimitExceeded
	}
	if !l.known || code != allocator.CodeOK && (code < allocator.CodeBuyerLimitExceeded || c.terms.Choice && code == allocator.CodeInsufficientStock) {
		return code
	}
	b := s.stock.at(l.bucket)
	switch {
	case code == allocator.CodeBuyerLimitExceeded && s.usesRules6() && s.moved(&allocator.Key{}, &c.terms.Buyer):
		return allocator.CodeBuyerElsewhere // A split has given the buyer another home shard.
	case b.policy.MaxPerBuyer == 0 || !c.moves && !(c.away && l.Quantity > 0):
		return code
	case c.here:
		if l.Quantity == 0 { // else it was judged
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

// countsAll reports whether all that a buyer has counts at this shard: it has always decided alone, and since a split still does
// for this buyer.
func (s *data) countsAll(buyer *allocator.Buyer) bool {
	return s.facts != 0 && s.cfg.InUse == 1 && s.cfg.Shard == 0 && !s.moved(&allocator.Key{}, buyer)
}

// refuseLine explains the refusal of a line, and lists all units that are missing if a transfer could bring them.
func (s *State) refuseLine(code allocator.Code, c *changePlan, l *changeLine) {
	s.refuseReserve(code, &c.terms, &l.planned)
	why := &s.answer
	switch {
	case l.bound:
		why.Requested, why.Available = l.wants, 0
	case code == allocator.CodeBuyerLimitExceeded && l.Quantity == 0: // another buyer gets it
		why.Requested, why.Available = l.wants, max(0, why.Limit-s.againstLimit(&l.planned, &c.terms.Buyer))
	}
	if code == allocator.CodeSKUUnknown || code == allocator.CodeInsufficientStock {
		for i := range c.lines {
			s.addShortage(&c.lines[i].planned)
		}
	}
}

// moveUnits gives back what the lines don't want any more, and takes what they lack. It returns those that the
// reservation keeps: what was taken out stays with 0 units, as far as there is room.
func (s *State) moveUnits(c *changePlan, seq uint64) []changeLine {
	for i := range c.lines {
		if l := &c.lines[i]; l.wants < l.has {
			s.putBack(&l.held, accountReserved, l.has-l.wants, l.wants)
			l.held.Units = uint32(l.wants)
			lacks := s.stillLacks(l.backordered, l.has-l.wants, l.wants)
			s.handBack(l.bucket, l.backordered-lacks)
			l.backordered = lacks
		}
		if l := &c.lines[i].held; c.moves && l.Purchase != 0 { // it was counted while the SKU had a limit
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

// takeMore takes what a line lacks.
func (s *State) takeMore(l *changeLine, buyer *allocator.Buyer, seq uint64) {
	late := s.handOut(l.bucket, l.Quantity)
	l.backordered += late
	s.claim(allocator.MessageHeldAhead, l.bucket, seq, late)
	s.stock.move(l.bucket, accountAvailable, accountReserved, l.Quantity)
	l.held.Bucket = l.bucket
	l.held.Units, l.held.Purchase = uint32(l.wants), s.countGrown(buyer, l.held, l.Quantity)
}

// countGrown counts more units of a line for the buyer as take does: with all that the line has, if that did not count before. It
// returns the line's counter.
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

// writeLines stores the lines of a reservation, and counts its revision.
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

// writeTexts stores the buyer and the reference that a change names.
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
