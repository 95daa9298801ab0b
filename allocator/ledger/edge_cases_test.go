package ledger_test

// Unusual arguments of read methods and unusual configurations must produce an empty result or an error, not a
// panic.

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/skuname"
	"stockade/tests/harness/ledgertest"
)

func TestReadsWithOddArguments(t *testing.T) {
	s := newFixture(t)
	a := s.createSKU("a", 9, unrestrictedPolicy())
	for range 3 {
		s.mustApply(&allocator.TransferOut{SKU: a, To: 1, Quantity: 1})
	}
	for _, c := range []struct {
		to    allocator.ShardID
		after uint64
		most  int
		want  int
	}{
		{1, 0, 10, 3}, {1, 1, 10, 2}, {1, 2, 1, 1}, {1, 0, 2, 2}, {1, 3, 10, 0}, {1, 4, 10, 0}, {1, math.MaxUint64, 10, 0},
		{1, 0, math.MaxInt, 3}, {1, 0, 0, 0}, {1, 0, -1, 0}, {0, 0, 10, 0}, {2, 0, 10, 0}, {math.MaxUint16, 0, 10, 0},
	} {
		got, first := s.OutboxMessages(c.to, c.after, c.most)
		if len(got) != c.want || c.want > 0 && first != c.after+1 {
			t.Errorf("Outbox(%d, %d, %d) = %d messages from %d, want %d", c.to, c.after, c.most, len(got), first, c.want)
		}
	}
	for _, id := range []allocator.ReservationID{{}, {Seq: math.MaxUint64}, {Shard: math.MaxUint16, Seq: 1}} {
		if r, ok := s.ReservationFromRecord(id); ok {
			t.Errorf("Reservation(%+v) returned %+v, want no reservation", id, r)
		}
	}
	for _, odd := range []allocator.SKU{"", "nobody", "with space", allocator.SKU(strings.Repeat("x", 1000))} {
		if b := s.FullBucketReport(odd); b.HasBucket || b.LogTime != s.LogTime() {
			t.Errorf("Bucket(%q) returned %+v, want an unknown SKU at the current time", odd, b)
		}
	}
}

// TestReadsShareNoMemory checks that modifying the result of a read does not affect the state.
func TestReadsShareNoMemory(t *testing.T) {
	s := newFixture(t)
	a := s.createSKU("a", 9, unrestrictedPolicy())
	id := s.reserveUnits(a, 2, 1)
	s.mustApply(&allocator.TransferOut{SKU: a, To: 1, Quantity: 1})
	r, _ := s.ReservationFromRecord(id)
	b, v := s.FullBucketReport(a), s.TransferVector()
	r.Lines[0].Quantity = 99
	b.TransferVector.LastSentSeq[1] = 99
	b.Outbox[0].Quantity = 99
	b.Flows[0].Sent = 99
	v.LastSentSeq[1] = 99
	msgs, _ := s.OutboxMessages(1, 0, 5)
	msgs[0].Quantity = 99
	if err := s.CheckInvariants(); err != nil {
		t.Error(err)
	}
	if again, _ := s.ReservationFromRecord(id); again.Lines[0].Quantity != 2 || s.TransferVector().LastSentSeq[1] != 1 || s.FullBucketReport(a).Flows[0].Sent != 1 {
		t.Error("modifying a read result changed the state, want the state unchanged")
	}
}

