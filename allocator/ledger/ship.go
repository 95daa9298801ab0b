package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// Shipped units leave the accounts of the shard that sold them. The SKU's anchor tracks the on-hand stock, so other
// shards send it a message with each change of their shipped total. An outbox contains at most one batch of these
// messages per SKU, so that it does not fill up while the anchor is unreachable.

// ship marks the named units of a sale as shipped, or all remaining units if the command names none. It reports
// whether the outcome is final.
func (s *State) ship(v *allocator.Ship) (final bool) {
	s.startReceipts()
	if s.droppedRecord(v.ID) && s.records.Receipts.Dropped(v.ID.Seq) {
		return s.shipForgotten(v)
	}
	t, final := s.findSale(v.ID, true)
	if t == nil || s.facts == 0 && s.periodOver(t) {
		return final
	}
	if !s.chooseShipped(t, v.Lines) {
		s.showSale(t)
		return false
	}
	shipped := false
	for i, l := range t.all() {
		shipped = shipped || l.take > 0
		s.shipLine(t, i)
		s.reportGone(l.bucket, s.notBefore(t.sold, v.At))
	}
	s.noteReady(t)
	s.showSale(t)
	switch {
	case !shipped && v.Key == allocator.Key{}:
		s.answer.Replayed = true
	case !shipped:
	case t.late:
		s.tellLate(allocator.EventShippedLate, t.id, s.taken(t))
	default:
		s.event = allocator.EventShipped
	}
	return true
}

// selectShippedUnits selects the units that a shipment takes from each line. It selects none from a line that
// already counts as shipped because of the shipment cutoff. If the request is invalid, it sets a rejection and
// returns false.
func (s *State) chooseShipped(t *sale, asked []allocator.Line) bool {
	// A shipment of an unfilled pre-order must name its lines. Otherwise, a retry would ship units that arrived since.
	if i := t.lacks(); i >= 0 && len(asked) == 0 && s.facts != 0 {
		s.answer.Code = allocator.CodeReservationBackordered
		s.explain(s.stock.at(t.lines[i].bucket).sku(), t.lacking(i), 0)
		return false
	}
	has := s.lines[:t.n]
	coveredByCutoff := func(i int) bool {
		return s.facts != 0 && s.stock.leftWithAll(t.lines[i].bucket, t.sold, t.moves.Of(t.place, i))
	}
	for i, l := range t.all() {
		has[i] = allocator.Line{SKU: s.stock.at(l.bucket).sku(), Quantity: allocator.Quantity(*l.units)}
		if !coveredByCutoff(i) {
			has[i].Quantity -= l.away
		}
	}
	chosen, ok := s.choose(has, asked)
	for i := range chosen {
		t.lines[i].take = chosen[i].Quantity
		if coveredByCutoff(i) {
			t.lines[i].take = 0
		}
	}
	return ok
}

func (s *State) shipLine(t *sale, i int) {
	l := &t.lines[i]
	if l.take == 0 {
		return
	}
	s.lessInHouse(t, i, l.take, true)
	s.stock.leave(l.bucket, accountCommitted, l.take)
	s.stock.edit(l.bucket).shipping = true
	m := s.move(t, i)
	m.Shipped += uint32(l.take)
	m.At = uint32((s.clock.now - t.base + 999) / 1000)
	if t.last != nil {
		*t.last = max(*t.last, t.base+allocator.Millis(m.At)*1000)
	}
}

// reportShippedUnits reports how a bucket's shipped total has changed since the last report. The anchor records a
// stock movement, and any other shard sends a message to the anchor. at is the time of the change, and zero means
// now.
func (s *State) reportGone(no uint32, at allocator.Millis) {
	b := s.stock.at(no)
	change := b.gone - b.told
	if b.policy.Deleted || b.telling && s.facts == 0 {
		return
	}
	if change != 0 {
		s.stock.edit(no).told = b.gone
	}
	switch {
	case b.anchor && change != 0:
		s.goods(allocator.EventSKUShipped, no, -change, at, "")
	case b.anchor:
	case s.facts != 0:
		s.noteGone(no, change, s.whenOf(at))
	case change != 0:
		s.tellGone(no, outboxEntry{kind: allocator.MessageGone, bucket: no, quantity: change})
	}
}

// maxOutboxForBatches is the outbox length from which a batch of stock movements has only one message. It keeps
// batches from crowding out other messages.
const maxOutboxForBatches = MaxOutbox / 4

