package ledger

import (
	"slices"

	"stockade/allocator"
)

// SalesTurn is the newest that the shard knows.
func (s *data) SalesTurn() allocator.SalesTurn { return s.turnOfSales }

// paused reports whether the sale of a SKU is paused, alone or with all.
func (s *data) paused(b *bucket) bool { return b.policy.Paused || s.turnOfSales.Stopped() }

// setSales stops or resumes. What has come meanwhile goes to those who wait first.
func (s *State) setSales(turn allocator.SalesTurn) {
	if turn <= s.turnOfSales {
		return
	}
	s.turnOfSales = turn
	for _, l := range slices.Clone(s.waits.lists) { // serving one may remove it
		s.settle(l.bucket)
	}
}
