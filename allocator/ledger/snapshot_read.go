package ledger

import (
	"io"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// ErrInvalidSnapshot is wrapped with a reason when a snapshot is damaged, incomplete, or of another version.
var ErrInvalidSnapshot = container.ErrInvalidSnapshot

// Restore reads a state from a snapshot, which must be the entire contents of r. It allocates memory only as data
// arrives, validates every reference, and checks all invariants at the end. On failure, it returns ErrInvalidSnapshot,
// ErrInvariant or the error from r.
func Restore(r io.Reader) (*State, error) {
	in := snapshotReader{container.NewSnapshotReader(r)}
	s := in.readHeaderAndScalars()
	if in.Err != nil {
		return nil, in.Err
	}
	parts := []func(*State){
		in.readBuckets, in.readFlows, in.readMetadata, in.readMovementLogs,
		in.readBuyerCounters, in.readOutboxes, in.readRecords,
	}
	if in.Version > 2 {
		parts = append(parts, in.readLimitBackfill, in.readWaitlists, in.readAllocations, in.readBackorderQueues)
	}
	if in.Version > 4 {
		parts = append(parts, in.readBulkJobs)
	}
	for _, part := range parts {
		part(s)
		if in.Err != nil {
			return nil, in.Err
		}
	}
	marker := in.U64()
	if marker == snapshotResetsMarker && s.usesRules7() {
		in.readBuyerResets(s)
		in.readGrownLines(s)
		marker = in.U64()
	}
	if marker == snapshotShipmentsMarker && s.usesRules13() {
		in.readShipments(s)
		marker = in.U64()
	}
	in.Check(marker == snapshotEndMarker, "missing end marker")
	in.ExpectEOF()
	if in.Err != nil {
		return nil, in.Err
	}
	s.rebuildUnsettledBuckets()
	sums := s.sumRecords()
	s.recomputePurgedUnits(sums)
	if err := s.checkInvariants(sums); err != nil {
		return nil, err
	}
	return s, nil
}

// snapshotReader reads the sections of a snapshot. It keeps the first error in Err.
type snapshotReader struct{ *container.SnapshotReader }

func (r snapshotReader) readQuantity() allocator.Quantity { return allocator.Quantity(r.U64()) }

func (r snapshotReader) readTime(fieldName string) allocator.Millis {
	return allocator.Millis(r.U64AtMost(uint64(allocator.MaxLogTime), fieldName))
}

// readHeaderAndScalars reads the header and all fixed-size fields, and returns a new state with those values. It
// returns nil if the header is invalid.
func (r snapshotReader) readHeaderAndScalars() *State {
	r.Check(r.U64() == snapshotMagic, "not a snapshot")
	r.Version = r.U64()
	if r.Version < 1 || r.Version > snapshotVersion {
		r.Fail("unsupported version %d (this binary reads up to version %d)", r.Version, snapshotVersion)
	}
	c := Config{Shard: allocator.ShardID(r.U64AtMost(allocator.MaxShards, "shard"))}
	shards := r.U64()
	inactiveShards, leftInactiveBySplit := uint64(uint16(shards>>32)), int(shards>>48)
	c.Shards = int(uint32(shards))
	r.Check(c.Shards <= allocator.MaxShards && inactiveShards < uint64(c.Shards), "bad number of shards")
	c.InUse = c.Shards - int(inactiveShards)
	c.Retention = allocator.Millis(r.U64AtMost(uint64(allocator.MaxRetention), "retention"))
	c.ExpiryPerStamp = int(r.U64AtMost(MaxExpiriesPerTimestamp, "expiries per timestamp"))
	r.Check(c == c.withDefaults(), "bad configuration")
	if r.Err != nil {
		return nil
	}
	s, err := New(c)
	if err != nil {
		r.Fail("%v", err)
		return nil
	}
	s.activateShard(c.Shards - leftInactiveBySplit)
	r.Check(s.shardsLeftInactiveBySplit() == leftInactiveBySplit, "bad number of active shards")
	s.clock.now = r.readTime("log time")
	s.clock.numExpiredAtTimestamp = int(r.U64AtMost(MaxExpiriesPerTimestamp, "expiries"))
	s.clock.numPagesPurgedAtTimestamp = int(r.U64AtMost(maxPagePurgesPerTimestamp, "releases"))
	s.stateHash.hash = r.U64()
	s.stateHash.numCommands = r.U64()
	s.stateHash.hashWithPendingExpiries = r.U64()
	for i := range s.stateHash.checkpoints {
		s.stateHash.checkpoints[i] = hashCheckpoint{r.U64(), r.U64()}
	}
	for i := range s.records.EndedByStatus {
		s.records.EndedByStatus[i] = r.U64()
	}
	s.records.LateConfirms = r.U64()
	s.stock.transfersSent = r.U64()
	s.stock.unitsSent = r.readQuantity()
	if r.Version > 1 {
		s.keysPossiblyLostUntil = r.readTime("restore time")
	}
	if r.Version > 3 {
		s.format5Since = r.readTime("start of stock movement tracking")
		r.Check(s.format5Since > 0, "missing start of stock movement tracking")
	}
	if r.Version > 4 {
		s.rules = allocator.RulesVersion(r.U64AtMost(uint64(allocator.NewestRules), "rules version"))
		r.Check(s.usesRules6(), "missing rules version")
	}
	return s
}

func (r snapshotReader) readBuckets(s *State) {
	var b bucket // The variable escapes to the heap, so all iterations share it.
	for n := r.U64AtMost(container.MaxIndexValue, "buckets"); n > 0 && r.Err == nil; n-- {
		b = bucket{}
		r.readBucket(&b)
		if r.Err != nil {
			return
		}
		if _, duplicate := s.stock.findIncarnation(b.sku(), b.policy.Incarnation); duplicate {
			r.Fail("duplicate SKU %s", b.sku())
			return
		}
		bucketNo := s.stock.buckets.AppendZero(s.stock.copyOnWriteEpoch)
		*s.stock.buckets.Edit(bucketNo, s.stock.copyOnWriteEpoch) = b
		s.stock.updateWatchedList(bucketNo, b.policy.HasOwnMetrics)
		s.stock.updateLimitGroups(bucketNo, &allocator.Policy{}, &b.policy)
		if b.isAnchor && b.policy.Deleted {
			s.stock.deletedSKUMaxima.observe(b.policy)
		}
		s.stock.byName.Insert(b.nameIndexHash(), bucketNo)
		for i, q := range b.accounts {
			s.stock.accountTotals[i] += q
		}
		s.stock.inTransit += b.inTransit
	}
}

// readBucket reads one bucket, including its SKU name.
func (r snapshotReader) readBucket(b *bucket) {
	r.Check(b.policy.ReadFixedFields(r.Take(allocator.FixedPolicyLen)), "bad policy")
	for i := range b.accounts {
		b.accounts[i] = r.readQuantity()
	}
	for _, q := range [...]*allocator.Quantity{&b.initialAndRestocked, &b.netAdjustments, &b.receivedFromPeers, &b.sentToPeers, &b.inTransit} {
		*q = r.readQuantity()
	}
	b.created, b.updated = allocator.Millis(r.U64()), allocator.Millis(r.U64())
	b.firstFlowRef, b.metadataRef = r.U32(), r.U32()
	b.isAnchor, b.nameLen = r.Bits(1) != 0, r.U8()
	r.Check(b.nameLen <= allocator.MaxSKULen, "bad bucket")
	if r.Err != nil {
		return
	}
	copy(b.name[:], r.Take(int(b.nameLen)))
	r.Check(allocator.ValidSKU(b.sku()), "malformed SKU")
	if r.Version > 2 {
		r.readBucketV3Fields(b)
	}
	if r.Version > 3 {
		b.lastTimedCountAt = allocator.Millis(r.U64())
		b.issuedBackorders = r.readQuantity()
		b.movementLogRef = r.U32()
		b.backorderQueuesRef = r.U32()
		b.setAsideUnits = r.U32()
		r.Check(b.policy.ReadFormat5Fields(r.Take(int(r.U8()))), "bad policy")
	}
	if r.Version > 4 {
		b.policy.InternalChanges = r.U64AtMost(b.policy.Version, "internal policy changes")
		b.lastPauseOrResume.Version = r.U64AtMost(b.policy.Version, "pause version")
		b.lastPauseOrResume.Job = r.U64()
		b.lastUntimedCountAt = r.readTime("count arrival time")
		b.countChain = r.U64()
		b.previousTimedCountAt = r.readTime("previous count time")
	}
}

// readBucketV3Fields reads the bucket fields that snapshot version 3 added, mainly for shipments, counts and stock
// alerts.
func (r snapshotReader) readBucketV3Fields(b *bucket) {
	b.shipped = r.readQuantity()
	b.shippedReportedToAnchor = r.readQuantity()
	b.shippedElsewhereLessMovedIn = r.readQuantity()
	b.purgedShipped = r.readQuantity()
	b.shippedIfSoldBefore = allocator.Millis(r.U64())
	b.countCorrection = r.readQuantity()
	b.unitsNotInStock = r.readQuantity()
	b.policy.Incarnation = allocator.Millis(r.U64())
	b.policy.BackorderLimit = r.readQuantity()
	b.unitsPulledFromAnchor = r.readQuantity()
	b.policy.LowAt = r.readQuantity()
	b.alertQuietUntil = allocator.Millis(r.U64())
	b.reportedAlertLevel = stockAlertLevel(r.U8())
	flags := r.Bits(5)
	b.clientReportsShipments = flags&1 != 0
	b.createdEmptyOrCounted = flags&16 != 0
	if flags&2 != 0 {
		b.lastFutureCount = futureCount{statedAt: r.readTime("stated count time"), recordedAt: r.readTime("count time")}
		r.Check(b.lastFutureCount.statedAt != 0, "bad bucket")
	}
	if flags&4 != 0 {
		b.emptiedByRemovalAt = r.readTime("removal time")
		r.Check(b.emptiedByRemovalAt != 0, "bad bucket")
	}
	if flags&8 != 0 {
		pause := &b.lastPauseOrResume
		pause.PausedAt = r.readTime("pause time")
		pause.ClosedSince = r.readTime("closing time")
		r.Check(0 < pause.ClosedSince && pause.ClosedSince <= pause.PausedAt, "bad bucket")
	}
	validQuantities := min(b.policy.BackorderLimit, b.unitsPulledFromAnchor, b.policy.LowAt) >= 0
	r.Check(validQuantities && b.reportedAlertLevel < numAlertLevels, "bad bucket")
}

func (r snapshotReader) readFlows(s *State) {
	n := r.U64AtMost(container.MaxIndexValue, "flows")
	for i := uint64(0); i < n && r.Err == nil; i++ {
		f := transferFlow{sent: r.readQuantity(), acked: r.readQuantity(), received: r.readQuantity()}
		f.bucket = r.U32()
		f.nextRef = r.U32()
		f.peer = allocator.ShardID(r.U16())
		r.Check(uint64(f.nextRef) <= n, "bad flow")
		*s.stock.flows.Edit(s.stock.flows.AppendZero(s.stock.copyOnWriteEpoch), s.stock.copyOnWriteEpoch) = f
		if uint64(f.bucket) < uint64(s.stock.buckets.Len()) && s.stock.at(f.bucket).isAnchor {
			s.stock.numAnchoredFlows++
		}
	}
	for bucketNo := range uint32(s.stock.buckets.Len()) {
		r.Check(uint64(s.stock.at(bucketNo).firstFlowRef) <= n, "bad bucket flow")
	}
}

func (r snapshotReader) readMetadata(s *State) {
	n := r.U64AtMost(uint64(s.stock.buckets.Len()), "metadata")
	for i := uint64(0); i < n && r.Err == nil; i++ {
		text := r.Bytes(int(r.U64AtMost(allocator.MaxMetadataLen, "metadata length")))
		*s.stock.metadata.Edit(s.stock.metadata.AppendZero(s.stock.copyOnWriteEpoch), s.stock.copyOnWriteEpoch) = text
		s.stock.metadataBytes += int64(len(text))
	}
	for bucketNo := range uint32(s.stock.buckets.Len()) {
		r.Check(uint64(s.stock.at(bucketNo).metadataRef) <= n, "bad bucket metadata")
		if r.Err == nil {
			s.stock.indexBundle(bucketNo, true)
		}
	}
}

// maxPreallocatedMovements limits the memory that a damaged length can claim before the movements have been read.
const maxPreallocatedMovements = 1 << 16

func (r snapshotReader) readMovementLogs(s *State) {
	n := uint64(0)
	if r.Version > 3 {
		n = r.U64AtMost(uint64(s.stock.buckets.Len()), "journals")
	}
	for i := uint64(0); i < n && r.Err == nil; i++ {
		j := s.stock.movementLogs.Edit(s.stock.movementLogs.AppendZero(s.stock.copyOnWriteEpoch), s.stock.copyOnWriteEpoch)
		j.copyOnWriteEpoch = s.stock.copyOnWriteEpoch
		m := r.U64AtMost(container.MaxIndexValue, "stock movement count")
		j.entries = make([]stockMovement, 0, min(m, maxPreallocatedMovements))
		for ; m > 0 && r.Err == nil; m-- {
			b := stockMovement{units: r.readQuantity(), at: r.readTime("stock movement time")}
			r.Check(len(j.entries) == 0 || j.entries[len(j.entries)-1].at < b.at, "stock movements out of order")
			j.entries = append(j.entries, b)
		}
	}
	for bucketNo := range uint32(s.stock.buckets.Len()) {
		r.Check(uint64(s.stock.at(bucketNo).movementLogRef) <= n, "bad bucket stock movements")
	}
}

func (r snapshotReader) readBuyerCounters(s *State) {
	p := &s.buyerCounters
	n := r.U64AtMost(container.MaxIndexValue, "purchases")
	p.firstFreeRef = uint32(r.U64AtMost(n, "free purchase"))
	for i := uint64(0); i < n && r.Err == nil; i++ {
		e := buyerCounter{buyer: r.Bytes16(), units: r.readQuantity(), bucket: r.U32(), generationOrNextFreeRef: r.U32()}
		isFree := e.units == 0
		r.Check(isFree && uint64(e.generationOrNextFreeRef) <= n || !isFree && int(e.bucket) < s.stock.buckets.Len(), "bad purchase")
		index := p.entries.AppendZero(p.copyOnWriteEpoch)
		*p.entries.Edit(index, p.copyOnWriteEpoch) = e
		if e.units != 0 && e.buyer != (allocator.BuyerHash{}) {
			p.addToIndex(index)
		}
	}
}

func (r snapshotReader) readBuyerResets(s *State) {
	resets, epoch := &s.buyerCounters.resets, s.buyerCounters.copyOnWriteEpoch
	resets.numToSweep = uint32(r.U64AtMost(uint64(s.buyerCounters.entries.Len()), "counters to sweep"))
	for n := r.U64AtMost(uint64(s.stock.buckets.Len()), "reset SKU count"); n > 0 && r.Err == nil; n-- {
		e := bucketReset{bucket: r.readBucketNo(s), generation: uint32(r.U64AtMost(1<<32-1, "generation")), lastSeq: r.readSeq(s)}
		r.Check(resets.ofBuckets.IsAfterLast(e), "resets out of order")
		*resets.ofBuckets.Edit(e, epoch) = e
	}
	for n := r.U64AtMost(container.MaxIndexValue, "reset buyer count"); n > 0 && r.Err == nil; n-- {
		e := buyerReset{buyer: r.Bytes16(), bucket: r.readBucketNo(s), lastSeq: r.readSeq(s)}
		_, found := resets.findBuyer(&e.buyer, e.bucket)
		r.Check(!found, "duplicate reset")
		index := resets.ofBuyers.AppendZero(epoch)
		*resets.ofBuyers.Edit(index, epoch) = e
		if e.buyer != (allocator.BuyerHash{}) {
			resets.byBuyerAndBucket.Insert(hashBuyerAndBucket(&e.buyer, e.bucket), index)
		}
	}
	r.Check(!resets.isEmpty(), "no resets")
}

func (r snapshotReader) readGrownLines(s *State) {
	counters := &s.buyerCounters
	for n := r.U64AtMost(container.MaxIndexValue, "grown line count"); n > 0 && r.Err == nil; n-- {
		l := grownLine{seq: r.readSeq(s), bucket: r.readBucketNo(s)}
		l.counterRef = uint32(r.U64AtMost(uint64(counters.entries.Len()), "counter"))
		l.addedUnits = allocator.Quantity(r.U64AtMost(allocator.MaxQuantity, "added units"))
		r.Check(counters.grownLines.IsAfterLast(l) && l.counterRef != 0 && l.addedUnits != 0, "bad grown line")
		*counters.grownLines.Edit(l, counters.copyOnWriteEpoch) = l
	}
}

func (r snapshotReader) readBucketNo(s *State) uint32 {
	bucketNo := r.U64()
	r.Check(bucketNo < uint64(s.stock.buckets.Len()), "bad bucket")
	return uint32(bucketNo)
}

func (r snapshotReader) readSeq(s *State) uint64 {
	return r.U64AtMost(s.records.LastSeq(), "sequence number")
}

func (r snapshotReader) readOutboxes(s *State) {
	for i := range s.lastReceivedSeq {
		s.lastReceivedSeq[i] = r.U64AtMost(allocator.MaxSeq, "message number")
	}
	for to := range s.outboxes {
		box := &s.outboxes[to]
		acked, sent := r.U64AtMost(allocator.MaxSeq, "message number"), r.U64AtMost(allocator.MaxSeq, "message number")
		r.Check(acked <= sent && sent-acked <= container.MaxIndexValue, "outbox too long")
		box.lastAckedSeq, box.lastQueuedSeq = acked, acked
		for box.lastQueuedSeq < sent && r.Err == nil {
			entry := outboxEntry{quantity: r.readQuantity(), bucket: r.U32()}
			if r.Version > 2 {
				r.readMessageKindAndTicket(&entry, s.stock.buckets.Len())
			}
			validQuantity := entry.quantity >= 0 || entry.kind.ReportsShipment() || entry.kind == allocator.MessageBackorderTotalChanged
			r.Check(int(entry.bucket) < s.stock.buckets.Len() && validQuantity, "bad message")
			if entry.kind.ReportsShipment() && r.Err == nil {
				s.stock.buckets.Edit(entry.bucket, s.stock.copyOnWriteEpoch).shipmentReportInFlight = true
			}
			box.push(entry)
		}
	}
}

// readMessageKindAndTicket reads and validates the kind and the ticket of an outbox entry.
func (r snapshotReader) readMessageKindAndTicket(entry *outboxEntry, numBuckets int) {
	if r.Version > 3 {
		kind := r.U32()
		entry.kind, entry.ticketOrTime = allocator.MessageKind(kind), r.U64()
		r.Check(kind == uint32(entry.kind) && entry.kind.Valid(), "bad message")
	} else {
		for kind, bit := range v3MessageKindBits {
			if entry.bucket&bit != 0 {
				entry.kind = allocator.MessageKind(kind)
			}
		}
		entry.bucket &^= v3KindBitShipped | v3KindBitBackordered | v3KindBitWaitlisted | v3KindBitOffer | v3KindBitMoved
		if entry.kind == allocator.MessageWaitlistJoinedOrLeft || entry.kind == allocator.MessageWaitlistOffer ||
			entry.kind == allocator.MessageStockMoved {
			entry.ticketOrTime = r.U64()
		}
	}
	switch entry.kind {
	case allocator.MessageWaitlistJoinedOrLeft, allocator.MessageWaitlistOffer, allocator.MessageWaitlistBackorderOffer,
		allocator.MessageBackorderReserved, allocator.MessageBackorderSold, allocator.MessageBackorderFilled:
		r.Check(entry.ticketOrTime != 0 && entry.ticketOrTime <= allocator.MaxSeq, "missing ticket")
	case allocator.MessageStockMovedAt:
		entry.sourceBucket = uint32(r.U64AtMost(uint64(numBuckets-1), "source of a move"))
		fallthrough
	case allocator.MessageShippedAt, allocator.MessageReturnedUnits:
		r.Check(entry.ticketOrTime != 0 && entry.ticketOrTime <= uint64(allocator.MaxLogTime), "missing time")
	case allocator.MessageStockMoved:
		r.Check(entry.ticketOrTime&(1<<32-1) < uint64(numBuckets), "bad message")
	}
}

// readRecords reads the records and receipts, and counts the waitlist entries among them.
func (r snapshotReader) readRecords(s *State) {
	s.records.ReadSnapshot(r.SnapshotReader, s.stock.buckets.Len(), s.buyerCounters.entries.Len())
	for _, p := range s.records.AllPages() {
		for i := 0; p.OpenCount > 0 && i < p.Count; i++ {
			if rec := &p.Records[i]; rec.Status == allocator.StatusWaiting {
				s.stock.buckets.Edit(rec.FirstLine.Bucket, s.stock.copyOnWriteEpoch).numHomeWaitlistEntries++
				s.stock.numHomeWaitlistEntries++
			}
		}
	}
}

func (r snapshotReader) readWaitlists(s *State) {
	s.waitlists.nextDueAt = r.readTime("waitlist due time")
	for n := r.U64AtMost(uint64(s.stock.buckets.Len()), "waitlist count"); n > 0 && r.Err == nil; n-- {
		r.readWaitlist(s)
	}
}

func (r snapshotReader) readAllocations(s *State) {
	for n := r.U64AtMost(container.MaxIndexValue, "loans"); n > 0 && r.Err == nil; n-- {
		l := allocation{
			bucket:     uint32(r.U64AtMost(uint64(s.stock.buckets.Len()-1), "bucket")),
			moveBackAt: r.readTime("time"),
			units:      r.readQuantity(),
		}
		l.sourceSKU = allocator.SKU(r.Bytes(int(r.U64AtMost(allocator.MaxSKULen, "SKU length"))))
		sorted := len(s.allocations) == 0 || s.allocations[len(s.allocations)-1].bucket <= l.bucket
		r.Check(sorted && l.units > 0 && allocator.ValidSKU(l.sourceSKU), "bad temporary allocation")
		if r.Err == nil {
			s.allocations = append(s.allocations, l)
		}
	}
}

func (r snapshotReader) readWaitlist(s *State) {
	l := waitlist{bucket: uint32(r.U64AtMost(uint64(s.stock.buckets.Len()-1), "bucket")), minEntryUnits: 1<<32 - 1}
	r.Check(s.waitlists.lists.IsAfterLast(l), "waitlists out of order")
	// MaxWaitlistEntries is no bound here, because an entry stays on the list if a full outbox dropped its removal.
	for n := r.U64AtMost(container.MaxIndexValue, "waitlist length"); n > 0 && r.Err == nil; n-- {
		t := waitlistEntry{ticket: r.readTicket(s)}
		if r.Version > 3 {
			t.blockedUntil = r.readTime("wait queue end time")
		}
		l.entries = append(l.entries, t)
		l.minEntryUnits = min(l.minEntryUnits, t.units)
		l.maxBlockedUntil = max(l.maxBlockedUntil, t.blockedUntil)
	}
	if r.Version > 3 {
		l.setAsideDeadline, l.shouldSetAside = r.readTime("waitlist accumulation deadline"), r.Uint64Bool()
	}
	r.Check(len(l.entries) > 0, "empty waitlist")
	if r.Err == nil {
		s.stock.buckets.Edit(l.bucket, s.stock.copyOnWriteEpoch).hasWaitlist = true
		*s.waitlists.edit(l.bucket) = l
	}
}

func (r snapshotReader) readTicket(s *State) ticket {
	seq, homeAndUnits := r.U64AtMost(allocator.MaxSeq, "sequence number"), r.U64()
	validUnits := uint32(homeAndUnits) != 0 && uint32(homeAndUnits) <= allocator.MaxQuantity
	r.Check(seq != 0 && validUnits && homeAndUnits>>32 < uint64(s.cfg.Shards), "bad ticket")
	return ticket{seq: seq, homeShard: allocator.ShardID(homeAndUnits >> 32), units: uint32(homeAndUnits)}
}

func (r snapshotReader) readBackorderQueues(s *State) {
	if r.Version < 4 {
		return
	}
	word := r.U64AtMost(1<<33-1, "sales stop counter")
	s.salesStopGeneration = allocator.SalesGeneration(word >> 1)
	s.hasDeferredTickets = word&1 != 0
	s.clock.numTicketsServedAtTimestamp = int(r.U64AtMost(maxTicketsServedPerTimestamp, "tickets served"))
	s.records.Receipts.OverduePages = int(r.U64AtMost(uint64(len(s.records.Receipts.Pages)), "overdue pages"))
	for n := r.U64AtMost(uint64(s.stock.buckets.Len()), "backlogs"); n > 0 && r.Err == nil; n-- {
		l := s.stock.backorderQueues.Edit(s.stock.backorderQueues.AppendZero(s.stock.copyOnWriteEpoch), s.stock.copyOnWriteEpoch)
		l.bucket, l.unshippedInUnfilledPreorders = uint32(r.U64AtMost(uint64(s.stock.buckets.Len()-1), "bucket")), r.readQuantity()
		l.confirmed, l.reserved = r.readTicketQueue(s), r.readTicketQueue(s)
		s.stock.numBackorderTickets += l.numTickets()
	}
}

func (r snapshotReader) readTicketQueue(s *State) (q ticketQueue) {
	n := r.U64AtMost(container.MaxIndexValue, "tickets")
	q.unitsGivenToFirst = uint32(r.U64AtMost(allocator.MaxQuantity, "units"))
	for ; n > 0 && r.Err == nil; n-- {
		q.tickets = append(q.tickets, r.readTicket(s))
	}
	r.Check(q.unitsGivenToFirst == 0 || len(q.tickets) > 0 && q.unitsGivenToFirst < q.tickets[0].units, "bad ticket")
	return q
}
