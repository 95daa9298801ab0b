//go:build !linux || nethttp

package eventloop

import (
	"net"
	"net/http"

	"golang.org/x/net/netutil"
)

// New returns a server with the handler and limits of server, for at most conns
// connections; further clients wait to be accepted.
func New(server *http.Server, conns int, secure Secure) Server {
	return &limited{server, conns, secure}
}

// limited is net/http with a limit of connections.
type limited struct {
	*http.Server
	conns  int
	secure Secure
}

// Serve implements Server.
func (l *limited) Serve(from net.Listener) error {
	return l.Server.Serve(l.secure.apply(netutil.LimitListener(from, l.conns)))
}
