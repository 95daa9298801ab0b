package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync"
	"time"
)

// This file sends requests on the client's own connections. The pool of net/http cannot replace it, because a request
// can leave that pool's queue only by being canceled. A cancellation also closes a connection that has just arrived.

// transport is the http.RoundTripper of a client without Config.HTTP. It is safe for concurrent use.
type transport struct {
	lifetime context.Context // Its end aborts the handshakes in progress.
	nodes    *nodeList
	dialer   *dialer

	mu    sync.Mutex
	pools map[endpoint]*pool
}

func newTransport(lifetime context.Context, nodes *nodeList, d *dialer) *transport {
	return &transport{lifetime: lifetime, nodes: nodes, dialer: d, pools: make(map[endpoint]*pool)}
}

// RoundTrip implements http.RoundTripper. The request's context must have a connectionTrace.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	trace := connectionTraceOf(req.Context())
	p := t.poolOf(endpoint{scheme: req.URL.Scheme, host: req.URL.Hostname(), port: req.URL.Port()})
	for {
		if trace.connsObtained.Load() > 0 { // The request has been redirected, or is being resent.
			trace.connectBy = time.Now().Add(minConnectionWait)
		}
		conn, err := acquireWithHooks(req.Context(), p, trace)
		if err != nil {
			return nil, err // The client's request bodies need no Close.
		}
		sentAt := time.Now()
		res, err := conn.RoundTrip(req)
		if err == nil {
			res.Body = &responseBody{ReadCloser: res.Body, conn: conn, isLast: res.Close}
			return res, nil
		}
		conn.discard()
		hasTimedOut := errors.Is(context.Cause(req.Context()), context.DeadlineExceeded)
		if conn.isReused && hasTimedOut && time.Since(sentAt) >= minSilenceBeforeProbes {
			p.probeIdleConnections(trace.node)
		}
		// The server may have closed an idle connection just as the request was sent, which is no failure of the node.
		if !conn.isReused || !canResend(req) {
			return nil, err
		}
		if req, err = withNewBody(req); err != nil {
			return nil, err
		}
	}
}

// acquireWithHooks acquires a connection, and records it in the trace. Like the transport of net/http, it calls the
// caller's httptrace hooks GetConn and GotConn.
func acquireWithHooks(ctx context.Context, p *pool, trace *connectionTrace) (*connection, error) {
	hooks := httptrace.ContextClientTrace(ctx)
	if hooks != nil && hooks.GetConn != nil {
		hooks.GetConn(p.endpoint.dialAddress())
	}
	conn, err := p.acquire(ctx, trace)
	if err != nil {
		return nil, err
	}
	trace.recordConnection() // The caller's hook may be slow, so this comes first.
	if hooks != nil && hooks.GotConn != nil {
		info := httptrace.GotConnInfo{Conn: conn.socket, Reused: conn.isReused}
		if !conn.idleSince.IsZero() {
			info.WasIdle, info.IdleTime = true, time.Since(conn.idleSince)
		}
		hooks.GotConn(info)
	}
	return conn, nil
}

// canResend reports whether a request is still wanted, and has no further effect if it is sent twice.
func canResend(req *http.Request) bool {
	isIdempotent := req.Method == http.MethodGet || req.Method == http.MethodHead || req.Header["Idempotency-Key"] != nil
	return isIdempotent && req.Context().Err() == nil
}

// withNewBody returns a copy of a request whose body has not been read.
func withNewBody(req *http.Request) (*http.Request, error) {
	if req.GetBody == nil {
		return req, nil
	}
	body, err := req.GetBody()
	if err != nil {
		return nil, err
	}
	resent := *req
	resent.Body = body
	return &resent, nil
}

func (t *transport) poolOf(e endpoint) *pool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pools[e] == nil {
		t.pools[e] = &pool{transport: t, endpoint: e}
	}
	return t.pools[e]
}

// CloseIdleConnections is called by the method of http.Client with the same name.
func (t *transport) CloseIdleConnections() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.pools {
		p.closeIdle()
	}
}

// responseBody returns its connection to the pool when it is closed.
type responseBody struct {
	io.ReadCloser
	conn   *connection // It is nil after Close.
	isLast bool        // The server retires the connection with this response.
}

// Close implements io.Closer.
func (b *responseBody) Close() error {
	err := b.ReadCloser.Close()
	switch {
	case b.conn == nil:
	case b.isLast:
		b.conn.forget()
	default:
		b.conn.release()
	}
	b.conn = nil
	return err
}
