package peerport

import (
	"bytes"
	"net"
	"sync"

	"stockade/internal/certs"
)

// maxHTTPConns limits the incoming connections for HTTP requests. It allows for the reads of ten processes.
const maxHTTPConns = 2048

// connSet tracks the open connections of a port, so that they can all be closed at once.
type connSet struct {
	mu        sync.Mutex
	open      map[*trackedConn]struct{}
	httpConns map[*trackedConn]struct{} // the subset that carries HTTP requests
	closed    bool
}

// trackedConn is a connection that removes itself from its connSet when it is closed.
type trackedConn struct {
	net.Conn
	set *connSet
}

// add tracks c, and returns the connection to use in its place. If the set is already closed, add closes c.
func (s *connSet) add(c net.Conn) *trackedConn {
	t := &trackedConn{Conn: c, set: s}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = c.Close()
		return t
	}
	if s.open == nil {
		s.open = make(map[*trackedConn]struct{})
	}
	s.open[t] = struct{}{}
	return t
}

// markHTTPAndEvictIfFull records that c carries HTTP requests. If there are too many such connections, it closes an
// arbitrary other one and returns true. An unauthenticated client with many connections therefore cannot lock out the
// cluster's nodes for long.
func (s *connSet) markHTTPAndEvictIfFull(c *trackedConn) (evicted bool) {
	var other *trackedConn
	s.mu.Lock()
	if s.httpConns == nil {
		s.httpConns = make(map[*trackedConn]struct{})
	}
	if len(s.httpConns) == maxHTTPConns {
		for other = range s.httpConns {
			break
		}
		delete(s.httpConns, other)
	}
	s.httpConns[c] = struct{}{}
	s.mu.Unlock()
	if other != nil {
		_ = other.Close()
	}
	return other != nil
}

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	c.set.mu.Lock()
	delete(c.set.open, c)
	delete(c.set.httpConns, c)
	c.set.mu.Unlock()
	return c.Conn.Close()
}

// NetConn returns the underlying connection.
func (c *trackedConn) NetConn() net.Conn { return c.Conn }

// CheckNode returns an error if the process that dialed this connection is not allowed to identify itself as node.
func (c *trackedConn) CheckNode(node string) error { return certs.VerifyPeerIsNode(c.Conn, node) }

// IsUnauthenticated reports whether the peer connected without a certificate, which is allowed while the cluster
// migrates to TLS.
func (c *trackedConn) IsUnauthenticated() bool { return certs.IsPlaintextOnTLSPort(c.Conn) }

// closeAll closes every tracked connection, and makes add close all later ones.
func (s *connSet) closeAll() {
	s.mu.Lock()
	s.closed = true
	open := s.open
	s.open = nil
	s.mu.Unlock()
	for c := range open {
		_ = c.Conn.Close()
	}
}

// httpConn is a connection for HTTP requests that reports 4xx responses. Nodes never send requests that cause them.
type httpConn struct {
	*trackedConn
	on4xxResponse func(from net.Addr, status string)
}

// Write implements net.Conn. It detects 4xx responses here, because the HTTP server rejects malformed requests
// without calling a handler.
func (c *httpConn) Write(b []byte) (int, error) {
	const status = len("HTTP/1.1 ")
	if len(b) > status && bytes.HasPrefix(b, []byte("HTTP/1.")) && b[status] == '4' {
		line, _, _ := bytes.Cut(b[status:], []byte("\r\n"))
		c.on4xxResponse(c.RemoteAddr(), string(line))
	}
	return c.trackedConn.Write(b)
}

// connQueue is a net.Listener whose connections come from push. Close makes Accept fail, and closes the connections
// that are still queued.
type connQueue struct {
	addr  net.Addr
	queue chan net.Conn
	done  chan struct{}
	once  sync.Once
}

// acceptBacklog limits the connections that wait for Accept.
const acceptBacklog = 64

func newConnQueue(addr net.Addr) *connQueue {
	return &connQueue{addr: addr, queue: make(chan net.Conn, acceptBacklog), done: make(chan struct{})}
}

// push queues a connection for Accept. It does not block, and closes c if the queue is full or closed.
func (q *connQueue) push(c net.Conn) {
	select {
	case <-q.done:
	default:
		select {
		case q.queue <- c:
			return
		default:
		}
	}
	_ = c.Close()
}

// Accept implements net.Listener.
func (q *connQueue) Accept() (net.Conn, error) {
	select {
	case c := <-q.queue:
		return c, nil
	case <-q.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (q *connQueue) Close() error {
	q.once.Do(func() {
		close(q.done)
		for {
			select {
			case c := <-q.queue:
				_ = c.Close()
			default:
				return
			}
		}
	})
	return nil
}

// Addr implements net.Listener.
func (q *connQueue) Addr() net.Addr { return q.addr }
