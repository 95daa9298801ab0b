package router

import (
	"errors"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/shard/levels"
)

// TestRejectFromLevels checks that the router itself rejects a request without a key or buyer if all shards
// together have too few units. It must leave all other requests to the shard.
func TestRejectFromLevels(t *testing.T) {
	c := newFakeCluster(t, 4)
	levels := newFakeLevels(c)
	r := c.router(t, levels.install)
	mustCreateSKU(t, r, "a", 3)
	mustCreateSKU(t, r, "b", 100)
	levels.RecordUse("a")
	levels.RecordUse("b")
	many := cartRequest("", api.Line{SKU: "b", Quantity: 1}, api.Line{SKU: "a", Quantity: 2}, api.Line{SKU: "a", Quantity: 2})
	waiting := singleRequest("a", 4, "")
	waiting.WaitMS = 1
	for name, row := range map[string]struct {
		req        api.ReserveBatchItem
		fromLevels bool
	}{
		"no key, no buyer": {singleRequest("a", 4, ""), true},
		"a cart":           {many, true},
		"a key":            {singleRequest("a", 4, "k"), false},
		"a buyer":          {withBuyer("b", singleRequest("a", 4, "")), false},
		"may wait":         {waiting, false},
	} {
		before, rejected := c.AppliedCommandCount(), metricValue(r.metrics.rejectionsFromCachedLevels)
		_, err := r.Reserve(t.Context(), row.req)
		var rejection *Rejection
		if !errors.As(err, &rejection) || rejection.Code != allocator.CodeInsufficientStock || rejection.SKU != "a" || rejection.Requested != 4 || rejection.Available != 3 {
			t.Errorf("%s: got %v, want CodeInsufficientStock with 4 units of a requested and 3 available", name, err)
		}
		if asked := c.AppliedCommandCount() > before; asked == row.fromLevels {
			t.Errorf("%s: a shard got a command: %v, want %v", name, asked, !row.fromLevels)
		}
		if fromLevels := metricValue(r.metrics.rejectionsFromCachedLevels) > rejected; fromLevels != row.fromLevels {
			t.Errorf("%s: the metric counted a rejection from levels: %v, want %v", name, fromLevels, row.fromLevels)
		}
	}
	before := c.AppliedCommandCount()
	out, _ := collectOutcomes(t.Context(), r.ReserveBatchAsync, []api.ReserveBatchItem{singleRequest("a", 4, ""), singleRequest("a", 1, "")})
	if !isRejectedWith(out[0].Err, allocator.CodeInsufficientStock) || out[1].Err != nil || c.AppliedCommandCount() != before+1 {
		t.Errorf("the batch returned %v and %v with %d commands, want CodeInsufficientStock and success with 1 command", out[0].Err, out[1].Err, c.AppliedCommandCount()-before)
	}
}

// TestLevelsLeaveOtherRejectionsToShard checks that the shard decides whenever another rejection may apply, because
// insufficient stock has the lowest precedence.
func TestLevelsLeaveOtherRejectionsToShard(t *testing.T) {
	c := newFakeCluster(t, 4)
	levels := newFakeLevels(c)
	r := c.router(t, levels.install)
	for sku, change := range map[string]func(*api.PatchSKURequest){
		"limited": func(p *api.PatchSKURequest) { p.MaxPerReservation = 2 },
		"later":   func(p *api.PatchSKURequest) { p.SaleStartsAt = api.Time(c.LogTime) + 1000 },
		"over":    func(p *api.PatchSKURequest) { p.SaleEndsAt = api.Time(c.LogTime) - 1000 },
		"short":   func(p *api.PatchSKURequest) { p.MaxTTLSeconds = 60 },
		"paused":  func(*api.PatchSKURequest) {},
	} {
		mustCreateSKU(t, r, sku, 0, change)
		levels.RecordUse(allocator.SKU(sku))
	}
	if _, err := r.SetPaused(t.Context(), "paused", true); err != nil {
		t.Fatal(err)
	}
	for sku, want := range map[string]allocator.Code{
		"limited": allocator.CodeQuantityLimitExceeded, "later": allocator.CodeSaleNotOpen, "over": allocator.CodeSaleNotOpen,
		"short": allocator.CodeTTLLimitExceeded, "paused": allocator.CodeSKUPaused,
	} {
		req := singleRequest(sku, 3, "")
		req.TTLSeconds = 120
		if _, err := r.Reserve(t.Context(), req); !isRejectedWith(err, want) {
			t.Errorf("reserving %s returned %v, want %v", sku, err, want)
		}
	}
	if got := metricValue(r.metrics.rejectionsFromCachedLevels); got != 0 {
		t.Errorf("%v requests were rejected from levels, want 0", got)
	}
	// A cart is left to the shard if one of its SKUs has no fresh levels.
	mustCreateSKU(t, r, "empty", 0)
	levels.RecordUse("empty")
	if _, err := r.Reserve(t.Context(), cartRequest("", api.Line{SKU: "empty", Quantity: 1}, api.Line{SKU: "nowhere", Quantity: 1})); !isRejectedWith(err, allocator.CodeSKUNotFound) {
		t.Errorf("a cart with an unknown SKU returned %v, want CodeSKUNotFound", err)
	}
}

