package clients

import (
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
)

// connectionTracker records the connections that a stub server accepts.
type connectionTracker struct {
	server   *httptest.Server
	mu       sync.Mutex
	accepted []net.Conn
}

// trackConnections returns a tracker of the server's connections. The server must not have started yet.
func trackConnections(server *httptest.Server) *connectionTracker {
	tracker := &connectionTracker{server: server}
	server.Config.ConnState = func(conn net.Conn, state http.ConnState) {
		if state == http.StateNew {
			tracker.mu.Lock()
			defer tracker.mu.Unlock()
			tracker.accepted = append(tracker.accepted, conn)
		}
	}
	return tracker
}

// count returns the number of accepted connections, including the closed ones.
func (c *connectionTracker) count() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(len(c.accepted))
}

// closeAll closes the connections so that the client immediately sees them as closed. Close alone sends nothing while a
// process that another test is starting has a copy of the socket. A TLS connection sends an alert in any case.
func (c *connectionTracker) closeAll() {
	c.mu.Lock()
	for _, conn := range c.accepted {
		if plain, ok := conn.(*net.TCPConn); ok {
			_ = plain.CloseWrite() // The connection may already be closed.
		}
	}
	c.mu.Unlock()
	c.server.CloseClientConnections()
}
