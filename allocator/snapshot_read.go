package allocator

import "io"

// Restore reads a state from a snapshot, which must be everything in r. It
// allocates only as data arrives, validates every reference, and checks all
// invariants at the end. It fails with ErrSnapshot, ErrInvariant or the error of
// r.
func Restore(r io.Reader) (*State, error) {
	in := newSnapshotReader(r)
	s := in.scalars()
	if in.err != nil {
		return nil, in.err
	}
	parts := []func(*State){in.buckets, in.flows, in.metadata, in.journals, in.purchases, in.outboxes, in.records}
	if in.version > 2 {
		parts = append(parts, in.receipts, in.recount, in.waitlists, in.loans, in.backlogs)
	}
	for _, part := range parts {
		if part(s); in.err != nil {
			return nil, in.err
		}
	}
	in.check(in.u64() == snapshotEnd, "no end mark")
	in.end()
	if in.err != nil {
		return nil, in.err
	}
	s.deriveForgotten()
	if err := s.CheckInvariants(); err != nil {
		return nil, err
	}
	return s, nil
}

// scalars reads the header, and all fields of fixed size.
func (r *snapshotReader) scalars() *State {
	r.check(r.u64() == snapshotMagic, "not a snapshot")
	r.version = r.u64()
	if r.version < 1 || r.version > snapshotVersion {
		r.fail("version %d, this program reads up to %d", r.version, snapshotVersion)
	}
	c := Config{Shard: ShardID(r.upTo(MaxShards, "shard"))}
	shards := r.u64()
	idle := shards >> 32
	c.Shards = int(uint32(shards))
	r.check(c.Shards <= MaxShards && idle < uint64(c.Shards), "bad number of shards")
	c.InUse = c.Shards - int(idle)
	c.Retention = Millis(r.upTo(uint64(MaxRetention), "retention"))
	c.ExpiryPerStamp = int(r.upTo(MaxExpiryPerStamp, "expiries per stamp"))
	r.check(c == c.withDefaults(), "bad configuration")
	if r.err != nil {
		return nil
	}
	s, err := New(c)
	if err != nil {
		r.fail("%v", err)
		return nil
	}
	s.clock.now = Millis(r.upTo(uint64(maxMoment), "log time"))
	s.clock.expired = int(r.upTo(MaxExpiryPerStamp, "expiries"))
	s.clock.released = int(r.upTo(releasesPerStamp, "releases"))
	s.history.hash, s.history.count, s.history.tail = r.u64(), r.u64(), r.u64()
	for i := range s.history.ring {
		s.history.ring[i] = checkpoint{r.u64(), r.u64()}
	}
	for i := range s.records.endedBy {
		s.records.endedBy[i] = r.u64()
	}
	s.records.retaken, s.stock.sends, s.stock.sent = r.u64(), r.u64(), Quantity(r.u64())
	if r.version > 1 {
		s.restored = Millis(r.upTo(uint64(maxMoment), "moment of a restore"))
	}
	if r.version > 3 {
		s.facts = Millis(r.upTo(uint64(maxMoment), "begin of facts"))
		r.check(s.facts > 0, "no begin of facts")
	}
	return s
}

func (r *snapshotReader) buckets(s *State) {
	for n := r.upTo(maxIndexed, "buckets"); n > 0 && r.err == nil; n-- {
		var b bucket
		if r.bucket(&b); r.err != nil {
			return
		}
		if _, twice := s.stock.findBorn(b.sku(), b.policy.Born); twice {
			r.fail("the SKU %s occurs twice", b.sku())
			return
		}
		no := s.stock.buckets.grow(s.stock.epoch)
		*s.stock.buckets.edit(no, s.stock.epoch) = b
		s.stock.noteWatch(no, b.policy.Watch)
		s.stock.regroup(no, &Policy{}, &b.policy)
		if b.anchor && b.policy.Deleted {
			s.stock.deleted.note(b.policy)
		}
		s.stock.byName.insert(b.hash(), no)
		for i, q := range b.accounts {
			s.stock.accounts[i] += q
		}
		s.stock.transit += b.inTransit
	}
}

