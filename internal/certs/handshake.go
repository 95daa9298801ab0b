package certs

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"syscall"
	"time"

	"stockade/internal/peekconn"
	"stockade/internal/platform"
)

const (
	// handshakeTimeout limits the time that a client has for its ClientHello, and again for the rest of the handshake.
	handshakeTimeout = 5 * time.Second

	// maxHandshakeBytes limits how much a client may send during its handshake. A client with a certificate from
	// this package sends 2.1 KiB. One with a chain of three 4,096-bit RSA certificates sends 6.6 KiB.
	maxHandshakeBytes = 16 << 10

	// tlsHandshakeByte is the first byte that a TLS client sends. Neither HTTP nor package peernet starts with it.
	tlsHandshakeByte = 0x16

	// tlsRequiredResponse is sent to a client that uses plain HTTP on a TLS port.
	tlsRequiredResponse = "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\nThis port requires TLS: use https://\n"
)

// errHandshakeTooLong is the rejection reason for a client that exceeds maxHandshakeBytes.
var errHandshakeTooLong = fmt.Errorf("the handshake exceeds %d bytes", maxHandshakeBytes)

// errNotOpen ends a handshake on a port that does not serve yet.
var errNotOpen = errors.New("the port is not open yet")

// serverHandshake is the TLS handshake of an incoming connection. Only one goroutine uses it.
//
// The handshake waits for its turn after the ClientHello, and ends the turn at its next read or write, so a slow client
// never holds a core. Its later steps do not wait again, but are charged to the budget too.
type serverHandshake struct {
	listener       *Listener
	socket         net.Conn
	slot           *pendingSlot
	remainingBytes int

	turn           *turn // It is nil until the handshake has been granted a turn.
	holdsTurn      bool
	isMetering     bool
	meteringOrigin time.Duration // The thread's CPU time when metering started.
}

// run performs the handshake. It returns a connection without TLS if plaintext is allowed and the client uses it.
func (h *serverHandshake) run() (net.Conn, error) {
	// Setting a deadline fails only for a closed connection, which the next read reports.
	_ = h.socket.SetDeadline(time.Now().Add(handshakeTimeout))
	defer func() { _ = h.socket.SetDeadline(time.Time{}) }()
	conn := &handshakeConn{Conn: h.socket, handshake: h}
	if h.listener.certs.allowPlaintext {
		peeked := &peekconn.Conn{Conn: h.socket, Peeked: make([]byte, 1)}
		_, err := io.ReadFull(h.socket, peeked.Peeked)
		if err != nil || peeked.Peeked[0] != tlsHandshakeByte {
			return peeked, err
		}
		conn.Conn = peeked
	}
	secure := tls.Server(conn, &tls.Config{GetConfigForClient: h.onClientHello, SessionTicketsDisabled: true})
	err := secure.Handshake() //nolint:noctx // The listener aborts a handshake by closing its socket.
	h.stopMetering()
	conn.handshake = nil
	if noTLS, ok := errors.AsType[tls.RecordHeaderError](err); ok && noTLS.Conn != nil {
		_, _ = io.WriteString(h.socket, tlsRequiredResponse) // The client may not use HTTP, or may have disconnected.
	}
	return secure, err
}

// onClientHello waits for the handshake's turn, and returns the port's TLS configuration. crypto/tls calls it before
// any cryptography.
func (h *serverHandshake) onClientHello(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if err := h.awaitTurn(rankOf(hello.SupportedProtos)); err != nil {
		_ = h.socket.Close() // Otherwise, crypto/tls sends an alert, which clients can mistake for a permanent error.
		return nil, err
	}
	_ = h.socket.SetDeadline(time.Now().Add(handshakeTimeout))
	return h.listener.certs.current.Load().serverConfigs[h.listener.kind], nil
}

// awaitTurn returns nil once the handshake has its turn and the client is still connected.
func (h *serverHandshake) awaitTurn(r rank) (err error) {
	if hasHungUp(h.socket) {
		return ErrNoHandshake
	}
	l := h.listener
	if !l.isOpen() {
		return errNotOpen
	}
	l.pending.markWaitingForServer(h.slot)
	waitingSince := time.Now()
	h.turn, err = l.scheduler.awaitTurn(l.ctx, r)
	l.observer.HandshakeWaited(time.Since(waitingSince))
	if err != nil {
		return err
	}
	l.pending.markWaitingForClient(h.slot)
	h.holdsTurn = true
	h.startMetering()
	if hasHungUp(h.socket) {
		return ErrNoHandshake
	}
	return nil
}

// startMetering starts to measure the CPU time of the calling goroutine. The elapsed time is no substitute, because it
// includes the pauses that a CPU quota imposes.
func (h *serverHandshake) startMetering() {
	if h.turn == nil {
		return
	}
	runtime.LockOSThread()
	h.isMetering = true
	h.meteringOrigin = h.listener.certs.cpu.threadTime()
}

// stopMetering charges the CPU time since startMetering, and ends the handshake's turn.
func (h *serverHandshake) stopMetering() {
	if !h.isMetering {
		return
	}
	used := h.listener.certs.cpu.threadTime() - h.meteringOrigin
	runtime.UnlockOSThread()
	h.isMetering = false
	h.listener.scheduler.charge(h.turn, used)
	if h.holdsTurn {
		h.holdsTurn = false
		h.listener.scheduler.endTurn()
	}
}

// hasHungUp reports whether the client is known to have closed the connection.
func hasHungUp(nc net.Conn) (hungUp bool) {
	socket, ok := nc.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { hungUp = platform.HasHungUp(fd) })
	}
	return hungUp || err != nil
}

// handshakeConn is the connection below TLS. During the handshake, it limits the input, and stops the metering while
// it waits for the network.
type handshakeConn struct {
	net.Conn
	handshake *serverHandshake // It is nil after the handshake.
}

// NetConn returns the underlying connection, as tls.Conn does.
func (c *handshakeConn) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn.
func (c *handshakeConn) Read(p []byte) (int, error) {
	h := c.handshake
	if h == nil {
		return c.Conn.Read(p)
	}
	if h.remainingBytes == 0 {
		return 0, errHandshakeTooLong
	}
	h.stopMetering()
	defer h.startMetering()
	n, err := c.Conn.Read(p[:min(len(p), h.remainingBytes)])
	h.remainingBytes -= n
	return n, err
}

// Write implements net.Conn.
func (c *handshakeConn) Write(p []byte) (int, error) {
	if h := c.handshake; h != nil {
		h.stopMetering()
		defer h.startMetering()
	}
	return c.Conn.Write(p)
}
