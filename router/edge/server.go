package edge

import (
	"context"
	"net"
	"net/http"
)

// Handler is an http.Handler that can serve some requests without blocking.
type Handler interface {
	http.Handler
	// ServeAsync starts to answer a request, or returns false to leave it to ServeHTTP. It must not
	// block, and must read the body, which is in memory. Once the answer is decided, finish must be
	// called, exactly once and on any goroutine, with a function that writes it. That function runs
	// on the loop and must not block either. w and r, except its body, may be used until it
	// returns.
	//
	// When the client leaves, the request's context is canceled, and finish must be called at once.
	ServeAsync(w http.ResponseWriter, r *http.Request, finish func(answer func())) bool
}

// Server has the methods of *http.Server that a program needs, with the same meaning.
type Server interface {
	Serve(l net.Listener) error
	Shutdown(ctx context.Context) error
	Close() error
}

// Secure adds TLS to a listener. The returned listener accepts a *tls.Conn whose handshake is complete, or a connection
// without TLS. Each layer that it adds to a connection must expose the one below with a NetConn method, as tls.Conn
// does. A nil Secure means that the server does not use TLS.
type Secure func(net.Listener) net.Listener

// apply returns the listener from which the server accepts its connections.
func (secure Secure) apply(l net.Listener) net.Listener {
	if secure == nil {
		return l
	}
	return secure(l)
}
