package router

import (
	"errors"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/shard/levels"
)

// TestEdgeRefusesWithoutAShard: a request without key and buyer for more than
// all shards have is refused without asking one. All others are left to the
// shard.
func TestEdgeRefusesWithoutAShard(t *testing.T) {
	c := newFakeCluster(t, 4)
	levels := newFakeLevels(c)
	r := c.router(t, levels.use)
	put(t, r, "a", 3)
	put(t, r, "b", 100)
	levels.Want("a")
	levels.Want("b")
	many := cart("", api.Line{SKU: "b", Quantity: 1}, api.Line{SKU: "a", Quantity: 2}, api.Line{SKU: "a", Quantity: 2})
	patient := one("a", 4, "")
	patient.WaitMS = 1
	for name, row := range map[string]struct {
		req  api.ReserveBatchItem
		edge bool
	}{
		"no key, no buyer": {one("a", 4, ""), true},
		"a cart":           {many, true},
		"a key":            {one("a", 4, "k"), false},
		"a buyer":          {by("b", one("a", 4, "")), false},
		"in line":          {patient, false},
	} {
		before, refused := c.Commands(), metricValue(r.metrics.edge)
		_, err := r.Reserve(t.Context(), row.req)
		var refusal *Refusal
		if !errors.As(err, &refusal) || refusal.Code != allocator.CodeInsufficientStock || refusal.SKU != "a" || refusal.Requested != 4 || refusal.Available != 3 {
			t.Errorf("%s: %v", name, err)
		}
		if asked := c.Commands() > before; asked == row.edge {
			t.Errorf("%s: a shard was asked: %v", name, asked)
		}
		if edge := metricValue(r.metrics.edge) > refused; edge != row.edge {
			t.Errorf("%s: counted as refused at the edge: %v", name, edge)
		}
	}
	before := c.Commands()
	out, _ := r.ReserveBatch(t.Context(), []api.ReserveBatchItem{one("a", 4, ""), one("a", 1, "")})
	if !refusedWith(out[0].Err, allocator.CodeInsufficientStock) || out[1].Err != nil || c.Commands() != before+1 {
		t.Errorf("a batch: %v, %v; %d commands", out[0].Err, out[1].Err, c.Commands()-before)
	}
}

// TestEdgeLeavesOtherRefusalsToTheShard: lack of stock is the last reason in the
// order of precedence. If an earlier one may apply, the shard decides.
func TestEdgeLeavesOtherRefusalsToTheShard(t *testing.T) {
	c := newFakeCluster(t, 4)
	levels := newFakeLevels(c)
	r := c.router(t, levels.use, func(r *Router) { r.now = func() time.Time { return time.UnixMilli(int64(c.Now)) } })
	for sku, change := range map[string]func(*api.PatchSKURequest){
		"limited": func(p *api.PatchSKURequest) { p.MaxPerReservation = 2 },
		"later":   func(p *api.PatchSKURequest) { p.SaleStartsAt = api.Time(c.Now) + 1000 },
		"over":    func(p *api.PatchSKURequest) { p.SaleEndsAt = api.Time(c.Now) - 1000 },
		"short":   func(p *api.PatchSKURequest) { p.MaxTTLSeconds = 60 },
		"paused":  func(*api.PatchSKURequest) {},
	} {
		put(t, r, sku, 0, change)
		levels.Want(allocator.SKU(sku))
	}
	if _, err := r.SetPaused(t.Context(), "paused", true); err != nil {
		t.Fatal(err)
	}
	for sku, want := range map[string]allocator.Code{
		"limited": allocator.CodeQuantityLimitExceeded, "later": allocator.CodeSaleNotOpen, "over": allocator.CodeSaleNotOpen,
		"short": allocator.CodeTTLLimitExceeded, "paused": allocator.CodeSKUPaused,
	} {
		req := one(sku, 3, "")
		req.TTLSeconds = 120
		if _, err := r.Reserve(t.Context(), req); !refusedWith(err, want) {
			t.Errorf("%s: %v, want %v", sku, err, want)
		}
	}
	if got := metricValue(r.metrics.edge); got != 0 {
		t.Errorf("%v were refused at the edge", got)
	}
	// A cart is left to the shard if the levels of one of its SKUs are not
	// fresh.
	put(t, r, "empty", 0)
	levels.Want("empty")
	if _, err := r.Reserve(t.Context(), cart("", api.Line{SKU: "empty", Quantity: 1}, api.Line{SKU: "nowhere", Quantity: 1})); !refusedWith(err, allocator.CodeSKUNotFound) {
		t.Errorf("a cart with a SKU that does not exist: %v", err)
	}
}

