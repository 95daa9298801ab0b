package ledger_test

import (
	"bytes"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/format"
	"stockade/tests/harness/ledgertest"
)

// searchFixture is a shard with receipts and one SKU.
type searchFixture struct {
	*shardFixture
	sku allocator.SKU
}

func newSearchFixture(t *testing.T, v format.Version) searchFixture {
	s := newFixtureInFormat(t, v)
	return searchFixture{s, s.createSKU("a", 100, unrestrictedPolicy())}
}

// hashOfBuyer stands in for the router's hash of a short buyer ID.
func hashOfBuyer(id string) (hash allocator.BuyerHash) {
	copy(hash[:], id)
	return hash
}

func (s searchFixture) reserveFor(buyerID, reference string) allocator.ReservationID {
	return s.mustApply(&allocator.Reserve{
		Key: s.nextKey(), Buyer: hashOfBuyer(buyerID), BuyerID: buyerID, Reference: reference,
		Lines: []allocator.Line{{SKU: s.sku, Quantity: 1}},
	}).Reservation.ID
}

func (s searchFixture) sellTo(buyerID, reference string) allocator.ReservationID {
	id := s.reserveFor(buyerID, reference)
	s.mustApply(&allocator.Confirm{ID: id})
	return id
}

// saleFilter returns the filter that a router builds for a search.
func saleFilter(buyerID, reference string, mode allocator.MatchMode) allocator.ReservationFilter {
	return allocator.ReservationFilter{
		BuyerID: buyerID, Reference: reference, MatchMode: mode, IncludeSold: true,
		Buyer:           hashOfBuyer(buyerID),
		NormalizedBuyer: hashOfBuyer(string(allocator.AppendNormalized(nil, buyerID))),
	}
}

func expectFound(t *testing.T, view *ledger.View, f allocator.ReservationFilter, want ...allocator.ReservationID) {
	t.Helper()
	if got, _ := searchIDs(view, f, 10); !slices.Equal(got, want) {
		t.Errorf("buyer %q and reference %q in mode %d find %v, want %v", f.BuyerID, f.Reference, f.MatchMode, got, want)
	}
}

// TestSearchFindsReceiptsLikeRecords checks that searches have the same results for records, for receipts, and for
// receipts that were restored from a snapshot.
func TestSearchFindsReceiptsLikeRecords(t *testing.T) {
	s := newSearchFixture(t, format.Newest)
	s.sellTo("", "")
	first := s.sellTo("Ann.One@x", "#W-1001")
	second := s.sellTo("bob", "#W-1001")
	otherCase := s.sellTo("bob", "w-1001")
	greek := s.sellTo("", "ΟΔΟΣ-Ü")
	changed := s.reserveFor("", "cart-7")
	s.mustApply(&allocator.Change{Key: s.nextKey(), ID: changed, HasNewReference: true, NewReference: "W-1002"})
	s.mustApply(&allocator.Confirm{ID: changed})

	const exact, relaxed = 0, allocator.MatchIgnoreCase
	for _, advance := range []func(){func() {}, s.purgeRecords, s.restart} {
		advance()
		view := s.Freeze()
		expectFound(t, view, saleFilter("", "#W-1001", exact), first, second)
		expectFound(t, view, saleFilter("", " w-1001\u00a0", relaxed), first, second, otherCase)
		expectFound(t, view, saleFilter("", "#w-1001", allocator.MatchAllWords), first, second, otherCase)
		expectFound(t, view, saleFilter("", "W-100", relaxed))
		expectFound(t, view, saleFilter("", "#", relaxed))
		expectFound(t, view, saleFilter("", "οδος-ü", relaxed), greek)
		expectFound(t, view, saleFilter("", "W-1002", exact), changed)
		expectFound(t, view, saleFilter("", "cart-7", relaxed))
		expectFound(t, view, saleFilter("bob", "#W-1001", exact), second)
		expectFound(t, view, saleFilter("ann.one@x", "", exact))
		expectFound(t, view, saleFilter("ann.one@x", "", relaxed), first)
		expectFound(t, view, saleFilter("BOB", "", relaxed), second, otherCase)
		expectFound(t, view, saleFilter("#", "", relaxed))
	}
	if image := snapshotBytes(t, s.Freeze()); bytes.Contains(image, []byte("-1001")) {
		t.Error("the snapshot contains the text of a purged reference, want only its hash")
	}
}

// TestErasedBuyerIsNotFoundInAnySpelling also checks that the erasure affects neither the search by reference nor an
// earlier view.
func TestErasedBuyerIsNotFoundInAnySpelling(t *testing.T) {
	s := newSearchFixture(t, format.Newest)
	id := s.sellTo("Ann", "W-1")
	s.purgeRecords()
	before := s.Freeze()
	s.mustApply(&allocator.EraseBuyer{Buyer: hashOfBuyer("Ann"), BuyerID: "Ann"})
	expectFound(t, before, saleFilter("ann", "", allocator.MatchIgnoreCase), id)
	expectFound(t, s.Freeze(), saleFilter("ann", "", allocator.MatchIgnoreCase))
	expectFound(t, s.Freeze(), saleFilter("", "W-1", 0), id)
}

// TestReceiptsOfFormat5HaveNoTextHashes restores one of two replicas from a snapshot of format 5. Both must have the
// same state after the upgrade, and must report the sale that a search misses.
func TestReceiptsOfFormat5HaveNoTextHashes(t *testing.T) {
	var images [][]byte
	for _, restores := range []bool{false, true} {
		s := newSearchFixture(t, format.Version5)
		s.sellTo("Ann", "W-1")
		soldAt := s.LogTime()
		s.purgeRecords()
		purgedAfterUpgrade := s.sellTo("Ann", "W-1")
		if restores {
			s.restart()
		}
		ledgertest.Upgrade(t, s.State, format.Newest)
		s.purgeRecords()
		view := s.Freeze()
		images = append(images, snapshotBytes(t, view))

		expectFound(t, view, saleFilter("", "W-1", 0), purgedAfterUpgrade)
		if until := view.UnhashedSalesUntil(saleFilter("", "W-1", 0)); until < soldAt || until > soldAt+1000 {
			t.Errorf("a search by reference misses sales until %d, want about %d", until, soldAt)
		}
		if until := view.UnhashedSalesUntil(saleFilter("Ann", "", 0)); until != 0 {
			t.Errorf("a search by the exact buyer misses sales until %d, want 0", until)
		}
	}
	if !bytes.Equal(images[0], images[1]) {
		t.Error("the replicas have different snapshots, want equal ones")
	}
}

func TestPartialSearchAllocatesNothingPerOrder(t *testing.T) {
	const orders = 100
	s := newSearchFixture(t, format.Newest)
	for range orders {
		s.sellTo("Ann.Müller@x", "#W-1001")
	}
	view := s.Freeze()
	filter := saleFilter("ann", "W-7", allocator.MatchAllWords)
	if got := testing.AllocsPerRun(10, func() { expectFound(t, view, filter) }); got >= orders {
		t.Errorf("a search among %d orders allocated %v times, want less than once per order", orders, got)
	}
}
