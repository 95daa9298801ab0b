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
	MaxWaitlistEntries = 10_000
	// MaxWaitlistTime is how long an entry stays on a waitlist without an offer.
	MaxWaitlistTime = allocator.MaxTTL
	// MaxSetAsideTime is how long units are set aside for the first waitlist entry while they are too few to serve
	// it.
	MaxSetAsideTime = allocator.Millis(3600 * 1000)
	// MaxEntryQuantityForSetAside is the largest waitlist entry for which units are set aside. Without the limit, one
	// buyer could block the sale of a whole restock.
	MaxEntryQuantityForSetAside = 20
	// immediateOfferWindow is the time after joining a waitlist in which an offer counts as immediate. It covers
	// the transfers that an entry in another shard than the anchor needs.
	immediateOfferWindow = allocator.Millis(10_000)
)

// waitlists contains the waitlists of the SKUs that this shard anchors.
type waitlists struct {
	lists            container.SortedList[waitlist]
	copyOnWriteEpoch uint64
	nextDueAt        allocator.Millis // When the lists must be served again, or zero if nothing is scheduled.
}

// waitlist is the waitlist of one SKU.
type waitlist struct {
	bucket           uint32
	minEntryUnits    uint32           // No entry requests fewer units than this.
	maxBlockedUntil  allocator.Millis // No entry is blocked for longer. It is not part of a snapshot.
	entries          []waitlistEntry
	shouldSetAside   bool             // The SKU is sold out, so incoming units are set aside for the first entry.
	setAsideDeadline allocator.Millis // When the set-aside units go to later entries, or zero.
}

// waitlistEntry is the ticket of one reservation on a waitlist.
type waitlistEntry struct {
	ticket
	// blockedUntil is the time until which earlier requests in the leader's wait queue have priority over this entry.
	// See unblockWaitlistEntry.
	blockedUntil allocator.Millis
}

// ticket is the position of a reservation in a waitlist or a backorder queue. Tickets never change, so a view can
// share them.
type ticket struct {
	seq       uint64 // The reservation's sequence number in its home shard.
	units     uint32
	homeShard allocator.ShardID
}

// Compare orders waitlists by bucket.
func (l waitlist) Compare(other waitlist) int { return cmp.Compare(l.bucket, other.bucket) }

// find returns a bucket's waitlist for reading, or nil if there is none.
func (w *waitlists) find(bucketNo uint32) *waitlist { return w.lists.Find(waitlist{bucket: bucketNo}) }

// edit returns a bucket's waitlist for writing, and creates it if needed. A view may share the existing entries.
func (w *waitlists) edit(bucketNo uint32) *waitlist {
	return w.lists.Edit(waitlist{bucket: bucketNo, minEntryUnits: 1<<32 - 1}, w.copyOnWriteEpoch)
}

// addOrRemove appends an entry to a bucket's waitlist. An entry with zero units removes its reservation from the
// waitlist instead. It reports whether the bucket has a waitlist afterwards.
func (w *waitlists) addOrRemove(bucketNo uint32, entry waitlistEntry) bool {
	if entry.units == 0 {
		l := w.find(bucketNo)
		if i := w.position(bucketNo, entry.seq, entry.homeShard); i >= 0 {
			return w.replaceEntries(bucketNo, l.entries[:i], l.entries[i+1:])
		}
		return l != nil
	}
	l := w.edit(bucketNo)
	l.entries = append(l.entries, entry)
	l.minEntryUnits = min(l.minEntryUnits, entry.units)
	l.maxBlockedUntil = max(l.maxBlockedUntil, entry.blockedUntil)
	return true
}

// position returns the zero-based position of a reservation on a bucket's waitlist, or -1 if it is not on the list.
func (w *waitlists) position(bucketNo uint32, seq uint64, home allocator.ShardID) int {
	l := w.find(bucketNo)
	if l == nil {
		return -1
	}
	return slices.IndexFunc(l.entries, func(t waitlistEntry) bool {
		return t.seq == seq && t.homeShard == home
	})
}

