package ledger_test

// This part of the reference model covers waitlists.

import (
	"cmp"
	"slices"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// modelTicket is a position on a waitlist or in a backorder queue.
type modelTicket struct {
	id     allocator.ReservationID
	qty    allocator.Quantity
	behind allocator.Millis // Until then, earlier requests in the wait queue have priority.
}

func (h *modelHold) open() bool {
	return h.Status == allocator.StatusReserved || h.Status == allocator.StatusWaiting
}

func (m *model) wait(c *allocator.Wait, id allocator.ReservationID) allocator.Result {
	if m.tooOld(c.Kind(), c.KeyTime) {
		return allocator.Result{Code: allocator.CodeKeyExpired}
	}
	v, l := &verdict{}, c.Lines[0]
	m.judge(v, c.Buyer, l)
	b := m.buckets[l.SKU]
	if b != nil && b.Policy.RequireToken && (!c.Token || c.KeyTime+1000 < b.Policy.Born) {
		v.refuse(allocator.Result{Code: allocator.CodeTokenRequired, SKU: l.SKU})
	}
	if v.Code != allocator.CodeOK && v.Code != allocator.CodeInsufficientStock {
		return v.result()
	}
	m.startReceipts()
	h := m.newHold((*allocator.Reserve)(c), id, allocator.StatusWaiting, ledger.MaxWait)
	h.waited, h.ttl = true, c.TTL
	m.countLine(h, l)
	b.Waiting++
	m.tellAnchor(b, modelTicket{id, l.Quantity, c.Behind})
	m.settleOne(b)
	return allocator.Result{Reservation: h.view()}
}

// updateWaitlistAtAnchor adds a reservation to the waitlist, or removes it if the quantity is zero.
func (m *model) tellAnchor(b *modelBucket, t modelTicket) {
	if b.Anchor {
		b.enlist(t)
		return
	}
	m.toAnchor(b, allocator.MessageWaits, t.qty, t.id.Seq)
}

func (m *model) turn(id allocator.ReservationID) {
	for _, b := range m.buckets {
		for i := range b.list {
			if b.list[i].id == id && id.Shard == m.cfg.Shard {
				b.list[i].behind = 0
			}
		}
	}
}

// modelNameOf returns the name under which the model stores a bucket, which differs from the SKU if that was
// deleted.
func (m *model) nameOf(b *modelBucket) allocator.SKU {
	for name, o := range m.buckets {
		if o == b {
			return name
		}
	}
	return ""
}

func (b *modelBucket) enlist(t modelTicket) {
	if len(b.list) == 0 {
		b.gathers, b.until = false, 0
	}
	if t.qty > 0 {
		b.list = append(b.list, t)
		return
	}
	b.list = slices.DeleteFunc(b.list, func(o modelTicket) bool { return o.id == t.id })
}

func (m *model) hearWaits(b *modelBucket, from allocator.ShardID, msg allocator.Message) {
	m.startReceipts()
	id := allocator.ReservationID{Shard: from, Seq: msg.Ticket}
	switch {
	case !b.Policy.Deleted:
		b.enlist(modelTicket{id: id, qty: msg.Quantity})
	case msg.Quantity > 0:
		m.offer(b, modelTicket{id: id})
	}
}

// endWaitlistEntry ends a waiting reservation that has received no offer.
func (m *model) stopWaiting(h *modelHold, s allocator.Status) {
	l := h.Lines[0]
	b := m.buckets[h.sku(l.SKU)]
	m.uncount(h, l.SKU, l.Quantity)
	b.Waiting--
	m.tellAnchor(b, modelTicket{id: h.ID})
	h.refused = true
	m.end(h, s)
}

// serveWaitlist offers the available units to the first entries for which they are enough. Units that arrive while
// the SKU is sold out are set aside for the very first entry for up to an hour.
func (m *model) serve(b *modelBucket) {
	p := &b.Policy
	if p.Paused || m.now < p.SaleStarts || p.SaleEnds != 0 && m.now >= p.SaleEnds {
		return
	}
	list, inLine := b.list, false
	b.list = nil
	for _, t := range list {
		free := b.Available
		if m.facts == 0 {
			free -= b.Short
		}
		inLine = inLine || m.now < t.behind
		if !inLine && t.qty <= free {
			b.until = 0
			m.offer(b, t)
			continue
		}
		b.list = append(b.list, t)
		if !inLine && b.gathers && free > 0 && t.qty <= ledger.MaxGathered {
			b.until = cmp.Or(b.until, m.now+ledger.MaxGather)
			b.gathers = m.now < b.until
			if b.gathers {
				b.kept = free
				b.Reserved += free
				b.Available = 0
			}
		}
	}
	b.gathers = m.facts != 0 && b.Available == 0 || b.gathers && inLine
	if b.kept == 0 {
		b.until = 0
	}
}

func (b *modelBucket) letGo() {
	b.Reserved -= b.kept
	b.Available += b.kept
	b.kept = 0
}

// sendWaitlistOffer offers units to a waiting reservation. An offer of zero units cancels the entry.
func (m *model) offer(b *modelBucket, t modelTicket) {
	if t.id.Shard == m.cfg.Shard {
		m.fulfil(b, t.id.Seq, t.qty)
		return
	}
	kind := allocator.MessageOffer
	if t.qty > 0 && t.qty > b.Available-b.Short {
		kind = allocator.MessageOfferAhead
		b.promised += t.qty
	}
	if t.qty > 0 {
		b.Available -= t.qty
		b.sent[t.id.Shard] += t.qty
		m.stats.Transfers++
		m.stats.UnitsSent += t.qty
	}
	m.send(int(t.id.Shard), modelMessage{kind: kind, sku: m.nameOf(b), name: b.SKU, qty: t.qty, ticket: t.id.Seq})
}

func (m *model) fulfil(b *modelBucket, seq uint64, qty allocator.Quantity) {
	h := m.hold(allocator.ReservationID{Shard: m.cfg.Shard, Seq: seq})
	if h == nil || h.Status != allocator.StatusWaiting {
		return
	}
	if qty == 0 {
		m.stopWaiting(h, allocator.StatusCanceled)
		return
	}
	b.Available -= qty
	b.Reserved += qty
	if m.facts != 0 {
		h.backordered[b.SKU] = m.handOut(b, qty)
		m.claim(allocator.MessageHeldAhead, h, b.SKU, h.backordered[b.SKU])
	}
	b.Waiting--
	h.Status, h.Expires = allocator.StatusReserved, m.now+h.ttl
}

func (m *model) closeList(b *modelBucket) {
	list := b.list
	b.list = nil
	for _, t := range list {
		t.qty = 0
		m.offer(b, t)
	}
}

// serveAllWaitlists serves the waitlists of all SKUs in the order of their creation, in case their sale has
// started.
func (m *model) openSales() {
	for _, b := range m.inOrder() {
		if len(b.list) > 0 {
			m.settleOne(b)
		}
	}
}