// TestLevelSubscriptions checks that the router subscribes to levels only for requests that can use them, and only
// for SKUs that exist.
func TestLevelSubscriptions(t *testing.T) {
	c := newFakeCluster(t, 4)
	levels := newFakeLevels(c)
	r := c.router(t, levels.install)
	mustCreateSKU(t, r, "a", 1)
	mustCreateSKU(t, r, "b", 1)
	_, _ = r.Reserve(t.Context(), singleRequest("nowhere", 1, ""))
	_, _ = r.Reserve(t.Context(), singleRequest("b", 1, "key"))
	_, _ = r.Availability(t.Context(), "b", false)
	if levels.subscriptionCount("nowhere") != 0 || levels.subscriptionCount("b") != 0 {
		t.Errorf("the subscriptions are %v, want none", levels.subscriptions)
	}
	mustReserve(t, r, singleRequest("a", 1, ""))
	if levels.subscriptionCount("a") != 1 {
		t.Errorf("a reservation without a key led to %d subscriptions, want 1", levels.subscriptionCount("a"))
	}
	_, _ = r.Reserve(t.Context(), singleRequest("a", 1, "")) // The router rejects this from levels.
	if levels.subscriptionCount("a") != 2 {
		t.Errorf("after a rejection from levels, there are %d subscriptions, want 2", levels.subscriptionCount("a"))
	}
	_, _ = collectOutcomes(t.Context(), r.ReserveBatchAsync, []api.ReserveBatchItem{singleRequest("b", 2, "")})
	if levels.subscriptionCount("b") != 1 {
		t.Errorf("a rejection by a shard led to %d subscriptions, want 1", levels.subscriptionCount("b"))
	}
}

// TestOneShardSubscribesOnlyWhenSoldOut checks that a single shard needs no levels until stock runs out, because
// levels can then only serve to reject.
func TestOneShardSubscribesOnlyWhenSoldOut(t *testing.T) {
	c := newFakeCluster(t, 1)
	levels := newFakeLevels(c)
	r := c.router(t, levels.install)
	mustCreateSKU(t, r, "a", 1)
	mustReserve(t, r, singleRequest("a", 1, ""))
	if levels.subscriptionCount("a") != 0 {
		t.Errorf("with enough stock, there are %d subscriptions, want 0", levels.subscriptionCount("a"))
	}
	if _, err := r.Reserve(t.Context(), singleRequest("a", 1, "")); !isRejectedWith(err, allocator.CodeInsufficientStock) || levels.subscriptionCount("a") != 1 {
		t.Errorf("got %v and %d subscriptions, want CodeInsufficientStock and 1", err, levels.subscriptionCount("a"))
	}
}