// replaceEntries replaces the entries of a bucket's waitlist with first followed by rest, and deletes the
// waitlist if it is empty. It reports whether any entries remain.
func (w *waitlists) replaceEntries(bucketNo uint32, first, rest []waitlistEntry) bool {
	l := w.edit(bucketNo)
	l.entries = rest
	if len(first) > 0 {
		l.entries = slices.Concat(first, rest)
	}
	if len(l.entries) > 0 {
		return true
	}
	w.lists.Delete(*l, w.copyOnWriteEpoch)
	return false
}

// isSaleOpenOrSchedule reports whether a SKU is on sale. If its sale starts in the future, it schedules the
// waitlists to be served at that time.
func (w *waitlists) isSaleOpenOrSchedule(p *allocator.Policy, now allocator.Millis) bool {
	w.scheduleIfFuture(now, p.SaleStarts)
	return !p.Paused && !p.Deleted && now >= p.SaleStarts && !p.HasSaleEnded(now)
}

// scheduleIfFuture reports whether at is later than now. If so, it schedules the waitlists to be served at that
// time.
func (w *waitlists) scheduleIfFuture(now, at allocator.Millis) bool {
	if now < at && (w.nextDueAt == 0 || at < w.nextDueAt) {
		w.nextDueAt = at
	}
	return now < at
}

// joinWaitlist puts a buyer on the waitlist of a SKU. code is the result of validating the command as a
// reservation. Any rejection other than insufficient stock applies here too.
func (s *State) joinWaitlist(
	cmd *allocator.Reserve, offerTTL allocator.Millis, probe *container.Probe, code allocator.Code,
) error {
	line := &s.linePlanBuf[0]
	code = s.validateWaitlistEntry(line, code)
	if code != allocator.CodeOK {
		s.rejectReserve(code, cmd, line)
		s.addShortagesIfTransferMayHelp(code, s.linePlanBuf[:1], nil)
		return nil
	}
	if err := s.checkSequenceNotExhausted(); err != nil {
		return err
	}
	s.ensureReceiptsEnabled()
	h, page, r := s.addReservationRecord(cmd, probe, offerTTL, s.linePlanBuf[:1])
	r.Status = allocator.StatusWaiting
	r.Flags |= records.FlagWaitlisted
	r.FirstLine = s.buildRecordLineAndChargeBuyer(line, &cmd.Buyer)
	s.records.OpenReservation(h, page, s.clock.now+MaxWaitlistTime)
	s.stock.adjustWaitlistCount(line.bucket, 1)
	s.updateWaitlistAtAnchor(line.bucket, page.Seq(h.RecordIndex), line.Quantity, cmd.EligibleAt)
	s.settleAvailableUnits(line.bucket)
	s.setReservationResult(h)
	if s.result.Reservation.Status == allocator.StatusWaiting {
		s.commandEventKind = allocator.EventWaitlisted
	}
	return nil
}

// validateWaitlistEntry returns the outcome of joining a waitlist, given the outcome that reserving the line would have.
func (s *persistentState) validateWaitlistEntry(line *linePlan, reserveCode allocator.Code) allocator.Code {
	switch {
	case line.hasBucket && s.stock.at(line.bucket).policy.Untracked:
		return allocator.CodeSKUUntracked
	case reserveCode == allocator.CodeOK, reserveCode == allocator.CodeInsufficientStock:
		return s.checkWaitlistCapacity(line.bucket)
	}
	return reserveCode
}

