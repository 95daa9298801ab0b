package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
)

// ErrPeerWithoutTLS is returned by ClientHandshake if the node does not use TLS and plaintext is allowed. The caller
// should dial again without TLS.
var ErrPeerWithoutTLS = errors.New("the node does not use TLS")

// ClientHandshake performs the TLS handshake on a connection that was dialed to a node, and verifies the node's
// identity. It closes the connection if it returns an error.
func (c *Certs) ClientHandshake(ctx context.Context, nc net.Conn, node string) (net.Conn, error) {
	t := tls.Client(nc, c.current.Load().tlsConfig(func(t *tls.Config) { t.ServerName = node + nodeDNSNameSuffix }))
	err := t.HandshakeContext(ctx)
	if err == nil {
		return t, nil
	}
	_ = nc.Close()
	// A node without TLS closes a connection whose first bytes it does not recognize.
	if c.allowPlaintext && isClosedByPeer(err) {
		return nil, ErrPeerWithoutTLS
	}
	return nil, fmt.Errorf("cannot verify that the process at %s is node %s: %w", nc.RemoteAddr(), node, err)
}

// isClosedByPeer reports whether err means that the peer closed or reset the connection.
func isClosedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}
