package router

import (
	"testing"

	"stockade/allocator"
	"stockade/router/api"
)

// TestCartsWithUntrackedSKU checks that the planner does not take an untracked SKU for sold out, and that a
// return cannot restock it.
func TestCartsWithUntrackedSKU(t *testing.T) {
	for _, shards := range []int{1, 3} {
		c := newFakeCluster(t, shards)
		r := c.router(t)
		put := allocator.PutSKU{Key: randomKey(), SKU: "postage", Policy: allocator.Policy{Untracked: true}}
		c.MustApply(allocator.AnchorShard(put.SKU, shards), put.AppendTo(nil))
		mustCreateSKU(t, r, "empty", 0)
		mustCreateSKU(t, r, "lamp", 9)
		putBundle(t, r, "set", api.Component{SKU: "lamp", Quantity: 1}, api.Component{SKU: "postage", Quantity: 2})
		lamp, postage := api.Line{SKU: "lamp", Quantity: 1}, api.Line{SKU: "postage", Quantity: 1}
		for _, step := range []struct {
			lines []api.Line
			want  string
		}{
			{[]api.Line{postage}, "[{postage 1}]"},
			{[]api.Line{anyOf(5, "empty", "postage", "lamp")}, "[{postage 5}]"},
			{[]api.Line{{SKU: "set", Quantity: 2}}, "[{lamp 2} {postage 4}]"},
			{[]api.Line{postage, {SKU: "empty", Quantity: 1}}, "insufficient-stock empty"},
		} {
			if got := linesOrRejection(r.Reserve(t.Context(), cartRequest("", step.lines...))); got != step.want {
				t.Errorf("with %d shards, the cart %+v got %s, want %s", shards, step.lines, got, step.want)
			}
		}

		id := mustShipOrder(t, r, lamp, postage)
		lamp.RestockSKU = "postage"
		if got := linesOrRejection(r.act(t.Context(), id, shippedReturn("k", lamp))); got != "sku-untracked postage" {
			t.Errorf("a return into the untracked SKU got %s, want sku-untracked", got)
		}
		lamp.RestockSKU = "empty"
		if _, err := r.act(t.Context(), id, shippedReturn("k", lamp, postage)); err != nil {
			t.Errorf("a return that includes the untracked SKU returned %v, want success", err)
		}
	}
}