// bucket reads one bucket with its name.
func (r *snapshotReader) bucket(b *bucket) {
	c := cursor{b: r.take(bucketBytes)}
	c.fixedPolicy(&b.policy)
	for i := range b.accounts {
		b.accounts[i] = Quantity(c.u64())
	}
	for _, q := range [...]*Quantity{&b.deposited, &b.adjusted, &b.received, &b.sent, &b.inTransit} {
		*q = Quantity(c.u64())
	}
	b.created, b.updated = Millis(c.u64()), Millis(c.u64())
	b.flows, b.metadata = c.u32(), c.u32()
	b.anchor, b.nameLen = c.bits(1) != 0, c.u8()
	if r.check(c.done() == "" && b.nameLen <= MaxSKULen, "bad bucket"); r.err != nil {
		return
	}
	copy(b.name[:], r.take(int(b.nameLen)))
	r.check(validSKU(b.sku()), "malformed SKU")
	if r.version > 2 {
		r.gone(b)
	}
	if r.version > 3 {
		c := cursor{b: r.take(countedBytes)}
		b.countedAt, b.promised = Millis(c.u64()), Quantity(c.u64())
		b.journal, b.backlog, b.kept = c.u32(), c.u32(), c.u32()
		c = cursor{b: r.take(int(c.u8()))}
		c.newerPolicy(&b.policy)
		r.check(c.done() == "", "bad bucket")
	}
}

// gone reads what has left the house from a bucket.
func (r *snapshotReader) gone(b *bucket) {
	c := cursor{b: r.take(goneBytes)}
	b.gone, b.told, b.elsewhere, b.forgottenAway = Quantity(c.u64()), Quantity(c.u64()), Quantity(c.u64()), Quantity(c.u64())
	b.shippedBefore, b.counted, b.short = Millis(c.u64()), Quantity(c.u64()), Quantity(c.u64())
	b.policy.Born, b.policy.BackorderLimit, b.pulled, b.policy.LowAt = Millis(c.u64()), Quantity(c.u64()), Quantity(c.u64()), Quantity(c.u64())
	b.quiet, b.supply, b.shipping = Millis(c.u64()), supply(c.u8()), c.bits(1) != 0
	r.check(c.done() == "" && min(b.policy.BackorderLimit, b.pulled, b.policy.LowAt) >= 0 && b.supply < supplyEnd, "bad bucket")
}

// newerPolicy reads what appendNewer wrote.
func (c *cursor) newerPolicy(p *Policy) {
	x := coder{cursor: *c}
	x.newerPolicy(p)
	*c = x.cursor
}

// fixedPolicy reads what appendFixed wrote.
func (c *cursor) fixedPolicy(p *Policy) {
	p.Version = c.u64()
	p.SafetyStock, p.MaxPerReservation, p.MaxPerBuyer = Quantity(c.u64()), Quantity(c.u64()), Quantity(c.u64())
	p.DefaultTTL, p.MaxTTL = Millis(c.u64()), Millis(c.u64())
	p.SaleStarts, p.SaleEnds = Millis(c.u64()), Millis(c.u64())
	p.LateConfirm = LateConfirm(c.u8())
	bits, more := c.bits(4), c.bits(3)
	p.Paused, p.RequireToken, p.Short, p.Deleted = bits&1 != 0, bits&2 != 0, bits&4 != 0, bits&8 != 0
	p.Watch, p.BuyerRequired, p.Composed = more&1 != 0, more&2 != 0, more&4 != 0
	ok := p.SafetyStock >= 0 && p.MaxPerReservation >= 0 && p.MaxPerBuyer >= 0 && p.DefaultTTL >= 0 &&
		p.MaxTTL >= 0 && max(p.DefaultTTL, p.MaxTTL) <= MaxTTL && p.LateConfirm <= LateConfirmReject
	c.check(ok, "bad policy")
}

func (r *snapshotReader) flows(s *State) {
	n := r.upTo(maxIndexed, "flows")
	for i := uint64(0); i < n && r.err == nil; i++ {
		c := cursor{b: r.take(flowBytes)}
		f := flow{sent: Quantity(c.u64()), acked: Quantity(c.u64()), received: Quantity(c.u64())}
		f.bucket, f.next, f.peer = c.u32(), c.u32(), ShardID(c.u16())
		r.check(uint64(f.next) <= n, "bad flow")
		*s.stock.flows.edit(s.stock.flows.grow(s.stock.epoch), s.stock.epoch) = f
	}
	for no := range uint32(s.stock.buckets.n) {
		r.check(uint64(s.stock.at(no).flows) <= n, "bad flow of a bucket")
	}
}

