// Package connlimit limits the open connections of a listener. Unlike those of netutil.LimitListener, its connections
// give access to their sockets, which package certs needs to notice that a client has left.
package connlimit

import (
	"errors"
	"net"
	"sync"
	"syscall"
)

var errNoSocket = errors.New("the listener's connections are not sockets")

// Socket is a connection with a file descriptor.
type Socket interface {
	net.Conn
	syscall.Conn
}

// Conn is a connection that counts toward the limit of its listener.
type Conn struct {
	Socket
	// Release stops counting the connection. Close calls it. It may be called more than once.
	Release func()
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	defer c.Release()
	return c.Socket.Close()
}

// CloseWrite ends the output of the connection. net/http needs it after a request that it has not read completely,
// because Close then resets the connection, and the client never sees the end of the response.
func (c *Conn) CloseWrite() error {
	if socket, ok := c.Socket.(interface{ CloseWrite() error }); ok {
		return socket.CloseWrite()
	}
	return errors.ErrUnsupported
}

// Listener is a listener with a limit on its open connections.
type Listener struct {
	net.Listener
	slots     chan struct{} // It has one element for each open connection.
	closed    chan struct{}
	closeOnce sync.Once
}

// Listen returns a listener that has at most maxConns open connections, each of which is a *Conn. Further clients wait
// to be accepted. l must accept sockets.
func Listen(l net.Listener, maxConns int) *Listener {
	return &Listener{Listener: l, slots: make(chan struct{}, maxConns), closed: make(chan struct{})}
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case l.slots <- struct{}{}:
	case <-l.closed:
		return nil, net.ErrClosed
	}
	release := sync.OnceFunc(func() { <-l.slots })
	c, err := l.Listener.Accept()
	if err != nil {
		release()
		return nil, err
	}
	socket, ok := c.(Socket)
	if !ok {
		release()
		return nil, errors.Join(errNoSocket, c.Close())
	}
	return &Conn{Socket: socket, Release: release}, nil
}

// HasOpenConns reports whether a connection is open, or a call of Accept is waiting for one.
func (l *Listener) HasOpenConns() bool { return len(l.slots) > 0 }

// Close implements net.Listener.
func (l *Listener) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	return l.Listener.Close()
}
