//go:build unix

package cli

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
)

// TestExporterRunsAsService starts the exporter as its systemd unit does, while the cluster is unavailable.
func TestExporterRunsAsService(t *testing.T) {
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
	node := httptest.NewServer(http.NotFoundHandler())
	defer node.Close()
	config := testfile.Write(t, "events.yaml", fmt.Sprintf("target: [%s]\nto: %s\n", node.URL, filepath.Join(dir, "events.jsonl")))

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	exitCode := make(chan int, 1)
	go func() {
		exitCode <- run(ctx, []string{"events", "--config", config, "--log-format", "json"}, io.Discard, t.Output())
	}()
	_ = systemd.SetReadDeadline(time.Now().Add(clitest.Timeout))
	message := make([]byte, 100)
	if n, err := systemd.Read(message); err != nil || string(message[:n]) != "READY=1" {
		t.Errorf("systemd received %q (%v), want READY=1", message[:n], err)
	}
	stop()
	if code := <-exitCode; code != exitOK {
		t.Errorf("the exit code is %d, want %d", code, exitOK)
	}
}

func TestConfigPrintHidesDestinationURL(t *testing.T) {
	if out := runCLI(t, "config", "print", "--to", "postgres://shop:hunter2@db/shop").Stdout; out == "" || strings.Contains(out, "hunter2") {
		t.Errorf("config print wrote %q, want the settings without the password", out)
	}
}
