package router

import (
	"errors"
	"fmt"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
)

// putBundle creates a bundle with the given components.
func putBundle(t *testing.T, r *Router, sku string, components ...api.Component) {
	t.Helper()
	req := PutSKURequest{SKU: sku}
	req.Components = components
	if _, err := r.PutSKU(t.Context(), &req); err != nil {
		t.Fatal(err)
	}
}

// TestBundles reserves bundles on several shards, and checks the reserved lines and the remaining availability.
func TestBundles(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	mustCreateSKU(t, r, "lamp", 11)
	mustCreateSKU(t, r, "bulb", 13, func(p *api.PatchSKURequest) { p.MaxPerBuyer = 4 })
	mustCreateSKU(t, r, "mug", 9)
	putBundle(t, r, "bundle", api.Component{SKU: "lamp", Quantity: 1}, api.Component{SKU: "bulb", Quantity: 2})
	putBundle(t, r, "big", api.Component{SKU: "lamp", Quantity: 5})
	for _, step := range []struct {
		req  api.ReserveBatchItem
		want string
		left int64
	}{
		{singleRequest("bundle", 1, "1"), "[{bulb 2} {lamp 1}]", 5},
		{singleRequest("bundle", 1, "1"), "again [{bulb 2} {lamp 1}]", 5},
		{cartRequest("2", api.Line{SKU: "bundle", Quantity: 1}, api.Line{SKU: "mug", Quantity: 1}, api.Line{SKU: "bulb", Quantity: 1}), "[{bulb 3} {lamp 1} {mug 1}]", 4},
		{singleRequest("bundle", 5, "3"), "insufficient-stock bulb", 4},
		{singleRequest("bundle", 3, "4"), "buyer-limit-exceeded bulb", 4},
		{cartRequest("4", api.Line{SKU: "bundle", Quantity: 1}, anyOf(1, "bundle", "big")), "[{bulb 4} {lamp 2}]", 2},
		{cartRequest("5", anyOf(2, "big", "bundle")), "[{bulb 4} {lamp 2}]", 0},
		{cartRequest("5", anyOf(2, "big", "bundle")), "again [{bulb 4} {lamp 2}]", 0},
		{cartRequest("6", anyOf(2, "big", "bundle")), "insufficient-stock big", 0},
	} {
		got, err := r.Reserve(t.Context(), withBuyer("buyer-"+step.req.IdempotencyKey, step.req))
		text := fmt.Sprint(got.Reservation.Lines)
		if rejection, ok := errors.AsType[*Rejection](err); ok {
			text = fmt.Sprint(rejection.Code, " ", rejection.SKU)
		} else if got.Replayed {
			text = "again " + text
		}
		a, err2 := r.Availability(t.Context(), "bundle", false)
		if text != step.want || a.Available != step.left || a.SoldOut != (step.left == 0) || err2 != nil {
			t.Errorf("key %s: got %s (error %v), want %s; then the availability is %+v (error %v), want %d", step.req.IdempotencyKey, text, err, step.want, a, err2, step.left)
		}
	}
	if a, err := r.Availability(t.Context(), "big", true); err != nil || a.Available != 1 || a.Status != api.SaleOn {
		t.Errorf("a strong read returned %+v, %v, want 1 bundle on sale", a, err)
	}
	if s, err := r.Stock(t.Context(), "big", true); err != nil || s.Document().Available != 1 || len(s.Document().Components) != 1 {
		t.Errorf("the SKU document is %+v (error %v), want 1 available bundle with 1 component", s.Document(), err)
	}
	if all, err := r.AvailableUnits(t.Context(), []allocator.SKU{"lamp", "big"}); err != nil || all["lamp"] != 5 || all["big"] != 1 {
		t.Errorf("the available units are %v (error %v), want 5 of lamp and 1 of big", all, err)
	}
}