// checkWaitlistCapacity returns allocator.CodeOK if this shard can add an entry to a SKU's waitlist, and otherwise
// the code of the rejection.
func (s *persistentState) checkWaitlistCapacity(bucketNo uint32) allocator.Code {
	b := s.stock.at(bucketNo)
	shares := s.cfg.initialActiveShards() - s.shardsLeftInactiveBySplit()
	if int(b.numHomeWaitlistEntries) >= max(1, MaxWaitlistEntries/shares) {
		return allocator.CodeWaitlistFull
	}
	if !b.isAnchor && s.outboxToAnchor(b).isFull() {
		return allocator.CodeOutboxFull
	}
	return allocator.CodeOK
}

// updateWaitlistAtAnchor adds a reservation to the waitlist at the SKU's anchor, or removes it if units is zero. If
// the outbox is full, the removal is not sent. The anchor then offers units to the ended entry, and this shard
// sends them back.
func (s *State) updateWaitlistAtAnchor(
	bucketNo uint32, seq uint64, units allocator.Quantity, blockedUntil allocator.Millis,
) {
	b := s.stock.at(bucketNo)
	if b.isAnchor {
		s.waitlists.scheduleIfFuture(s.clock.now, blockedUntil)
		entry := waitlistEntry{ticket{seq: seq, units: uint32(units), homeShard: s.cfg.Shard}, blockedUntil}
		s.stock.edit(bucketNo).hasWaitlist = s.waitlists.addOrRemove(bucketNo, entry)
		return
	}
	if box := s.outboxToAnchor(b); !box.isFull() {
		box.push(outboxEntry{kind: allocator.MessageWaitlistJoinedOrLeft, bucket: bucketNo, quantity: units, ticketOrTime: seq})
	}
}

// leaveWaitlist ends a waiting reservation and removes it from the waitlist at the SKU's anchor.
func (s *State) leaveWaitlist(h records.Handle, status allocator.Status) {
	s.endWaitlistEntryWithoutOffer(h, status)
	p, r := s.records.At(h)
	s.updateWaitlistAtAnchor(r.FirstLine.Bucket, p.Seq(h.RecordIndex), 0, 0)
}

// endWaitlistEntryWithoutOffer ends a waiting reservation that has received no offer. Unlike other expired
// reservations, it cannot be confirmed later. It does not change the waitlist, which the caller may be iterating over.
func (s *State) endWaitlistEntryWithoutOffer(h records.Handle, status allocator.Status) {
	r := &s.records.Edit(h.Slot).Records[h.RecordIndex]
	r.Flags |= records.FlagLateConfirmRejected
	s.buyerCounters.detachLine(&r.FirstLine)
	s.stock.adjustWaitlistCount(r.FirstLine.Bucket, -1)
	s.records.EndReservation(h, status, s.clock.now)
}

// applyWaitlistOffer reserves offered units for a waiting reservation. An offer of zero units cancels the entry,
// because no units will arrive. So does an offer that would exceed the buyer's limit. If the reservation does not take
// the units, they stay available.
func (s *State) applyWaitlistOffer(bucketNo uint32, seq uint64, units allocator.Quantity) {
	h, ok := s.records.FindBySeq(seq)
	if !ok {
		return
	}
	if _, r := s.records.At(h); r.Status != allocator.StatusWaiting || r.FirstLine.Bucket != bucketNo {
		return
	}
	s.waitlistEntriesAwaitingEvent = append(s.waitlistEntriesAwaitingEvent, h)
	switch {
	case s.usesRules7() && (units == 0 || !s.chargeBuyerForOffer(h)):
		s.endWaitlistEntryWithoutOffer(h, allocator.StatusCanceled) // The anchor drops a ticket when it makes an offer.
		return
	case units == 0:
		s.leaveWaitlist(h, allocator.StatusCanceled)
		return
	}
	backordered := s.takeUnits(bucketNo, accountReserved, units)
	s.stock.adjustWaitlistCount(bucketNo, -1)
	p := s.records.Edit(h.Slot)
	r := &p.Records[h.RecordIndex]
	if s.format5Since != 0 {
		s.storeBackordered(p, h.RecordIndex, func(int) allocator.Quantity { return backordered })
		s.requestBackorderTicket(allocator.MessageBackorderReserved, bucketNo, seq, backordered)
	}
	r.Status = allocator.StatusReserved
	if s.usesRules10() {
		s.records.SetWaitForOffer(p, r, uint32(min(s.clock.now-p.Created(r), MaxWaitlistTime)))
	}
	s.records.SetExpiry(h, s.clock.now+s.offerTTL(p, r))
}

