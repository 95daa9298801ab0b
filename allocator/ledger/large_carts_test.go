package ledger

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/allocator/internal/records"
	"stockade/raftfsm/format"
)

// cartLines returns lines with the given quantity for the SKUs with the numbers from first to end, excluding end.
func cartLines(first, end int, quantity allocator.Quantity) (lines []allocator.Line) {
	for i := first; i < end; i++ {
		lines = append(lines, allocator.Line{SKU: allocator.SKU(fmt.Sprintf("item-%04d", i)), Quantity: quantity})
	}
	return lines
}

// newCatalogShard returns a shard that has the SKUs of cartLines(0, skus, …).
func newCatalogShard(t testing.TB, skus int, onHand allocator.Quantity, policy allocator.Policy) *testShard {
	return newTestShard(t).withCatalog(skus, onHand, policy)
}

func (c *testShard) withCatalog(skus int, onHand allocator.Quantity, policy allocator.Policy) *testShard {
	for _, l := range cartLines(0, skus, 0) {
		c.mustApply(&allocator.PutSKU{SKU: l.SKU, HasOnHand: true, OnHand: onHand, Policy: policy})
	}
	return c
}

func (c *testShard) reserveLines(lines []allocator.Line) allocator.ReservationID {
	c.t.Helper()
	return c.mustApply(&allocator.Reserve{Key: c.nextKey(), TTL: 10, Lines: lines}).Reservation.ID
}

// applyExpecting applies a command and checks the code of its result.
func (c *testShard) applyExpecting(want allocator.Code, cmd allocator.Command) (r allocator.Result) {
	c.t.Helper()
	out, err := c.Apply(cmd.AppendTo(nil), nil)
	if err == nil {
		err = allocator.DecodeResult(out, &r)
	}
	if err != nil || r.Code != want {
		c.t.Fatalf("%s returned %v and the error %v, want %v", cmd.Kind().Name(), r.Code, err, want)
	}
	return r
}

// restartFromSnapshot replaces the state by its restored snapshot, which also checks all invariants.
func (c *testShard) restartFromSnapshot() {
	c.t.Helper()
	restored, err := Restore(bytes.NewReader(c.snapshotBytes(c.Freeze())))
	if err != nil {
		c.t.Fatal(err)
	}
	c.State = restored
}

func expectLines(t *testing.T, what string, got, want []allocator.Line) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("%s: got %d lines starting with %v, want %d starting with %v",
			what, len(got), got[:min(3, len(got))], len(want), want[:min(3, len(want))])
	}
}

func TestLargeCartLifeCycle(t *testing.T) {
	for _, n := range []int{1, 33, 127, 128, 256, allocator.MaxLines} {
		for _, stored := range []string{"record", "receipt"} {
			t.Run(fmt.Sprint(n, " lines in a ", stored), func(t *testing.T) {
				t.Parallel()
				runCartLifeCycle(t, n, stored == "receipt")
			})
		}
	}
}

// runCartLifeCycle takes a pre-order of n lines from its reservation to its return.
func runCartLifeCycle(t *testing.T, n int, purgeRecord bool) {
	all := func(quantity allocator.Quantity) []allocator.Line { return cartLines(0, n, quantity) }
	c := newCatalogShard(t, n, 2, allocator.Policy{BackorderLimit: 9})
	id := c.reserveLines(all(3))
	c.reserveLines(all(1)) // This cart expires. Its progress follows that of the first one in the page.

	changed := c.mustApply(&allocator.Change{Key: c.nextKey(), ID: id, Lines: all(5)})
	expectLines(t, "backordered after the change", changed.Reservation.Backordered, all(3))
	c.mustApply(&allocator.Confirm{ID: id, Lines: all(4)})
	c.applyExpecting(allocator.CodeReservationConfirmed, &allocator.Confirm{ID: id, Lines: all(3)})
	c.begin(c.LogTime() + 10)
	if purgeRecord {
		c.begin(c.LogTime() + 200)
	}
	if _, hasRecord := c.ReservationFromRecord(id); hasRecord == purgeRecord {
		t.Fatalf("the sale has a record: %v, want %v", hasRecord, !purgeRecord)
	}
	c.restartFromSnapshot()

	for _, l := range slices.Backward(cartLines(1, n, 3)) {
		c.mustApply(&allocator.Restock{SKU: l.SKU, Quantity: l.Quantity})
		if c.clock.numTicketsServedAtTimestamp > maxTicketsServedPerTimestamp/2 {
			c.begin(c.LogTime() + 1)
		}
	}
	waiting, _ := c.ReservationOrReceipt(id)
	expectLines(t, "backordered before the last restock", waiting.Backordered, cartLines(0, 1, 2))
	c.mustApply(&allocator.Restock{SKU: "item-0000", Quantity: 3})
	if filled, _ := c.ReservationOrReceipt(id); waiting.PreorderFilledAt != 0 || filled.PreorderFilledAt == 0 {
		t.Fatalf("the pre-order was filled at %d before its last restock and at %d after it, want only the latter",
			waiting.PreorderFilledAt, filled.PreorderFilledAt)
	}
	exchanged := c.mustApply(&allocator.Exchange{Key: c.nextKey(), ID: id, Lines: all(1)})
	expectLines(t, "lines after the exchange", exchanged.Reservation.Lines, all(5))
	expectLines(t, "backordered after the exchange", exchanged.Reservation.Backordered, nil)
	c.mustApply(&allocator.Ship{Key: c.nextKey(), ID: id, Lines: cartLines(n/2, n, 1)})
	c.mustApply(&allocator.Ship{ID: id})
	canceled := c.mustApply(&allocator.CancelShipment{Key: c.nextKey(), ID: id, Lines: all(2)})
	expectLines(t, "shipped after the cancellation", canceled.Reservation.Shipped, all(3))
	expectLines(t, "shipped", c.mustApply(&allocator.Ship{Key: c.nextKey(), ID: id}).Reservation.Shipped, all(5))
	returned := c.mustApply(&allocator.Return{Key: c.nextKey(), ID: id, Lines: all(2), AllowPurged: true, From: allocator.FromShipped})
	expectLines(t, "returned", returned.Reservation.Returned, all(2))
	c.restartFromSnapshot()
	sale, _ := c.ReservationOrReceipt(id)
	expectLines(t, "lines at the end", sale.Lines, all(3))
}

