package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// pagesPerEraseCommand is the number of pages that one erase command scans, which takes a few milliseconds.
const erasePages = 128

// eraseBuyer removes a buyer's identity from reservations, stored results, receipts and per-buyer counters. The
// buyer's purchases stay sold. An erasure is split into several commands, each of which scans one part of the data,
// so that other commands are not delayed for long.
func (s *State) eraseBuyer(v *allocator.EraseBuyer) {
	if v.Parts == 0 {
		pages := max(s.records.Pages(), len(s.records.Receipts.Pages), s.purchases.entries.Len()/records.PerPage)
		v.Parts = uint64(pages/erasePages + 1)
	}
	erased, holds := s.records.Erase(v)
	if holds {
		s.answer.Code = allocator.CodeBuyerHolds
		return
	}
	s.erasePurchases(v)
	s.answer.Granted = erased
	s.answer.Through = v.Parts
	if v.Part == v.Parts-1 {
		s.answer.Reservation = allocator.Reservation{BuyerID: v.BuyerID}
		s.event = allocator.EventBuyerErased
	}
}

// eraseBuyerCounters resets the buyer's per-buyer counters in the part of the data that the command selects.
func (s *State) erasePurchases(v *allocator.EraseBuyer) {
	numCounters := s.purchases.entries.Len()
	for first := int(v.Part) * records.PerPage; first < numCounters; first += int(v.Parts) * records.PerPage {
		for no := first; no < min(first+records.PerPage, numCounters); no++ {
			if s.purchases.entries.At(uint32(no)).buyer == v.Buyer {
				s.purchases.reset(uint32(no) + 1)
			}
		}
	}
}
