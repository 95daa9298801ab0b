package ledger

import "stockade/allocator"

// A shard sees only its own bucket, but three decisions depend on the stock of the whole SKU. The units involved
// therefore go through the anchor shard:
//
//   - A unit is backordered only if no unit is in stock, and incoming units go to the shortfall, to pre-orders and to
//     the waitlist first. While Policy.KeepsStockAtAnchor holds, other shards keep only the units that they requested
//     for a reservation, and send all others to the anchor at once.
//   - Units are set aside for the first waitlist entry only while the SKU is sold out. The anchor assumes that it is
//     when its own bucket is empty, and corrects that when unsold units arrive from another shard. Units that a
//     reservation has just freed prove nothing, so they travel in messages of their own kind.
//   - An inventory count may already include a returned shipment. Only the anchor knows, so returned units travel there
//     together with their time, and are not available before they arrive.

// keepsStockAtAnchor reports whether the available units of a SKU belong at its anchor. It equals
// allocator.Policy.KeepsStockAtAnchor, except that the rules of format 5 ignore the backorder limit.
func (s *data) keepsStockAtAnchor(b *bucket) bool {
	if s.usesRules6() {
		return b.policy.KeepsStockAtAnchor()
	}
	return b.policy.Short
}

// transferMessageKinds names the two kinds of message that carry the in-stock and the backordered units of one
// transfer.
type unitKinds struct {
	inStock     allocator.MessageKind
	backordered allocator.MessageKind
}

// messageKindsForUnsoldUnits returns the message kinds for units that were already available at this shard. In an
// outbox, kind 0 means allocator.MessageUnits.
func (s *data) unsoldKinds() unitKinds {
	if s.facts == 0 {
		return unitKinds{backordered: allocator.MessageBackordered}
	}
	return unitKinds{backordered: allocator.MessageAhead}
}

// messageKindsForFreedUnits returns the message kinds for units that a reservation has just freed.
func (s *data) freedKinds() unitKinds {
	if !s.usesRules6() {
		return s.unsoldKinds()
	}
	return unitKinds{inStock: allocator.MessageFreed, backordered: allocator.MessageFreedAhead}
}

// sendSurplusToAnchor sends the available units of a bucket to the anchor if they belong there. It keeps the units
// that this shard requested for a reservation.
func (s *State) sendSurplusToAnchor(no uint32, kinds unitKinds) {
	b := s.stock.at(no)
	surplus := b.accounts[accountAvailable] - b.pulled
	if surplus > 0 && s.keepsStockAtAnchor(b) && !s.toAnchor(b).full() {
		s.send(no, allocator.Anchor(b.sku(), s.cfg.InUse), surplus, kinds)
	}
}

// onUnsoldUnitsReceived runs after a bucket has received a message with units or a policy. Any available units are
// then known to be unsold rather than just freed. A non-anchor shard forwards its surplus to the anchor. The anchor
// stops setting units aside for the waitlist, because the SKU is not sold out.
func (s *State) noteUnsoldUnits(no uint32, m *allocator.Message) {
	b := s.stock.at(no)
	if !b.anchor {
		s.sendSurplusToAnchor(no, s.unsoldKinds())
		return
	}
	if at, listed := s.waits.find(no); listed && m.Kind.Unsold() {
		s.waits.lists[at].gathers = false
	}
}

// recordReturnedUnits updates a bucket for the return of sold units, some unshipped and some shipped, and reports
// the change to the anchor. A zero time means now.
func (s *State) bookReturn(no uint32, unshipped, shipped allocator.Quantity, writeOff bool, at allocator.Millis) {
	s.stock.takeBack(no, unshipped, shipped, writeOff)
	b := s.stock.edit(no)
	if s.usesRules6() && shipped > 0 && !writeOff && !b.anchor && !b.policy.Deleted {
		b.told -= shipped // The message below reports these units.
		s.stock.send(no, allocator.Anchor(b.sku(), s.cfg.InUse), shipped)
		returnedAt := max(1, s.whenOf(at))
		s.toAnchor(b).push(outboxEntry{
			kind:     allocator.MessageReturned,
			bucket:   no,
			quantity: shipped,
			ticket:   uint64(returnedAt),
		})
	}
	s.reportGone(no, at)
}

// UnitsToReturnToAnchor lists the available units in this shard that belong at their anchors. It examines limit
// buckets, starting at from, and returns the bucket to continue with. It skips an anchor that has not acknowledged
// all messages, because units in transit are available nowhere.
func (s *data) UnitsToReturn(from, limit int) (lines []allocator.Line, next int) {
	next = min(from+limit, s.stock.buckets.Len())
	for no := from; no < next; no++ {
		b := s.stock.at(uint32(no))
		units := b.accounts[accountAvailable]
		if !b.anchor && units > 0 && b.policy.KeepsStockAtAnchor() && s.toAnchor(b).len() == 0 {
			lines = append(lines, allocator.Line{SKU: b.sku().Clone(), Quantity: units})
		}
	}
	if next == s.stock.buckets.Len() {
		next = 0
	}
	return lines, next
}
