package stubrouter

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"stockade/tests/harness/proctest"
)

// FastPathChecker fails a test for each POST request that a router would pass from its event loop to net/http.
type FastPathChecker struct {
	Routers   []*proctest.Process
	Authority string // The path of the CA certificate.

	t       *testing.T
	mu      sync.Mutex
	remotes []string // The client's address, for each request.
}

// StartFastPathChecker starts two stub routers that respond to every POST request with a reservation.
func StartFastPathChecker(t *testing.T) *FastPathChecker {
	t.Helper()
	stub := &FastPathChecker{t: t}
	stub.Routers, stub.Authority = Start(t, stub.serve)
	return stub
}

// URL returns the base URL of the first router.
func (s *FastPathChecker) URL() string { return "https://" + s.Routers[0].HTTP }

func (s *FastPathChecker) serve(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	connection := r.Header.Get("Connection")
	keepAlive := connection == "" || strings.EqualFold(connection, "keep-alive")
	if r.Proto != "HTTP/1.1" || !keepAlive || r.ContentLength < 0 || r.Header.Get("Expect") != "" {
		s.t.Errorf("%s: want HTTP/1.1 with keep-alive, a Content-Length and no Expect, got %s with length %d and %v",
			r.URL.Path, r.Proto, r.ContentLength, r.Header)
	}
	s.mu.Lock()
	s.remotes = append(s.remotes, r.RemoteAddr)
	s.mu.Unlock()
	fmt.Fprint(w, `{"id":"r","status":"active"}`)
}

// Expect checks how many requests have arrived, and on how many connections.
func (s *FastPathChecker) Expect(requests, maxConnections int) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	connections := len(slices.Compact(slices.Sorted(slices.Values(s.remotes))))
	if len(s.remotes) != requests || connections > maxConnections {
		s.t.Errorf("got %d requests on %d connections, want %d requests on at most %d",
			len(s.remotes), connections, requests, maxConnections)
	}
}
