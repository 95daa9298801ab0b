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
	req.OnHand, req.SafetyStock, req.Metadata = &units, 2, []byte(`{"x":1}`)
	got, err := r.PutSKU(ctx, req)
	if err != nil || !got.Created || got.Version != 1 || got.Replayed {
		t.Errorf("created: %+v (%v)", got, err)
	}
	if got, err = r.PutSKU(ctx, req); err != nil || !got.Created || got.Version != 1 || !got.Replayed {
		t.Errorf("again with the same key: %+v (%v)", got, err)
	}
	req.OnHand = &more
	if _, err = r.PutSKU(ctx, req); !refusedWith(err, allocator.CodeKeyReused) {
		t.Errorf("another body under the same key: %v", err)
	}
	req.Key = ""
	if _, err = r.PutSKU(ctx, req); !refusedWith(err, allocator.CodeSKUExists) {
		t.Errorf("on_hand of a SKU that exists: %v", err)
	}
	req.OnHand, req.IfMatch = nil, 7
	if _, err = r.PutSKU(ctx, req); !refusedWith(err, allocator.CodePreconditionFailed) {
		t.Errorf("another version: %v", err)
	}
	req.IfMatch = 1
	if got, err = r.PutSKU(ctx, req); err != nil || got.Created || got.Version != 2 {
		t.Errorf("changed: %+v (%v)", got, err)
	}
	stock, err := r.Stock(ctx, "a", true)
	if v := stock.SKU(); err != nil || v.OnHand != 10 || v.Available != 8 || v.SafetyStock != 2 || v.Version != 2 ||
		string(v.Metadata) != `{"x":1}` || v.CreatedAt != api.Time(c.Now) {
		t.Errorf("shown: %+v (%v)", v, err)
	}
}

// TestPatchLosesNoOtherChange makes another change between the read of a policy
// and its change: both must count. If the client names a version, the second
// must be refused.
func TestPatchLosesNoOtherChange(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	ctx := t.Context()
	put(t, r, "a", 10, func(p *api.PatchSKURequest) { p.SaleStartsAt = api.Time(c.Now) + 1 })
	for _, version := range []uint64{0, 3} {
		calls := 0
		_, err := r.PatchSKU(ctx, "a", version, func(req *api.PatchSKURequest) error {
			if calls++; calls == 1 {
				if _, err := r.PatchSKU(ctx, "a", 0, func(other *api.PatchSKURequest) error { other.MaxPerBuyer++; return nil }); err != nil {
					t.Fatal(err)
				}
			}
			req.MaxPerReservation++
			return nil
		})
		if refused := refusedWith(err, allocator.CodePreconditionFailed); refused != (version != 0) || !refused && err != nil {
			t.Errorf("version %d: %v", version, err)
		}
	}
	c.SetDown(c.Leader((allocator.Anchor("a", 4)+1)%4), true) // only the anchor is needed
	now, err := r.AtAnchor(ctx, "a")
	if p := now.Policy; err != nil || p.Version != 4 || p.MaxPerBuyer != 2 || p.MaxPerReservation != 1 || p.SaleStarts != c.Now+1 {
		t.Errorf("got %+v (%v)", p, err)
	}
	if _, err := r.PatchSKU(ctx, "none", 0, nil); !refusedWith(err, allocator.CodeSKUNotFound) {
		t.Errorf("no such SKU: %v", err)
	}
}

func failed[V any](_ V, err error) error { return err }

func TestStockChanges(t *testing.T) {
	c := newFakeCluster(t, 8)
	r := c.router(t)
	ctx := t.Context()
	put(t, r, "a", 10)
	for i, replayed := range []bool{false, true} {
		if got, err := r.Restock(ctx, "a", "k", &api.RestockRequest{Quantity: 5, Reference: "delivery"}); err != nil || got.Replayed != replayed {
			t.Errorf("restock %d: %+v (%v)", i, got, err)
		}
		if got, err := r.Adjust(ctx, "a", "k", &api.AdjustRequest{Delta: -3, Reason: "broken"}); err != nil || got.Replayed != replayed {
			t.Errorf("adjust %d: %+v (%v)", i, got, err)
		}
	}
	if s, err := r.Stock(ctx, "a", true); err != nil || s.OnHand() != 12 {
		t.Errorf("%d on hand (%v), want 12", s.OnHand(), err)
	}
	if _, err := r.Adjust(ctx, "a", "", &api.AdjustRequest{Delta: -100, Reason: "all gone"}); !refusedWith(err, allocator.CodeBelowReserved) {
		t.Errorf("below what is there: %v", err)
	}
	if _, err := r.Adjust(ctx, "a", "", &api.AdjustRequest{Reason: "nothing"}); !errors.As(err, new(*Invalid)) {
		t.Errorf("by nothing: %v", err)
	}
	if _, err := r.Restock(ctx, "b", "k", &api.RestockRequest{Quantity: 1}); !refusedWith(err, allocator.CodeSKUNotFound) {
		t.Errorf("no such SKU: %v", err)
	}
}

