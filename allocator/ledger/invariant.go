package ledger

import (
	"fmt"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// CheckInvariants verifies all redundant data. It compares the sums over records with the buckets and counters, the
// indexes with their targets, and the queues with the due times. It reads the whole state, which takes about a
// second for ten million reservations. It returns ErrInvariant if it finds a mismatch.
func (s *data) CheckInvariants() error {
	if err := s.records.Check(); err != nil {
		return broken("%v", err)
	}
	sums := s.sumRecords()
	for _, check := range [...]func() error{
		s.checkBuckets,
		s.checkOutboxes,
		func() error { return s.checkHolds(&sums) },
		func() error { return s.checkPurchases(&sums) },
		func() error { return s.checkBacklogs(&sums) },
		s.checkLists,
		s.checkLoans,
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
	stock     *stock
	reserved  []allocator.Quantity
	committed []allocator.Quantity
	away      []allocator.Quantity // Sold units that were shipped.
	ahead     []allocator.Quantity // The part of committed that belongs to unfilled pre-orders.
	lacking   []allocator.Quantity // Reserved or sold units that have not arrived.
	purchased []allocator.Quantity // Indexed by per-buyer counter.
	odd       bool                 // A line has impossible shipped or backordered quantities.
}

func (s *data) sumRecords() recordSums {
	sums := recordSums{
		stock:     &s.stock,
		reserved:  make([]allocator.Quantity, s.stock.buckets.Len()),
		committed: make([]allocator.Quantity, s.stock.buckets.Len()),
		away:      make([]allocator.Quantity, s.stock.buckets.Len()),
		ahead:     make([]allocator.Quantity, s.stock.buckets.Len()),
		lacking:   make([]allocator.Quantity, s.stock.buckets.Len()),
		purchased: make([]allocator.Quantity, s.purchases.entries.Len()),
	}
	for _, p := range s.records.All() {
		for i := range p.Count {
			if p.Records[i].Kind == allocator.KindReserve {
				sums.add(p, i)
			}
		}
	}
	sums.addReceipts(&s.records.Receipts)
	return sums
}

func broken(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvariant, fmt.Sprintf(format, args...))
}

// checkBuckets verifies every bucket, its entry in the name index, its flows, and the totals over all buckets.
func (s *data) checkBuckets() error {
	var accounts [accountCount]allocator.Quantity
	flows, anchoredFlows := 0, 0
	for no := range uint32(s.stock.buckets.Len()) {
		b := s.stock.at(no)
		if err := b.check(); err != nil {
			return err
		}
		if found, ok := s.stock.findBorn(b.sku(), b.policy.Born); !ok || found != no {
			return broken("SKU %s is in bucket %d, but the index points to bucket %d (found: %v)", b.sku(), no, found, ok)
		}
		if b.anchor != (allocator.Anchor(b.sku(), s.cfg.InUse) == s.cfg.Shard) {
			return broken("bucket for SKU %s: anchor flag is wrong (%v)", b.sku(), b.anchor)
		}
		if b.short < 0 || !b.anchor && (b.short > b.accounts[accountAvailable] || b.counted|b.elsewhere != 0) {
			return broken("bucket for SKU %s: shortfall %d, counted %d, shipped from other shards %d, anchor %v",
				b.sku(), b.short, b.counted, b.elsewhere, b.anchor)
		}
		n, err := s.checkFlows(no, b)
		if err != nil {
			return err
		}
		flows += n
		if b.anchor {
			anchoredFlows += n
		}
		for i, q := range b.accounts {
			accounts[i] += q
		}
	}
	if accounts != s.stock.accounts || flows != s.stock.flows.Len() || s.stock.byName.Len() != s.stock.buckets.Len() {
		return broken("count mismatch: totals %v (expected %v), flows %d (expected %d), names %d (expected %d)",
			s.stock.accounts, accounts,
			flows, s.stock.flows.Len(), s.stock.byName.Len(), s.stock.buckets.Len())
	}
	if anchoredFlows != s.stock.anchoredFlows {
		return broken("count mismatch: flows of anchored buckets %d (expected %d)", s.stock.anchoredFlows, anchoredFlows)
	}
	return nil
}

// checkFlows verifies that a bucket's flows are sorted and add up to the bucket's totals. It returns the number of
// flows.
func (s *data) checkFlows(no uint32, b *bucket) (n int, err error) {
	var sent, acked, received allocator.Quantity
	peer := -1
	for next := b.flows; next != 0; n++ {
		f := s.stock.flows.At(next - 1)
		if f.bucket != no || int(f.peer) <= peer || int(f.peer) >= s.cfg.Shards || min(f.sent-f.acked, f.acked, f.received) < 0 {
			return n, broken("bucket for SKU %s: invalid flow with shard %d after shard %d: %+v", b.sku(), f.peer, peer, *f)
		}
		peer = int(f.peer)
		next = f.next
		sent += f.sent
		acked += f.acked
		received += f.received
	}
	if sent != b.sent || sent-acked != b.inTransit || received != b.received {
		return n, broken("bucket for SKU %s: flows total %d sent, %d acknowledged and %d received, expected %d, %d and %d",
			b.sku(), sent, acked, received, b.sent, b.sent-b.inTransit, b.received)
	}
	return n, nil
}

// checkOutboxes verifies that the units in the outboxes equal the units that the buckets count as in transit.
func (s *data) checkOutboxes() error {
	transit := make([]allocator.Quantity, s.stock.buckets.Len())
	total := allocator.Quantity(0)
	for to := range s.outboxes {
		box := &s.outboxes[to]
		if box.acked > box.sent || allocator.ShardID(to) == s.cfg.Shard && box.sent+s.received[to] != 0 {
			return broken("outbox for shard %d: sent %d, acknowledged %d", to, box.sent, box.acked)
		}
		for seq := box.acked + 1; seq <= box.sent; seq++ {
			l := box.at(seq)
			transit[l.bucket] += l.units()
			total += l.units()
		}
	}
	for no, q := range transit {
		if b := s.stock.at(uint32(no)); b.inTransit != q {
			return broken("bucket for SKU %s: %d units in transit, but the outboxes contain %d", b.sku(), b.inTransit, q)
		}
	}
	if total != s.stock.transit {
		return broken("%d units in transit, but the outboxes contain %d", s.stock.transit, total)
	}
	return nil
}

// addReceipts adds the sold lines of all receipts to the sums.
func (sums *recordSums) addReceipts(t *records.Receipts) {
	for _, p := range t.Pages {
		for i := range p.Receipts {
			r := &p.Receipts[i]
			for j, l := range p.LinesOf(r) {
				sums.sell(l.Bucket, l.Units, p.EndedAt(r), p.Moves.Of(r.Place, j))
			}
		}
	}
}

// addSoldLine adds one line of a sale to the sums.
func (sums *recordSums) sell(bucket, units uint32, sold allocator.Millis, m records.Move) {
	away := sums.stock.away(bucket, units, sold, m)
	if m.Waits() {
		sums.ahead[bucket] += allocator.Quantity(units) - away
		tooManyBackordered := allocator.Quantity(m.Backordered) > allocator.Quantity(units)-away
		sums.odd = sums.odd || tooManyBackordered || sums.stock.at(bucket).backlog == 0
	}
	sums.lacking[bucket] += allocator.Quantity(m.Backordered)
	sums.committed[bucket] += allocator.Quantity(units) - away
	sums.away[bucket] += away
	sums.odd = sums.odd || away > allocator.Quantity(units) || away < 0
}

func (sums *recordSums) add(p *records.Page, at int) {
	r := &p.Records[at]
	for i := range int(r.Lines) {
		l := p.Line(r, i)
		switch r.Status {
		case allocator.StatusReserved:
			sums.reserved[l.Bucket] += allocator.Quantity(l.Units)
			sums.lacking[l.Bucket] += allocator.Quantity(p.Moves.Of(uint8(at), i).Backordered)
		case allocator.StatusConfirmed:
			sums.sell(l.Bucket, l.Units, r.Ended, p.Moves.Of(uint8(at), i))
		}
		if l.Purchase != 0 {
			sums.purchased[l.Purchase-1] += allocator.Quantity(l.Units)
		}
	}
}

// checkBucketsAgainstRecords verifies that each bucket's reserved, committed and shipped units match the records
// and receipts.
func (s *data) checkHolds(sums *recordSums) error {
	if sums.odd {
		return broken("a reservation has more units shipped than confirmed")
	}
	for no := range sums.reserved {
		b := s.stock.at(uint32(no))
		if b.accounts[accountReserved] != sums.reserved[no]+allocator.Quantity(b.kept) || b.forgotten < 0 ||
			b.accounts[accountCommitted] != sums.committed[no]+b.forgotten || b.gone < sums.away[no]+b.forgottenAway {
			return broken("bucket for SKU %s: reserved %d, committed %d (%d purged), shipped %d (%d purged), "+
				"but the records total %d reserved, %d committed and %d shipped",
				b.sku(), b.accounts[accountReserved], b.accounts[accountCommitted], b.forgotten, b.gone, b.forgottenAway,
				sums.reserved[no], sums.committed[no], sums.away[no])
		}
	}
	return nil
}

// checkBuyerCounters verifies that the per-buyer counters match the records, their index and their free list.
func (s *data) checkPurchases(sums *recordSums) error {
	used, reset := 0, 0
	buyers := s.purchases.countBuyers()
	if s.purchases.buyers != nil && len(buyers) != len(s.purchases.buyers) {
		return broken("counted %d buyers with units, expected %d", len(buyers), len(s.purchases.buyers))
	}
	for no := range sums.purchased {
		e := s.purchases.entries.At(uint32(no))
		if s.purchases.buyers != nil && buyers[e.buyer] != s.purchases.buyers[e.buyer] {
			return broken("a buyer has units of %d SKUs, expected %d", buyers[e.buyer], s.purchases.buyers[e.buyer])
		}
		if e.forgotten < 0 || e.units != sums.purchased[no]+e.forgotten {
			return broken("per-buyer counter %d is %d (%d purged), but the records total %d",
				no, e.units, e.forgotten, sums.purchased[no])
		}
		if e.units == 0 {
			continue
		}
		if e.buyer == (allocator.Buyer{}) {
			reset++
			continue
		}
		used++
		if found := s.purchases.find(&e.buyer, e.bucket); found != uint32(no)+1 {
			return broken("per-buyer counter %d is indexed as %d", no, found)
		}
	}
	free := 0
	for next := s.purchases.free; next != 0 && free <= len(sums.purchased); free++ {
		next = s.purchases.entries.At(next - 1).next
	}
	if used != s.purchases.byPair.Len() || used+reset+free != len(sums.purchased) {
		return broken("per-buyer counter mismatch: %d in use, %d indexed, %d reset, %d free, %d total",
			used, s.purchases.byPair.Len(), reset, free, len(sums.purchased))
	}
	return nil
}

// checkBackorderQueues verifies that the backorder totals match the records. If an anchor has never transferred a
// SKU, its own reservations must account for all issued backorders.
func (s *data) checkBacklogs(sums *recordSums) error {
	backlogs := 0
	for no := range uint32(s.stock.buckets.Len()) {
		b := s.stock.at(no)
		alone := s.facts != 0 && b.anchor && b.flows == 0 && !b.policy.Deleted
		if alone && b.promised != sums.lacking[no] {
			return broken("bucket for SKU %s: %d units backordered, but the records total %d",
				b.sku(), b.promised, sums.lacking[no])
		}
		if b.backlog == 0 {
			continue
		}
		backlogs++
		if int(b.backlog) > s.stock.backlogs.Len() {
			return broken("bucket for SKU %s: backlog %d does not exist", b.sku(), b.backlog)
		}
		if l := s.stock.backlogs.At(b.backlog - 1); l.bucket != no || l.house != sums.ahead[no] {
			return broken("bucket for SKU %s: its backlog names bucket %d and %d units, but the records total %d",
				b.sku(), l.bucket, l.house, sums.ahead[no])
		}
	}
	if backlogs != s.stock.backlogs.Len() {
		return broken("counted %d backlogs, expected %d", backlogs, s.stock.backlogs.Len())
	}
	return nil
}

// checkWaitlists verifies that every waiting reservation is counted in its bucket. If this shard anchors the SKU,
// the reservation must also be on the SKU's waitlist.
func (s *data) checkLists() error {
	waiting, total := make([]uint32, s.stock.buckets.Len()), 0
	listed := make(map[ticket]bool)
	for at, l := range s.waits.lists {
		if len(l.tickets) == 0 || at > 0 && s.waits.lists[at-1].bucket >= l.bucket || !s.stock.at(l.bucket).listed {
			return broken("invalid waitlist %d in bucket %d", at, l.bucket)
		}
		for _, t := range l.tickets {
			if t.units < l.least || t.home == s.cfg.Shard && listed[t.ticket] {
				return broken("bucket %d: invalid waitlist entry %+v (smallest quantity %d)", l.bucket, t, l.least)
			}
			listed[t.ticket] = t.home == s.cfg.Shard
		}
	}
	for _, p := range s.records.All() {
		for i := range p.Count {
			r := &p.Records[i]
			if r.Status != allocator.StatusWaiting {
				continue
			}
			total++
			waiting[r.First.Bucket]++
			if t := (ticket{p.Seq(i), r.First.Units, s.cfg.Shard}); s.stock.at(r.First.Bucket).anchor && !listed[t] {
				return broken("reservation %d is waiting but is not on the waitlist", t.seq)
			}
		}
	}
	for no, n := range waiting {
		if b := s.stock.at(uint32(no)); b.waiting != n {
			return broken("counted %d waitlist entries for SKU %s, expected %d", n, b.sku(), b.waiting)
		}
	}
	if total != s.stock.waiting {
		return broken("counted %d waitlist entries, expected %d", total, s.stock.waiting)
	}
	return nil
}

// checkAllocations verifies that every allocation is unique, has units, and belongs to an existing SKU that this
// shard anchors.
func (s *data) checkLoans() error {
	for i, l := range s.loans {
		b := s.stock.at(l.bucket)
		if !b.anchor || b.policy.Deleted || l.units <= 0 || s.loans.find(l.bucket, l.home, l.at) != i {
			return broken("bucket for SKU %s: invalid temporary allocation %+v", b.sku(), l)
		}
	}
	return nil
}
