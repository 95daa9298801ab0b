package eventloop

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// busyRequests is the number of requests from which a connection counts as busy. They cost about as much CPU time
	// as one TLS handshake.
	busyRequests = 50
	// busyLifetime is how long a connection stays open after it has become busy. A connection that was opened ahead
	// of a sale therefore lasts through the sale's opening.
	busyLifetime = time.Minute
	// retirementInterval is the shortest time between two retirements of a server.
	retirementInterval = 50 * time.Millisecond
)

// connUsage records how much a connection has been used.
type connUsage struct {
	requests  int       // It stops at busyRequests.
	busySince time.Time // It is valid once requests has reached busyRequests.
	isRetired bool
}

// handshakeListener is a listener whose TLS handshakes can wait for CPU time.
type handshakeListener interface {
	HasWaitingHandshakes() bool
}

// retirer decides when a server closes its old, busy connections, so that a TCP load balancer can assign their clients
// to other processes. DESIGN.md explains the rules. It is safe for concurrent use.
type retirer struct {
	lifetime   time.Duration
	handshakes handshakeListener         // It is nil without TLS.
	lastTurn   atomic.Pointer[time.Time] // It is nil before the first turn.
}

func newRetirer() *retirer { return &retirer{lifetime: busyLifetime} }

// watchHandshakes suspends retirements whenever handshakes wait at l. It must be called before the first request.
func (r *retirer) watchHandshakes(l net.Listener) { r.handshakes, _ = l.(handshakeListener) }

// countRequest counts a request of a connection, and reports whether its response must close the connection. The caller
// must have exclusive access to usage.
func (r *retirer) countRequest(usage *connUsage, now time.Time) (isLast bool) {
	switch {
	case usage.requests < busyRequests:
		usage.requests++
		usage.busySince = now
	case !usage.isRetired && now.Sub(usage.busySince) >= r.lifetime:
		usage.isRetired = r.tryTakeTurn(now)
	}
	return usage.isRetired
}

// tryTakeTurn reports whether a connection may be retired now. The turn is forfeited if handshakes are waiting, because
// the client's next request may be a confirmation, which would wait with them.
func (r *retirer) tryTakeTurn(now time.Time) bool {
	last := r.lastTurn.Load()
	if last != nil && now.Sub(*last) < retirementInterval {
		return false
	}
	if !r.lastTurn.CompareAndSwap(last, new(now)) {
		return false
	}
	return r.handshakes == nil || !r.handshakes.HasWaitingHandshakes()
}

// manage retires the connections of a server that does not share them with a loop.
func (r *retirer) manage(server *http.Server) {
	server.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		var mu sync.Mutex // It guards usage, because the requests of an HTTP/2 connection are concurrent.
		var usage connUsage
		return context.WithValue(ctx, lastRequestKey{}, func() bool {
			mu.Lock()
			defer mu.Unlock()
			return r.countRequest(&usage, time.Now())
		})
	}
	announceRetirement(server)
}

// lastRequestKey is the context key of a function that reports whether a request is the last one of its connection.
type lastRequestKey struct{}

// announceRetirement wraps the handler of server, so that the last response of a connection closes it. With HTTP/2,
// net/http sends GOAWAY instead of the header, and completes the requests in progress.
func announceRetirement(server *http.Server) {
	handler := server.Handler
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isLast, ok := r.Context().Value(lastRequestKey{}).(func() bool); ok && toleratesRetirement(r) && isLast() {
			w.Header().Set("Connection", "close")
		}
		handler.ServeHTTP(w, r)
	})
}

// toleratesRetirement reports whether the client of a request is known to move to a new connection without failing a call.
// With HTTP/2, the client must resend the requests that cross GOAWAY on the network, which many libraries do not do.
func toleratesRetirement(r *http.Request) bool {
	if r.ProtoMajor == 1 {
		return true
	}
	product, _, _ := strings.Cut(r.UserAgent(), "/")
	switch product {
	case "Go-http-client", "curl":
		return true
	case "", "node": // Stockade's PHP and TypeScript clients have no name of their own, but always send this header.
		return r.Header.Get("X-Timeout-Ms") != ""
	}
	return false
}
