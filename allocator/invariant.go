package allocator

import "fmt"

// CheckInvariants checks all redundant data: sums over records against buckets
// and counters, indexes against their targets, queues against what is due. It
// reads the whole state: about a second for ten million reservations. It fails
// with ErrInvariant.
func (s *data) CheckInvariants() error {
	sums := s.newRecordSums()
	for _, check := range [...]func() error{
		s.checkBuckets,
		s.checkOutboxes,
		func() error { return s.checkRecords(&sums) },
		func() error { return s.checkReceipts(&sums) },
		func() error { return s.checkHolds(&sums) },
		func() error { return s.checkPurchases(&sums) },
		func() error { return s.checkBacklogs(&sums) },
		s.checkLists,
		s.checkLoans,
		s.checkQueues,
	} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// recordSums are sums over the records and receipts in memory.
type recordSums struct {
	stock     *stock
	reserved  []Quantity // by bucket
	committed []Quantity // by bucket
	away      []Quantity // by bucket: sold, and shipped
	ahead     []Quantity // by bucket: the part of committed that is of pre-orders
	lacking   []Quantity // by bucket: held or sold, and not come
	purchased []Quantity // by counter
	odd       bool       // more was shipped of a line than sold
}

func (s *data) newRecordSums() recordSums {
	return recordSums{
		stock:     &s.stock,
		reserved:  make([]Quantity, s.stock.buckets.n),
		committed: make([]Quantity, s.stock.buckets.n),
		away:      make([]Quantity, s.stock.buckets.n),
		ahead:     make([]Quantity, s.stock.buckets.n),
		lacking:   make([]Quantity, s.stock.buckets.n),
		purchased: make([]Quantity, s.purchases.entries.n),
	}
}

func broken(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvariant, fmt.Sprintf(format, args...))
}

// checkBuckets checks every bucket, its name, its flows, and the totals.
func (s *data) checkBuckets() error {
	var accounts [accountCount]Quantity
	flows := 0
	for no := range uint32(s.stock.buckets.n) {
		b := s.stock.at(no)
		if err := b.check(); err != nil {
			return err
		}
		if found, ok := s.stock.findBorn(b.sku(), b.policy.Born); !ok || found != no {
			return broken("the name %s of bucket %d leads to %d, %v", b.sku(), no, found, ok)
		}
		if b.anchor != (Anchor(b.sku(), s.cfg.InUse) == s.cfg.Shard) {
			return broken("bucket of %s: anchor is %v", b.sku(), b.anchor)
		}
		if b.short < 0 || !b.anchor && (b.short > b.accounts[accountAvailable] || b.counted|b.elsewhere != 0) {
			return broken("bucket of %s: short of %d, counted %d, %d gone elsewhere, anchor %v", b.sku(), b.short, b.counted, b.elsewhere, b.anchor)
		}
		n, err := s.checkFlows(no, b)
		if err != nil {
			return err
		}
		flows += n
		for i, q := range b.accounts {
			accounts[i] += q
		}
	}
	if accounts != s.stock.accounts || flows != s.stock.flows.n || s.stock.byName.count != s.stock.buckets.n {
		return broken("totals %v of %v, flows %d of %d, names %d of %d", s.stock.accounts, accounts,
			flows, s.stock.flows.n, s.stock.byName.count, s.stock.buckets.n)
	}
	return nil
}

// checkFlows checks that a bucket's flows are in order and add up.
func (s *data) checkFlows(no uint32, b *bucket) (n int, err error) {
	var sent, acked, received Quantity
	peer := -1
	for next := b.flows; next != 0; n++ {
		f := s.stock.flows.at(next - 1)
		if f.bucket != no || int(f.peer) <= peer || int(f.peer) >= s.cfg.Shards || min(f.sent-f.acked, f.acked, f.received) < 0 {
			return n, broken("bucket of %s: flow with %d after %d: %+v", b.sku(), f.peer, peer, *f)
		}
		peer, next = int(f.peer), f.next
		sent, acked, received = sent+f.sent, acked+f.acked, received+f.received
	}
	if sent != b.sent || sent-acked != b.inTransit || received != b.received {
		return n, broken("bucket of %s: flows sum to %d sent, %d of them acknowledged, %d received, not %d, %d, %d",
			b.sku(), sent, acked, received, b.sent, b.sent-b.inTransit, b.received)
	}
	return n, nil
}

