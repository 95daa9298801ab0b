//go:build unix

package bench

import (
	"crypto/tls"
	"errors"
	"net"
	"syscall"
)

// isClosedByServer reports whether an idle connection has ended, without waiting. A server sends nothing on such a
// connection before it closes it, so any data counts too.
func isClosedByServer(c net.Conn) bool {
	if secure, isTLS := c.(*tls.Conn); isTLS {
		c = secure.NetConn()
	}
	socket, isSocket := c.(syscall.Conn)
	if !isSocket {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}
	isClosed := false
	// Control fails only if this process has closed the connection, which then has left the pool.
	_ = raw.Control(func(fd uintptr) {
		_, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK) // Go's sockets do not block.
		isClosed = !errors.Is(err, syscall.EAGAIN) && !errors.Is(err, syscall.EINTR)
	})
	return isClosed
}
