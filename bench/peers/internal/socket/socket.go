// Package socket reads and writes a TCP socket, with or without TLS, for a caller that waits with epoll. The load
// generator uses it, because it needs only one system call to receive or send a message.
package socket

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"time"
)

const (
	// minReadSpace is the free space that Receive ensures in a buffer before it reads.
	minReadSpace = 4096
	// readTimeout limits each read of a handshake. Later reads do not block.
	readTimeout = 30 * time.Second
)

// Conn is a connected, blocking socket. It is not safe for concurrent use.
type Conn struct {
	transport transport
	tls       *tls.Conn // nil without TLS
}

// New takes ownership of a connected socket. The caller must close the Conn, even if New returns an error.
func New(fd int) (*Conn, error) {
	timeout := syscall.NsecToTimeval(readTimeout.Nanoseconds())
	return &Conn{transport: transport{fd: fd}}, errors.Join(
		syscall.SetsockoptInt(fd, syscall.IPPROTO_TCP, syscall.TCP_NODELAY, 1),
		syscall.SetsockoptTimeval(fd, syscall.SOL_SOCKET, syscall.SO_RCVTIMEO, &timeout),
	)
}

// Handshake starts TLS and blocks until the handshake is complete.
func (c *Conn) Handshake(config *tls.Config) error {
	c.tls = tls.Client(&c.transport, config)
	c.transport.handshaking = true
	err := c.tls.Handshake()
	c.transport.handshaking = false
	return err
}

// Receive reads the socket once and appends the received plaintext to buf. Call it only if the socket is readable.
// With TLS it may append nothing, for example after a partial record or a session ticket.
func (c *Conn) Receive(buf []byte) ([]byte, error) {
	c.transport.readable = true
	if c.tls == nil {
		return appendRead(buf, &c.transport)
	}
	before := len(buf)
	for { // One read of the socket can contain several records.
		var err error
		buf, err = appendRead(buf, c.tls)
		isLastResponse := errors.Is(err, io.EOF) && len(buf) > before
		if errors.Is(err, syscall.EAGAIN) || isLastResponse {
			return buf, nil
		}
		if err != nil {
			return buf, err
		}
	}
}

func appendRead(buf []byte, from io.Reader) ([]byte, error) {
	buf = slices.Grow(buf, minReadSpace)
	n, err := from.Read(buf[len(buf):cap(buf)])
	return buf[:len(buf)+n], err
}

// Send blocks until it has written the whole message.
func (c *Conn) Send(message []byte) (err error) {
	if c.tls == nil {
		_, err = c.transport.Write(message)
	} else {
		_, err = c.tls.Write(message)
	}
	return err
}

// Close closes the socket without a TLS alert.
func (c *Conn) Close() error { return syscall.Close(c.transport.fd) }

// transport is the connection below crypto/tls.
type transport struct {
	net.Conn // nil, because a handshake, Read and Write call no other methods

	fd          int
	handshaking bool // reads may block
	readable    bool // the next read will not block
}

// Read returns EAGAIN, without a system call, if the socket is not known to be readable. That error is temporary, so
// crypto/tls keeps the connection usable.
func (t *transport) Read(p []byte) (int, error) {
	if !t.readable && !t.handshaking {
		return 0, syscall.EAGAIN
	}
	t.readable = false
	for {
		n, err := syscall.Read(t.fd, p)
		switch {
		case errors.Is(err, syscall.EINTR):
			continue
		case err != nil:
			return 0, os.NewSyscallError("read", err)
		case n == 0:
			return 0, io.EOF
		}
		return n, nil
	}
}

func (t *transport) Write(p []byte) (int, error) {
	written := 0
	for written < len(p) {
		n, err := syscall.Write(t.fd, p[written:])
		if err != nil {
			return written, os.NewSyscallError("write", err)
		}
		written += n
	}
	return written, nil
}
