package records

import (
	"bytes"

	"stockade/allocator"
)

// EraseBuyer removes a buyer from the pages in the part that cmd selects. It returns the number of reservations and
// receipts that belonged to the buyer. If the buyer has an open reservation in those pages, it changes nothing and
// returns true.
func (t *Table) EraseBuyer(cmd *allocator.EraseBuyer) (erased allocator.Quantity, hasOpen bool) {
	slots, hasOpen := t.pagesWithBuyer(cmd)
	if hasOpen {
		return 0, true
	}
	erased = t.eraseFromReceipts(cmd)
	for _, slot := range slots {
		erased += t.eraseFromPage(slot, cmd)
	}
	return erased, false
}

// pagesWithBuyer returns the slots of the pages in the selected part that may contain the buyer. It returns true
// instead if the buyer has an open reservation in one of them.
func (t *Table) pagesWithBuyer(cmd *allocator.EraseBuyer) (slots []uint32, hasOpen bool) {
	encodedID := allocator.LengthPrefixedBuyerID(cmd.BuyerID)
	for slot, p := range t.pages {
		if p == nil || p.Number%cmd.Parts != cmd.Part {
			continue
		}
		if !bytes.Contains(p.text, cmd.Buyer[:]) && !bytes.Contains(p.text, encodedID) {
			continue
		}
		slots = append(slots, uint32(slot))
		for i := range p.Count {
			if r := &p.Records[i]; r.Status.IsOpen() && p.BuyerOf(r) == cmd.Buyer {
				return nil, true
			}
		}
	}
	return slots, false
}

// eraseFromPage rewrites the texts of a page without the buyer, and without the texts that no record uses. It
// returns the number of reservations that belonged to the buyer.
func (t *Table) eraseFromPage(slot uint32, cmd *allocator.EraseBuyer) (erased allocator.Quantity) {
	p := t.Edit(slot)
	old := p.text
	p.text = make([]byte, 0, len(old))
	for i := range p.Count {
		r := &p.Records[i]
		text := old[r.textOffset : int(r.textOffset)+r.textLen()]
		switch {
		case r.Kind != allocator.KindReserve:
			text = allocator.StoredResult{Flags: r.Flags, Payload: text}.WithoutBuyer(cmd.BuyerID).Payload
			r.TTL = uint32(len(text))
		case r.Flags&FlagHasBuyer != 0 && allocator.BuyerHash(text[:len(allocator.BuyerHash{})]) == cmd.Buyer:
			text = text[len(allocator.BuyerHash{})+int(r.buyerIDLen):]
			r.buyerIDLen = 0
			r.Flags &^= FlagHasBuyer
			erased++
		}
		r.textOffset = uint32(len(p.text))
		p.text = append(p.text, text...)
	}
	t.textBytes += int64(len(p.text) - len(old))
	return erased
}

// eraseFromReceipts removes a buyer from the receipts in the selected part, and returns the number of changed
// receipts.
func (t *Table) eraseFromReceipts(cmd *allocator.EraseBuyer) (erased allocator.Quantity) {
	for at, p := range t.Receipts.Pages {
		for i := 0; p.Number%cmd.Parts == cmd.Part && i < len(p.Receipts); i++ {
			if p.Receipts[i].Buyer == cmd.Buyer {
				p = t.Receipts.editReceipts(at)
				p.Receipts[i].Buyer = allocator.BuyerHash{}
				p.buyerIDHashes = p.buyerIDHashes.without(i)
				erased++
			}
		}
	}
	return erased
}
