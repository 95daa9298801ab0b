package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// A page stores the shipped, returned and backordered units of all its reservations in one sorted list. A search or an
// insertion for each line would be too slow for a large cart. Commands therefore read the entries of a reservation in
// one pass, and replace them all at once.

// progressReader reads the progress of one reservation's lines.
type progressReader struct {
	rest        records.ProgressList // The page's entries from the next line on.
	indexInPage uint8
}

// readProgress returns a reader for the reservation at an index of a page. It is valid until the list changes.
func readProgress(list records.ProgressList, indexInPage uint8) progressReader {
	if len(list) == 0 {
		return progressReader{}
	}
	first, _ := list.Search(indexInPage, 0)
	return progressReader{rest: list[first:], indexInPage: indexInPage}
}

// skipTo moves the reader forward to another reservation of the page. A pass over a whole page thus needs no search.
func (r *progressReader) skipTo(indexInPage uint8) {
	for len(r.rest) > 0 && r.rest[0].RecordIndex < indexInPage {
		r.rest = r.rest[1:]
	}
	r.indexInPage = indexInPage
}

// hasEntries reports whether any line that has not been read yet has progress.
func (r *progressReader) hasEntries() bool {
	return len(r.rest) > 0 && r.rest[0].RecordIndex == r.indexInPage
}

// line returns the progress of line i, or the zero value if it has none. The caller must read every line in order.
func (r *progressReader) line(i int) records.LineProgress {
	if !r.hasEntries() || int(r.rest[0].LineIndex) != i {
		return records.LineProgress{}
	}
	progress := r.rest[0]
	r.rest = r.rest[1:]
	return progress
}

// replaceProgress replaces all entries of the reservation at an index of a page. progressOf returns the progress of
// each line, and need not set its indexes. A line whose progress is zero gets no entry.
func (s *State) replaceProgress(
	list *records.ProgressList, indexInPage uint8, numLines int, progressOf func(i int) records.LineProgress,
) {
	entries := s.progressBuf[:0]
	for i := range numLines {
		entry := progressOf(i)
		entry.RecordIndex, entry.LineIndex = 0, 0
		if entry != (records.LineProgress{}) {
			entry.RecordIndex, entry.LineIndex = indexInPage, uint16(i)
			entries = append(entries, entry)
		}
	}
	s.progressBuf = entries
	first, _ := list.Search(indexInPage, 0)
	end := first
	for end < len(*list) && (*list)[end].RecordIndex == indexInPage {
		end++
	}
	*list = slices.Replace(*list, first, end, entries...)
	s.records.Receipts.LineProgressCount += len(entries) - (end - first)
}

// storeBackordered stores the backordered units of all lines of an open reservation, which has no other progress.
func (s *State) storeBackordered(p *records.Page, indexInPage int, unitsOf func(i int) allocator.Quantity) {
	numLines := int(p.Records[indexInPage].LineCount)
	s.replaceProgress(&p.Progress, uint8(indexInPage), numLines, func(i int) records.LineProgress {
		return records.LineProgress{Backordered: uint32(unitsOf(i))}
	})
}

// storeSaleProgress writes the progress of a loaded sale's lines back to its page.
func (s *State) storeSaleProgress(sale *loadedSale) {
	s.replaceProgress(sale.pageLineProgress, sale.indexInPage, len(sale.lines), func(i int) records.LineProgress {
		return sale.lines[i].progress
	})
}
