package records

import (
	"fmt"

	"stockade/allocator"
)

// CheckInvariants verifies all redundant data. It compares the counters and the indexes with the pages, and the
// expiry and purge queues with the times that are due.
func (t *Table) CheckInvariants() error {
	if err := t.checkRecords(); err != nil {
		return err
	}
	if err := t.checkReceipts(); err != nil {
		return err
	}
	return t.checkQueues()
}

// checkRecords verifies every page and the table's record counters.
func (t *Table) checkRecords() error {
	var count, live, pages int
	for slot, p := range t.pages {
		if p == nil {
			continue
		}
		if found, ok := t.SlotOf(p.Number); !ok || found != uint32(slot) {
			return fmt.Errorf("page %d is in slot %d, but the index points to slot %d (found: %v)", p.Number, slot, found, ok)
		}
		open, err := t.checkPage(uint32(slot), p)
		if err != nil {
			return err
		}
		if open != p.OpenCount {
			return fmt.Errorf("page %d: counted %d open reservations, expected %d", p.Number, open, p.OpenCount)
		}
		count += p.Count
		live += open
		pages++
	}
	if count != t.count || live != t.openCount || t.byKey.Len() != count+t.Receipts.countKeys() || t.byNumber.Len() != pages {
		return fmt.Errorf("count mismatch: %d records (expected %d), %d open (expected %d), %d keys, %d pages (expected %d)",
			count, t.count, live, t.openCount, t.byKey.Len(), pages, t.byNumber.Len())
	}
	return nil
}

// checkPage verifies the records of a page, and returns the number of open reservations in it.
func (t *Table) checkPage(slot uint32, p *Page) (open int, err error) {
	lastEnded := allocator.Millis(0)
	for i := range p.Count {
		r := &p.Records[i]
		if h, _, ok := t.FindByKey(&r.Key); !ok || h != (Handle{slot, i}) {
			return 0, fmt.Errorf("record %d: its key resolves to %v (found: %v)", p.Seq(i), h, ok)
		}
		if (p.expires[i]&endedBit == 0) != r.Status.IsOpen() {
			return 0, fmt.Errorf("record %d has status %v but expires at %x", p.Seq(i), r.Status, p.expires[i])
		}
		if r.Status.IsOpen() {
			open++
		}
		lastEnded = max(lastEnded, r.Ended)
	}
	for i := p.Count; i < RecordsPerPage; i++ {
		if p.expires[i] != noExpiry {
			return 0, fmt.Errorf("page %d: an expiry is set at position %d, which has no record", p.Number, i)
		}
	}
	if lastEnded != p.LastEnded {
		return 0, fmt.Errorf("page %d: computed last end time %d, expected %d", p.Number, lastEnded, p.LastEnded)
	}
	return open, nil
}

// checkReceipts verifies the order, the indexed keys and the counters of the receipt pages.
func (t *Table) checkReceipts() error {
	receipts := &t.Receipts
	count, lines := 0, 0
	var keys pageKeys
	for i, p := range receipts.Pages {
		_, hasRecords := t.SlotOf(p.Number)
		if hasRecords || i > 0 && p.Number <= receipts.Pages[i-1].Number || receipts.ReturnWindow == 0 {
			return fmt.Errorf("invalid receipts for page %d (page has records: %v)", p.Number, hasRecords)
		}
		if p.overdueWeight != 0 && i >= receipts.OverduePages {
			return fmt.Errorf("receipts for page %d have overdue orders, but the page is not overdue", p.Number)
		}
		keys.collectReceipts(p)
		if at, missing := t.byKey.FirstMissing(keys.hashes, keys.refs); missing {
			return fmt.Errorf("receipts for page %d: the key at position %d resolves to another position",
				p.Number, keys.refs[at]%RecordsPerPage)
		}
		count += len(p.Receipts)
		lines += len(p.lines)
	}
	if count != receipts.count || lines != receipts.lineCount {
		return fmt.Errorf("count mismatch: %d receipts (expected %d), %d lines (expected %d)", count, receipts.count, lines, receipts.lineCount)
	}
	return nil
}

// checkQueues verifies that every page is in the right queue, at the right time, and in no other queue.
func (t *Table) checkQueues() error {
	for slot, p := range t.pages {
		expiry, purge := t.expiryQueue.entryFor(uint32(slot)), t.purgeQueue.entryFor(uint32(slot))
		if p == nil {
			if expiry != nil || purge != nil {
				return fmt.Errorf("free slot %d is still scheduled", slot)
			}
			continue
		}
		first, _ := p.nextExpiry()
		purgeable := p.OpenCount == 0 && p.Number < t.lastSeq/RecordsPerPage
		switch {
		case (expiry != nil) != (p.OpenCount > 0), (purge != nil) != purgeable:
			return fmt.Errorf("page %d with %d open reservations is in the wrong queue", p.Number, p.OpenCount)
		case expiry != nil && (expiry.pageNumber != p.Number || uint64(expiry.at) > first):
			return fmt.Errorf("page %d: the next expiry is %d, but %d is scheduled", p.Number, first, expiry.at)
		case purge != nil && (purge.pageNumber != p.Number || purge.at != t.purgeTime(p)):
			return fmt.Errorf("page %d: release is scheduled at %d, expected %d", p.Number, purge.at, t.purgeTime(p))
		}
	}
	if e := t.expiryQueue.top(); e != nil && t.pages[e.slot].expires[e.recordIndex] != uint64(e.at) {
		return fmt.Errorf("the first scheduled expiry, %d, does not exist", e.at)
	}
	if err := t.expiryQueue.check(); err != nil {
		return err
	}
	return t.purgeQueue.check()
}

// check verifies the heap order and the recorded position of every entry.
func (h *pageHeap) check() error {
	for i := range h.entries {
		e := &h.entries[i]
		if i > 0 && e.before(&h.entries[(i-1)/2]) {
			return fmt.Errorf("page %d, due at %d, is queued behind a later page", e.pageNumber, e.at)
		}
		if int(e.slot) >= len(h.positions) || h.positions[e.slot] != uint32(i+1) {
			return fmt.Errorf("page %d is not at its recorded queue position", e.pageNumber)
		}
	}
	return nil
}