// noteGone adds a movement to those that the anchor has yet to receive. Once the anchor has acknowledged the previous
// batch, it sends the pending movements as the next batch, one message per timestamp. The rules of format 5 send one
// message per batch.
func (s *State) noteGone(no uint32, change allocator.Quantity, at allocator.Millis) {
	if change != 0 {
		s.addBooking(no, at, change)
	}
	if s.awaitsAcknowledgment(no) {
		return
	}
	box := s.toAnchor(s.stock.at(no))
	for len(s.stock.bookings(no)) > 0 {
		j := s.stock.journalOf(no)
		next := j.all[0]
		j.all = j.all[1:]
		if next.units == 0 {
			continue
		}
		s.tellGone(no, outboxEntry{kind: allocator.MessageLeft, bucket: no, quantity: next.units, ticket: uint64(next.at)})
		if !s.usesRules6() || box.len() >= maxOutboxForBatches {
			return
		}
	}
}

// shipmentBatchUnacknowledged reports whether the outbox has a message of the bucket's last batch of movements.
// Every acknowledged message clears the bucket's shipmentReportInFlight flag. A batch is contiguous, so its
// remainder is then at the head of the outbox.
func (s *data) awaitsAcknowledgment(no uint32) bool {
	b := s.stock.at(no)
	box := s.toAnchor(b)
	if b.telling || box.len() == 0 {
		return b.telling
	}
	head := box.at(box.acked + 1)
	return head.bucket == no && head.kind.Gone()
}

func (s *State) tellGone(no uint32, l outboxEntry) {
	b := s.stock.edit(no)
	b.telling = true
	s.toAnchor(b).push(l)
}

// onShipmentMessage records at the anchor that another shard has shipped units. A negative change means that
// shipped units were returned.
func (s *State) hearGone(no uint32, change allocator.Quantity, at allocator.Millis) {
	s.startReceipts()
	if at != 0 {
		s.beginFacts()
	}
	b := s.stock.edit(no)
	b.elsewhere += change
	if !s.usesRules6() { // A write-off sends the same message as a shipment. The sender's own flag tells them apart.
		b.shipping = true
	}
	s.goods(allocator.EventSKUShipped, no, -change, at, "")
}

// shipUnitsSoldBefore marks all units of a SKU as shipped that this shard sold before a cutoff time. It stores the
// cutoff once in the bucket, because there may be millions of such sales.
func (s *State) shipSold(v *allocator.ShipSold) {
	no, known := s.stock.find(v.SKU)
	if !known {
		return // This shard has never sold the SKU.
	}
	s.startReceipts()
	before := min(v.Before, s.clock.now) // The cutoff must not cover future sales.
	q := s.takeUnshipped(no, before)
	b := s.stock.edit(no)
	if before > s.records.Receipts.Settled {
		q += b.forgotten
		b.forgottenAway += b.forgotten
		b.forgotten = 0
	}
	b.shipping = true
	b.shippedBefore = max(b.shippedBefore, before)
	s.stock.leave(no, accountCommitted, q)
	s.reportGone(no, s.notBefore(before, v.At))
}

// takeUnshipped returns the number of unshipped units of a bucket that were sold before a time, without those whose
// receipts were purged. It removes their sales from the sales index, so the caller must mark the units as shipped.
//
// A pre-order counts as sold when its last unit arrives, and an exchanged line when it last grew.
func (s *State) takeUnshipped(no uint32, before allocator.Millis) allocator.Quantity {
	b := s.stock.at(no)
	units := s.stock.mayHaveLeft(b) - b.forgotten
	s.records.SweepSales(no, before, func(line records.SoldLine) (keep bool) {
		if max(line.Sold, line.Move.Ready) < before {
			return false
		}
		remaining := allocator.Quantity(line.Units) - s.stock.away(no, line.Units, line.Sold, line.Move)
		if !line.Move.Waits() { // mayHaveLeft already excludes the units of waiting pre-orders.
			units -= remaining
		}
		return remaining > 0
	})
	return units
}

// netShippedUnits returns the units of a sold line that were shipped and not returned. That is all units if the
// shipment cutoff covers the line, and otherwise the units that were reported for its reservation.
func (s *stock) away(bucket, units uint32, sold allocator.Millis, m records.Move) allocator.Quantity {
	if s.leftWithAll(bucket, sold, m) {
		return allocator.Quantity(units)
	}
	return allocator.Quantity(m.Shipped) - allocator.Quantity(m.Back)
}

// shippedByCutoff reports whether a line counts as shipped because it was sold before the bucket's shipment cutoff.
func (s *stock) leftWithAll(bucket uint32, sold allocator.Millis, m records.Move) bool {
	return m.All || max(sold, m.Ready) < s.at(bucket).shippedBefore
}

// grossShippedUnits returns the units of a sold line that were ever shipped, including those that were returned
// afterwards.
func (s *stock) shipped(bucket, units uint32, sold allocator.Millis, m records.Move) uint32 {
	return uint32(s.away(bucket, units, sold, m)) + m.Back
}
