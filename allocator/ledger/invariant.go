package ledger

import (
	"fmt"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// CheckInvariants verifies all redundant data. It compares the sums over records with the buckets and counters, the
// indexes with their targets, and the queues with the due times. It reads the whole state, which takes about a
// second for ten million reservations. It returns ErrInvariant if it finds a mismatch.
func (s *persistentState) CheckInvariants() error { return s.checkInvariants(s.sumRecords()) }

// checkInvariants implements CheckInvariants for a caller that already has the result of sumRecords.
func (s *persistentState) checkInvariants(sums *recordSums) error {
	if err := s.records.CheckInvariants(); err != nil {
		return invariantErrorf("%v", err)
	}
	for _, check := range [...]func() error{
		s.checkBuckets,
		s.checkOutboxes,
		func() error { return s.checkBucketsAgainstRecords(sums) },
		func() error { return s.checkBuyerCounters(sums) },
		s.buyerCounters.checkIndex,
		s.stock.checkLimitGroups,
		func() error { return s.checkBackorderQueues(sums) },
		s.checkWaitlists,
		s.checkUnsettledBuckets,
		s.checkAllocations,
	} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// recordSums contains sums over all records and receipts. The slices are indexed by bucket number, except for
// buyerUnits.
type recordSums struct {
	stock                        *stock
	reserved                     []allocator.Quantity
	committed                    []allocator.Quantity
	shipped                      []allocator.Quantity // Sold units that were shipped.
	unshippedInUnfilledPreorders []allocator.Quantity // The part of committed that belongs to unfilled pre-orders.
	backordered                  []allocator.Quantity // Reserved or sold units that have not arrived.
	buyerUnits                   []allocator.Quantity // Indexed by per-buyer counter.
	hasInconsistentLine          bool                 // A line has impossible shipped or backordered quantities.
}

func (s *persistentState) sumRecords() *recordSums {
	sums := &recordSums{
		stock:                        &s.stock,
		reserved:                     make([]allocator.Quantity, s.stock.buckets.Len()),
		committed:                    make([]allocator.Quantity, s.stock.buckets.Len()),
		shipped:                      make([]allocator.Quantity, s.stock.buckets.Len()),
		unshippedInUnfilledPreorders: make([]allocator.Quantity, s.stock.buckets.Len()),
		backordered:                  make([]allocator.Quantity, s.stock.buckets.Len()),
		buyerUnits:                   make([]allocator.Quantity, s.buyerCounters.entries.Len()),
	}
	for _, p := range s.records.AllPages() {
		for i := range p.Count {
			if p.Records[i].Kind == allocator.KindReserve {
				sums.addRecord(p, i)
			}
		}
	}
	sums.addReceipts(&s.records.Receipts)
	for l := range s.buyerCounters.grownLines.All() {
		sums.buyerUnits[l.counterRef-1] += l.addedUnits
	}
	return sums
}

func invariantErrorf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvariant, fmt.Sprintf(format, args...))
}

// checkBuckets verifies every bucket, its entry in the name index, its flows, and the totals over all buckets.
func (s *persistentState) checkBuckets() error {
	var accounts [numAccounts]allocator.Quantity
	flows, anchoredFlows := 0, 0
	for bucketNo := range uint32(s.stock.buckets.Len()) {
		b := s.stock.at(bucketNo)
		if err := b.checkInvariant(); err != nil {
			return err
		}
		if err := b.checkUntracked(); err != nil {
			return err
		}
		if found, ok := s.stock.findIncarnation(b.sku(), b.policy.Incarnation); !ok || found != bucketNo {
			return invariantErrorf("SKU %s is in bucket %d, but the index points to bucket %d (found: %v)",
				b.sku(), bucketNo, found, ok)
		}
		if b.isAnchor != (allocator.AnchorShard(b.sku(), s.cfg.InUse) == s.cfg.Shard) {
			return invariantErrorf("bucket for SKU %s: anchor flag is wrong (%v)", b.sku(), b.isAnchor)
		}
		if b.unitsNotInStock < 0 ||
			!b.isAnchor && (b.unitsNotInStock > b.accounts[accountAvailable] || b.countCorrection|b.shippedElsewhereLessMovedIn != 0) {
			return invariantErrorf("bucket for SKU %s: shortfall %d, counted %d, shipped from other shards %d, anchor %v",
				b.sku(), b.unitsNotInStock, b.countCorrection, b.shippedElsewhereLessMovedIn, b.isAnchor)
		}
		n, err := s.checkFlows(bucketNo, b)
		if err != nil {
			return err
		}
		flows += n
		if b.isAnchor {
			anchoredFlows += n
		}
		for i, q := range b.accounts {
			accounts[i] += q
		}
	}
	if accounts != s.stock.accountTotals || flows != s.stock.flows.Len() || s.stock.byName.Len() != s.stock.buckets.Len() {
		return invariantErrorf("count mismatch: totals %v (expected %v), flows %d (expected %d), names %d (expected %d)",
			s.stock.accountTotals, accounts,
			flows, s.stock.flows.Len(), s.stock.byName.Len(), s.stock.buckets.Len())
	}
	if anchoredFlows != s.stock.numAnchoredFlows {
		return invariantErrorf("count mismatch: flows of anchored buckets %d (expected %d)",
			s.stock.numAnchoredFlows, anchoredFlows)
	}
	return nil
}

