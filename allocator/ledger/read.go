package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// Reservation looks up a reservation; false if there is none or its retention is
// over.
func (s *data) Reservation(id allocator.ReservationID) (allocator.Reservation, bool) {
	if id.Shard != s.cfg.Shard {
		return allocator.Reservation{}, false
	}
	h, ok := s.records.ByID(id.Seq)
	if !ok {
		return allocator.Reservation{}, false
	}
	p, r := s.records.At(h)
	if r.Kind != allocator.KindReserve {
		return allocator.Reservation{}, false
	}
	return s.stock.reservation(p, id, h.At), true
}

// Sale is Reservation also for what was sold and has only a receipt. That has no texts and, of a sale before BeginFacts, as the
// time when it was made that of the sale.
func (s *data) Sale(id allocator.ReservationID) (allocator.Reservation, bool) {
	r, ok := s.Reservation(id)
	if ok || id.Shard != s.cfg.Shard || id.Seq == 0 {
		return r, ok
	}
	page, at, ok := s.records.Receipts.Find(id.Seq)
	if !ok {
		return r, false
	}
	return s.stock.receipt(s.records.Receipts.Pages[page], id.Shard, at), true
}

// receipt is a sale without a record, as others read it.
func (s *stock) receipt(p *records.ReceiptPage, shard allocator.ShardID, at int) allocator.Reservation {
	r := &p.Receipts[at]
	sold := p.EndedAt(r)
	res := allocator.Reservation{
		ID: allocator.ReservationID{Shard: shard, Seq: p.Seq(r)}, Status: allocator.StatusConfirmed,
		Created: p.CreatedAt(r), Expires: sold, Ended: sold, Revision: uint64(r.Revision), Ready: p.Moves.ReadyAt(r.Place),
	}
	for i, l := range p.LinesOf(r) {
		m := p.Moves.Of(r.Place, i)
		if !m.Waits() { // marks from before BeginFacts never fell
			m.Backordered = 0
		}
		s.addLine(&res, l.Bucket, l.Units, sold, m)
	}
	return res
}

// addLine adds a line of what was sold at a time, with what became of it.
func (s *stock) addLine(r *allocator.Reservation, bucket, units uint32, sold allocator.Millis, m records.Move) {
	sku := s.buckets.At(bucket).sku().Clone()
	r.Lines = append(r.Lines, allocator.Line{SKU: sku, Quantity: allocator.Quantity(units)})
	r.Shipped = addUnits(r.Shipped, sku, s.shipped(bucket, units, sold, m))
	r.Returned = addUnits(r.Returned, sku, m.Returned)
	r.Backordered = addUnits(r.Backordered, sku, m.Backordered)
}

// FirstOf gives the reservation that was made with the key of an encoded Reserve, as it was first answered but for its
// lines, or what is left of it (see Reservation.Receipt); false if there is none.
func (s *data) FirstOf(cmd []byte) (first allocator.Reservation, ok bool) {
	key, ok := allocator.ReserveKey(cmd)
	if !ok {
		return first, false
	}
	h, _, ok := s.records.Find(&key)
	if !ok {
		return first, false
	}
	if s.records.Page(h.Slot) == nil {
		for _, first = range s.OfKey(allocator.OpenFilter{Key: key, Sold: true}) {
			return first, true
		}
		return first, false
	}
	p, r := s.records.At(h)
	if r.Kind != allocator.KindReserve {
		return first, false
	}
	first = s.stock.reservation(p, allocator.ReservationID{Shard: s.cfg.Shard, Seq: p.Seq(h.At)}, h.At)
	first.Expires = first.Created + allocator.Millis(r.TTL)
	return first, true
}

// SKUs lists the SKUs of which this shard has a bucket, the oldest bucket first.
func (s *data) SKUs() []allocator.SKU {
	var all []allocator.SKU
	for no := range uint32(s.stock.buckets.Len()) {
		if b := s.stock.at(no); !b.policy.Deleted {
			all = append(all, b.sku().Clone())
		}
	}
	return all
}

// Bucket reports everything this shard knows of a SKU.
func (s *data) Bucket(sku allocator.SKU) allocator.BucketReport {
	report, no := s.level(sku)
	report.Vector = s.Vector()
	if report.Known {
		report.Metadata, report.Outbox = s.stock.metadataOf(no), s.inTransit(no)
		report.Loans = s.Loans(sku, allocator.MaxMoment)
	}
	return report
}

