package client

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// connectionTrace says which connection a request needs, and follows how the request gets it. A redirect or a broken
// connection makes it need more than one. Without a connection, the request cannot have been sent.
type connectionTrace struct {
	node              *node
	group             groupID
	connectBy         time.Time   // When the request stops waiting for a connection.
	isTooLate         func() bool // It reports whether the request must no longer be sent, and may be nil.
	onFirstConnection func()      // It runs before the request is written, and may be nil.

	isReported    atomic.Bool // The transport reports its connections. A custom Config.HTTP may report nothing.
	connsObtained atomic.Int32
}

type connectionTraceKey struct{}

// attach returns the context for a request of the client.
func (t *connectionTrace) attach(ctx context.Context, c *Client) context.Context {
	ctx = context.WithValue(ctx, connectionTraceKey{}, t)
	if !c.hasCustomHTTP {
		t.isReported.Store(true)
		return ctx
	}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { t.isReported.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { t.recordConnection() },
	})
}

// connectionTraceOf returns the trace of a request. Every request of the client has one.
func connectionTraceOf(ctx context.Context) *connectionTrace {
	return ctx.Value(connectionTraceKey{}).(*connectionTrace)
}

// recordConnection records that the request is about to be written.
func (t *connectionTrace) recordConnection() {
	if t.connsObtained.Add(1) == 1 && t.onFirstConnection != nil {
		t.onFirstConnection()
	}
}

// neverConnected reports whether a request that failed with err certainly had no connection. A dial error alone proves
// nothing, because the transport dials again if a reused connection breaks after the request was sent.
func (t *connectionTrace) neverConnected(err error) bool {
	dial, ok := errors.AsType[*net.OpError](err)
	return t.connsObtained.Load() == 0 && (t.isReported.Load() || ok && dial.Op == "dial")
}
