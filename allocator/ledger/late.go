package ledger

import (
	"slices"

	"stockade/allocator"
)

// Units stay sold after the record and the receipt of their sale are purged. They then exist only in totals per
// bucket and per buyer. The same is true for sales from before format 4, which never had receipts. A command for
// such a sale cannot be validated against its reservation, but it never takes units from a sale that has a record
// or a receipt.

// returnWithoutReceipt handles a return for a sale that has neither a record nor a receipt, and reports whether the
// outcome is final. It rejects the return unless the sale may be from before receipts were enabled.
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

// returnUnitsSoldBeforeReceipts returns units that were sold before receipts were enabled, and reports whether the
// outcome is final. It cannot check which reservation bought the units, only that the bucket has that many purged
// sold units.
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
		lines[i].bucket = no
		lines[i].Quantity = asked.Quantity
	}
	for i := range lines {
		l := &lines[i]
		b := s.stock.edit(l.bucket)
		// Shipped units are returned first, unless the command asks for unshipped units.
		away := min(l.Quantity, returnable(v.From, b.forgottenAway, b.forgottenAway))
		b.forgottenAway -= away
		b.forgotten -= l.Quantity - away
		s.purchases.returnLate(&v.Buyer, l.bucket, l.Quantity)
		s.bookReturn(l.bucket, l.Quantity-away, away, v.WriteOff, v.At)
	}
	s.answer.Reservation = allocator.Reservation{ID: v.ID, Status: allocator.StatusConfirmed}
	s.tellLate(allocator.EventReturnedLate, v.ID, v.Lines)
	return true
}

// shipWithoutReceipt ships units of a sale whose receipt has been purged, and reports whether the outcome is final.
// The sale's lines are unknown, so the command must name them. The only check is that the bucket has that many
// purged units that are not shipped yet.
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
		b.forgotten -= l.Quantity
		b.forgottenAway += l.Quantity
		b.shipping = true
		s.stock.leave(no, accountCommitted, l.Quantity)
		s.reportGone(no, v.At)
	}
	s.answer.Reservation = allocator.Reservation{ID: v.ID, Status: allocator.StatusConfirmed}
	s.tellLate(allocator.EventShippedLate, v.ID, v.Lines)
	return true
}

// readOrResetBuyerCount sets the result to the units that count against a buyer's limit for a SKU and its limit
// group. It also resets the counters if the command asks for that.
func (s *State) countBuyer(v *allocator.CountBuyer) {
	if s.moved(&allocator.Key{}, &v.Buyer) {
		s.answer.Code = allocator.CodeMoved
		return
	}
	buckets := s.stock.groups[v.Group]
	counted := allocator.Quantity(0)
	// If this shard has no bucket of the SKU, it has never sold any of its units.
	if no, known := s.stock.find(v.SKU); known && !slices.Contains(buckets, no) {
		buckets = append([]uint32{no}, buckets...)
	}
	for _, no := range buckets {
		slot := s.purchases.find(&v.Buyer, no)
		counted += s.purchases.units(slot)
		if v.Reset && slot != 0 {
			s.purchases.reset(slot)
		}
	}
	s.answer.Granted = counted
}

// recomputePurgedUnits derives the purged units of buckets and per-buyer counters after a snapshot was read. These
// are all sold units that the records and receipts do not account for.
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