// Level reports what other shards need to trade a SKU with this one: Bucket
// without outbox, vector and metadata, which only an audit needs.
func (s *data) Level(sku allocator.SKU) allocator.BucketReport {
	report, _ := s.level(sku)
	return report
}

// Metadata is what the SKU's anchor keeps with it.
func (s *data) Metadata(sku allocator.SKU) []byte {
	if no, ok := s.stock.find(sku); ok {
		return s.stock.metadataOf(no)
	}
	return nil
}

// level is Level that also returns the number of the bucket.
func (s *data) level(sku allocator.SKU) (report allocator.BucketReport, no uint32) {
	report = allocator.BucketReport{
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
func (s *data) Knows(sku allocator.SKU) bool {
	_, ok := s.stock.find(sku)
	return ok
}

// Sales tells what this shard knows of the sales of a SKU.
func (s *data) Sales(sku allocator.SKU) (known allocator.Sales) {
	if no, ok := s.stock.find(sku); ok {
		b := s.stock.at(no)
		known = allocator.Sales{Unshipped: s.stock.mayHaveLeft(b) > 0, Shipping: b.shipping}
	}
	return known
}

// Available is how many units of a SKU are for sale in this shard.
func (s *data) Available(sku allocator.SKU) allocator.Quantity {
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
	accounts  [accountCount]allocator.Quantity
	stocked   allocator.Quantity
	sent      allocator.Quantity
	inTransit allocator.Quantity
	received  allocator.Quantity
}

// SamePolicy reports whether both marks have the same policy version.
func (m LevelMark) SamePolicy(o LevelMark) bool { return m.known == o.known && m.version == o.version }

// LevelMark costs a fraction of Level, to find out whether it has changed.
func (s *data) LevelMark(sku allocator.SKU) LevelMark {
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
func (s *stock) report(no uint32, r *allocator.BucketReport) {
	b := s.at(no)
	r.Known, r.Anchor, r.Policy, r.Created, r.Updated = true, b.anchor, b.policy, b.created, b.updated
	r.Deposited, r.Adjusted, r.Gone, r.Elsewhere, r.Shipping = b.deposited, b.adjusted, b.gone, b.elsewhere, b.shipping
	r.LastPause = b.lastPause
	r.Counted, r.Short, r.Waiting = b.counted, b.short, int(b.waiting)
	r.Available, r.Reserved = b.accounts[accountAvailable], b.accounts[accountReserved]
	r.Committed, r.Safety = b.accounts[accountCommitted], b.accounts[accountSafety]
	for next := b.flows; next != 0; {
		f := s.flows.At(next - 1)
		r.Flows = append(r.Flows, allocator.Flow{Peer: f.peer, Sent: f.sent, Acked: f.acked, Received: f.received})
		next = f.next
	}
}

func (s *stock) metadataOf(no uint32) []byte {
	b := s.at(no)
	if b.metadata == 0 {
		return nil
	}
	return append([]byte(nil), *s.metadata.At(b.metadata - 1)...)
}

// inTransit lists the messages with units of a bucket. It only searches outboxes
// to peers that ever got some.
func (s *data) inTransit(no uint32) (all []allocator.InTransit) {
	b := s.stock.at(no)
	if b.inTransit == 0 {
		return nil
	}
	for next := b.flows; next != 0; {
		f := s.stock.flows.At(next - 1)
		if next = f.next; f.sent == 0 {
			continue
		}
		box := &s.outboxes[f.peer]
		for seq := box.acked + 1; seq <= box.sent; seq++ {
			if l := box.at(seq); l.bucket == no && l.units() > 0 {
				all = append(all, allocator.InTransit{To: f.peer, Seq: seq, Quantity: l.quantity})
			}
		}
	}
	return all
}

// Outbox returns up to limit messages to a shard with numbers above after, with
// current policies, and the number of the first; 0 if there are none.
// Acknowledged messages are gone.
func (s *data) Outbox(to allocator.ShardID, after uint64, limit int) ([]allocator.Message, uint64) {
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
	messages := make([]allocator.Message, n)
	for i := range messages {
		messages[i] = s.message(box.at(after + 1 + uint64(i)))
	}
	return messages, after + 1
}

func (s *data) message(l outboxEntry) allocator.Message {
	b := s.stock.at(l.bucket)
	m := allocator.Message{Kind: l.kind, SKU: b.sku().Clone(), Quantity: l.quantity, Policy: b.policy, Ticket: l.ticket}
	switch {
	case l.kind == allocator.MessageMoved:
		from := s.stock.at(uint32(l.ticket))
		m.Ticket, m.From, m.BackAt = uint64(from.policy.Born), from.sku().Clone(), allocator.Millis(l.ticket>>32)*allocator.BackAtUnit
	case l.kind.Word():
		m.Policy = allocator.Policy{Born: b.policy.Born}
	case l.kind == 0 && l.quantity > 0:
		m.Kind = allocator.MessageUnits
	case l.kind == 0:
		m.Kind = allocator.MessagePolicy
	}
	return m
}

// Destinations lists the shards with waiting messages, ascending.
func (s *data) Destinations() []allocator.ShardID {
	var all []allocator.ShardID
	for i := range s.outboxes {
		if s.outboxes[i].len() > 0 {
			all = append(all, allocator.ShardID(i))
		}
	}
	return all
}

// Vector gives the numbers of the last messages exchanged with every shard.
func (s *data) Vector() allocator.Vector {
	n := len(s.outboxes)
	all := make([]uint64, 3*n)
	v := allocator.Vector{Sent: all[:n:n], Acked: all[n : 2*n : 2*n], Received: all[2*n:]}
	for i := range s.outboxes {
		v.Sent[i], v.Acked[i] = s.outboxes[i].sent, s.outboxes[i].acked
	}
	copy(v.Received, s.received)
	return v
}

// Stats returns the shard's totals. It is cheap: only the lengths of the
// outboxes are summed up.
func (s *data) Stats() allocator.Stats {
	all, open := s.records.Count()
	st := allocator.Stats{
		SKUs: s.stock.buckets.Len(), InTransit: s.stock.transit, Live: open - s.stock.waiting, Waiting: s.stock.waiting, Records: all,
		Receipts: s.records.Receipts.Count(),
		Bytes:    s.stock.bytes() + s.records.Bytes() + s.purchases.bytes() + s.bulkJobs.memory(),
		EndedBy:  s.records.EndedBy, Retaken: s.records.Retaken,
		Transfers: s.stock.sends, UnitsSent: s.stock.sent, Purchases: s.purchases.byPair.Len(),
	}
	accounts := &s.stock.accounts
	st.Available, st.Reserved, st.Committed, st.Safety =
		accounts[accountAvailable], accounts[accountReserved], accounts[accountCommitted], accounts[accountSafety]
	for i := range s.outboxes {
		st.OutboxLen += s.outboxes[i].len()
	}
	if _, at, ok := s.records.NextExpiry(); ok {
		st.ExpiryLag = max(0, s.clock.now-at)
	}
	return st
}

// Vector is the transfer vector of the state that the view shows.
func (v *View) Vector() allocator.Vector { return (*data)(v).Vector() }

// Exchanged visits the units of each SKU that this shard sent to others, in messages up to the ones
// that they have taken in, and the units that it has taken in. A pair of SKU and peer may come more
// than once, and counts with the sum.
func (s *data) Exchanged(taken []uint64, visit func(sku allocator.SKU, peer allocator.ShardID, sent, received allocator.Quantity)) {
	for no := range uint32(s.stock.buckets.Len()) {
		b := s.stock.at(no)
		for next := b.flows; next != 0; {
			f := s.stock.flows.At(next - 1)
			visit(b.sku(), f.peer, f.sent, f.received)
			next = f.next
		}
	}
	for to := range s.outboxes {
		box := &s.outboxes[to]
		for seq := max(box.acked, taken[to]) + 1; seq <= box.sent; seq++ {
			l := box.at(seq)
			visit(s.stock.at(l.bucket).sku(), allocator.ShardID(to), -l.units(), 0)
		}
	}
}

// Anchored counts the SKUs that are anchored here, and their units on hand in the whole cluster.
func (s *data) Anchored() (skus int, onHand allocator.Quantity) {
	for no := range uint32(s.stock.buckets.Len()) {
		if b := s.stock.at(no); b.anchor && !b.policy.Deleted {
			skus++
			onHand += b.onHand()
		}
	}
	return skus, onHand
}
