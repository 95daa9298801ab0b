package keepalive

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// An accepted connection must inherit the limit from its listener, which a Multipath TCP socket does not support.
func TestBothEndsLimitUnacknowledgedTime(t *testing.T) {
	const serverTimeout = 90 * time.Second
	listener, err := NewListenConfig(serverTimeout).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	dialed, err := NewDialer(Timeout).DialContext(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer dialed.Close()
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()

	for want, conn := range map[time.Duration]net.Conn{Timeout: dialed, serverTimeout: accepted} {
		socket, err := conn.(*net.TCPConn).SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		_ = socket.Control(func(fd uintptr) {
			milliseconds, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
			if got := time.Duration(milliseconds) * time.Millisecond; err != nil || got != want {
				t.Errorf("TCP_USER_TIMEOUT is %v (error %v), want %v", got, err, want)
			}
		})
	}
}
