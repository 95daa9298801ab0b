package ledger_test

import (
	"testing"

	"stockade/allocator"
)

// purgeAllRecords fills the current page and advances the time, so that all existing records are purged.
func (s *shardFixture) purgeAllRecords() {
	filler := s.createSKU("filler", 0, unrestrictedPolicy())
	for range 600 {
		s.mustApply(&allocator.Restock{Key: s.nextKey(), SKU: filler, Quantity: 1})
	}
	for range 3 {
		s.begin(s.LogTime() + fixtureRetention)
	}
}

// TestExchangeAfterPurgeEnforcesBuyerLimit checks that an exchange still enforces the per-buyer limit when the sale
// has only a receipt.
func TestExchangeAfterPurgeEnforcesBuyerLimit(t *testing.T) {
	ann := allocator.BuyerHash{7}
	for want, before := range map[allocator.Code]func(*shardFixture, *allocator.Reserve) allocator.ReservationID{
		// The buyer logs in after reserving, in a cluster with several active shards.
		allocator.CodeBuyerCountedElsewhere: func(s *shardFixture, c *allocator.Reserve) allocator.ReservationID {
			c.Buyer, c.BuyerID = allocator.BuyerHash{8}, "session"
			id := s.mustApply(c).Reservation.ID
			s.mustApply(&allocator.Change{Key: s.nextKey(), ID: id, NewBuyer: ann, NewBuyerID: "ann", Lines: []allocator.Line{{SKU: s.createSKU("sock", 1, unrestrictedPolicy()), Quantity: 1}}})
			s.mustApply(&allocator.Confirm{ID: id})
			s.purgeAllRecords()
			return id
		},
		// The buyer's counter is reset, and the buyer reserves up to the limit again.
		allocator.CodeBuyerLimitExceeded: func(s *shardFixture, c *allocator.Reserve) allocator.ReservationID {
			c.Buyer, c.BuyerID = ann, "ann"
			id := s.mustApply(c).Reservation.ID
			s.mustApply(&allocator.Confirm{ID: id})
			s.purgeAllRecords()
			s.mustApply(&allocator.CountBuyerUnits{SKU: c.Lines[0].SKU, Buyer: ann, Reset: true})
			c.Key = s.nextKey()
			s.mustApply(c)
			return id
		},
	} {
		s, p := newFixture(t), unrestrictedPolicy()
		p.MaxPerBuyer, p.LimitGroup = 2, allocator.NewLimitGroup("tee")
		small, medium := []allocator.Line{{SKU: s.createSKU("s", 9, p), Quantity: 2}}, []allocator.Line{{SKU: s.createSKU("m", 9, p), Quantity: 2}}
		c := &allocator.Exchange{ID: before(s, &allocator.Reserve{Key: s.nextKey(), Lines: small}), Key: s.nextKey(), Lines: medium}
		if want == allocator.CodeBuyerLimitExceeded {
			c.RemovedLines = small
		}
		if r := s.apply(c); r.Code != want || !r.Reservation.IsRebuiltFromReceipt() {
			t.Errorf("Exchange returned %+v, want %v for a receipt", r, want)
		}
	}
}
