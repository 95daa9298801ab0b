package ledger_test

import (
	"testing"

	"stockade/allocator"
)

func TestDatedMoveWaitsForRoomInOutbox(t *testing.T) {
	s := newFixture(t)
	source := s.createSKU("a", 5, unrestrictedPolicy())
	s.fillOutbox(s.createSKU("empty", 0, unrestrictedPolicy()))
	move := &allocator.MoveStock{Key: s.nextKey(), SKU: source, To: skuAnchoredAt("b", 1), Quantity: 2, At: s.LogTime()}
	if r := s.apply(move); r.Code != allocator.CodeOutboxFull {
		t.Fatalf("the move returned %v, want %v", r.Code, allocator.CodeOutboxFull)
	}
	s.mustApply(&allocator.TransferAck{To: 1, ThroughSeq: 1})
	if r := s.mustApply(move); r.Replayed || r.Stock.OnHand != 3 {
		t.Errorf("the retry returned %+v, want a first success that leaves 3 units", r)
	}
}
