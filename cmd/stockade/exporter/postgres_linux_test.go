package exporter

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// PostgreSQL does not read the rest of a batch while a statement waits for a lock. TCP_USER_TIMEOUT also limits that time.
func TestPostgresMayStopReadingForWholeTimeout(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	p := &Postgres{URL: "postgres://" + listener.Addr().String(), Timeout: time.Minute}
	config, err := p.newConnConfig()
	if err != nil {
		t.Fatal(err)
	}
	conn, err := config.DialFunc(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	socket, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}

	var milliseconds int
	_ = socket.Control(func(fd uintptr) {
		milliseconds, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
	})
	if got := time.Duration(milliseconds) * time.Millisecond; err != nil || got != p.Timeout {
		t.Errorf("TCP_USER_TIMEOUT is %v (error %v), want %v", got, err, p.Timeout)
	}
}
