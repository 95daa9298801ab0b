package ledger_test

import (
	"testing"

	"stockade/allocator"
)

// purgeAllRecords fills the current page and advances the time, so that all existing records are purged.
func (s *shop) forgetRecords() {
	filler := s.stock("filler", 0, openPolicy())
	for range 600 {
		s.ok(&allocator.Restock{Key: s.key(), SKU: filler, Quantity: 1})
	}
	for range 3 {
		s.begin(s.Now() + shopRetention)
	}
}

// TestExchangeAfterPurgeEnforcesBuyerLimit checks that an exchange still enforces the per-buyer limit when the sale
// has only a receipt.
func TestExchangeOfAReceiptKeepsToLimits(t *testing.T) {
	ann := allocator.Buyer{7}
	for want, before := range map[allocator.Code]func(*shop, *allocator.Reserve) allocator.ReservationID{
		// The buyer logs in after reserving, in a cluster with several active shards.
		allocator.CodeBuyerElsewhere: func(s *shop, c *allocator.Reserve) allocator.ReservationID {
			id := s.ok(c).Reservation.ID
			s.ok(&allocator.Change{Key: s.key(), ID: id, Buyer: ann, BuyerID: "ann", Lines: []allocator.Line{{SKU: s.stock("sock", 1, openPolicy()), Quantity: 1}}})
			s.ok(&allocator.Confirm{ID: id})
			s.forgetRecords()
			return id
		},
		// The buyer's counter is reset, and the buyer reserves up to the limit again.
		allocator.CodeBuyerLimitExceeded: func(s *shop, c *allocator.Reserve) allocator.ReservationID {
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
			t.Errorf("Exchange returned %+v, want %v for a receipt", r, want)
		}
	}
}