// checkFlows verifies that a bucket's flows are sorted and add up to the bucket's totals. It returns the number of
// flows.
func (s *persistentState) checkFlows(bucketNo uint32, b *bucket) (numFlows int, err error) {
	var sent, acked, received allocator.Quantity
	peer := -1
	for next := b.firstFlowRef; next != 0; numFlows++ {
		f := s.stock.flows.At(next - 1)
		if f.bucket != bucketNo || int(f.peer) <= peer || int(f.peer) >= s.cfg.Shards ||
			min(f.sent-f.acked, f.acked, f.received) < 0 {
			return numFlows, invariantErrorf("bucket for SKU %s: invalid flow with shard %d after shard %d: %+v",
				b.sku(), f.peer, peer, *f)
		}
		peer = int(f.peer)
		next = f.nextRef
		sent += f.sent
		acked += f.acked
		received += f.received
	}
	if sent != b.sentToPeers || sent-acked != b.inTransit || received != b.receivedFromPeers {
		return numFlows, invariantErrorf(
			"bucket for SKU %s: flows total %d sent, %d acknowledged and %d received, expected %d, %d and %d",
			b.sku(), sent, acked, received, b.sentToPeers, b.sentToPeers-b.inTransit, b.receivedFromPeers)
	}
	return numFlows, nil
}

// checkOutboxes verifies that the units in the outboxes equal the units that the buckets count as in transit.
func (s *persistentState) checkOutboxes() error {
	transit := make([]allocator.Quantity, s.stock.buckets.Len())
	total := allocator.Quantity(0)
	for to := range s.outboxes {
		box := &s.outboxes[to]
		if box.lastAckedSeq > box.lastQueuedSeq || allocator.ShardID(to) == s.cfg.Shard && box.lastQueuedSeq+s.lastReceivedSeq[to] != 0 {
			return invariantErrorf("outbox for shard %d: sent %d, acknowledged %d", to, box.lastQueuedSeq, box.lastAckedSeq)
		}
		for seq := box.lastAckedSeq + 1; seq <= box.lastQueuedSeq; seq++ {
			l := box.at(seq)
			transit[l.bucket] += l.transferredUnits()
			total += l.transferredUnits()
		}
	}
	for bucketNo, q := range transit {
		if b := s.stock.at(uint32(bucketNo)); b.inTransit != q {
			return invariantErrorf("bucket for SKU %s: %d units in transit, but the outboxes contain %d",
				b.sku(), b.inTransit, q)
		}
	}
	if total != s.stock.inTransit {
		return invariantErrorf("%d units in transit, but the outboxes contain %d", s.stock.inTransit, total)
	}
	return nil
}

// addReceipts adds the sold lines of all receipts to the sums.
func (sums *recordSums) addReceipts(receipts *records.ReceiptTable) {
	for _, p := range receipts.Pages {
		progress := progressReader{rest: p.Progress}
		for i := range p.Receipts {
			r := &p.Receipts[i]
			progress.skipTo(r.RecordIndex)
			for j, l := range p.LinesOf(r) {
				sums.addSoldLine(l.Bucket, l.Units, p.SoldAt(r), progress.line(j))
			}
		}
	}
}

