package router

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

func TestPutSKU(t *testing.T) {
	c := newFakeCluster(t, 8)
	r := c.router(t)
	ctx := t.Context()
	units, more := int64(10), int64(11)
	req := &PutSKURequest{SKU: "a", Key: "k"}
	req.OnHand = &units
	req.SafetyStock = 2
	req.Metadata = []byte(`{"x":1}`)
	got, err := r.PutSKU(ctx, req)
	if err != nil || !got.Created || got.Version != 1 || got.Replayed {
		t.Errorf("creating a SKU returned %+v, %v, want Created and version 1", got, err)
	}
	if got, err = r.PutSKU(ctx, req); err != nil || !got.Created || got.Version != 1 || !got.Replayed {
		t.Errorf("the retry returned %+v, %v, want a replay of the creation", got, err)
	}
	req.OnHand = &more
	if _, err = r.PutSKU(ctx, req); !isRejectedWith(err, allocator.CodeKeyReused) {
		t.Errorf("a different request with the same key returned %v, want CodeKeyReused", err)
	}
	req.Key = ""
	if _, err = r.PutSKU(ctx, req); !isRejectedWith(err, allocator.CodeSKUExists) {
		t.Errorf("on_hand for an existing SKU returned %v, want CodeSKUExists", err)
	}
	req.OnHand, req.IfMatch = nil, 7
	if _, err = r.PutSKU(ctx, req); !isRejectedWith(err, allocator.CodePreconditionFailed) {
		t.Errorf("a wrong version returned %v, want CodePreconditionFailed", err)
	}
	req.IfMatch = 1
	if got, err = r.PutSKU(ctx, req); err != nil || got.Created || got.Version != 2 {
		t.Errorf("replacing the policy returned %+v, %v, want version 2", got, err)
	}
	stock, err := r.Stock(ctx, "a", true)
	if v := stock.Document(); err != nil || v.OnHand != 10 || v.Available != 8 || v.SafetyStock != 2 || v.Version != 2 ||
		string(v.Metadata) != `{"x":1}` || v.CreatedAt != api.Time(c.LogTime) {
		t.Errorf("the SKU is %+v (error %v), want version 2 with 10 on hand, 8 available, and its metadata and creation time", v, err)
	}
}

// TestPatchKeepsConcurrentChange changes a policy between the read and the write of a patch. Both changes must take
// effect. If the client requires a version, the patch must be rejected.
func TestPatchKeepsConcurrentChange(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	ctx := t.Context()
	saleStart := c.LogTime + 1
	mustCreateSKU(t, r, "a", 10, func(p *api.PatchSKURequest) { p.SaleStartsAt = api.Time(saleStart) })
	for _, version := range []uint64{0, 3} {
		calls := 0
		_, err := r.patch(ctx, "a", version, func(req *api.PatchSKURequest) error {
			calls++
			if calls == 1 {
				if _, err := r.patch(ctx, "a", 0, func(other *api.PatchSKURequest) error { other.MaxPerBuyer++; return nil }); err != nil {
					t.Fatal(err)
				}
			}
			req.MaxPerReservation++
			return nil
		})
		if rejected := isRejectedWith(err, allocator.CodePreconditionFailed); rejected != (version != 0) || !rejected && err != nil {
			t.Errorf("a patch for version %d returned %v, want nil for version 0 and CodePreconditionFailed otherwise", version, err)
		}
	}
	c.SetDown(c.Leader((allocator.AnchorShard("a", 4)+1)%4), true) // The read needs only the anchor shard.
	now, err := r.ReadAtAnchor(ctx, "a")
	if p := now.Policy; err != nil || p.Version != 4 || p.MaxPerBuyer != 2 || p.MaxPerReservation != 1 || p.SaleStarts != saleStart {
		t.Errorf("the policy is %+v (error %v), want version 4 with all three changes and the original sale start", p, err)
	}
	if _, err := r.patch(ctx, "none", 0, nil); !isRejectedWith(err, allocator.CodeSKUNotFound) {
		t.Errorf("patching an unknown SKU returned %v, want CodeSKUNotFound", err)
	}
}

