package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
	"stockade/allocator/internal/records"
)

// A buyer can join the waitlist of a sold-out SKU. That creates a reservation without units at the buyer's home
// shard, which stores the idempotency key and counts the units against the per-buyer limit. The position on the
// waitlist is stored at the SKU's anchor.
//
// Units that become available go to the waitlist within the same command, so that no new request can take them
// first (see serveWaitlist). While a waitlist exists, the SKU keeps its stock at the anchor, so units that are
// freed in other shards go there too.

const (
	// MaxWaitlistEntries limits the length of a SKU's waitlist. Each active shard gets an equal share. A shard that
	// was the only active shard before a split keeps the full limit, because its entries can last for weeks.
	MaxWaiting = 10_000
	// MaxWaitlistTime is how long an entry stays on a waitlist without an offer.
	MaxWait = allocator.MaxTTL
	// MaxSetAsideTime is how long units are set aside for the first waitlist entry while they are too few to serve
	// it.
	MaxGather = allocator.Millis(3600 * 1000)
	// MaxSetAsideQuantity is the largest waitlist entry for which units are set aside. Without the limit, one buyer
	// could block the sale of a whole restock.
	MaxGathered = 20
	// immediateOffer is the time after joining a waitlist in which an offer counts as immediate. It covers the transfers
	// that an entry in another shard than the anchor needs.
	immediateOffer = allocator.Millis(10_000)
)

// waitlists contains the waitlists of the SKUs that this shard anchors.
type waitlists struct {
	lists []waitlist       // Sorted by bucket.
	due   allocator.Millis // When the lists must be served again, or zero if nothing is scheduled.
}

// waitlist is the waitlist of one SKU.
type waitlist struct {
	bucket  uint32
	least   uint32 // No entry requests fewer units than this.
	tickets []wish
	gathers bool             // The SKU is sold out, so incoming units are set aside for the first entry.
	until   allocator.Millis // When the units that are set aside go to later entries, or zero if there are none.
}

// waitlistEntry is the ticket of one reservation on a waitlist.
type wish struct {
	ticket
	// blockedUntil is the time until which earlier requests in the leader's wait queue have priority over this entry.
	// See unblockWaitlistEntry.
	behind allocator.Millis
}

// ticket is the position of a reservation in a waitlist or a backorder queue. Tickets never change, so a view can
// share them.
type ticket struct {
	seq   uint64 // The reservation's sequence number in its home shard.
	units uint32
	home  allocator.ShardID
}

// find returns the index of a bucket's waitlist. If there is none, it returns the insertion point and false.
func (w *waitlists) find(no uint32) (at int, ok bool) {
	return slices.BinarySearchFunc(w.lists, no, func(l waitlist, no uint32) int { return cmp.Compare(l.bucket, no) })
}

// addOrRemove appends an entry to a bucket's waitlist. An entry with zero units removes its reservation from the
// waitlist instead. It reports whether the bucket has a waitlist afterwards.
func (w *waitlists) put(no uint32, t wish) bool {
	at, ok := w.find(no)
	if t.units == 0 {
		if i := w.place(no, t.seq, t.home); i >= 0 {
			all := w.lists[at].tickets
			return w.keep(at, all[:i], all[i+1:])
		}
		return ok
	}
	if !ok {
		w.lists = slices.Insert(w.lists, at, waitlist{bucket: no, least: t.units})
	}
	l := &w.lists[at]
	l.tickets = append(l.tickets, t)
	l.least = min(l.least, t.units)
	return true
}

// position returns the zero-based position of a reservation on a bucket's waitlist, or -1 if it is not on the list.
func (w *waitlists) place(no uint32, seq uint64, home allocator.ShardID) int {
	at, ok := w.find(no)
	if !ok {
		return -1
	}
	return slices.IndexFunc(w.lists[at].tickets, func(t wish) bool { return t.seq == seq && t.home == home })
}

// retainEntries replaces the entries of the waitlist at an index with first followed by rest, and deletes the
// waitlist if it is empty. It reports whether any entries remain.
func (w *waitlists) keep(at int, first, rest []wish) bool {
	l := &w.lists[at]
	l.tickets = rest
	if len(first) > 0 {
		l.tickets = slices.Concat(first, rest)
	}
	if len(l.tickets) > 0 {
		return true
	}
	w.lists = slices.Delete(w.lists, at, at+1)
	return false
}

