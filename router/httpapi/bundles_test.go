package httpapi

import (
	"net/http"
	"strings"
	"testing"
)

// TestRestrictedTokenCannotUseOtherComponents checks that a token with a SKU prefix cannot use a bundle to reserve
// SKUs outside that prefix.
func TestRestrictedTokenCannotUseOtherComponents(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	for _, method := range []string{"PUT", "PATCH"} {
		h.do(method, "/v1/skus/demo", `{"components":[{"sku":"x","quantity":1}]}`, headers["own"]).wantStatus(http.StatusForbidden)
	}
	h.do("PUT", "/v1/skus/x:set", `{"components":[{"sku":"demo","quantity":1}]}`, headers["boss"]).wantStatus(http.StatusCreated)
	h.do("PUT", "/v1/skus/x:one", `{"on_hand":1}`, headers["boss"]).wantStatus(http.StatusCreated)
	own := h.do("POST", "/v1/reservations", `{"sku":"x:one","quantity":1}`, headers["other"]).wantReservation(http.StatusCreated).ID
	for path, body := range map[string]string{
		"/v1/reservations":                    `{"sku":"x:set","quantity":1}`,
		"/v1/reservations/" + own + "/change": `{"lines":[{"sku":"x:set","quantity":1}]}`,
	} {
		h.do("POST", path, body, headers["other"], "Idempotency-Key: k").wantProblem(http.StatusForbidden, "forbidden")
	}
	if a := h.do("POST", "/v1/reservations/batch", `{"reservations":[{"sku":"x:set","quantity":1}]}`, headers["other"]); !strings.Contains(string(a.body), "forbidden") {
		t.Errorf("the batch returned %s, want a forbidden item", a.body)
	}
	if held := h.shards.TotalReservedUnits("demo"); held != 0 {
		t.Errorf("%d units of a SKU outside the prefix are reserved, want 0", held)
	}
}

// TestComponentCannotBeDeletedWhileInBundle checks that a SKU can be deleted only when no bundle contains it.
func TestComponentCannotBeDeletedWhileInBundle(t *testing.T) {
	h := newHarness(t)
	for _, sku := range []string{"lamp", "bulb"} {
		h.createSKU(sku, 9)
		h.do("POST", "/v1/skus/"+sku+"/pause", "").wantStatus(http.StatusOK)
	}
	h.do("PUT", "/v1/skus/set", `{"components":[{"sku":"lamp","quantity":1},{"sku":"bulb","quantity":2}]}`).wantStatus(http.StatusCreated)
	if p := h.do("DELETE", "/v1/skus/bulb", "").wantProblem(http.StatusConflict, "sku-is-component"); !strings.Contains(p.Detail, "SKU set") {
		t.Errorf("the detail is %q, want it to name the bundle", p.Detail)
	}
	h.do("PATCH", "/v1/skus/set", `{"components":[{"sku":"lamp","quantity":1}]}`).wantStatus(http.StatusOK)
	h.do("DELETE", "/v1/skus/bulb", "").wantStatus(http.StatusNoContent)
	h.do("POST", "/v1/skus/set/pause", "").wantStatus(http.StatusOK)
	h.do("DELETE", "/v1/skus/set", "").wantStatus(http.StatusNoContent)
	h.do("DELETE", "/v1/skus/lamp", "").wantStatus(http.StatusNoContent)
}

// TestBundles reserves a bundle, and checks that the responses list its components.
func TestBundles(t *testing.T) {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/lamp", `{"on_hand":9}`).wantStatus(http.StatusCreated)
	h.do("PUT", "/v1/skus/bundle", `{"components":[{"sku":"lamp","quantity":2}],"metadata":{"a":1}}`).wantStatus(http.StatusCreated)
	const held = `"lines":[{"sku":"lamp","quantity":2}]`
	for _, step := range []struct{ path, body, key string }{
		{"/v1/reservations", `{"sku":"bundle","quantity":1}`, "k"},
		{"/v1/reservations", `{"sku":"bundle","quantity":1}`, "k"},
		{"/v1/reservations", `{"lines":[{"sku":"bundle","quantity":1}]}`, "k"},
		{"/v1/reservations/batch", `{"reservations":[{"sku":"bundle","quantity":1}]}`, ""},
	} {
		headers := []string{"Idempotency-Key: " + step.key}
		if step.key == "" {
			headers = nil
		}
		if a := h.do("POST", step.path, step.body, headers...); !strings.Contains(string(a.body), held) {
			t.Errorf("POST %s %s returned %s, want it to contain %s", step.path, step.body, a.body, held)
		}
	}
	if a := h.do("GET", "/v1/skus/bundle", "").wantStatus(http.StatusOK); !strings.Contains(string(a.body), `"available":2,`) ||
		!strings.Contains(string(a.body), `"components":[{"sku":"lamp","quantity":2}],"metadata":{"a":1}`) {
		t.Errorf("the bundle is %s, want 2 available, with its components and metadata", a.body)
	}
	h.do("PATCH", "/v1/skus/bundle", `{"components":[{"sku":"lamp","quantity":1}]}`).wantStatus(http.StatusOK)
	for _, no := range []string{`{"max_per_buyer":1}`, `{"default_ttl_seconds":60}`, `{"late_confirm":"reject"}`, `{"watch":true}`} {
		h.do("PATCH", "/v1/skus/bundle", no).wantStatus(http.StatusBadRequest)
	}
	h.do("PATCH", "/v1/skus/bundle", `{"components":null}`).wantStatus(http.StatusConflict)
	h.do("PATCH", "/v1/skus/bundle", `{"components":[]}`).wantStatus(http.StatusConflict)
	h.do("POST", "/v1/skus/bundle/restock", `{"quantity":1}`, "Idempotency-Key: k").wantStatus(http.StatusConflict)
	if a := h.do("GET", "/v1/skus/bundle/availability", "").wantStatus(http.StatusOK); !strings.Contains(string(a.body), `"available":5,`) {
		t.Errorf("the bundle's availability is %s, want 5 available", a.body)
	}
}
