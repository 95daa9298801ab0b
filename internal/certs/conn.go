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
	// handshakeTimeout bounds how long a connection may take to say who it is.
	handshakeTimeout = 5 * time.Second

	// maxPendingHandshakes bounds the connections of a port that have not said yet who they are. It is large,
	// because everybody is refused when it is reached. Each takes 8 KB, and 40 KB if it sends maxHandshakeBytes.
	maxPendingHandshakes = 4096

	// maxHandshakeBytes limits what a client may send before its handshake is over. With a certificate of ours it
	// sends 2.1 KiB, with a chain of three whose RSA keys have 4,096 bits 6.6 KiB.
	maxHandshakeBytes = 16 << 10

	// tlsHandshakeByte is the first byte of a client that speaks TLS. Neither HTTP nor package peernet has it.
	tlsHandshakeByte = 0x16

	// tlsRequiredResponse tells clients of HTTP what is wrong.
	tlsRequiredResponse = "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\nThis port requires TLS: use https://\n"
)

var (
	// ErrPlain is returned by Secure when the node does not know TLS, and may be talked to without.
	ErrPlain = errors.New("the node does not use TLS")

	// ErrSilent is why a connection was closed that did not get as far as a certificate: load balancers
	// make such ones to see whether there is a port.
	ErrSilent = errors.New("the connection closed or timed out before the handshake")

	// ErrBusy is why a connection was closed at once.
	ErrBusy = errors.New("too many pending handshakes")
)

// Secure secures a connection that was dialled to a node, and proves that it is the node. After an error
// the connection is closed.
func (c *Certs) Secure(ctx context.Context, nc net.Conn, node string) (net.Conn, error) {
	t := tls.Client(nc, c.current.Load().tlsConfig(func(t *tls.Config) { t.ServerName = node + nodeSuffix }))
	err := t.HandshakeContext(ctx)
	if err == nil {
		return t, nil
	}
	_ = nc.Close()
	// This is how a node without TLS ends a connection that does not begin as it expects.
	if c.allowPlaintext && isClosedByPeer(err) {
		return nil, ErrPlain
	}
	return nil, fmt.Errorf("cannot verify that the process at %s is node %s: %w", nc.RemoteAddr(), node, err)
}

// isClosedByPeer reports whether the other side has closed the connection without a word.
func isClosedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// Listener gives the connections of another listener when their TLS handshake is over, so that nobody
// waits for one that says nothing.
//
// Its goroutines are one that accepts, and one for each handshake. They end with Close.
type Listener struct {
	net.Listener
	certs      *Certs
	kind       Kind
	onRejected func(from net.Addr, why error)

	ctx            context.Context // ends with Close
	cancel         context.CancelFunc
	handshakeSlots chan struct{} // one for each handshake under way
	ready          chan net.Conn
	errs           chan error // of the listener below
	done           sync.WaitGroup
}

// Listen secures what a listener accepts. refused is told of the connections that were closed.
func (c *Certs) Listen(l net.Listener, k Kind, onRejected func(from net.Addr, why error)) *Listener {
	s := &Listener{
		Listener: l, certs: c, kind: k, onRejected: onRejected,
		handshakeSlots: make(chan struct{}, maxPendingHandshakes), ready: make(chan net.Conn), errs: make(chan error),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.done.Go(s.run)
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
		case l.errs <- err: // the caller of Accept pauses before the next attempt
		case <-l.ctx.Done():
		}
	}
}

// startHandshake starts the handshake if there is a slot.
func (l *Listener) startHandshake(nc net.Conn) {
	select {
	case l.handshakeSlots <- struct{}{}:
		l.done.Go(func() { l.handshakeAndDeliver(nc) })
	default:
		_ = nc.Close()
		l.onRejected(nc.RemoteAddr(), ErrBusy)
	}
}

// handshakeAndDeliver hands a connection over after its handshake.
func (l *Listener) handshakeAndDeliver(nc net.Conn) {
	c, err := l.handshake(nc)
	<-l.handshakeSlots
	if err != nil {
		_ = nc.Close()
		if isClosedByPeer(err) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, net.ErrClosed) {
			err = ErrSilent
		}
		if l.ctx.Err() == nil {
			l.onRejected(nc.RemoteAddr(), err)
		}
		return
	}
	select {
	case l.ready <- c:
	case <-l.ctx.Done():
		_ = nc.Close()
	}
}

func (l *Listener) handshake(nc net.Conn) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(l.ctx, handshakeTimeout)
	defer cancel()
	if l.certs.allowPlaintext {
		p, err := peekFirstByte(ctx, nc)
		if err != nil || p.Head[0] != tlsHandshakeByte {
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
		_, _ = io.WriteString(nc, tlsRequiredResponse) // it may be no HTTP, or gone
	}
	return t, err
}

// limitedConn is a connection of which only so many bytes can be read.
type limitedConn struct {
	net.Conn
	remaining int
}

// NetConn returns the underlying connection, as tls.Conn does.
func (b *limitedConn) NetConn() net.Conn { return b.Conn }

// errHandshakeTooLong is why a connection was closed whose handshake has no end.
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

// Accept implements net.Listener. The connections are *tls.Conn, unless they came without TLS.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.ready:
		return c, nil
	case err := <-l.errs:
		return nil, err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It cuts off handshakes under way.
func (l *Listener) Close() error {
	l.cancel()
	err := l.Listener.Close()
	l.done.Wait()
	return err
}

// peekFirstByte reads the first byte of a connection.
func peekFirstByte(ctx context.Context, nc net.Conn) (*peekconn.Conn, error) {
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	p := &peekconn.Conn{Conn: nc, Head: make([]byte, 1)}
	_, err := io.ReadFull(nc, p.Head)
	if !stop() { // The connection is being closed, even if the byte has arrived.
		return p, ctx.Err()
	}
	return p, err
}