func TestListing(t *testing.T) {
	s := newFixture(t)
	units := map[allocator.SKU]allocator.Quantity{}
	var names []allocator.SKU
	var order ledger.SKUIndex
	for i := range 300 {
		id := s.createSKU(fmt.Sprintf("%c%d", "xyz"[i%3], i*7919%1000), allocator.Quantity(i+1), unrestrictedPolicy())
		units[id] = allocator.Quantity(i + 1)
		names = append(names, id)
		if i%70 == 0 { // Extend the index while SKUs are being added.
			order = order.ExtendedTo(s.Freeze(), skuname.Hash)
		}
	}
	slices.Sort(names)
	s.mustApply(&allocator.Adjust{SKU: names[0], Delta: 5, Key: s.nextKey(), Reason: "found"})
	units[names[0]] += 5
	view := s.Freeze()
	order = order.ExtendedTo(view, skuname.Hash)
	list := func(prefix string, after allocator.SKU, limit int) (rows []allocator.SKUSummary) {
		for sku := range view.AnchoredSKURows(order, prefix, after) {
			rows = append(rows, sku.Summary())
			if len(rows) == limit {
				break
			}
		}
		return rows
	}
	for _, limit := range []int{1, 7, 299, 300, 1000} {
		var got []allocator.SKU
		after := allocator.SKU("")
		for {
			rows := list("", after, limit)
			if len(rows) > limit {
				t.Fatalf("the listing has %d rows, want at most %d", len(rows), limit)
			}
			for _, r := range rows {
				got = append(got, r.SKU)
				if r.OnHand != units[r.SKU] || r.Policy.Version != 1 || r.Created != 10_000 {
					t.Errorf("the listing has the row %+v, want %d units", r, units[r.SKU])
				}
			}
			if len(rows) == 0 {
				break
			}
			after = rows[len(rows)-1].SKU
		}
		if !slices.Equal(got, names) {
			t.Fatalf("limit %d: the listing has %d names, want all %d in sorted order", limit, len(got), len(names))
		}
	}
	for _, r := range list("y", "", 1000) {
		if !strings.HasPrefix(string(r.SKU), "y") {
			t.Errorf("the listing for the prefix y contains %s, want only names that start with y", r.SKU)
		}
	}
	if n := len(list("y", "", 1000)); n != 100 {
		t.Errorf("%d names begin with y, want 100", n)
	}
	if n := len(list("nothing", "zzz", 10)) + len(list("x", "y", 10)); n != 0 {
		t.Errorf("the listings of empty ranges have %d rows, want 0", n)
	}
}

func TestConfigIsChecked(t *testing.T) {
	for _, c := range []ledger.Config{
		{Shards: 0}, {Shards: -1}, {Shards: allocator.MaxShards + 1}, {Shards: 2, Shard: 2},
		{Shards: 1, Retention: -1}, {Shards: 1, ExpiryPerStamp: -1}, {Shards: 2, InUse: 3}, {Shards: 2, InUse: -1},
	} {
		if c.Validate() == nil {
			t.Errorf("Validate accepted %+v, want an error", c)
		}
		if _, err := ledger.New(c); err == nil {
			t.Errorf("New(%+v) succeeded, want an error", c)
		}
	}
	s := ledgertest.New(t, ledger.Config{Shard: allocator.MaxShards - 1, Shards: allocator.MaxShards})
	if c := s.Config(); c.Retention != allocator.DefaultRetention || c.ExpiryPerStamp != ledger.DefaultExpiriesPerTimestamp {
		t.Errorf("Config returned %+v, want the default retention period and expiry limit", c)
	}
}

// TestAnchorsAreEvenlyDistributed checks that every shard anchors about its share of the SKUs.
func TestAnchorsAreEvenlyDistributed(t *testing.T) {
	for _, shards := range []int{1, 3, 16, 100} {
		count := make([]int, shards)
		const perShard = 64
		for i := range perShard * shards {
			count[allocator.AnchorShard(allocator.SKU(fmt.Sprint("sku-", i)), shards)]++
		}
		if least, most := slices.Min(count), slices.Max(count); least < perShard/4 || most > perShard*2 {
			t.Errorf("%d shards anchor from %d to %d SKUs each, want about %d", shards, least, most, perShard)
		}
	}
}

// TestInactiveShardsGetNoMessages checks that the only active shard anchors every SKU and sends no messages to the
// others. A snapshot must keep that configuration.
func TestInactiveShardsGetNoMessages(t *testing.T) {
	s := ledgertest.New(t, ledger.Config{Shards: 6, InUse: 1})
	for i := range 20 {
		sku := allocator.SKU(fmt.Sprint("sku-", i))
		for _, c := range []allocator.Command{
			&allocator.PutSKU{SKU: sku, HasOnHand: true, OnHand: 5}, &allocator.SetPaused{SKU: sku, Paused: true},
			&allocator.InventoryCount{SKU: sku, Counted: 4, Booked: 5},
		} {
			if _, err := s.Apply(c.AppendTo(nil), nil); err != nil {
				t.Fatal(err)
			}
		}
		if b := s.FullBucketReport(sku); !b.IsAnchor || !b.Policy.Paused || !(allocator.Cut{b}).IsExact() {
			t.Errorf("the report of %s is %+v, want a paused SKU at its anchor and an exact cut", sku, b)
		}
	}
	if n := s.Stats().OutboxLen; n != 0 {
		t.Errorf("the outboxes have %d messages for inactive shards, want 0", n)
	}
	var snapshot bytes.Buffer
	if _, err := s.Freeze().WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	if again, err := ledger.Restore(&snapshot); err != nil || again.Config() != s.Config() {
		t.Errorf("Restore returned the error %v or another configuration, want the original configuration", err)
	}
}

