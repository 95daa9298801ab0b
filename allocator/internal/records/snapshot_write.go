package records

import (
	"encoding/binary"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// The encoded sizes of the fixed-size items in a snapshot.
const (
	recordLineBytes       = 4 + 4 + 4
	recordBytes           = 64 + 8 // A record and its expiry time.
	receiptBytes          = 16 + 4 + 1 + 1
	receiptKeyPartBytes   = 16 + 8 + 4 + 2 + 1 // The part of a receipt that snapshot version 4 introduced.
	operationReceiptBytes = 16 + 8 + 4 + 1 + 1
	lineProgressBytes     = 1 + 1 + 1 + 5*4
)

// WriteSnapshot writes the table's part of a snapshot: the records and, from snapshot version 3 on, the receipts.
func (t *Table) WriteSnapshot(w *container.SnapshotWriter) {
	w.Uint64s(t.lastSeq, uint64(len(t.PageNumbers(0, allocator.MaxSeq))))
	for _, p := range t.SortedPages() {
		w.Uint64s(p.Number, uint64(p.BaseTime), uint64(p.Count), uint64(len(p.extraLines)), uint64(len(p.text)))
		for i := range p.Count {
			w.EnsureRoom(recordBytes)
			w.Buf = p.Records[i].appendTo(w.Buf, p.expires[i])
		}
		for i := range p.extraLines {
			w.EnsureRoom(recordLineBytes)
			w.Buf = p.extraLines[i].appendTo(w.Buf)
		}
		w.Bytes(p.text)
		if w.Version > 2 {
			p.Progress.writeTo(w)
		}
	}
	if w.Version > 2 {
		t.Receipts.writeTo(w)
	}
}

func (t *ReceiptTable) writeTo(w *container.SnapshotWriter) {
	w.Uint64s(uint64(t.ReturnWindow), t.CompleteAfterSeq, t.purgedBelowPage, uint64(t.PurgedSalesUntil), uint64(len(t.Pages)))
	for _, p := range t.Pages {
		w.Uint64s(p.Number, uint64(p.BaseTime), uint64(len(p.Receipts)), uint64(len(p.lines)))
		for i := range p.Receipts {
			r := &p.Receipts[i]
			w.EnsureRoom(receiptBytes)
			w.Buf = append(w.Buf, r.Buyer[:]...)
			w.Buf = binary.LittleEndian.AppendUint32(w.Buf, r.soldOffsetSeconds)
			w.Buf = append(w.Buf, r.LineCount, r.RecordIndex)
			if w.Version > 3 {
				w.EnsureRoom(receiptKeyPartBytes)
				w.Buf = append(w.Buf, r.Key[:]...)
				w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(r.Fingerprint))
				w.Buf = binary.LittleEndian.AppendUint32(w.Buf, r.createdOffsetMillis)
				w.Buf = binary.LittleEndian.AppendUint16(w.Buf, r.Revision)
				w.Bits(r.PartiallySold, r.BuyerOnOtherShard)
			}
		}
		for _, l := range p.lines {
			w.Uint64s(uint64(l.Bucket)<<32 | uint64(l.Units))
		}
		p.Progress.writeTo(w)
		if w.Version > 3 {
			p.writeOperationReceipts(w)
		}
	}
}

func (p *ReceiptPage) writeOperationReceipts(w *container.SnapshotWriter) {
	w.Uint64s(uint64(p.LastReturnWindowStart), uint64(len(p.operations)))
	for i := range p.operations {
		d := &p.operations[i]
		w.EnsureRoom(operationReceiptBytes)
		w.Buf = append(w.Buf, d.key[:]...)
		w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(d.Fingerprint))
		w.Buf = binary.LittleEndian.AppendUint32(w.Buf, d.BucketPlusOne)
		w.Buf = append(w.Buf, d.recordIndex, byte(d.Kind))
	}
}

func (m ProgressList) writeTo(w *container.SnapshotWriter) {
	w.Uint64s(uint64(len(m)))
	for _, e := range m {
		w.EnsureRoom(lineProgressBytes + 8)
		w.Buf = append(w.Buf, e.RecordIndex, e.LineIndex)
		w.Bits(e.ShippedBySoldBefore, e.OrderFlags&OrderFlagPreorder != 0, e.OrderFlags&OrderFlagExchanged != 0)
		for _, v := range [...]uint32{e.LastShippedOffsetSeconds, e.Shipped, e.Returned, e.ReturnedAfterShipment, e.Backordered} {
			w.Buf = binary.LittleEndian.AppendUint32(w.Buf, v)
		}
		if e.OrderFlags != 0 {
			w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(e.CountsAsSoldAt))
		}
	}
}

func (l *RecordLine) appendTo(to []byte) []byte {
	le := binary.LittleEndian
	to = le.AppendUint32(to, l.Bucket)
	to = le.AppendUint32(to, l.Units)
	return le.AppendUint32(to, l.BuyerCounterPlusOne)
}

func (r *Record) appendTo(to []byte, expires uint64) []byte {
	le := binary.LittleEndian
	to = append(to, r.Key[:]...)
	to = le.AppendUint64(to, uint64(r.Fingerprint))
	to = le.AppendUint64(to, uint64(r.Ended))
	to = le.AppendUint32(to, r.createdOffsetMillis)
	to = le.AppendUint32(to, r.TTL)
	to = le.AppendUint32(to, r.textOffset)
	to = r.FirstLine.appendTo(to)
	to = le.AppendUint16(to, r.extraLinesOffset)
	to = append(to, r.LineCount, byte(r.Status), r.buyerIDLen, r.referenceLen, byte(r.Kind), r.Flags)
	return le.AppendUint64(to, expires)
}
