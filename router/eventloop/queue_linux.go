//go:build !nethttp

package eventloop

import (
	"net"
	"sync"
)

// connQueue is a listener that passes existing connections to net/http.
type connQueue struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newConnQueue(capacity int) *connQueue {
	return &connQueue{conns: make(chan net.Conn, capacity), closed: make(chan struct{})}
}

// Accept implements net.Listener.
func (l *connQueue) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *connQueue) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *connQueue) Addr() net.Addr { return new(net.TCPAddr) }
