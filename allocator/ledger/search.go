package ledger

import (
	"slices"
	"strings"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// matchesPreorderFilter reports whether the reservation at an index of a page matches a pre-order filter. It reads
// only the progress of the first line, which is cheaper than reading the reservation.
func matchesPreorderFilter(filter allocator.PreorderFilter, progress records.ProgressList, indexInPage uint8) bool {
	if filter == 0 {
		return true
	}
	first := progress.Get(indexInPage, 0)
	return first.IsPreorder() && first.AwaitsUnits() == (filter == allocator.PreordersWaiting)
}

// FindReservationByKey returns the reservation that was created with the filter's idempotency key. It returns nil
// if there is none, or if the reservation does not match the rest of the filter.
func (s *persistentState) FindReservationByKey(f allocator.ReservationFilter) (found []allocator.Reservation) {
	h, _, ok := s.records.FindByKey(&f.Key)
	if !ok {
		return nil
	}
	if p := s.records.Page(h.Slot); p != nil {
		return s.stock.appendRecordIfMatches(nil, newRecordFilter(&f), s.cfg.Shard, p, h.RecordIndex)
	}
	page, at, ok := s.records.Receipts.Find(s.records.PurgedRecordSeq(h))
	if !ok {
		return nil
	}
	p := s.records.Receipts.Pages[page]
	if next, ok := records.NewReceiptMatcher(&f).Next(p, at); !ok || next != at {
		return nil
	}
	return s.stock.appendReceiptIfMatches(nil, &f, s.cfg.Shard, p, at)
}

// UnhashedSalesUntil returns the time of the latest sale that a search with the filter may miss, because its receipt
// was created before format 6. It returns zero if there is no such sale.
func (v *View) UnhashedSalesUntil(f allocator.ReservationFilter) (until allocator.Millis) {
	if !f.NeedsTextHashes() {
		return 0
	}
	for _, p := range slices.Backward(v.records.Receipts.Pages) {
		if p.HasTextHashes || p.LastReturnWindowStart <= until {
			continue
		}
		for i := range p.Receipts {
			until = max(until, p.SoldAt(&p.Receipts[i]))
		}
	}
	return until
}

// recordFilter is a filter with the matchers for its texts.
type recordFilter struct {
	*allocator.ReservationFilter
	buyerMatcher, referenceMatcher allocator.TextMatcher
}

func newRecordFilter(f *allocator.ReservationFilter) *recordFilter {
	return &recordFilter{
		ReservationFilter: f,
		buyerMatcher:      allocator.NewTextMatcher(f.MatchMode, f.BuyerID),
		referenceMatcher:  allocator.NewTextMatcher(f.MatchMode, f.Reference),
	}
}

// appendRecordIfMatches appends the reservation at an index of a record page to found, if it matches the filter.
func (s *stock) appendRecordIfMatches(
	found []allocator.Reservation, f *recordFilter, shard allocator.ShardID, p *records.Page, at int,
) []allocator.Reservation {
	r := &p.Records[at]
	statusMatches := r.Status.IsOpen() || f.IncludeEnded || f.IncludeSold && r.Status == allocator.StatusConfirmed
	if r.Kind != allocator.KindReserve || !statusMatches ||
		f.CreatedUntil != 0 && p.Created(r) > f.CreatedUntil ||
		f.Key != (allocator.Key{}) && r.Key != f.Key ||
		p.Seq(at) <= f.AfterSeq ||
		!matchesPreorderFilter(f.Preorders, p.Progress, uint8(at)) {
		return found
	}
	buyer, reference := p.BuyerIDAndReference(r)
	if !f.buyerMatcher.Matches(buyer) || !f.referenceMatcher.Matches(reference) {
		return found
	}
	var lines lineFilterMatches
	progress := readProgress(p.Progress, uint8(at))
	for i := range int(r.LineCount) {
		l := p.Line(r, i)
		lines.addLine(f.ReservationFilter, s, records.ReceiptLine{Bucket: l.Bucket, Units: l.Units}, r.Ended, progress.line(i))
	}
	if !lines.satisfy(f.ReservationFilter) {
		return found
	}
	return append(found, s.reservationFromRecord(p, allocator.ReservationID{Shard: shard, Seq: p.Seq(at)}, at))
}

// appendReceiptIfMatches appends the sale at an index of a receipt page to found, if it matches the filter. The
// caller must have compared the buyer and the reference with a records.ReceiptMatcher.
func (s *stock) appendReceiptIfMatches(
	found []allocator.Reservation, f *allocator.ReservationFilter, shard allocator.ShardID, p *records.ReceiptPage, at int,
) []allocator.Reservation {
	r := &p.Receipts[at]
	if !f.IncludeSold && !f.IncludeEnded ||
		f.CreatedUntil != 0 && p.CreatedAt(r) > f.CreatedUntil ||
		f.Key != (allocator.Key{}) && r.Key != f.Key ||
		p.Seq(r) <= f.AfterSeq ||
		!matchesPreorderFilter(f.Preorders, p.Progress, r.RecordIndex) {
		return found
	}
	var lines lineFilterMatches
	progress := readProgress(p.Progress, r.RecordIndex)
	for i, l := range p.LinesOf(r) {
		lines.addLine(f, s, l, p.SoldAt(r), progress.line(i))
	}
	if !lines.satisfy(f) {
		return found
	}
	return append(found, s.reservationFromReceipt(p, shard, at))
}

// lineFilterMatches collects whether any line of a reservation has the filter's SKU, and whether any line has unshipped
// goods.
type lineFilterMatches struct{ hasSKU, hasUnshipped bool }

func (lm *lineFilterMatches) addLine(
	f *allocator.ReservationFilter, s *stock, l records.ReceiptLine, soldAt allocator.Millis, progress records.LineProgress,
) {
	lm.hasSKU = lm.hasSKU || f.SKU == "" || l.Units != 0 && s.at(l.Bucket).sku() == f.SKU
	lm.hasUnshipped = lm.hasUnshipped ||
		s.hasGoods(l.Bucket) && allocator.Quantity(l.Units) > s.netShippedUnits(l.Bucket, l.Units, soldAt, progress)
}

// satisfy reports whether the collected lines match the filter. A pre-order filter requires unshipped goods.
func (lm *lineFilterMatches) satisfy(f *allocator.ReservationFilter) bool {
	return lm.hasSKU && (lm.hasUnshipped || f.Preorders == 0)
}

// reservationFromRecord converts the record at an index of a page to a reservation that shares no memory with the
// state.
func (s *stock) reservationFromRecord(p *records.Page, id allocator.ReservationID, index int) allocator.Reservation {
	r := &p.Records[index]
	buyerID, reference := p.BuyerIDAndReference(r)
	res := allocator.Reservation{
		ID:               id,
		Status:           r.Status,
		Lines:            make([]allocator.Line, 0, r.LineCount),
		BuyerID:          strings.Clone(buyerID),
		Reference:        strings.Clone(reference),
		Created:          p.Created(r),
		Expires:          p.Expires(index),
		Ended:            r.Ended,
		Revision:         p.Revision(r),
		UnshippedKnown:   r.Status == allocator.StatusConfirmed,
		PreorderFilledAt: p.Progress.PreorderFilledAt(uint8(index)),
	}
	res.NeverOffered = r.Flags&records.FlagWaitlisted != 0 && !r.Status.IsOpen() && waitlistEntryNeverOffered(p, index)
	soldAt := r.Ended
	if r.Status != allocator.StatusConfirmed {
		soldAt = allocator.MaxLogTime // No shipment cutoff applies to an unconfirmed reservation.
	}
	progress := readProgress(p.Progress, uint8(index))
	for i := range int(r.LineCount) {
		l := p.Line(r, i)
		s.appendLineWithProgress(&res, l.Bucket, l.Units, soldAt, progress.line(i))
	}
	return res
}
