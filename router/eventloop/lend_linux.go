//go:build !nethttp

package eventloop

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"stockade/internal/platform"
)

// lendToNetHTTP lets net/http serve the request at the start of data. net/http gets the connection for this request
// only; then the loop continues.
func (c *conn) lendToNetHTTP(data []byte, head requestHead) {
	l := c.loop
	delete(l.conns, int32(c.socket.fd))
	_ = unix.EpollCtl(l.poller.fd, unix.EPOLL_CTL_DEL, c.socket.fd, nil) // It cannot fail for a registered descriptor.
	lent := &lentConn{
		file:               c.socket.enterBlockingMode(),
		conn:               c,
		buffered:           bytes.Clone(data),
		unreadRequestBytes: int64(head.length) + max(head.contentLength, 0),
		chunked:            head.contentLength < 0,
		delay:              c.exchange.Request.Delay,
	}
	if !lent.hasPipelinedInput() {
		lent.isLast = l.server.countRequest(&c.usage, l.now)
	}
	c.state = stateLentToNetHTTP
	c.input = nil
	c.awaitingBody = false
	c.isAdmitted = false
	l.lentConns++
	if c.tlsState != nil {
		l.server.lentQueue.conns <- lentTLSConn{lent} // The channel has room for all connections.
	} else {
		l.server.lentQueue.conns <- lent
	}
}

// takeBackFromNetHTTP resumes a connection that net/http has returned. input is what was already received of the next
// request.
func (c *conn) takeBackFromNetHTTP(input []byte) {
	c.loop.lentConns--
	c.hasServed, c.input = true, nil
	if err := c.socket.leaveBlockingMode(); err != nil { // The process probably has too many open files.
		_ = c.socket.Close() // A TLS alert could block the loop now.
		c.onClosed()
		return
	}
	c.registerWithPoller(c.loop.server.http.IdleTimeout)
	switch {
	case c.loop.stopping, len(input) == 0 && c.loop.server.shuttingDown.Load():
		c.close()
	case len(input) > 0 && c.state == stateReading:
		c.consume(input)
	}
}

// onClosedWhileLent releases a connection that net/http has closed.
func (c *conn) onClosedWhileLent() {
	c.loop.lentConns--
	c.onClosed()
}

// lentConn is a connection while net/http serves one of its requests. Reads beyond the end of the request block
// until the client disconnects. When net/http tries to read the next request, it gets EOF and closes the lentConn,
// which returns the connection to the loop.
type lentConn struct {
	file               *os.File // The socket's descriptor in blocking mode.
	conn               *conn
	buffered           []byte // Input that was received but not yet passed to net/http.
	unreadRequestBytes int64  // The unread bytes of the head and of a body with a known length.
	chunked            bool
	chunks             chunkScanner
	delay              Delay
	isLast             bool // The connection closes after this request.

	idle      atomic.Bool // net/http has responded, and the connection can be reused.
	reusable  atomic.Bool // net/http read the whole request, and got EOF instead of another.
	closeOnce sync.Once
}

// lentRequest is a *lentConn or a lentTLSConn.
type lentRequest interface {
	withRequestValues(ctx context.Context) context.Context
	markIdle()
}

// lentTLSConn is a lentConn that uses TLS.
type lentTLSConn struct{ *lentConn }

// ConnectionState is how net/http fills in Request.TLS for a connection that is not a *tls.Conn.
func (c lentTLSConn) ConnectionState() tls.ConnectionState { return *c.conn.tlsState }

// hasPipelinedInput reports whether input beyond the lent request was received. It must be called before the first read.
func (c *lentConn) hasPipelinedInput() bool {
	rest := c.buffered[min(int64(len(c.buffered)), c.unreadRequestBytes):]
	if !c.chunked {
		return len(rest) > 0
	}
	var chunks chunkScanner
	bodyBytes, _ := chunks.scan(rest) // Read reports malformed chunks.
	return len(rest) > bodyBytes
}

// withRequestValues adds the loop's decisions about the request to its context.
func (c *lentConn) withRequestValues(ctx context.Context) context.Context {
	if c.isLast {
		ctx = context.WithValue(ctx, lastRequestKey{}, func() bool { return true })
	}
	return context.WithValue(ctx, delayKey{}, c.delay)
}