func (r *snapshotReader) metadata(s *State) {
	n := r.upTo(uint64(s.stock.buckets.n), "metadata")
	for i := uint64(0); i < n && r.err == nil; i++ {
		text := r.bytes(int(r.upTo(MaxMetadataLen, "length of metadata")))
		*s.stock.metadata.edit(s.stock.metadata.grow(s.stock.epoch), s.stock.epoch) = text
		s.stock.meta += int64(len(text))
	}
	for no := range uint32(s.stock.buckets.n) {
		r.check(uint64(s.stock.at(no).metadata) <= n, "bad metadata of a bucket")
	}
}

func (r *snapshotReader) journals(s *State) {
	n := uint64(0)
	if r.version > 3 {
		n = r.upTo(uint64(s.stock.buckets.n), "journals")
	}
	for i := uint64(0); i < n && r.err == nil; i++ {
		j := s.stock.journals.edit(s.stock.journals.grow(s.stock.epoch), s.stock.epoch)
		j.epoch = s.stock.epoch
		for m := r.upTo(maxIndexed, "changes in a journal"); m > 0 && r.err == nil; m-- {
			b := booking{units: Quantity(r.u64()), at: Millis(r.upTo(uint64(maxMoment), "time of a change"))}
			r.check(len(j.all) == 0 || j.all[len(j.all)-1].at < b.at, "journal out of order")
			j.all = append(j.all, b)
		}
	}
	for no := range uint32(s.stock.buckets.n) {
		r.check(uint64(s.stock.at(no).journal) <= n, "bad journal of a bucket")
	}
}

func (r *snapshotReader) purchases(s *State) {
	p := &s.purchases
	n := r.upTo(maxIndexed, "purchases")
	p.free = uint32(r.upTo(n, "free purchase"))
	for i := uint64(0); i < n && r.err == nil; i++ {
		c := cursor{b: r.take(purchaseBytes)}
		e := purchase{buyer: c.bytes16(), units: Quantity(c.u64()), bucket: c.u32(), next: c.u32()}
		r.check(uint64(e.next) <= n && (e.units == 0 || int(e.bucket) < s.stock.buckets.n), "bad purchase")
		no := p.entries.grow(p.epoch)
		*p.entries.edit(no, p.epoch) = e
		if e.units != 0 && e.buyer != (Buyer{}) {
			p.byPair.insert(hashPurchase(&e.buyer, e.bucket), no)
		}
	}
}

func (r *snapshotReader) outboxes(s *State) {
	for i := range s.received {
		s.received[i] = r.upTo(MaxSeq, "message number")
	}
	for to := range s.outboxes {
		box := &s.outboxes[to]
		acked, sent := r.upTo(MaxSeq, "message number"), r.upTo(MaxSeq, "message number")
		r.check(acked <= sent && sent-acked <= maxIndexed, "outbox too long")
		box.acked, box.sent = acked, acked
		for box.sent < sent && r.err == nil {
			c := cursor{b: r.take(letterBytes)}
			l := outboxEntry{quantity: Quantity(c.u64()), bucket: c.u32()}
			if r.version > 2 {
				r.letter(&l, s.stock.buckets.n)
			}
			r.check(int(l.bucket) < s.stock.buckets.n && (l.quantity >= 0 || l.kind.gone() || l.kind == MessagePromised), "bad message")
			if l.kind.gone() && r.err == nil {
				s.stock.buckets.edit(l.bucket, s.stock.epoch).telling = true
			}
			box.push(l)
		}
	}
}

// letter reads what kind of message it is, and its ticket.
func (r *snapshotReader) letter(l *outboxEntry, n int) {
	if r.version > 3 {
		c := cursor{b: r.take(4 + 8)}
		kind := c.u32()
		l.kind, l.ticket = MessageKind(kind), c.u64()
		r.check(kind < uint32(messageEnd), "bad message")
	} else {
		for kind, bit := range letterBits {
			if l.bucket&bit != 0 {
				l.kind = MessageKind(kind)
			}
		}
		l.bucket &^= letterGone | letterBackordered | letterWaits | letterOffer | letterMoved
		if l.kind == MessageWaits || l.kind == MessageOffer || l.kind == MessageMoved {
			l.ticket = r.u64()
		}
	}
	switch l.kind {
	case MessageWaits, MessageOffer, MessageOfferAhead, MessageHeldAhead, MessageSoldAhead, MessageCame:
		r.check(l.ticket != 0 && l.ticket <= MaxSeq, "no ticket")
	case MessageLeft:
		r.check(l.ticket != 0 && l.ticket <= uint64(maxMoment), "no time")
	case MessageMoved:
		r.check(l.ticket&(1<<32-1) < uint64(n), "bad message")
	}
}

