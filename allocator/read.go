package allocator

// Reservation looks up a reservation; false if there is none or its retention is
// over.
func (s *data) Reservation(id ReservationID) (Reservation, bool) {
	if id.Shard != s.cfg.Shard {
		return Reservation{}, false
	}
	h, ok := s.records.byID(id.Seq)
	if !ok {
		return Reservation{}, false
	}
	p, r := s.records.at(h)
	if r.kind != KindReserve {
		return Reservation{}, false
	}
	return p.reservation(&s.stock, id, h.at), true
}

// Sale is Reservation also for what was sold and has only a receipt. That has no texts and, of a sale before BeginFacts, as the
// time when it was made that of the sale.
func (s *data) Sale(id ReservationID) (Reservation, bool) {
	r, ok := s.Reservation(id)
	if ok || id.Shard != s.cfg.Shard || id.Seq == 0 {
		return r, ok
	}
	page, at, ok := s.receipts.find(id.Seq)
	if !ok {
		return r, false
	}
	return s.receipts.pages[page].reservation(&s.stock, id.Shard, at), true
}

// reservation is a receipt as others read it.
func (p *receiptPage) reservation(s *stock, shard ShardID, at int) Reservation {
	r := &p.receipts[at]
	sold := p.endedAt(r)
	res := Reservation{
		ID: ReservationID{shard, p.seq(r)}, Status: StatusConfirmed, Created: p.createdAt(r), Expires: sold, Ended: sold, Revision: uint64(r.revision),
		Ready: p.moves.readyAt(r.place),
	}
	for i, l := range p.linesOf(r) {
		m := p.moves.of(r.place, i)
		if !m.waits() { // marks from before BeginFacts never fell
			m.backordered = 0
		}
		res.addLine(s, l.bucket, l.units, sold, m)
	}
	return res
}

// addLine adds a line of what was sold at a time, with what became of it.
func (r *Reservation) addLine(s *stock, bucket, units uint32, sold Millis, m move) {
	sku := s.buckets.at(bucket).sku().clone()
	r.Lines = append(r.Lines, Line{sku, Quantity(units)})
	r.Shipped = Line{SKU: sku}.addTo(r.Shipped, s.shipped(bucket, units, sold, m))
	r.Returned = Line{SKU: sku}.addTo(r.Returned, m.returned)
	r.Backordered = Line{SKU: sku}.addTo(r.Backordered, m.backordered)
}

// FirstOf gives the reservation that was made with the key of an encoded Reserve, as it was first answered but for its
// lines, or what is left of it (see Reservation.Receipt); false if there is none.
func (s *data) FirstOf(cmd []byte) (first Reservation, ok bool) {
	key, ok := ReserveKey(cmd)
	if !ok {
		return first, false
	}
	h, _, ok := s.find(&key)
	if !ok {
		return first, false
	}
	if s.records.pages[h.slot] == nil {
		for _, first = range s.OfKey(OpenFilter{Key: key, Sold: true}) {
			return first, true
		}
		return first, false
	}
	p, r := s.records.at(h)
	if r.kind != KindReserve {
		return first, false
	}
	first = p.reservation(&s.stock, ReservationID{s.cfg.Shard, p.seq(h.at)}, h.at)
	first.Expires = first.Created + Millis(r.ttl)
	return first, true
}

// SKUs lists the SKUs of which this shard has a bucket, the oldest bucket first.
func (s *data) SKUs() []SKU {
	var all []SKU
	for no := range uint32(s.stock.buckets.n) {
		if b := s.stock.at(no); !b.policy.Deleted {
			all = append(all, b.sku().clone())
		}
	}
	return all
}

// Bucket reports everything this shard knows of a SKU.
func (s *data) Bucket(sku SKU) BucketReport {
	report, no := s.level(sku)
	report.Vector = s.Vector()
	if report.Known {
		report.Metadata, report.Outbox = s.stock.metadataOf(no), s.inTransit(no)
		report.Loans = s.Loans(sku, maxMoment)
	}
	return report
}

// Level reports what other shards need to trade a SKU with this one: Bucket
// without outbox, vector and metadata, which only an audit needs.
func (s *data) Level(sku SKU) BucketReport {
	report, _ := s.level(sku)
	return report
}

// Metadata is what the SKU's anchor keeps with it.
func (s *data) Metadata(sku SKU) []byte {
	if no, ok := s.stock.find(sku); ok {
		return s.stock.metadataOf(no)
	}
	return nil
}

