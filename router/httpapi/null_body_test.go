package httpapi

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"stockade/router/problems"
)

// TestNullIsAnOmittedBody sends the body null to every operation that reads JSON. Clients that NSwag generates send it
// if the caller omits an optional body.
func TestNullIsAnOmittedBody(t *testing.T) {
	for _, row := range validRequests {
		route := routeOf(httptest.NewRequest(row.method, row.path, nil))
		isRequiredJSON := row.body != "" && route.body != bodyStockFile && route.op != "restore"
		switch {
		case route.body == bodyOptionalJSON:
			want := newHarness(t).do(row.method, row.path, "").StatusCode
			if got := newHarness(t).do(row.method, row.path, " null\n"); got.StatusCode != want {
				t.Errorf("%s returned %d for null, want %d as without a body: %s", route.op, got.StatusCode, want, got.body)
			}
		case isRequiredJSON:
			p := newHarness(t).do(row.method, row.path, "null").wantProblem(http.StatusBadRequest, problems.InvalidRequest)
			if !slices.Contains(errorLocations(t, p.Errors), "") {
				t.Errorf("%s returned %q for null, want an error for the body", route.op, p.Detail)
			}
		}
	}
}

// TestOnlyAWholeBodyCanBeNull returns an order. Only the body null may mean all of its lines.
func TestOnlyAWholeBodyCanBeNull(t *testing.T) {
	h := newHarness(t)
	order := "/v1/reservations/" + h.do("POST", "/v1/reservations", reserveOneDemo).wantReservation(http.StatusCreated).ID
	h.do("POST", order+"/confirm", "null").wantStatus(http.StatusOK)
	for _, body := range []string{`{"lines":null}`, `null null`, `null{}`, `"null"`, `NULL`, ` `} {
		h.do("POST", order+"/return", body).wantProblem(http.StatusBadRequest, problems.InvalidRequest)
	}
	h.do("POST", order+"/return", "null", "Content-Type: text/plain").wantProblem(http.StatusBadRequest, problems.InvalidRequest)

	h.do("POST", order+"/return", "", "Idempotency-Key: refund").wantStatus(http.StatusOK)
	retry := h.do("POST", order+"/return", "null", "Idempotency-Key: refund").wantStatus(http.StatusOK)
	if retry.Header.Get("Idempotent-Replayed") != "true" {
		t.Error("a retry with the body null was executed, want a replay of the request without a body")
	}
}
