package ledger

import "stockade/allocator"

// A shard sees only its own bucket, but three decisions depend on the stock of the whole SKU. The units involved
// therefore go through the anchor shard:
//
//   - A unit is backordered only if no unit is in stock, and incoming units go to the shortfall, to pre-orders and to
//     the waitlist first. While Policy.KeepsStockAtAnchor holds, other shards keep only the units that they requested
//     for a reservation, and send all others to the anchor at once.
//   - Units are set aside for the first waitlist entry only while the SKU is sold out. The anchor assumes that it is
//     when its own bucket is empty, and corrects that when available units arrive from another shard. Units that a
//     reservation has just freed prove nothing, so they travel in messages of their own kind.
//   - An inventory count may already include a returned shipment. Only the anchor knows, so returned units travel there
//     together with their time, and are not available before they arrive.

// keepsStockAtAnchor reports whether the available units of a SKU belong at its anchor. It equals
// allocator.Policy.KeepsStockAtAnchor, except that the rules of format 5 ignore the backorder limit.
func (s *persistentState) keepsStockAtAnchor(b *bucket) bool {
	if s.usesRules6() {
		return b.policy.KeepsStockAtAnchor()
	}
	return b.policy.AnchorNeedsStock
}

// transferMessageKinds names the two kinds of message that carry the in-stock and the backordered units of one
// transfer.
type transferMessageKinds struct {
	inStock     allocator.MessageKind
	backordered allocator.MessageKind
}

// messageKindsForAvailableUnits returns the message kinds for units that were already available at this shard. In an
// outbox, kind 0 means allocator.MessageUnits.
func (s *persistentState) messageKindsForAvailableUnits() transferMessageKinds {
	if s.format5Since == 0 {
		return transferMessageKinds{backordered: allocator.MessageBackorderUnitsFormat4}
	}
	return transferMessageKinds{backordered: allocator.MessageBackorderUnits}
}

// messageKindsForFreedUnits returns the message kinds for units that a reservation has just freed.
func (s *persistentState) messageKindsForFreedUnits() transferMessageKinds {
	if !s.usesRules6() {
		return s.messageKindsForAvailableUnits()
	}
	return transferMessageKinds{inStock: allocator.MessageReleasedUnits, backordered: allocator.MessageReleasedBackorderUnits}
}

// sendSurplusToAnchor sends the available units of a bucket to the anchor if they belong there. It keeps the units
// that this shard requested for a reservation.
func (s *State) sendSurplusToAnchor(bucketNo uint32, kinds transferMessageKinds) {
	b := s.stock.at(bucketNo)
	surplus := b.accounts[accountAvailable] - b.unitsPulledFromAnchor
	if s.usesRules7() {
		surplus = min(surplus, allocator.MaxOnHand) // A message cannot carry more. The rest follows in later messages.
	}
	if surplus > 0 && s.keepsStockAtAnchor(b) && !s.outboxToAnchor(b).isFull() {
		s.sendUnits(bucketNo, allocator.AnchorShard(b.sku(), s.cfg.InUse), surplus, kinds)
	}
}

// onUnitsOrPolicyReceived runs after a bucket has received a message with units or a policy. A non-anchor shard
// forwards its surplus to the anchor, as units that were already available rather than just freed. If the anchor
// receives such units, the SKU is not sold out, so the anchor stops setting units aside for the waitlist.
func (s *State) onUnitsOrPolicyReceived(bucketNo uint32, m *allocator.Message) {
	b := s.stock.at(bucketNo)
	if !b.isAnchor {
		s.sendSurplusToAnchor(bucketNo, s.messageKindsForAvailableUnits())
		return
	}
	if b.hasWaitlist && m.Kind.CarriesAvailableUnits() {
		s.waitlists.edit(bucketNo).shouldSetAside = false
		s.noteIfUnsettled(bucketNo) // A message without units does not touch the bucket.
	}
}

// returnUnitsAndNotifyAnchor updates a bucket for the return of sold units, some unshipped and some shipped, and
// reports the change to the anchor. A zero time means now.
func (s *State) returnUnitsAndNotifyAnchor(
	bucketNo uint32, unshipped, shipped allocator.Quantity, writeOff bool, at allocator.Millis,
) {
	s.stock.returnSoldUnits(bucketNo, unshipped, shipped, writeOff)
	b := s.stock.edit(bucketNo)
	hasStock := !b.policy.Deleted && !b.policy.Untracked
	if s.usesRules6() && shipped > 0 && !writeOff && !b.isAnchor && hasStock {
		b.shippedReportedToAnchor -= shipped // The message below reports these units.
		s.stock.sendToPeer(bucketNo, allocator.AnchorShard(b.sku(), s.cfg.InUse), shipped)
		returnedAt := max(1, s.timeOrLogTime(at))
		s.outboxToAnchor(b).push(outboxEntry{
			kind:         allocator.MessageReturnedUnits,
			bucket:       bucketNo,
			quantity:     shipped,
			ticketOrTime: uint64(returnedAt),
		})
	}
	s.reportShippedChangeToAnchor(bucketNo, at)
}

// UnitsToReturnToAnchor lists the available units in this shard that belong at their anchors. It examines limit
// buckets, starting at from, and returns the bucket to continue with. It skips an anchor that has not acknowledged
// all messages, because units in transit are available nowhere.
func (s *persistentState) UnitsToReturnToAnchor(from, limit int) (lines []allocator.Line, next int) {
	next = min(from+limit, s.stock.buckets.Len())
	for bucketNo := from; bucketNo < next; bucketNo++ {
		b := s.stock.at(uint32(bucketNo))
		units := b.accounts[accountAvailable]
		if !b.isAnchor && units > 0 && b.policy.KeepsStockAtAnchor() && s.outboxToAnchor(b).len() == 0 {
			lines = append(lines, allocator.Line{SKU: b.sku().Clone(), Quantity: units})
		}
	}
	if next == s.stock.buckets.Len() {
		next = 0
	}
	return lines, next
}
