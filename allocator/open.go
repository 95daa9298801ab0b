package allocator

import (
	"slices"
	"strings"
)

// OpenFilter chooses open reservations; a zero field allows any.
type OpenFilter struct {
	SKU     SKU
	BuyerID string
	Buyer   Buyer  // the same, for receipts, which have no texts
	Key     Key    // of the request
	Before  Millis // made at this log time or earlier
	After   uint64 // sequence numbers above this one

	Reference string
	Sold      bool // also those that were sold, for as long as units can be returned; by Reference as long as there is a record
	Ended     bool // also those that ended in any way, as long as there is a record or a receipt

	Preorders Preorders // with Sold. Since format 5
	Spelling  Spelling  `json:",omitzero"` // nodes of earlier releases find only the exact one
}

// Spelling says how texts are compared. Receipts have none, and are found by the exact buyer.
type Spelling uint8

const (
	// AnySpelling takes any case, with a # in front or without.
	AnySpelling Spelling = iota + 1
	// AnyPart takes the texts that have each of its words in them, whatever is between these, and with accents or without.
	AnyPart
)

func (s Spelling) takes(text, wanted string) bool {
	switch {
	case wanted == "" || text == wanted:
		return true
	case s == AnyPart:
		words, all := wordsOf(wanted), strings.Join(wordsOf(text), "")
		return len(words) > 0 && !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(all, word) })
	}
	return s == AnySpelling && text != "" && strings.EqualFold(strings.TrimPrefix(text, "#"), strings.TrimPrefix(wanted, "#"))
}

// withoutAccents makes the usual ways to write a letter of Western Europe one: Müller, Mueller and Muller.
var withoutAccents = strings.NewReplacer(strings.Fields("ae a oe o ue u ä a ö o ü u ß ss á a à a â a ã a å a ç c é e è e ê e ë e í i î i ï i ñ n ó o ô o õ o ø o ú u û u")...)

func wordsOf(text string) []string {
	return strings.FieldsFunc(withoutAccents.Replace(strings.ToLower(text)), func(r rune) bool { return strings.ContainsRune(" \u00a0#-–—_.,;:/@+", r) })
}

// Preorders chooses sales that lacked units.
type Preorders uint8

const (
	// PreordersWaiting are those that still do.
	PreordersWaiting Preorders = iota + 1
	// PreordersReady have got all, and not all have left.
	PreordersReady
)

// allows reports whether the reservation at a place may be chosen, by what became of its lines. That costs less than to read it.
func (c Preorders) allows(all moves, place uint8) bool {
	if c == 0 {
		return true
	}
	first := all.of(place, 0)
	return first.order&orderAhead != 0 && first.waits() == (c == PreordersWaiting)
}

// OfKey gives the reservation that was made with the filter's Key, if the filter allows it.
func (s *data) OfKey(f OpenFilter) (found []Reservation) {
	h, _, ok := s.find(&f.Key)
	if !ok {
		return nil
	}
	if p := s.records.pages[h.slot]; p != nil {
		return f.take(nil, &s.stock, s.cfg.Shard, p, h.at)
	}
	page, _ := s.receipts.search(s.records.left[h.slot] - 1)
	if at, ok := s.receipts.pages[page].search(uint8(h.at)); ok {
		return f.takeReceipt(nil, &s.stock, s.cfg.Shard, s.receipts.pages[page], at)
	}
	return nil
}

// Open lists up to limit reservations, the oldest first. It looks at the pages that may have any:
// some milliseconds for a hundred thousand.
func (v *View) Open(f OpenFilter, limit int) (found []Reservation) {
	sold := v.receipts.pages
	if f.Buyer == (Buyer{}) && f.Preorders == 0 || !f.Sold && !f.Ended { // else they are listed only to who asks for some: there may be millions
		sold = nil
	}
	receipts := func(before uint64) {
		for ; len(sold) > 0 && sold[0].number < before && len(found) < limit; sold = sold[1:] {
			for at := range sold[0].receipts {
				found = f.takeReceipt(found, &v.stock, v.cfg.Shard, sold[0], at)
			}
		}
	}
	for _, p := range v.sortedPages() {
		receipts(p.number)
		for at := 0; (p.open > 0 || f.Sold || f.Ended) && p.seq(p.count-1) > f.After && at < p.count; at++ {
			found = f.take(found, &v.stock, v.cfg.Shard, p, at)
		}
		if len(found) >= limit {
			return found[:limit]
		}
	}
	receipts(MaxSeq)
	return found[:min(len(found), limit)]
}

