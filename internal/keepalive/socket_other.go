//go:build !linux

package keepalive

import (
	"syscall"
	"time"
)

// limitUnacknowledgedTime returns nil, which keeps the system's limit for retransmissions.
func limitUnacknowledgedTime(time.Duration) func(network, address string, socket syscall.RawConn) error {
	return nil
}