// isSaleOpenOrSchedule reports whether a SKU is on sale. If its sale starts in the future, it schedules the
// waitlists to be served at that time.
func (w *waitlists) open(p *allocator.Policy, now allocator.Millis) bool {
	w.before(now, p.SaleStarts)
	return !p.Paused && !p.Deleted && now >= p.SaleStarts && !p.Ended(now)
}

// scheduleIfFuture reports whether at is later than now. If so, it schedules the waitlists to be served at that
// time.
func (w *waitlists) before(now, at allocator.Millis) bool {
	if now < at && (w.due == 0 || at < w.due) {
		w.due = at
	}
	return now < at
}

// joinWaitlist puts a buyer on the waitlist of a SKU. code is the result of validating the command as a
// reservation. Any rejection other than insufficient stock applies here too.
func (s *State) wait(v *allocator.Reserve, holds allocator.Millis, place *container.Probe, code allocator.Code) error {
	p := &s.plan[0]
	if code == allocator.CodeInsufficientStock {
		code = allocator.CodeOK
	}
	if code == allocator.CodeOK {
		code = s.roomToWait(p.bucket)
	}
	if code != allocator.CodeOK {
		s.refuseReserve(code, v, p)
		s.addShortages(code, s.plan[:1])
		return nil
	}
	if err := s.roomForRecord(); err != nil {
		return err
	}
	s.startReceipts()
	h, page, r := s.newReservation(v, place, holds, 1)
	r.Status = allocator.StatusWaiting
	r.Flags |= records.FlagWaited
	r.First = s.heldBy(p, &v.Buyer)
	s.records.Opened(h, page, s.clock.now+MaxWait)
	s.stock.wait(p.bucket, 1)
	s.tellAnchor(p.bucket, page.Seq(h.At), p.Quantity, v.Behind)
	s.settle(p.bucket)
	s.show(h)
	if s.answer.Reservation.Status == allocator.StatusWaiting {
		s.event = allocator.EventWaiting
	}
	return nil
}

// checkWaitlistCapacity returns allocator.CodeOK if this shard can add an entry to a SKU's waitlist, and otherwise
// the code of the rejection.
func (s *data) roomToWait(no uint32) allocator.Code {
	b := s.stock.at(no)
	if int(b.waiting) >= max(1, MaxWaiting/s.cfg.homes()) {
		return allocator.CodeWaitlistFull
	}
	if !b.anchor && s.toAnchor(b).full() {
		return allocator.CodeOutboxFull
	}
	return allocator.CodeOK
}

// updateWaitlistAtAnchor adds a reservation to the waitlist at the SKU's anchor, or removes it if units is zero. If
// the outbox is full, the removal is not sent. The anchor then offers units to the ended entry, and this shard
// sends them back.
func (s *State) tellAnchor(no uint32, seq uint64, units allocator.Quantity, behind allocator.Millis) {
	b := s.stock.at(no)
	if b.anchor {
		s.waits.before(s.clock.now, behind)
		entry := wish{ticket{seq: seq, units: uint32(units), home: s.cfg.Shard}, behind}
		s.stock.edit(no).listed = s.waits.put(no, entry)
		return
	}
	if box := s.toAnchor(b); !box.full() {
		box.push(outboxEntry{kind: allocator.MessageWaits, bucket: no, quantity: units, ticket: seq})
	}
}

// endWaitlistEntry ends a waiting reservation that has received no offer. Unlike other expired reservations, it
// cannot be confirmed later.
func (s *State) stopWaiting(h records.Handle, status allocator.Status) {
	p := s.records.Edit(h.Slot)
	r := &p.Records[h.At]
	r.Flags |= records.FlagRefused
	if l := &r.First; l.Purchase != 0 {
		s.purchases.sub(l.Purchase, allocator.Quantity(l.Units))
		l.Purchase = 0
	}
	s.stock.wait(r.First.Bucket, -1)
	s.tellAnchor(r.First.Bucket, p.Seq(h.At), 0, 0)
	s.records.Finish(h, status, s.clock.now)
}