func TestLineLimitDependsOnRules(t *testing.T) {
	for v, limit := range map[format.Version]int{format.Version5: allocator.MaxLinesFormat5, format.Newest: allocator.MaxLines} {
		c := newTestShardInFormat(t, v).withCatalog(limit+2, 9, allocator.Policy{})
		id := c.reserveLines(cartLines(0, limit, 1))
		// The change empties the first three lines and adds two, so only the first emptied line can stay.
		changed := c.mustApply(&allocator.Change{Key: c.nextKey(), ID: id, Lines: cartLines(3, limit+2, 1)})
		expectLines(t, "changed", changed.Reservation.Lines, append(cartLines(0, 1, 0), cartLines(3, limit+2, 1)...))
		c.mustApply(&allocator.Confirm{ID: id})
		exchange := &allocator.Exchange{Key: c.nextKey(), ID: id, Lines: cartLines(1, 2, 1)}
		c.applyExpecting(allocator.CodeExchangeExceedsCartLimits, exchange)
		if limit == allocator.MaxLinesFormat5 {
			c.mustApply(&allocator.RaiseRules{To: allocator.Rules6})
			exchange.Key = c.nextKey()
			c.mustApply(exchange)
		}
		c.restartFromSnapshot()
	}
}

func TestLargeResultIsReplayedFromCurrentState(t *testing.T) {
	const n = allocator.MaxLinesFormat5 + 1
	c := newCatalogShard(t, n, 9, allocator.Policy{MaxPerReservation: 3})
	id := c.reserveLines(cartLines(0, n, 1))
	rejected := &allocator.Change{Key: c.nextKey(), ID: id, Lines: cartLines(0, n, 4)}
	c.applyExpecting(allocator.CodeQuantityLimitExceeded, rejected)
	c.mustApply(&allocator.Change{Key: c.nextKey(), ID: id, Lines: cartLines(0, n, 2)})
	c.mustApply(&allocator.Confirm{ID: id})
	first := &allocator.Ship{Key: c.nextKey(), ID: id, Lines: cartLines(0, 1, 1)}
	c.mustApply(first)
	c.mustApply(&allocator.Ship{Key: c.nextKey(), ID: id, Lines: cartLines(1, 2, 1)})
	c.restartFromSnapshot()

	replay := c.mustApply(first)
	expectLines(t, "shipped in the replay", replay.Reservation.Shipped, cartLines(0, 2, 1))
	replay = c.applyExpecting(allocator.CodeQuantityLimitExceeded, rejected)
	if !replay.Replayed || replay.SKU != "item-0000" || replay.Requested != 4 {
		t.Errorf("replayed is %v with %d units of %s, want the original rejection",
			replay.Replayed, replay.Requested, replay.SKU)
	}
	expectLines(t, "lines in the replayed rejection", replay.Reservation.Lines, cartLines(0, n, 2))
}