// addSoldLine adds one line of a sale to the sums.
func (sums *recordSums) addSoldLine(bucket, units uint32, soldAt allocator.Millis, progress records.LineProgress) {
	shipped := sums.stock.netShippedUnits(bucket, units, soldAt, progress)
	if progress.AwaitsUnits() {
		sums.unshippedInUnfilledPreorders[bucket] += allocator.Quantity(units) - shipped
		tooManyBackordered := allocator.Quantity(progress.Backordered) > allocator.Quantity(units)-shipped
		lacksQueues := sums.stock.at(bucket).backorderQueuesRef == 0
		sums.hasInconsistentLine = sums.hasInconsistentLine || tooManyBackordered || lacksQueues
	}
	sums.backordered[bucket] += allocator.Quantity(progress.Backordered)
	sums.committed[bucket] += allocator.Quantity(units) - shipped
	sums.shipped[bucket] += shipped
	sums.hasInconsistentLine = sums.hasInconsistentLine || shipped > allocator.Quantity(units) || shipped < 0
}

func (sums *recordSums) addRecord(p *records.Page, at int) {
	r := &p.Records[at]
	progress := readProgress(p.Progress, uint8(at))
	for i := range int(r.LineCount) {
		l := p.Line(r, i)
		switch r.Status {
		case allocator.StatusReserved:
			sums.reserved[l.Bucket] += allocator.Quantity(l.Units)
			sums.backordered[l.Bucket] += allocator.Quantity(progress.line(i).Backordered)
		case allocator.StatusConfirmed:
			sums.addSoldLine(l.Bucket, l.Units, r.Ended, progress.line(i))
		}
		if l.BuyerCounterPlusOne != 0 {
			sums.buyerUnits[l.BuyerCounterPlusOne-1] += allocator.Quantity(l.Units)
		}
	}
}

// checkBucketsAgainstRecords verifies that each bucket's reserved, committed and shipped units match the records
// and receipts.
func (s *persistentState) checkBucketsAgainstRecords(sums *recordSums) error {
	if sums.hasInconsistentLine {
		return invariantErrorf("a reservation has more units shipped than confirmed")
	}
	for bucketNo := range sums.reserved {
		b := s.stock.at(uint32(bucketNo))
		if b.accounts[accountReserved] != sums.reserved[bucketNo]+allocator.Quantity(b.setAsideUnits) ||
			b.purgedCommitted < 0 ||
			b.accounts[accountCommitted] != sums.committed[bucketNo]+b.purgedCommitted ||
			b.shipped < sums.shipped[bucketNo]+b.purgedShipped {
			return invariantErrorf("bucket for SKU %s: reserved %d, committed %d (%d purged), shipped %d (%d purged), "+
				"but the records total %d reserved, %d committed and %d shipped",
				b.sku(), b.accounts[accountReserved], b.accounts[accountCommitted], b.purgedCommitted,
				b.shipped, b.purgedShipped,
				sums.reserved[bucketNo], sums.committed[bucketNo], sums.shipped[bucketNo])
		}
	}
	return nil
}

// checkBuyerCounters verifies that the per-buyer counters match the records and their free list.
func (s *persistentState) checkBuyerCounters(sums *recordSums) error {
	used, reset := 0, 0
	for index := range sums.buyerUnits {
		e := s.buyerCounters.entries.At(uint32(index))
		if e.purgedUnits < 0 || e.units != sums.buyerUnits[index]+e.purgedUnits {
			return invariantErrorf("per-buyer counter %d is %d (%d purged), but the records total %d",
				index, e.units, e.purgedUnits, sums.buyerUnits[index])
		}
		if e.units == 0 {
			continue
		}
		if e.buyer == (allocator.BuyerHash{}) {
			reset++
			continue
		}
		used++
		if s.buyerCounters.isOutdated(e) {
			if e.purgedUnits != 0 && index >= int(s.buyerCounters.resets.numToSweep) {
				return invariantErrorf("per-buyer counter %d is outdated, but will not be freed", index)
			}
			continue
		}
		if found := s.buyerCounters.find(&e.buyer, e.bucket); found != uint32(index)+1 {
			return invariantErrorf("per-buyer counter %d is indexed as %d", index, found)
		}
	}
	free := 0
	for next := s.buyerCounters.firstFreeRef; next != 0 && free <= len(sums.buyerUnits); free++ {
		next = s.buyerCounters.entries.At(next - 1).generationOrNextFreeRef
	}
	if used+reset+free != len(sums.buyerUnits) {
		return invariantErrorf("per-buyer counter mismatch: %d in use, %d reset, %d free, %d total", used, reset, free, len(sums.buyerUnits))
	}
	return nil
}

