package keepalive

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// limitUnacknowledgedTime returns a function that sets TCP_USER_TIMEOUT on a socket. TCP sends no keep-alive probes
// while it retransmits data, so only this option limits that time.
func limitUnacknowledgedTime(limit time.Duration) func(network, address string, socket syscall.RawConn) error {
	return func(_, _ string, socket syscall.RawConn) error {
		return socket.Control(func(fd uintptr) {
			// Unix sockets and some sandboxes lack the option, and work without it.
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
		})
	}
}
