package platform

import (
	"crypto/tls"
	"net"
	"testing"
)

func TestReadTCPStatsFindsSocketBelowTLS(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	socket, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	if _, err := socket.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	if stats, ok := ReadTCPStats(tls.Client(socket, &tls.Config{})); !ok || stats.Sent == 0 {
		t.Errorf("ReadTCPStats returned %+v and %v, want a sent segment", stats, ok)
	}
}