// chargeBuyerForOffer makes the units of a waitlist entry count for its buyer. It returns false instead if they exceed
// the current limit, or if a split has moved the buyer to another shard, so that this shard cannot check the limit.
//
// An entry normally counts from the time at which the buyer joins. That is not the case if it predates a reset, or if
// the limit backfill has not reached it.
func (s *State) chargeBuyerForOffer(h records.Handle) bool {
	p := s.records.Edit(h.Slot)
	r := &p.Records[h.RecordIndex]
	l, buyer := &r.FirstLine, p.BuyerOf(r)
	isCounted := s.buyerCounters.isInCurrentCounter(&buyer, l.Bucket, l)
	uncounted := [1]linePlan{{hasBucket: true, bucket: l.Bucket}}
	if !isCounted {
		uncounted[0].Quantity = allocator.Quantity(l.Units)
	}
	s.countRequestedUnitsInLimitGroups(&buyer, uncounted[:])
	if s.exceedsBuyerLimit(&uncounted[0], &buyer, s.stock.at(l.Bucket)) {
		return false
	}
	if !isCounted {
		counterRef := s.chargeBuyer(&buyer, l.Bucket, p.Seq(h.RecordIndex), allocator.Quantity(l.Units))
		s.buyerCounters.detachLine(l)
		l.BuyerCounterPlusOne = counterRef
	}
	return true
}

// offerTTL returns how long an offer lasts. A buyer who has waited needs time to come back, so the SKU's TTL limits do
// not apply. They do apply to an immediate offer, which would otherwise be a way around them for units in stock.
func (s *persistentState) offerTTL(p *records.Page, r *records.Record) allocator.Millis {
	ttl := allocator.Millis(r.TTL)
	if s.usesRules6() && s.clock.now-p.Created(r) <= immediateOfferWindow {
		return min(ttl, maxInitialTTL(&s.stock.at(r.FirstLine.Bucket).policy))
	}
	return ttl
}

// emitPreorderAndWaitlistEvents emits the pending events of pre-orders that were filled, and of waitlist entries that
// got an offer or were canceled. It overwrites s.result.
func (s *State) emitPreorderAndWaitlistEvents() {
	s.emitPreorderReadyEvents()
	for _, h := range s.waitlistEntriesAwaitingEvent {
		kind := allocator.EventWaitlistOffered
		if _, r := s.records.At(h); r.Status != allocator.StatusReserved {
			kind = allocator.EventLeftWaitlist
		}
		s.emitReservationEvent(kind, h)
	}
	s.waitlistEntriesAwaitingEvent = s.waitlistEntriesAwaitingEvent[:0]
}

// offerableUnits returns the number of units that the waitlist can get, which is all available units. Before format
// 5, it is only those that are in stock.
func (s *persistentState) offerableUnits(bucketNo uint32) allocator.Quantity {
	b := s.stock.at(bucketNo)
	if s.format5Since == 0 {
		return b.availableInStock()
	}
	return b.accounts[accountAvailable]
}

