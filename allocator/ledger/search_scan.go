package ledger

import (
	"iter"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// maxLinesInSearchResult is the total number of lines above which a search ends early.
const maxLinesInSearchResult = 250 * allocator.MaxLinesFormat5

// SearchReservations returns up to limit reservations that match a filter, oldest first. It stops early after the
// reservation that brings the total number of lines above maxLinesInSearchResult.
//
// The search calls checkCanceled before it reads a page, and fails if that returns an error. Pass the Err method of the
// request's context.
func (v *View) SearchReservations(
	f allocator.ReservationFilter, limit int, checkCanceled func() error,
) ([]allocator.Reservation, error) {
	scan := searchScan{view: v, filter: newRecordFilter(&f), matcher: records.NewReceiptMatcher(&f), limit: limit}
	for recordPage, receiptPage := range v.pagesToSearch(&f) {
		if err := checkCanceled(); err != nil {
			return nil, err
		}
		if recordPage != nil {
			scan.readRecords(recordPage)
		} else {
			scan.readReceipts(receiptPage)
		}
		if scan.isFull() {
			break
		}
	}
	return scan.found, nil
}

// pagesToSearch iterates over the pages that can contain a match, oldest first. One page of each pair is nil. The two
// kinds interleave, because an open reservation keeps its page of records from being purged.
func (v *View) pagesToSearch(f *allocator.ReservationFilter) iter.Seq2[*records.Page, *records.ReceiptPage] {
	return func(yield func(*records.Page, *records.ReceiptPage) bool) {
		onlyOpen := !f.IncludeSold && !f.IncludeEnded
		firstPage := f.AfterSeq / records.RecordsPerPage
		var receiptPages []*records.ReceiptPage
		if !onlyOpen {
			first, _ := v.records.Receipts.Search(firstPage)
			receiptPages = v.records.Receipts.Pages[first:]
		}
		yieldReceiptsBefore := func(number uint64) bool {
			for ; len(receiptPages) > 0 && receiptPages[0].Number < number; receiptPages = receiptPages[1:] {
				mayMatch := f.Preorders == 0 || receiptPages[0].MayHavePreorders
				if mayMatch && !yield(nil, receiptPages[0]) {
					return false
				}
			}
			return true
		}
		for _, p := range v.records.SortedPages() {
			if p.Number < firstPage || onlyOpen && p.OpenCount == 0 || f.Preorders != 0 && !p.Progress.HasPreorders() {
				continue
			}
			if !yieldReceiptsBefore(p.Number) || !yield(p, nil) {
				return
			}
		}
		yieldReceiptsBefore(allocator.MaxSeq)
	}
}

// searchScan is the state of one search.
type searchScan struct {
	view    *View
	filter  *recordFilter
	matcher *records.ReceiptMatcher
	limit   int
	// nameMatches is indexed by bucket. It fits into the CPU's cache, unlike the buckets of a large catalog.
	nameMatches []nameMatch

	found      []allocator.Reservation
	numCounted int // The number of reservations in found that numLines includes.
	numLines   int
}

// nameMatch records whether a bucket has the filter's SKU. Several buckets do if the SKU was deleted and created again.
type nameMatch uint8

const (
	nameNotCompared nameMatch = iota
	nameEqual
	nameDifferent
)

func (s *searchScan) isFull() bool {
	for ; s.numCounted < len(s.found); s.numCounted++ {
		s.numLines += len(s.found[s.numCounted].Lines)
	}
	return len(s.found) >= s.limit || s.numLines > maxLinesInSearchResult
}

func (s *searchScan) readRecords(p *records.Page) {
	for at := 0; at < p.Count && !s.isFull(); at++ {
		s.found = s.view.stock.appendRecordIfMatches(s.found, s.filter, s.view.cfg.Shard, p, at)
	}
}

// readReceipts finds candidates in the page's list for the most selective part of the filter. There can be millions
// of receipts, and comparing each with the whole filter would take seconds.
func (s *searchScan) readReceipts(p *records.ReceiptPage) {
	switch {
	case !s.matcher.MatchesAll():
		for at, ok := s.matcher.Next(p, 0); ok; at, ok = s.matcher.Next(p, at+1) {
			s.addReceiptIfMatches(p, at)
		}
	case s.filter.Preorders != 0:
		for _, line := range p.Progress {
			if line.IsPreorder() && line.LineIndex == 0 {
				at, _ := p.Search(line.RecordIndex)
				s.addReceiptIfMatches(p, at)
			}
		}
	case s.containsSKU(p.AllLines()):
		for at := range p.Receipts {
			if s.containsSKU(p.LinesOf(&p.Receipts[at])) {
				s.addReceiptIfMatches(p, at)
			}
		}
	}
}

func (s *searchScan) addReceiptIfMatches(p *records.ReceiptPage, at int) {
	if !s.isFull() {
		s.found = s.view.stock.appendReceiptIfMatches(s.found, s.filter.ReservationFilter, s.view.cfg.Shard, p, at)
	}
}

// containsSKU reports whether one of the lines has the filter's SKU, or the filter has no SKU.
func (s *searchScan) containsSKU(lines []records.ReceiptLine) bool {
	if s.filter.SKU == "" {
		return true
	}
	if s.nameMatches == nil {
		s.nameMatches = make([]nameMatch, s.view.stock.buckets.Len())
	}
	return slices.ContainsFunc(lines, func(line records.ReceiptLine) bool {
		match := &s.nameMatches[line.Bucket]
		if *match == nameNotCompared {
			*match = nameDifferent
			if s.view.stock.at(line.Bucket).sku() == s.filter.SKU {
				*match = nameEqual
			}
		}
		return *match == nameEqual
	})
}
