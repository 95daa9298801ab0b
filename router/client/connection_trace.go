package client

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"sync/atomic"
)

// connectionTrace follows how one request gets its connections. A redirect or a broken connection makes it need more
// than one. Without a connection, the request cannot have been sent. A custom Config.HTTP may report nothing.
type connectionTrace struct {
	node              *node
	source            connectionSource
	onFirstConnection func()          // It runs before the request is written, and may be nil.
	ended             <-chan struct{} // It is closed when the request has ended.

	isWaiting     atomic.Bool
	connsObtained atomic.Int32
	lastConn      atomic.Pointer[watchedConn]
}

type connectionTraceKey struct{}

// attach returns the context for the request. The caller must cancel ctx when the request has ended.
func (t *connectionTrace) attach(ctx context.Context) context.Context {
	t.ended = ctx.Done()
	return httptrace.WithClientTrace(context.WithValue(ctx, connectionTraceKey{}, t), &httptrace.ClientTrace{
		GetConn: func(string) { t.isWaiting.Store(true) },
		GotConn: func(info httptrace.GotConnInfo) {
			t.lastConn.Store(watchedConnOf(info.Conn))
			isFirst := t.connsObtained.Add(1) == 1
			t.isWaiting.Store(false)
			if isFirst && t.onFirstConnection != nil {
				t.onFirstConnection()
			}
		},
	})
}

// connectionTraceOf returns the trace of the request that caused a dial. Every request of the client has one.
func connectionTraceOf(ctx context.Context) *connectionTrace {
	return ctx.Value(connectionTraceKey{}).(*connectionTrace)
}

// recordRetirement records that the response is the last one on its connection. net/http closes the connection in the
// background, so the caller's next request could otherwise mark the replacement as an additional connection.
func (t *connectionTrace) recordRetirement() {
	if conn := t.lastConn.Load(); conn != nil {
		conn.onClose()
	}
}

// stillWaits reports whether the request needs a connection, and has neither obtained one nor ended.
func (t *connectionTrace) stillWaits() bool {
	select {
	case <-t.ended:
		return false
	default:
		return t.isWaiting.Load()
	}
}

// neverConnected reports whether a request that failed with err certainly had no connection. A dial error alone proves
// nothing, because net/http dials again if a reused connection breaks after the request was sent.
func (t *connectionTrace) neverConnected(err error) bool {
	dial, ok := errors.AsType[*net.OpError](err)
	return t.connsObtained.Load() == 0 && (t.isWaiting.Load() || ok && dial.Op == "dial")
}