// level is Level that also returns the number of the bucket.
func (s *data) level(sku SKU) (report BucketReport, no uint32) {
	report = BucketReport{
		Shard: s.cfg.Shard, Shards: s.homes, SKU: sku,
		Stamp: s.clock.now, Applied: s.history.count, Hash: s.history.hash,
	}
	no, ok := s.stock.find(sku)
	if ok {
		s.stock.report(no, &report)
		report.Counting, report.Facts, report.Missing = s.counting(no), s.facts != 0, s.missing(s.stock.at(no))
	}
	return report, no
}

// Knows reports whether this shard has a bucket of a SKU.
func (s *data) Knows(sku SKU) bool {
	_, ok := s.stock.find(sku)
	return ok
}

// Sales is what a shard knows of the sales of a SKU.
type Sales struct {
	Unshipped bool // it has sold some that are still in the house, as far as it knows
	Shipping  bool // somebody has told that units were shipped
}

// Sales tells what this shard knows of the sales of a SKU.
func (s *data) Sales(sku SKU) (known Sales) {
	if no, ok := s.stock.find(sku); ok {
		b := s.stock.at(no)
		known = Sales{Unshipped: s.stock.mayHaveLeft(b) > 0, Shipping: b.shipping}
	}
	return known
}

// Rests lists SKUs that another shard anchors and that have some units for sale here, fewer than few. It looks at
// limit buckets from a number on, and returns the one to go on with. While an anchor has not acknowledged
// what it was sent, there are none for it: units on their way are for sale nowhere.
func (s *data) Rests(from, limit int, few Quantity) (rests []Line, next int) {
	next = min(from+limit, s.stock.buckets.n)
	for no := from; no < next; no++ {
		b := s.stock.at(uint32(no))
		if units := b.accounts[accountAvailable]; !b.anchor && units > 0 && units < few && s.toAnchor(b).len() == 0 {
			rests = append(rests, Line{b.sku().clone(), units})
		}
	}
	if next == s.stock.buckets.n {
		next = 0
	}
	return rests, next
}

// Available is how many units of a SKU are for sale in this shard.
func (s *data) Available(sku SKU) Quantity {
	no, ok := s.stock.find(sku)
	if !ok {
		return 0
	}
	return s.stock.at(no).accounts[accountAvailable]
}

// LevelMark identifies the state of a SKU's level: equal marks mean that nothing
// in it has changed.
type LevelMark struct {
	shards    int
	known     bool
	version   uint64 // of the policy
	accounts  [accountCount]Quantity
	stocked   Quantity
	sent      Quantity
	inTransit Quantity
	received  Quantity
}

// SamePolicy reports whether both marks have the same policy version.
func (m LevelMark) SamePolicy(o LevelMark) bool { return m.known == o.known && m.version == o.version }

// LevelMark costs a fraction of Level, to find out whether it has changed.
func (s *data) LevelMark(sku SKU) LevelMark {
	no, ok := s.stock.find(sku)
	if !ok {
		return LevelMark{shards: s.homes}
	}
	b := s.stock.at(no)
	return LevelMark{
		shards: s.homes, known: true, version: b.policy.Version, accounts: b.accounts,
		stocked: b.deposited + b.adjusted - b.gone, sent: b.sent, inTransit: b.inTransit, received: b.received,
	}
}

// report fills in a bucket's own data, without metadata.
func (s *stock) report(no uint32, r *BucketReport) {
	b := s.at(no)
	r.Known, r.Anchor, r.Policy, r.Created, r.Updated = true, b.anchor, b.policy, b.created, b.updated
	r.Deposited, r.Adjusted, r.Gone, r.Elsewhere, r.Shipping = b.deposited, b.adjusted, b.gone, b.elsewhere, b.shipping
	r.Counted, r.Short, r.Waiting = b.counted, b.short, int(b.waiting)
	r.Available, r.Reserved = b.accounts[accountAvailable], b.accounts[accountReserved]
	r.Committed, r.Safety = b.accounts[accountCommitted], b.accounts[accountSafety]
	for next := b.flows; next != 0; {
		f := s.flows.at(next - 1)
		r.Flows = append(r.Flows, Flow{Peer: f.peer, Sent: f.sent, Acked: f.acked, Received: f.received})
		next = f.next
	}
}