// TestTransfersWithInvalidPeers sends transfer commands that name the shard itself or a shard that does not exist.
// The decoder accepts them, because it does not know the cluster. They must not move any units.
func TestTransfersWithInvalidPeers(t *testing.T) {
	s := newFixture(t)
	a := s.createSKU("a", 9, unrestrictedPolicy())
	for _, peer := range []allocator.ShardID{0, 2, allocator.MaxShards - 1} {
		for _, c := range []allocator.Command{
			&allocator.TransferOut{SKU: a, To: peer, Quantity: 1},
			&allocator.TransferIn{From: peer, FirstSeq: 1, Messages: transferMessages(a, 1)},
			&allocator.TransferAck{To: peer, ThroughSeq: 1},
		} {
			if _, err := s.Apply(c.AppendTo(nil), nil); err != nil {
				t.Logf("%T with shard %d: %v", c, peer, err)
			}
			if b := s.FullBucketReport(a); b.Available != 9 || len(b.Flows) > 0 {
				t.Errorf("after %T with shard %d, the bucket is %+v, want it unchanged", c, peer, b)
			}
		}
	}
}

// TestPolicyNeverGoesBack checks that a shard ignores the old policy in a transfer from a shard that has missed a
// policy change.
func TestPolicyNeverGoesBack(t *testing.T) {
	s := newFixture(t)
	foreign := skuAnchoredAt("foreign", 1)
	for i, version := range []uint64{2, 5, 3, 5, 1, 6} {
		msg := transferMessages(foreign, 1)
		msg[0].Policy.Version = version
		msg[0].Policy.MaxPerReservation = allocator.Quantity(10*version + uint64(i))
		s.mustApply(&allocator.TransferIn{From: 1, FirstSeq: uint64(i + 1), Messages: msg})
		want := []allocator.Quantity{20, 51, 51, 51, 51, 65}[i]
		if b := s.FullBucketReport(foreign); b.Policy.MaxPerReservation != want || b.Available != allocator.Quantity(i+1) {
			t.Errorf("after version %d, the bucket is %+v, want the limit %d and %d available units", version, b, want, i+1)
		}
	}
}

// TestAcknowledgementsAreClamped checks that the acknowledged sequence number never exceeds the last sent one, and
// never decreases.
func TestAcknowledgementsAreClamped(t *testing.T) {
	s := newFixture(t)
	a := s.createSKU("a", 9, unrestrictedPolicy())
	send := func() { s.mustApply(&allocator.TransferOut{SKU: a, To: 1, Quantity: 1}) }
	send()
	send()
	send()
	for _, c := range []struct{ through, want uint64 }{{0, 0}, {2, 2}, {1, 2}, {100, 3}, {1 << 48, 3}, {0, 3}} {
		if r := s.mustApply(&allocator.TransferAck{To: 1, ThroughSeq: c.through}); r.TransferSeq() != c.want || s.TransferVector().LastAckedSeq[1] != c.want {
			t.Errorf("acknowledging %d returned the sequence number %d, want %d", c.through, r.TransferSeq(), c.want)
		}
	}
	send()
	if got, first := s.OutboxMessages(1, 3, 10); len(got) != 1 || first != 4 || s.Stats().InTransit != 1 {
		t.Errorf("Outbox returned %+v starting at %d, want one message with the number 4", got, first)
	}
}

