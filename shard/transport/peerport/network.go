package peerport

import (
	"context"
	"errors"
	"net"

	"stockade/internal/certs"
	"stockade/internal/keepalive"
)

// Network opens a node's peer port and dials the peer ports of other nodes. All connections between nodes are
// created here, so a Network that uses TLS secures all of their traffic.
//
// Implementations are safe for concurrent use. Connections must support
// deadlines.
type Network interface {
	// Listen opens the peer port.
	Listen(addr string) (net.Listener, error)
	// Dial connects to the peer port of a node. It verifies the node's identity if the network can do so. It fails
	// when ctx ends.
	Dial(ctx context.Context, node, addr string) (net.Conn, error)
}

// TCP is the Network that real nodes use. If Certs is set, its connections use TLS.
type TCP struct {
	Certs *certs.Certs // nil disables TLS
	// TLSObserver observes the handshakes of incoming connections. It may be nil.
	TLSObserver certs.Observer
	// Listener is the peer port, if it is already open. If it is nil, Listen opens the port.
	Listener net.Listener
}

// Listen implements Network.
func (t TCP) Listen(addr string) (l net.Listener, err error) {
	l = t.Listener
	if l == nil {
		l, err = net.Listen("tcp", addr)
	}
	if err != nil || t.Certs == nil {
		return l, err
	}
	return t.Certs.Listen(l, certs.PeerPort, t.TLSObserver), nil
}

// Dial implements Network.
func (t TCP) Dial(ctx context.Context, node, addr string) (net.Conn, error) {
	d := keepalive.NewDialer(keepalive.NodeTimeout)
	c, err := d.DialContext(ctx, "tcp", addr)
	if err != nil || t.Certs == nil {
		return c, err
	}
	c, err = t.Certs.ClientHandshake(ctx, c, node)
	if errors.Is(err, certs.ErrPeerWithoutTLS) {
		return d.DialContext(ctx, "tcp", addr)
	}
	return c, err
}
