package records

import (
	"encoding/binary"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// ReadSnapshot reads the output of WriteSnapshot into an empty table. The arguments buckets and buyerCounters are
// the numbers of those items in the state, and bound the references in each line. Errors are stored in the reader.
func (t *Table) ReadSnapshot(from *container.SnapshotReader, buckets, buyerCounters int) {
	r := &tableReader{SnapshotReader: from, bucketCount: buckets, buyerCounterCount: buyerCounters}
	r.readRecords(t)
	if r.Version > 2 && r.Err == nil {
		r.readReceipts(t)
	}
	if r.Err == nil {
		t.rebuildKeyIndex()
		t.rebuildSalesIndex()
	}
}

// tableReader decodes and validates the records and receipts in a snapshot. A snapshot can contain millions of
// items, so each item is taken from the buffer in a few large parts.
type tableReader struct {
	*container.SnapshotReader
	bucketCount, buyerCounterCount int
}

// maxLines returns the most lines that a cart can have in the snapshot's version.
func (r *tableReader) maxLines() uint16 {
	if r.Version < largeCartsVersion {
		return allocator.MaxLinesFormat5
	}
	return allocator.MaxLines
}

// maxPageLines returns the most lines that the records of one page can use at a time.
func (r *tableReader) maxPageLines() uint64 { return RecordsPerPage * uint64(r.maxLines()) }

// sizeInVersion returns the size, in the snapshot's version, of an item that contains one line number.
func (r *tableReader) sizeInVersion(newestSize int) int {
	if r.Version < largeCartsVersion {
		return newestSize - 1
	}
	return newestSize
}

// cutLineNumber decodes a number of lines or the index of a line from the start of b.
func (r *tableReader) cutLineNumber(b []byte) (number uint16, rest []byte) {
	if r.Version < largeCartsVersion {
		return uint16(b[0]), b[1:]
	}
	return binary.LittleEndian.Uint16(b), b[2:]
}

func (r *tableReader) readRecords(t *Table) {
	t.lastSeq = r.U64AtMost(allocator.MaxSeq, "sequence number")
	last := t.lastSeq / RecordsPerPage
	for n := r.U64AtMost(maxSlots, "pages"); n > 0 && r.Err == nil; n-- {
		p := r.readPage(t)
		if r.Err != nil {
			return
		}
		ascending := len(t.pages) == 0 || p.Number > t.pages[len(t.pages)-1].Number
		validCount := p.Number == last && p.Count == int(t.lastSeq%RecordsPerPage) || p.Number < last
		r.Check(ascending && validCount, "page out of order")
		if r.Err != nil {
			return
		}
		r.installPage(t, p)
	}
	if _, ok := t.SlotOf(last); !ok && t.lastSeq%RecordsPerPage != 0 {
		r.Fail("the last page is missing")
	}
	t.makeTopExpiryExact()
}

func (r *tableReader) readReceipts(table *Table) {
	t := &table.Receipts
	t.ReturnWindow = allocator.Millis(r.U64AtMost(uint64(allocator.MaxReturnWindow), "return window"))
	t.CompleteAfterSeq = r.U64AtMost(allocator.MaxSeq, "sequence number")
	t.purgedBelowPage = r.U64AtMost(allocator.MaxSeq, "page number")
	t.PurgedSalesUntil = allocator.Millis(r.U64AtMost(uint64(allocator.MaxLogTime), "sale time"))
	r.Check(t.ReturnWindow > 0, "receipts without a return window")
	for n := r.U64AtMost(maxSlots, "receipt page count"); n > 0 && r.Err == nil; n-- {
		p := r.readReceiptPage(table.epoch)
		r.Check(len(t.Pages) == 0 || p.Number > t.Pages[len(t.Pages)-1].Number, "receipt page out of order")
		if r.Err == nil {
			t.add(p)
		}
	}
}

// maxPreallocatedLines limits the memory that a damaged number of lines can claim before the lines have been read.
const maxPreallocatedLines = RecordsPerPage * allocator.MaxLinesFormat5

// lineCounts has the number of lines for each record index of a page. An entry is zero unless it belongs to a
// reservation with reserved or sold units.
type lineCounts [RecordsPerPage]uint16

// readReceiptPage reads one page of receipts.
func (r *tableReader) readReceiptPage(epoch uint64) *ReceiptPage {
	p := &ReceiptPage{epoch: epoch, Number: r.U64AtMost(allocator.MaxSeq/RecordsPerPage, "page number")}
	p.BaseTime = allocator.Millis(r.U64AtMost(uint64(allocator.MaxLogTime), "page base"))
	receipts := int(r.U64AtMost(RecordsPerPage, "receipts per page"))
	lines := int(r.U64AtMost(r.maxPageLines(), "lines per page"))
	p.Receipts = make([]Receipt, receipts)
	var sold lineCounts
	first := 0
	for i := 0; i < receipts && r.Err == nil; i++ {
		e := &p.Receipts[i]
		e.index = uint8(i)
		r.readReceipt(e)
		ascending := i == 0 || e.RecordIndex > p.Receipts[i-1].RecordIndex
		r.Check(e.LineCount > 0 && e.LineCount <= r.maxLines() && ascending, "bad receipt")
		p.hasKeys = p.hasKeys || e.Key != (allocator.Key{})
		sold[e.RecordIndex] = e.LineCount
		first += int(e.LineCount)
	}
	p.lines = make([]ReceiptLine, 0, min(lines, maxPreallocatedLines))
	for i := 0; i < lines && r.Err == nil; i++ {
		l := r.U64()
		p.lines = append(p.lines, ReceiptLine{uint32(l >> 32), uint32(l)})
		r.Check(int(l>>32) < r.bucketCount, "bad receipt line")
	}
	r.Check(first == lines, "lines without a receipt")
	p.indexLines()
	p.Progress = r.readProgress(&sold)
	if r.Version > 3 {
		p.LastReturnWindowStart = allocator.Millis(r.U64AtMost(uint64(allocator.MaxLogTime), "page end time"))
		r.readOperationReceipts(p, &sold)
	} else {
		for i := range p.Receipts {
			receipt := &p.Receipts[i]
			start := p.Progress.ReturnWindowStart(receipt.RecordIndex, p.BaseTime, p.SoldAt(receipt))
			p.LastReturnWindowStart = max(p.LastReturnWindowStart, start)
		}
	}
	if r.Version >= textHashesVersion {
		r.readOptionalParts(p)
	}
	return p
}

// readReceipt reads the receipt of one sale, without its lines.
func (r *tableReader) readReceipt(e *Receipt) {
	le := binary.LittleEndian
	b := r.Take(r.sizeInVersion(receiptBytes))
	e.Buyer = allocator.BuyerHash(b)
	e.soldOffsetSeconds = le.Uint32(b[16:])
	e.LineCount, b = r.cutLineNumber(b[20:])
	e.RecordIndex = b[0]
	if r.Version <= 3 {
		return
	}
	keyPart := (*[receiptKeyPartBytes]byte)(r.Take(receiptKeyPartBytes))
	e.Key = allocator.Key(keyPart[:16])
	e.Fingerprint = allocator.Fingerprint(le.Uint64(keyPart[16:]))
	e.createdOffsetMillis = le.Uint32(keyPart[24:])
	e.Revision = le.Uint16(keyPart[28:])
	flags := keyPart[30]
	r.Check(flags>>2 == 0, "unknown flag")
	e.PartiallySold = flags&1 != 0
	e.BuyerOnOtherShard = flags&2 != 0
}

// readOperationReceipts reads the receipts of the idempotent operations in a page.
func (r *tableReader) readOperationReceipts(p *ReceiptPage, sold *lineCounts) {
	le := binary.LittleEndian
	p.operations = make([]OperationReceipt, r.U64AtMost(RecordsPerPage, "keyed operations per page"))
	for i := 0; i < len(p.operations) && r.Err == nil; i++ {
		b := (*[operationReceiptBytes]byte)(r.Take(operationReceiptBytes))
		d := &p.operations[i]
		d.key = allocator.Key(b[:16])
		d.Fingerprint = allocator.Fingerprint(le.Uint64(b[16:]))
		d.BucketPlusOne = le.Uint32(b[24:])
		d.recordIndex = b[28]
		d.Kind = allocator.Kind(b[29])
		validPosition := sold[d.recordIndex] == 0 && (i == 0 || p.operations[i-1].recordIndex < d.recordIndex)
		r.Check(validPosition && d.key != (allocator.Key{}) && int(d.BucketPlusOne) <= r.bucketCount, "bad keyed operation")
		p.hasKeys = true
	}
}

// readProgress reads the ProgressList of a page.
func (r *tableReader) readProgress(lines *lineCounts) ProgressList {
	n := int(r.U64AtMost(r.maxPageLines(), "moves per page"))
	if n == 0 {
		return nil
	}
	list := make(ProgressList, 0, min(n, maxPreallocatedLines))
	for i := 0; i < n && r.Err == nil; i++ {
		list = append(list, LineProgress{})
		m := &list[i]
		r.readLineProgress(m)
		ascending := i == 0 || list[i-1].sortKey() < m.sortKey()
		r.Check(ascending && m.LineIndex < lines[m.RecordIndex], "bad move")
	}
	return list
}

// readLineProgress reads one entry of a ProgressList.
func (r *tableReader) readLineProgress(m *LineProgress) {
	le := binary.LittleEndian
	b := r.Take(r.sizeInVersion(lineProgressBytes))
	m.RecordIndex = b[0]
	m.LineIndex, b = r.cutLineNumber(b[1:])
	m.Flags = b[0]
	m.WindowRestartOffsetSeconds = le.Uint32(b[1:])
	m.Shipped = le.Uint32(b[5:])
	m.Returned = le.Uint32(b[9:])
	m.ReturnedAfterShipment = le.Uint32(b[13:])
	m.Backordered = le.Uint32(b[17:])
	if m.Flags&^flagShippedBySoldBefore == 0 {
		return
	}
	r.Check(m.Flags>>4 == 0, "unknown flag")
	r.Check(r.Version > 3, "bad move")
	r.Check(r.Version > 4 || m.Flags&OrderFlagShipmentCanceled == 0, "bad move")
	m.CountsAsSoldAt = allocator.Millis(r.U64())
	r.Check(m.CountsAsSoldAt >= 0 && m.CountsAsSoldAt <= PreorderStillWaiting, "bad move")
}

// installPage adds a page to the table and to its queues.
func (r *tableReader) installPage(t *Table, p *Page) {
	slot := t.addPage(p)
	t.currentSlot = slot
	t.count += p.Count
	t.openCount += p.OpenCount
	t.textBytes += int64(len(p.text))
	t.waitsBytes += p.waitsBytes()
	t.lineCount += int64(len(p.extraLines))
	if p.OpenCount > 0 {
		expires, at := p.nextExpiry()
		t.expiryQueue.set(pageDeadline{allocator.Millis(expires), p.Number, slot, uint32(at)})
	}
	t.schedulePurgeIfAllEnded(slot)
}

// readPage reads one page of records.
func (r *tableReader) readPage(t *Table) *Page {
	number := r.U64AtMost(allocator.MaxSeq/RecordsPerPage, "page number")
	base := allocator.Millis(r.U64AtMost(uint64(allocator.MaxLogTime), "page base"))
	p := newPage(number, t.epoch, base)
	p.Count = int(r.U64AtMost(RecordsPerPage, "records per page"))
	lines := int(r.U64AtMost(3*r.maxPageLines(), "lines per page")) // A page also contains lines that are no longer used.
	text := int(r.U64AtMost(1<<32-1, "page text length"))
	r.Check(p.Count > 0, "empty page")
	for i := 0; i < p.Count && r.Err == nil; i++ {
		r.readRecord(p, i)
	}
	p.extraLines = make([]RecordLine, 0, min(lines, maxPreallocatedLines))
	for i := 0; i < lines && r.Err == nil; i++ {
		p.extraLines = append(p.extraLines, decodeRecordLine(r.Take(recordLineBytes)))
	}
	p.text = r.Bytes(text)
	for i := 0; i < p.Count && r.Err == nil; i++ {
		r.Check(r.isValidRecord(p, &p.Records[i]), "bad record")
	}
	if r.Version > 2 && r.Err == nil {
		var withUnits lineCounts
		for i := range p.Count {
			if rec := &p.Records[i]; rec.IsSold() || rec.Status == allocator.StatusReserved {
				withUnits[i] = rec.LineCount
			}
		}
		p.Progress = r.readProgress(&withUnits)
		t.Receipts.LineProgressCount += len(p.Progress)
	}
	return p
}

// readRecord reads one record and its expiry time.
func (r *tableReader) readRecord(p *Page, i int) {
	rec := &p.Records[i]
	b := (*[recordPrefixBytes]byte)(r.Take(recordPrefixBytes))
	le := binary.LittleEndian
	rec.Key = allocator.Key(b[:16])
	rec.Fingerprint = allocator.Fingerprint(le.Uint64(b[16:]))
	rec.Ended = allocator.Millis(le.Uint64(b[24:]))
	rec.createdOffsetMillis = le.Uint32(b[32:])
	rec.TTL = le.Uint32(b[36:])
	rec.textOffset = le.Uint32(b[40:])
	rec.FirstLine = decodeRecordLine(b[44:])
	rec.index = uint8(i)
	if r.Version < largeCartsVersion {
		p.setExtraLinesOffset(rec, int(r.U16()))
	} else {
		p.setExtraLinesOffset(rec, int(r.U32()))
	}
	lineCount, suffix := r.cutLineNumber(r.Take(r.sizeInVersion(2 + recordSuffixBytes)))
	rec.LineCount = lineCount
	rec.Status = allocator.Status(suffix[0] &^ statusHasWait)
	rec.buyerIDLen = suffix[1]
	rec.referenceLen = suffix[2]
	rec.Kind = allocator.Kind(suffix[3])
	rec.Flags = suffix[4]
	p.expires[i] = le.Uint64(suffix[5:])
	if suffix[0]&statusHasWait != 0 {
		p.setWaitForOffer(rec, r.U32())
		r.Check(rec.Flags&FlagWaitlisted != 0 && p.waitForOffer(rec) != 0, "bad record")
	}
	validTimes := rec.Ended >= 0 && rec.Ended <= allocator.MaxLogTime && p.expires[i]&^endedBit <= uint64(allocator.MaxLogTime)
	r.Check(validTimes, "bad record")
	p.LastEnded = max(p.LastEnded, rec.Ended)
	if rec.Status.IsOpen() {
		p.OpenCount++
	}
}

func decodeRecordLine(b []byte) RecordLine {
	le := binary.LittleEndian
	return RecordLine{Bucket: le.Uint32(b), Units: le.Uint32(b[4:]), BuyerCounterPlusOne: le.Uint32(b[8:])}
}

// isValidRecord reports whether the record has a valid kind and status, and whether all of its references are in
// range.
func (r *tableReader) isValidRecord(p *Page, rec *Record) bool {
	if rec.Key == (allocator.Key{}) || int64(rec.textOffset)+int64(rec.textLen()) > int64(len(p.text)) {
		return false
	}
	if p.extraLinesOffset(rec)+rec.extraLineCount() > len(p.extraLines) {
		return false
	}
	switch rec.Kind {
	case allocator.KindReserve:
	case allocator.KindChange, allocator.KindExchange, allocator.KindReturn, allocator.KindPutSKU, allocator.KindRestock,
		allocator.KindAdjust, allocator.KindShip, allocator.KindInventoryCount, allocator.KindMoveStock,
		allocator.KindCancelShipment, allocator.KindShipSoldBefore, allocator.KindResetBuyerCounts, allocator.KindClearWaitlist,
		allocator.KindSetPaused, allocator.KindCountBuyerUnits:
		return rec.Status == 0 && p.StoredResultOf(rec).Valid() && int(rec.FirstLine.Bucket) <= r.bucketCount
	default:
		return false
	}
	if rec.Status < allocator.StatusReserved || rec.Status > allocator.StatusWaiting {
		return false
	}
	if rec.LineCount == 0 || rec.LineCount > r.maxLines() {
		return false
	}
	for i := range int(rec.LineCount) {
		l := p.Line(rec, i)
		if int(l.Bucket) >= r.bucketCount || int(l.BuyerCounterPlusOne) > r.buyerCounterCount {
			return false
		}
	}
	return true
}
