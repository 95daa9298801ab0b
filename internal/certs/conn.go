package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"sync"
	"syscall"
	"time"

	"stockade/internal/peekconn"
)

const (
	// handshakeTimeout limits the time for the TLS handshake of an incoming connection.
	handshakeTimeout = 5 * time.Second

	// maxPendingHandshakes limits the concurrent handshakes on one port. The limit is high, because legitimate
	// clients are also rejected when it is reached. Each handshake uses 8 KB of memory, or 40 KB if the client
	// sends maxHandshakeBytes.
	maxPendingHandshakes = 4096

	// maxHandshakeBytes limits how much a client may send during its handshake. A client with a certificate from
	// this package sends 2.1 KiB. One with a chain of three 4,096-bit RSA certificates sends 6.6 KiB.
	maxHandshakeBytes = 16 << 10

	// tlsHandshakeByte is the first byte that a TLS client sends. Neither HTTP nor package peernet starts with it.
	tlsHandshakeByte = 0x16

	// tlsRequiredResponse is sent to a client that uses plain HTTP on a TLS port.
	tlsRequiredResponse = "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\nThis port requires TLS: use https://\n"
)

var (
	// ErrPeerWithoutTLS is returned by ClientHandshake if the node does not use TLS and plaintext is allowed. The
	// caller should dial again without TLS.
	ErrPeerWithoutTLS = errors.New("the node does not use TLS")

	// ErrNoHandshake is the rejection reason for a connection that closed or timed out before it completed a
	// handshake. The health checks of load balancers cause such connections.
	ErrNoHandshake = errors.New("the connection closed or timed out before the handshake")

	// ErrTooManyHandshakes is the rejection reason for a connection that arrives while too many handshakes are in
	// progress.
	ErrTooManyHandshakes = errors.New("too many pending handshakes")
)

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

// Listener wraps another listener, and returns each connection only after its TLS handshake is complete. Handshakes
// run concurrently, so an idle client does not delay other clients.
//
// A Listener runs one goroutine that accepts, and one for each handshake. Close ends them.
type Listener struct {
	net.Listener
	certs      *Certs
	kind       PortKind
	onRejected func(from net.Addr, reason error)

	ctx            context.Context // canceled by Close
	cancel         context.CancelFunc
	handshakeSlots chan struct{} // semaphore for the handshakes in progress
	readyConns     chan net.Conn
	acceptErrs     chan error // errors of the wrapped listener
	goroutines     sync.WaitGroup
}

// Listen returns a Listener that adds TLS to l. It calls onRejected for each connection that it rejects.
func (c *Certs) Listen(l net.Listener, k PortKind, onRejected func(from net.Addr, reason error)) *Listener {
	s := &Listener{
		Listener: l, certs: c, kind: k, onRejected: onRejected,
		handshakeSlots: make(chan struct{}, maxPendingHandshakes), readyConns: make(chan net.Conn), acceptErrs: make(chan error),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.goroutines.Go(s.run)
	return s
}

func (l *Listener) run() {
	for l.ctx.Err() == nil {
		nc, err := l.Listener.Accept()
		if err == nil {
			l.startHandshake(nc)
			continue
		}
		select {
		case l.acceptErrs <- err: // the caller of Accept pauses before the next attempt
		case <-l.ctx.Done():
		}
	}
}

// startHandshake runs the handshake of nc on a new goroutine. It rejects nc if too many handshakes are in progress.
func (l *Listener) startHandshake(nc net.Conn) {
	select {
	case l.handshakeSlots <- struct{}{}:
		l.goroutines.Go(func() { l.handshakeAndDeliver(nc) })
	default:
		_ = nc.Close()
		l.onRejected(nc.RemoteAddr(), ErrTooManyHandshakes)
	}
}

// handshakeAndDeliver performs the handshake of nc and passes the connection to Accept, or closes it after a
// failure.
func (l *Listener) handshakeAndDeliver(nc net.Conn) {
	c, err := l.handshake(nc)
	<-l.handshakeSlots
	if err != nil {
		_ = nc.Close()
		if isClosedByPeer(err) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, net.ErrClosed) {
			err = ErrNoHandshake
		}
		if l.ctx.Err() == nil {
			l.onRejected(nc.RemoteAddr(), err)
		}
		return
	}
	select {
	case l.readyConns <- c:
	case <-l.ctx.Done():
		_ = nc.Close()
	}
}

func (l *Listener) handshake(nc net.Conn) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(l.ctx, handshakeTimeout)
	defer cancel()
	if l.certs.allowPlaintext {
		p, err := peekFirstByte(ctx, nc)
		if err != nil || p.Peeked[0] != tlsHandshakeByte {
			return p, err
		}
		nc = p
	}
	b := &limitedConn{Conn: nc, remaining: maxHandshakeBytes}
	t := tls.Server(b, l.certs.current.Load().serverConfigs[l.kind])
	err := t.HandshakeContext(ctx)
	b.remaining = math.MaxInt
	var noTLS tls.RecordHeaderError
	if errors.As(err, &noTLS) && noTLS.Conn != nil {
		_, _ = io.WriteString(nc, tlsRequiredResponse) // best effort, because the client may not use HTTP or may have disconnected
	}
	return t, err
}

// limitedConn is a connection from which only a limited number of bytes can be read.
type limitedConn struct {
	net.Conn
	remaining int
}

// NetConn returns the underlying connection, as tls.Conn does.
func (b *limitedConn) NetConn() net.Conn { return b.Conn }

// errHandshakeTooLong is the rejection reason for a client that exceeds maxHandshakeBytes.
var errHandshakeTooLong = fmt.Errorf("the handshake exceeds %d bytes", maxHandshakeBytes)

// Read implements net.Conn.
func (b *limitedConn) Read(p []byte) (int, error) {
	if b.remaining == 0 {
		return 0, errHandshakeTooLong
	}
	n, err := b.Conn.Read(p[:min(len(p), b.remaining)])
	b.remaining -= n
	return n, err
}

// Accept implements net.Listener. It returns a *tls.Conn, unless plaintext is allowed and the client did not use
// TLS.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.readyConns:
		return c, nil
	case err := <-l.acceptErrs:
		return nil, err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It aborts the handshakes in progress.
func (l *Listener) Close() error {
	l.cancel()
	err := l.Listener.Close()
	l.goroutines.Wait()
	return err
}

// peekFirstByte reads the first byte of nc, and returns a connection from which that byte can be read again.
func peekFirstByte(ctx context.Context, nc net.Conn) (*peekconn.Conn, error) {
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	p := &peekconn.Conn{Conn: nc, Peeked: make([]byte, 1)}
	_, err := io.ReadFull(nc, p.Peeked)
	if !stop() { // The connection is being closed, even if the byte has arrived.
		return p, ctx.Err()
	}
	return p, err
}
