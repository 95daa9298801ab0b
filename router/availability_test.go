package router

import (
	"reflect"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/shard/levels"
)

// TestSoldOutIsProven: a strong availability and an audit report "sold out" only
// if no unit is in any bucket or outbox and no request is waiting, and include
// the evidence.
func TestSoldOutIsProven(t *testing.T) {
	const shards = 4
	c := newFakeCluster(t, shards)
	r := c.router(t)
	ctx := t.Context()
	put(t, r, "a", 3)
	anchor := allocator.Anchor("a", shards)
	other := (anchor + 1) % shards
	look := func(what string, available int64, soldOut bool) api.Availability {
		t.Helper()
		a, err := r.Availability(ctx, "a", true)
		if err != nil || a.Available != available || a.SoldOut != soldOut || len(a.Shards) != shards {
			t.Errorf("%s: %+v (%v)", what, a, err)
		}
		stock, err := r.Stock(ctx, "a", true)
		if audit := stock.Audit(); err != nil || audit.SoldOut != soldOut || !audit.Balanced || len(audit.Shards) != shards {
			t.Errorf("%s: audit: %+v (%v)", what, audit, err)
		}
		return a
	}
	a := look("stocked", 3, false)
	for i, s := range a.Shards {
		if s.Shard != i || s.Applied != c.States[i].Bucket("a").Applied || (s.Available == 3) != (s.Shard == int(anchor)) {
			t.Errorf("shard %d: %+v", i, s)
		}
	}
	reserve(t, r, one("a", 2, "k"))
	c.Mu.Lock()
	home := allocator.ShardID(0)
	for i, s := range c.States {
		if s.Bucket("a").Available > 0 {
			home = allocator.ShardID(i)
		}
	}
	to := (home + 1) % shards
	out := allocator.TransferOut{SKU: "a", To: to, Quantity: 1}
	c.Must(home, out.AppendTo(nil))
	c.Mu.Unlock()
	if a = look("on its way", 0, false); a.Shards[home].InTransit != 1 || a.Shards[to].InTransit != 0 {
		t.Errorf("on its way: %+v", a.Shards)
	}
	c.Mu.Lock()
	c.Deliver()
	c.Mu.Unlock()
	reserve(t, r, one("a", 1, "l"))
	c.Waiting = map[allocator.ShardID]int{other: 2}
	if a = look("somebody waits", 0, false); a.Shards[other].Waiting != 2 || a.Shards[anchor].Waiting != 0 {
		t.Errorf("somebody waits: %+v", a.Shards)
	}
	c.Waiting = nil
	look("sold out", 0, true)
	if a, err := r.Availability(ctx, "a", false); err != nil || !a.SoldOut || a.Shards != nil {
		t.Errorf("weak: %+v (%v)", a, err)
	}
}

// TestAvailabilityFromLevels: with fresh levels no shard is asked, and the
// answer has their age.
func TestAvailabilityFromLevels(t *testing.T) {
	c := newFakeCluster(t, 4)
	known := newFakeLevels(c)
	r := c.router(t, known.use)
	put(t, r, "a", 3)
	ask := func(age time.Duration, asked bool) {
		t.Helper()
		known.age = age
		before := c.Reads
		r := c.router(t, known.use) // a router reuses a read for a while
		a, err := r.Availability(t.Context(), "a", false)
		if err != nil || a.SKU != "a" || a.Available != 3 || a.SoldOut {
			t.Errorf("%+v (%v)", a, err)
		}
		if (c.Reads > before) != asked {
			t.Errorf("levels of %v: asked %v", age, c.Reads > before)
		}
		if old := r.now().Sub(a.AsOf.Time()); !asked && (old < age || old > age+10*time.Second) {
			t.Errorf("as of %v ago, by levels of %v", old, age)
		}
	}
	ask(0, true) // nobody has wanted them
	known.Want("a")
	known.Want("nowhere")
	ask(20*time.Millisecond, false)
	ask(levels.MaxAge+time.Second, true)
	if _, err := r.Availability(t.Context(), "nowhere", false); !refusedWith(err, allocator.CodeSKUNotFound) {
		t.Errorf("no such SKU: %v", err)
	}
}

// TestSalesOpenByLogTime: a sale is open when its shards say so, whatever the clock of this machine shows, here 27 years less.
func TestSalesOpenByLogTime(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 4)
		r := c.router(t)
		put(t, r, "a", 3, func(p *api.PatchSKURequest) {
			p.SaleStartsAt, p.SaleEndsAt = api.Time(c.Now)-60_000, api.Time(c.Now)+60_000
		})
		if a, err := r.Availability(t.Context(), "a", false); err != nil || a.Status != api.SaleOn {
			t.Errorf("got %+v (%v)", a, err)
		}
	})
}

// TestSaleStatus: whichever way the availability is read, a SKU that can't be
// bought must not seem available, and "sold" must differ from "held".
func TestSaleStatus(t *testing.T) {
	c := newFakeCluster(t, 4)
	known := newFakeLevels(c)
	now := api.Time(c.Now)
	clock := func(r *Router) { r.now = func() time.Time { return time.UnixMilli(int64(now)) } }
	r := c.router(t, clock)
	put(t, r, "open", 3, func(p *api.PatchSKURequest) { p.SaleStartsAt, p.SaleEndsAt = now, now+1 })
	put(t, r, "later", 3, func(p *api.PatchSKURequest) { p.SaleStartsAt, p.SaleEndsAt = now+1, now+2 })
	put(t, r, "over", 3, func(p *api.PatchSKURequest) { p.SaleEndsAt = now })
	put(t, r, "paused", 3, func(p *api.PatchSKURequest) { p.SaleStartsAt = now + 1 })
	put(t, r, "held", 3)
	put(t, r, "sold", 3)
	put(t, r, "none", 0)
	put(t, r, "halted", 0)
	reserve(t, r, one("held", 3, "h"))
	if _, err := r.Confirm(t.Context(), reserve(t, r, one("sold", 3, "s")).Reservation.ID); err != nil {
		t.Fatal(err)
	}
	for _, sku := range []string{"paused", "halted"} {
		if _, err := r.SetPaused(t.Context(), sku, true); err != nil {
			t.Fatal(err)
		}
	}
	c.Waiting = map[allocator.ShardID]int{1: 1} // only a strong answer depends on it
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
		known.Want(allocator.SKU(sku))
		for name, r := range map[string]*Router{"asked": c.router(t, clock), "by levels": c.router(t, clock, known.use)} {
			got, err := r.Availability(t.Context(), sku, false)
			if got.AsOf = 0; err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s, %s: %+v (%v), want %+v", sku, name, got, err, want)
			}
		}
	}
}
