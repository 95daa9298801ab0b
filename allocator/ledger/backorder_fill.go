package ledger

import (
	"slices"
	"sort"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// Each backordered line has its own ticket. Serving a ticket therefore touches only that line, and the whole order is
// loaded only when its last unit has arrived.

// fillBackorder gives units that have arrived to a reservation's backordered line, and returns how many of them the
// line needed.
func (s *State) fillBackorder(bucketNo uint32, seq uint64, units allocator.Quantity) allocator.Quantity {
	list, at, ok := s.findProgressForTicket(bucketNo, seq)
	if !ok || (*list)[at].Backordered == 0 {
		return 0
	}
	line := &(*list)[at]
	units = min(units, allocator.Quantity(line.Backordered))
	line.Backordered -= uint32(units)
	switch {
	case *line == records.LineProgress{RecordIndex: line.RecordIndex, LineIndex: line.LineIndex}:
		*list = slices.Delete(*list, at, at+1)
		s.records.Receipts.LineProgressCount--
	case line.AwaitsUnits() && !anyLineBackordered(*list, at):
		sale := s.loadReservationForTicket(seq)
		s.markPreorderReadyIfFilled(sale)
		s.storeSaleProgress(sale)
		extraWeight := allocator.CartWeight(len(sale.lines)) - 1
		countWork(&s.clock.numTicketsServedAtTimestamp, extraWeight, maxTicketsServedPerTimestamp)
	}
	return units
}

// findProgressForTicket finds the line of a bucket in the open or confirmed reservation with sequence number seq. It
// returns the writable progress list of the reservation's page, and the position of the line's entry. It returns false
// if the reservation has ended otherwise or was purged, or if there is no such line or entry.
func (s *State) findProgressForTicket(bucketNo uint32, seq uint64) (list *records.ProgressList, at int, ok bool) {
	var line int
	if h, hasRecord := s.records.FindBySeq(seq); hasRecord {
		if _, r := s.records.At(h); r.Status != allocator.StatusReserved && r.Status != allocator.StatusConfirmed {
			return nil, 0, false
		}
		p := s.records.Edit(h.Slot)
		r := &p.Records[h.RecordIndex]
		list = &p.Progress
		line, ok = s.stock.searchLines(bucketNo, int(r.LineCount), func(i int) uint32 { return p.Line(r, i).Bucket })
	} else if page, index, hasReceipt := s.records.Receipts.Find(seq); hasReceipt {
		p := s.records.Receipts.Edit(page)
		lines := p.LinesOf(&p.Receipts[index])
		list = &p.Progress
		line, ok = s.stock.searchLines(bucketNo, len(lines), func(i int) uint32 { return lines[i].Bucket })
	}
	if !ok {
		return nil, 0, false
	}
	at, ok = list.Search(uint8((seq-1)%records.RecordsPerPage), line)
	return list, at, ok
}

// searchLines returns the index of a bucket's line among the lines of a reservation, and reports whether there is one.
// bucketAt returns the bucket of a line.
func (s *stock) searchLines(bucketNo uint32, numLines int, bucketAt func(i int) uint32) (int, bool) {
	sku := s.at(bucketNo).sku()
	i := sort.Search(numLines, func(i int) bool { return s.at(bucketAt(i)).sku() >= sku })
	return i, i < numLines && bucketAt(i) == bucketNo
}

// anyLineBackordered reports whether the reservation of the entry at a position has backordered units. It searches
// outwards from that entry, so that filling all lines of an order in any sequence does not take quadratic time.
func anyLineBackordered(list records.ProgressList, at int) bool {
	inReservation := func(i int) bool { return i >= 0 && i < len(list) && list[i].RecordIndex == list[at].RecordIndex }
	for before, after := at, at; inReservation(before) || inReservation(after); before, after = before-1, after+1 {
		if inReservation(before) && list[before].Backordered > 0 || inReservation(after) && list[after].Backordered > 0 {
			return true
		}
	}
	return false
}

// loadReservationForTicket loads the open or confirmed reservation with sequence number seq, which must exist.
func (s *State) loadReservationForTicket(seq uint64) *loadedSale {
	id := allocator.ReservationID{Shard: s.cfg.Shard, Seq: seq}
	if h, ok := s.records.FindBySeq(seq); ok {
		return s.saleFromRecord(id, h)
	}
	return s.saleFromReceipt(id)
}
