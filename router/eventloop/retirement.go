package eventloop

import (
	"context"
	"net"
	"net/http"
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
	connContext := server.ConnContext
	server.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		var mu sync.Mutex // The requests of an HTTP/2 connection are concurrent.
		var usage connUsage
		return context.WithValue(connContext(ctx, c), lastRequestKey{}, func() bool {
			mu.Lock()
			defer mu.Unlock()
			return r.countRequest(&usage, time.Now())
		})
	}
	announceRetirement(server)
}

// lastRequestKey is the context key of a function that reports whether a request is the last one of its connection.
type lastRequestKey struct{}

// announceRetirement wraps the handler of server, so that the last response of a connection announces its end.
func announceRetirement(server *http.Server) {
	closeAfterResponseIf(server, func(r *http.Request) bool {
		isLast, ok := r.Context().Value(lastRequestKey{}).(func() bool)
		return ok && isLast()
	})
}
