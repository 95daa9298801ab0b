package ledger

import (
	"encoding/binary"
	"io"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// A snapshot is a sequence of little-endian fields. It starts with a header and the fixed-size fields, continues with
// the lists in the order of View.WriteTo, and closes with an end marker. Each list is preceded by its length. Indexes
// and expiry queues are rebuilt when the snapshot is read. Equal states have equal snapshots on every replica.
//
// The snapshot versions are:
//
//   - 1: the first version, which this release reads but does not write
//   - 2: adds the time of the last restore (format 3)
//   - 3: adds receipts, shipments, waitlists and allocations (format 4)
//   - 4: adds movement logs and backorder queues (format 5)
//   - 5: adds the rules version and bulk jobs (format 6)
const (
	snapshotMagic   = 0x314b4f5453 // "STOK1"
	snapshotVersion = 5
	snapshotEnd     = 0x444e45 // "END"
)

// These are the encoded sizes of the fixed-size parts of a snapshot.
const (
	bucketBytes   = allocator.PolicyBytes + 8*(int(accountCount)+5+2) + 4 + 4 + 1 + 1 // The name is not included.
	flowBytes     = 8 + 8 + 8 + 4 + 4 + 2
	purchaseBytes = 16 + 8 + 4 + 4
	goneBytes     = 12*8 + 2      // The bucket fields that version 3 added.
	letterBytes   = 8 + 4         // An outbox entry up to version 3.
	countedBytes  = 2*8 + 3*4 + 1 // The bucket fields that version 4 added.
)

// Snapshot version 3 stores the kind of an outbox message in the high bits of its bucket number. A ticket follows the
// waitlist messages and the messages of moves.
const (
	letterGone = 1 << (31 - iota)
	letterBackordered
	letterWaits
	letterOffer
	letterMoved
)

var letterBits = [...]uint32{
	allocator.MessageGone:        letterGone,
	allocator.MessageBackordered: letterBackordered,
	allocator.MessageWaits:       letterWaits,
	allocator.MessageOffer:       letterOffer,
	allocator.MessageMoved:       letterMoved,
}

// WriteTo writes a snapshot that Restore can read. It returns the number of bytes written and any error from out.
func (v *View) WriteTo(out io.Writer) (int64, error) {
	w := container.NewWriter(out)
	// Use the oldest version that can represent the state, because nodes of older releases may have to read it.
	w.Version = snapshotVersion
	switch {
	case v.records.Receipts.Keep == 0:
		w.Version = 2
	case v.facts == 0:
		w.Version = 3
	case !(*data)(v).usesRules6():
		w.Version = 4
	}
	v.writeScalars(w)
	v.writeStock(w)
	v.writePurchases(w)
	v.writeOutboxes(w)
	v.records.Write(w)
	if w.Version > 2 {
		v.recount.writeTo(w, v.clock.recounted)
		v.waits.writeTo(w)
		v.loans.writeTo(w)
	}
	if w.Version > 3 {
		v.writeBacklogs(w)
	}
	if w.Version > 4 {
		v.bulkJobs.writeTo(w)
	}
	w.Words(snapshotEnd)
	w.Flush()
	return w.N, w.Err
}

func (v *View) writeScalars(w *container.Writer) {
	w.Words(snapshotMagic, w.Version)
	idle := v.cfg.Shards - v.cfg.InUse // This is usually 0, which is the value that older releases expect.
	w.Words(uint64(v.cfg.Shard), uint64(v.cfg.Shards)|uint64(idle)<<32, uint64(v.cfg.Retention), uint64(v.cfg.ExpiryPerStamp))
	w.Words(uint64(v.clock.now), uint64(v.clock.expired), uint64(v.clock.released))
	w.Words(v.history.hash, v.history.count, v.history.tail)
	for _, c := range v.history.ring {
		w.Words(c.count, c.hash)
	}
	w.Words(v.records.EndedBy[:]...)
	w.Words(v.records.Retaken, v.stock.sends, uint64(v.stock.sent), uint64(v.restored))
	if w.Version > 3 {
		w.Words(uint64(v.facts))
	}
	if w.Version > 4 {
		w.Words(uint64(v.rules))
	}
}

func (v *View) writeStock(w *container.Writer) {
	w.Words(uint64(v.stock.buckets.Len()))
	for no := range uint32(v.stock.buckets.Len()) {
		b := v.stock.buckets.At(no)
		b.writeTo(w)
		if w.Version > 2 {
			w.Room(goneBytes)
			w.Words(
				uint64(b.gone), uint64(b.told), uint64(b.elsewhere), uint64(b.forgottenAway),
				uint64(b.shippedBefore), uint64(b.counted), uint64(b.short), uint64(b.policy.Born),
				uint64(b.policy.BackorderLimit), uint64(b.pulled), uint64(b.policy.LowAt), uint64(b.quiet),
			)
			w.Buf = append(w.Buf, byte(b.supply))
			w.Bits(b.shipping)
		}
		if w.Version > 3 {
			w.Room(countedBytes + 2*binary.MaxVarintLen64 + 1 + allocator.MaxGroupLen)
			w.Words(uint64(b.countedAt), uint64(b.promised))
			for _, n := range [...]uint32{b.journal, b.backlog, b.kept} {
				w.Buf = binary.LittleEndian.AppendUint32(w.Buf, n)
			}
			length := len(w.Buf)
			w.Buf = b.policy.AppendNewer(append(w.Buf, 0))
			w.Buf[length] = byte(len(w.Buf) - length - 1)
		}
		if w.Version > 4 {
			w.Words(b.policy.InternalChanges)
			w.Words(b.lastPause.Version, b.lastPause.Job, uint64(b.bookedCountAt))
		}
	}
	w.Words(uint64(v.stock.flows.Len()))
	for no := range uint32(v.stock.flows.Len()) {
		w.Room(flowBytes)
		w.Buf = v.stock.flows.At(no).appendTo(w.Buf)
	}
	w.Words(uint64(v.stock.metadata.Len()))
	for no := range uint32(v.stock.metadata.Len()) {
		text := *v.stock.metadata.At(no)
		w.Words(uint64(len(text)))
		w.Bytes(text)
	}
	if w.Version > 3 {
		v.writeJournals(w)
	}
}

func (v *View) writeJournals(w *container.Writer) {
	w.Words(uint64(v.stock.journals.Len()))
	for no := range uint32(v.stock.journals.Len()) {
		all := v.stock.journals.At(no).all
		w.Words(uint64(len(all)))
		for _, b := range all {
			w.Words(uint64(b.units), uint64(b.at))
		}
	}
}

func (v *View) writePurchases(w *container.Writer) {
	w.Words(uint64(v.purchases.entries.Len()), uint64(v.purchases.free))
	for no := range uint32(v.purchases.entries.Len()) {
		e := v.purchases.entries.At(no)
		w.Room(purchaseBytes)
		w.Buf = append(w.Buf, e.buyer[:]...)
		w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(e.units))
		w.Buf = binary.LittleEndian.AppendUint32(w.Buf, e.bucket)
		w.Buf = binary.LittleEndian.AppendUint32(w.Buf, e.next)
	}
}

