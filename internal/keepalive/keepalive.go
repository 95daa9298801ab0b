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
	// probeInterval is the silence after which the peer of an outgoing connection is probed.
	probeInterval = 5 * time.Second
)

// NewDialer returns a dialer whose connections fail after Timeout without an acknowledgment from the peer's machine. On
// Linux, they also fail if the peer's receive buffer stays full for that long. A dialTimeout of 0 sets no limit.
func NewDialer(dialTimeout time.Duration) *net.Dialer {
	return &net.Dialer{
		Timeout: dialTimeout,
		Control: limitUnacknowledgedTime(Timeout),
		KeepAliveConfig: net.KeepAliveConfig{
			Enable:   true,
			Idle:     probeInterval,
			Interval: probeInterval,
			Count:    int(Timeout/probeInterval) - 1,
		},
	}
}

// NewTransport returns a copy of http.DefaultTransport whose connections fail after Timeout of silence.
func NewTransport(dialTimeout time.Duration) *http.Transport {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.DialContext = NewDialer(dialTimeout).DialContext
	// A request that times out does not close its HTTP/2 connection, so all retries would use the same one. Unlike the
	// probes of TCP, pings also pass through a TCP proxy.
	t.HTTP2 = &http.HTTP2Config{SendPingTimeout: probeInterval, PingTimeout: Timeout - probeInterval}
	return t
}
