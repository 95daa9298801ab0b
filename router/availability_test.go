package router

import (
	"reflect"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
)

// TestSoldOutIsProven checks that a strong availability read and a stock reconciliation report a SKU as sold out
// only if no unit is in any bucket or outbox and no request is waiting. Both must include the shards' figures.
func TestSoldOutIsProven(t *testing.T) {
	const shards = 4
	c := newFakeCluster(t, shards)
	r := c.router(t)
	ctx := t.Context()
	mustCreateSKU(t, r, "a", 3)
	anchor := allocator.AnchorShard("a", shards)
	other := (anchor + 1) % shards
	check := func(what string, available int64, soldOut bool) api.Availability {
		t.Helper()
		a, err := r.Availability(ctx, "a", true)
		if err != nil || a.Available != available || a.SoldOut != soldOut || len(a.Shards) != shards {
			t.Errorf("%s: Availability returned %+v, %v, want %d units, SoldOut = %v and all shards", what, a, err, available, soldOut)
		}
		stock, err := r.Stock(ctx, "a", true)
		if audit := stock.Reconciliation(); err != nil || audit.SoldOut != soldOut || !audit.Balanced || len(audit.Shards) != shards {
			t.Errorf("%s: Audit returned %+v, %v, want it balanced, with SoldOut = %v and all shards", what, audit, err, soldOut)
		}
		return a
	}
	a := check("stocked", 3, false)
	for i, s := range a.Shards {
		if s.Shard != i || s.Applied != c.Ledgers[i].FullBucketReport("a").AppliedCommands || (s.Available == 3) != (s.Shard == int(anchor)) {
			t.Errorf("shard %d reports %+v, want its applied count, and 3 units only on the anchor shard", i, s)
		}
	}
	mustReserve(t, r, singleRequest("a", 2, "k"))
	c.Mu.Lock()
	home := allocator.ShardID(0)
	for i, s := range c.Ledgers {
		if s.FullBucketReport("a").Available > 0 {
			home = allocator.ShardID(i)
		}
	}
	to := (home + 1) % shards
	out := allocator.TransferOut{SKU: "a", To: to, Quantity: 1}
	c.MustApply(home, out.AppendTo(nil))
	c.Mu.Unlock()
	if a = check("in transit", 0, false); a.Shards[home].InTransit != 1 || a.Shards[to].InTransit != 0 {
		t.Errorf("the shards report %+v, want 1 unit in transit from shard %d", a.Shards, home)
	}
	c.Mu.Lock()
	c.DeliverAll()
	c.Mu.Unlock()
	mustReserve(t, r, singleRequest("a", 1, "l"))
	c.WaitingRequestsByShard = map[allocator.ShardID]int{other: 2}
	if a = check("requests are waiting", 0, false); a.Shards[other].Waiting != 2 || a.Shards[anchor].Waiting != 0 {
		t.Errorf("the shards report %+v, want 2 waiting requests on shard %d", a.Shards, other)
	}
	c.WaitingRequestsByShard = nil
	check("sold out", 0, true)
	if a, err := r.Availability(ctx, "a", false); err != nil || !a.SoldOut || a.Shards != nil {
		t.Errorf("a stale read returned %+v, %v, want sold out without the shards' figures", a, err)
	}
}

// TestSaleWindowUsesLogTime checks that the sale window is compared with log time. The local clock is 27 years
// behind in this test.
func TestSaleWindowUsesLogTime(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 4)
		r := c.router(t)
		mustCreateSKU(t, r, "a", 3, func(p *api.PatchSKURequest) {
			p.SaleStartsAt, p.SaleEndsAt = api.Time(c.LogTime)-60_000, api.Time(c.LogTime)+60_000
		})
		if a, err := r.Availability(t.Context(), "a", false); err != nil || a.Status != api.SaleOn {
			t.Errorf("Availability returned %+v, %v, want the status on sale", a, err)
		}
	})
}

// TestSaleStatus checks the status of a sale. A SKU that cannot be bought must not appear
// available, and sold units must be distinguished from reserved ones.
func TestSaleStatus(t *testing.T) {
	c := newFakeCluster(t, 4)
	now := api.Time(c.LogTime)
	clock := func(r *Router) { r.logTime = func() time.Time { return time.UnixMilli(int64(now)) } }
	r := c.router(t, clock)
	mustCreateSKU(t, r, "open", 3, func(p *api.PatchSKURequest) { p.SaleStartsAt, p.SaleEndsAt = now, now+1 })
	mustCreateSKU(t, r, "later", 3, func(p *api.PatchSKURequest) { p.SaleStartsAt, p.SaleEndsAt = now+1, now+2 })
	mustCreateSKU(t, r, "over", 3, func(p *api.PatchSKURequest) { p.SaleEndsAt = now })
	mustCreateSKU(t, r, "paused", 3, func(p *api.PatchSKURequest) { p.SaleStartsAt = now + 1 })
	mustCreateSKU(t, r, "held", 3)
	mustCreateSKU(t, r, "sold", 3)
	mustCreateSKU(t, r, "none", 0)
	mustCreateSKU(t, r, "halted", 0)
	mustReserve(t, r, singleRequest("held", 3, "h"))
	if _, err := r.Confirm(t.Context(), mustReserve(t, r, singleRequest("sold", 3, "s")).Reservation.ID); err != nil {
		t.Fatal(err)
	}
	for _, sku := range []string{"paused", "halted"} {
		if _, err := r.SetPaused(t.Context(), sku, true); err != nil {
			t.Fatal(err)
		}
	}
	c.WaitingRequestsByShard = map[allocator.ShardID]int{1: 1} // Only a strong read depends on waiting requests.
	for sku, want := range map[string]api.Availability{
		"open":   {Status: api.SaleOn, Available: 3, InStock: 3, EndsAt: now + 1},
		"later":  {Status: api.SaleNotOpen, OpensAt: now + 1, EndsAt: now + 2},
		"over":   {Status: api.SaleEnded, EndsAt: now},
		"paused": {Status: api.SalePaused, OpensAt: now + 1},
		"held":   {Status: api.SaleSoldOut, SoldOut: true, MayReturn: true},
		"sold":   {Status: api.SaleSoldOut, SoldOut: true},
		"none":   {Status: api.SaleSoldOut, SoldOut: true},
		"halted": {Status: api.SalePaused, SoldOut: true},
	} {
		want.SKU = sku
		got, err := r.Availability(t.Context(), sku, false)
		got.AsOf = 0
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: Availability returned %+v, %v, want %+v", sku, got, err, want)
		}
	}
}
