package server

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
)

func TestStalledSystemdDoesNotBlockAndGetsTheNotificationLater(t *testing.T) {
	suite.Require(t, suite.Slow)
	dir, err := os.MkdirTemp("/tmp", "notify-*") // The path of a socket must be short.
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	socket := filepath.Join(dir, "socket")
	systemd, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket})
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	t.Setenv("NOTIFY_SOCKET", socket)
	for err == nil {
		err = sendWithoutBlocking(socket)
	}
	if !errors.Is(err, syscall.EAGAIN) {
		t.Fatalf("filling the socket ended with %v, want EAGAIN", err)
	}

	NewProcess(nodeSettings(t), "test", io.Discard).notifySystemd(daemon.SdNotifyReady)

	_ = systemd.SetReadDeadline(time.Now().Add(clitest.Timeout))
	for message := make([]byte, 100); ; {
		n, err := systemd.Read(message)
		if err != nil {
			t.Fatalf("systemd received %v, want %s", err, daemon.SdNotifyReady)
		}
		if string(message[:n]) == daemon.SdNotifyReady {
			return
		}
	}
}

// sendWithoutBlocking uses a new socket for each message, so that only the receiver's queue can be full.
func sendWithoutBlocking(socket string) error {
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer syscall.Close(fd)
	return syscall.Sendto(fd, []byte("STATUS="), syscall.MSG_DONTWAIT, &syscall.SockaddrUnix{Name: socket})
}
