package ledger_test

import (
	"encoding/binary"
	"hash/crc32"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// numberedReserve returns a reservation whose key and buyer have the given numbers. Buyer 0 is a guest.
func numberedReserve(key, buyer uint64) *allocator.Reserve {
	r := &allocator.Reserve{Lines: []allocator.Line{{SKU: "a", Quantity: 1}}}
	r.Key[0] = 1
	binary.LittleEndian.PutUint64(r.Key[8:], key)
	binary.LittleEndian.PutUint64(r.Buyer[:], buyer)
	return r
}

// TestSplitFilter checks that the filter matches all keys and counted buyers of shard 0, and few other requests.
func TestSplitFilter(t *testing.T) {
	const sales, lookups = 2000, 20_000
	s := newFixtureWithConfig(t, ledger.Config{Shards: 2, InUse: 1})
	policy := unrestrictedPolicy()
	policy.MaxPerBuyer = 1
	s.mustApply(&allocator.PutSKU{SKU: "a", HasOnHand: true, OnHand: sales, Policy: policy})
	for n := uint64(1); n <= sales; n++ {
		s.mustApply(numberedReserve(n, n))
	}
	s.SetActiveShardCount(2)
	filter := s.Freeze().SplitFilter()

	for n := uint64(1); n <= sales; n++ {
		if !filter.MayStayAtShard0(numberedReserve(n, 0).AppendTo(nil)) {
			t.Fatalf("the filter does not match the old key %d", n)
		}
		if !filter.MayStayAtShard0(numberedReserve(sales+n, n).AppendTo(nil)) {
			t.Fatalf("the filter does not match a new key of the old buyer %d", n)
		}
	}
	falseMatches := 0
	for n := uint64(sales + 1); n <= sales+lookups; n++ {
		if filter.MayStayAtShard0(numberedReserve(n, n).AppendTo(nil)) {
			falseMatches++
		}
	}
	if falseMatches > lookups/500 {
		t.Errorf("the filter matches %d of %d new requests, want at most %d", falseMatches, lookups, lookups/500)
	}
	if got, want := crc32.ChecksumIEEE(filter), uint32(0x68cd52b1); got != want {
		t.Errorf("the filter has the checksum %#x, want %#x, because nodes of other releases must be able to use it", got, want)
	}
	command := numberedReserve(1, 1).AppendTo(nil)
	if allocs := testing.AllocsPerRun(10, func() { filter.MayStayAtShard0(command) }); allocs != 0 {
		t.Errorf("a lookup allocates %v times, want 0", allocs)
	}
}

// TestSplitFilterMatchesPurgedOrders checks that the filter matches the key of an order that only has a receipt. Otherwise,
// the new home shard would reserve the units again for a retry.
func TestSplitFilterMatchesPurgedOrders(t *testing.T) {
	s := newFixtureWithConfig(t, ledger.Config{Shards: 2, InUse: 1, Retention: fixtureRetention})
	s.mustApply(&allocator.SetReturnWindow{Window: fixtureReturnWindow})
	s.mustApply(&allocator.PutSKU{SKU: "a", HasOnHand: true, OnHand: 1, Policy: unrestrictedPolicy()})
	order := numberedReserve(1000, 0)
	s.mustApply(&allocator.Confirm{ID: s.mustApply(order).Reservation.ID})
	s.purgeRecords()
	if got := s.Stats().Receipts; got != 1 {
		t.Fatalf("the shard has %d receipts, want 1", got)
	}
	s.SetActiveShardCount(2)
	filter := s.Freeze().SplitFilter()
	if !filter.MayStayAtShard0(order.AppendTo(nil)) {
		t.Error("the filter does not match the key of a purged order")
	}
	if filter.MayStayAtShard0(numberedReserve(1001, 0).AppendTo(nil)) {
		t.Error("the filter matches a new key")
	}
}
