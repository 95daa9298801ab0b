package eventloop

import (
	"context"
	"net"
	"net/http"
)

// NewWithoutLoops returns a server that uses only net/http, and retires no connections. In all other respects, clients
// see the same behavior as with New. server must not be used otherwise.
func NewWithoutLoops(server *http.Server, cfg Config) Server { return newNetHTTPServer(server, cfg) }

// netHTTPServer implements Server with net/http alone.
type netHTTPServer struct {
	*http.Server
	cfg     Config
	drain   *drain
	retirer *retirer // It is nil if the server retires no connections.
}

func newNetHTTPServer(server *http.Server, cfg Config) *netHTTPServer {
	s := &netHTTPServer{Server: server, cfg: cfg, drain: newDrain()}
	server.ConnContext = withHTTP2Conn
	rejectInvalidTargets(server)
	announceIdleTimeout(server)
	s.drain.manage(server)
	return s
}

// Serve implements Server.
func (s *netHTTPServer) Serve(l net.Listener) error {
	l = s.cfg.Secure.apply(s.drain.listen(l, s.cfg.MaxConns))
	if s.retirer != nil {
		s.retirer.watchHandshakes(l)
	}
	return s.Server.Serve(http2Listener{l})
}

// Shutdown implements Server.
func (s *netHTTPServer) Shutdown(ctx context.Context) error {
	s.drain.run(ctx)
	return s.Server.Shutdown(ctx)
}

// closeAfterResponseIf wraps the handler of server, so that a response closes its connection if isLast reports true for
// the request. An HTTP/2 connection still serves all requests that its client has sent before it learns of the end.
func closeAfterResponseIf(server *http.Server, isLast func(*http.Request) bool) {
	handler := server.Handler
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isLast(r) {
			announceEnd(w, r)
		}
		handler.ServeHTTP(w, r)
	})
}

// announceEnd makes the response to a request ask the client to stop using the connection.
func announceEnd(w http.ResponseWriter, r *http.Request) {
	if c := http2ConnOf(r); c != nil {
		c.announceEnd()
		return
	}
	w.Header().Set("Connection", "close")
}
