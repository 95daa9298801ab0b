package peerport

import (
	"context"
	"errors"
	"net"
	"time"

	"stockade/internal/certs"
)

// Network is how a node listens on its peer port and reaches those of others.
// It is the one place where streams are made, so it is also where they are
// secured: a Network whose connections are TLS secures everything.
//
// Implementations are safe for concurrent use. Connections must support
// deadlines.
type Network interface {
	// Listen opens the peer port.
	Listen(addr string) (net.Listener, error)
	// Dial connects to the peer port of a node, and to no other node's if that can be
	// told. It gives up when ctx ends.
	Dial(ctx context.Context, node, addr string) (net.Conn, error)
}

// keepAlive finds connections to machines that vanished without a word.
const keepAlive = 5 * time.Second

// TCP is the Network of real nodes. With certificates, connections are TLS.
type TCP struct {
	Certs *certs.Certs // nil: none
	// Refused is told of connections to the port without a valid certificate.
	Refused func(from net.Addr, why error)
	// Listener is the open peer port; nil: Listen opens it.
	Listener net.Listener
}

// Listen implements Network.
func (t TCP) Listen(addr string) (l net.Listener, err error) {
	if l = t.Listener; l == nil {
		l, err = net.Listen("tcp", addr)
	}
	if err != nil || t.Certs == nil {
		return l, err
	}
	return t.Certs.Listen(l, certs.Peers, t.Refused), nil
}

// Dial implements Network.
func (t TCP) Dial(ctx context.Context, node, addr string) (net.Conn, error) {
	d := net.Dialer{KeepAlive: keepAlive}
	c, err := d.DialContext(ctx, "tcp", addr)
	if err != nil || t.Certs == nil {
		return c, err
	}
	if c, err = t.Certs.Secure(ctx, c, node); errors.Is(err, certs.ErrPlain) {
		return d.DialContext(ctx, "tcp", addr)
	}
	return c, err
}