func errorOf[V any](_ V, err error) error { return err }

func TestStockChanges(t *testing.T) {
	c := newFakeCluster(t, 8)
	r := c.router(t)
	ctx := t.Context()
	mustCreateSKU(t, r, "a", 10)
	for i, replayed := range []bool{false, true} {
		if got, err := r.Restock(ctx, "a", "k", &api.RestockRequest{Quantity: 5, Reference: "delivery"}); err != nil || got.Replayed != replayed {
			t.Errorf("restock %d returned %+v, %v, want Replayed = %v", i, got, err, replayed)
		}
		if got, err := r.Adjust(ctx, "a", "k", &api.AdjustRequest{Delta: -3, Reason: "broken"}); err != nil || got.Replayed != replayed {
			t.Errorf("adjustment %d returned %+v, %v, want Replayed = %v", i, got, err, replayed)
		}
	}
	if s, err := r.Stock(ctx, "a", true); err != nil || s.OnHand() != 12 {
		t.Errorf("%d on hand (%v), want 12", s.OnHand(), err)
	}
	if _, err := r.Adjust(ctx, "a", "", &api.AdjustRequest{Delta: -100, Reason: "all gone"}); !isRejectedWith(err, allocator.CodeTooFewAvailableToRemove) {
		t.Errorf("removing more units than exist returned %v, want CodeTooFewAvailableToRemove", err)
	}
	_, err := r.Adjust(ctx, "a", "", &api.AdjustRequest{Reason: "nothing"})
	if _, ok := errors.AsType[*Invalid](err); !ok {
		t.Errorf("an adjustment by 0 returned %v, want an *Invalid", err)
	}
	if _, err := r.Restock(ctx, "b", "k", &api.RestockRequest{Quantity: 1}); !isRejectedWith(err, allocator.CodeSKUNotFound) {
		t.Errorf("restocking an unknown SKU returned %v, want CodeSKUNotFound", err)
	}
}

// TestReadsSumAllShards spreads a SKU over several shards and checks that all kinds of reads agree.
func TestReadsSumAllShards(t *testing.T) {
	c := newFakeCluster(t, 8)
	r := c.router(t)
	ctx := t.Context()
	mustCreateSKU(t, r, "a", 100)
	for i := range 30 {
		id := mustReserve(t, r, singleRequest("a", 1, fmt.Sprint("key-", i))).Reservation.ID
		if i%3 == 0 {
			if _, err := r.Confirm(ctx, id); err != nil {
				t.Fatal(err)
			}
		}
	}
	stock, err := r.Stock(ctx, "a", false)
	v := stock.Document()
	if err != nil || v.OnHand != 100 || v.Reserved != 20 || v.Committed != 10 || v.Available+v.InTransit != 70 || len(v.Buckets) < 2 {
		t.Fatalf("the SKU is %+v (error %v), want 100 on hand, 20 reserved and 10 committed in several buckets", v, err)
	}
	var available, reserved int64
	for _, b := range v.Buckets {
		available += b.Available
		reserved += b.Reserved
	}
	if available != v.Available || reserved != 20 {
		t.Errorf("the buckets have %d available and %d reserved units, want %d and 20", available, reserved, v.Available)
	}
	for _, strong := range []bool{true, false} {
		a, err := r.Availability(ctx, "a", strong)
		if err != nil || a.Available != v.Available || a.SoldOut || a.SKU != "a" || a.AsOf == 0 {
			t.Errorf("Availability (strong: %v) returned %+v, %v, want %d units", strong, a, err, v.Available)
		}
	}
	if audit := stock.Reconciliation(); !audit.Balanced || len(audit.Problems) != 0 || len(audit.Shards) != 8 {
		t.Errorf("Audit returned %+v, want it balanced over 8 shards", audit)
	}
}

