package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
)

// This file contains code that exists only for the data and the snapshots of older formats, and for the replay of their logs.

// Snapshot version 3 stores the kind of an outbox message in the high bits of its bucket number. A ticket follows the
// waitlist messages and the messages of moves.
const (
	v3KindBitShipped = 1 << (31 - iota)
	v3KindBitBackordered
	v3KindBitWaitlisted
	v3KindBitOffer
	v3KindBitMoved
)

// v3MessageKindBits maps each message kind to its bit in snapshot version 3.
var v3MessageKindBits = [...]uint32{
	allocator.MessageShipped:               v3KindBitShipped,
	allocator.MessageBackorderUnitsFormat4: v3KindBitBackordered,
	allocator.MessageWaitlistJoinedOrLeft:  v3KindBitWaitlisted,
	allocator.MessageWaitlistOffer:         v3KindBitOffer,
	allocator.MessageStockMoved:            v3KindBitMoved,
}

// returnUnitsSoldBeforeReceipts returns units that were sold before receipts were enabled, and reports whether the
// outcome is final. It cannot check which reservation bought the units, only that the bucket has that many purged
// sold units.
func (s *State) returnUnitsSoldBeforeReceipts(cmd *allocator.Return) (final bool) {
	lines := resize(&s.linePlanBuf, len(cmd.Lines))
	for i, requested := range cmd.Lines {
		returnable := allocator.Quantity(0)
		bucketNo, known := s.stock.find(requested.SKU)
		if known {
			b := s.stock.at(bucketNo)
			returnable = returnableUnits(cmd.From, b.purgedCommitted+b.purgedShipped, b.purgedShipped)
		}
		if requested.Quantity > returnable {
			s.rejectExcessQuantity(requested, returnable)
			return cmd.From == allocator.FromShipped
		}
		lines[i].bucket = bucketNo
		lines[i].Quantity = requested.Quantity
	}
	for _, l := range lines {
		if b := s.stock.at(l.bucket); s.usesRules12() && cmd.From == allocator.FromEither && b.purgedShipped > 0 {
			s.rejectWithSKU(allocator.CodeReturnSourceRequired, b.sku())
			return false
		}
	}
	for i := range lines {
		l := &lines[i]
		b := s.stock.edit(l.bucket)
		// Shipped units are returned first, unless the command asks for unshipped units.
		shipped := min(l.Quantity, returnableUnits(cmd.From, b.purgedShipped, b.purgedShipped))
		b.purgedShipped -= shipped
		b.purgedCommitted -= l.Quantity - shipped
		if !s.buyerCounters.predatesReset(&cmd.Buyer, l.bucket, cmd.ID.Seq) {
			s.buyerCounters.subtractPurgedUnits(&cmd.Buyer, l.bucket, l.Quantity)
		}
		s.returnUnitsAndNotifyAnchor(l.bucket, l.Quantity-shipped, shipped, cmd.WriteOff, cmd.At)
	}
	s.result.Reservation = allocator.Reservation{ID: cmd.ID, Status: allocator.StatusConfirmed}
	s.emitEventWithAffectedLines(allocator.EventReturnedAfterPurge, cmd.ID, cmd.Lines)
	return true
}

// misreadSaleBeforeRules7 returns a copy of a sale's lines as the rules of formats 5 and 6 saw them. Under those rules,
// exchanges could make the shipped total of a line wrap around. The line then seemed to have 2^32 fewer shipped units
// than it had. The result is nil if no total has wrapped around, or if the shard uses newer rules.
func (s *State) misreadSaleBeforeRules7(sale *loadedSale) *loadedSale {
	hasWrapped := func(l saleLine) bool {
		return l.progress.Shipped < l.progress.ReturnedAfterShipment && !s.stock.shippedByCutoff(l.bucket, sale.soldAt, l.progress)
	}
	if s.usesRules7() || !slices.ContainsFunc(sale.lines, hasWrapped) {
		return nil
	}
	misread := &loadedSale{lines: slices.Clone(sale.lines)}
	for i, l := range misread.lines {
		if hasWrapped(l) {
			misread.lines[i].shipped -= 1 << 32
		}
	}
	return misread
}

// omitUnshippedBeforeRules9 prepares a reservation from a read for its encoding in a result or an event. A log from
// before format 9 must replay without the unshipped units, because the state hash covers the bytes of each result.
func (s *persistentState) omitUnshippedBeforeRules9(r *allocator.Reservation) {
	if !s.usesRules9() {
		r.OmitUnshipped()
	}
}

// backorderedLine identifies a reservation line that has backordered units.
type backorderedLine struct {
	seq       uint64
	confirmed bool
	soldAt    allocator.Millis // Meaningful only if confirmed is true.
	bucket    uint32
}

