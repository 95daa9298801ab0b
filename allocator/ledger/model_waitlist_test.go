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
	id           allocator.ReservationID
	qty          allocator.Quantity
	blockedUntil allocator.Millis // Until then, earlier requests in the wait queue have priority.
}

func (h *modelReservation) isOpen() bool {
	return h.Status == allocator.StatusReserved || h.Status == allocator.StatusWaiting
}

func (m *model) joinWaitlist(c *allocator.JoinWaitlist, id allocator.ReservationID) allocator.Result {
	if m.keyMayHaveBeenPurged(c.Kind(), c.KeyTime) {
		return allocator.Result{Code: allocator.CodeKeyExpired}
	}
	v, l := &rejectionSet{}, c.Lines[0]
	m.validateLine(v, c.Buyer, l)
	b := m.buckets[l.SKU]
	if b != nil && b.Policy.RequirePurchaseToken && (!c.HasPurchaseToken || c.KeyTime+1000 < b.Policy.Incarnation) {
		v.reject(allocator.Result{Code: allocator.CodeTokenRequired, SKU: l.SKU})
	}
	if v.Code != allocator.CodeOK && v.Code != allocator.CodeInsufficientStock {
		return v.result()
	}
	m.ensureReceiptsEnabled()
	h := m.newReservation((*allocator.Reserve)(c), id, allocator.StatusWaiting, ledger.MaxWaitlistTime)
	h.waited, h.offerTTL = true, c.TTL
	m.countLine(h, l)
	b.WaitlistEntries++
	m.updateWaitlistAtAnchor(b, modelTicket{id, l.Quantity, c.EligibleAt})
	m.reconcileBucket(b)
	return allocator.Result{Reservation: h.asResult()}
}

// updateWaitlistAtAnchor adds a reservation to the waitlist, or removes it if the quantity is zero.
func (m *model) updateWaitlistAtAnchor(b *modelBucket, t modelTicket) {
	if b.IsAnchor {
		b.addOrRemoveWaitlistEntry(t)
		return
	}
	m.notifyAnchor(b, allocator.MessageWaitlistJoinedOrLeft, t.qty, t.id.Seq)
}

func (m *model) unblockWaitlistEntry(id allocator.ReservationID) {
	for _, b := range m.buckets {
		for i := range b.waitlist {
			if b.waitlist[i].id == id && id.Shard == m.cfg.Shard {
				b.waitlist[i].blockedUntil = 0
			}
		}
	}
}

// modelNameOf returns the name under which the model stores a bucket, which differs from the SKU if that was
// deleted.
func (m *model) modelNameOf(b *modelBucket) allocator.SKU {
	for name, o := range m.buckets {
		if o == b {
			return name
		}
	}
	return ""
}

func (b *modelBucket) addOrRemoveWaitlistEntry(t modelTicket) {
	if len(b.waitlist) == 0 {
		b.setsAsideUnits, b.setAsideDeadline = false, 0
	}
	if t.qty > 0 {
		b.waitlist = append(b.waitlist, t)
		return
	}
	b.waitlist = slices.DeleteFunc(b.waitlist, func(o modelTicket) bool { return o.id == t.id })
}

func (m *model) onWaitlistMessage(b *modelBucket, from allocator.ShardID, msg allocator.Message) {
	m.ensureReceiptsEnabled()
	id := allocator.ReservationID{Shard: from, Seq: msg.ReservationSeqOrTime}
	switch {
	case !b.Policy.Deleted:
		b.addOrRemoveWaitlistEntry(modelTicket{id: id, qty: msg.Quantity})
	case msg.Quantity > 0:
		m.sendWaitlistOffer(b, modelTicket{id: id})
	}
}

// endWaitlistEntry ends a waiting reservation that has received no offer.
func (m *model) endWaitlistEntry(h *modelReservation, s allocator.Status) {
	m.updateWaitlistAtAnchor(m.buckets[h.modelSKU(h.Lines[0].SKU)], modelTicket{id: h.ID})
	m.endUnlistedEntry(h, s)
}

// endUnlistedEntry ends a waiting reservation that the anchor has removed from the waitlist.
func (m *model) endUnlistedEntry(h *modelReservation, s allocator.Status) {
	l := h.Lines[0]
	b := m.buckets[h.modelSKU(l.SKU)]
	m.uncount(h, l.SKU, l.Quantity)
	b.WaitlistEntries--
	h.lateConfirmRejected = true
	m.end(h, s)
}