// checkBackorderQueues verifies that the backorder totals match the records. If an anchor has never transferred a
// SKU, its own reservations must account for all issued backorders.
func (s *persistentState) checkBackorderQueues(sums *recordSums) error {
	numQueues, numTickets := 0, 0
	for bucketNo := range uint32(s.stock.buckets.Len()) {
		b := s.stock.at(bucketNo)
		sellsAlone := s.format5Since != 0 && b.isAnchor && b.firstFlowRef == 0 && !b.policy.Deleted
		if sellsAlone && b.issuedBackorders != sums.backordered[bucketNo] {
			return invariantErrorf("bucket for SKU %s: %d units backordered, but the records total %d",
				b.sku(), b.issuedBackorders, sums.backordered[bucketNo])
		}
		if b.backorderQueuesRef == 0 {
			continue
		}
		numQueues++
		if int(b.backorderQueuesRef) > s.stock.backorderQueues.Len() {
			return invariantErrorf("bucket for SKU %s: backlog %d does not exist", b.sku(), b.backorderQueuesRef)
		}
		l := s.stock.backorderQueues.At(b.backorderQueuesRef - 1)
		numTickets += l.numTickets()
		if l.bucket != bucketNo || l.unshippedInUnfilledPreorders != sums.unshippedInUnfilledPreorders[bucketNo] {
			return invariantErrorf("bucket for SKU %s: its backlog names bucket %d and %d units, but the records total %d",
				b.sku(), l.bucket, l.unshippedInUnfilledPreorders, sums.unshippedInUnfilledPreorders[bucketNo])
		}
	}
	if numTickets != s.stock.numBackorderTickets {
		return invariantErrorf("counted %d backorder tickets, expected %d", numTickets, s.stock.numBackorderTickets)
	}
	if numQueues != s.stock.backorderQueues.Len() {
		return invariantErrorf("counted %d backlogs, expected %d", numQueues, s.stock.backorderQueues.Len())
	}
	return nil
}

// checkWaitlists verifies that every waiting reservation is counted in its bucket. If this shard anchors the SKU,
// the reservation must also be on the SKU's waitlist.
func (s *persistentState) checkWaitlists() error {
	waiting, total := make([]uint32, s.stock.buckets.Len()), 0
	listed := make(map[ticket]bool)
	for l := range s.waitlists.lists.All() {
		if len(l.entries) == 0 || !s.stock.at(l.bucket).hasWaitlist {
			return invariantErrorf("invalid waitlist in bucket %d", l.bucket)
		}
		for _, t := range l.entries {
			if t.units < l.minEntryUnits || t.blockedUntil > l.maxBlockedUntil || t.homeShard == s.cfg.Shard && listed[t.ticket] {
				return invariantErrorf("bucket %d: invalid waitlist entry %+v (smallest quantity %d)",
					l.bucket, t, l.minEntryUnits)
			}
			listed[t.ticket] = t.homeShard == s.cfg.Shard
		}
	}
	for _, p := range s.records.AllPages() {
		for i := range p.Count {
			r := &p.Records[i]
			if r.Status != allocator.StatusWaiting {
				continue
			}
			total++
			waiting[r.FirstLine.Bucket]++
			if t := (ticket{p.Seq(i), r.FirstLine.Units, s.cfg.Shard}); s.stock.at(r.FirstLine.Bucket).isAnchor && !listed[t] {
				return invariantErrorf("reservation %d is waiting but is not on the waitlist", t.seq)
			}
		}
	}
	for bucketNo, n := range waiting {
		if b := s.stock.at(uint32(bucketNo)); b.numHomeWaitlistEntries != n {
			return invariantErrorf("counted %d waitlist entries for SKU %s, expected %d", n, b.sku(), b.numHomeWaitlistEntries)
		}
	}
	if total != s.stock.numHomeWaitlistEntries {
		return invariantErrorf("counted %d waitlist entries, expected %d", total, s.stock.numHomeWaitlistEntries)
	}
	return nil
}

// checkAllocations verifies that every allocation is unique, has units, and belongs to an existing SKU that this
// shard anchors.
func (s *persistentState) checkAllocations() error {
	for i, l := range s.allocations {
		b := s.stock.at(l.bucket)
		if !b.isAnchor || b.policy.Deleted || l.units <= 0 || s.allocations.find(l.bucket, l.sourceSKU, l.moveBackAt) != i {
			return invariantErrorf("bucket for SKU %s: invalid temporary allocation %+v", b.sku(), l)
		}
	}
	return nil
}
