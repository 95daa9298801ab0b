// Package keepalive creates connections that fail when their peer goes silent, for example because its machine has
// disappeared or a firewall has dropped the connection.
//
// The defaults of Go and Linux take more than two minutes to notice that on an idle connection, and about 15 minutes on
// one with unacknowledged data.
package keepalive

import (
	"net"
	"net/http"
	"time"
)

const (
	// Timeout is how long the peer of an outgoing connection may be silent. It lets TCP retransmit a packet six times.
	Timeout = 15 * time.Second
	// NodeTimeout replaces Timeout for connections to the peer port or the admin port. A snapshot or a restore starts over
	// if its connection fails, so it must outlast the longest pauses of a lossy link or a busy node. Package peernet
	// notices a lost node much sooner.
	NodeTimeout = time.Minute
	// probes is how many TCP keep-alive probes in a row must be lost before an idle connection fails.
	probes = 4
	// pingAfter is the silence after which an HTTP/2 connection sends a ping.
	pingAfter = 5 * time.Second
)

// NewDialer returns a dialer whose connections fail after timeout without an acknowledgment from the peer's machine. On
// Linux, they also fail if the peer's receive buffer stays full for that long.
func NewDialer(timeout time.Duration) *net.Dialer {
	return &net.Dialer{Control: limitUnacknowledgedTime(timeout), KeepAliveConfig: probeUntil(timeout)}
}

// NewListenConfig returns the configuration of a listener whose connections fail like those of NewDialer.
func NewListenConfig(timeout time.Duration) *net.ListenConfig {
	config := &net.ListenConfig{Control: limitUnacknowledgedTime(timeout), KeepAliveConfig: probeUntil(timeout)}
	config.SetMultipathTCP(false) // Go listens with Multipath TCP by default, which lacks TCP_USER_TIMEOUT.
	return config
}

// probeUntil returns the TCP keep-alive settings with which an idle connection fails after timeout.
func probeUntil(timeout time.Duration) net.KeepAliveConfig {
	interval := timeout / (probes + 1)
	return net.KeepAliveConfig{Enable: true, Idle: interval, Interval: interval, Count: probes}
}

// NewTransport returns a copy of http.DefaultTransport whose connections fail after timeout of silence.
func NewTransport(dialTimeout, timeout time.Duration) *http.Transport {
	t := http.DefaultTransport.(*http.Transport).Clone()
	dialer := NewDialer(timeout)
	dialer.Timeout = dialTimeout
	t.DialContext = dialer.DialContext
	// A request that times out does not close its HTTP/2 connection, so all retries would use the same one. Unlike the
	// probes of TCP, pings also pass through a TCP proxy.
	t.HTTP2 = &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: timeout - pingAfter}
	return t
}
