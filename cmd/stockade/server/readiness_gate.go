package server

import (
	"encoding/json"
	"net/http"
	"sync/atomic"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/eventloop"
	"stockade/router/httpapi"
	"stockade/router/problems"
)

// startupGate is an HTTP handler that responds with "not ready" until open is called. It lets a port listen
// before the API exists, because a new node may have to wait for other nodes. It is safe for concurrent use.
type startupGate struct {
	handler     atomic.Pointer[http.Handler]
	isAdminPort bool
}

// open makes the gate pass all requests to h.
func (g *startupGate) open(h http.Handler) { g.handler.Store(&h) }

func (g *startupGate) isOpen() bool { return g.handler.Load() != nil }

// ServeAsync implements eventloop.Handler.
func (g *startupGate) ServeAsync(x *eventloop.Exchange) bool {
	if h := g.handler.Load(); h != nil {
		if h, ok := (*h).(eventloop.Handler); ok {
			return h.ServeAsync(x)
		}
	}
	return false
}

// Class implements eventloop.Handler.
func (g *startupGate) Class(method, path string) allocator.Class {
	if h := g.handler.Load(); h != nil {
		if h, ok := (*h).(eventloop.Handler); ok {
			return h.Class(method, path)
		}
	}
	return allocator.ClassInternal // The client must learn at once that it needs another node.
}

// ServeHTTP implements http.Handler.
func (g *startupGate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h := g.handler.Load(); h != nil {
		(*h).ServeHTTP(w, r)
		return
	}
	w.Header().Set("Request-Id", httpapi.RequestID(r)) // Every response has a request ID.
	if r.URL.Path == "/livez" {
		w.Write([]byte("live\n"))
		return
	}
	w.Header().Set("Content-Type", api.ProblemType)
	w.Header().Set("Retry-After", "1")
	w.Header().Set(api.HeaderNodeStarting, "true")
	w.WriteHeader(http.StatusServiceUnavailable)
	starting := &problems.Error{Code: problems.NotReady, Detail: "the node is still starting. Retry shortly"}
	// A write error means that the client has disconnected.
	_ = json.NewEncoder(w).Encode(problems.Describe(starting, problems.Origin{WantsSummary: g.isAdminPort}))
}
