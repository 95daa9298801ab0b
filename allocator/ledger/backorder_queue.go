package ledger

import "stockade/allocator"

// Incoming units go first to confirmed reservations with backordered units, in the order of confirmation, and then
// to open reservations with backordered units. To keep that order, a backordered line gets a ticket at its SKU's
// anchor: one when it is reserved, and another when it is confirmed. Tickets are never withdrawn. If a line no
// longer needs units when its ticket is served, the units go to the next ticket.
//
// preorder.go describes the effects on the confirmed reservation.

// maxTicketsServedPerTimestamp limits the backorder tickets that are served at one timestamp, to about two milliseconds
// of work.
const maxTicketsServedPerTimestamp = 2048

// backorderQueues contains the backorder state of one SKU in this shard. It exists for a SKU that was backordered,
// was part of a pre-order, or was added by an exchange. Tickets are only appended to the queues, so that a view can
// share them.
type backorderQueues struct {
	bucket              uint32
	confirmed, reserved ticketQueue // Only the anchor has tickets.
	// The SKU's unshipped units in this shard's pre-orders that are still waiting for any unit.
	unshippedInUnfilledPreorders allocator.Quantity
}

func (l *backorderQueues) numTickets() int { return len(l.confirmed.tickets) + len(l.reserved.tickets) }

// ticketQueue contains backorder tickets in the order of their arrival.
type ticketQueue struct {
	tickets           []ticket
	unitsGivenToFirst uint32 // The units that the first ticket has already received.
}

func (s *stock) popTicket(q *ticketQueue) {
	s.numBackorderTickets--
	q.tickets = q.tickets[1:]
	q.unitsGivenToFirst = 0
	if len(q.tickets) == 0 {
		q.tickets = nil
	}
}

// editBackorderQueues returns the backorder queues of a bucket for writing, and creates them if needed.
func (s *stock) editBackorderQueues(bucketNo uint32) *backorderQueues {
	b := s.edit(bucketNo)
	if b.backorderQueuesRef == 0 {
		b.backorderQueuesRef = s.backorderQueues.AppendZero(s.copyOnWriteEpoch) + 1
	}
	l := s.backorderQueues.Edit(b.backorderQueuesRef-1, s.copyOnWriteEpoch)
	l.bucket = bucketNo
	return l
}

// shippableUnits returns the committed units of a bucket, excluding those of pre-orders that are still waiting for
// units.
func (s *stock) shippableUnits(b *bucket) allocator.Quantity {
	if b.backorderQueuesRef == 0 {
		return b.accounts[accountCommitted]
	}
	return b.accounts[accountCommitted] - s.backorderQueues.At(b.backorderQueuesRef-1).unshippedInUnfilledPreorders
}

// hasBackorderTickets reports whether any ticket is waiting for units of a SKU.
func (s *stock) hasBackorderTickets(b *bucket) bool {
	if b.backorderQueuesRef == 0 {
		return false
	}
	return s.backorderQueues.At(b.backorderQueuesRef-1).numTickets() > 0
}

// requestBackorderTicket gives a line a ticket for its backordered units at the SKU's anchor. kind is
// allocator.MessageBackorderReserved for an open reservation and allocator.MessageBackorderSold for a confirmed one. An
// open reservation can do without a ticket, so it gets none if the outbox is half full.
func (s *State) requestBackorderTicket(
	kind allocator.MessageKind, bucketNo uint32, seq uint64, units allocator.Quantity,
) {
	switch b := s.stock.at(bucketNo); {
	case units == 0 || s.format5Since == 0 || b.policy.Deleted:
	case b.isAnchor:
		s.enqueueBackorderTicket(kind, bucketNo, ticket{seq: seq, units: uint32(units), homeShard: s.cfg.Shard})
	case kind == allocator.MessageBackorderSold || !s.outboxToAnchor(b).isHalfFull():
		s.outboxToAnchor(b).push(outboxEntry{kind: kind, bucket: bucketNo, quantity: units, ticketOrTime: seq})
	}
}