// checkOutboxes adds up what is in transit.
func (s *data) checkOutboxes() error {
	transit := make([]Quantity, s.stock.buckets.n)
	total := Quantity(0)
	for to := range s.outboxes {
		box := &s.outboxes[to]
		if box.acked > box.sent || ShardID(to) == s.cfg.Shard && box.sent+s.received[to] != 0 {
			return broken("outbox to %d: sent %d, acknowledged %d", to, box.sent, box.acked)
		}
		for seq := box.acked + 1; seq <= box.sent; seq++ {
			l := box.at(seq)
			transit[l.bucket] += l.units()
			total += l.units()
		}
	}
	for no, q := range transit {
		if b := s.stock.at(uint32(no)); b.inTransit != q {
			return broken("bucket of %s: %d in transit, outboxes hold %d", b.sku(), b.inTransit, q)
		}
	}
	if total != s.stock.transit {
		return broken("%d in transit, outboxes hold %d", s.stock.transit, total)
	}
	return nil
}

// checkRecords checks every page and its records, and adds them up.
func (s *data) checkRecords(sums *recordSums) error {
	t := &s.records
	count, live, pages := 0, 0, 0
	for slot, p := range t.pages {
		if p == nil {
			continue
		}
		if found, ok := t.slotOf(p.number); !ok || found != uint32(slot) {
			return broken("page %d in slot %d is looked for in %d, %v", p.number, slot, found, ok)
		}
		open, err := s.checkPage(uint32(slot), p, sums)
		if err != nil {
			return err
		}
		if open != p.open {
			return broken("page %d: %d open, not %d", p.number, open, p.open)
		}
		count, live, pages = count+p.count, live+open, pages+1
	}
	if count != t.count || live != t.live || t.byKey.count != count+s.receipts.keys() || t.byNumber.count != pages {
		return broken("%d records of %d, %d live of %d, %d keys, %d pages of %d",
			count, t.count, live, t.live, t.byKey.count, pages, t.byNumber.count)
	}
	return nil
}

// checkPage checks the records of a page, and adds them up.
func (s *data) checkPage(slot uint32, p *page, sums *recordSums) (open int, err error) {
	lastEnded := Millis(0)
	for i := range p.count {
		r := &p.records[i]
		if h, _, ok := s.find(&r.key); !ok || h != (handle{slot, i}) {
			return 0, broken("record %d: its key leads to %v, %v", p.seq(i), h, ok)
		}
		if (p.expires[i]&endedBit == 0) != r.status.open() {
			return 0, broken("record %d is %v but runs out at %x", p.seq(i), r.status, p.expires[i])
		}
		if r.status.open() {
			open++
		}
		lastEnded = max(lastEnded, r.ended)
		if r.kind == KindReserve {
			sums.add(p, i)
		}
	}
	for i := p.count; i < pageRecords; i++ {
		if p.expires[i] != never {
			return 0, broken("page %d: something runs out at %d, where no record is", p.number, i)
		}
	}
	if lastEnded != p.lastEnded {
		return 0, broken("page %d: last ended at %d, not %d", p.number, lastEnded, p.lastEnded)
	}
	return open, nil
}

// addReceipts adds what the receipts say was sold.
func (sums *recordSums) addReceipts(t *receipts) {
	for _, p := range t.pages {
		for i := range p.receipts {
			r := &p.receipts[i]
			for j, l := range p.linesOf(r) {
				sums.sell(l.bucket, l.units, p.endedAt(r), p.moves.of(r.place, j))
			}
		}
	}
}

// sell adds a sold line.
func (sums *recordSums) sell(bucket, units uint32, sold Millis, m move) {
	away := sums.stock.away(bucket, units, sold, m)
	if m.waits() {
		sums.ahead[bucket] += Quantity(units) - away
		sums.odd = sums.odd || Quantity(m.backordered) > Quantity(units)-away || sums.stock.at(bucket).backlog == 0
	}
	sums.lacking[bucket] += Quantity(m.backordered)
	sums.committed[bucket] += Quantity(units) - away
	sums.away[bucket] += away
	sums.odd = sums.odd || away > Quantity(units) || away < 0
}

