package allocator

import (
	"encoding/binary"
	"io"
)

// A snapshot is a sequence of little-endian fields: a header, the scalars, then
// buckets, flows, metadata, purchases, outboxes, pages and receipts, each list
// after its length, and an end mark. Indexes and queues are rebuilt when it is read. Equal
// states have equal snapshots on every replica.
const (
	snapshotMagic   = 0x314b4f5453 // "STOK1"
	snapshotVersion = 4            // 3 has no facts; 2 has no receipts, and nothing shipped; 1 has no moment of a restore, and is only read
	snapshotEnd     = 0x444e45     // "END"
)

// Sizes of the fixed parts.
const (
	policyBytes   = 8*8 + 3
	bucketBytes   = policyBytes + 8*(int(accountCount)+5+2) + 4 + 4 + 1 + 1 // plus the name
	flowBytes     = 8 + 8 + 8 + 4 + 4 + 2
	purchaseBytes = 16 + 8 + 4 + 4
	goneBytes     = 12*8 + 2 // of a bucket, since version 3
	letterBytes   = 8 + 4
	heldBytes     = 4 + 4 + 4
	recordBytes   = 64 + 8        // with its expiry
	countedBytes  = 2*8 + 3*4 + 1 // of a bucket, since version 4
	receiptBytes  = 16 + 4 + 1 + 1
	keyedBytes    = 16 + 8 + 4 + 2 + 1 // of a receipt, since version 4
	doneBytes     = 16 + 8 + 4 + 1 + 1
	moveBytes     = 1 + 1 + 1 + 5*4
)

// The kinds of an outbox's messages in version 3, as bits of their bucket's number. A ticket follows those of waiting lists, and of units of other SKUs.
const (
	letterGone = 1 << (31 - iota)
	letterBackordered
	letterWaits
	letterOffer
	letterMoved
)

var letterBits = [...]uint32{MessageGone: letterGone, MessageBackordered: letterBackordered, MessageWaits: letterWaits, MessageOffer: letterOffer, MessageMoved: letterMoved}

// WriteTo writes a snapshot for Restore. It returns the number of bytes written,
// and the error of out.
func (v *View) WriteTo(out io.Writer) (int64, error) {
	w := newSnapshotWriter(out)
	switch w.version = snapshotVersion; { // clusters of older formats must read it
	case v.receipts.keep == 0:
		w.version = 2
	case v.facts == 0:
		w.version = 3
	}
	v.writeScalars(w)
	v.writeStock(w)
	v.writePurchases(w)
	v.writeOutboxes(w)
	v.writeRecords(w)
	if w.version > 2 {
		v.writeReceipts(w)
		v.recount.writeTo(w, v.clock.recounted)
		v.waits.writeTo(w)
		v.loans.writeTo(w)
	}
	if w.version > 3 {
		v.writeBacklogs(w)
	}
	w.words(snapshotEnd)
	w.flush()
	return w.n, w.err
}

func (v *View) writeScalars(w *snapshotWriter) {
	w.words(snapshotMagic, w.version)
	idle := v.cfg.Shards - v.cfg.InUse // mostly 0, as older programs know it
	w.words(uint64(v.cfg.Shard), uint64(v.cfg.Shards)|uint64(idle)<<32, uint64(v.cfg.Retention), uint64(v.cfg.ExpiryPerStamp))
	w.words(uint64(v.clock.now), uint64(v.clock.expired), uint64(v.clock.released))
	w.words(v.history.hash, v.history.count, v.history.tail)
	for _, c := range v.history.ring {
		w.words(c.count, c.hash)
	}
	w.words(v.records.endedBy[:]...)
	w.words(v.records.retaken, v.stock.sends, uint64(v.stock.sent), uint64(v.restored))
	if w.version > 3 {
		w.words(uint64(v.facts))
	}
}

func (v *View) writeStock(w *snapshotWriter) {
	w.words(uint64(v.stock.buckets.n))
	for no := range uint32(v.stock.buckets.n) {
		w.room(bucketBytes + MaxSKULen)
		b := v.stock.buckets.at(no)
		w.buf = b.appendTo(w.buf)
		if w.version > 2 {
			w.room(goneBytes)
			w.words(uint64(b.gone), uint64(b.told), uint64(b.elsewhere), uint64(b.forgottenAway), uint64(b.shippedBefore), uint64(b.counted), uint64(b.short), uint64(b.policy.Born),
				uint64(b.policy.BackorderLimit), uint64(b.pulled), uint64(b.policy.LowAt), uint64(b.quiet))
			w.buf = appendBits(append(w.buf, byte(b.supply)), b.shipping)
		}
		if w.version > 3 {
			w.room(countedBytes + 2*binary.MaxVarintLen64 + 1 + MaxGroupLen)
			w.words(uint64(b.countedAt), uint64(b.promised))
			for _, n := range [...]uint32{b.journal, b.backlog, b.kept} {
				w.buf = binary.LittleEndian.AppendUint32(w.buf, n)
			}
			length := len(w.buf)
			w.buf = b.policy.appendNewer(append(w.buf, 0))
			w.buf[length] = byte(len(w.buf) - length - 1)
		}
	}
	w.words(uint64(v.stock.flows.n))
	for no := range uint32(v.stock.flows.n) {
		w.room(flowBytes)
		w.buf = v.stock.flows.at(no).appendTo(w.buf)
	}
	w.words(uint64(v.stock.metadata.n))
	for no := range uint32(v.stock.metadata.n) {
		text := *v.stock.metadata.at(no)
		w.words(uint64(len(text)))
		w.bytes(text)
	}
	if w.version > 3 {
		v.writeJournals(w)
	}
}

