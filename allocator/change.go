package allocator

import (
	"cmp"
	"slices"
)

// change gives an open reservation what a Change names. Its id stays, and nobody else can get the units that it keeps.
// Refusals that may turn out otherwise later are recorded: a delayed duplicate must not change a cart that its owner
// believes to be as before, and sells like this.
func (s *State) change(v *Change) (final bool) {
	h, p, r, ok := s.lookup(v.ID)
	switch {
	case !ok:
		return false
	case r.status != StatusReserved:
		s.refuse(notOpen[r.status], h)
		return false
	case v.IfMatch != 0 && v.IfMatch != max(1, p.revision(r)):
		s.refuse(CodePreconditionFailed, h)
		return false
	}
	c := s.planChange(p, r, h.at, v)
	if code, worst := s.judgeChange(&c); code != CodeOK {
		s.refuse(code, h)
		s.refuseLine(code, &c, &c.lines[worst])
		return s.finalize(v.Left) && !v.Choice && code != CodeSKUComposed
	}
	s.writeLines(h, s.moveUnits(&c, v.ID.Seq))
	s.writeTexts(h, v, &c)
	if c.asked != 0 {
		s.holdLonger(h, c.asked)
	}
	s.event = EventChanged
	s.show(h)
	return true
}

// notOpen is why a reservation with a status can't be changed or extended.
var notOpen = [...]Code{
	StatusConfirmed: CodeReservationConfirmed, StatusCanceled: CodeReservationCanceled, StatusExpired: CodeReservationExpired,
	StatusWaiting: CodeReservationWaiting,
}

// changePlan is a reservation on the way from what it is to what a change wants.
type changePlan struct {
	terms Reserve // the time that it has left, and the buyer, as they will be
	asked Millis  // time that was asked for; 0: none
	moves bool    // it gets another buyer
	away  bool    // it did so before, and another shard counts what the buyer has
	here  bool    // this shard counts all that the buyer has
	lines []changeLine
}

// changeLine is one line of it. Its quantity is what it lacks.
type changeLine struct {
	planned
	held  held // as it is; empty: a new line
	wants Quantity
	was   int  // of an exchange: its place in the sale, from 1 on; 0: it is new
	bound bool // its buyer's limit is counted at another shard
}

// planChange compares a reservation with a change. The lines are in the order of their SKUs.
func (s *State) planChange(p *page, r *record, at int, v *Change) (c changePlan) {
	c.asked, c.away, c.terms.Buyer = v.TTL, r.flags&recordAway != 0, p.buyerOf(r)
	c.terms.TTL, c.terms.Choice = max(Millis(p.expires[at])-s.clock.now, v.TTL), v.Choice
	if v.Buyer != (Buyer{}) && v.Buyer != c.terms.Buyer {
		c.terms.Buyer, c.moves = v.Buyer, true
	}
	c.here = s.countsAll(&c.terms.Buyer)
	c.away = c.away && !c.here
	c.lines = s.changed[:r.lines]
	for i := range c.lines {
		l := &c.lines[i]
		*l = changeLine{held: *p.line(r, i)}
		l.bucket, l.known, l.has = l.held.bucket, true, Quantity(l.held.units)
		l.SKU, l.backordered = s.stock.at(l.bucket).sku(), Quantity(p.moves.of(uint8(at), i).backordered)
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
func (s *State) lineFor(c *changePlan, sku SKU) *changeLine {
	i := slices.IndexFunc(c.lines, func(l changeLine) bool { return l.SKU == sku })
	if i < 0 {
		i = len(c.lines)
		l := changeLine{planned: planned{Line: Line{SKU: sku}}}
		l.bucket, l.known = s.stock.findAgain(sku)
		c.lines = append(c.lines, l)
	}
	return &c.lines[i]
}

// countsMore is how many more units of a line will count for the buyer of a plan; it may be negative.
func (s *data) countsMore(c *changePlan, l *changeLine) Quantity {
	switch {
	case l.held.purchase != 0 && l.held.purchase == s.purchases.find(&c.terms.Buyer, l.bucket):
		return l.wants - l.has
	case l.Quantity > 0 || c.moves && c.here:
		return l.wants
	}
	return 0
}

// judgeChange returns the refusal with the highest precedence over all lines, and the first line that has it.
func (s *data) judgeChange(c *changePlan) (lowest Code, worst int) {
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
		if code != CodeOK && (lowest == CodeOK || code < lowest) {
			lowest, worst = code, i
		}
	}
	return lowest, worst
}

// judgeChanged returns the refusal of one line. One that does not grow is judged only by what is new for it: more time,
// or another buyer. Buyers' limits are counted at the shard of the buyer who reserved. If that may be another one, a line with such
// a limit can't go to another buyer, nor can it grow afterwards.
func (s *data) judgeChanged(c *changePlan, l *changeLine) (code Code) {
	if l.Quantity > 0 {
		if l.held.purchase == 0 || l.held.purchase != s.purchases.find(&c.terms.Buyer, l.bucket) {
			l.uncounted = l.has
		}
		code = s.judge(&c.terms, &l.planned)
	} else if c.asked > s.stock.at(l.bucket).policy.maxExtension() {
		code = CodeTTLLimitExceeded
	}
	if !l.known || code != CodeOK && (code < CodeBuyerLimitExceeded || c.terms.Choice && code == CodeInsufficientStock) {
		return code
	}
	b := s.stock.at(l.bucket)
	switch {
	case b.policy.MaxPerBuyer == 0 || !c.moves && !(c.away && l.Quantity > 0):
		return code
	case c.here:
		if l.Quantity == 0 { // else it was judged
			l.uncounted = l.wants
			if s.beyondBuyerLimit(&l.planned, &c.terms.Buyer, b) {
				return CodeBuyerLimitExceeded
			}
		}
		return code
	case s.facts != 0:
		return CodeBuyerElsewhere
	}
	l.bound = true
	return CodeBuyerLimitExceeded
}

// countsAll reports whether all that a buyer has counts at this shard: it has always decided alone, and since a split still does
// for this buyer.
func (s *data) countsAll(buyer *Buyer) bool {
	return s.facts != 0 && s.cfg.InUse == 1 && s.cfg.Shard == 0 && !s.moved(&Key{}, buyer)
}

// refuseLine explains the refusal of a line, and lists all units that are missing if a transfer could bring them.
func (s *State) refuseLine(code Code, c *changePlan, l *changeLine) {
	s.refuseReserve(code, &c.terms, &l.planned)
	why := &s.answer
	switch {
	case l.bound:
		why.Requested, why.Available = l.wants, 0
	case code == CodeBuyerLimitExceeded && l.Quantity == 0: // another buyer gets it
		why.Requested, why.Available = l.wants, max(0, why.Limit-s.againstLimit(&l.planned, &c.terms.Buyer))
	}
	if code == CodeSKUUnknown || code == CodeInsufficientStock {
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
			l.held.units = uint32(l.wants)
			lacks := s.stillLacks(l.backordered, l.has-l.wants, l.wants)
			s.handBack(l.bucket, l.backordered-lacks)
			l.backordered = lacks
		}
		if l := &c.lines[i].held; c.moves && l.purchase != 0 { // it was counted while the SKU had a limit
			s.purchases.sub(l.purchase, Quantity(l.units))
			l.purchase = 0
		}
	}
	for i := range c.lines {
		l := &c.lines[i]
		switch {
		case l.Quantity > 0:
			s.takeMore(l, &c.terms.Buyer, seq)
		case c.moves && c.here && l.wants > 0 && s.stock.at(l.bucket).policy.MaxPerBuyer != 0:
			l.held.purchase = s.countFor(&c.terms.Buyer, l.bucket, l.wants)
		}
	}
	kept := c.lines
	for i := len(kept) - 1; i >= 0 && len(kept) > MaxLines; i-- {
		if kept[i].wants == 0 {
			kept = slices.Delete(kept, i, i+1)
		}
	}
	return kept
}