// take adds the reservation at a place of a page, if the filter allows it.
func (f *OpenFilter) take(found []Reservation, s *stock, shard ShardID, p *page, at int) []Reservation {
	r := &p.records[at]
	if r.kind != KindReserve || !r.status.open() && !f.Ended && !(f.Sold && r.status == StatusConfirmed) || f.Before != 0 && p.created(r) > f.Before ||
		f.Key != (Key{}) && r.key != f.Key || p.seq(at) <= f.After || !f.Preorders.allows(p.moves, uint8(at)) {
		return found
	}
	buyer, reference := p.textsOf(r)
	if !f.Spelling.takes(buyer, f.BuyerID) || !f.Spelling.takes(reference, f.Reference) {
		return found
	}
	var lines chosenLines
	for i := range int(r.lines) {
		l := p.line(r, i)
		lines.add(f, s, receiptLine{l.bucket, l.units}, r.ended, p.moves.of(uint8(at), i))
	}
	if !lines.fit(f) {
		return found
	}
	return append(found, p.reservation(s, ReservationID{Shard: shard, Seq: p.seq(at)}, at))
}

// takeReceipt is take for a sale that has only a receipt.
func (f *OpenFilter) takeReceipt(found []Reservation, s *stock, shard ShardID, p *receiptPage, at int) []Reservation {
	r := &p.receipts[at]
	if !f.Sold && !f.Ended || f.Reference != "" || f.Before != 0 && p.createdAt(r) > f.Before || f.Key != (Key{}) && r.key != f.Key ||
		f.Buyer != (Buyer{}) && r.buyer != f.Buyer || p.seq(r) <= f.After || !f.Preorders.allows(p.moves, r.place) {
		return found
	}
	var lines chosenLines
	for i, l := range p.linesOf(r) {
		lines.add(f, s, l, p.endedAt(r), p.moves.of(r.place, i))
	}
	if !lines.fit(f) {
		return found
	}
	return append(found, p.reservation(s, shard, at))
}

// chosenLines is what a filter finds in the lines of a reservation.
type chosenLines struct{ named, inHouse bool }

func (c *chosenLines) add(f *OpenFilter, s *stock, l receiptLine, sold Millis, m move) {
	c.named = c.named || f.SKU == "" || l.units != 0 && s.at(l.bucket).sku() == f.SKU
	c.inHouse = c.inHouse || Quantity(l.units) > s.away(l.bucket, l.units, sold, m)
}

func (c *chosenLines) fit(f *OpenFilter) bool { return c.named && (c.inHouse || f.Preorders == 0) }

// reservation is the record at a place of the page, as others read it.
func (p *page) reservation(s *stock, id ReservationID, at int) Reservation {
	r := &p.records[at]
	buyerID, reference := p.textsOf(r)
	res := Reservation{
		ID: id, Status: r.status, Lines: make([]Line, 0, r.lines), BuyerID: strings.Clone(buyerID), Reference: strings.Clone(reference),
		Created: p.created(r), Expires: Millis(p.expires[at] &^ endedBit), Ended: r.ended, Revision: p.revision(r), Ready: p.moves.readyAt(uint8(at)),
	}
	sold := r.ended
	if r.status != StatusConfirmed {
		sold = maxMoment // nothing of it can have left
	}
	for i := range int(r.lines) {
		l := p.line(r, i)
		res.addLine(s, l.bucket, l.units, sold, p.moves.of(uint8(at), i))
	}
	return res
}

// Outlived counts the sales that were made before a time, and are still known.
func (v *View) Outlived(before Millis) (sales int) {
	for _, p := range v.receipts.pages {
		for i := range p.receipts {
			if p.endedAt(&p.receipts[i]) < before {
				sales++
			}
		}
	}
	for _, p := range v.sortedPages() {
		for i := range p.count {
			if r := &p.records[i]; r.sold() && r.ended < before {
				sales++
			}
		}
	}
	return sales
}
