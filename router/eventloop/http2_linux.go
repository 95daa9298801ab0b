//go:build !nethttp

package eventloop

import (
	"context"
	"crypto/tls"
	"math/rand/v2"
	"net"
	"net/http"
)

// http2Server serves the connections that have negotiated HTTP/2. No loop owns them. It is separate from the
// server for lent connections, which must keep accepting connections during a shutdown.
type http2Server struct {
	*http.Server
	queue *connQueue
}

// newHTTP2Server returns a server with the handler and the limits of another one.
func newHTTP2Server(template *http.Server, maxConns int) http2Server {
	return http2Server{
		Server: &http.Server{
			Handler:             template.Handler,
			ReadTimeout:         template.ReadTimeout,
			ReadHeaderTimeout:   template.ReadHeaderTimeout,
			WriteTimeout:        template.WriteTimeout,
			IdleTimeout:         template.IdleTimeout,
			MaxHeaderBytes:      template.MaxHeaderBytes,
			MaxHeaderValueCount: template.MaxHeaderValueCount,
			HTTP2:               template.HTTP2,
			ErrorLog:            template.ErrorLog,
			ConnContext:         withHTTP2Conn,
		},
		queue: newConnQueue(maxConns),
	}
}

// run serves until Shutdown or Close is called. No connection may be queued after that call.
func (s http2Server) run() {
	_ = s.Serve(s.queue) // It returns only ErrServerClosed.
	for len(s.queue.conns) > 0 {
		_ = (<-s.queue.conns).Close()
	}
}

// serveHTTP2 passes a request through the backlog of a loop, so that one order applies to both protocols.
func (s *loopServer) serveHTTP2(w http.ResponseWriter, r *http.Request) {
	class := s.handler.Class(r.Method, r.URL.EscapedPath())
	if class.IsUrgent() {
		s.handler.ServeHTTP(w, r)
		return
	}
	started := make(chan Delay, 1)
	queued := &queuedRequest{weight: weightOf(r.ContentLength), start: func(delay Delay) { started <- delay }}
	l := s.loops[rand.N(len(s.loops))] // The list was complete before the first connection was accepted.
	l.post(task{do: func() {
		queued.receivedAt = l.now
		l.backlog.add(class, queued)
	}})
	select {
	case delay := <-started:
		s.handler.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), delayKey{}, delay)))
	case <-r.Context().Done():
		panic(http.ErrAbortHandler) // Returning would count as an empty response with status 200.
	}
}

// tlsStateOf returns the state of a connection whose handshake is complete. It returns nil if the connection does not
// use TLS.
func tlsStateOf(c net.Conn) *tls.ConnectionState {
	secure, ok := c.(*tls.Conn)
	if !ok {
		return nil
	}
	return new(secure.ConnectionState())
}