// TestLevelsAreWantedForWhatIsSold: for requests that can use them, and not for
// SKUs that don't exist.
func TestLevelsAreWantedForWhatIsSold(t *testing.T) {
	c := newFakeCluster(t, 4)
	levels := newFakeLevels(c)
	r := c.router(t, levels.use)
	put(t, r, "a", 1)
	put(t, r, "b", 1)
	_, _ = r.Reserve(t.Context(), one("nowhere", 1, ""))
	_, _ = r.Reserve(t.Context(), one("b", 1, "key"))
	_, _ = r.Availability(t.Context(), "b", false)
	if levels.wants("nowhere") != 0 || levels.wants("b") != 0 {
		t.Errorf("wanted for nothing: %v", levels.wanted)
	}
	reserve(t, r, one("a", 1, ""))
	if levels.wants("a") != 1 {
		t.Error("not wanted after a sale without a key")
	}
	_, _ = r.Reserve(t.Context(), one("a", 1, "")) // refused at the edge
	if levels.wants("a") != 2 {
		t.Error("not wanted any more, and refused at the edge")
	}
	_, _ = r.ReserveBatch(t.Context(), []api.ReserveBatchItem{one("b", 2, "")})
	if levels.wants("b") != 1 {
		t.Error("not wanted after a refusal by a shard")
	}
}

// TestOneShardNeedsNoLevels: they could only refuse, once there is too little.
func TestOneShardNeedsNoLevels(t *testing.T) {
	c := newFakeCluster(t, 1)
	levels := newFakeLevels(c)
	r := c.router(t, levels.use)
	put(t, r, "a", 1)
	reserve(t, r, one("a", 1, ""))
	if levels.wants("a") != 0 {
		t.Error("wanted while there is enough")
	}
	if _, err := r.Reserve(t.Context(), one("a", 1, "")); !refusedWith(err, allocator.CodeInsufficientStock) || levels.wants("a") != 1 {
		t.Errorf("%v, and wanted %d times", err, levels.wants("a"))
	}
}

// TestRichHome: a request that any shard may decide goes to one with enough
// units if there is one, with equal probability for each unit.
func TestRichHome(t *testing.T) {
	c := newFakeCluster(t, 4)
	stock := map[allocator.SKU][]levels.ShardStock{
		"even":   {{Shard: 2, Available: 300}, {Shard: 0, Available: 100}},
		"ample":  {{Shard: 1, Available: ample}},
		"scarce": {{Shard: 3, Available: 2}, {Shard: 1, Available: 1}},
	}
	r := c.router(t, func(r *Router) { r.levels = tableLevels{newFakeLevels(c), stock} })
	count := func(lines ...allocator.Line) map[allocator.ShardID]int {
		homes := make(map[allocator.ShardID]int)
		for range 4000 {
			if shard, ok := r.richHome(lines); ok {
				homes[shard]++
			}
		}
		return homes
	}
	line := func(sku allocator.SKU, q allocator.Quantity) allocator.Line {
		return allocator.Line{SKU: sku, Quantity: q}
	}
	if got := count(line("even", 1)); got[2] < 2800 || got[2] > 3200 || got[0]+got[2] != 4000 {
		t.Errorf("300 to 100: %v", got)
	}
	if got := count(line("even", 101)); got[2] != 4000 {
		t.Errorf("only shard 2 has enough: %v", got)
	}
	if got := count(line("even", 1000)); got[0] == 0 || got[0]+got[2] != 4000 {
		t.Errorf("none has enough: %v", got)
	}
	if got := count(line("even", 1), line("scarce", 2)); got[3] != 4000 {
		t.Errorf("the scarcest of a cart decides: %v", got)
	}
	if got := count(line("unknown", 1), line("ample", 1)); len(got) != 0 {
		t.Errorf("nothing is known, or all shards shall sell: %v", got)
	}
}

// tableLevels are levels with a fixed stock per shard.
type tableLevels struct {
	*fakeLevels
	stock map[allocator.SKU][]levels.ShardStock
}

func (l tableLevels) Stocked(sku allocator.SKU) []levels.ShardStock { return l.stock[sku] }

// TestKeyedHomesStayWhereTheyAre: a key or a buyer decides, whatever the levels.
func TestKeyedHomesStayWhereTheyAre(t *testing.T) {
	c := newFakeCluster(t, 8)
	levels := newFakeLevels(c)
	r := c.router(t, levels.use)
	put(t, r, "a", 100)
	levels.Want("a")
	plain := c.router(t)
	for _, req := range []api.ReserveBatchItem{one("a", 1, "k1"), one("a", 1, "k2"), by("b", one("a", 1, ""))} {
		with, err := r.reserve(&req)
		without, _ := plain.reserve(&req)
		if err != nil || with.Shard != without.Shard || with.want != nil {
			t.Errorf("%+v: shard %d with levels, %d without (%v)", req, with.Shard, without.Shard, err)
		}
	}
	anchor := allocator.Anchor("a", 8) // where all units are
	req := one("a", 1, "")
	if got, err := r.reserve(&req); err != nil || got.Shard != anchor {
		t.Errorf("without key: shard %d (%v), the units are on %d", got.Shard, err, anchor)
	}
}
