package httpapi

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/problems"
)

// newHarnessWithPostage returns a harness that also has the untracked SKU postage.
func newHarnessWithPostage(t *testing.T) *harness {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/postage", `{"tracked":false}`).wantStatus(http.StatusCreated)
	return h
}

// TestTrackingIsFixed checks that a policy change keeps the value of tracked, and cannot change it.
func TestTrackingIsFixed(t *testing.T) {
	h := newHarnessWithPostage(t)
	for _, change := range []struct{ method, body string }{
		{"PUT", `{"max_per_buyer":1}`},
		{"PUT", `{"tracked":false,"max_per_buyer":0}`},
		{"PATCH", `{"max_per_buyer":2}`},
		{"PATCH", `{"tracked":null}`},
	} {
		var sku api.SKU
		h.do(change.method, "/v1/skus/postage", change.body).wantStatus(http.StatusOK).decode(&sku)
		if api.IsTracked(sku.Tracked) {
			t.Errorf("the SKU is tracked after %s %s, want it to stay untracked", change.method, change.body)
		}
	}
	for _, method := range []string{"PUT", "PATCH"} {
		h.do(method, "/v1/skus/postage", `{"tracked":true}`).wantProblem(http.StatusConflict, "sku-tracking-fixed")
		h.do(method, "/v1/skus/mug", `{"tracked":false}`).wantProblem(http.StatusConflict, "sku-tracking-fixed")
		h.do(method, "/v1/skus/postage", `{"low_at":1}`).wantProblem(http.StatusBadRequest, problems.InvalidRequest)
	}
	h.do("PUT", "/v1/skus/new", `{"tracked":false,"on_hand":1}`).wantProblem(http.StatusBadRequest, problems.InvalidRequest)
	h.do("POST", "/v1/bulk", `{"all":true,"rules":{"tracked":false}}`).wantProblem(http.StatusBadRequest, problems.InvalidRequest)
	if got := h.postBulk("", `{"skus":["postage"],"rules":{"max_per_buyer":3}}`); got.Changed != 1 {
		t.Errorf("a bulk change of the policy returned %+v, want one changed SKU", got)
	}
}

// TestUntrackedAvailability checks that an untracked SKU is never sold out, does not limit a bundle, and is not part
// of a total.
func TestUntrackedAvailability(t *testing.T) {
	h := newHarnessWithPostage(t)
	const postage = `{"sku":"postage","quantity":7}`
	h.do("PUT", "/v1/skus/gift", `{"components":[`+postage+`,{"sku":"mug","quantity":2}]}`).wantStatus(http.StatusCreated)
	h.do("PUT", "/v1/skus/express", `{"components":[`+postage+`]}`).wantStatus(http.StatusCreated)
	h.do("POST", "/v1/reservations", postage).wantStatus(http.StatusCreated)

	want := map[string]int64{"postage": allocator.UntrackedAvailable, "express": allocator.UntrackedAvailable, "gift": 5}
	var list api.AvailabilityList
	h.do("POST", "/v1/availability", `{"skus":["postage","express","gift"]}`).wantStatus(http.StatusOK).decode(&list)
	var strong api.Availability
	h.do("GET", "/v1/skus/postage/availability?consistency=strong", "").wantStatus(http.StatusOK).decode(&strong)
	for _, a := range append(list.Data, strong) {
		isOnSale := a.Status == api.SaleOn && !a.SoldOut && !a.MayReturn
		if !isOnSale || a.Available != want[a.SKU] || a.InStock != a.Available || api.IsTracked(a.Tracked) != (a.SKU == "gift") {
			t.Errorf("got %+v, want %d units on sale, and only gift to be tracked", a, want[a.SKU])
		}
	}
	if list.Total.Available != 5 {
		t.Errorf("the total is %d, want only the 5 units of gift", list.Total.Available)
	}
	if got := h.listSKUNames("filter=sold_out"); got != "" {
		t.Errorf("the SKUs %q are listed as sold out, want none", got)
	}
	var sku api.SKU
	h.do("GET", "/v1/skus/postage", "").wantStatus(http.StatusOK).decode(&sku)
	if want := (api.Sums{Available: allocator.UntrackedAvailable, Reserved: 7}); sku.Sums != want {
		t.Errorf("the stock levels are %+v, want %+v", sku.Sums, want)
	}
	if got := h.stockLevels("postage"); got != sku.Sums {
		t.Errorf("the stock reconciliation has the levels %+v, want %+v", got, sku.Sums)
	}
}

