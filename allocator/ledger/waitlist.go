package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
	"stockade/allocator/internal/records"
)

// Who comes too late can wait. A Wait makes a reservation that holds nothing yet, at the buyer's home: there it has its key and counts
// for the buyer's limit. Its place on the waiting list is at the SKU's anchor. Whatever a newcomer could have goes to the list in the
// same step in which it came, so that nobody can take it before: see serve. While there is a list the SKU counts as short at all shards:
// what comes free elsewhere goes to the anchor too.

const (
	// MaxWaiting bounds the waiting list of a SKU. Each shard that decides reservations has an equal part of it. The one that
	// did so alone before a split keeps all its places, which may be taken for weeks.
	MaxWaiting = 10_000
	// MaxWait is how long somebody stays on it.
	MaxWait = allocator.MaxTTL
	// MaxGather is how long units that are too few for the first on a list wait for more.
	MaxGather = allocator.Millis(3600 * 1000)
	// MaxGathered is the largest wish for which they do. Else one buyer could keep a whole delivery from being sold.
	MaxGathered = 20
	// immediateOffer is the time after joining a waitlist in which an offer counts as immediate. It covers the transfers
	// that an entry in another shard than the anchor needs.
	immediateOffer = allocator.Millis(10_000)
)

// waitlists are those of the SKUs that are anchored here.
type waitlists struct {
	lists []waitlist       // by bucket
	due   allocator.Millis // when time alone changes who is served; 0: never
}

type waitlist struct {
	bucket  uint32
	least   uint32 // nobody on it wants fewer units
	tickets []wish
	gathers bool             // nothing is for sale, so what comes is kept for the first
	until   allocator.Millis // when what is kept goes to others; 0: nothing is
}

// wish is a ticket on a waiting list.
type wish struct {
	ticket
	behind allocator.Millis // until then others are in line who came before it; see Turn
}

// ticket is the place of a reservation in a queue. Tickets never change, so that a view can share them.
type ticket struct {
	seq   uint64 // of the reservation
	units uint32
	home  allocator.ShardID
}

// find returns the place of a SKU's list, or where it would be.
func (w *waitlists) find(no uint32) (at int, ok bool) {
	return slices.BinarySearchFunc(w.lists, no, func(l waitlist, no uint32) int { return cmp.Compare(l.bucket, no) })
}

// put adds a ticket to the list of a SKU. One without units takes the reservation off. It reports whether there is a list then.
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
	l.tickets, l.least = append(l.tickets, t), min(l.least, t.units)
	return true
}

// place is where a reservation stands on the list of a SKU, from 0 on; -1: nowhere.
func (w *waitlists) place(no uint32, seq uint64, home allocator.ShardID) int {
	at, ok := w.find(no)
	if !ok {
		return -1
	}
	return slices.IndexFunc(w.lists[at].tickets, func(t wish) bool { return t.seq == seq && t.home == home })
}

// keep leaves two parts of a list. It reports whether there is somebody on it.
func (w *waitlists) keep(at int, first, rest []wish) bool {
	l := &w.lists[at]
	if l.tickets = rest; len(first) > 0 {
		l.tickets = slices.Concat(first, rest)
	}
	if len(l.tickets) > 0 {
		return true
	}
	w.lists = slices.Delete(w.lists, at, at+1)
	return false
}

// open reports whether a sale is open. It notes when one begins for which somebody waits.
func (w *waitlists) open(p *allocator.Policy, now allocator.Millis) bool {
	w.before(now, p.SaleStarts)
	return !p.Paused && !p.Deleted && now >= p.SaleStarts && !p.Ended(now)
}

// before reports whether a time is still to come, and has the lists served again then.
func (w *waitlists) before(now, at allocator.Millis) bool {
	if now < at && (w.due == 0 || at < w.due) {
		w.due = at
	}
	return now < at
}

// wait puts a buyer on the waiting list of a SKU. code is what speaks against a reservation.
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
	r.Status, r.Flags = allocator.StatusWaiting, r.Flags|records.FlagWaited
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

// roomToWait reports whether somebody else can wait for a SKU.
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

// tellAnchor has a reservation stand on the list for some units, or with 0 no longer. Who can't be taken off it because the
// outbox is full will be offered units, and they come back.
func (s *State) tellAnchor(no uint32, seq uint64, units allocator.Quantity, behind allocator.Millis) {
	b := s.stock.at(no)
	if b.anchor {
		s.waits.before(s.clock.now, behind)
		s.stock.edit(no).listed = s.waits.put(no, wish{ticket{seq: seq, units: uint32(units), home: s.cfg.Shard}, behind})
		return
	}
	if box := s.toAnchor(b); !box.full() {
		box.push(outboxEntry{kind: allocator.MessageWaits, bucket: no, quantity: units, ticket: seq})
	}
}

// stopWaiting ends a reservation that nothing has come for. It can't be confirmed later as one that expired can.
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

