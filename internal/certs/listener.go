package certs

import (
	"context"
	"errors"
	"net"
	"os"
	"runtime"
	"sync"
	"time"
)

// acceptsPerYield is the number of connections after which a Listener lets other goroutines run. Each connection gets a
// goroutine, and Raft must not wait behind thousands of them.
const acceptsPerYield = 16

var (
	// ErrNoHandshake is the rejection reason for a connection that closed or timed out before it completed a
	// handshake. The health checks of load balancers cause such connections.
	ErrNoHandshake = errors.New("the connection closed or timed out before the handshake")

	// ErrTooManyHandshakes is the rejection reason for a connection whose handshake has waited too long for CPU time.
	ErrTooManyHandshakes = errors.New("too many pending handshakes")
)

// Observer receives the events of a Listener. Its methods are called concurrently.
type Observer interface {
	// ConnectionRejected reports a connection that was closed without a complete handshake.
	ConnectionRejected(from net.Addr, reason error)
	// HandshakeWaited reports how long a handshake has waited for CPU time.
	HandshakeWaited(wait time.Duration)
}

type nopObserver struct{}

func (nopObserver) ConnectionRejected(net.Addr, error) {}
func (nopObserver) HandshakeWaited(time.Duration)      {}

// Listener wraps another listener, and returns each connection only after its TLS handshake is complete. Each Listener
// has its own limits on handshakes, so a crowd on one port does not lock clients out of another.
//
// A Listener runs one goroutine that accepts, and one for each handshake. Close ends them.
type Listener struct {
	net.Listener
	certs    *Certs
	kind     PortKind
	observer Observer
	isOpen   func() bool

	pending   pendingHandshakes
	scheduler handshakeScheduler

	ctx        context.Context // canceled by Close
	cancel     context.CancelFunc
	readyConns chan net.Conn
	acceptErrs chan error // errors of the wrapped listener
	goroutines sync.WaitGroup
}

// Listen returns a Listener that adds TLS to l. observer may be nil. The Listener notices that a client has left only if
// the connections of l implement syscall.Conn.
func (c *Certs) Listen(l net.Listener, k PortKind, observer Observer) *Listener {
	return c.ListenWhileOpen(l, k, observer, func() bool { return true })
}

// ListenWhileOpen is like Listen, but closes each TLS connection before its handshake unless isOpen returns true. The client
// has then sent no request, so it can safely try another server. The observer does not learn of such a connection.
func (c *Certs) ListenWhileOpen(l net.Listener, k PortKind, observer Observer, isOpen func() bool) *Listener {
	if observer == nil {
		observer = nopObserver{}
	}
	s := &Listener{
		Listener:   l,
		certs:      c,
		kind:       k,
		observer:   observer,
		isOpen:     isOpen,
		pending:    pendingHandshakes{slots: make(chan struct{}, maxPendingHandshakes)},
		scheduler:  handshakeScheduler{budget: newCPUBudget(c.cpu)},
		readyConns: make(chan net.Conn),
		acceptErrs: make(chan error),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.goroutines.Go(s.run)
	return s
}

func (l *Listener) run() {
	for accepted := 1; l.ctx.Err() == nil; accepted++ {
		if accepted%acceptsPerYield == 0 {
			runtime.Gosched()
		}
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

// startHandshake runs the handshake of nc on a new goroutine. It blocks while too many handshakes are unfinished, so
// that further connections wait in the kernel, where they cost no CPU time.
func (l *Listener) startHandshake(nc net.Conn) {
	slot := l.pending.acquire(l.ctx, nc)
	if slot == nil {
		_ = nc.Close()
		return
	}
	l.goroutines.Go(func() { l.handshakeAndDeliver(nc, slot) })
}

// handshakeAndDeliver performs the handshake of nc and passes the connection to Accept, or closes it after a
// failure.
func (l *Listener) handshakeAndDeliver(nc net.Conn, slot *pendingSlot) {
	stopWatchingClose := context.AfterFunc(l.ctx, func() { _ = nc.Close() })
	handshake := serverHandshake{listener: l, socket: nc, slot: slot, remainingBytes: maxHandshakeBytes}
	c, err := handshake.run()
	wasAborted := !stopWatchingClose()
	wasEvicted := l.pending.release(slot)
	if wasAborted || wasEvicted || isClosedByPeer(err) || errors.Is(err, os.ErrDeadlineExceeded) {
		err = ErrNoHandshake
	}
	if err != nil {
		_ = nc.Close()
		if !wasAborted && !errors.Is(err, errNotOpen) {
			l.observer.ConnectionRejected(nc.RemoteAddr(), err)
		}
		return
	}
	select {
	case l.readyConns <- c:
	case <-l.ctx.Done():
		_ = nc.Close()
	}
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

// HasWaitingHandshakes reports whether a new connection would have to queue for its handshake.
func (l *Listener) HasWaitingHandshakes() bool { return l.scheduler.hasWaiting() }

// Close implements net.Listener. It aborts the handshakes in progress.
func (l *Listener) Close() error {
	l.cancel()
	err := l.Listener.Close()
	l.goroutines.Wait()
	return err
}