func (v *View) writeJournals(w *snapshotWriter) {
	w.words(uint64(v.stock.journals.n))
	for no := range uint32(v.stock.journals.n) {
		all := v.stock.journals.at(no).all
		w.words(uint64(len(all)))
		for _, b := range all {
			w.words(uint64(b.units), uint64(b.at))
		}
	}
}

func (v *View) writePurchases(w *snapshotWriter) {
	w.words(uint64(v.purchases.entries.n), uint64(v.purchases.free))
	for no := range uint32(v.purchases.entries.n) {
		e := v.purchases.entries.at(no)
		w.room(purchaseBytes)
		w.buf = append(w.buf, e.buyer[:]...)
		w.buf = binary.LittleEndian.AppendUint64(w.buf, uint64(e.units))
		w.buf = binary.LittleEndian.AppendUint32(w.buf, e.bucket)
		w.buf = binary.LittleEndian.AppendUint32(w.buf, e.next)
	}
}

func (v *View) writeOutboxes(w *snapshotWriter) {
	w.words(v.received...)
	for to := range v.outboxes {
		box := &v.outboxes[to]
		w.words(box.acked, box.sent)
		for seq := box.acked + 1; seq <= box.sent; seq++ {
			l := box.at(seq)
			if w.version > 3 {
				w.words(uint64(l.quantity), uint64(l.kind)<<32|uint64(l.bucket), l.ticket)
				continue
			}
			w.room(letterBytes)
			w.buf = binary.LittleEndian.AppendUint64(w.buf, uint64(l.quantity))
			w.buf = binary.LittleEndian.AppendUint32(w.buf, l.bucket|letterBits[l.kind])
			if l.ticket != 0 || l.kind == MessageMoved {
				w.words(l.ticket)
			}
		}
	}
}

func (v *View) writeRecords(w *snapshotWriter) {
	pages := v.sortedPages()
	w.words(v.records.next, uint64(len(pages)))
	for _, p := range pages {
		w.words(p.number, uint64(p.base), uint64(p.count), uint64(len(p.lines)), uint64(len(p.text)))
		for i := range p.count {
			w.room(recordBytes)
			w.buf = p.records[i].appendTo(w.buf, p.expires[i])
		}
		for i := range p.lines {
			w.room(heldBytes)
			w.buf = p.lines[i].appendTo(w.buf)
		}
		w.bytes(p.text)
		if w.version > 2 {
			p.moves.writeTo(w)
		}
	}
}

func (v *View) writeReceipts(w *snapshotWriter) {
	t := &v.receipts
	w.words(uint64(t.keep), t.from, t.over, uint64(t.settled), uint64(len(t.pages)))
	for _, p := range t.pages {
		w.words(p.number, uint64(p.base), uint64(len(p.receipts)), uint64(len(p.lines)))
		for i := range p.receipts {
			r := &p.receipts[i]
			w.room(receiptBytes)
			w.buf = append(w.buf, r.buyer[:]...)
			w.buf = binary.LittleEndian.AppendUint32(w.buf, r.ended)
			w.buf = append(w.buf, r.lines, r.place)
			if w.version > 3 {
				w.room(keyedBytes)
				w.buf = append(w.buf, r.key[:]...)
				w.buf = binary.LittleEndian.AppendUint64(w.buf, uint64(r.body))
				w.buf = binary.LittleEndian.AppendUint32(w.buf, r.created)
				w.buf = appendBits(binary.LittleEndian.AppendUint16(w.buf, r.revision), r.part, r.away)
			}
		}
		for _, l := range p.lines {
			w.words(uint64(l.bucket)<<32 | uint64(l.units))
		}
		p.moves.writeTo(w)
		if w.version > 3 {
			p.writeDone(w)
		}
	}
}

func (p *receiptPage) writeDone(w *snapshotWriter) {
	w.words(uint64(p.lastEnded), uint64(len(p.done)))
	for i := range p.done {
		d := &p.done[i]
		w.room(doneBytes)
		w.buf = append(w.buf, d.key[:]...)
		w.buf = binary.LittleEndian.AppendUint64(w.buf, uint64(d.body))
		w.buf = binary.LittleEndian.AppendUint32(w.buf, d.bucket)
		w.buf = append(w.buf, d.place, byte(d.kind))
	}
}

func (w *waitlists) writeTo(out *snapshotWriter) {
	out.words(uint64(w.due), uint64(len(w.lists)))
	for _, l := range w.lists {
		out.words(uint64(l.bucket), uint64(len(l.tickets)))
		for _, t := range l.tickets {
			if t.writeTo(out); out.version > 3 {
				out.words(uint64(t.behind))
			}
		}
		if out.version > 3 {
			out.words(uint64(l.until))
			out.flag(l.gathers)
		}
	}
}

