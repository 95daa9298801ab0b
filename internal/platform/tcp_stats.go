package platform

import (
	"net"
	"syscall"
)

// TCPStats holds the kernel's statistics of a TCP connection. The counters start with the connection, and wrap around.
type TCPStats struct {
	Sent          uint32 // The number of segments with data that were sent, including retransmissions.
	Retransmitted uint32 // The number of retransmissions.
	Duplicates    uint32 // The number of retransmissions that the peer reported as unnecessary.
	// WindowLimitedMicros is how long sending has waited because the peer's receive buffer was full.
	WindowLimitedMicros uint64
	// Timeouts is the number of consecutive retransmission timeouts. An acknowledgment resets it.
	Timeouts int
}

// ReadTCPStats returns the statistics of the socket below any layers that expose their underlying connection as
// tls.Conn does. It returns false if there is no open TCP socket, or if the system does not provide the statistics.
func ReadTCPStats(c net.Conn) (stats TCPStats, ok bool) {
	switch layer := c.(type) {
	case syscall.Conn:
		if raw, err := layer.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { stats, ok = readSocketStats(fd) }) // After an error, ok stays false.
		}
	case interface{ NetConn() net.Conn }:
		return ReadTCPStats(layer.NetConn())
	}
	return stats, ok
}
