package allocator

import "slices"

// SalesTurn counts how often all sales of a cluster were stopped or resumed. The cluster's record has it, and each shard goes by the
// highest that it has heard of: so neither a late command nor a repeated one takes a newer one back.
type SalesTurn uint32

// Stopped reports whether nothing is sold: every SKU is as if it were paused.
func (t SalesTurn) Stopped() bool { return t%2 == 1 }

// SalesTurn is the newest that the shard knows.
func (s *data) SalesTurn() SalesTurn { return s.turnOfSales }

// paused reports whether the sale of a SKU is paused, alone or with all.
func (s *data) paused(b *bucket) bool { return b.policy.Paused || s.turnOfSales.Stopped() }

// setSales stops or resumes. What has come meanwhile goes to those who wait first.
func (s *State) setSales(turn SalesTurn) {
	if turn <= s.turnOfSales {
		return
	}
	s.turnOfSales = turn
	for _, l := range slices.Clone(s.waits.lists) { // serving one may remove it
		s.settle(l.bucket)
	}
}
