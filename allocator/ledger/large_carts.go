package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// A cart has up to allocator.MaxLines lines. The work of a command grows in proportion to its lines, because the lines
// of commands and reservations are sorted by SKU and can be merged. Background work is limited per timestamp, and a
// cart counts as allocator.CartWeight reservations there. That weight is one for all carts of older formats.

// maxLines returns the number of lines up to which a change keeps emptied lines and an exchange adds lines.
func (s *persistentState) maxLines() int {
	if s.usesRules6() {
		return allocator.MaxLines
	}
	return allocator.MaxLinesFormat5
}

// resize sets the length of a scratch buffer and returns the buffer. The buffer grows to the largest cart since the
// last Freeze, and its elements are not cleared.
func resize[T any](buf *[]T, n int) []T {
	if n > cap(*buf) {
		*buf = slices.Grow((*buf)[:0], n)
	}
	*buf = (*buf)[:n]
	return *buf
}

// recordPageWeight returns as how many pages a page of records counts in the work limit of a timestamp.
func recordPageWeight(p *records.Page) int {
	weight := 0
	for i := range p.Count {
		weight += allocator.CartWeight(int(p.Records[i].LineCount))
	}
	return pageWeightOf(weight)
}

// receiptPageWeight is like recordPageWeight for a page of receipts.
func receiptPageWeight(p *records.ReceiptPage) int {
	weight := 0
	for i := range p.Receipts {
		weight += allocator.CartWeight(int(p.Receipts[i].LineCount))
	}
	return pageWeightOf(weight)
}

// pageWeightOf converts the total weight of a page's carts to a number of pages, which is at least one.
func pageWeightOf(cartWeights int) int {
	return max(1, (cartWeights+records.RecordsPerPage-1)/records.RecordsPerPage)
}

// countWork adds work to a counter of the logClock. The last piece of work may exceed the limit, but the counter never
// does.
func countWork(counter *int, work, limit int) { *counter = min(*counter+work, limit) }

// CartWeight returns allocator.CartWeight for the lines of a reservation. It returns 1 if the reservation is unknown.
func (s *persistentState) CartWeight(id allocator.ReservationID) int {
	return s.records.CartWeight(id.Seq)
}
