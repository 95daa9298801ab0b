package eventloop

import (
	"context"
	"net"
	"net/http"

	"stockade/allocator"
)

// Handler is an http.Handler that can serve requests while their connections stay on an event loop.
type Handler interface {
	http.Handler
	// ServeAsync starts to serve a request, or returns false to leave it to ServeHTTP. It must not block. If it
	// returns true, the handler must call x.Go, or else x.Finish once the response is decided. If the client
	// disconnects, which Request.Context and x.Pending report, the handler must finish immediately.
	ServeAsync(x *Exchange) bool
	// Class returns the class of the requests with a method and an escaped path. It must not block. A server that is
	// short of CPU time starts urgent requests at once, and queues the others, with new demand before reads.
	Class(method, path string) allocator.Class
}

// Server has the methods of *http.Server that a program needs, with the same meaning. However, Shutdown first
// gives each open connection the time to send one more request, whose response closes the connection.
type Server interface {
	Serve(l net.Listener) error
	Shutdown(ctx context.Context) error
	Close() error
}

// Config has the settings that an http.Server lacks.
type Config struct {
	MaxConns int // The server accepts at most this many connections at a time, and further clients wait.
	Secure   TLSWrapper
	// HostsReplicas is true if other processes wait for this one. The loops then leave cores for their messages. On a
	// single core, those messages go before further requests, at the cost of smaller batches.
	HostsReplicas bool
}

// TLSWrapper adds TLS to a listener. The returned listener accepts a *tls.Conn whose handshake is complete, or a
// connection without TLS. Each layer that it adds to a connection must expose the one below with a NetConn method,
// as tls.Conn does. A nil TLSWrapper means that the server does not use TLS.
type TLSWrapper func(net.Listener) net.Listener

// apply returns the listener from which the server accepts its connections.
func (secure TLSWrapper) apply(l net.Listener) net.Listener {
	if secure == nil {
		return l
	}
	return secure(l)
}