func (r *snapshotReader) waitlists(s *State) {
	s.waits.due = Millis(r.upTo(uint64(maxMoment), "time to serve the lists"))
	for n := r.upTo(uint64(s.stock.buckets.n), "waiting lists"); n > 0 && r.err == nil; n-- {
		r.waitlist(s)
	}
}

func (r *snapshotReader) loans(s *State) {
	for n := r.upTo(maxIndexed, "loans"); n > 0 && r.err == nil; n-- {
		l := loan{bucket: uint32(r.upTo(uint64(s.stock.buckets.n-1), "bucket")), at: Millis(r.upTo(uint64(maxMoment), "time")), units: Quantity(r.u64())}
		l.home = SKU(r.bytes(int(r.upTo(MaxSKULen, "length of a SKU"))))
		sorted := len(s.loans) == 0 || s.loans[len(s.loans)-1].bucket <= l.bucket
		if r.check(sorted && l.units > 0 && validSKU([]byte(l.home)), "bad loan"); r.err == nil {
			s.loans = append(s.loans, l)
		}
	}
}

func (r *snapshotReader) waitlist(s *State) {
	l := waitlist{bucket: uint32(r.upTo(uint64(s.stock.buckets.n-1), "bucket")), least: 1<<32 - 1}
	r.check(len(s.waits.lists) == 0 || s.waits.lists[len(s.waits.lists)-1].bucket < l.bucket, "waiting lists out of order")
	for n := r.upTo(MaxWaiting*MaxShards, "places of a waiting list"); n > 0 && r.err == nil; n-- {
		t := wish{ticket: r.ticket(s)}
		if r.version > 3 {
			t.behind = Millis(r.upTo(uint64(maxMoment), "end of a line"))
		}
		l.tickets, l.least = append(l.tickets, t), min(l.least, t.units)
	}
	if r.version > 3 {
		l.until, l.gathers = Millis(r.upTo(uint64(maxMoment), "end of gathering")), r.flag()
	}
	if r.check(len(l.tickets) > 0, "empty waiting list"); r.err == nil {
		s.stock.buckets.edit(l.bucket, s.stock.epoch).listed = true
		s.waits.lists = append(s.waits.lists, l)
	}
}

func (r *snapshotReader) ticket(s *State) ticket {
	seq, rest := r.upTo(MaxSeq, "sequence number"), r.u64()
	r.check(seq != 0 && uint32(rest) != 0 && uint32(rest) <= MaxQuantity && rest>>32 < uint64(s.cfg.Shards), "bad ticket")
	return ticket{seq: seq, home: ShardID(rest >> 32), units: uint32(rest)}
}

func (r *snapshotReader) backlogs(s *State) {
	if r.version < 4 {
		return
	}
	word := r.upTo(1<<33-1, "turn of sales")
	s.turnOfSales, s.behind, s.clock.allotted = SalesTurn(word>>1), word&1 != 0, int(r.upTo(allotsPerStamp, "tickets served"))
	s.receipts.spared = int(r.upTo(uint64(len(s.receipts.pages)), "pages with pre-orders"))
	for n := r.upTo(uint64(s.stock.buckets.n), "backlogs"); n > 0 && r.err == nil; n-- {
		l := s.stock.backlogs.edit(s.stock.backlogs.grow(s.stock.epoch), s.stock.epoch)
		l.bucket, l.house = uint32(r.upTo(uint64(s.stock.buckets.n-1), "bucket")), Quantity(r.u64())
		l.sold, l.held = r.queue(s), r.queue(s)
	}
}

func (r *snapshotReader) queue(s *State) (q queue) {
	n := r.upTo(maxIndexed, "tickets")
	for q.given = uint32(r.upTo(MaxQuantity, "units")); n > 0 && r.err == nil; n-- {
		q.tickets = append(q.tickets, r.ticket(s))
	}
	r.check(q.given == 0 || len(q.tickets) > 0 && q.given < q.tickets[0].units, "bad ticket")
	return q
}