// enqueueBackorderTicket appends a ticket to a queue at the anchor. Most tickets of open reservations become
// obsolete quickly, so their queue keeps only the newest MaxWaitlistEntries tickets.
func (s *State) enqueueBackorderTicket(kind allocator.MessageKind, bucketNo uint32, t ticket) {
	queues := s.stock.editBackorderQueues(bucketNo)
	s.stock.numBackorderTickets++
	if kind == allocator.MessageBackorderSold {
		queues.confirmed.tickets = append(queues.confirmed.tickets, t)
		return
	}
	queues.reserved.tickets = append(queues.reserved.tickets, t)
	if len(queues.reserved.tickets) > MaxWaitlistEntries {
		s.stock.popTicket(&queues.reserved)
	}
}

// serveBackorderTickets gives a SKU's unassigned in-stock units to its tickets. It defers the remaining tickets if
// it reaches the work limit of the timestamp, or if the outbox to a ticket's home shard is half full.
func (s *State) serveBackorderTickets(bucketNo uint32) {
	for b := s.stock.at(bucketNo); s.stock.hasBackorderTickets(b) && b.unassignedInStock() > 0; b = s.stock.at(bucketNo) {
		queues := s.stock.editBackorderQueues(bucketNo)
		q := &queues.confirmed
		if len(q.tickets) == 0 {
			q = &queues.reserved
		}
		t := q.tickets[0]
		if s.clock.numTicketsServedAtTimestamp == maxTicketsServedPerTimestamp || s.outboxes[t.homeShard].isHalfFull() {
			s.hasDeferredTickets = true
			return
		}
		s.clock.numTicketsServedAtTimestamp++
		units := min(allocator.Quantity(t.units-q.unitsGivenToFirst), b.unassignedInStock())
		used := units
		if t.homeShard == s.cfg.Shard {
			used = s.fillBackorder(bucketNo, t.seq, units)
		} else {
			entry := outboxEntry{kind: allocator.MessageBackorderFilled, bucket: bucketNo, quantity: units, ticketOrTime: t.seq}
			s.outboxes[t.homeShard].push(entry)
		}
		s.adjustIssuedBackorders(bucketNo, -used)
		q.unitsGivenToFirst += uint32(units)
		if q.unitsGivenToFirst == t.units || used < units {
			s.stock.popTicket(q)
		}
	}
}

// serveDeferredTickets continues with the tickets that had to wait for the next timestamp or for room in an outbox.
func (s *State) serveDeferredTickets() error {
	if !s.hasDeferredTickets {
		return nil
	}
	s.hasDeferredTickets = false
	for _, bucketNo := range s.unsettledBucketsWithTickets() {
		s.settleAvailableUnits(bucketNo)
	}
	s.emitPreorderAndWaitlistEvents()
	return s.checkAndClearTouched()
}

// onBackorderMessage handles a message that is about backordered units but carries no units.
func (s *State) onBackorderMessage(bucketNo uint32, from allocator.ShardID, m *allocator.Message) {
	switch b := s.stock.at(bucketNo); {
	case b.policy.Deleted:
	case m.Kind == allocator.MessageBackorderFilled:
		s.adjustIssuedBackorders(bucketNo, m.Quantity-s.fillBackorder(bucketNo, m.ReservationSeqOrTime, m.Quantity))
	case !b.isAnchor:
	case m.Kind == allocator.MessageBackorderTotalChanged:
		s.adjustIssuedBackorders(bucketNo, m.Quantity)
	default:
		s.enqueueBackorderTicket(m.Kind, bucketNo, ticket{seq: m.ReservationSeqOrTime, units: uint32(m.Quantity), homeShard: from})
	}
}

// dropBackorderTickets discards all tickets of a SKU that is being deleted.
func (s *State) dropBackorderTickets(bucketNo uint32) {
	if s.stock.hasBackorderTickets(s.stock.at(bucketNo)) {
		l := s.stock.editBackorderQueues(bucketNo)
		s.stock.numBackorderTickets -= l.numTickets()
		l.confirmed, l.reserved = ticketQueue{}, ticketQueue{}
	}
}
