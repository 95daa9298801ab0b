//go:build !linux || nethttp

package eventloop

import (
	"context"
	"net"
	"net/http"
	"time"
)

// New returns a server with the handler and the limits of server.
func New(server *http.Server, cfg Config) Server {
	s := newNetHTTPServer(server, cfg)
	s.retirer = newRetirer()
	server.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		var usage connUsage // Only HTTP/1 requests are counted, and those of one connection are never concurrent.
		return context.WithValue(ctx, lastRequestKey{}, func() bool { return s.retirer.countRequest(&usage, time.Now()) })
	}
	announceRetirement(server)
	return s
}
