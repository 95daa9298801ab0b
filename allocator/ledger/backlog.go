package ledger

import "stockade/allocator"

// What comes in belongs to those who have bought it ahead, in the order of their sale, and then to those who hold it. A line that lacks
// units has a ticket at its SKU's anchor for this: one when it is held, and one when it is sold. Tickets are never taken back. What a
// line does not need any more when its turn has come goes to the next.
//
// preorder.go has what this means for the order.

// allotsPerStamp limits the tickets that are served at one stamp, to about two milliseconds.
const allotsPerStamp = 2048

// backlog is what a shard keeps of a SKU that was sold ahead, or with one that was, or by an exchange. Its lists only grow at their end, so that a view can share them.
type backlog struct {
	bucket     uint32
	sold, held queue              // at the anchor
	house      allocator.Quantity // units that have not left, of this shard's pre-orders that lack some
}

// queue has tickets in the order in which they arrived.
type queue struct {
	tickets []ticket
	given   uint32 // units that the first one has got
}

func (q *queue) pop() {
	if q.tickets, q.given = q.tickets[1:], 0; len(q.tickets) == 0 {
		q.tickets = nil
	}
}

// backlogOf returns the backlog of a bucket for writing.
func (s *stock) backlogOf(no uint32) *backlog {
	b := s.edit(no)
	if b.backlog == 0 {
		b.backlog = s.backlogs.Grow(s.epoch) + 1
	}
	l := s.backlogs.Edit(b.backlog-1, s.epoch)
	l.bucket = no
	return l
}

// mayHaveLeft is how many units are sold and count as in the house, without those of pre-orders that lack some.
func (s *stock) mayHaveLeft(b *bucket) allocator.Quantity {
	if b.backlog == 0 {
		return b.accounts[accountCommitted]
	}
	return b.accounts[accountCommitted] - s.backlogs.At(b.backlog-1).house
}

// queued reports whether there are tickets for a SKU.
func (s *stock) queued(b *bucket) bool {
	if b.backlog == 0 {
		return false
	}
	l := s.backlogs.At(b.backlog - 1)
	return len(l.sold.tickets)+len(l.held.tickets) > 0
}

// claim gives a line a ticket for units that it lacks: a MessageHeldAhead, or a MessageSoldAhead. Who holds can do without, and has
// none when there is no room for it.
func (s *State) claim(kind allocator.MessageKind, no uint32, seq uint64, units allocator.Quantity) {
	switch b := s.stock.at(no); {
	case units == 0 || s.facts == 0 || b.policy.Deleted:
	case b.anchor:
		s.enqueue(kind, no, ticket{seq: seq, units: uint32(units), home: s.cfg.Shard})
	case kind == allocator.MessageSoldAhead || !s.toAnchor(b).crowded():
		s.toAnchor(b).push(outboxEntry{kind: kind, bucket: no, quantity: units, ticket: seq})
	}
}

// enqueue takes a ticket in at the anchor. Most of those for carts are not needed for long, so only the newest are kept.
func (s *State) enqueue(kind allocator.MessageKind, no uint32, t ticket) {
	l := s.stock.backlogOf(no)
	if kind == allocator.MessageSoldAhead {
		l.sold.tickets = append(l.sold.tickets, t)
	} else if l.held.tickets = append(l.held.tickets, t); len(l.held.tickets) > MaxWaiting {
		l.held.pop()
	}
}

// allot gives the units of a SKU that are there and nobody's to its tickets.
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
		if q.given += uint32(units); q.given == t.units || got < units {
			q.pop()
		}
	}
}

// allotRest goes on with the tickets that had to wait for another stamp, or for room in an outbox.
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

// hearAhead takes in a message about units that were sold ahead.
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

// closeBacklog drops the tickets for a SKU of which nothing will come.
func (s *State) closeBacklog(no uint32) {
	if s.stock.queued(s.stock.at(no)) {
		l := s.stock.backlogOf(no)
		l.sold, l.held = queue{}, queue{}
	}
}