// serveWaitlist offers the available units to the first entries for which they are enough. Units that arrive while
// the SKU is sold out are set aside for the very first entry for up to an hour.
func (m *model) serveWaitlist(b *modelBucket) {
	p := &b.Policy
	if m.isPaused(p) || m.now < p.SaleStarts || p.SaleEnds != 0 && m.now >= p.SaleEnds {
		return
	}
	list, inLine := b.waitlist, false
	b.waitlist = nil
	for _, t := range list {
		free := b.Available
		if m.format5Since == 0 {
			free -= b.NotInWarehouse
		}
		inLine = inLine || m.now < t.blockedUntil
		if !inLine && t.qty <= free {
			b.setAsideDeadline = 0
			m.sendWaitlistOffer(b, t)
			continue
		}
		b.waitlist = append(b.waitlist, t)
		if !inLine && b.setsAsideUnits && free > 0 && t.qty <= ledger.MaxEntryQuantityForSetAside {
			b.setAsideDeadline = cmp.Or(b.setAsideDeadline, m.now+ledger.MaxSetAsideTime)
			b.setsAsideUnits = m.now < b.setAsideDeadline
			if b.setsAsideUnits {
				b.setAsideUnits = free
				b.Reserved += free
				b.Available = 0
			}
		}
	}
	b.setsAsideUnits = m.format5Since != 0 && b.Available == 0 || b.setsAsideUnits && inLine
	if b.setAsideUnits == 0 {
		b.setAsideDeadline = 0
	}
}

func (b *modelBucket) releaseSetAsideUnits() {
	b.Reserved -= b.setAsideUnits
	b.Available += b.setAsideUnits
	b.setAsideUnits = 0
}

// sendWaitlistOffer offers units to a waiting reservation. An offer of zero units cancels the entry.
func (m *model) sendWaitlistOffer(b *modelBucket, t modelTicket) {
	if t.id.Shard == m.cfg.Shard {
		m.applyWaitlistOffer(b, t.id.Seq, t.qty)
		return
	}
	kind := allocator.MessageWaitlistOffer
	if t.qty > 0 && t.qty > b.Available-b.NotInWarehouse {
		kind = allocator.MessageWaitlistBackorderOffer
		b.issuedBackorders += t.qty
	}
	if t.qty > 0 {
		m.takeForTransfer(b, t.id.Shard, t.qty)
	}
	m.send(int(t.id.Shard), modelMessage{kind: kind, sku: m.modelNameOf(b), name: b.SKU, qty: t.qty, ticket: t.id.Seq})
}

func (m *model) applyWaitlistOffer(b *modelBucket, seq uint64, qty allocator.Quantity) {
	h := m.findReservation(allocator.ReservationID{Shard: m.cfg.Shard, Seq: seq})
	if h == nil || h.Status != allocator.StatusWaiting {
		return
	}
	if m.usesRules7() && (qty == 0 || m.offerExceedsBuyerLimit(h, b)) {
		m.endUnlistedEntry(h, allocator.StatusCanceled)
		return
	}
	if qty == 0 {
		m.endWaitlistEntry(h, allocator.StatusCanceled)
		return
	}
	b.reserve(qty)
	if m.format5Since != 0 {
		h.backordered[b.SKU] = m.issueBackorderedUnits(b, qty)
		m.requestBackorderTicket(allocator.MessageBackorderReserved, h, b.SKU, h.backordered[b.SKU])
	}
	b.WaitlistEntries--
	h.Status, h.Expires = allocator.StatusReserved, m.offerExpiry(h, b.Policy)
	h.offered = true
	if m.usesRules7() && !h.counted[b.SKU] { // An entry from before a reset counts again.
		m.countLine(h, h.Lines[0])
	}
}

func (m *model) closeWaitlist(b *modelBucket) {
	list := b.waitlist
	b.waitlist = nil
	for _, t := range list {
		t.qty = 0
		m.sendWaitlistOffer(b, t)
	}
}

// serveAllWaitlists serves the waitlists of all SKUs in the order of their creation, in case their sale has
// started.
func (m *model) serveAllWaitlists() {
	for _, b := range m.bucketsInCreationOrder() {
		if len(b.waitlist) > 0 {
			m.reconcileBucket(b)
		}
	}
}