func TestAuditFindsImbalance(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	mustCreateSKU(t, r, "a", 10)
	c.AlterBucketReport = func(b *allocator.BucketReport) {
		if b.IsAnchor {
			b.Available++ // Report one unit too many.
		}
	}
	stock, err := r.Stock(t.Context(), "a", true)
	if audit := stock.Reconciliation(); err != nil || audit.Balanced || len(audit.Problems) == 0 {
		t.Errorf("Audit returned %+v (error %v), want it unbalanced with a problem", audit, err)
	}
}

func TestSoldOutAndUnknown(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	mustCreateSKU(t, r, "a", 3)
	mustReserve(t, r, singleRequest("a", 3, "k"))
	for _, strong := range []bool{true, false} {
		if a, err := r.Availability(t.Context(), "a", strong); err != nil || a.Available != 0 || !a.SoldOut {
			t.Errorf("Availability (strong: %v) returned %+v, %v, want sold out", strong, a, err)
		}
		if _, err := r.Availability(t.Context(), "nothing", strong); !isRejectedWith(err, allocator.CodeSKUNotFound) {
			t.Errorf("Availability (strong: %v) of an unknown SKU returned %v, want CodeSKUNotFound", strong, err)
		}
		if _, err := r.Stock(t.Context(), "nothing", strong); !isRejectedWith(err, allocator.CodeSKUNotFound) {
			t.Errorf("Stock (strong: %v) of an unknown SKU returned %v, want CodeSKUNotFound", strong, err)
		}
	}
}

// TestInexactCutsAreReadAgain makes the shards' reports inconsistent for a while. The read must wait until they are
// consistent.
func TestInexactCutsAreReadAgain(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 2)
		r := c.router(t)
		mustCreateSKU(t, r, "a", 10)
		inconsistent := 6
		c.AlterBucketReport = func(b *allocator.BucketReport) {
			if b.Shard == 0 && inconsistent > 0 {
				inconsistent--
				b.Flows = append(b.Flows, allocator.TransferFlow{Peer: 1, Received: 5}) // Shard 1 never sent these units.
			}
		}
		if s, err := r.Stock(t.Context(), "a", true); err != nil || s.OnHand() != 10 || inconsistent != 0 {
			t.Errorf("Stock returned %+v, %v with %d inconsistent reports left, want 10 on hand and none left", s, err, inconsistent)
		}
		inconsistent = 1 << 30
		_, err := r.Stock(t.Context(), "a", true)
		if u, ok := errors.AsType[*Unavailable](err); !ok || u.Shard != allocator.AnchorShard("a", 2) || u.Reason != shardrpc.ReasonDeadline {
			t.Errorf("with reports that stay inconsistent, Stock returned %v, want a deadline error for the anchor shard", err)
		}
	})
}

func TestReadsNameUnavailableShard(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 3)
		r := c.router(t)
		mustCreateSKU(t, r, "a", 10)
		c.SetDown("n2", true) // It leads shard 1.
		began := time.Now()
		for name, read := range map[string]func(context.Context) error{
			"stock":        func(ctx context.Context) error { return errorOf(r.Stock(ctx, "a", true)) },
			"strong":       func(ctx context.Context) error { return errorOf(r.Availability(ctx, "a", true)) },
			"availability": func(ctx context.Context) error { return errorOf(r.Availability(ctx, "a", false)) },
			"list":         func(ctx context.Context) error { _, _, err := r.ListSKUs(ctx, SKUSelection{}, "", 10); return err },
			"reservation": func(ctx context.Context) error {
				return errorOf(r.Reservation(ctx, r.IDSalt().Format(allocator.ReservationID{Shard: 1, Seq: 1})))
			},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			err := read(ctx)
			cancel()
			if u, ok := errors.AsType[*Unavailable](err); !ok || u.Shard != 1 || u.Since.IsZero() || u.Since.Before(began) {
				t.Errorf("%s: got %+v, want an *Unavailable for shard 1 with the start of the outage", name, err)
			}
		}
		<-time.After(5 * time.Second) // Let the last batched availability read time out.
	})
}

