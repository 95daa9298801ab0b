// Package peekconn wraps a connection whose first bytes were read to detect its protocol, so that they can be read
// again.
package peekconn

import (
	"errors"
	"net"
)

// Conn is a connection that returns Peeked before any further data.
type Conn struct {
	net.Conn
	Peeked []byte // bytes that were already read from the underlying connection
}

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (int, error) {
	if len(c.Peeked) > 0 {
		n := copy(b, c.Peeked)
		c.Peeked = c.Peeked[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}

// NetConn returns the underlying connection, as tls.Conn does.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// CloseWrite ends the output of the underlying connection, if that connection supports it.
func (c *Conn) CloseWrite() error {
	if conn, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return conn.CloseWrite()
	}
	return errors.ErrUnsupported
}