func (s *stock) metadataOf(no uint32) []byte {
	b := s.at(no)
	if b.metadata == 0 {
		return nil
	}
	return append([]byte(nil), *s.metadata.at(b.metadata - 1)...)
}

// inTransit lists the messages with units of a bucket. It only searches outboxes
// to peers that ever got some.
func (s *data) inTransit(no uint32) (all []InTransit) {
	b := s.stock.at(no)
	if b.inTransit == 0 {
		return nil
	}
	for next := b.flows; next != 0; {
		f := s.stock.flows.at(next - 1)
		if next = f.next; f.sent == 0 {
			continue
		}
		box := &s.outboxes[f.peer]
		for seq := box.acked + 1; seq <= box.sent; seq++ {
			if l := box.at(seq); l.bucket == no && l.units() > 0 {
				all = append(all, InTransit{To: f.peer, Seq: seq, Quantity: l.quantity})
			}
		}
	}
	return all
}

// Outbox returns up to limit messages to a shard with numbers above after, with
// current policies, and the number of the first; 0 if there are none.
// Acknowledged messages are gone.
func (s *data) Outbox(to ShardID, after uint64, limit int) ([]Message, uint64) {
	if int(to) >= len(s.outboxes) || limit <= 0 {
		return nil, 0
	}
	box := &s.outboxes[to]
	if after < box.acked {
		after = box.acked
	}
	if after >= box.sent {
		return nil, 0
	}
	n := min(uint64(limit), box.sent-after)
	messages := make([]Message, n)
	for i := range messages {
		messages[i] = s.message(box.at(after + 1 + uint64(i)))
	}
	return messages, after + 1
}

func (s *data) message(l outboxEntry) Message {
	b := s.stock.at(l.bucket)
	m := Message{Kind: l.kind, SKU: b.sku().clone(), Quantity: l.quantity, Policy: b.policy, Ticket: l.ticket}
	switch {
	case l.kind == MessageMoved:
		from := s.stock.at(uint32(l.ticket))
		m.Ticket, m.From, m.BackAt = uint64(from.policy.Born), from.sku().clone(), Millis(l.ticket>>32)*backAtUnit
	case l.kind.word():
		m.Policy = Policy{Born: b.policy.Born}
	case l.kind == 0 && l.quantity > 0:
		m.Kind = MessageUnits
	case l.kind == 0:
		m.Kind = MessagePolicy
	}
	return m
}

// Destinations lists the shards with waiting messages, ascending.
func (s *data) Destinations() []ShardID {
	var all []ShardID
	for i := range s.outboxes {
		if s.outboxes[i].len() > 0 {
			all = append(all, ShardID(i))
		}
	}
	return all
}

// Vector gives the numbers of the last messages exchanged with every shard.
func (s *data) Vector() Vector {
	n := len(s.outboxes)
	all := make([]uint64, 3*n)
	v := Vector{Sent: all[:n:n], Acked: all[n : 2*n : 2*n], Received: all[2*n:]}
	for i := range s.outboxes {
		v.Sent[i], v.Acked[i] = s.outboxes[i].sent, s.outboxes[i].acked
	}
	copy(v.Received, s.received)
	return v
}

// Stats returns the shard's totals. It is cheap: only the lengths of the
// outboxes are summed up.
func (s *data) Stats() Stats {
	st := Stats{
		SKUs: s.stock.buckets.n, InTransit: s.stock.transit, Live: s.records.live - s.stock.waiting, Waiting: s.stock.waiting, Records: s.records.count,
		Receipts: s.receipts.count,
		Bytes:    s.stock.bytes() + s.records.bytes() + s.receipts.bytes() + s.purchases.bytes(),
		EndedBy:  s.records.endedBy, Retaken: s.records.retaken,
		Transfers: s.stock.sends, UnitsSent: s.stock.sent, Purchases: s.purchases.byPair.count,
	}
	accounts := &s.stock.accounts
	st.Available, st.Reserved, st.Committed, st.Safety =
		accounts[accountAvailable], accounts[accountReserved], accounts[accountCommitted], accounts[accountSafety]
	for i := range s.outboxes {
		st.OutboxLen += s.outboxes[i].len()
	}
	if e := s.records.expiry.top(); e != nil {
		st.ExpiryLag = max(0, s.clock.now-e.at)
	}
	return st
}