// checkReceipts checks the receipts, and adds them up.
func (s *data) checkReceipts(sums *recordSums) error {
	t := &s.receipts
	count, lines := 0, 0
	for i, p := range t.pages {
		_, recorded := s.records.slotOf(p.number)
		if recorded || i > 0 && p.number <= t.pages[i-1].number || t.keep == 0 {
			return broken("receipts of page %d, which has records: %v", p.number, recorded)
		}
		for key, place := range p.keys() {
			if !s.records.leads(key, handle{p.slot, int(place)}) {
				return broken("receipts of page %d: the key at %d does not lead there", p.number, place)
			}
		}
		count, lines = count+len(p.receipts), lines+len(p.lines)
	}
	if count != t.count || lines != t.lines {
		return broken("%d receipts of %d, %d lines of %d", count, t.count, lines, t.lines)
	}
	sums.addReceipts(t)
	return nil
}

func (sums *recordSums) add(p *page, at int) {
	r := &p.records[at]
	for i := range int(r.lines) {
		l := p.line(r, i)
		switch r.status {
		case StatusReserved:
			sums.reserved[l.bucket] += Quantity(l.units)
			sums.lacking[l.bucket] += Quantity(p.moves.of(uint8(at), i).backordered)
		case StatusConfirmed:
			sums.sell(l.bucket, l.units, r.ended, p.moves.of(uint8(at), i))
		}
		if l.purchase != 0 {
			sums.purchased[l.purchase-1] += Quantity(l.units)
		}
	}
}

// checkHolds compares the buckets with the records.
func (s *data) checkHolds(sums *recordSums) error {
	if sums.odd {
		return broken("more was shipped of a reservation than it has sold")
	}
	for no := range sums.reserved {
		b := s.stock.at(uint32(no))
		if b.accounts[accountReserved] != sums.reserved[no]+Quantity(b.kept) || b.forgotten < 0 ||
			b.accounts[accountCommitted] != sums.committed[no]+b.forgotten || b.gone < sums.away[no]+b.forgottenAway {
			return broken("bucket of %s: reserved %d, committed %d, %d of them forgotten, gone %d, %d of them forgotten; the records say %d, %d, %d",
				b.sku(), b.accounts[accountReserved], b.accounts[accountCommitted], b.forgotten, b.gone, b.forgottenAway,
				sums.reserved[no], sums.committed[no], sums.away[no])
		}
	}
	return nil
}

// checkPurchases compares the buyers' counters with the records.
func (s *data) checkPurchases(sums *recordSums) error {
	used, reset := 0, 0
	buyers := s.purchases.countBuyers()
	if s.purchases.buyers != nil && len(buyers) != len(s.purchases.buyers) {
		return broken("%d buyers have units, not %d", len(buyers), len(s.purchases.buyers))
	}
	for no := range sums.purchased {
		e := s.purchases.entries.at(uint32(no))
		if s.purchases.buyers != nil && buyers[e.buyer] != s.purchases.buyers[e.buyer] {
			return broken("a buyer has units of %d SKUs, not %d", buyers[e.buyer], s.purchases.buyers[e.buyer])
		}
		if e.forgotten < 0 || e.units != sums.purchased[no]+e.forgotten {
			return broken("counter %d stands at %d, %d of them forgotten; the records say %d",
				no, e.units, e.forgotten, sums.purchased[no])
		}
		if e.units == 0 {
			continue
		}
		if e.buyer == (Buyer{}) {
			reset++
			continue
		}
		used++
		if found := s.purchases.find(&e.buyer, e.bucket); found != uint32(no)+1 {
			return broken("counter %d is looked for in %d", no, found)
		}
	}
	free := 0
	for next := s.purchases.free; next != 0 && free <= len(sums.purchased); free++ {
		next = s.purchases.entries.at(next - 1).next
	}
	if used != s.purchases.byPair.count || used+reset+free != len(sums.purchased) {
		return broken("%d counters in use, %d found by their buyers, %d reset, %d free, %d in all",
			used, s.purchases.byPair.count, reset, free, len(sums.purchased))
	}
	return nil
}

