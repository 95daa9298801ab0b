package gossip

import (
	"net"
	"testing"
)

// TestListenAvoidsUsedUDPPorts occupies about one in fifty of the UDP ports whose numbers the system chooses for TCP.
func TestListenAvoidsUsedUDPPorts(t *testing.T) {
	const addr = "127.0.0.3:0" // No other test restarts a member on this address.
	for range 500 {
		conn, err := net.ListenPacket("udp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	for range 1000 {
		if err := openPort(t, addr).Close(); err != nil {
			t.Fatal(err)
		}
	}
}