// issueTicketsForLegacyBackorders gives tickets to all lines that were backordered before format 5 was enabled.
// Older formats did not reduce a line's backordered units when stock arrived, so most of these tickets are served
// at once.
func (s *State) issueTicketsForLegacyBackorders() {
	issued := make([]allocator.Quantity, s.stock.buckets.Len())
	for _, l := range s.listBackorderedLines() {
		sale := s.loadReservationForTicket(l.seq)
		i := slices.IndexFunc(sale.lines, func(line saleLine) bool { return line.bucket == l.bucket })
		if !l.confirmed {
			s.requestBackorderTicket(allocator.MessageBackorderReserved, l.bucket, l.seq, sale.backorderedUnits(i))
		} else if !sale.lines[i].progress.AwaitsUnits() {
			for j, line := range sale.lines {
				unshipped := allocator.Quantity(*line.units) - line.shipped
				sale.lines[j].progress.Backordered = uint32(min(sale.backorderedUnits(j), unshipped))
			}
			s.storeSaleProgress(sale)
			s.makePreorderIfBackordered(sale)
		}
		issued[l.bucket] += sale.backorderedUnits(i)
	}
	for bucketNo, units := range issued {
		if b := s.stock.at(uint32(bucketNo)); !b.isAnchor {
			units += b.unitsNotInStock
		}
		s.adjustIssuedBackorders(uint32(bucketNo), units)
	}
}

// listBackorderedLines returns all lines with backordered units, sorted by the time of their sale.
func (s *persistentState) listBackorderedLines() (all []backorderedLine) {
	for _, p := range s.records.AllPages() {
		for i := range p.Progress {
			if m := p.Progress[i]; m.Backordered > 0 {
				r := &p.Records[m.RecordIndex]
				bucketNo := p.Line(r, int(m.LineIndex)).Bucket
				all = append(all, backorderedLine{p.Seq(int(m.RecordIndex)), r.IsSold(), r.Ended, bucketNo})
			}
		}
	}
	for _, p := range s.records.Receipts.Pages {
		for _, m := range p.Progress {
			if m.Backordered > 0 {
				at, _ := p.Search(m.RecordIndex)
				r := &p.Receipts[at]
				all = append(all, backorderedLine{p.Seq(r), true, p.SoldAt(r), p.LinesOf(r)[m.LineIndex].Bucket})
			}
		}
	}
	slices.SortFunc(all, func(a, b backorderedLine) int {
		return cmp.Or(cmp.Compare(a.soldAt, b.soldAt), cmp.Compare(a.seq, b.seq), cmp.Compare(a.bucket, b.bucket))
	})
	return all
}

// enableFormat5 switches the shard to the rules of format 5. Unless the shard is new, keys from before the
// retention period may already have been used and purged, here or in another shard, so it marks them as uncertain.
func (s *State) enableFormat5() {
	if s.format5Since != 0 {
		return
	}
	s.ensureReceiptsEnabled()
	s.format5Since = 1
	if s.AppliedCommands() > 0 {
		s.format5Since = max(1, s.clock.now)
		s.keysPossiblyLostUntil = max(s.keysPossiblyLostUntil, s.clock.now-s.cfg.Retention)
	}
	for bucketNo := range uint32(s.stock.buckets.Len()) {
		// Report the shipments that accumulated behind a message without a time.
		s.reportShippedChangeToAnchor(bucketNo, 0)
	}
	s.issueTicketsForLegacyBackorders()
	for bucketNo := range uint32(s.stock.buckets.Len()) {
		if b := s.stock.at(bucketNo); b.isAnchor && (b.hasWaitlist || b.unitsNotInStock != 0 || b.backorderQueuesRef != 0) {
			s.settleAvailableUnits(bucketNo) // Under the new rules, waiting buyers may be entitled to more units.
		}
	}
}

// requiresFormat5 reports whether a command uses a feature of format 5, such as the time of a physical event. In a
// stored log, such a command can precede allocator.EnableFormat5.
func requiresFormat5(c allocator.Command) bool {
	switch c := c.(type) {
	case *allocator.Ship:
		return c.At != 0
	case *allocator.ShipSoldBefore:
		return c.At != 0
	case *allocator.Return:
		return c.At != 0
	case *allocator.Restock:
		return c.At != 0
	case *allocator.Adjust:
		return c.At != 0
	case *allocator.InventoryCount:
		return c.At != 0
	case *allocator.JoinWaitlist:
		return c.EligibleAt != 0
	case *allocator.Exchange, *allocator.SetSalesState:
		return true
	case *allocator.PutSKU:
		return c.Policy.RequiresFormat5()
	case *allocator.MoveStock:
		return c.Policy.RequiresFormat5()
	}
	return false
}

// UsesFormat5 reports whether the shard applies the rules of format 5 or a later format.
func (s *persistentState) UsesFormat5() bool { return s.format5Since != 0 }

// clearFormat9Fields removes the parts of the changes that the rules of format 9 added. The replay of an older log must
// emit the same events that were delivered.
func (c *unitChanges) clearFormat9Fields() {
	for i := range c.list {
		c.list[i].Marks = 0
		c.list[i].PolicyDelta = 0
	}
}