// checkBacklogs compares what is kept of pre-orders with the records. A shard that sells alone has all that were promised.
func (s *data) checkBacklogs(sums *recordSums) error {
	backlogs := 0
	for no := range uint32(s.stock.buckets.n) {
		b := s.stock.at(no)
		if alone := s.facts != 0 && b.anchor && b.flows == 0 && !b.policy.Deleted; alone && b.promised != sums.lacking[no] {
			return broken("bucket of %s: %d promised, the records lack %d", b.sku(), b.promised, sums.lacking[no])
		}
		if b.backlog == 0 {
			continue
		}
		if backlogs++; int(b.backlog) > s.stock.backlogs.n {
			return broken("bucket of %s: no backlog %d", b.sku(), b.backlog)
		}
		if l := s.stock.backlogs.at(b.backlog - 1); l.bucket != no || l.house != sums.ahead[no] {
			return broken("bucket of %s: backlog of bucket %d with %d units; the records say %d", b.sku(), l.bucket, l.house, sums.ahead[no])
		}
	}
	if backlogs != s.stock.backlogs.n {
		return broken("%d backlogs of %d", backlogs, s.stock.backlogs.n)
	}
	return nil
}

// checkLists checks that whoever waits is counted, and has a place on the SKU's list if that is here.
func (s *data) checkLists() error {
	waiting, total := make([]uint32, s.stock.buckets.n), 0
	listed := make(map[ticket]bool)
	for at, l := range s.waits.lists {
		if len(l.tickets) == 0 || at > 0 && s.waits.lists[at-1].bucket >= l.bucket || !s.stock.at(l.bucket).listed {
			return broken("bad waiting list %d of bucket %d", at, l.bucket)
		}
		for _, t := range l.tickets {
			if t.units < l.least || t.home == s.cfg.Shard && listed[t.ticket] {
				return broken("bucket %d: bad place on the waiting list: %+v, least %d", l.bucket, t, l.least)
			}
			listed[t.ticket] = t.home == s.cfg.Shard
		}
	}
	for _, p := range s.records.pages {
		for i := 0; p != nil && i < p.count; i++ {
			r := &p.records[i]
			if r.status != StatusWaiting {
				continue
			}
			total++
			waiting[r.first.bucket]++
			if t := (ticket{p.seq(i), r.first.units, s.cfg.Shard}); s.stock.at(r.first.bucket).anchor && !listed[t] {
				return broken("reservation %d waits, and is not on the list", t.seq)
			}
		}
	}
	for no, n := range waiting {
		if b := s.stock.at(uint32(no)); b.waiting != n {
			return broken("%d wait for %s, not %d", n, b.sku(), b.waiting)
		}
	}
	if total != s.stock.waiting {
		return broken("%d wait, not %d", total, s.stock.waiting)
	}
	return nil
}

// checkLoans checks what SKUs are to give back to others.
func (s *data) checkLoans() error {
	for i, l := range s.loans {
		if b := s.stock.at(l.bucket); !b.anchor || b.policy.Deleted || l.units <= 0 || s.loans.find(l.bucket, l.home, l.at) != i {
			return broken("bucket of %s: bad loan %+v", b.sku(), l)
		}
	}
	return nil
}

// checkQueues checks that every page is queued for its next event only.
func (s *data) checkQueues() error {
	t := &s.records
	for slot, p := range t.pages {
		expiry, release := t.expiry.of(uint32(slot)), t.release.of(uint32(slot))
		if p == nil {
			if expiry != nil || release != nil {
				return broken("a free slot %d waits for something", slot)
			}
			continue
		}
		first, _ := p.nextExpiry()
		sealed := p.open == 0 && p.number < t.next/pageRecords
		switch {
		case (expiry != nil) != (p.open > 0), (release != nil) != sealed:
			return broken("page %d with %d open waits for the wrong thing", p.number, p.open)
		case expiry != nil && (expiry.number != p.number || uint64(expiry.at) > first):
			return broken("page %d: the next expiry is %d, not %d", p.number, first, expiry.at)
		case release != nil && (release.number != p.number || release.at != t.releaseAt(p)):
			return broken("page %d: released at %d, not %d", p.number, release.at, t.releaseAt(p))
		}
	}
	if e := t.expiry.top(); e != nil && t.pages[e.slot].expires[e.record] != uint64(e.at) {
		return broken("the first expiry %d is none", e.at)
	}
	if err := t.expiry.check(); err != nil {
		return err
	}
	return t.release.check()
}

// check checks the order of a heap and that every entry knows its place.
func (h *pageHeap) check() error {
	for i := range h.entries {
		e := &h.entries[i]
		if i > 0 && e.before(&h.entries[(i-1)/2]) {
			return broken("page %d at %d waits behind a later one", e.number, e.at)
		}
		if int(e.slot) >= len(h.places) || h.places[e.slot] != uint32(i+1) {
			return broken("page %d is not where it should wait", e.number)
		}
	}
	return nil
}
