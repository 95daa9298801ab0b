package router

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// viewTest is a router whose batched reads are counted, and whose responses take a round trip to arrive.
type viewTest struct {
	*Router
	t     *testing.T
	reads atomic.Int64
}

func newViewTest(t *testing.T, roundTrip time.Duration) *viewTest {
	v := &viewTest{Router: newFakeCluster(t, 3).router(t), t: t}
	v.cutReads.fetch = func(ctx context.Context, skus []allocator.SKU) []shardrpc.SKUReadResult {
		v.reads.Add(1)
		defer time.Sleep(roundTrip)
		return v.readCuts(ctx, skus)
	}
	mustCreateSKU(t, v.Router, "a", 1000)
	return v
}

// crowd views a SKU from several clients at once, and waits for the responses.
func (v *viewTest) crowd(sku string, clients int) {
	var views sync.WaitGroup
	for range clients {
		views.Go(func() { _, _ = v.Availability(v.t.Context(), sku, false) })
	}
	views.Wait()
}

func (v *viewTest) checkAvailable(when string, strong bool, want int64) {
	v.t.Helper()
	if a, err := v.Availability(v.t.Context(), "a", strong); err != nil || a.Available != want {
		v.t.Errorf("%s: Availability returned %d units, %v, want %d", when, a.Available, err, want)
	}
}

// TestReadsOfAHotSKUDoNotGrowWithViews sends 10,000 views in one second, in each form that a product page can use.
func TestReadsOfAHotSKUDoNotGrowWithViews(t *testing.T) {
	single := func(sku string) func(*viewTest) error {
		return func(v *viewTest) error {
			_, err := v.Availability(v.t.Context(), sku, false)
			return err
		}
	}
	list := func(v *viewTest) error {
		_, _, err := v.Availabilities(v.t.Context(), []allocator.SKU{"a", "set"}, "")
		return err
	}
	for name, view := range map[string]func(*viewTest) error{"SKU": single("a"), "bundle": single("set"), "list": list} {
		simtime.Test(t, func(t *testing.T) {
			v := newViewTest(t, time.Millisecond)
			putBundle(t, v.Router, "set", api.Component{SKU: "a", Quantity: 2})
			var views sync.WaitGroup
			for range 10_000 {
				views.Go(func() {
					if err := view(v); err != nil {
						t.Errorf("%s: the view failed: %v", name, err)
					}
				})
				time.Sleep(100 * time.Microsecond)
			}
			views.Wait()
			if got := v.reads.Load(); got > 200 { // Batching alone would need 2,000.
				t.Errorf("%s: the shards were read %d times, want at most 200", name, got)
			}
		})
	}
}

// TestBuyersShareTheReadOfAHotSKU checks that a reused level gives each buyer the turn that the shards enforce.
func TestBuyersShareTheReadOfAHotSKU(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		v := newViewTest(t, time.Millisecond)
		mustCreateSKU(t, v.Router, "shoe", 5, func(p *api.PatchSKURequest) {
			p.SaleStartsAt = api.TimeOf(v.logTime()) + 1
			p.DrawSeconds = 60
		})
		v.crowd("shoe", 4*minOverlappingViews)
		readsBefore := v.reads.Load()
		turns := make(map[string]api.Time)
		for _, buyer := range []string{"ann", "bob", "cat"} {
			a, _ := await(func(done func(api.Availability, error)) {
				v.AvailabilityAsync(t.Context(), AvailabilityQuery{SKU: "shoe", BuyerID: buyer}, done)
			})
			turns[buyer] = a.OpensAt
		}
		if got := v.reads.Load() - readsBefore; got != 0 {
			t.Errorf("the views of three buyers needed %d reads, want none", got)
		}
		for buyer, turn := range turns {
			res, _ := v.Reserve(t.Context(), withBuyer(buyer, singleRequest("shoe", 1, "k")))
			if turn == 0 || api.Time(res.Turn()) != turn {
				t.Errorf("%s saw the turn %d, but the shard enforces %d", buyer, turn, res.Turn())
			}
		}
	})
}

func TestAgeOfAReusedLevelCountsFromBeforeItsRead(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		v := newViewTest(t, 10*time.Millisecond)
		sentAt := time.Now()
		v.crowd("a", 1+minOverlappingViews)
		mustReserve(t, v.Router, singleRequest("a", 1, "k"))
		v.checkAvailable("with a strong read", true, 999)
		if units, err := v.AvailableUnits(t.Context(), []allocator.SKU{"a"}); err != nil || units["a"] != 999 {
			t.Errorf("AvailableUnits returned %v, %v, want 999 units", units, err)
		}
		time.Sleep(time.Until(sentAt.Add(maxReusedLevelAge - 1)))
		v.checkAvailable("just within the limit", false, 1000)
		time.Sleep(1)
		v.checkAvailable("at the limit", false, 999)
		mustReserve(t, v.Router, singleRequest("a", 1, "l"))
		v.checkAvailable("after the crowd has left", false, 998)
	})
}

