package records

import (
	"bytes"

	"stockade/allocator"
)

// EraseBuyer removes a buyer from the pages in the part that cmd selects. It returns the number of reservations and
// receipts that belonged to the buyer. If the buyer has an open reservation in those pages, it changes nothing and
// returns true.
func (t *Table) Erase(v *allocator.EraseBuyer) (erased allocator.Quantity, holds bool) {
	slots, holds := t.pagesOf(v)
	if holds {
		return 0, true
	}
	erased = t.eraseReceipts(v)
	for _, slot := range slots {
		erased += t.eraseFrom(slot, v)
	}
	return erased, false
}

// pagesWithBuyer returns the slots of the pages in the selected part that may contain the buyer. It returns true
// instead if the buyer has an open reservation in one of them.
func (t *Table) pagesOf(v *allocator.EraseBuyer) (slots []uint32, holds bool) {
	inAnswers := allocator.KeptBuyer(v.BuyerID)
	for slot, p := range t.pages {
		if p == nil || p.Number%v.Parts != v.Part {
			continue
		}
		if !bytes.Contains(p.text, v.Buyer[:]) && !bytes.Contains(p.text, inAnswers) {
			continue
		}
		slots = append(slots, uint32(slot))
		for i := range p.Count {
			if r := &p.Records[i]; r.Status.Open() && p.BuyerOf(r) == v.Buyer {
				return nil, true
			}
		}
	}
	return slots, false
}

// eraseFromPage rewrites the texts of a page without the buyer, and without the texts that no record uses. It
// returns the number of reservations that belonged to the buyer.
func (t *Table) eraseFrom(slot uint32, v *allocator.EraseBuyer) (erased allocator.Quantity) {
	p := t.Edit(slot)
	old := p.text
	p.text = make([]byte, 0, len(old))
	for i := range p.Count {
		r := &p.Records[i]
		text := old[r.text : int(r.text)+r.textLen()]
		switch {
		case r.Kind != allocator.KindReserve:
			text = allocator.Kept{Flags: r.Flags, Parts: text}.Without(v.BuyerID).Parts
			r.TTL = uint32(len(text))
		case r.Flags&FlagHasBuyer != 0 && allocator.Buyer(text[:len(allocator.Buyer{})]) == v.Buyer:
			text = text[len(allocator.Buyer{})+int(r.buyer):]
			r.buyer = 0
			r.Flags &^= FlagHasBuyer
			erased++
		}
		r.text = uint32(len(p.text))
		p.text = append(p.text, text...)
	}
	t.text += int64(len(p.text) - len(old))
	return erased
}

// eraseFromReceipts removes a buyer from the receipts in the selected part, and returns the number of changed
// receipts.
func (t *Table) eraseReceipts(v *allocator.EraseBuyer) (erased allocator.Quantity) {
	for at, p := range t.Receipts.Pages {
		for i := 0; p.Number%v.Parts == v.Part && i < len(p.Receipts); i++ {
			if p.Receipts[i].Buyer == v.Buyer {
				p = t.Receipts.Edit(at)
				p.Receipts[i].Buyer = allocator.Buyer{}
				erased++
			}
		}
	}
	return erased
}