func (t ticket) writeTo(w *snapshotWriter) { w.words(t.seq, uint64(t.home)<<32|uint64(t.units)) }

func (v *View) writeBacklogs(w *snapshotWriter) {
	behind := uint64(0)
	if v.behind {
		behind = 1
	}
	w.words(uint64(v.turnOfSales)<<1 | behind)
	w.words(uint64(v.clock.allotted), uint64(v.receipts.spared), uint64(v.stock.backlogs.n))
	for no := range uint32(v.stock.backlogs.n) {
		l := v.stock.backlogs.at(no)
		w.words(uint64(l.bucket), uint64(l.house))
		for _, q := range [...]queue{l.sold, l.held} {
			w.words(uint64(len(q.tickets)), uint64(q.given))
			for _, t := range q.tickets {
				t.writeTo(w)
			}
		}
	}
}

func (l loans) writeTo(w *snapshotWriter) {
	w.words(uint64(len(l)))
	for _, o := range l {
		w.words(uint64(o.bucket), uint64(o.at), uint64(o.units), uint64(len(o.home)))
		w.bytes([]byte(o.home))
	}
}

func (m moves) writeTo(w *snapshotWriter) {
	w.words(uint64(len(m)))
	for _, e := range m {
		w.room(moveBytes + 8)
		w.buf = appendBits(append(w.buf, e.place, e.line), e.all, e.order&orderAhead != 0, e.order&orderExchanged != 0)
		for _, v := range [...]uint32{e.at, e.shipped, e.returned, e.back, e.backordered} {
			w.buf = binary.LittleEndian.AppendUint32(w.buf, v)
		}
		if e.order != 0 {
			w.buf = binary.LittleEndian.AppendUint64(w.buf, uint64(e.ready))
		}
	}
}

// appendNewer appends what appendFixed leaves out of format 5.
func (p *Policy) appendNewer(b []byte) []byte {
	x := coder{writes: true, out: b}
	x.newerPolicy(p)
	return x.out
}

func (p *Policy) appendFixed(b []byte) []byte {
	le := binary.LittleEndian
	b = le.AppendUint64(b, p.Version)
	b = le.AppendUint64(b, uint64(p.SafetyStock))
	b = le.AppendUint64(b, uint64(p.MaxPerReservation))
	b = le.AppendUint64(b, uint64(p.MaxPerBuyer))
	b = le.AppendUint64(b, uint64(p.DefaultTTL))
	b = le.AppendUint64(b, uint64(p.MaxTTL))
	b = le.AppendUint64(b, uint64(p.SaleStarts))
	b = le.AppendUint64(b, uint64(p.SaleEnds))
	b = append(b, byte(p.LateConfirm))
	b = appendBits(b, p.Paused, p.RequireToken, p.Short, p.Deleted)
	return appendBits(b, p.Watch, p.BuyerRequired, p.Composed)
}

func (b *bucket) appendTo(to []byte) []byte {
	le := binary.LittleEndian
	to = b.policy.appendFixed(to)
	for _, q := range b.accounts {
		to = le.AppendUint64(to, uint64(q))
	}
	for _, q := range [...]Quantity{b.deposited, b.adjusted, b.received, b.sent, b.inTransit} {
		to = le.AppendUint64(to, uint64(q))
	}
	to = le.AppendUint64(to, uint64(b.created))
	to = le.AppendUint64(to, uint64(b.updated))
	to = le.AppendUint32(to, b.flows)
	to = le.AppendUint32(to, b.metadata)
	to = appendBits(to, b.anchor)
	to = append(to, b.nameLen)
	return append(to, b.sku()...)
}

func (f *flow) appendTo(to []byte) []byte {
	le := binary.LittleEndian
	to = le.AppendUint64(to, uint64(f.sent))
	to = le.AppendUint64(to, uint64(f.acked))
	to = le.AppendUint64(to, uint64(f.received))
	to = le.AppendUint32(to, f.bucket)
	to = le.AppendUint32(to, f.next)
	return le.AppendUint16(to, uint16(f.peer))
}

func (l *held) appendTo(to []byte) []byte {
	le := binary.LittleEndian
	to = le.AppendUint32(to, l.bucket)
	to = le.AppendUint32(to, l.units)
	return le.AppendUint32(to, l.purchase)
}

func (r *record) appendTo(to []byte, expires uint64) []byte {
	le := binary.LittleEndian
	to = append(to, r.key[:]...)
	to = le.AppendUint64(to, uint64(r.body))
	to = le.AppendUint64(to, uint64(r.ended))
	to = le.AppendUint32(to, r.created)
	to = le.AppendUint32(to, r.ttl)
	to = le.AppendUint32(to, r.text)
	to = r.first.appendTo(to)
	to = le.AppendUint16(to, r.more)
	to = append(to, r.lines, byte(r.status), r.buyer, r.ref, byte(r.kind), r.flags)
	return le.AppendUint64(to, expires)
}
