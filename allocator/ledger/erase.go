package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// pagesPerEraseCommand is the number of pages that one erase command scans, which takes a few milliseconds.
const pagesPerEraseCommand = 128

// eraseBuyer removes a buyer's identity from reservations, stored results, receipts and per-buyer counters. The
// buyer's purchases stay sold. An erasure is split into several commands, each of which scans one part of the data,
// so that other commands are not delayed for long.
func (s *State) eraseBuyer(cmd *allocator.EraseBuyer) {
	if cmd.Parts == 0 {
		entries := max(s.buyerCounters.entries.Len(), s.buyerCounters.resets.ofBuyers.Len())
		pages := max(s.records.PageCount(), s.receiptPagesToErase(), entries/records.RecordsPerPage)
		cmd.Parts = uint64(pages/pagesPerEraseCommand + 1)
	}
	erased, hasOpenReservations := s.records.EraseBuyer(cmd)
	if hasOpenReservations {
		s.result.Code = allocator.CodeBuyerHasOpenReservations
		return
	}
	s.eraseBuyerCounters(cmd)
	s.buyerCounters.eraseBuyerResets(cmd)
	s.result.UnitCount = erased
	s.result.Scalar = cmd.Parts
	if cmd.Part == cmd.Parts-1 {
		s.result.Reservation = allocator.Reservation{BuyerID: cmd.BuyerID}
		s.commandEventKind = allocator.EventBuyerErased
	}
}

// receiptPagesToErase returns the work of scanning the receipts, in pages. From format 13 on, it counts full pages. Overdue
// orders can keep a nearly empty page each for years, and an erasure would need thousands of commands in one request.
func (s *persistentState) receiptPagesToErase() int {
	if s.usesRules13() {
		return s.records.Receipts.Count() / records.RecordsPerPage
	}
	return len(s.records.Receipts.Pages)
}

// eraseBuyerCounters resets the buyer's per-buyer counters in the part of the data that the command selects.
func (s *State) eraseBuyerCounters(cmd *allocator.EraseBuyer) {
	numCounters := s.buyerCounters.entries.Len()
	for first := int(cmd.Part) * records.RecordsPerPage; first < numCounters; first += int(cmd.Parts) * records.RecordsPerPage {
		for index := first; index < min(first+records.RecordsPerPage, numCounters); index++ {
			if s.buyerCounters.entries.At(uint32(index)).buyer == cmd.Buyer {
				s.buyerCounters.reset(uint32(index) + 1)
			}
		}
	}
}