// serveWaitlist offers the available units of a SKU to its waitlist in the order of arrival, if the SKU is on sale.
// It stops at an entry that is blocked by an earlier request in the wait queue.
//
// If units arrive while the SKU is sold out and are too few for the first entry, they are set aside for at most
// MaxSetAsideTime. After that, they go to later entries.
func (s *State) serveWaitlist(bucketNo uint32) {
	b := s.stock.at(bucketNo)
	if !b.hasWaitlist || !s.waitlists.isSaleOpenOrSchedule(&b.policy, s.clock.now) || s.isPaused(b) {
		return
	}
	list := s.waitlists.edit(bucketNo)
	var skipped []waitlistEntry
	next := 0
	minUnits := uint32(1<<32 - 1)
	blocked := false
	for ; next < len(list.entries); next++ {
		offerable := s.offerableUnits(bucketNo)
		if offerable <= 0 || !list.shouldSetAside && offerable < allocator.Quantity(list.minEntryUnits) {
			break
		}
		entry := list.entries[next]
		blocked = s.clock.now < entry.blockedUntil
		if blocked {
			break
		}
		units := allocator.Quantity(entry.units)
		if units <= s.offerableUnits(bucketNo) && s.sendWaitlistOffer(bucketNo, entry.ticket, units) {
			list.setAsideDeadline = 0
			continue
		}
		if units > s.offerableUnits(bucketNo) && units <= MaxEntryQuantityForSetAside && list.shouldSetAside {
			s.setAsideForFirstEntry(bucketNo, list)
		}
		skipped = append(skipped, entry)
		minUnits = min(minUnits, entry.units)
	}
	if next == len(list.entries) { // Otherwise, a later entry may request fewer units.
		list.minEntryUnits = minUnits
	}
	list.shouldSetAside = s.format5Since != 0 && s.offerableUnits(bucketNo) == 0 || list.shouldSetAside && blocked
	if s.stock.at(bucketNo).setAsideUnits == 0 {
		list.setAsideDeadline = 0
	}
	if len(skipped) < next {
		s.stock.edit(bucketNo).hasWaitlist = s.waitlists.replaceEntries(bucketNo, skipped, list.entries[next:])
	}
}

// setAsideForFirstEntry sets all available units of a SKU aside for the first entry of its waitlist, unless the
// deadline for that has passed.
func (s *State) setAsideForFirstEntry(bucketNo uint32, list *waitlist) {
	list.setAsideDeadline = cmp.Or(list.setAsideDeadline, min(s.clock.now+MaxSetAsideTime, allocator.MaxLogTime))
	list.shouldSetAside = s.waitlists.scheduleIfFuture(s.clock.now, list.setAsideDeadline)
	if list.shouldSetAside {
		b := s.stock.edit(bucketNo)
		s.waitlists.scheduleIfFuture(s.clock.now, b.policy.SaleEnds)
		b.setAsideUnits = uint32(b.accounts[accountAvailable])
		s.stock.setAsideForWaitlist(bucketNo, allocator.Quantity(b.setAsideUnits))
	}
}

// releaseSetAsideUnits makes the units that were set aside for the waitlist available again. serveWaitlist then
// decides again where they go.
func (s *State) releaseSetAsideUnits(bucketNo uint32) {
	if units := s.stock.at(bucketNo).setAsideUnits; units > 0 {
		s.stock.setAsideForWaitlist(bucketNo, -allocator.Quantity(units))
		s.stock.edit(bucketNo).setAsideUnits = 0
	}
}

// unblockWaitlistEntry applies an allocator.ActivateWaitlistEntry, which reports that no earlier request is left in
// the wait queue. The entry can then receive an offer.
func (s *State) unblockWaitlistEntry(id allocator.ReservationID) {
	h, ok := s.records.FindBySeq(id.Seq)
	if !ok || id.Shard != s.cfg.Shard {
		return
	}
	_, r := s.records.At(h)
	if r.Status != allocator.StatusWaiting {
		return
	}
	bucketNo := r.FirstLine.Bucket
	if i := s.waitlists.position(bucketNo, id.Seq, id.Shard); i >= 0 {
		l := s.waitlists.edit(bucketNo)
		l.entries = slices.Clone(l.entries)
		l.entries[i].blockedUntil = 0
		s.stock.edit(bucketNo) // Touch the bucket, so that settleAvailableUnits runs for it.
	}
}

