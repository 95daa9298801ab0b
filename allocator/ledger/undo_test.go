package ledger_test

import (
	"testing"

	"stockade/allocator"
)

// countedSKU is a SKU whose counts a test records and undoes.
type countedSKU struct {
	*shardFixture
	sku allocator.SKU
}

// newCountedSKU creates a SKU with 10 units at log time 10,000, and advances the log time to 20,000.
func newCountedSKU(t *testing.T) countedSKU {
	s := newFixture(t)
	sku := s.createSKU("mug", 10, allocator.Policy{})
	s.begin(20_000)
	return countedSKU{s, sku}
}

// count records a count and returns the command that undoes it.
func (s countedSKU) count(units allocator.Quantity, at allocator.Millis) *allocator.InventoryCount {
	before := s.FullBucketReport(s.sku).Counts
	key := s.nextKey()
	everywhere := allocator.ClusterAvailable{SKU: s.sku}
	s.mustApply(&allocator.InventoryCount{Key: key, SKU: s.sku, Counted: units, At: at, ClusterAvailable: everywhere})
	undo := allocator.CountUndo{IfChain: before.ChainAfter(key), Restore: before}
	return &allocator.InventoryCount{SKU: s.sku, Undo: undo, ClusterAvailable: everywhere}
}

func (s countedSKU) restock(units allocator.Quantity, at allocator.Millis) {
	s.mustApply(&allocator.Restock{Key: s.nextKey(), SKU: s.sku, Quantity: units, At: at})
}

func (s countedSKU) wantUnits(available, shortfall allocator.Quantity) {
	s.Helper()
	if got := s.FullBucketReport(s.sku); got.Available != available || got.Shortfall() != shortfall {
		s.Errorf("%d units are available and %d are missing, want %d and %d", got.Available, got.Shortfall(), available, shortfall)
	}
}

func TestCountsAreUndoneOnceAndInReverseOrder(t *testing.T) {
	s := newCountedSKU(t)
	undoFirst := s.count(50, 15_000)
	undoSecond := s.count(70, 15_000)
	s.restock(1, 0)
	s.restart()
	s.expectCode(undoFirst, allocator.CodePreconditionFailed)
	for range 2 {
		s.expectCode(undoSecond, allocator.CodeOK)
		s.wantUnits(51, 0)
	}
	s.expectCode(undoFirst, allocator.CodeOK)
	s.wantUnits(11, 0)
	s.count(4, 12_000) // The undone counts no longer hide an older one.
	s.wantUnits(5, 0)
}

func TestUndoOfCountLeavesShortfall(t *testing.T) {
	s := newCountedSKU(t)
	undo := s.count(50, 15_000)
	s.reserveUnits(s.sku, 13, 1)
	s.expectCode(undo, allocator.CodeOK)
	s.wantUnits(0, 3)
}

func TestUndoOfCountAfterLateReports(t *testing.T) {
	for name, test := range map[string]struct {
		reportLate func(countedSKU)
		want       allocator.Code
		available  allocator.Quantity
	}{
		"movement between the counts": {func(s countedSKU) { s.restock(5, 13_000) }, allocator.CodeOK, 25},
		"movement before both counts": {func(s countedSKU) { s.restock(5, 11_000) }, allocator.CodePreconditionFailed, 50},
		"count between the counts":    {func(s countedSKU) { s.count(2, 13_000) }, allocator.CodePreconditionFailed, 50},
	} {
		t.Run(name, func(t *testing.T) {
			s := newCountedSKU(t)
			s.count(20, 12_000)
			undo := s.count(50, 15_000)
			test.reportLate(s)
			s.expectCode(undo, test.want)
			s.wantUnits(test.available, 0)
		})
	}
}
