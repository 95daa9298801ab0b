package records

import (
	"encoding/binary"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// largeCartsVersion is the first snapshot version that can store carts of more than allocator.MaxLinesFormat5 lines. It
// uses two bytes instead of one for the number and the index of a line, and four bytes instead of two for the position
// of a record's lines.
const largeCartsVersion = 5

// statusHasWait marks the encoded status of a record that is followed by its wait for an offer. Since format 10.
const statusHasWait = 0x80

// The encoded sizes of the fixed-size items in a snapshot, from largeCartsVersion on.
const (
	recordLineBytes       = 4 + 4 + 4
	recordBytes           = recordPrefixBytes + 4 + 2 + recordSuffixBytes
	recordPrefixBytes     = 16 + 8 + 8 + 3*4 + recordLineBytes // The part before the position and count of the lines.
	recordSuffixBytes     = 5 + 8                              // The part after them, which ends with the expiry time.
	waitBytes             = 4
	receiptBytes          = 16 + 4 + 2 + 1
	receiptKeyPartBytes   = 16 + 8 + 4 + 2 + 1 // The part of a receipt that snapshot version 4 introduced.
	operationReceiptBytes = 16 + 8 + 4 + 1 + 1
	lineProgressBytes     = 1 + 2 + 1 + 5*4
)

// WriteSnapshot writes the table's part of a snapshot: the records and, from snapshot version 3 on, the receipts.
func (t *Table) WriteSnapshot(w *container.SnapshotWriter) {
	w.Uint64s(t.lastSeq, uint64(len(t.PageNumbers(0, allocator.MaxSeq))))
	for _, p := range t.SortedPages() {
		w.Uint64s(p.Number, uint64(p.BaseTime), uint64(p.Count), uint64(len(p.extraLines)), uint64(len(p.text)))
		for i := range p.Count {
			p.writeRecord(w, i)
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
			w.Buf = appendLineNumber(w.Buf, w.Version, r.LineCount)
			w.Buf = append(w.Buf, r.RecordIndex)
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
		if w.Version >= textHashesVersion {
			p.writeOptionalParts(w)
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
		w.Buf = append(w.Buf, e.RecordIndex)
		w.Buf = appendLineNumber(w.Buf, w.Version, e.LineIndex)
		w.Buf = append(w.Buf, e.Flags)
		for _, v := range [...]uint32{e.WindowRestartOffsetSeconds, e.Shipped, e.Returned, e.ReturnedAfterShipment, e.Backordered} {
			w.Buf = binary.LittleEndian.AppendUint32(w.Buf, v)
		}
		if e.OrderFlags() != 0 {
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

// appendLineNumber appends a number of lines or the index of a line.
func appendLineNumber(to []byte, version uint64, n uint16) []byte {
	if version < largeCartsVersion {
		return append(to, uint8(n))
	}
	return binary.LittleEndian.AppendUint16(to, n)
}

// writeRecord writes the record at an index and its expiry time.
func (p *Page) writeRecord(w *container.SnapshotWriter, i int) {
	w.EnsureRoom(recordBytes + waitBytes)
	r := &p.Records[i]
	le := binary.LittleEndian
	to := w.Buf
	to = append(to, r.Key[:]...)
	to = le.AppendUint64(to, uint64(r.Fingerprint))
	to = le.AppendUint64(to, uint64(r.Ended))
	to = le.AppendUint32(to, r.createdOffsetMillis)
	to = le.AppendUint32(to, r.TTL)
	to = le.AppendUint32(to, r.textOffset)
	to = r.FirstLine.appendTo(to)
	if w.Version < largeCartsVersion {
		to = le.AppendUint16(to, uint16(p.extraLinesOffset(r)))
	} else {
		to = le.AppendUint32(to, uint32(p.extraLinesOffset(r)))
	}
	to = appendLineNumber(to, w.Version, r.LineCount)
	status, wait := byte(r.Status), p.waitForOffer(r)
	if wait != 0 {
		status |= statusHasWait
	}
	to = append(to, status, r.buyerIDLen, r.referenceLen, byte(r.Kind), r.Flags)
	to = le.AppendUint64(to, p.expires[i])
	if wait != 0 {
		to = le.AppendUint32(to, wait)
	}
	w.Buf = to
}