// TestChangeToBundle changes a reservation to contain bundles. A retry of a rejected change must be rejected again,
// even after a restock.
func TestChangeToBundle(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	mustCreateSKU(t, r, "lamp", 3)
	putBundle(t, r, "bundle", api.Component{SKU: "lamp", Quantity: 2})
	id := mustReserve(t, r, singleRequest("lamp", 1, "k")).Reservation.ID
	for _, step := range []struct {
		key   string
		units int64
		want  string
	}{{"1", 1, "[{lamp 2}]"}, {"2", 2, "rejected: insufficient-stock"}, {"1", 1, "[{lamp 2}]"}, {"2", 2, "rejected: insufficient-stock"}} {
		got, err := r.act(t.Context(), id, api.Action{Op: api.ActionChange, IdempotencyKey: step.key, Lines: []api.Line{{SKU: "bundle", Quantity: step.units}}})
		text := fmt.Sprint(got.Reservation.Lines)
		if err != nil {
			text = err.Error()
		}
		if text != step.want {
			t.Errorf("the change %+v returned %s, want %s", step, text, step.want)
		}
		if step.units == 2 {
			put := &api.RestockRequest{Quantity: 9}
			if _, err := r.Restock(t.Context(), "lamp", step.key, put); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestBundleRules checks that a bundle has no stock, that its components must be existing ordinary SKUs, and that
// its own policy applies.
func TestBundleRules(t *testing.T) {
	r := newFakeCluster(t, 4).router(t)
	mustCreateSKU(t, r, "lamp", 3)
	putBundle(t, r, "bundle", api.Component{SKU: "lamp", Quantity: 2})
	for _, sku := range []string{"bundle", "nothing"} {
		req := PutSKURequest{SKU: "other"}
		req.Components = []api.Component{{SKU: sku, Quantity: 1}}
		if _, err := r.PutSKU(t.Context(), &req); !isInvalid(err) {
			t.Errorf("a bundle with the component %s returned %v, want an *Invalid", sku, err)
		}
	}
	if _, err := r.Restock(t.Context(), "bundle", "", &api.RestockRequest{Quantity: 1}); !isRejectedWith(err, allocator.CodeSKUHasComponents) {
		t.Errorf("restocking a bundle returned %v, want CodeSKUHasComponents", err)
	}
	got, err := r.patch(t.Context(), "bundle", 0, func(p *api.PatchSKURequest) error { p.MaxPerReservation = 1; return nil })
	if err != nil || got.Version != 2 {
		t.Errorf("patching the bundle returned %+v, %v, want version 2", got, err)
	}
	if _, err := r.Reserve(t.Context(), singleRequest("bundle", 2, "k")); !isRejectedWith(err, allocator.CodeQuantityLimitExceeded) {
		t.Errorf("exceeding the bundle's max_per_reservation returned %v, want CodeQuantityLimitExceeded", err)
	}
}

// TestPurchaseTokenCoversFirstCandidate checks that a purchase token is valid only for the first SKU of a line and
// for that SKU's components.
func TestPurchaseTokenCoversFirstCandidate(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	mustCreateSKU(t, r, "plain", 1)
	mustCreateSKU(t, r, "rare", 9, func(p *api.PatchSKURequest) { p.RequireToken = true })
	mustCreateSKU(t, r, "box", 9)
	putBundle(t, r, "bundle", api.Component{SKU: "rare", Quantity: 2}, api.Component{SKU: "box", Quantity: 1})
	token := func(sku string) string {
		got, err := r.PurchaseToken(t.Context(), sku, "")
		if err != nil {
			t.Fatal(err)
		}
		return got.Token
	}
	for i, step := range []struct {
		req api.ReserveBatchItem
		ok  bool
	}{
		{singleRequest("bundle", 1, token("bundle")), true},
		{singleRequest("bundle", 1, "k"), false},
		{cartRequest(token("rare"), anyOf(2, "rare", "plain")), true},
		{cartRequest(token("plain"), anyOf(2, "plain", "rare")), false},
	} {
		if _, err := r.Reserve(t.Context(), step.req); step.ok && err != nil || !step.ok && !isRejectedWith(err, allocator.CodeTokenRequired) {
			t.Errorf("step %d returned %v, want success = %v, or else CodeTokenRequired", i, err, step.ok)
		}
	}
}
