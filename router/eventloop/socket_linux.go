//go:build !nethttp

package eventloop

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"stockade/internal/connlimit"
)

// socket is the lowest layer of a connection, below TLS. It works in one of two modes:
//
//   - While a goroutine uses the connection, calls block as usual. That is the case during the TLS handshake, for
//     HTTP/2, and while the connection is lent to net/http.
//   - While a loop owns the connection, no call blocks. Read returns errWouldBlock if no input has arrived, and Write
//     buffers what the kernel does not accept, because crypto/tls cannot retry a write.
//
// The mode changes only while no other goroutine uses the connection.
type socket struct {
	local, remote       net.Addr
	releaseListenerSlot func() // It may be called more than once.

	blocking blockingConn // It is nil while a loop owns the connection.

	fd       int    // The descriptor that the loop uses.
	readable bool   // The kernel may have input.
	hungUp   bool   // The client has closed its side, so the end of the input has arrived.
	unsent   []byte // Output that the kernel has not accepted yet.
}

// blockingConn has the methods that a TCP connection and a file have in common.
type blockingConn interface {
	io.ReadWriteCloser
	syscall.Conn
	SetDeadline(at time.Time) error
	SetReadDeadline(at time.Time) error
	SetWriteDeadline(at time.Time) error
}

// errWouldBlock is the error of a read that found no input. crypto/tls keeps its state after a temporary net.Error, so
// the read can be repeated later.
var errWouldBlock net.Error = wouldBlockError{}

type wouldBlockError struct{}

func (wouldBlockError) Error() string   { return "no input is available" }
func (wouldBlockError) Timeout() bool   { return true }
func (wouldBlockError) Temporary() bool { return true }

// socketOf returns the socket below any layers that expose their underlying connection as tls.Conn does. It returns
// nil if there is none.
func socketOf(c net.Conn) *socket {
	for {
		switch layer := c.(type) {
		case *socket:
			return layer
		case interface{ NetConn() net.Conn }:
			c = layer.NetConn()
		default:
			return nil
		}
	}
}

// leaveBlockingMode takes the descriptor away from the runtime's poller, so that a loop can own it. After an error, the
// socket is unchanged and must be closed.
func (s *socket) leaveBlockingMode() error {
	raw, err := s.blocking.SyscallConn()
	if err != nil {
		return err
	}
	var fd int
	var dupErr error
	err = raw.Control(func(old uintptr) { fd, dupErr = unix.FcntlInt(old, unix.F_DUPFD_CLOEXEC, 0) })
	if err := errors.Join(err, dupErr); err != nil {
		return err
	}
	_ = s.blocking.Close() // The duplicate keeps the connection open.
	s.blocking = nil
	s.fd = fd
	s.readable = false
	s.hungUp = false
	return nil
}

// enterBlockingMode gives the descriptor to the runtime's poller, so that a goroutine can use the connection.
func (s *socket) enterBlockingMode() *os.File {
	file := os.NewFile(uintptr(s.fd), "connection")
	s.blocking = file
	return file
}

// Read implements net.Conn.
func (s *socket) Read(p []byte) (int, error) {
	if s.blocking != nil {
		n, err := s.blocking.Read(p)
		if path, ok := errors.AsType[*os.PathError](err); ok {
			err = path.Err // net/http and crypto/tls must be able to recognize a timeout.
		}
		return n, err
	}
	for s.readable {
		n, err := unix.Read(s.fd, p)
		switch {
		case err == nil && n == 0:
			return 0, io.EOF
		case err == nil:
			s.readable = s.hungUp || n == len(p) // After a short read, new input causes another event.
			return n, nil
		case errors.Is(err, unix.EAGAIN):
			s.readable = false
		case !errors.Is(err, unix.EINTR):
			return 0, err
		}
	}
	return 0, errWouldBlock
}

// Write implements net.Conn.
func (s *socket) Write(p []byte) (int, error) {
	if s.blocking != nil {
		return s.writeBlocking(p)
	}
	sent := 0
	if len(s.unsent) == 0 {
		var err error
		if sent, err = s.writeWithoutBlocking(p); err != nil {
			return 0, err
		}
	}
	s.unsent = append(s.unsent, p[sent:]...)
	return len(p), nil
}

func (s *socket) writeBlocking(p []byte) (int, error) {
	if len(s.unsent) > 0 {
		if _, err := s.blocking.Write(s.unsent); err != nil {
			return 0, err
		}
		s.unsent = nil
	}
	return s.blocking.Write(p)
}

// writeWithoutBlocking writes as much as the kernel accepts without blocking.
func (s *socket) writeWithoutBlocking(p []byte) (int, error) {
	for {
		n, err := unix.Write(s.fd, p)
		switch {
		case err == nil:
			return n, nil
		case errors.Is(err, unix.EAGAIN):
			return 0, nil
		case !errors.Is(err, unix.EINTR):
			return 0, err
		}
	}
}

// flush writes as much of the buffered output as the kernel accepts.
func (s *socket) flush() error {
	n, err := s.writeWithoutBlocking(s.unsent)
	s.unsent = s.unsent[n:]
	if len(s.unsent) == 0 {
		s.unsent = nil
	}
	return err
}

// setCork makes the kernel hold back small writes, or send them together. It may be called only in blocking mode. If it
// fails, the writes are sent separately, or report the broken connection.
func (s *socket) setCork(isCorked bool) {
	raw, err := s.blocking.SyscallConn()
	if err != nil {
		return
	}
	value := 0
	if isCorked {
		value = 1
	}
	_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, value) })
}

// Close implements net.Conn. A loop must call it only once, because the descriptor may be reused afterward.
func (s *socket) Close() error {
	defer s.releaseListenerSlot()
	if s.blocking != nil {
		return s.blocking.Close()
	}
	s.unsent = nil
	return unix.Close(s.fd)
}

// SyscallConn implements syscall.Conn. It may be called only in blocking mode.
func (s *socket) SyscallConn() (syscall.RawConn, error) { return s.blocking.SyscallConn() }

// LocalAddr implements net.Conn.
func (s *socket) LocalAddr() net.Addr { return s.local }

// RemoteAddr implements net.Conn.
func (s *socket) RemoteAddr() net.Addr { return s.remote }

// SetDeadline implements net.Conn. Deadlines have no effect while a loop owns the connection.
func (s *socket) SetDeadline(at time.Time) error {
	return errors.Join(s.SetReadDeadline(at), s.SetWriteDeadline(at))
}

// SetReadDeadline implements net.Conn.
func (s *socket) SetReadDeadline(at time.Time) error {
	if s.blocking == nil {
		return nil
	}
	return s.blocking.SetReadDeadline(at)
}

// SetWriteDeadline implements net.Conn.
func (s *socket) SetWriteDeadline(at time.Time) error {
	if s.blocking == nil {
		return nil
	}
	return s.blocking.SetWriteDeadline(at)
}

// socketListener accepts the connections of a connlimit.Listener as sockets.
type socketListener struct{ net.Listener }

// Accept implements net.Listener.
func (l socketListener) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := accepted.(*connlimit.Conn)
	return &socket{local: c.LocalAddr(), remote: c.RemoteAddr(), releaseListenerSlot: c.Release, blocking: c.Socket}, nil
}
