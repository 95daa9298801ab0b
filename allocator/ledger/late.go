package ledger

import (
	"slices"

	"stockade/allocator"
)

// Units stay sold after the record of their reservation is dropped. What was sold
// before there were receipts is kept as totals per bucket and per buyer: such a
// return can't be checked against its reservation, but it never takes units from
// one that has a record or a receipt. See records/receipts.go.

// returnLate returns units of a sale that has neither a record nor a receipt.
func (s *State) returnLate(v *allocator.Return) (final bool) {
	switch {
	case s.records.Receipts.Dropped(v.ID.Seq):
		s.answer.Code = allocator.CodeReturnPeriodOver
		return false
	case len(v.Lines) == 0 || v.Unkeyed:
		s.answer.Code = allocator.CodeReservationNotFound
		return false
	case s.records.Receipts.Keep != 0 && v.ID.Seq > s.records.Receipts.From:
		s.exceeds(v.Lines[0], 0)
		return v.From == allocator.FromShipped
	}
	return s.returnForgotten(v)
}

// returnForgotten returns units sold before there were receipts. It can't check
// which reservation sold them, only that as many are sold and forgotten.
func (s *State) returnForgotten(v *allocator.Return) (final bool) {
	lines := s.plan[:len(v.Lines)]
	for i, asked := range v.Lines {
		has := allocator.Quantity(0)
		no, known := s.stock.find(asked.SKU)
		if known {
			b := s.stock.at(no)
			has = returnable(v.From, b.forgotten+b.forgottenAway, b.forgottenAway)
		}
		if asked.Quantity > has {
			s.exceeds(asked, has)
			return v.From == allocator.FromShipped
		}
		lines[i].bucket, lines[i].Quantity = no, asked.Quantity
	}
	for i := range lines {
		l := &lines[i]
		b := s.stock.edit(l.bucket)
		away := min(l.Quantity, returnable(v.From, b.forgottenAway, b.forgottenAway)) // either all of them were shipped, or none
		b.forgottenAway -= away
		b.forgotten -= l.Quantity - away
		s.purchases.returnLate(&v.Buyer, l.bucket, l.Quantity)
		s.bookReturn(l.bucket, l.Quantity-away, away, v.WriteOff, v.At)
	}
	s.answer.Reservation = allocator.Reservation{ID: v.ID, Status: allocator.StatusConfirmed}
	s.tellLate(allocator.EventReturnedLate, v.ID, v.Lines)
	return true
}

// shipForgotten has units leave the house that were sold so long ago that their receipt is gone: pre-orders, say. What is not
// said can't be known any more, and there is only a check that as many were sold and have not left.
func (s *State) shipForgotten(v *allocator.Ship) (final bool) {
	if s.facts == 0 || len(v.Lines) == 0 {
		s.answer.Code = allocator.CodeReturnPeriodOver
		return false
	}
	for _, asked := range v.Lines {
		has := allocator.Quantity(0)
		if no, known := s.stock.find(asked.SKU); known {
			has = s.stock.at(no).forgotten
		}
		if asked.Quantity > has {
			s.exceeds(asked, has)
			return false
		}
	}
	for _, l := range v.Lines {
		no, _ := s.stock.find(l.SKU)
		b := s.stock.edit(no)
		b.forgotten, b.forgottenAway, b.shipping = b.forgotten-l.Quantity, b.forgottenAway+l.Quantity, true
		s.stock.leave(no, accountCommitted, l.Quantity)
		s.reportGone(no, v.At)
	}
	s.answer.Reservation = allocator.Reservation{ID: v.ID, Status: allocator.StatusConfirmed}
	s.tellLate(allocator.EventShippedLate, v.ID, v.Lines)
	return true
}

// countBuyer returns what counts against a buyer's limit, and resets it if asked
// to.
func (s *State) countBuyer(v *allocator.CountBuyer) {
	if s.moved(&allocator.Key{}, &v.Buyer) {
		s.answer.Code = allocator.CodeMoved
		return
	}
	buckets, counted := s.stock.groups[v.Group], allocator.Quantity(0)
	if no, known := s.stock.find(v.SKU); known && !slices.Contains(buckets, no) { // else nothing was ever sold here
		buckets = append([]uint32{no}, buckets...)
	}
	for _, no := range buckets {
		slot := s.purchases.find(&v.Buyer, no)
		if counted += s.purchases.units(slot); v.Reset && slot != 0 {
			s.purchases.reset(slot)
		}
	}
	s.answer.Granted = counted
}

// deriveForgotten recomputes the forgotten units after a restore: all sold units
// without a record or a receipt.
func (s *State) deriveForgotten() {
	sums := s.sumRecords()
	for no, sold := range sums.committed {
		b := s.stock.buckets.Edit(uint32(no), s.stock.epoch)
		b.forgotten = b.accounts[accountCommitted] - sold
	}
	for no, units := range sums.purchased {
		if e := s.purchases.entries.Edit(uint32(no), s.purchases.epoch); e.buyer != (allocator.Buyer{}) {
			e.forgotten = e.units - units
		}
	}
}