// TestViewsOverAllShards distributes a SKU and compares the views.
func TestViewsOverAllShards(t *testing.T) {
	c := newFakeCluster(t, 8)
	r := c.router(t)
	ctx := t.Context()
	put(t, r, "a", 100)
	for i := range 30 {
		id := reserve(t, r, one("a", 1, fmt.Sprint("key-", i))).Reservation.ID
		if i%3 == 0 {
			if _, err := r.Confirm(ctx, id); err != nil {
				t.Fatal(err)
			}
		}
	}
	stock, err := r.Stock(ctx, "a", false)
	v := stock.SKU()
	if err != nil || v.OnHand != 100 || v.Reserved != 20 || v.Committed != 10 || v.Available+v.InTransit != 70 || len(v.Buckets) < 2 {
		t.Fatalf("view: %+v (%v)", v, err)
	}
	var available, reserved int64
	for _, b := range v.Buckets {
		available += b.Available
		reserved += b.Reserved
	}
	if available != v.Available || reserved != 20 {
		t.Errorf("the buckets have %d available and %d reserved", available, reserved)
	}
	for _, strong := range []bool{true, false} {
		a, err := r.Availability(ctx, "a", strong)
		if err != nil || a.Available != v.Available || a.SoldOut || a.SKU != "a" || a.AsOf == 0 {
			t.Errorf("availability (strong: %v): %+v (%v)", strong, a, err)
		}
	}
	if audit := stock.Audit(); !audit.Balanced || len(audit.Problems) != 0 || len(audit.Shards) != 8 {
		t.Errorf("audit: %+v", audit)
	}
}

func TestAuditFindsWhatDoesNotAddUp(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	put(t, r, "a", 10)
	c.Bend = func(b *allocator.BucketReport) {
		if b.Anchor {
			b.Available++ // a unit too many
		}
	}
	stock, err := r.Stock(t.Context(), "a", true)
	if audit := stock.Audit(); err != nil || audit.Balanced || len(audit.Problems) == 0 {
		t.Errorf("got %+v (%v)", audit, err)
	}
}

func TestSoldOutAndUnknown(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	put(t, r, "a", 3)
	reserve(t, r, one("a", 3, "k"))
	for _, strong := range []bool{true, false} {
		if a, err := r.Availability(t.Context(), "a", strong); err != nil || a.Available != 0 || !a.SoldOut {
			t.Errorf("strong %v: %+v (%v)", strong, a, err)
		}
		if _, err := r.Availability(t.Context(), "nothing", strong); !refusedWith(err, allocator.CodeSKUNotFound) {
			t.Errorf("strong %v, no such SKU: %v", strong, err)
		}
		if _, err := r.Stock(t.Context(), "nothing", strong); !refusedWith(err, allocator.CodeSKUNotFound) {
			t.Errorf("strong %v, stock of no such SKU: %v", strong, err)
		}
	}
}

// TestCutsThatDoNotFitAreTakenAgain returns inconsistent reports for a while:
// the view must wait until they fit together.
func TestCutsThatDoNotFitAreTakenAgain(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 2)
		r := c.router(t)
		put(t, r, "a", 10)
		unfit := 6
		c.Bend = func(b *allocator.BucketReport) {
			if b.Shard == 0 && unfit > 0 {
				unfit--
				b.Flows = append(b.Flows, allocator.Flow{Peer: 1, Received: 5}) // more than shard 1 ever sent
			}
		}
		if s, err := r.Stock(t.Context(), "a", true); err != nil || s.OnHand() != 10 || unfit != 0 {
			t.Errorf("got %+v (%v), %d bent reports left", s, err, unfit)
		}
		unfit = 1 << 30
		_, err := r.Stock(t.Context(), "a", true)
		var u *Unavailable
		if !errors.As(err, &u) || u.Shard != allocator.Anchor("a", 2) || u.Reason != shardrpc.ReasonDeadline {
			t.Errorf("never fitting: %v", err)
		}
	})
}