// applyWaitlistOffer reserves offered units for a waiting reservation. An offer of zero units cancels the entry,
// because no units will arrive. If the reservation is no longer waiting, the units stay available.
func (s *State) fulfil(no uint32, seq uint64, units allocator.Quantity) {
	h, ok := s.records.ByID(seq)
	if !ok {
		return
	}
	if _, r := s.records.At(h); r.Status != allocator.StatusWaiting || r.First.Bucket != no {
		return
	}
	s.offered = append(s.offered, h)
	if units == 0 {
		s.stopWaiting(h, allocator.StatusCanceled)
		return
	}
	late := s.handOut(no, units)
	s.stock.move(no, accountAvailable, accountReserved, units)
	s.stock.wait(no, -1)
	p := s.records.Edit(h.Slot)
	r := &p.Records[h.At]
	if s.facts != 0 {
		s.noteBackordered(&p.Moves, uint8(h.At), 0, late)
		s.claim(allocator.MessageHeldAhead, no, seq, late)
	}
	r.Status = allocator.StatusReserved
	s.records.Expire(h, s.clock.now+s.offerTTL(p, r))
}

// offerTTL returns how long an offer lasts. A buyer who has waited needs time to come back, so the SKU's TTL limits do
// not apply. They do apply to an immediate offer, which would otherwise be a way around them for units in stock.
func (s *data) offerTTL(p *records.Page, r *records.Record) allocator.Millis {
	ttl := allocator.Millis(r.TTL)
	if s.usesRules6() && s.clock.now-p.Created(r) <= immediateOffer {
		return min(ttl, maxTTL(&s.stock.at(r.First.Bucket).policy))
	}
	return ttl
}

// emitReadyAndOfferEvents emits the pending events of pre-orders that were filled, and of waitlist entries that got
// an offer or were canceled. It overwrites s.result.
func (s *State) tellServed() {
	s.tellReady()
	for _, h := range s.offered {
		kind := allocator.EventOffered
		if _, r := s.records.At(h); r.Status != allocator.StatusReserved {
			kind = allocator.EventUnlisted
		}
		s.tellOf(kind, h)
	}
	s.offered = s.offered[:0]
}

// offerableUnits returns the number of units that the waitlist can get, which is all available units. Before format
// 5, it is only those that are in stock.
func (s *data) offers(no uint32) allocator.Quantity {
	b := s.stock.at(no)
	if s.facts == 0 {
		return b.there()
	}
	return b.accounts[accountAvailable]
}

// serveWaitlist offers the available units of a SKU to its waitlist in the order of arrival, if the SKU is on sale.
// It stops at an entry that is blocked by an earlier request in the wait queue.
//
// If units arrive while the SKU is sold out and are too few for the first entry, they are set aside for at most
// MaxSetAsideTime. After that, they go to later entries.
func (s *State) serve(no uint32) {
	b := s.stock.at(no)
	if !b.listed || !s.waits.open(&b.policy, s.clock.now) || s.paused(b) {
		return
	}
	at, _ := s.waits.find(no)
	l := &s.waits.lists[at]
	var passed []wish
	next := 0
	least := uint32(1<<32 - 1)
	inLine := false
	for ; next < len(l.tickets); next++ {
		if offerable := s.offers(no); offerable <= 0 || !l.gathers && offerable < allocator.Quantity(l.least) {
			break
		}
		t := l.tickets[next]
		inLine = s.clock.now < t.behind
		if inLine {
			break
		}
		units := allocator.Quantity(t.units)
		if units <= s.offers(no) && s.offer(no, t.ticket, units) {
			l.until = 0
			continue
		}
		if units > s.offers(no) && units <= MaxGathered && l.gathers {
			s.gather(no, l)
		}
		passed = append(passed, t)
		least = min(least, t.units)
	}
	if next == len(l.tickets) { // Otherwise, a later entry may request fewer units.
		l.least = least
	}
	l.gathers = s.facts != 0 && s.offers(no) == 0 || l.gathers && inLine
	if s.stock.at(no).kept == 0 {
		l.until = 0
	}
	if len(passed) < next {
		s.stock.edit(no).listed = s.waits.keep(at, passed, l.tickets[next:])
	}
}

// setAsideForFirstEntry sets all available units of a SKU aside for the first entry of its waitlist, unless the
// deadline for that has passed.
func (s *State) gather(no uint32, l *waitlist) {
	l.until = cmp.Or(l.until, min(s.clock.now+MaxGather, allocator.MaxMoment))
	l.gathers = s.waits.before(s.clock.now, l.until)
	if l.gathers {
		b := s.stock.edit(no)
		s.waits.before(s.clock.now, b.policy.SaleEnds)
		b.kept = uint32(b.accounts[accountAvailable])
		s.stock.setAside(no, allocator.Quantity(b.kept))
	}
}

