// Package peekconn has connections whose first bytes were read to find out what they are.
package peekconn

import "net"

// Conn gives back what was read of a connection before what follows.
type Conn struct {
	net.Conn
	Head []byte // what was read
}

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (int, error) {
	if len(c.Head) > 0 {
		n := copy(b, c.Head)
		c.Head = c.Head[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}

// NetConn returns the underlying connection, as tls.Conn does.
func (c *Conn) NetConn() net.Conn { return c.Conn }
