package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// An exchange is a sale and a return in one step, within an order that has not left the house: what it takes is judged like the
// lines of a change, and what it gives up is returned. A line that grows counts as sold from then on, as an order does that has got its last
// unit (preorder.go): else the new units would have left with everything that was sold before.

// exchange carries out an Exchange. Refusals are recorded as those of a change.
func (s *State) exchange(v *allocator.Exchange) (final bool) {
	if s.droppedRecord(v.ID) && s.records.Receipts.Dropped(v.ID.Seq) {
		s.answer.Code = allocator.CodeReturnPeriodOver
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
	if code, worst := s.judgeExchange(&c); code != allocator.CodeOK {
		s.showSale(t)
		s.answer.Code = code
		s.refuseLine(code, &c, &c.lines[worst])
		return s.finalize(v.Left) && !v.Choice && code != allocator.CodeSKUComposed
	}
	s.takeBack(t, false, 0)
	t = s.sellMore(s.makeRoom(t, c.lines), &c)
	s.showSale(t)
	s.event = allocator.EventExchanged
	return true
}

// chooseGivenUp notes what an exchange returns of each line.
func (s *State) chooseGivenUp(t *sale, asked []allocator.Line) bool {
	if !t.inHouse() {
		s.answer.Code = allocator.CodeReservationShipped
		return false
	}
	return len(asked) == 0 || s.chooseBack(t, &allocator.Return{Lines: asked, From: allocator.FromUnshipped})
}

// planExchange is planChange for a sale. The lines that it has had keep their order among the new ones.
func (s *State) planExchange(t *sale, v *allocator.Exchange) (c changePlan) {
	c.terms.Buyer, c.terms.Choice, c.here = t.buyer, v.Choice, s.countsAll(&t.buyer)
	c.away = t.away && !c.here
	c.lines = s.changed[:t.n]
	for i, sold := range t.all() {
		l := &c.lines[i]
		*l = changeLine{wants: allocator.Quantity(*sold.units) - sold.take, was: i + 1}
		l.SKU, l.bucket, l.known, l.has = s.stock.at(sold.bucket).sku(), sold.bucket, true, allocator.Quantity(*sold.units)
		if l.has == 0 { // as in a change
			l.bucket, l.known = s.stock.findAgain(l.SKU)
		}
		if sold.purchase != nil {
			l.held.Purchase = *sold.purchase
		} else if slot := s.purchases.find(&t.buyer, sold.bucket); slot != 0 && s.purchases.entries.At(slot-1).forgotten >= l.has {
			l.held.Purchase = slot // else the buyer's count was reset since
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
func (s *data) judgeExchange(c *changePlan) (lowest allocator.Code, worst int) {
	for i := range c.lines {
		switch l := &c.lines[i]; {
		case l.Quantity == 0:
		case len(c.lines) > allocator.MaxLines || l.wants > allocator.MaxQuantity:
			return allocator.CodeReservationFull, i
		case l.known && s.stock.at(l.bucket).policy.Deleted:
			return allocator.CodeSKUNotFound, i
		}
	}
	return s.judgeChange(c)
}

// makeRoom gives a sale the lines of a plan, the new ones without units.
func (s *State) makeRoom(t *sale, lines []changeLine) *sale {
	var all [allocator.MaxLines]records.Held
	first, _ := t.moves.Search(t.place, 0)
	for i := range lines {
		if all[i].Bucket = lines[i].bucket; lines[i].was == 0 {
			continue
		}
		old := &t.lines[lines[i].was-1]
		if all[i].Units = *old.units; old.purchase != nil {
			all[i].Purchase = *old.purchase
		}
		if lines[i].Quantity == 0 {
			all[i].Bucket = old.bucket
		}
	}
	for at := first; at < len(*t.moves) && (*t.moves)[at].Place == t.place; at++ {
		m := &(*t.moves)[at]
		m.Line = uint8(slices.IndexFunc(lines, func(l changeLine) bool { return l.was == int(m.Line)+1 }))
	}
	if t.late {
		s.records.Receipts.ReplaceLines(t.id.Seq, all[:len(lines)])
		return s.saleOfReceipt(t.id)
	}
	p := s.records.Edit(t.record.Slot)
	r := &p.Records[t.record.At]
	s.records.ReplaceLines(p, r, all[:len(lines)], p.Revision(r))
	return s.saleOfRecord(t.id, t.record)
}

// sellMore sells the units that the lines of a plan lack. It returns the sale as it is then.
func (s *State) sellMore(t *sale, c *changePlan) *sale {
	was := t.mark()
	for i := range t.all() {
		l, more, m := &t.lines[i], c.lines[i].Quantity, s.move(t, i)
		if m.Waits() {
			s.stock.backlogOf(l.bucket).house -= allocator.Quantity(*l.units) - l.away
		}
		if m.Order = was | records.OrderExchanged; more == 0 {
			continue
		}
		s.stock.backlogOf(l.bucket) // The backlog is part of the replicated state, even if it stays empty.
		late := s.handOut(l.bucket, more)
		m.All, m.Ready = false, max(s.clock.now, 1)
		m.Shipped, m.Backordered = uint32(l.away)+m.Back, m.Backordered+uint32(late)
		s.stock.move(l.bucket, accountAvailable, accountCommitted, more)
		s.claim(allocator.MessageSoldAhead, l.bucket, t.id.Seq, late)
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
func (s *State) countMore(t *sale, l *saleLine, more allocator.Quantity) {
	limited := s.stock.at(l.bucket).policy.MaxPerBuyer != 0 && t.buyer != (allocator.Buyer{})
	if l.purchase != nil {
		*l.purchase = s.countGrown(&t.buyer, records.Held{Bucket: l.bucket, Units: *l.units, Purchase: *l.purchase}, more)
	} else if limited && !s.recount.reaches(l.bucket, (t.id.Seq-1)/records.PerPage) {
		s.countForgotten(&t.buyer, l.bucket, more)
	}
}
