//go:build !unix

package bench

import "net"

// isClosedByServer returns false, because this system cannot inspect a connection without waiting.
func isClosedByServer(net.Conn) bool { return false }
