package records

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// From format 13 on, an overdue page is trimmed to the receipts that are still needed. The ledger decides which those are.

// ReceiptFate says what trimming a page does to one receipt.
type ReceiptFate uint8

const (
	// FatePurge removes the receipt and its key.
	FatePurge ReceiptFate = iota
	// FateKeep leaves the receipt as it is.
	FateKeep
	// FateKeepWithoutBuyer removes the hashes of the buyer from the receipt.
	FateKeepWithoutBuyer
)

// PageTrim describes what remains of an overdue page.
type PageTrim struct {
	Fates            [RecordsPerPage]ReceiptFate // Indexed by record index.
	PurgesOperations bool
	PurgedUntil      allocator.Millis // An upper bound for the time of the purged sales and operations.
	OverdueWeight    int              // See ReceiptPage.OverdueWeight.
}

// OverdueWeight returns the total allocator.CartWeight of the page's overdue orders, as of its last trim.
func (p *ReceiptPage) OverdueWeight() int { return int(p.overdueWeight) }

// OverdueWeight returns the sum of ReceiptPage.OverdueWeight for all pages.
func (t *ReceiptTable) OverdueWeight() int { return t.overdueWeight }

// TrimReceiptPage trims the overdue page at an index. It purges the page if the trim leaves nothing of it, and
// PurgesOperations is set.
func (t *Table) TrimReceiptPage(at int, trim *PageTrim) {
	receipts := &t.Receipts
	p := receipts.Pages[at]
	isKept := func(r Receipt) bool { return trim.Fates[r.RecordIndex] != FatePurge }
	if trim.PurgesOperations && !slices.ContainsFunc(p.Receipts, isKept) {
		t.PurgeReceiptPage(at)
		return
	}
	if !trim.changes(p) {
		return
	}
	trimmed := p.trimmed(trim, receipts.epoch)
	for key, recordIndex := range p.keys() {
		if trimmed.keyAt(recordIndex) == nil {
			t.byKey.Remove(container.HashKey(key), p.slot*RecordsPerPage+uint32(recordIndex))
		}
	}
	receipts.Pages[at] = trimmed
	receipts.addToTotals(p, -1)
	receipts.addToTotals(trimmed, 1)
	receipts.notePurge(p, trim.PurgedUntil)
	for i := range p.Receipts {
		if r := &p.Receipts[i]; !isKept(*r) {
			for _, line := range p.LinesOf(r) {
				t.trimSalesIndex(line.Bucket)
			}
		}
	}
}

// changes reports whether the trim has any effect on a page.
func (trim *PageTrim) changes(p *ReceiptPage) bool {
	if trim.OverdueWeight != p.OverdueWeight() || trim.PurgesOperations && len(p.operations) > 0 {
		return true
	}
	return slices.ContainsFunc(p.Receipts, func(r Receipt) bool { return trim.Fates[r.RecordIndex] != FateKeep })
}

// trimmed returns what a trim leaves of the page. It does not modify p, which frozen views may use.
func (p *ReceiptPage) trimmed(trim *PageTrim, epoch uint64) *ReceiptPage {
	fresh := &ReceiptPage{
		Number: p.Number, epoch: epoch, BaseTime: p.BaseTime, LastReturnWindowStart: p.LastReturnWindowStart,
		HasTextHashes: p.HasTextHashes, hasKeys: p.hasKeys, slot: p.slot, overdueWeight: uint32(trim.OverdueWeight),
	}
	if !trim.PurgesOperations {
		fresh.operations = slices.Clone(p.operations)
	}
	for i := range p.Receipts {
		r := p.Receipts[i]
		fate := trim.Fates[r.RecordIndex]
		if fate == FatePurge {
			continue
		}
		fresh.lines = append(fresh.lines, p.LinesOf(&r)...)
		if fate == FateKeepWithoutBuyer {
			r.Buyer = allocator.BuyerHash{}
		}
		r.index = uint8(len(fresh.Receipts))
		fresh.Receipts = append(fresh.Receipts, r)
	}
	for _, progress := range p.Progress {
		if trim.Fates[progress.RecordIndex] != FatePurge {
			fresh.Progress = append(fresh.Progress, progress)
		}
	}
	// The page may stay for years, so it should not keep the spare capacity of these lists.
	fresh.Receipts = slices.Clone(fresh.Receipts)
	fresh.lines = slices.Clone(fresh.lines)
	fresh.Progress = slices.Clone(fresh.Progress)
	fresh.indexLines()
	fresh.MayHavePreorders = fresh.Progress.HasPreorders()
	fresh.copyTextHashes(p)
	return fresh
}
