package router

import (
	"testing"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
)

// beforeSecondProposal calls event once, after the first attempt of the next request. event runs with c.Mu held.
func (c *fakeCluster) beforeSecondProposal(event func()) {
	proposals := 0
	c.InjectFaults(func(*shardrpc.Proposal) fakeshards.Fault {
		proposals++
		if proposals == 2 {
			event()
		}
		return fakeshards.NoFault
	})
}

func upToFive(skus ...string) api.Line {
	line := anyOf(5, skus...)
	line.AtLeast = 1
	return line
}

// TestSaleOpensDuringCartSearch opens the sale of all candidates between two attempts of a request, with a router whose
// clock is behind, exact or ahead.
func TestSaleOpensDuringCartSearch(t *testing.T) {
	const untilOpening = 1000
	for _, tc := range []struct {
		line api.Line
		want string
	}{
		{upToFive("many"), "[{many 5}]"},
		{upToFive("few"), "[{few 3}]"},
		{upToFive("many", "few"), "[{many 5}]"},
		{upToFive("many", "none"), "[{many 5}]"},
		{anyOf(1, "many", "few"), "[{many 1}]"},
	} {
		for _, skew := range []allocator.Millis{-2 * untilOpening, 0, 2 * untilOpening} {
			c := newFakeCluster(t, 1)
			r := c.router(t)
			opening := c.LogTime + untilOpening
			for sku, units := range map[string]int64{"many": 100, "few": 3, "none": 0} {
				mustCreateSKU(t, r, sku, units, func(p *api.PatchSKURequest) { p.SaleStartsAt = api.Time(opening) })
			}
			routerTime := time.UnixMilli(int64(c.LogTime + skew))
			r.logTime = func() time.Time { return routerTime }
			c.beforeSecondProposal(func() { c.LogTime = opening })
			if got := linesOrRejection(r.Reserve(t.Context(), cartRequest("k", tc.line))); got != tc.want {
				t.Errorf("with a skew of %d ms, the line of %v got %s, want %s", skew, *tc.line.AnyOf, got, tc.want)
			}
		}
	}
}

// TestResumeDuringCartSearch resumes all candidates after the first attempt of a request, before the router reads them.
func TestResumeDuringCartSearch(t *testing.T) {
	c := newFakeCluster(t, 1)
	r := c.router(t)
	for sku, units := range map[string]int64{"many": 100, "few": 1} {
		mustCreateSKU(t, r, sku, units)
		mustPause(t, r, sku)
	}
	c.AlterBucketReport = func(report *allocator.BucketReport) {
		c.MustApply(0, allocator.SetPaused{SKU: report.SKU}.AppendTo(nil))
		report.Policy.Paused = false
	}
	if got := linesOrRejection(r.Reserve(t.Context(), cartRequest("k", upToFive("many", "few")))); got != "[{many 5}]" {
		t.Errorf("the cart got %s, want 5 units of its preferred SKU", got)
	}
}

// TestCartSearchBeforeRouterLearnsOfResume checks that a router that considers sales stopped finds all available units.
func TestCartSearchBeforeRouterLearnsOfResume(t *testing.T) {
	r := newFakeCluster(t, 1).router(t)
	mustCreateSKU(t, r, "few", 3)
	r.members.Cluster().Sales.Generation++
	if got := linesOrRejection(r.Reserve(t.Context(), cartRequest("k", upToFive("few")))); got != "[{few 3}]" {
		t.Errorf("the cart got %s, want all 3 units", got)
	}
}

// TestRestockDuringCartSearch restocks a sold-out SKU before the last attempt of a change or an exchange.
func TestRestockDuringCartSearch(t *testing.T) {
	for op, lines := range map[api.ActionOp][]api.Line{
		api.ActionChange:   {upToFive("ink"), {SKU: "pen", Quantity: 1}},
		api.ActionExchange: {upToFive("ink")},
	} {
		c := newFakeCluster(t, 1)
		r := c.router(t)
		mustCreateSKU(t, r, "pen", 1)
		mustCreateSKU(t, r, "ink", 0)
		id := mustReserve(t, r, singleRequest("pen", 1, "")).Reservation.ID
		if op == api.ActionExchange {
			if _, err := r.Confirm(t.Context(), id); err != nil {
				t.Fatal(err)
			}
		}
		c.beforeSecondProposal(func() { c.MustApply(0, allocator.Restock{SKU: "ink", Quantity: 100}.AppendTo(nil)) })
		got := linesOrRejection(r.act(t.Context(), id, api.Action{Op: op, IdempotencyKey: "k", Lines: lines}))
		if want := "[{ink 5} {pen 1}]"; got != want {
			t.Errorf("the %s got %s, want %s", op, got, want)
		}
	}
}

// TestStoredRejectionEndsCartSearch opens a sale just before the last attempt of a change, whose SKU is sold out.
func TestStoredRejectionEndsCartSearch(t *testing.T) {
	c := newFakeCluster(t, 1)
	r := c.router(t)
	opening := c.LogTime + 1000
	mustCreateSKU(t, r, "pen", 1)
	mustCreateSKU(t, r, "ink", 0, func(p *api.PatchSKURequest) { p.SaleStartsAt = api.Time(opening) })
	id := mustReserve(t, r, singleRequest("pen", 1, "")).Reservation.ID
	c.beforeSecondProposal(func() { c.LogTime = opening })
	res, err := r.act(t.Context(), id, api.Action{Op: api.ActionChange, IdempotencyKey: "k", Lines: []api.Line{upToFive("ink")}})
	if !isRejectedWith(err, allocator.CodeInsufficientStock) || res.Replayed {
		t.Errorf("the change returned %v with Replayed=%t, want insufficient stock that is not a replay", err, res.Replayed)
	}
}

// TestCartSearchEndsIfReadsOverlookUnits checks that a search accepts the closest cart instead of restarting forever.
func TestCartSearchEndsIfReadsOverlookUnits(t *testing.T) {
	c := newFakeCluster(t, 1)
	r := c.router(t)
	mustCreateSKU(t, r, "few", 3)
	c.AlterBucketReport = func(report *allocator.BucketReport) { report.Available = 0 }
	if got := linesOrRejection(r.Reserve(t.Context(), cartRequest("k", upToFive("few")))); got != "[{few 1}]" {
		t.Errorf("the cart got %s, want its minimum", got)
	}
}