func TestLoneClientSeesItsWrites(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		v := newViewTest(t, time.Microsecond)
		v.crowd("a", minOverlappingViews) // A page can send a few requests at once.
		sameSKU := []allocator.SKU{"a", "a", "a", "a", "a", "a"}
		for i := range int64(100) {
			mustReserve(t, v.Router, singleRequest("a", 1, fmt.Sprint(i)))
			v.checkAvailable("after a reservation", false, 999-i)
			if known, _, err := v.Availabilities(t.Context(), sameSKU, ""); err != nil || known[5].Available != 999-i {
				t.Fatalf("Availabilities returned %+v, %v, want %d units", known, err, 999-i)
			}
		}
	})
}

// TestRestockOutlastsAReusedSellout checks that no purchase token is rejected from a level that is older than an
// acknowledged restock.
func TestRestockOutlastsAReusedSellout(t *testing.T) {
	for _, sku := range []string{"part", "set"} {
		simtime.Test(t, func(t *testing.T) {
			v := newViewTest(t, time.Microsecond)
			mustCreateSKU(t, v.Router, "part", 0)
			putBundle(t, v.Router, "set", api.Component{SKU: "part", Quantity: 2})
			v.crowd(sku, 100)
			reads := v.reads.Load()
			if _, err := v.PurchaseToken(t.Context(), sku, ""); err == nil || v.reads.Load() != reads {
				t.Fatalf("%s: PurchaseToken returned %v after %d reads, want a rejection without a read", sku, err, v.reads.Load()-reads)
			}
			mustRestock(t, v.Router, "part", 2)
			if _, err := v.PurchaseToken(t.Context(), sku, ""); err != nil {
				t.Errorf("%s: PurchaseToken returned %v after the restock, want a token", sku, err)
			}
		})
	}
}

func TestPauseAndResumeOutlastAReusedLevel(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		v := newViewTest(t, time.Microsecond)
		mustCreateSKU(t, v.Router, "hat", 5)
		for _, paused := range []bool{true, false} {
			v.crowd("hat", 100)
			if _, err := v.SetPaused(t.Context(), "hat", paused); err != nil {
				t.Fatal(err)
			}
			if got, err := v.Availability(t.Context(), "hat", false); err != nil || (got.Status == api.SalePaused) != paused {
				t.Errorf("after SetPaused(%v), Availability returned %+v and %v, want the new state", paused, got, err)
			}
		}
	})
}

func TestHotSKUIsFoundOnceCreated(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		v := newViewTest(t, time.Millisecond)
		v.crowd("new", 100)
		mustCreateSKU(t, v.Router, "new", 1)
		if a, err := v.Availability(t.Context(), "new", false); err != nil || a.Available != 1 {
			t.Errorf("Availability returned %+v, %v, want 1 unit", a, err)
		}
	})
}

// TestHotSKUFollowsTheClock checks that a sale opens on time for the views that reuse a level from before.
func TestHotSKUFollowsTheClock(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		v := newViewTest(t, time.Millisecond)
		readAt := v.logTime()
		opensAt := readAt.Add(5 * time.Millisecond)
		mustCreateSKU(t, v.Router, "drop", 1, func(p *api.PatchSKURequest) { p.SaleStartsAt = api.TimeOf(opensAt) })
		v.crowd("drop", 100)
		v.logTime = func() time.Time { return opensAt }
		a, err := v.Availability(t.Context(), "drop", false)
		if err != nil || a.Status != api.SaleOn || a.AsOf != api.TimeOf(readAt) {
			t.Errorf("Availability returned %+v, %v, want the SKU on sale, as of %v", a, err, api.TimeOf(readAt))
		}
	})
}

func TestViewedSKUsAreLimited(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := hotSKUs{viewed: make(map[allocator.SKU]*viewedSKU)}
		for i := range 2 * maxViewedSKUs {
			_, view := h.beginView(allocator.SKU(fmt.Sprint(i)))
			h.endView(view, new(stockLevel))
		}
		if len(h.viewed) != maxViewedSKUs {
			t.Errorf("%d SKUs are watched, want %d", len(h.viewed), maxViewedSKUs)
		}
		time.Sleep(maxReusedLevelAge)
		if h.beginView("next"); len(h.viewed) != 1 {
			t.Errorf("%d SKUs are watched after the others became idle, want 1", len(h.viewed))
		}
	})
}
