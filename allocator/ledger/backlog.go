package ledger

import "stockade/allocator"

// Incoming units go first to confirmed reservations with backordered units, in the order of confirmation, and then
// to open reservations with backordered units. To keep that order, a backordered line gets a ticket at its SKU's
// anchor: one when it is reserved, and another when it is confirmed. Tickets are never withdrawn. If a line no
// longer needs units when its ticket is served, the units go to the next ticket.
//
// preorder.go describes the effects on the confirmed reservation.

// maxTicketsPerTimestamp limits the backorder tickets that are served at one timestamp, to about two milliseconds
// of work.
const allotsPerStamp = 2048

// backorderQueues contains the backorder state of one SKU in this shard. It exists for a SKU that was backordered,
// was part of a pre-order, or was added by an exchange. Tickets are only appended to the queues, so that a view can
// share them.
type backlog struct {
	bucket     uint32
	sold, held queue // Only the anchor has tickets.
	// The SKU's unshipped units in this shard's pre-orders that are still waiting for any unit.
	house allocator.Quantity
}

// ticketQueue contains backorder tickets in the order of their arrival.
type queue struct {
	tickets []ticket
	given   uint32 // The units that the first ticket has already received.
}

func (q *queue) pop() {
	q.tickets = q.tickets[1:]
	q.given = 0
	if len(q.tickets) == 0 {
		q.tickets = nil
	}
}

// editBackorderQueues returns the backorder queues of a bucket for writing, and creates them if needed.
func (s *stock) backlogOf(no uint32) *backlog {
	b := s.edit(no)
	if b.backlog == 0 {
		b.backlog = s.backlogs.Grow(s.epoch) + 1
	}
	l := s.backlogs.Edit(b.backlog-1, s.epoch)
	l.bucket = no
	return l
}

// shippableUnits returns the committed units of a bucket, excluding those of pre-orders that are still waiting for
// units.
func (s *stock) mayHaveLeft(b *bucket) allocator.Quantity {
	if b.backlog == 0 {
		return b.accounts[accountCommitted]
	}
	return b.accounts[accountCommitted] - s.backlogs.At(b.backlog-1).house
}

// hasBackorderTickets reports whether any ticket is waiting for units of a SKU.
func (s *stock) queued(b *bucket) bool {
	if b.backlog == 0 {
		return false
	}
	l := s.backlogs.At(b.backlog - 1)
	return len(l.sold.tickets)+len(l.held.tickets) > 0
}

// requestBackorderTicket gives a line a ticket for its backordered units at the SKU's anchor. kind is
// allocator.MessageHeldAhead for an open reservation and allocator.MessageSoldAhead for a confirmed one. An open
// reservation can do without a ticket, so it gets none if the outbox is half full.
func (s *State) claim(kind allocator.MessageKind, no uint32, seq uint64, units allocator.Quantity) {
	switch b := s.stock.at(no); {
	case units == 0 || s.facts == 0 || b.policy.Deleted:
	case b.anchor:
		s.enqueue(kind, no, ticket{seq: seq, units: uint32(units), home: s.cfg.Shard})
	case kind == allocator.MessageSoldAhead || !s.toAnchor(b).crowded():
		s.toAnchor(b).push(outboxEntry{kind: kind, bucket: no, quantity: units, ticket: seq})
	}
}

// enqueueBackorderTicket appends a ticket to a queue at the anchor. Most tickets of open reservations become
// obsolete quickly, so their queue keeps only the newest MaxWaitlistEntries tickets.
func (s *State) enqueue(kind allocator.MessageKind, no uint32, t ticket) {
	l := s.stock.backlogOf(no)
	if kind == allocator.MessageSoldAhead {
		l.sold.tickets = append(l.sold.tickets, t)
		return
	}
	l.held.tickets = append(l.held.tickets, t)
	if len(l.held.tickets) > MaxWaiting {
		l.held.pop()
	}
}

// serveBackorderTickets gives a SKU's unassigned in-stock units to its tickets. It defers the remaining tickets if
// it reaches the work limit of the timestamp, or if the outbox to a ticket's home shard is half full.
func (s *State) allot(no uint32) {
	for b := s.stock.at(no); s.stock.queued(b) && b.spare() > 0; b = s.stock.at(no) {
		l := s.stock.backlogOf(no)
		q := &l.sold
		if len(q.tickets) == 0 {
			q = &l.held
		}
		t := q.tickets[0]
		if s.clock.allotted == allotsPerStamp || s.outboxes[t.home].crowded() {
			s.behind = true
			return
		}
		s.clock.allotted++
		units := min(allocator.Quantity(t.units-q.given), b.spare())
		got := units
		if t.home == s.cfg.Shard {
			got = s.fill(no, t.seq, units)
		} else {
			s.outboxes[t.home].push(outboxEntry{kind: allocator.MessageCame, bucket: no, quantity: units, ticket: t.seq})
		}
		s.promise(no, -got)
		q.given += uint32(units)
		if q.given == t.units || got < units {
			q.pop()
		}
	}
}

// serveDeferredTickets continues with the tickets that had to wait for the next timestamp or for room in an outbox.
func (s *State) allotRest() error {
	if !s.behind {
		return nil
	}
	s.behind = false
	for i := range uint32(s.stock.backlogs.Len()) {
		if no := s.stock.backlogs.At(i).bucket; s.stock.queued(s.stock.at(no)) {
			s.settle(no)
		}
	}
	s.tellServed()
	return s.stock.checkTouched()
}

// onBackorderMessage handles a message that is about backordered units but carries no units.
func (s *State) hearAhead(no uint32, from allocator.ShardID, m *allocator.Message) {
	switch b := s.stock.at(no); {
	case b.policy.Deleted:
	case m.Kind == allocator.MessageCame:
		s.promise(no, m.Quantity-s.fill(no, m.Ticket, m.Quantity))
	case !b.anchor:
	case m.Kind == allocator.MessagePromised:
		s.promise(no, m.Quantity)
	default:
		s.enqueue(m.Kind, no, ticket{seq: m.Ticket, units: uint32(m.Quantity), home: from})
	}
}

// dropBackorderTickets discards all tickets of a SKU that is being deleted.
func (s *State) closeBacklog(no uint32) {
	if s.stock.queued(s.stock.at(no)) {
		l := s.stock.backlogOf(no)
		l.sold, l.held = queue{}, queue{}
	}
}
