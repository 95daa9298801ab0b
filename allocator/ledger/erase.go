package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// erasePages is how many pages one command looks through: for some milliseconds.
const erasePages = 128

// eraseBuyer forgets who a buyer is: in reservations, in the answers that are kept for repetitions, in receipts and limits.
// What he has bought stays sold. Each command looks through a part of everything, so that no other waits for long.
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

// erasePurchases takes a buyer out of the limits.
func (s *State) erasePurchases(v *allocator.EraseBuyer) {
	for first := int(v.Part) * records.PerPage; first < s.purchases.entries.Len(); first += int(v.Parts) * records.PerPage {
		for no := first; no < min(first+records.PerPage, s.purchases.entries.Len()); no++ {
			if s.purchases.entries.At(uint32(no)).buyer == v.Buyer {
				s.purchases.reset(uint32(no) + 1)
			}
		}
	}
}