// releaseSetAsideUnits makes the units that were set aside for the waitlist available again. serveWaitlist then
// decides anew where they go.
func (s *State) letGo(no uint32) {
	if kept := s.stock.at(no).kept; kept > 0 {
		s.stock.setAside(no, -allocator.Quantity(kept))
		s.stock.edit(no).kept = 0
	}
}

// unblockWaitlistEntry applies an allocator.Turn, which reports that no earlier request is left in the wait queue.
// The entry can then receive an offer.
func (s *State) turn(id allocator.ReservationID) {
	h, ok := s.records.ByID(id.Seq)
	if !ok || id.Shard != s.cfg.Shard {
		return
	}
	_, r := s.records.At(h)
	if r.Status != allocator.StatusWaiting {
		return
	}
	no := r.First.Bucket
	if i := s.waits.place(no, id.Seq, id.Shard); i >= 0 {
		at, _ := s.waits.find(no)
		l := &s.waits.lists[at]
		l.tickets = slices.Clone(l.tickets)
		l.tickets[i].behind = 0
		s.stock.edit(no) // Touch the bucket, so that it is reconciled.
	}
}

// sendWaitlistOffer sends units to the home shard of a waitlist entry, or applies the offer directly if this shard
// is the home. An offer of zero units cancels the entry. It returns false if the outbox is full.
func (s *State) offer(no uint32, t ticket, units allocator.Quantity) bool {
	if t.home == s.cfg.Shard {
		s.fulfil(no, t.seq, units)
		return true
	}
	box, kind := &s.outboxes[t.home], allocator.MessageOffer
	if box.full() {
		return false
	}
	if s.stock.at(no).backordered(units) > 0 {
		// All units of the offer count as backordered. The reservation's backorder ticket then gets those that are in stock.
		kind = allocator.MessageOfferAhead
		s.promise(no, units)
	}
	if units > 0 {
		s.stock.send(no, t.home, units)
	}
	box.push(outboxEntry{kind: kind, bucket: no, quantity: units, ticket: t.seq})
	return true
}

// serveDueWaitlists serves all waitlists when a scheduled time has come, such as the start of a sale or the
// deadline for units that were set aside.
func (s *State) serveDue() error {
	if s.waits.due == 0 || s.clock.now < s.waits.due {
		return nil
	}
	s.waits.due = 0
	for _, l := range slices.Clone(s.waits.lists) { // Serving a waitlist can remove it.
		s.settle(l.bucket)
		for _, t := range l.tickets {
			s.waits.before(s.clock.now, t.behind)
		}
	}
	s.tellServed()
	return s.stock.checkTouched()
}

// closeWaitlist cancels all entries on the waitlist of a SKU that is being deleted.
func (s *State) closeList(no uint32) {
	at, ok := s.waits.find(no)
	if !ok {
		return
	}
	all := s.waits.lists[at].tickets
	s.stock.edit(no).listed = s.waits.keep(at, nil, nil)
	for _, t := range all {
		s.offer(no, t.ticket, 0)
	}
}

// onWaitlistMessage adds or removes a waitlist entry at the anchor, as another shard requests. It cancels a new
// entry for a deleted SKU.
func (s *State) hearWaits(no uint32, from allocator.ShardID, m *allocator.Message) {
	s.startReceipts()
	// Touch the bucket, so that it is reconciled. There may be enough units for the new entry.
	b := s.stock.edit(no)
	t := ticket{seq: m.Ticket, units: uint32(m.Quantity), home: from}
	switch {
	case !b.policy.Deleted:
		b.listed = s.waits.put(no, wish{ticket: t})
	case m.Quantity != 0:
		s.offer(no, t, 0)
	}
}

// WaitlistPosition returns the position of a reservation on the waitlist of a SKU that this shard anchors, starting
// at 1. It returns 0 if the reservation is not on the list.
func (s *data) Place(sku allocator.SKU, id allocator.ReservationID) int {
	no, ok := s.stock.find(sku)
	if !ok {
		return 0
	}
	return 1 + s.waits.place(no, id.Seq, id.Shard)
}
