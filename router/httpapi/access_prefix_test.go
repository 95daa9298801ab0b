package httpapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/problems"
)

func TestEachRouteIsDefinedOnce(t *testing.T) {
	seen := make(map[string]bool)
	for _, r := range slices.Concat(sharedRoutes, dataOnlyRoutes, adminOnlyRoutes, backupRoutes) {
		if seen[r.method+r.path] {
			t.Errorf("%s %s is defined twice: move it to sharedRoutes", r.method, r.path)
		}
		seen[r.method+r.path] = true
	}
}

var statusField = regexp.MustCompile(`"status":(\d{3})`)

// TestPrefixTokenGetsTheSameResultsOnEveryPort sends each request to each port that serves it. A token whose prefix covers
// the request's SKU must either be denied, or get the same statuses as an unrestricted token. TestAuthorizationMatrix
// checks which requests are denied.
func TestPrefixTokenGetsTheSameResultsOnEveryPort(t *testing.T) {
	tables := sharedRouteTables()
	for _, row := range slices.Concat(validRequests, nonAPIRequests) {
		statusesOn := func(isDataPort bool, token string) (statuses string) {
			simtime.Test(t, func(t *testing.T) {
				h, headers := newHarnessWithTokens(t)
				id := h.do("POST", "/v1/reservations", reserveOneDemo, headers["boss"], "Idempotency-Key: order-1").wantReservation(http.StatusCreated).ID
				requestHeaders := []string{headers[token]}
				if !strings.HasSuffix(row.path, "/batch") {
					requestHeaders = append(requestHeaders, "Idempotency-Key: k")
				}
				withID := strings.NewReplacer(unknownReservationID, id)
				a := h.sendTo(isDataPort, newRequest(row.method, withID.Replace(row.path), withID.Replace(row.body), requestHeaders...))
				statuses = fmt.Sprint(a.StatusCode, statusField.FindAllString(string(a.body), -1))
			})
			return statuses
		}
		path := httptest.NewRequest(row.method, row.path, nil).URL.EscapedPath()
		var results []string
		for isDataPort, table := range tables {
			if route, _, _ := table.find(row.method, path); route == nil {
				continue
			}
			got := statusesOn(isDataPort, "own")
			results = append(results, got)
			if strings.HasPrefix(got, "403") {
				continue
			}
			if want := statusesOn(isDataPort, "boss"); got != want {
				t.Errorf("%s %s (data port: %t) returned %s with a prefix, want %s as without one", row.method, row.path, isDataPort, got, want)
			}
		}
		if len(slices.Compact(results)) != 1 {
			t.Errorf("%s %s returned %q on its ports, want one result", row.method, row.path, results)
		}
	}
}

func TestPrefixTokenShipsAfterTheReturnWindow(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	// An unshipped order of a tracked SKU would not be purged.
	h.do("PUT", "/v1/skus/demo-postage", `{"tracked":false}`, headers["boss"]).wantStatus(http.StatusCreated)
	const lines = `{"lines":[{"sku":"demo-postage","quantity":1}]}`
	id := h.do("POST", "/v1/reservations", lines, headers["own"]).wantReservation(http.StatusCreated).ID
	h.do("POST", "/v1/reservations/"+id+"/confirm", "", headers["own"]).wantStatus(http.StatusOK)
	for range 3 { // The shards purge the order and then its receipt.
		h.shards.LogTime += allocator.Millis((100 * 24 * time.Hour).Milliseconds())
		h.do("POST", "/v1/reservations/"+id+"/confirm", "", headers["boss"])
	}
	h.do("GET", "/v1/reservations/"+id, "", headers["boss"]).wantStatus(http.StatusNotFound)
	h.do("POST", "/v1/reservations/"+id+"/ship", lines, headers["other"], "Idempotency-Key: a").wantProblem(http.StatusForbidden, problems.Forbidden)
	h.do("POST", "/v1/reservations/"+id+"/ship", lines, headers["own"], "Idempotency-Key: b").wantStatus(http.StatusOK)
}

func TestPrefixTokenCannotResetALimitGroup(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	h.do("DELETE", "/v1/skus/demo/buyers/ann", "", headers["own"]).wantStatus(http.StatusNoContent)
	h.do("PATCH", "/v1/skus/demo", `{"max_per_buyer":1,"limit_group":"shoe"}`, headers["own"]).wantStatus(http.StatusOK)
	h.do("DELETE", "/v1/skus/demo/buyers/ann", "", headers["own"]).wantProblem(http.StatusForbidden, problems.Forbidden)
	h.do("DELETE", "/v1/skus/demo/buyers/ann", "", headers["boss"]).wantStatus(http.StatusNoContent)
}