// fulfil gives units that have come to the reservation that waits for them; with 0 there will be none. If it does not wait
// any more they are for sale.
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

// tellServed adds the events of reservations that have waited and got an answer, or their units. That uses s.answer.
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

// offers is how many units who waits may get: all that a newcomer could have. Before BeginFacts only those that are there.
func (s *data) offers(no uint32) allocator.Quantity {
	b := s.stock.at(no)
	if s.facts == 0 {
		return b.there()
	}
	return b.accounts[accountAvailable]
}

// serve gives what is for sale of a SKU to its list, as long as the sale is open. Who came first goes first, also if that is somebody in
// line. What comes while the SKU is sold out and is too little for the first is kept, for MaxGather at most, and then goes to those behind.
func (s *State) serve(no uint32) {
	b := s.stock.at(no)
	if !b.listed || !s.waits.open(&b.policy, s.clock.now) || s.paused(b) {
		return
	}
	at, _ := s.waits.find(no)
	l := &s.waits.lists[at]
	var passed []wish
	next, least, inLine := 0, uint32(1<<32-1), false
	for ; next < len(l.tickets) && s.offers(no) > 0 && (l.gathers || s.offers(no) >= allocator.Quantity(l.least)); next++ {
		t := l.tickets[next]
		if inLine = s.clock.now < t.behind; inLine {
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
		passed, least = append(passed, t), min(least, t.units)
	}
	if next == len(l.tickets) { // else somebody behind may want fewer
		l.least = least
	}
	if l.gathers = s.facts != 0 && s.offers(no) == 0 || l.gathers && inLine; s.stock.at(no).kept == 0 {
		l.until = 0
	}
	if len(passed) < next {
		s.stock.edit(no).listed = s.waits.keep(at, passed, l.tickets[next:])
	}
}

// gather keeps all that is for sale of a SKU for the first on its list, unless the time for that is over.
func (s *State) gather(no uint32, l *waitlist) {
	l.until = cmp.Or(l.until, min(s.clock.now+MaxGather, allocator.MaxMoment))
	if l.gathers = s.waits.before(s.clock.now, l.until); l.gathers {
		b := s.stock.edit(no)
		s.waits.before(s.clock.now, b.policy.SaleEnds)
		b.kept = uint32(b.accounts[accountAvailable])
		s.stock.setAside(no, allocator.Quantity(b.kept))
	}
}

// letGo has what was kept for sale again, until serve has looked at it.
func (s *State) letGo(no uint32) {
	if kept := s.stock.at(no).kept; kept > 0 {
		s.stock.setAside(no, -allocator.Quantity(kept))
		s.stock.edit(no).kept = 0
	}
}

// turn is a Turn.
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
		s.stock.edit(no) // settles it
	}
}

// offer sends units for a ticket to the shard of its reservation, or with 0 the word that there will be none. False: that can't
// be sent now.
func (s *State) offer(no uint32, t ticket, units allocator.Quantity) bool {
	if t.home == s.cfg.Shard {
		s.fulfil(no, t.seq, units)
		return true
	}
	box, kind := &s.outboxes[t.home], allocator.MessageOffer
	if box.full() {
		return false
	}
	if s.stock.at(no).backordered(units) > 0 { // all count as not there: those that are follow with the reservation's ticket
		kind = allocator.MessageOfferAhead
		s.promise(no, units)
	}
	if units > 0 {
		s.stock.send(no, t.home, units)
	}
	box.push(outboxEntry{kind: kind, bucket: no, quantity: units, ticket: t.seq})
	return true
}

// serveDue serves the lists when a sale begins, or something else for which they have waited.
func (s *State) serveDue() error {
	if s.waits.due == 0 || s.clock.now < s.waits.due {
		return nil
	}
	s.waits.due = 0
	for _, l := range slices.Clone(s.waits.lists) { // serving one may remove it
		s.settle(l.bucket)
		for _, t := range l.tickets {
			s.waits.before(s.clock.now, t.behind)
		}
	}
	s.tellServed()
	return s.stock.checkTouched()
}

// closeList tells everybody who waits for a SKU that there will be none.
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

// hearWaits takes a message of tellAnchor at the anchor.
func (s *State) hearWaits(no uint32, from allocator.ShardID, m *allocator.Message) {
	s.startReceipts()
	b := s.stock.edit(no) // settles it: there may be enough for who comes now
	t := ticket{seq: m.Ticket, units: uint32(m.Quantity), home: from}
	switch {
	case !b.policy.Deleted:
		b.listed = s.waits.put(no, wish{ticket: t})
	case m.Quantity != 0:
		s.offer(no, t, 0)
	}
}

// Place is where a reservation stands on the waiting list of a SKU that is anchored here, from 1 on; 0: nowhere.
func (s *data) Place(sku allocator.SKU, id allocator.ReservationID) int {
	no, ok := s.stock.find(sku)
	if !ok {
		return 0
	}
	return 1 + s.waits.place(no, id.Seq, id.Shard)
}
