package peerhttp

import (
	"context"
	"net"
	"net/http"
	"time"
)

// abandonedRequestTimeout is how long a Pool still waits for a response that the caller no longer needs.
const abandonedRequestTimeout = time.Second

// Pool sends requests to one node over a limited number of connections. Further requests wait for their turn. It is safe
// for concurrent use.
type Pool struct {
	transport *http.Transport
	turns     chan struct{} // A semaphore for the requests that have been sent.
	unsent    unsentReads
}

// NewPool returns a pool of up to size connections. The caller must call CloseIdleConnections after the last request.
func NewPool(size int, dial func(context.Context) (net.Conn, error)) *Pool {
	transport := NewTransport(dial)
	transport.MaxIdleConnsPerHost = size
	transport.MaxConnsPerHost = size // The turns do not limit the dials, because a dial can outlast its request.
	return &Pool{
		transport: transport,
		turns:     make(chan struct{}, size),
		unsent:    unsentReads{byKey: make(map[string]*sharedRead)},
	}
}

// CloseIdleConnections closes the connections that have no request.
func (p *Pool) CloseIdleConnections() { p.transport.CloseIdleConnections() }

// CallPooled is like Call for a Pool. It returns as soon as ctx or reachable ends. reachable must end when the node is
// known to be unreachable.
//
// Canceling a request closes its connection. In a long queue, most requests get their turn just before their deadline, and
// each would then cost a TLS handshake. A request that was sent therefore outlives ctx by up to abandonedRequestTimeout.
func CallPooled[A any](ctx, reachable context.Context, p *Pool, path string, request any) (A, error) {
	var none A
	select {
	case p.turns <- struct{}{}:
	case <-ctx.Done():
		return none, context.Cause(ctx)
	case <-reachable.Done():
		return none, context.Cause(reachable)
	}
	return callInTurn[A](ctx, reachable, p, path, request)
}

// callInTurn sends a request for a caller that has a turn, and ends the turn when the connection is free again.
func callInTurn[A any](ctx, reachable context.Context, p *Pool, path string, request any) (A, error) {
	var none A
	r, err := newRequest(ctx, path, request)
	if err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		<-p.turns
		return none, err
	}

	var response A
	ended := make(chan error, 1)
	sending, cancel := context.WithCancel(reachable)
	go func() { // It ends with sending at the latest.
		defer cancel()
		ended <- roundTrip(p.transport, r.WithContext(sending), func(document A) error {
			response = document
			return nil
		})
		<-p.turns
	}()
	select {
	case err := <-ended:
		return response, err
	case <-ctx.Done():
		time.AfterFunc(abandonedRequestTimeout, cancel)
		return none, context.Cause(ctx)
	}
}
