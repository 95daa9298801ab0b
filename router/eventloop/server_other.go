//go:build !linux || nethttp

package eventloop

import (
	"net"
	"net/http"

	"stockade/internal/connlimit"
)

// New returns a server with the handler and the limits of server.
func New(server *http.Server, cfg Config) Server {
	AnnounceIdleTimeout(server)
	s := &limitedServer{server, cfg.MaxConns, cfg.Secure, newRetirer()}
	s.retirer.manage(server)
	return s
}

// limitedServer is a net/http server with a limit on its connections.
type limitedServer struct {
	*http.Server
	maxConns int
	secure   TLSWrapper
	retirer  *retirer
}

// Serve implements Server.
func (s *limitedServer) Serve(l net.Listener) error {
	l = s.secure.apply(connlimit.Listen(l, s.maxConns))
	s.retirer.watchHandshakes(l)
	return s.Server.Serve(l)
}
