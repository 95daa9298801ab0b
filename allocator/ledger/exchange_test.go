package ledger_test

import (
	"testing"

	"stockade/allocator"
)

// forgetRecords lets the retention pass for all records so far.
func (s *shop) forgetRecords() {
	filler := s.stock("filler", 0, openPolicy())
	for range 600 {
		s.ok(&allocator.Restock{Key: s.key(), SKU: filler, Quantity: 1})
	}
	for range 3 {
		s.begin(s.Now() + shopRetention)
	}
}

// TestExchangeOfAReceiptKeepsToLimits: what the record of a sale knew of its buyer's limit is not lost with it.
func TestExchangeOfAReceiptKeepsToLimits(t *testing.T) {
	ann := allocator.Buyer{7}
	for want, before := range map[allocator.Code]func(*shop, *allocator.Reserve) allocator.ReservationID{
		allocator.CodeBuyerElsewhere: func(s *shop, c *allocator.Reserve) allocator.ReservationID { // she logs in where several shards sell
			id := s.ok(c).Reservation.ID
			s.ok(&allocator.Change{Key: s.key(), ID: id, Buyer: ann, BuyerID: "ann", Lines: []allocator.Line{{SKU: s.stock("sock", 1, openPolicy()), Quantity: 1}}})
			s.ok(&allocator.Confirm{ID: id})
			s.forgetRecords()
			return id
		},
		allocator.CodeBuyerLimitExceeded: func(s *shop, c *allocator.Reserve) allocator.ReservationID { // her count begins anew, and she takes all again
			c.Buyer, c.BuyerID = ann, "ann"
			id := s.ok(c).Reservation.ID
			s.ok(&allocator.Confirm{ID: id})
			s.forgetRecords()
			s.ok(&allocator.CountBuyer{SKU: c.Lines[0].SKU, Buyer: ann, Reset: true})
			c.Key = s.key()
			s.ok(c)
			return id
		},
	} {
		s, p := newShop(t), openPolicy()
		s.ok(&allocator.BeginFacts{})
		p.MaxPerBuyer, p.Group = 2, allocator.GroupOf("tee")
		small, medium := []allocator.Line{{SKU: s.stock("s", 9, p), Quantity: 2}}, []allocator.Line{{SKU: s.stock("m", 9, p), Quantity: 2}}
		c := &allocator.Exchange{ID: before(s, &allocator.Reserve{Key: s.key(), Lines: small}), Key: s.key(), Lines: medium}
		if want == allocator.CodeBuyerLimitExceeded {
			c.InsteadOf = small
		}
		if r := s.do(c); r.Code != want || !r.Reservation.Receipt() {
			t.Errorf("%+v, want %v", r, want)
		}
	}
}
