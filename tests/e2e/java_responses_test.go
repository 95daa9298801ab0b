package e2e

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/tests/harness/stubrouter"
)

// outlastingDelay is a Retry-After value that is longer than a call's timeout, so that the call ends at once.
const outlastingDelay = "3600"

// cannedResponse returns a handler that sends one response. retryAfter may be empty.
func cannedResponse(status int, body, retryAfter string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if retryAfter != "" {
			w.Header().Set("Retry-After", retryAfter)
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// TestJavaExampleHandlesResponses gives the Java example two stub routers, which send a sequence of responses. It checks
// the outcome of the call, and where the example sends each attempt and the next call.
func TestJavaExampleHandlesResponses(t *testing.T) {
	needJava(t)
	driver := startJavaDriver(t)
	problem := func(status int, code, kind, retryAfter string) http.HandlerFunc {
		return cannedResponse(status, fmt.Sprintf(`{"status":%d,"code":%q,"kind":%q}`, status, code, kind), retryAfter)
	}
	page := func(status int) http.HandlerFunc { return cannedResponse(status, "<html>Proxy</html>", "") }
	created := cannedResponse(http.StatusCreated, `{"id":"r-1","status":"reserved"}`, "")
	lost := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	stalled := func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, `{"id":`)
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}
	soldOut := problem(409, "insufficient-stock", "rejected", "")
	overloaded := problem(503, "overloaded", "temporary", outlastingDelay)
	reserved := javaOutcome{Status: "reserved"}
	invalid := javaOutcome{Kind: "INVALID", IsOutcomeUnknown: true}
	type responses = []http.HandlerFunc

	for _, c := range []struct {
		name      string
		responses responses
		want      javaOutcome
		wantPath  string // The routers of the attempts, and then the router of the next call.
	}{
		{"success", responses{created}, reserved, "r1 r1"},
		{"replay", responses{cannedResponse(201, `{"id":"r-1","status":"reserved","status_now":"expired"}`, "")}, javaOutcome{Status: "expired"}, "r1 r1"},
		{"rejection", responses{soldOut}, javaOutcome{Kind: "REJECTED", Code: "insufficient-stock"}, "r1 r1"},
		{"pause", responses{problem(409, "sku-paused", "temporary", "")}, javaOutcome{Kind: "TEMPORARY", Code: "sku-paused"}, "r1 r1"},
		{"overload", responses{overloaded}, javaOutcome{Kind: "TEMPORARY", Code: "overloaded"}, "r1 r1"},
		{"starting node", responses{problem(503, "not-ready", "temporary", "1"), created}, reserved, "r1 r2 r2"},
		{"lost response", responses{lost, created}, reserved, "r1 r2 r2"},
		{"stalled body", responses{stalled, created}, reserved, "r1 r2 r2"},
		{"lost response and rejection", responses{lost, soldOut}, javaOutcome{Kind: "REJECTED", Code: "insufficient-stock"}, "r1 r2 r2"},
		{"lost response and overload", responses{lost, overloaded}, javaOutcome{Kind: "UNKNOWN", Code: "overloaded", IsOutcomeUnknown: true}, "r1 r2 r2"},
		{
			"lost response and 403", responses{lost, problem(403, "purchase-token-required", "rejected", "")},
			javaOutcome{Kind: "UNKNOWN", Code: "purchase-token-required", IsOutcomeUnknown: true}, "r1 r2 r2",
		},
		{
			"unknown outcome", responses{problem(504, "outcome-unknown", "unknown", outlastingDelay)},
			javaOutcome{Kind: "UNKNOWN", Code: "outcome-unknown", IsOutcomeUnknown: true}, "r1 r2",
		},
		{"proxy's login page", responses{page(200), created}, reserved, "r1 r2 r2"},
		{"proxy's JSON", responses{cannedResponse(200, `{"status":"ok"}`, ""), cannedResponse(204, "", ""), created}, reserved, "r1 r2 r1 r1"},
		{"proxy's 502", responses{page(502), created}, reserved, "r1 r2 r2"},
		{"proxy's 503", responses{cannedResponse(503, "", outlastingDelay)}, javaOutcome{Kind: "UNKNOWN", IsOutcomeUnknown: true}, "r1 r2"},
		{"proxy's 404", responses{page(404), created}, reserved, "r1 r2 r2"},
		{"proxy's 404 at all addresses", responses{page(404), page(404)}, invalid, "r1 r2 r1"},
		{"Stockade's 404", responses{problem(404, "sku-not-found", "invalid", "")}, javaOutcome{Kind: "INVALID", Code: "sku-not-found"}, "r1 r1"},
		{"proxy's 409", responses{cannedResponse(409, `{"code":"conflict","kind":"rejected"}`, "")}, invalid, "r1 r1"},
		{"proxy's redirect", responses{page(302)}, invalid, "r1 r1"},
		{"proxy's 401", responses{page(401)}, invalid, "r1 r1"},
		{"proxy's 403", responses{page(403)}, invalid, "r1 r1"},
		{"proxy's 429", responses{page(429), created}, reserved, "r1 r1 r1"},
		{"proxy's Retry-After", responses{cannedResponse(429, "", outlastingDelay)}, javaOutcome{Kind: "UNKNOWN", IsOutcomeUnknown: true}, "r1 r1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var mu sync.Mutex
			var path []string
			settings := startJavaStubs(t, func(id string, w http.ResponseWriter, r *http.Request) {
				mu.Lock()
				respond, wantKey := created, "next"
				if len(path) < len(c.responses) {
					respond, wantKey = c.responses[len(path)], "first"
				}
				path = append(path, id)
				mu.Unlock()
				if key := r.Header.Get("Idempotency-Key"); key != wantKey || r.Proto != "HTTP/1.1" {
					t.Errorf("a request used %s and the key %q, want HTTP/1.1 and %q", r.Proto, key, wantKey)
				}
				respond(w, r)
			})
			if got := driver.reserve(settings, "first", checkoutSKU); got.javaOutcome != c.want {
				t.Errorf("reserve returned %+v, want %+v", got, c.want)
			}
			driver.reserve(settings, "next", checkoutSKU)
			mu.Lock()
			defer mu.Unlock()
			if got := strings.Join(path, " "); got != c.wantPath {
				t.Errorf("the requests went to %q, want %q", got, c.wantPath)
			}
		})
	}
}

