//go:build !linux || nethttp

package eventloop

import "net/http"

// New returns a server with the handler and the limits of server.
func New(server *http.Server, cfg Config) Server {
	s := newNetHTTPServer(server, cfg)
	s.retirer = newRetirer()
	s.retirer.manage(server)
	return s
}
