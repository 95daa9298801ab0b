package server

import (
	"encoding/json"
	"net/http"
	"sync/atomic"

	"stockade/router/api"
	"stockade/router/eventloop"
	"stockade/router/httpapi"
	"stockade/router/httpapi/problems"
)

// readinessGate answers "not ready" until open is called. A server listens before it can
// serve, because a node may wait for others at its first start. It is safe for
// concurrent use.
type readinessGate struct {
	handler          atomic.Pointer[http.Handler]
	closeConnections atomic.Bool // clients shall take their next request elsewhere
}

// open lets requests through to h.
func (g *readinessGate) open(h http.Handler) { g.handler.Store(&h) }

// ServeAsync implements eventloop.Handler.
func (g *readinessGate) ServeAsync(x *eventloop.Exchange) bool {
	x.Response.Close = g.closeConnections.Load() // see part
	if h := g.handler.Load(); h != nil {
		if h, ok := (*h).(eventloop.Handler); ok {
			return h.ServeAsync(x)
		}
	}
	return false
}

// closeConnectionIfStopping has the connection closed after the answer when the process is about to stop: one that a
// client uses again could be closed while a request is on its way.
func (g *readinessGate) closeConnectionIfStopping(w http.ResponseWriter) {
	if g.closeConnections.Load() {
		w.Header().Set("Connection", "close")
	}
}

// ServeHTTP implements http.Handler.
func (g *readinessGate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.closeConnectionIfStopping(w)
	if h := g.handler.Load(); h != nil {
		(*h).ServeHTTP(w, r)
		return
	}
	w.Header().Set("Request-Id", httpapi.RequestID(r)) // every answer has one
	if r.URL.Path == "/livez" {
		w.Write([]byte("live\n"))
		return
	}
	w.Header().Set("Content-Type", api.ProblemType)
	w.Header().Set("Retry-After", "1")
	w.WriteHeader(http.StatusServiceUnavailable)
	_ = json.NewEncoder(w).Encode(problems.New(problems.NotReady, "The node is still starting. Retry shortly.")) // the client may be gone
}