func (v *View) writeOutboxes(w *container.Writer) {
	w.Words(v.received...)
	for to := range v.outboxes {
		box := &v.outboxes[to]
		w.Words(box.acked, box.sent)
		for seq := box.acked + 1; seq <= box.sent; seq++ {
			l := box.at(seq)
			if w.Version > 3 {
				w.Words(uint64(l.quantity), uint64(l.kind)<<32|uint64(l.bucket), l.ticket)
				continue
			}
			w.Room(letterBytes)
			w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(l.quantity))
			w.Buf = binary.LittleEndian.AppendUint32(w.Buf, l.bucket|letterBits[l.kind])
			if l.ticket != 0 || l.kind == allocator.MessageMoved {
				w.Words(l.ticket)
			}
		}
	}
}

func (w *waitlists) writeTo(out *container.Writer) {
	out.Words(uint64(w.due), uint64(len(w.lists)))
	for _, l := range w.lists {
		out.Words(uint64(l.bucket), uint64(len(l.tickets)))
		for _, t := range l.tickets {
			t.writeTo(out)
			if out.Version > 3 {
				out.Words(uint64(t.behind))
			}
		}
		if out.Version > 3 {
			out.Words(uint64(l.until))
			out.Flag(l.gathers)
		}
	}
}

func (t ticket) writeTo(w *container.Writer) { w.Words(t.seq, uint64(t.home)<<32|uint64(t.units)) }

func (v *View) writeBacklogs(w *container.Writer) {
	behind := uint64(0)
	if v.behind {
		behind = 1
	}
	w.Words(uint64(v.turnOfSales)<<1 | behind)
	w.Words(uint64(v.clock.allotted), uint64(v.records.Receipts.Spared), uint64(v.stock.backlogs.Len()))
	for no := range uint32(v.stock.backlogs.Len()) {
		l := v.stock.backlogs.At(no)
		w.Words(uint64(l.bucket), uint64(l.house))
		for _, q := range [...]queue{l.sold, l.held} {
			w.Words(uint64(len(q.tickets)), uint64(q.given))
			for _, t := range q.tickets {
				t.writeTo(w)
			}
		}
	}
}

func (l loans) writeTo(w *container.Writer) {
	w.Words(uint64(len(l)))
	for _, o := range l {
		w.Words(uint64(o.bucket), uint64(o.at), uint64(o.units), uint64(len(o.home)))
		w.Bytes([]byte(o.home))
	}
}

func (b *bucket) writeTo(w *container.Writer) {
	w.Room(bucketBytes + allocator.MaxSKULen)
	le := binary.LittleEndian
	to := b.policy.AppendFixed(w.Buf)
	for _, q := range b.accounts {
		to = le.AppendUint64(to, uint64(q))
	}
	for _, q := range [...]allocator.Quantity{b.deposited, b.adjusted, b.received, b.sent, b.inTransit} {
		to = le.AppendUint64(to, uint64(q))
	}
	to = le.AppendUint64(to, uint64(b.created))
	to = le.AppendUint64(to, uint64(b.updated))
	to = le.AppendUint32(to, b.flows)
	to = le.AppendUint32(to, b.metadata)
	w.Buf = to
	w.Bits(b.anchor)
	w.Buf = append(append(w.Buf, b.nameLen), b.sku()...)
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