// TestJavaExampleTrustsCAFile checks that the Java example trusts each CA in its file, and no other CA.
func TestJavaExampleTrustsCAFile(t *testing.T) {
	needJava(t)
	driver := startJavaDriver(t)
	respond := func(_ string, w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"id":"r-1","status":"reserved"}`)
	}
	first, second, other := startJavaStubs(t, respond), startJavaStubs(t, respond), startJavaStubs(t, respond)
	both := testfile.Write(t, "ca.crt", testfile.Read(t, first.CAFile)+testfile.Read(t, second.CAFile))
	for _, settings := range []javaSettings{first, second} {
		settings.CAFile = both
		if got := driver.reserve(settings, "key", checkoutSKU); got.Status != "reserved" {
			t.Errorf("reserve returned %+v, want a reservation", got)
		}
	}
	other.CAFile, other.TimeoutMillis = both, 2000
	if got := driver.reserve(other, "key", checkoutSKU); got.Kind != "TEMPORARY" && got.Kind != "UNKNOWN" {
		t.Errorf("reserve returned %+v for routers with another CA, want a failure after retries", got)
	}
	other.CAFile = testfile.Write(t, "empty.crt", "")
	if got := driver.reserve(other, "key", checkoutSKU); !strings.Contains(got.Message, "contains no certificate") {
		t.Errorf("reserve returned %+v for an empty CA file, want an error about the file", got)
	}
}

// startJavaStubs starts the stub routers r1 and r2 with a new CA, and returns the settings for them.
func startJavaStubs(t *testing.T, serve func(id string, w http.ResponseWriter, r *http.Request)) javaSettings {
	t.Helper()
	routers, authority := stubrouter.StartWithHandlers(t, func(id string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			serve(id, w, r)
		})
	})
	addresses := []string{"https://" + routers[0].HTTP, "https://" + routers[1].HTTP}
	return javaSettings{Addresses: addresses, CAFile: authority, TimeoutMillis: clitest.Timeout.Milliseconds()}
}
