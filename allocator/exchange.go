package allocator

import (
	"cmp"
	"slices"
)

// An exchange is a sale and a return in one step, within an order that has not left the house: what it takes is judged like the
// lines of a change, and what it gives up is returned. A line that grows counts as sold from then on, as an order does that has got its last
// unit (preorder.go): else the new units would have left with everything that was sold before.

// exchange carries out an Exchange. Refusals are recorded as those of a change.
func (s *State) exchange(v *Exchange) (final bool) {
	if s.droppedRecord(v.ID) && s.receipts.dropped(v.ID.Seq) {
		s.answer.Code = CodeReturnPeriodOver
		return false
	}
	t, final := s.findSale(v.ID, true)
	if t == nil || s.periodOver(t) {
		return final
	}
	if !s.chooseGivenUp(t, v.InsteadOf) {
		s.showSale(t)
		return true
	}
	c := s.planExchange(t, v)
	if code, worst := s.judgeExchange(&c); code != CodeOK {
		s.showSale(t)
		s.answer.Code = code
		s.refuseLine(code, &c, &c.lines[worst])
		return s.finalize(v.Left) && !v.Choice && code != CodeSKUComposed
	}
	s.takeBack(t, false, 0)
	t = s.sellMore(s.makeRoom(t, c.lines), &c)
	s.showSale(t)
	s.event = EventExchanged
	return true
}

// chooseGivenUp notes what an exchange returns of each line.
func (s *State) chooseGivenUp(t *sale, asked []Line) bool {
	if !t.inHouse() {
		s.answer.Code = CodeReservationShipped
		return false
	}
	return len(asked) == 0 || s.chooseBack(t, &Return{Lines: asked, From: FromUnshipped})
}

// planExchange is planChange for a sale. The lines that it has had keep their order among the new ones.
func (s *State) planExchange(t *sale, v *Exchange) (c changePlan) {
	c.terms.Buyer, c.terms.Choice, c.here = t.buyer, v.Choice, s.countsAll(&t.buyer)
	c.away = t.away && !c.here
	c.lines = s.changed[:t.n]
	for i, sold := range t.all() {
		l := &c.lines[i]
		*l = changeLine{wants: Quantity(*sold.units) - sold.take, was: i + 1}
		l.SKU, l.bucket, l.known, l.has = s.stock.at(sold.bucket).sku(), sold.bucket, true, Quantity(*sold.units)
		if l.has == 0 { // as in a change
			l.bucket, l.known = s.stock.findAgain(l.SKU)
		}
		if sold.purchase != nil {
			l.held.purchase = *sold.purchase
		} else if slot := s.purchases.find(&t.buyer, sold.bucket); slot != 0 && s.purchases.entries.at(slot-1).forgotten >= l.has {
			l.held.purchase = slot // else the buyer's count was reset since
		}
	}
	for n, a := range v.Lines {
		l := s.lineFor(&c, a.SKU)
		l.wants, l.Quantity, l.inStock = l.wants+a.Quantity, a.Quantity, v.InStock>>n&1 != 0
	}
	slices.SortFunc(c.lines, func(a, b changeLine) int { return cmp.Compare(a.SKU, b.SKU) })
	return c
}

// judgeExchange is judgeChange, and what only a sale can meet: its lines are never dropped, and its SKUs may have been deleted.
func (s *data) judgeExchange(c *changePlan) (lowest Code, worst int) {
	for i := range c.lines {
		switch l := &c.lines[i]; {
		case l.Quantity == 0:
		case len(c.lines) > MaxLines || l.wants > MaxQuantity:
			return CodeReservationFull, i
		case l.known && s.stock.at(l.bucket).policy.Deleted:
			return CodeSKUNotFound, i
		}
	}
	return s.judgeChange(c)
}

// makeRoom gives a sale the lines of a plan, the new ones without units.
func (s *State) makeRoom(t *sale, lines []changeLine) *sale {
	var all [MaxLines]held
	first, _ := t.moves.search(t.place, 0)
	for i := range lines {
		if all[i].bucket = lines[i].bucket; lines[i].was == 0 {
			continue
		}
		old := &t.lines[lines[i].was-1]
		if all[i].units = *old.units; old.purchase != nil {
			all[i].purchase = *old.purchase
		}
		if lines[i].Quantity == 0 {
			all[i].bucket = old.bucket
		}
	}
	for at := first; at < len(*t.moves) && (*t.moves)[at].place == t.place; at++ {
		m := &(*t.moves)[at]
		m.line = uint8(slices.IndexFunc(lines, func(l changeLine) bool { return l.was == int(m.line)+1 }))
	}
	if t.late {
		s.receipts.replaceLines(t.id.Seq, all[:len(lines)])
		return s.saleOfReceipt(t.id)
	}
	p := s.records.edit(t.record.slot)
	r := &p.records[t.record.at]
	s.records.replaceLines(p, r, all[:len(lines)], p.revision(r))
	return s.saleOfRecord(t.id, t.record)
}

// sellMore sells the units that the lines of a plan lack. It returns the sale as it is then.
func (s *State) sellMore(t *sale, c *changePlan) *sale {
	was := t.mark()
	for i := range t.all() {
		l, more, m := &t.lines[i], c.lines[i].Quantity, s.move(t, i)
		if m.waits() {
			s.stock.backlogOf(l.bucket).house -= Quantity(*l.units) - l.away
		}
		if m.order = was | orderExchanged; more == 0 {
			continue
		}
		s.stock.backlogOf(l.bucket) // so that unshipped looks at its record
		late := s.handOut(l.bucket, more)
		m.all, m.ready = false, max(s.clock.now, 1)
		m.shipped, m.backordered = uint32(l.away)+m.back, m.backordered+uint32(late)
		s.stock.move(l.bucket, accountAvailable, accountCommitted, more)
		s.claim(MessageSoldAhead, l.bucket, t.id.Seq, late)
		s.countMore(t, l, more)
		*l.units += uint32(more)
	}
	if t.last != nil {
		*t.last = max(*t.last, s.clock.now)
	}
	s.markAhead(t)
	return t
}

// countMore counts units for the buyer of a sale that a line is about to get.
func (s *State) countMore(t *sale, l *saleLine, more Quantity) {
	limited := s.stock.at(l.bucket).policy.MaxPerBuyer != 0 && t.buyer != (Buyer{})
	if l.purchase != nil {
		*l.purchase = s.countGrown(&t.buyer, held{l.bucket, *l.units, *l.purchase}, more)
	} else if limited && !s.recount.reaches(l.bucket, (t.id.Seq-1)/pageRecords) {
		s.countForgotten(&t.buyer, l.bucket, more)
	}
}