// TestPickShardByStock checks that a request goes to a shard with enough units if there is one, with equal
// probability for each unit.
func TestPickShardByStock(t *testing.T) {
	c := newFakeCluster(t, 4)
	stock := map[allocator.SKU][]levels.ShardStock{
		"even":   {{Shard: 2, Available: 300}, {Shard: 0, Available: 100}},
		"ample":  {{Shard: 1, Available: ampleStockThreshold}},
		"scarce": {{Shard: 3, Available: 2}, {Shard: 1, Available: 1}},
	}
	r := c.router(t, func(r *Router) { r.levels = fixedLevels{newFakeLevels(c), stock} })
	count := func(lines ...allocator.Line) map[allocator.ShardID]int {
		homes := make(map[allocator.ShardID]int)
		for range 4000 {
			if shard, ok := r.pickShardByStock(lines); ok {
				homes[shard]++
			}
		}
		return homes
	}
	line := func(sku allocator.SKU, q allocator.Quantity) allocator.Line {
		return allocator.Line{SKU: sku, Quantity: q}
	}
	if got := count(line("even", 1)); got[2] < 2800 || got[2] > 3200 || got[0]+got[2] != 4000 {
		t.Errorf("with stock in the ratio 3:1, the requests per shard are %v, want about 3000 for shard 2 and the rest for shard 0", got)
	}
	if got := count(line("even", 101)); got[2] != 4000 {
		t.Errorf("when only shard 2 has enough, the requests per shard are %v, want all for shard 2", got)
	}
	if got := count(line("even", 1000)); got[0] == 0 || got[0]+got[2] != 4000 {
		t.Errorf("when no shard has enough, the requests per shard are %v, want them spread over shards 0 and 2", got)
	}
	if got := count(line("even", 1), line("scarce", 2)); got[3] != 4000 {
		t.Errorf("for a cart, the requests per shard are %v, want all for shard 3, which has the scarcest SKU", got)
	}
	if got := count(line("unknown", 1), line("ample", 1)); len(got) != 0 {
		t.Errorf("with unknown or ample stock, the requests per shard are %v, want no shard chosen", got)
	}
}

// fixedLevels reports a fixed stock per shard.
type fixedLevels struct {
	*fakeLevels
	stock map[allocator.SKU][]levels.ShardStock
}

func (l fixedLevels) ShardsWithStock(sku allocator.SKU) []levels.ShardStock { return l.stock[sku] }

// TestKeyedRequestsIgnoreLevels checks that a key or a buyer determines the home shard, whatever the levels are.
func TestKeyedRequestsIgnoreLevels(t *testing.T) {
	c := newFakeCluster(t, 8)
	levels := newFakeLevels(c)
	r := c.router(t, levels.install)
	mustCreateSKU(t, r, "a", 100)
	levels.RecordUse("a")
	plain := c.router(t)
	for _, req := range []api.ReserveBatchItem{singleRequest("a", 1, "k1"), singleRequest("a", 1, "k2"), withBuyer("b", singleRequest("a", 1, ""))} {
		with, err := r.reserveProposal(&req)
		without, _ := plain.reserveProposal(&req)
		if err != nil || with.Shard != without.Shard || with.linesForLevelCache != nil {
			t.Errorf("%+v goes to shard %d with levels and to %d without (error %v), want the same shard and no subscription", req, with.Shard, without.Shard, err)
		}
	}
	anchor := allocator.AnchorShard("a", 8) // It has all units.
	req := singleRequest("a", 1, "")
	if got, err := r.reserveProposal(&req); err != nil || got.Shard != anchor {
		t.Errorf("a request without a key goes to shard %d (error %v), want shard %d, which has the units", got.Shard, err, anchor)
	}
}

func TestLargeCartsDoNotSubscribeToLevels(t *testing.T) {
	for lines, want := range map[int]int{maxLinesToUseLevels: 1, maxLinesToUseLevels + 1: 0} {
		c := newFakeCluster(t, 2)
		r, levels := c.router(t), newFakeLevels(c)
		levels.install(r)
		cart := numberedLines("sku-", lines)
		for _, l := range cart {
			c.mustStock(l.SKU, 1)
		}
		mustReserve(t, r, cartRequest("", cart...))
		if got := levels.subscriptionCount("sku-0"); got != want {
			t.Errorf("a cart of %d lines subscribed %d times, want %d", lines, got, want)
		}
	}
}
