package peerport

import (
	"bytes"
	"net"
	"sync"

	"stockade/internal/certs"
)

// maxHTTPConns bounds the connections for HTTP requests. A node keeps a few to each other one.
const maxHTTPConns = 2048

// connSet keeps the open connections of a port, so that all can be closed at once.
type connSet struct {
	mu        sync.Mutex
	open      map[*trackedConn]struct{}
	httpConns map[*trackedConn]struct{} // those for HTTP requests, see ask
	closed    bool
}

// trackedConn leaves its set when it is closed.
type trackedConn struct {
	net.Conn
	set *connSet
}

// add tracks c and returns the connection to use instead. When the set is
// closed already, so is c.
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

// markHTTP notes that a connection is for HTTP requests. When there are too many, any of the others is closed, so that
// a stranger with many connections can't shut the cluster's nodes out for long.
func (s *connSet) markHTTP(c *trackedConn) (evicted bool) {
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

// CheckNode returns an error if the process on the other side, which has dialled, may not call itself a node.
func (c *trackedConn) CheckNode(node string) error { return certs.CheckNode(c.Conn, node) }

// Unproven reports whether that process has come without a certificate, while the cluster turns secure.
func (c *trackedConn) Unproven() bool { return certs.Unproven(c.Conn) }

// closeAll closes every connection, and each that is added later.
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

// httpConn is a connection for HTTP requests.
type httpConn struct {
	*trackedConn
	onRejected func(from net.Addr, answer string) // told of requests that no node sends
}

// Write implements net.Conn. The server answers what it can't read by itself, so only this sees all answers.
func (c *httpConn) Write(b []byte) (int, error) {
	const status = len("HTTP/1.1 ")
	if len(b) > status && bytes.HasPrefix(b, []byte("HTTP/1.")) && b[status] == '4' {
		line, _, _ := bytes.Cut(b[status:], []byte("\r\n"))
		c.onRejected(c.RemoteAddr(), string(line))
	}
	return c.trackedConn.Write(b)
}

// connQueue is a net.Listener whose connections come from push. Close makes
// Accept fail, and closes what was not accepted.
type connQueue struct {
	addr  net.Addr
	queue chan net.Conn
	done  chan struct{}
	once  sync.Once
}

// acceptBacklog is how many connections wait for Accept before more are closed.
const acceptBacklog = 64

func newConnQueue(addr net.Addr) *connQueue {
	return &connQueue{addr: addr, queue: make(chan net.Conn, acceptBacklog), done: make(chan struct{})}
}

// push hands a connection over. It does not block: one too many is closed.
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