// TestLongOutbox compares an outbox of many messages with a slice. It reads the outbox from random positions,
// acknowledges parts of it, and restores it from snapshots.
func TestLongOutbox(t *testing.T) {
	s := newFixture(t)
	a := s.createSKU("a", 1_000_000, unrestrictedPolicy())
	rnd := rand.New(rand.NewPCG(4, 2))
	var sent []allocator.Quantity // Message n is at index n-1.
	acked := uint64(0)
	for range 120 {
		for range rnd.IntN(40) {
			sent = append(sent, allocator.Quantity(1+rnd.IntN(200)))
			s.mustApply(&allocator.TransferOut{SKU: a, To: 1, Quantity: sent[len(sent)-1]})
		}
		acked = min(acked+uint64(rnd.IntN(34)), uint64(len(sent)))
		s.mustApply(&allocator.TransferAck{To: 1, ThroughSeq: acked})
		after, most := acked+rnd.Uint64N(uint64(len(sent))-acked+1), 1+rnd.IntN(600)
		want := sent[after:min(len(sent), int(after)+most)]
		got, first := s.OutboxMessages(1, after, most)
		if len(got) != len(want) || len(want) > 0 && first != after+1 {
			t.Fatalf("%d messages from %d, want %d from %d", len(got), first, len(want), after+1)
		}
		for i, m := range got {
			if m.Quantity != want[i] || m.SKU != a {
				t.Fatalf("message %d: %+v, want %d units", first+uint64(i), m, want[i])
			}
		}
		if rnd.IntN(10) == 0 {
			s.restart()
		}
	}
	if err := s.CheckInvariants(); err != nil {
		t.Error(err)
	}
}

// restart replaces the state by a restored snapshot.
func (s *shardFixture) restart() {
	s.Helper()
	back, err := ledger.Restore(bytes.NewReader(snapshotBytes(s, s.Freeze())))
	if err != nil {
		s.Fatalf("Restore: %v", err)
	}
	s.State = back
}

// TestIDsAfterARestore checks that the ID of a reservation that is missing from a backup is never issued again,
// however often the backup is restored. Otherwise, its owner could cancel another buyer's reservation.
func TestIDsAfterARestore(t *testing.T) {
	s := newFixture(t)
	a := s.createSKU("a", 1_000, unrestrictedPolicy())
	kept := s.reserveUnits(a, 1, 0)
	backup := snapshotBytes(t, s.Freeze())
	var lost []allocator.ReservationID
	for life := range allocator.Millis(3) {
		lost = append(lost, s.reserveUnits(a, 1, 0))
		back, err := ledger.Restore(bytes.NewReader(backup))
		if err != nil {
			t.Fatal(err)
		}
		back.MarkRestoredFromBackup(1_798_000_000_000 + life*60_000) // This time is in the year 2026.
		s.State = back
		s.reserveUnits(a, 1, 0)
		s.restart()
		for _, id := range lost {
			s.expectCode(&allocator.Cancel{ID: id}, allocator.CodeReservationNotFound)
		}
	}
	s.mustApply(&allocator.Cancel{ID: kept})
	s.begin(s.LogTime() + 10_000)
	if left := s.Stats().Records; left != 1 { // One record is in the page that is still being filled.
		t.Errorf("%d records are left after all reservations have ended, want 1", left)
	}
}

// TestOnlyAnchorAcceptsSKUChanges checks that a shard that merely has units of a SKU rejects commands that change
// the SKU.
func TestOnlyAnchorAcceptsSKUChanges(t *testing.T) {
	s := newFixture(t)
	foreign := skuAnchoredAt("foreign", 1)
	s.mustApply(&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: transferMessages(foreign, 7)})
	for _, c := range []allocator.Command{
		&allocator.PutSKU{SKU: foreign, Policy: unrestrictedPolicy()},
		&allocator.PutSKU{SKU: skuAnchoredAt("new", 1), HasOnHand: true, OnHand: 5, Policy: unrestrictedPolicy()},
		&allocator.SetPaused{SKU: foreign, Paused: true},
		&allocator.Restock{Key: s.nextKey(), SKU: foreign, Quantity: 1},
		&allocator.Adjust{Key: s.nextKey(), SKU: foreign, Delta: -1, Reason: "x"},
	} {
		s.expectCode(c, allocator.CodeSKUNotFound)
		if b := s.FullBucketReport(foreign); b.Available != 7 || b.Policy.Version != 1 || b.Policy.Paused || s.FullBucketReport(skuAnchoredAt("new", 1)).HasBucket {
			t.Errorf("after %T, the bucket is %+v, want it unchanged", c, b)
		}
	}
}

