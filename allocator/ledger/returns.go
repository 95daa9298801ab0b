package ledger

import "stockade/allocator"

// applyReturn returns units of a sale, and reports whether the outcome is final. The units become available again,
// unless they are written off.
func (s *State) giveBack(v *allocator.Return) (final bool) {
	if v.From != allocator.FromEither || v.WriteOff {
		s.startReceipts()
	}
	if v.Late && s.droppedRecord(v.ID) && !s.records.Receipts.Has(v.ID.Seq) {
		return s.returnLate(v)
	}
	t, final := s.findSale(v.ID, v.Late)
	if t == nil || s.periodOver(t) {
		return final
	}
	if !s.chooseBack(t, v) {
		s.showSale(t)
		// This rejection is final, or a delayed duplicate would return the units once they have shipped.
		return v.From == allocator.FromShipped
	}
	s.takeBack(t, v.WriteOff, s.notBefore(t.sold, v.At))
	s.showSale(t)
	if !t.late {
		s.event = allocator.EventReturned
	} else if back := s.taken(t); len(back) > 0 {
		s.tellLate(allocator.EventReturnedLate, t.id, back)
	}
	return true
}

// selectReturnedUnits selects the shipped and the unshipped units that a return takes from each line. It sets a
// rejection and returns false if the return names more units than a line has. It does the same if a line has both
// kinds of units and the return does not say which kind it means.
func (s *State) chooseBack(t *sale, v *allocator.Return) bool {
	has := s.lines[:t.n]
	for i, l := range t.all() {
		quantity := returnable(v.From, allocator.Quantity(*l.units), l.away)
		has[i] = allocator.Line{SKU: s.stock.at(l.bucket).sku(), Quantity: quantity}
	}
	back, ok := s.choose(has, v.Lines)
	if !ok {
		return false
	}
	for i := range back {
		l, q := &t.lines[i], back[i].Quantity
		house := allocator.Quantity(*l.units) - l.away
		switch {
		case v.From == allocator.FromShipped, house == 0:
			l.take, l.takeAway = 0, q
		case v.From == allocator.FromUnshipped, l.away == 0, q == 0:
			l.take, l.takeAway = q, 0
		case q == house+l.away:
			l.take, l.takeAway = house, l.away
		default:
			s.refuseSKU(allocator.CodeFromRequired, has[i].SKU)
			return false
		}
	}
	return true
}

// returnableUnits returns how many of a line's sold units a return can take, given how many of them were shipped.
func returnable(f allocator.ReturnFrom, units, away allocator.Quantity) allocator.Quantity {
	switch f {
	case allocator.FromShipped:
		return away
	case allocator.FromUnshipped:
		return units - away
	}
	return units
}

// returnSelectedUnits applies the return of the units that selectReturnedUnits has selected.
func (s *State) takeBack(t *sale, writeOff bool, at allocator.Millis) {
	for i := range t.all() {
		l := &t.lines[i]
		q := l.take + l.takeAway
		if q == 0 {
			continue
		}
		released := s.notArrived(t, i, writeOff)
		s.lessInHouse(t, i, l.take-released, writeOff)
		s.lessInHouse(t, i, released, false)
		*l.units -= uint32(q)
		if s.facts == 0 {
			s.handBack(l.bucket, s.giveUp(t.moves, t.place, i, q, allocator.Quantity(*l.units)))
		}
		s.uncount(t, l, q)
		if s.records.Receipts.Keep != 0 {
			m := s.move(t, i)
			m.Returned += uint32(q)
			m.Back += uint32(l.takeAway)
		}
		s.stock.takeBack(l.bucket, released, 0, false)
		s.bookReturn(l.bucket, l.take-released, l.takeAway, writeOff, at)
	}
	s.noteReady(t)
}

// notArrived returns how many units of a write-off have not arrived yet. They cannot be damaged or lost, so they are
// released instead. The rules of format 5 write them off, which destroys units of the next restock.
func (s *data) notArrived(t *sale, line int, writeOff bool) allocator.Quantity {
	if !writeOff || !s.usesRules6() {
		return 0
	}
	l := &t.lines[line]
	arrived := allocator.Quantity(*l.units) - l.away - t.lacking(line)
	return max(0, l.take-arrived)
}

// selectedLines lists the units of a sale that the current command has returned or shipped.
func (s *data) taken(t *sale) (lines []allocator.Line) {
	for _, l := range t.all() {
		if q := l.take + l.takeAway; q > 0 {
			lines = append(lines, allocator.Line{SKU: s.stock.at(l.bucket).sku(), Quantity: q})
		}
	}
	return lines
}

// subtractReturnFromBuyerCounter removes returned units from the per-buyer counter.
func (s *State) uncount(t *sale, l *saleLine, q allocator.Quantity) {
	switch {
	case l.purchase == nil:
		s.purchases.returnLate(&t.buyer, l.bucket, q)
	case *l.purchase != 0:
		s.purchases.sub(*l.purchase, q)
		if *l.units == 0 {
			*l.purchase = 0
		}
	}
}