func TestLimitGroupInLargeCart(t *testing.T) {
	const n = 256
	c := newCatalogShard(t, n, 9, allocator.Policy{MaxPerBuyer: n + 1, LimitGroup: allocator.NewLimitGroup("all")})
	reserve := func(lines []allocator.Line) *allocator.Reserve {
		return &allocator.Reserve{Key: c.nextKey(), Buyer: allocator.BuyerHash{1}, Lines: lines}
	}
	c.mustApply(reserve(cartLines(0, 2, 1)))
	c.applyExpecting(allocator.CodeBuyerLimitExceeded, reserve(cartLines(0, n, 1)))
	id := c.mustApply(reserve(cartLines(1, n, 1))).Reservation.ID
	oneMore := &allocator.Change{Key: c.nextKey(), ID: id, Lines: cartLines(0, n, 1)}
	c.applyExpecting(allocator.CodeBuyerLimitExceeded, oneMore)
	c.mustApply(&allocator.Change{Key: c.nextKey(), ID: id, Lines: cartLines(0, n-1, 1)})
}

func TestLargeCartsAreWeighted(t *testing.T) {
	const n, carts = 4 * allocator.MaxLinesFormat5, records.RecordsPerPage
	c := newCatalogShard(t, n, carts, allocator.Policy{})
	c.cfg.ExpiryPerStamp = 10
	for range carts {
		c.reserveLines(cartLines(0, n, 1))
	}
	c.begin(c.LogTime() + 10)
	if expired := carts - c.Stats().OpenReservations; expired != 3 {
		t.Errorf("%d carts expired at one timestamp, want 3", expired)
	}
	c.restartFromSnapshot()
	for _, p := range c.records.AllPages() {
		if weight := recordPageWeight(p); weight != 4 {
			t.Errorf("the page has the weight %d, want 4", weight)
		}
	}
	view := c.Freeze()
	for encoded := range view.CurrentStateEvents("") {
		count := 0
		for _, err := range allocator.DecodeEvents(encoded) {
			if err != nil {
				t.Fatal(err)
			}
			count++
		}
		if count > records.RecordsPerPage {
			t.Errorf("a chunk has %d events, want at most %d", count, records.RecordsPerPage)
		}
	}
	found, _ := view.SearchReservations(allocator.ReservationFilter{IncludeEnded: true}, carts, t.Context().Err)
	if want := maxLinesInSearchResult/n + 1; len(found) != want {
		t.Errorf("the search returned %d carts, want %d", len(found), want)
	}
}

// BenchmarkCartLifeCycle reserves, changes, confirms, exchanges, ships and returns a cart, and lets a second one
// expire. Ten times the lines should take at most twelve times as long.
func BenchmarkCartLifeCycle(b *testing.B) {
	policies := []struct {
		name   string
		onHand allocator.Quantity
		policy allocator.Policy
	}{
		{"in-stock", 100, allocator.Policy{}},
		{"backordered", 0, allocator.Policy{BackorderLimit: 100}},
		{"limit-group", 100, allocator.Policy{MaxPerBuyer: 1 << 20, LimitGroup: allocator.NewLimitGroup("all")}},
	}
	for _, p := range policies {
		for _, n := range []int{200, allocator.MaxLines} {
			b.Run(fmt.Sprintf("%s/lines=%d", p.name, n), func(b *testing.B) {
				benchmarkCartLifeCycle(b, newCatalogShard(b, n, p.onHand, p.policy), n)
			})
		}
	}
}

func benchmarkCartLifeCycle(b *testing.B, c *testShard, n int) {
	c.mustApply(&allocator.SetReturnWindow{Window: 100})
	one, two, three := cartLines(0, n, 1), cartLines(0, n, 2), cartLines(0, n, 3)
	var encoded, out []byte
	apply := func(cmd allocator.Command) {
		var err error
		encoded = cmd.AppendTo(encoded[:0])
		if out, err = c.Apply(encoded, out[:0]); err != nil || allocator.ResultCode(out) != allocator.CodeOK {
			b.Fatalf("%s returned %v and the error %v", cmd.Kind().Name(), allocator.ResultCode(out), err)
		}
	}
	b.ReportAllocs()
	for b.Loop() {
		apply(&allocator.Reserve{Key: c.nextKey(), Buyer: allocator.BuyerHash{1}, Lines: one})
		id := allocator.ReservationID{Seq: c.records.LastSeq()}
		apply(&allocator.Reserve{Key: c.nextKey(), TTL: 1, Lines: one})
		apply(&allocator.Change{Key: c.nextKey(), ID: id, Lines: two})
		apply(&allocator.Confirm{ID: id})
		apply(&allocator.Exchange{Key: c.nextKey(), ID: id, Lines: one})
		apply(&allocator.Ship{Key: c.nextKey(), ID: id, Lines: three})
		apply(&allocator.Return{Key: c.nextKey(), ID: id})
		c.begin(c.LogTime() + 101)
	}
}