// markIdle records that net/http has responded to the request.
func (c *lentConn) markIdle() { c.idle.Store(true) }

// LocalAddr implements net.Conn.
func (c *lentConn) LocalAddr() net.Addr { return c.conn.socket.local }

// RemoteAddr implements net.Conn.
func (c *lentConn) RemoteAddr() net.Addr { return c.conn.socket.remote }

// SetDeadline implements net.Conn.
func (c *lentConn) SetDeadline(at time.Time) error { return c.file.SetDeadline(at) }

// SetReadDeadline implements net.Conn.
func (c *lentConn) SetReadDeadline(at time.Time) error { return c.file.SetReadDeadline(at) }

// SetWriteDeadline implements net.Conn.
func (c *lentConn) SetWriteDeadline(at time.Time) error { return c.file.SetWriteDeadline(at) }

// Write implements net.Conn.
func (c *lentConn) Write(p []byte) (int, error) { return c.conn.stream.Write(p) }

// Read implements net.Conn.
func (c *lentConn) Read(p []byte) (int, error) {
	switch {
	case c.idle.Load():
		c.reusable.Store(c.isRequestRead())
		return 0, io.EOF
	case c.isRequestRead():
		return 0, c.waitForDisconnect()
	case len(c.buffered) > 0:
		n, err := c.countRequestBytesRead(p[:copy(p, c.buffered)])
		c.buffered = c.buffered[n:]
		return n, err
	}
	got, err := c.conn.stream.Read(p)
	if got == 0 { // Otherwise, the next read reports any error again.
		return 0, err
	}
	n, err := c.countRequestBytesRead(p[:got])
	c.buffered = bytes.Clone(p[n:got])
	return n, err
}

// isRequestRead reports whether the whole request was read.
func (c *lentConn) isRequestRead() bool {
	return c.unreadRequestBytes == 0 && (!c.chunked || c.chunks.state == chunksEnd)
}

// countRequestBytesRead returns how many bytes at the start of b belong to the lent request, and counts them as read.
func (c *lentConn) countRequestBytesRead(b []byte) (int, error) {
	n := int(min(int64(len(b)), c.unreadRequestBytes))
	c.unreadRequestBytes -= int64(n)
	if !c.chunked {
		return n, nil
	}
	more, err := c.chunks.scan(b[n:])
	return n + more, err
}

// waitForDisconnect blocks until the client disconnects or the read deadline passes.
func (c *lentConn) waitForDisconnect() error {
	raw, err := c.file.SyscallConn()
	if err != nil {
		return err
	}
	// Unread input must not hide the end. A TLS client sends an alert before it closes the connection.
	err = raw.Read(platform.HasHungUp)
	if err != nil {
		return err
	}
	return io.EOF
}

// CloseWrite lets net/http close the connection in two steps.
func (c *lentConn) CloseWrite() error {
	if err := closeTLSWrite(c.conn.stream); err != nil {
		return err
	}
	raw, err := c.file.SyscallConn()
	if err != nil {
		return err
	}
	return errors.Join(raw.Control(func(fd uintptr) { err = unix.Shutdown(int(fd), unix.SHUT_WR) }), err)
}

// linger is the blocking form of conn.linger. Errors do not matter, because the connection closes.
func (c *lentConn) linger() {
	_ = c.CloseWrite()
	_ = c.SetReadDeadline(time.Now().Add(lingerTimeout))
	_ = c.waitForDisconnect()
}

// Close implements net.Conn. It returns the connection to the loop if net/http has finished the request cleanly.
func (c *lentConn) Close() error {
	err := net.ErrClosed
	c.closeOnce.Do(func() {
		if c.reusable.Load() {
			err = nil
			c.conn.loop.post(task{do: func() { c.conn.takeBackFromNetHTTP(c.buffered) }})
			return
		}
		if c.isLast && !c.conn.loop.server.shuttingDown.Load() { // Closing the server must not block.
			c.linger()
		}
		err = c.conn.stream.Close()
		c.conn.loop.post(task{do: c.conn.onClosedWhileLent})
	})
	return err
}
