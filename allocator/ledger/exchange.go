package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// An exchange atomically sells and returns units within a confirmed reservation that still has unshipped units. The
// added units are validated like the lines of a change, and the removed units are treated as a return.
//
// A line that grows counts as sold at the time of the exchange, like a pre-order that receives its last unit
// (preorder.go). Otherwise, the new units would fall under an earlier shipment cutoff and count as shipped.

// exchange applies an allocator.Exchange, and reports whether the outcome is final. Rejections are stored under the
// idempotency key for the same reason as in change.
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

// selectExchangedUnits selects the unshipped units that an exchange removes from each line. If the request is
// invalid, it sets a rejection and returns false.
func (s *State) chooseGivenUp(t *sale, asked []allocator.Line) bool {
	if !t.inHouse() {
		s.answer.Code = allocator.CodeReservationShipped
		return false
	}
	return len(asked) == 0 || s.chooseBack(t, &allocator.Return{Lines: asked, From: allocator.FromUnshipped})
}

// planExchange compares a sale with an exchange command. The lines of the plan are sorted by SKU, so the existing
// lines keep their relative order.
func (s *State) planExchange(t *sale, v *allocator.Exchange) (c changePlan) {
	c.terms.Buyer = t.buyer
	c.terms.Choice = v.Choice
	c.here = s.countsAll(&t.buyer)
	c.away = t.away && !c.here
	c.lines = s.changed[:t.n]
	for i, sold := range t.all() {
		l := &c.lines[i]
		*l = changeLine{wants: allocator.Quantity(*sold.units) - sold.take, was: i + 1}
		l.SKU = s.stock.at(sold.bucket).sku()
		l.bucket = sold.bucket
		l.known = true
		l.has = allocator.Quantity(*sold.units)
		if l.has == 0 { // The SKU may have been deleted and recreated since the line was emptied.
			l.bucket, l.known = s.stock.findAgain(l.SKU)
		}
		if sold.purchase != nil {
			l.held.Purchase = *sold.purchase
			continue
		}
		// A receipt does not refer to a counter. A counter with fewer purged units than the line was reset after the sale.
		slot := s.purchases.find(&t.buyer, sold.bucket)
		if slot != 0 && s.purchases.entries.At(slot-1).forgotten >= l.has {
			l.held.Purchase = slot
		}
	}
	for n, a := range v.Lines {
		l := s.lineFor(&c, a.SKU)
		l.wants += a.Quantity
		l.Quantity = a.Quantity
		l.inStock = v.InStock>>n&1 != 0
	}
	slices.SortFunc(c.lines, func(a, b changeLine) int { return cmp.Compare(a.SKU, b.SKU) })
	return c
}

// validateExchange is like validateChange, with two more checks for a sale. The sale can become too large, because
// its lines are never dropped. Its SKUs can also have been deleted.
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

// rewriteSaleLines replaces the lines of a sale with the lines of a plan, and returns the updated sale. Existing
// lines keep their units, and new lines start with zero units.
func (s *State) makeRoom(t *sale, lines []changeLine) *sale {
	var all [allocator.MaxLines]records.Held
	first, _ := t.moves.Search(t.place, 0)
	for i := range lines {
		all[i].Bucket = lines[i].bucket
		if lines[i].was == 0 {
			continue
		}
		old := &t.lines[lines[i].was-1]
		all[i].Units = *old.units
		if old.purchase != nil {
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

// sellAdditionalUnits commits the units that an exchange adds to each line, and returns the updated sale.
func (s *State) sellMore(t *sale, c *changePlan) *sale {
	was := t.mark()
	for i := range t.all() {
		l := &t.lines[i]
		more := c.lines[i].Quantity
		m := s.move(t, i)
		if m.Waits() {
			s.stock.backlogOf(l.bucket).house -= allocator.Quantity(*l.units) - l.away
		}
		m.Order = was | records.OrderExchanged
		if more == 0 {
			continue
		}
		s.stock.backlogOf(l.bucket) // The queues are part of the replicated state, even if they stay empty.
		late := s.handOut(l.bucket, more)
		m.All = false
		m.Ready = max(s.clock.now, 1)
		m.Shipped = uint32(l.away) + m.Back
		m.Backordered += uint32(late)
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

// countAddedSaleUnitsForBuyer adds the units that a sale's line is about to gain to the per-buyer counter. It skips
// a receipt that the limit backfill has yet to count.
func (s *State) countMore(t *sale, l *saleLine, more allocator.Quantity) {
	limited := s.stock.at(l.bucket).policy.MaxPerBuyer != 0 && t.buyer != (allocator.Buyer{})
	if l.purchase != nil {
		line := records.Held{Bucket: l.bucket, Units: *l.units, Purchase: *l.purchase}
		*l.purchase = s.countGrown(&t.buyer, line, more)
	} else if limited && !s.recount.reaches(l.bucket, (t.id.Seq-1)/records.PerPage) {
		s.countForgotten(&t.buyer, l.bucket, more)
	}
}