// takeMore takes what a line lacks.
func (s *State) takeMore(l *changeLine, buyer *Buyer, seq uint64) {
	late := s.handOut(l.bucket, l.Quantity)
	l.backordered += late
	s.claim(MessageHeldAhead, l.bucket, seq, late)
	s.stock.move(l.bucket, accountAvailable, accountReserved, l.Quantity)
	l.held.bucket = l.bucket
	l.held.units, l.held.purchase = uint32(l.wants), s.countGrown(buyer, l.held, l.Quantity)
}

// countGrown counts more units of a line for the buyer as take does: with all that the line has, if that did not count before. It
// returns the line's counter.
func (s *State) countGrown(buyer *Buyer, l held, more Quantity) uint32 {
	limited := s.stock.at(l.bucket).policy.MaxPerBuyer != 0 && *buyer != (Buyer{})
	switch {
	case limited && (l.purchase == 0 || l.purchase != s.purchases.find(buyer, l.bucket)):
		counter := s.countFor(buyer, l.bucket, Quantity(l.units)+more)
		if l.purchase != 0 {
			s.purchases.sub(l.purchase, Quantity(l.units))
		}
		return counter
	case l.purchase != 0:
		s.purchases.add(l.purchase, buyer, l.bucket, more)
	}
	return l.purchase
}

// writeLines stores the lines of a reservation, and counts its revision.
func (s *State) writeLines(h handle, lines []changeLine) {
	var all [MaxLines]held
	for i := range lines {
		all[i] = lines[i].held
	}
	p := s.records.edit(h.slot)
	r := &p.records[h.at]
	s.records.replaceLines(p, r, all[:len(lines)], max(1, p.revision(r))+1)
	s.moveBackordered(&p.moves, uint8(h.at), lines)
}

// writeTexts stores the buyer and the reference that a change names.
func (s *State) writeTexts(h handle, v *Change, c *changePlan) {
	if !c.moves && !v.HasReference {
		return
	}
	p := s.records.edit(h.slot)
	r := &p.records[h.at]
	buyer := p.buyerOf(r)
	buyerID, reference := p.textsOf(r)
	if c.moves {
		buyer, buyerID = v.Buyer, v.BuyerID
		r.flags |= recordHasBuyer | recordAway
		if c.here {
			r.flags &^= recordAway
		}
	}
	if v.HasReference {
		reference = v.Reference
	}
	r.text, r.buyer, r.ref = uint32(len(p.text)), uint8(len(buyerID)), uint8(len(reference))
	if r.flags&recordHasBuyer != 0 {
		s.records.write(p, string(buyer[:]))
	}
	s.records.write(p, buyerID)
	s.records.write(p, reference)
	s.records.packTexts(p)
}
