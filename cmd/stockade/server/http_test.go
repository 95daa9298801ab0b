package server

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/certs"
	"stockade/router"
)

// TestIdleConnectionsOutlastBalancers checks that a load balancer closes an idle connection before the server does.
// Otherwise, it could send a request into a closing connection. Google Cloud's idle timeout is fixed at ten
// minutes.
func TestIdleConnectionsOutlastBalancers(t *testing.T) {
	if s := newHTTPServerWithTimeouts(nil, dataWriteTimeout, slog.New(slog.DiscardHandler)); s.IdleTimeout <= 10*time.Minute {
		t.Errorf("idle connections are closed after %v, want more than 10 minutes", s.IdleTimeout)
	}
}

// TestHTTP2ConnectionCarriesAllAdmittedRequests checks the stream limit that the data port announces. A client with
// only one connection cannot have more calls in progress.
func TestHTTP2ConnectionCarriesAllAdmittedRequests(t *testing.T) {
	address, config := startDataServerWithTLS(t)
	config.NextProtos = []string{"h2"}
	conn, err := tls.Dial("tcp", address, config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got := readHTTP2StreamLimit(t, conn); got < router.MaxAdmittedRequests {
		t.Errorf("the data port allows %d streams per connection, want at least %d", got, router.MaxAdmittedRequests)
	}
}

// startDataServerWithTLS serves a data port until the test ends. It returns the port's address and a TLS configuration
// for clients.
func startDataServerWithTLS(t *testing.T) (string, *tls.Config) {
	t.Helper()
	authority, err := certs.OpenAuthority(filepath.Join(t.TempDir(), "certs"))
	if err != nil {
		t.Fatal(err)
	}
	dir, err := authority.Issue(certs.Member{Name: "a"}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	serverCerts, err := certs.Open(dir, false)
	if err != nil {
		t.Fatal(err)
	}
	config, err := certs.ClientTLSConfig(dir)
	if err != nil {
		t.Fatal(err)
	}
	config.ServerName = "localhost"
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := newDataServer(listener, newPortSecurity(serverCerts, prometheus.NewRegistry(), slog.New(slog.DiscardHandler)))
	s.start()
	t.Cleanup(func() { _ = s.server.Close() })
	return listener.Addr().String(), config
}

// readHTTP2StreamLimit returns SETTINGS_MAX_CONCURRENT_STREAMS from the server's first frame, which is always a
// SETTINGS frame (RFC 9113, sections 3.4 and 6.5).
func readHTTP2StreamLimit(t *testing.T, conn net.Conn) uint32 {
	t.Helper()
	const (
		frameHeaderBytes       = 9
		settingBytes           = 6
		maxConcurrentStreamsID = 3
	)
	if _, err := io.WriteString(conn, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	header := make([]byte, frameHeaderBytes)
	if _, err := io.ReadFull(conn, header); err != nil {
		t.Fatal(err)
	}
	settings := make([]byte, binary.BigEndian.Uint32(header)>>8) // The length has three bytes.
	if _, err := io.ReadFull(conn, settings); err != nil {
		t.Fatal(err)
	}
	for setting := range slices.Chunk(settings, settingBytes) {
		if binary.BigEndian.Uint16(setting) == maxConcurrentStreamsID {
			return binary.BigEndian.Uint32(setting[2:])
		}
	}
	t.Fatalf("the server sent the settings %x, want a stream limit among them", settings)
	return 0
}