// TestUntrackedSKUHasNoStock checks that every operation on the stock of an untracked SKU is rejected.
func TestUntrackedSKUHasNoStock(t *testing.T) {
	h := newHarnessWithPostage(t)
	h.sellUnits("postage", 1, "ann") // A tracked SKU could not be counted until a shipment is reported.
	for path, body := range map[string]string{
		"/v1/skus/postage/restock": `{"quantity":1}`,
		"/v1/skus/postage/adjust":  `{"delta":-1,"reason":"lost","allow_negative":true}`,
		"/v1/skus/postage/count":   `{"counted":1,"booked":0}`,
		"/v1/skus/postage/move":    `{"to_sku":"mug","quantity":1}`,
		"/v1/skus/mug/move":        `{"to_sku":"postage","quantity":1}`,
		"/v1/waitlist":             `{"sku":"postage","quantity":1,"buyer_id":"ann"}`,
	} {
		if p := h.do("POST", path, body, "Idempotency-Key: k").wantProblem(http.StatusConflict, "sku-untracked"); p.SKU != "postage" {
			t.Errorf("the error of %s names SKU %q, want postage", path, p.SKU)
		}
	}
}

// TestImportOfUntrackedAndNegativeStock imports both kinds of SKU, and then imports their export.
func TestImportOfUntrackedAndNegativeStock(t *testing.T) {
	const file = "sku,on_hand,tracked\npostage,0,false\noversold,-3,true\nplain,5,true\n"
	h := newHarness(t)
	if got := h.importFile("", file); got.Created != 3 || got.Units != 5 {
		t.Errorf("the import returned %+v, want three SKUs with 5 units", got)
	}
	if got := h.stockLevels("oversold"); got.OnHand != 0 || got.Short != 3 {
		t.Errorf("the stock levels are %+v, want a shortfall of 3", got)
	}
	export := string(h.do("GET", "/v1/skus", "", "Accept: text/csv").wantStatus(http.StatusOK).body)
	if got := h.importFile("existing=policy,count", export); got.Same != 5 {
		t.Errorf("importing the export returned %+v, want five unchanged rows", got)
	}
	got := h.importFile("existing=policy&dry_run=1", strings.Replace(file, "false", "true", 1))
	if got.Refused != 1 || got.Reasons[0].Code != "sku-tracking-fixed" {
		t.Errorf("changing tracked returned %+v, want one row with sku-tracking-fixed", got)
	}
}

// TestUntrackedLinesAreNotGoods follows a pre-order with postage. Its lines must stay what they were when they were sold.
func TestUntrackedLinesAreNotGoods(t *testing.T) {
	h := newHarnessWithPostage(t)
	h.do("PUT", "/v1/skus/game", `{"on_hand":0,"backorder_limit":1}`).wantStatus(http.StatusCreated)
	const cart = `{"lines":[{"sku":"game","quantity":1},{"sku":"postage","quantity":1}]}`
	order := "/v1/reservations/" + h.do("POST", "/v1/reservations", cart).wantReservation(http.StatusCreated).ID
	h.do("POST", order+"/confirm", "").wantStatus(http.StatusOK)
	h.do("POST", "/v1/skus/game/restock", `{"quantity":1}`, "Idempotency-Key: 1").wantStatus(http.StatusOK)
	want := []string{"postage"}

	var ready api.ReservationPage
	h.do("GET", "/v1/reservations?preorders=ready", "").wantStatus(http.StatusOK).decode(&ready)
	if len(ready.Data) != 1 || !slices.Equal(ready.Data[0].Untracked, want) {
		t.Errorf("the ready pre-orders are %+v, want one whose untracked SKUs are %v", ready.Data, want)
	}

	h.do("POST", order+"/ship", `{"lines":[{"sku":"game","quantity":1}]}`, "Idempotency-Key: 2").wantStatus(http.StatusOK)
	h.do("GET", "/v1/reservations?preorders=ready", "").wantStatus(http.StatusOK).decode(&ready)
	if len(ready.Data) != 0 {
		t.Errorf("the ready pre-orders are %+v, want none, because only postage is unshipped", ready.Data)
	}

	for sku, opposite := range map[string]string{"game": `{"tracked":false}`, "postage": `{"on_hand":1}`} {
		h.do("POST", "/v1/skus/"+sku+"/pause", "").wantStatus(http.StatusOK)
		h.do("DELETE", "/v1/skus/"+sku, "").wantStatus(http.StatusNoContent)
		h.do("PUT", "/v1/skus/"+sku, opposite).wantStatus(http.StatusCreated)
	}
	got := h.do("GET", order, "").wantReservation(http.StatusOK)
	if !slices.Equal(got.Untracked, want) || !slices.Equal(got.Unshipped, []api.Line{{SKU: "postage", Quantity: 1}}) {
		t.Errorf("after its SKUs were replaced, the order is %+v, want only postage to be untracked and unshipped", got)
	}
}
