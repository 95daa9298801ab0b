package allocator

import (
	"bytes"
	"encoding/binary"
	"iter"
)

// erasePages is how many pages one command looks through: for some milliseconds.
const erasePages = 128

// eraseBuyer forgets who a buyer is: in reservations, in the answers that are kept for repetitions, in receipts and limits.
// What he has bought stays sold. Each command looks through a part of everything, so that no other waits for long.
func (s *State) eraseBuyer(v *EraseBuyer) {
	if v.Parts == 0 {
		pages := max(s.records.byNumber.count, len(s.receipts.pages), s.purchases.entries.n/pageRecords)
		v.Parts = uint64(pages/erasePages + 1)
	}
	pages, holds := s.pagesOf(v)
	if holds {
		s.answer.Code = CodeBuyerHolds
		return
	}
	erased := s.eraseReceipts(v)
	for _, slot := range pages {
		erased += s.eraseFrom(slot, v)
	}
	s.answer.Granted = erased
	s.answer.Through = v.Parts
	if v.Part == v.Parts-1 {
		s.answer.Reservation = Reservation{BuyerID: v.BuyerID}
		s.event = EventBuyerErased
	}
}

// pagesOf lists the pages in which a buyer may be, and reports whether he holds anything there.
func (s *State) pagesOf(v *EraseBuyer) (slots []uint32, holds bool) {
	inAnswers := appendText(nil, v.BuyerID)
	for slot, p := range s.records.pages {
		if p == nil || p.number%v.Parts != v.Part || !bytes.Contains(p.text, v.Buyer[:]) && !bytes.Contains(p.text, inAnswers) {
			continue
		}
		slots = append(slots, uint32(slot))
		for i := range p.count {
			if r := &p.records[i]; r.status.open() && p.buyerOf(r) == v.Buyer {
				return nil, true
			}
		}
	}
	return slots, false
}

// eraseReceipts takes a buyer out of receipts and limits. It returns how many receipts were his.
func (s *State) eraseReceipts(v *EraseBuyer) (erased Quantity) {
	for at, p := range s.receipts.pages {
		for i := 0; p.number%v.Parts == v.Part && i < len(p.receipts); i++ {
			if p.receipts[i].buyer == v.Buyer {
				p = s.receipts.edit(at)
				p.receipts[i].buyer = Buyer{}
				erased++
			}
		}
	}
	for first := int(v.Part) * pageRecords; first < s.purchases.entries.n; first += int(v.Parts) * pageRecords {
		for no := first; no < min(first+pageRecords, s.purchases.entries.n); no++ {
			if s.purchases.entries.at(uint32(no)).buyer == v.Buyer {
				s.purchases.reset(uint32(no) + 1)
			}
		}
	}
	return erased
}

// eraseFrom writes the texts of a page anew without a buyer, and without those that no record uses any more. It returns how
// many reservations were the buyer's.
func (s *State) eraseFrom(slot uint32, v *EraseBuyer) (erased Quantity) {
	p := s.records.edit(slot)
	old := p.text
	p.text = make([]byte, 0, len(old))
	for i := range p.count {
		r := &p.records[i]
		text := old[r.text : int(r.text)+r.textLen()]
		switch {
		case r.kind != KindReserve:
			text = Kept{Flags: r.flags, Parts: text}.Without(v.BuyerID).Parts
			r.ttl = uint32(len(text))
		case r.flags&recordHasBuyer != 0 && Buyer(text[:len(Buyer{})]) == v.Buyer:
			text = text[len(Buyer{})+int(r.buyer):]
			r.buyer, r.flags = 0, r.flags&^recordHasBuyer
			erased++
		}
		r.text = uint32(len(p.text))
		p.text = append(p.text, text...)
	}
	s.records.text += int64(len(p.text) - len(old))
	return erased
}

// withoutBuyer appends an encoded reservation to b, without the id if that is the buyer's.
func withoutBuyer(b, encoded []byte, id string) []byte {
	c := cursor{b: encoded}
	c.next(1 + 8 + 8 + 8) // statuses, id, when it was made and expires
	c.uvarint()           // when it ended
	before := c.at
	if string(c.text(MaxBuyerLen, "buyer too long")) != id {
		return append(b, encoded...)
	}
	return append(append(append(b, encoded[:before]...), 0), encoded[c.at:]...)
}

// ErasedBuyers gives the ids of the buyers that encoded events say are erased.
func ErasedBuyers(events []byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		for kind, event := range eachEvent(events) {
			var r Result
			if kind == EventBuyerErased && DecodeResult(event, &r) == nil && !yield(r.Reservation.BuyerID) {
				return
			}
		}
	}
}

// EventsWithout appends encoded events to b, without the id of a buyer. Only those keep it that say that he is erased.
func EventsWithout(b, events []byte, buyerID string) []byte {
	for kind, event := range eachEvent(events) {
		start := len(b) + eventHeader
		b = append(b, byte(kind), 0, 0, 0, 0)
		if kind == EventBuyerErased || kind.OfSKU() {
			b = append(b, event...)
		} else {
			b = withoutBuyer(append(b, event[:resultHead]...), event[resultHead:], buyerID)
		}
		binary.LittleEndian.PutUint32(b[start-4:], uint32(len(b)-start))
	}
	return b
}

// eachEvent gives the kind of each encoded event, and what follows its header.
func eachEvent(b []byte) iter.Seq2[EventKind, []byte] {
	return func(yield func(EventKind, []byte) bool) {
		for len(b) >= eventHeader {
			end := eventHeader + uint64(binary.LittleEndian.Uint32(b[1:]))
			if end > uint64(len(b)) || !yield(EventKind(b[0]), b[eventHeader:end]) {
				return
			}
			b = b[end:]
		}
	}
}