// TestAvailableUnits reads the available units of more SKUs than fit one batch. The result must include all shards,
// and the error must name an unreachable shard.
func TestAvailableUnits(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 3)
		r := c.router(t)
		skus, want := []allocator.SKU{"gone"}, map[allocator.SKU]int64{}
		for i := range shardrpc.MaxSKUsPerBucketsRequest + 10 {
			sku := fmt.Sprintf("s-%03d", i)
			mustCreateSKU(t, r, sku, int64(i))
			skus, want[allocator.SKU(sku)] = append(skus, allocator.SKU(sku)), int64(i)
		}
		mustReserve(t, r, singleRequest("s-007", 5, "k")) // This may transfer the units to another shard.
		want["s-007"] = 2
		got, err := r.AvailableUnits(t.Context(), skus)
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("got %v (%v), want %v", got, err, want)
		}
		if n := r.inFlight.Load(); n != 0 {
			t.Errorf("%d requests are still in flight, want 0", n)
		}
		c.SetDown("n2", true) // It leads shard 1.
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		_, err = r.AvailableUnits(ctx, skus)
		if u, ok := errors.AsType[*Unavailable](err); !ok || u.Shard != 1 {
			t.Errorf("with shard 1 down, got %v, want an *Unavailable for that shard", err)
		}
	})
}

func TestListIsMergedInOrder(t *testing.T) {
	c := newFakeCluster(t, 5)
	r := c.router(t)
	var want []string
	for i := range 300 {
		sku := fmt.Sprintf("s-%03d", i*7%1000)
		want = append(want, sku)
		mustCreateSKU(t, r, sku, int64(i))
	}
	mustCreateSKU(t, r, "other", 1)
	slices.Sort(want)
	for _, limit := range []int{1, 7, 299, 300, 301, shardrpc.MaxSKUsPerListOrLookup} {
		var got []string
		pages := 0
		for cursor := ""; ; pages++ {
			page, next, err := r.ListSKUs(t.Context(), SKUSelection{Prefix: "s-"}, cursor, limit)
			if err != nil {
				t.Fatal(err)
			}
			if len(page) > limit || next != "" && len(page) < limit {
				t.Fatalf("with the limit %d, a page has %d rows, want the limit, or fewer on the last page", limit, len(page))
			}
			for _, s := range page {
				got = append(got, string(s.SKU))
			}
			if cursor = next; cursor == "" {
				break
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("with the limit %d, got %d SKUs on %d pages, want all %d in order", limit, len(got), pages, len(want))
		}
	}
}

func TestBadCursors(t *testing.T) {
	r := newFakeCluster(t, 2).router(t)
	for _, cursor := range []string{"?", "MmE"} { // "MmE" decodes to "2a", which has an unknown version.
		_, _, err := r.ListSKUs(t.Context(), SKUSelection{}, cursor, 1)
		if _, ok := errors.AsType[*Invalid](err); !ok {
			t.Errorf("the cursor %s returned %v, want an *Invalid", cursor, err)
		}
	}
}

// TestDeleteAfterSaleEnds checks that a SKU can be deleted once its sale has ended, even if a shard has been idle
// since before the end.
func TestDeleteAfterSaleEnds(t *testing.T) {
	c := newFakeCluster(t, 1)
	r := c.router(t)
	ends := c.LogTime + 5000
	mustCreateSKU(t, r, "lamp", 1, func(p *api.PatchSKURequest) { p.SaleEndsAt = api.Time(ends) })
	c.LogTime = ends - 1
	if _, err := r.DeleteSKU(t.Context(), &DeleteRequest{SKU: "lamp"}); !isRejectedWith(err, allocator.CodeSKUOnSale) {
		t.Errorf("just before the end, the deletion returned %v, want %s", err, allocator.CodeSKUOnSale)
	}
	c.LogTime = ends
	if _, err := r.DeleteSKU(t.Context(), &DeleteRequest{SKU: "lamp"}); err != nil {
		t.Errorf("at the end, the deletion returned %v, want success", err)
	}
}