// sendWaitlistOffer sends units to the home shard of a waitlist entry, or applies the offer directly if this shard
// is the home. An offer of zero units cancels the entry. It returns false if the outbox is full.
func (s *State) sendWaitlistOffer(bucketNo uint32, t ticket, units allocator.Quantity) bool {
	if t.homeShard == s.cfg.Shard {
		s.applyWaitlistOffer(bucketNo, t.seq, units)
		return true
	}
	box, kind := &s.outboxes[t.homeShard], allocator.MessageWaitlistOffer
	if box.isFull() {
		return false
	}
	if s.stock.at(bucketNo).backorderedIfTaking(units) > 0 {
		// All units of the offer count as backordered. The reservation's backorder ticket then gets those that are
		// in stock.
		kind = allocator.MessageWaitlistBackorderOffer
		s.adjustIssuedBackorders(bucketNo, units)
	}
	if units > 0 {
		s.stock.sendToPeer(bucketNo, t.homeShard, units)
	}
	box.push(outboxEntry{kind: kind, bucket: bucketNo, quantity: units, ticketOrTime: t.seq})
	return true
}

// serveDueWaitlists serves all waitlists when a scheduled time has come, such as the start of a sale or the
// deadline for units that were set aside.
func (s *State) serveDueWaitlists() error {
	if s.waitlists.nextDueAt == 0 || s.clock.now < s.waitlists.nextDueAt {
		return nil
	}
	s.waitlists.nextDueAt = 0
	for _, bucketNo := range s.unsettledBucketsWithWaitlist() {
		l := *s.waitlists.find(bucketNo) // Serving a waitlist can remove it.
		s.settleAvailableUnits(bucketNo)
		if l.maxBlockedUntil <= s.clock.now {
			continue
		}
		for _, t := range l.entries {
			s.waitlists.scheduleIfFuture(s.clock.now, t.blockedUntil)
		}
	}
	s.emitPreorderAndWaitlistEvents()
	return s.checkAndClearTouched()
}

// cancelAllWaitlistEntries cancels all entries on the waitlist of a SKU that is being deleted.
func (s *State) cancelAllWaitlistEntries(bucketNo uint32) {
	l := s.waitlists.find(bucketNo)
	if l == nil {
		return
	}
	all := l.entries
	s.stock.edit(bucketNo).hasWaitlist = s.waitlists.replaceEntries(bucketNo, nil, nil)
	for _, t := range all {
		s.sendWaitlistOffer(bucketNo, t.ticket, 0)
	}
}

// onWaitlistMessage adds or removes a waitlist entry at the anchor, as another shard requests. It cancels a new
// entry for a deleted SKU.
func (s *State) onWaitlistMessage(bucketNo uint32, from allocator.ShardID, m *allocator.Message) {
	s.ensureReceiptsEnabled()
	// Touch the bucket, so that settleAvailableUnits runs for it. There may be enough units for the new entry.
	b := s.stock.edit(bucketNo)
	t := ticket{seq: m.ReservationSeqOrTime, units: uint32(m.Quantity), homeShard: from}
	switch {
	case !b.policy.Deleted:
		b.hasWaitlist = s.waitlists.addOrRemove(bucketNo, waitlistEntry{ticket: t})
	case m.Quantity != 0:
		s.sendWaitlistOffer(bucketNo, t, 0)
	}
}

// WaitlistPosition returns the position of a reservation on the waitlist of a SKU that this shard anchors, starting
// at 1. It returns 0 if the reservation is not on the list.
func (s *persistentState) WaitlistPosition(sku allocator.SKU, id allocator.ReservationID) int {
	bucketNo, ok := s.stock.find(sku)
	if !ok {
		return 0
	}
	return 1 + s.waitlists.position(bucketNo, id.Seq, id.Shard)
}
