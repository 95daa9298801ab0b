package ledger_test

// These tests cover the resets and the clearing of waitlists at sizes that the scripts in testdata cannot express.

import (
	"bytes"
	"testing"

	"stockade/allocator"
)

func newLimitedSKUFixture(t *testing.T, units allocator.Quantity) (*shardFixture, allocator.SKU) {
	s := newFixture(t)
	p := unrestrictedPolicy()
	p.MaxPerBuyer = 1
	return s, s.createSKU("a", units, p)
}

func (s *shardFixture) reserveForNumberedBuyer(sku allocator.SKU, n int) *allocator.Reserve {
	buyer := allocator.BuyerHash{1, byte(n), byte(n >> 8)}
	return &allocator.Reserve{Key: s.nextKey(), Buyer: buyer, TTL: 100, Lines: []allocator.Line{{SKU: sku, Quantity: 1}}}
}

func TestResetOfAllBuyersFreesCountersInSteps(t *testing.T) {
	const buyers = 10_000
	s, sku := newLimitedSKUFixture(t, 2*buyers)
	for n := range buyers {
		s.mustApply(&allocator.Confirm{ID: s.mustApply(s.reserveForNumberedBuyer(sku, n)).Reservation.ID})
	}
	s.purgeRecords()
	s.mustApply(&allocator.ResetBuyerCounts{Key: s.nextKey(), SKU: sku})
	s.mustApply(s.reserveForNumberedBuyer(sku, 0))
	s.begin(s.LogTime() + 1)
	if got := s.Stats().BuyerCounters; got <= 1 || got > buyers {
		t.Errorf("%d counters remain after one timestamp, want only some of the %d to be freed", got, buyers)
	}
	if err := readBack(s.State); err != nil {
		t.Error(err)
	}
	s.begin(s.LogTime() + 1)
	if got := s.Stats().BuyerCounters; got != 1 {
		t.Errorf("%d counters remain after two timestamps, want 1", got)
	}
	s.expectCode(s.reserveForNumberedBuyer(sku, 0), allocator.CodeBuyerLimitExceeded)
}

func TestOutdatedCounterIsFreedWithItsRecord(t *testing.T) {
	s, sku := newLimitedSKUFixture(t, 1)
	s.sell(sku, 1, 1)
	s.mustApply(&allocator.ResetBuyerCounts{Key: s.nextKey(), SKU: sku})
	s.purgeRecords()
	if got := s.Stats().BuyerCounters; got != 0 {
		t.Errorf("%d counters remain after the record was purged, want 0", got)
	}
}

func TestViewIgnoresLaterResets(t *testing.T) {
	s, sku := newLimitedSKUFixture(t, 9)
	old := s.sell(sku, 1, 1)
	resetAndGrow := func() {
		s.mustApply(&allocator.ResetBuyerCounts{Key: s.nextKey(), SKU: sku})
		s.mustApply(&allocator.CountBuyerUnits{SKU: sku, Buyer: allocator.BuyerHash{1}, Reset: true})
		s.mustApply(&allocator.Exchange{Key: s.nextKey(), ID: old, Lines: []allocator.Line{{SKU: sku, Quantity: 1}}})
	}
	resetAndGrow()
	view := s.Freeze()
	before := snapshotBytes(t, view)
	resetAndGrow()
	if !bytes.Equal(snapshotBytes(t, view), before) {
		t.Error("the view's snapshot has changed, want it unchanged")
	}
}

func TestErasureRemovesBuyerFromResets(t *testing.T) {
	s, sku := newLimitedSKUFixture(t, 9)
	buyer := allocator.BuyerHash([]byte("sixteen letters!"))
	isStored := func() bool { return bytes.Contains(snapshotBytes(t, s.Freeze()), buyer[:]) }
	s.mustApply(&allocator.CountBuyerUnits{SKU: sku, Buyer: buyer, Reset: true})
	if !isStored() {
		t.Fatal("the snapshot lacks the buyer's reset, want it stored")
	}
	s.mustApply(&allocator.EraseBuyer{Buyer: buyer, BuyerID: "b"})
	if isStored() {
		t.Error("the snapshot contains the erased buyer, want the buyer removed")
	}
	if err := readBack(s.State); err != nil {
		t.Error(err)
	}
}

func TestLongWaitlistIsClearedInSeveralCommands(t *testing.T) {
	const entries = 1200
	s, sku := newLimitedSKUFixture(t, 0)
	for n := range entries {
		s.mustApply((*allocator.JoinWaitlist)(s.reserveForNumberedBuyer(sku, n)))
	}
	cmd := &allocator.ClearWaitlist{Key: s.nextKey(), SKU: sku}
	for _, left := range []int{688, 176, 0} {
		s.begin(s.LogTime() + 1)
		r := s.expectCode(cmd, allocator.CodeOK)
		if int(r.RemainingEntries()) != left || int(r.UnitCount) != entries-left || s.Stats().Waitlisted != left {
			t.Fatalf("got %+v with %d entries waiting, want %d entries left of %d", r, s.Stats().Waitlisted, left, entries)
		}
		events := 0
		for e, err := range allocator.DecodeEvents(s.EncodedEventsOfBatch()) {
			if err == nil && e.Kind == allocator.EventLeftWaitlist {
				events++
			}
		}
		if want := int(r.UnitCount - cmd.CanceledBefore); events != want {
			t.Errorf("the command emitted %d events, want %d", events, want)
		}
		cmd.CanceledBefore = r.UnitCount
	}
	cmd.CanceledBefore = 0
	if r := s.mustApply(cmd); !r.Replayed || r.UnitCount != entries {
		t.Errorf("the retry returned %+v, want a replay with %d entries", r, entries)
	}
}

func TestClearingKeepsEntryWhileOutboxIsFull(t *testing.T) {
	s, sku := newLimitedSKUFixture(t, 0)
	joined := allocator.Message{Kind: allocator.MessageWaitlistJoinedOrLeft, SKU: sku, Quantity: 1, ReservationSeqOrTime: 7}
	s.mustApply(&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: []allocator.Message{joined}})
	s.mustApply((*allocator.JoinWaitlist)(s.reserveForNumberedBuyer(sku, 1)))
	s.fillOutbox(sku)
	cmd := &allocator.ClearWaitlist{Key: s.nextKey(), SKU: sku}
	if r := s.mustApply(cmd); r.UnitCount != 1 || r.RemainingEntries() != 1 {
		t.Fatalf("got %+v, want one canceled entry and one remaining", r)
	}
	s.mustApply(&allocator.TransferAck{To: 1, ThroughSeq: 1 << 40})
	if r := s.mustApply(cmd); r.UnitCount != 1 || r.RemainingEntries() != 0 {
		t.Errorf("got %+v after the outbox was emptied, want the remaining entry canceled", r)
	}
}