// TestPolicyTTLDefaults checks that zero TTLs in a policy stand for the default TTL and the maximum TTL.
func TestPolicyTTLDefaults(t *testing.T) {
	s := newFixture(t)
	a := s.createSKU("a", 9, allocator.Policy{})
	r := s.mustApply(&allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: a, Quantity: 1}}})
	if got := r.Reservation.Expires - s.LogTime(); got != allocator.DefaultTTL {
		t.Errorf("a reservation without a TTL lasts %d ms, want %d", got, allocator.DefaultTTL)
	}
	r = s.mustApply(&allocator.Reserve{Key: s.nextKey(), TTL: allocator.MaxTTL, Lines: []allocator.Line{{SKU: a, Quantity: 1}}})
	if got := r.Reservation.Expires - s.LogTime(); got != allocator.MaxTTL {
		t.Errorf("a reservation with the maximum TTL lasts %d ms, want %d", got, allocator.MaxTTL)
	}
}

// TestTimesInSlowlyFillingPage checks the stored times when a page of records takes months to fill.
func TestTimesInSlowlyFillingPage(t *testing.T) {
	const month = 30 * 24 * 3600 * 1000
	s := newFixture(t)
	a := s.createSKU("a", 9, unrestrictedPolicy())
	for range 6 {
		c := &allocator.Reserve{Key: s.nextKey(), TTL: 5000, Lines: []allocator.Line{{SKU: a, Quantity: 1}}}
		first := s.mustApply(c)
		if r := first.Reservation; r.Created != s.LogTime() || r.Expires != s.LogTime()+5000 {
			t.Errorf("the reservation from time %d is %+v, want that creation time and a TTL of 5000", s.LogTime(), r)
		}
		if again := s.mustApply(c); again.Reservation.Created != s.LogTime() || again.Reservation.Expires != s.LogTime()+5000 {
			t.Errorf("the replay at time %d is %+v, want that creation time and a TTL of 5000", s.LogTime(), again.Reservation)
		}
		if got, _ := s.ReservationFromRecord(first.Reservation.ID); got.Created != s.LogTime() {
			t.Errorf("the read at time %d returned %+v, want that creation time", s.LogTime(), got)
		}
		s.begin(s.LogTime() + month)
	}
}

// TestEmptyStateSnapshot restores the empty state of the smallest and of the largest cluster.
func TestEmptyStateSnapshot(t *testing.T) {
	for _, shards := range []int{1, allocator.MaxShards} {
		s := ledgertest.New(t, ledger.Config{Shards: shards})
		if !checkRestore(t, snapshotBytes(t, s.Freeze())) {
			t.Errorf("Restore rejected the empty snapshot of a cluster with %d shards, want success", shards)
		}
	}
}

// TestWatchedFollowsThePolicies checks the watched SKUs after a creation, a policy change, a transfer and a
// restart.
func TestWatchedFollowsThePolicies(t *testing.T) {
	s := newFixture(t)
	watch := unrestrictedPolicy()
	watch.HasOwnMetrics = true
	a, b := s.createSKU("a", 9, watch), s.createSKU("b", 9, unrestrictedPolicy())
	s.reserveUnits(a, 2, 1)
	s.mustApply(&allocator.TransferOut{SKU: a, To: 1, Quantity: 3})
	foreign := skuAnchoredAt("f", 1)
	from1 := transferMessages(foreign, 5)
	from1[0].Policy = watch
	from1[0].Policy.Version = 1
	s.mustApply(&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: from1})
	want := []allocator.WatchedSKUStock{{SKU: a, Available: 4, Reserved: 2, InTransit: 3}, {SKU: foreign, Available: 5}}
	check := func(want []allocator.WatchedSKUStock) {
		t.Helper()
		if got := s.WatchedSKUStocks(10); !slices.Equal(got, want) {
			t.Errorf("the watched SKUs are %+v, want %+v", got, want)
		}
	}
	check(want)
	s.restart()
	check(want)
	if got := s.WatchedSKUStocks(1); !slices.Equal(got, want[:1]) {
		t.Errorf("with a limit of 1, the watched SKUs are %+v, want %+v", got, want[:1])
	}
	s.mustApply(&allocator.PutSKU{SKU: a, Policy: unrestrictedPolicy()})
	s.mustApply(&allocator.PutSKU{SKU: b, Policy: watch})
	check([]allocator.WatchedSKUStock{{SKU: b, Available: 9}, want[1]})
}

// listAnchoredSKUs returns the SKUs that a shard anchors.
func listAnchoredSKUs(s *ledger.State) (all []allocator.SKUSummary) {
	view := s.Freeze()
	for sku := range view.AnchoredSKURows(ledger.SKUIndex{}.ExtendedTo(view, skuname.Hash), "", "") {
		all = append(all, sku.Summary())
	}
	return all
}
