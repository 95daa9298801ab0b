package ledger

import (
	"io"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// ErrSnapshot is wrapped with a reason when a snapshot is damaged, incomplete, or of another version.
var ErrSnapshot = container.ErrSnapshot

// Restore reads a state from a snapshot, which must be the entire contents of r. It allocates memory only as data
// arrives, validates every reference, and checks all invariants at the end. On failure, it returns ErrSnapshot,
// ErrInvariant or the error from r.
func Restore(r io.Reader) (*State, error) {
	in := reader{container.NewReader(r)}
	s := in.scalars()
	if in.Err != nil {
		return nil, in.Err
	}
	parts := []func(*State){in.buckets, in.flows, in.metadata, in.journals, in.purchases, in.outboxes, in.records}
	if in.Version > 2 {
		parts = append(parts, in.recount, in.waitlists, in.loans, in.backlogs)
	}
	if in.Version > 4 {
		parts = append(parts, in.bulkJobs)
	}
	for _, part := range parts {
		part(s)
		if in.Err != nil {
			return nil, in.Err
		}
	}
	in.Check(in.U64() == snapshotEnd, "missing end marker")
	in.End()
	if in.Err != nil {
		return nil, in.Err
	}
	s.deriveForgotten()
	if err := s.CheckInvariants(); err != nil {
		return nil, err
	}
	return s, nil
}

// snapshotReader reads the sections of a snapshot. It keeps the first error in Err.
type reader struct{ *container.Reader }

func (r reader) quantity() allocator.Quantity { return allocator.Quantity(r.U64()) }

func (r reader) moment(what string) allocator.Millis {
	return allocator.Millis(r.UpTo(uint64(allocator.MaxMoment), what))
}

// readScalars reads the header and all fixed-size fields, and returns a new state with those values. It returns nil
// if the header is invalid.
func (r reader) scalars() *State {
	r.Check(r.U64() == snapshotMagic, "not a snapshot")
	r.Version = r.U64()
	if r.Version < 1 || r.Version > snapshotVersion {
		r.Fail("unsupported version %d (this binary reads up to version %d)", r.Version, snapshotVersion)
	}
	c := Config{Shard: allocator.ShardID(r.UpTo(allocator.MaxShards, "shard"))}
	shards := r.U64()
	idle := shards >> 32
	c.Shards = int(uint32(shards))
	r.Check(c.Shards <= allocator.MaxShards && idle < uint64(c.Shards), "bad number of shards")
	c.InUse = c.Shards - int(idle)
	c.Retention = allocator.Millis(r.UpTo(uint64(allocator.MaxRetention), "retention"))
	c.ExpiryPerStamp = int(r.UpTo(MaxExpiryPerStamp, "expiries per timestamp"))
	r.Check(c == c.withDefaults(), "bad configuration")
	if r.Err != nil {
		return nil
	}
	s, err := New(c)
	if err != nil {
		r.Fail("%v", err)
		return nil
	}
	s.clock.now = r.moment("log time")
	s.clock.expired = int(r.UpTo(MaxExpiryPerStamp, "expiries"))
	s.clock.released = int(r.UpTo(releasesPerStamp, "releases"))
	s.history.hash = r.U64()
	s.history.count = r.U64()
	s.history.tail = r.U64()
	for i := range s.history.ring {
		s.history.ring[i] = checkpoint{r.U64(), r.U64()}
	}
	for i := range s.records.EndedBy {
		s.records.EndedBy[i] = r.U64()
	}
	s.records.Retaken = r.U64()
	s.stock.sends = r.U64()
	s.stock.sent = r.quantity()
	if r.Version > 1 {
		s.restored = r.moment("restore time")
	}
	if r.Version > 3 {
		s.facts = r.moment("start of stock movement tracking")
		r.Check(s.facts > 0, "missing start of stock movement tracking")
	}
	if r.Version > 4 {
		s.rules = allocator.Rules(r.UpTo(uint64(allocator.NewestRules), "rules version"))
		r.Check(s.usesRules6(), "missing rules version")
	}
	return s
}

func (r reader) buckets(s *State) {
	for n := r.UpTo(container.MaxIndexed, "buckets"); n > 0 && r.Err == nil; n-- {
		var b bucket
		r.bucket(&b)
		if r.Err != nil {
			return
		}
		if _, twice := s.stock.findBorn(b.sku(), b.policy.Born); twice {
			r.Fail("duplicate SKU %s", b.sku())
			return
		}
		no := s.stock.buckets.Grow(s.stock.epoch)
		*s.stock.buckets.Edit(no, s.stock.epoch) = b
		s.stock.noteWatch(no, b.policy.Watch)
		s.stock.regroup(no, &allocator.Policy{}, &b.policy)
		if b.anchor && b.policy.Deleted {
			s.stock.deleted.note(b.policy)
		}
		s.stock.byName.Insert(b.hash(), no)
		for i, q := range b.accounts {
			s.stock.accounts[i] += q
		}
		s.stock.transit += b.inTransit
	}
}

// readBucket reads one bucket, including its SKU name.
func (r reader) bucket(b *bucket) {
	r.Check(b.policy.ReadFixed(r.Take(allocator.PolicyBytes)), "bad policy")
	for i := range b.accounts {
		b.accounts[i] = r.quantity()
	}
	for _, q := range [...]*allocator.Quantity{&b.deposited, &b.adjusted, &b.received, &b.sent, &b.inTransit} {
		*q = r.quantity()
	}
	b.created, b.updated = allocator.Millis(r.U64()), allocator.Millis(r.U64())
	b.flows, b.metadata = r.U32(), r.U32()
	b.anchor, b.nameLen = r.Bits(1) != 0, r.U8()
	r.Check(b.nameLen <= allocator.MaxSKULen, "bad bucket")
	if r.Err != nil {
		return
	}
	copy(b.name[:], r.Take(int(b.nameLen)))
	r.Check(allocator.ValidSKU(b.sku()), "malformed SKU")
	if r.Version > 2 {
		r.gone(b)
	}
	if r.Version > 3 {
		b.countedAt = allocator.Millis(r.U64())
		b.promised = r.quantity()
		b.journal = r.U32()
		b.backlog = r.U32()
		b.kept = r.U32()
		r.Check(b.policy.ReadNewer(r.Take(int(r.U8()))), "bad policy")
	}
	if r.Version > 4 {
		b.policy.InternalChanges = r.UpTo(b.policy.Version, "internal policy changes")
		b.lastPause = allocator.PauseChange{Version: r.UpTo(b.policy.Version, "pause version"), Job: r.U64()}
		b.bookedCountAt = r.moment("count arrival time")
	}
}

// readBucketV3Fields reads the bucket fields that snapshot version 3 added, mainly for shipments, counts and stock
// alerts.
func (r reader) gone(b *bucket) {
	b.gone = r.quantity()
	b.told = r.quantity()
	b.elsewhere = r.quantity()
	b.forgottenAway = r.quantity()
	b.shippedBefore = allocator.Millis(r.U64())
	b.counted = r.quantity()
	b.short = r.quantity()
	b.policy.Born = allocator.Millis(r.U64())
	b.policy.BackorderLimit = r.quantity()
	b.pulled = r.quantity()
	b.policy.LowAt = r.quantity()
	b.quiet = allocator.Millis(r.U64())
	b.supply = supply(r.U8())
	b.shipping = r.Bits(1) != 0
	r.Check(min(b.policy.BackorderLimit, b.pulled, b.policy.LowAt) >= 0 && b.supply < supplyEnd, "bad bucket")
}

func (r reader) flows(s *State) {
	n := r.UpTo(container.MaxIndexed, "flows")
	for i := uint64(0); i < n && r.Err == nil; i++ {
		f := flow{sent: r.quantity(), acked: r.quantity(), received: r.quantity()}
		f.bucket = r.U32()
		f.next = r.U32()
		f.peer = allocator.ShardID(r.U16())
		r.Check(uint64(f.next) <= n, "bad flow")
		*s.stock.flows.Edit(s.stock.flows.Grow(s.stock.epoch), s.stock.epoch) = f
		if uint64(f.bucket) < uint64(s.stock.buckets.Len()) && s.stock.at(f.bucket).anchor {
			s.stock.anchoredFlows++
		}
	}
	for no := range uint32(s.stock.buckets.Len()) {
		r.Check(uint64(s.stock.at(no).flows) <= n, "bad bucket flow")
	}
}

func (r reader) metadata(s *State) {
	n := r.UpTo(uint64(s.stock.buckets.Len()), "metadata")
	for i := uint64(0); i < n && r.Err == nil; i++ {
		text := r.Bytes(int(r.UpTo(allocator.MaxMetadataLen, "metadata length")))
		*s.stock.metadata.Edit(s.stock.metadata.Grow(s.stock.epoch), s.stock.epoch) = text
		s.stock.meta += int64(len(text))
	}
	for no := range uint32(s.stock.buckets.Len()) {
		r.Check(uint64(s.stock.at(no).metadata) <= n, "bad bucket metadata")
	}
}

func (r reader) journals(s *State) {
	n := uint64(0)
	if r.Version > 3 {
		n = r.UpTo(uint64(s.stock.buckets.Len()), "journals")
	}
	for i := uint64(0); i < n && r.Err == nil; i++ {
		j := s.stock.journals.Edit(s.stock.journals.Grow(s.stock.epoch), s.stock.epoch)
		j.epoch = s.stock.epoch
		for m := r.UpTo(container.MaxIndexed, "stock movement count"); m > 0 && r.Err == nil; m-- {
			b := booking{units: r.quantity(), at: r.moment("stock movement time")}
			r.Check(len(j.all) == 0 || j.all[len(j.all)-1].at < b.at, "stock movements out of order")
			j.all = append(j.all, b)
		}
	}
	for no := range uint32(s.stock.buckets.Len()) {
		r.Check(uint64(s.stock.at(no).journal) <= n, "bad bucket stock movements")
	}
}

func (r reader) purchases(s *State) {
	p := &s.purchases
	n := r.UpTo(container.MaxIndexed, "purchases")
	p.free = uint32(r.UpTo(n, "free purchase"))
	for i := uint64(0); i < n && r.Err == nil; i++ {
		e := purchase{buyer: r.Bytes16(), units: r.quantity(), bucket: r.U32(), next: r.U32()}
		r.Check(uint64(e.next) <= n && (e.units == 0 || int(e.bucket) < s.stock.buckets.Len()), "bad purchase")
		no := p.entries.Grow(p.epoch)
		*p.entries.Edit(no, p.epoch) = e
		if e.units != 0 && e.buyer != (allocator.Buyer{}) {
			p.byPair.Insert(hashPurchase(&e.buyer, e.bucket), no)
		}
	}
}

func (r reader) outboxes(s *State) {
	for i := range s.received {
		s.received[i] = r.UpTo(allocator.MaxSeq, "message number")
	}
	for to := range s.outboxes {
		box := &s.outboxes[to]
		acked, sent := r.UpTo(allocator.MaxSeq, "message number"), r.UpTo(allocator.MaxSeq, "message number")
		r.Check(acked <= sent && sent-acked <= container.MaxIndexed, "outbox too long")
		box.acked, box.sent = acked, acked
		for box.sent < sent && r.Err == nil {
			l := outboxEntry{quantity: r.quantity(), bucket: r.U32()}
			if r.Version > 2 {
				r.letter(&l, s.stock.buckets.Len())
			}
			validQuantity := l.quantity >= 0 || l.kind.Gone() || l.kind == allocator.MessagePromised
			r.Check(int(l.bucket) < s.stock.buckets.Len() && validQuantity, "bad message")
			if l.kind.Gone() && r.Err == nil {
				s.stock.buckets.Edit(l.bucket, s.stock.epoch).telling = true
			}
			box.push(l)
		}
	}
}

// readMessageKindAndTicket reads and validates the kind and the ticket of an outbox entry.
func (r reader) letter(l *outboxEntry, n int) {
	if r.Version > 3 {
		kind := r.U32()
		l.kind, l.ticket = allocator.MessageKind(kind), r.U64()
		r.Check(kind == uint32(l.kind) && l.kind.Valid(), "bad message")
	} else {
		for kind, bit := range letterBits {
			if l.bucket&bit != 0 {
				l.kind = allocator.MessageKind(kind)
			}
		}
		l.bucket &^= letterGone | letterBackordered | letterWaits | letterOffer | letterMoved
		if l.kind == allocator.MessageWaits || l.kind == allocator.MessageOffer || l.kind == allocator.MessageMoved {
			l.ticket = r.U64()
		}
	}
	switch l.kind {
	case allocator.MessageWaits, allocator.MessageOffer, allocator.MessageOfferAhead,
		allocator.MessageHeldAhead, allocator.MessageSoldAhead, allocator.MessageCame:
		r.Check(l.ticket != 0 && l.ticket <= allocator.MaxSeq, "missing ticket")
	case allocator.MessageLeft, allocator.MessageReturned:
		r.Check(l.ticket != 0 && l.ticket <= uint64(allocator.MaxMoment), "missing time")
	case allocator.MessageMoved:
		r.Check(l.ticket&(1<<32-1) < uint64(n), "bad message")
	}
}

// readRecords reads the records and receipts, and counts the waitlist entries among them.
func (r reader) records(s *State) {
	s.records.Read(r.Reader, s.stock.buckets.Len(), s.purchases.entries.Len())
	for _, p := range s.records.All() {
		for i := 0; p.Open > 0 && i < p.Count; i++ {
			if rec := &p.Records[i]; rec.Status == allocator.StatusWaiting {
				s.stock.buckets.Edit(rec.First.Bucket, s.stock.epoch).waiting++
				s.stock.waiting++
			}
		}
	}
}

func (r reader) waitlists(s *State) {
	s.waits.due = r.moment("waitlist due time")
	for n := r.UpTo(uint64(s.stock.buckets.Len()), "waitlist count"); n > 0 && r.Err == nil; n-- {
		r.waitlist(s)
	}
}

func (r reader) loans(s *State) {
	for n := r.UpTo(container.MaxIndexed, "loans"); n > 0 && r.Err == nil; n-- {
		l := loan{bucket: uint32(r.UpTo(uint64(s.stock.buckets.Len()-1), "bucket")), at: r.moment("time"), units: r.quantity()}
		l.home = allocator.SKU(r.Bytes(int(r.UpTo(allocator.MaxSKULen, "SKU length"))))
		sorted := len(s.loans) == 0 || s.loans[len(s.loans)-1].bucket <= l.bucket
		r.Check(sorted && l.units > 0 && allocator.ValidSKU(l.home), "bad temporary allocation")
		if r.Err == nil {
			s.loans = append(s.loans, l)
		}
	}
}

func (r reader) waitlist(s *State) {
	l := waitlist{bucket: uint32(r.UpTo(uint64(s.stock.buckets.Len()-1), "bucket")), least: 1<<32 - 1}
	r.Check(len(s.waits.lists) == 0 || s.waits.lists[len(s.waits.lists)-1].bucket < l.bucket, "waitlists out of order")
	for n := r.UpTo(MaxWaiting*allocator.MaxShards, "waitlist length"); n > 0 && r.Err == nil; n-- {
		t := wish{ticket: r.ticket(s)}
		if r.Version > 3 {
			t.behind = r.moment("wait queue end time")
		}
		l.tickets = append(l.tickets, t)
		l.least = min(l.least, t.units)
	}
	if r.Version > 3 {
		l.until, l.gathers = r.moment("waitlist accumulation deadline"), r.Flag()
	}
	r.Check(len(l.tickets) > 0, "empty waitlist")
	if r.Err == nil {
		s.stock.buckets.Edit(l.bucket, s.stock.epoch).listed = true
		s.waits.lists = append(s.waits.lists, l)
	}
}

func (r reader) ticket(s *State) ticket {
	seq, rest := r.UpTo(allocator.MaxSeq, "sequence number"), r.U64()
	validUnits := uint32(rest) != 0 && uint32(rest) <= allocator.MaxQuantity
	r.Check(seq != 0 && validUnits && rest>>32 < uint64(s.cfg.Shards), "bad ticket")
	return ticket{seq: seq, home: allocator.ShardID(rest >> 32), units: uint32(rest)}
}

func (r reader) backlogs(s *State) {
	if r.Version < 4 {
		return
	}
	word := r.UpTo(1<<33-1, "sales stop counter")
	s.turnOfSales = allocator.SalesTurn(word >> 1)
	s.behind = word&1 != 0
	s.clock.allotted = int(r.UpTo(allotsPerStamp, "tickets served"))
	s.records.Receipts.Spared = int(r.UpTo(uint64(len(s.records.Receipts.Pages)), "pages with pre-orders"))
	for n := r.UpTo(uint64(s.stock.buckets.Len()), "backlogs"); n > 0 && r.Err == nil; n-- {
		l := s.stock.backlogs.Edit(s.stock.backlogs.Grow(s.stock.epoch), s.stock.epoch)
		l.bucket, l.house = uint32(r.UpTo(uint64(s.stock.buckets.Len()-1), "bucket")), r.quantity()
		l.sold, l.held = r.queue(s), r.queue(s)
	}
}

func (r reader) queue(s *State) (q queue) {
	n := r.UpTo(container.MaxIndexed, "tickets")
	q.given = uint32(r.UpTo(allocator.MaxQuantity, "units"))
	for ; n > 0 && r.Err == nil; n-- {
		q.tickets = append(q.tickets, r.ticket(s))
	}
	r.Check(q.given == 0 || len(q.tickets) > 0 && q.given < q.tickets[0].units, "bad ticket")
	return q
}