func TestReadsNameTheShardThatIsMissing(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 3)
		r := c.router(t)
		put(t, r, "a", 10)
		c.SetDown("n2", true) // leads shard 1
		began := time.Now()
		for name, read := range map[string]func(context.Context) error{
			"stock":        func(ctx context.Context) error { return failed(r.Stock(ctx, "a", true)) },
			"strong":       func(ctx context.Context) error { return failed(r.Availability(ctx, "a", true)) },
			"availability": func(ctx context.Context) error { return failed(r.Availability(ctx, "a", false)) },
			"list":         func(ctx context.Context) error { _, _, err := r.SKUs(ctx, Selection{}, "", 10); return err },
			"reservation": func(ctx context.Context) error {
				return failed(r.Reservation(ctx, r.IDs().Format(allocator.ReservationID{Shard: 1, Seq: 1})))
			},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			err := read(ctx)
			cancel()
			var u *Unavailable
			if !errors.As(err, &u) || u.Shard != 1 || u.Since.IsZero() || u.Since.Before(began) {
				t.Errorf("%s: %+v", name, err)
			}
		}
		<-time.After(5 * time.Second) // the last read of the availability ends
	})
}

// TestAvailableOfAList reads the availability of a whole page: it includes all
// shards, and names one that can't be asked.
func TestAvailableOfAList(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 3)
		r := c.router(t)
		skus, want := []allocator.SKU{"gone"}, map[allocator.SKU]int64{}
		for i := range shardrpc.MaxLook + 10 {
			sku := fmt.Sprintf("s-%03d", i)
			put(t, r, sku, int64(i))
			skus, want[allocator.SKU(sku)] = append(skus, allocator.SKU(sku)), int64(i)
		}
		reserve(t, r, one("s-007", 5, "k")) // may move its units to another shard
		want["s-007"] = 2
		got, err := r.AvailableOf(t.Context(), skus)
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("got %v (%v), want %v", got, err, want)
		}
		if n := r.inFlight.Load(); n != 0 {
			t.Errorf("%d requests are still under way", n)
		}
		c.SetDown("n2", true) // leads shard 1
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		var u *Unavailable
		if _, err := r.AvailableOf(ctx, skus); !errors.As(err, &u) || u.Shard != 1 {
			t.Errorf("a shard is down: %v", err)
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
		put(t, r, sku, int64(i))
	}
	put(t, r, "other", 1)
	slices.Sort(want)
	for _, limit := range []int{1, 7, 299, 300, 301, shardrpc.MaxSKUsPerRequest} {
		var got []string
		pages := 0
		for cursor := ""; ; pages++ {
			page, next, err := r.SKUs(t.Context(), Selection{Prefix: "s-"}, cursor, limit)
			if err != nil {
				t.Fatal(err)
			}
			if len(page) > limit || next != "" && len(page) < limit {
				t.Fatalf("limit %d: a page of %d", limit, len(page))
			}
			for _, s := range page {
				got = append(got, string(s.SKU))
			}
			if cursor = next; cursor == "" {
				break
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("limit %d: %d SKUs on %d pages, not the %d in order", limit, len(got), pages, len(want))
		}
	}
}

func TestBadCursors(t *testing.T) {
	r := newFakeCluster(t, 2).router(t)
	for _, cursor := range []string{"?", "MmE"} { // the latter is "2a", of another version
		if _, _, err := r.SKUs(t.Context(), Selection{}, cursor, 1); !errors.As(err, new(*Invalid)) {
			t.Errorf("%s: %v", cursor, err)
		}
	}
}

// TestDeleteAfterTheSale: a SKU can be deleted when its sale is over, also if a shard has had nothing to do since.
func TestDeleteAfterTheSale(t *testing.T) {
	const ends = 10_000
	b := allocator.BucketReport{Known: true, Anchor: true, Stamp: ends - 5000, Policy: allocator.Policy{SaleEnds: ends}}
	for at, want := range map[int64]bool{ends - 1: false, ends: true} {
		s := Stock{Gathered: shardrpc.Gathered{Cut: allocator.Cut{b}}, Anchor: &b, AsOf: time.UnixMilli(at)}
		if err := s.deletable(); (err == nil) != want {
			t.Errorf("at %d: %v", at, err)
		}
	}
}
