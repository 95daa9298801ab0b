package httpapi

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"stockade/internal/testutil/fuzzing"
)

// These constants limit the memory for handling a request, including its response and its log lines. The measured
// maximum was 41 KiB, nearly all of it independent of the request.
const handlerAllocPerByte, handlerAllocBase = 64, 1 << 20

// FuzzTarget sends requests with arbitrary paths, queries and headers. Every response must match the OpenAPI
// document, and none may be a server error.
func FuzzTarget(f *testing.F) {
	for _, seed := range [][2]string{
		{"GET", "/v1/skus?prefix=d&limit=5&cursor=MWE&with=available"},
		{"GET", "/v1/skus/demo"},
		{"GET", "/v1/skus/d%65mo/availability?consistency=strong"},
		{"GET", "/v1/skus/demo/audit"},
		{"POST", "/v1/skus/demo/pause"},
		{"POST", "/v1/skus//resume?x=%"},
		{"GET", "/v1/reservations/r-000g000000006st8"},
		{"POST", "/v1/reservations/R-000G000000006ST8/cancel"},
		{"GET", "/v1/nodes"},
		{"GET", "/v1/cluster"},
		{"GET", "/readyz?verbose"},
		{"GET", "/readyz?%ff=1"},
		{"DELETE", "/v1/../v1/skus/%2e%2e"},
	} {
		f.Add(seed[0], seed[1], "key-1", "500", `"1"`)
	}
	f.Fuzz(func(t *testing.T, method, target, key, timeout, match string) {
		u, err := url.ParseRequestURI(target)
		if err != nil {
			return // net/http rejects such a request itself.
		}
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Method, r.URL, r.RequestURI = method, u, target
		r.Header.Set(headerIdempotencyKey, key)
		r.Header.Set(headerTimeout, timeout)
		r.Header.Set(headerIfMatch, match)
		h, rec := newHarness(t), httptest.NewRecorder()
		handler := h.admin
		if isForDataPort(r) {
			handler = h.data
		}
		input := []byte(method + target + key + timeout + match)
		fuzzing.CheckAllocationBound(t, input, handlerAllocPerByte, handlerAllocBase, func() { handler.ServeHTTP(rec, r) })
		a := &testResponse{Response: rec.Result(), t: t, body: rec.Body.Bytes()}
		checkAgainstOpenAPI(t, r, a)
		if a.StatusCode >= http.StatusInternalServerError {
			t.Errorf("%s %s returned status %d, want less than 500: %s", method, target, a.StatusCode, a.body)
		}
	})
}
