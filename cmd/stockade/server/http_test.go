package server

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/certs"
	"stockade/internal/testutil/testfile"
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

// TestOnlyTheSizeOfHeadersIsLimited sends more header lines than net/http accepts by default.
func TestOnlyTheSizeOfHeadersIsLimited(t *testing.T) {
	s := httptest.NewUnstartedServer(nil)
	s.Config = newHTTPServerWithTimeouts(http.NotFoundHandler(), dataWriteTimeout, slog.New(slog.DiscardHandler))
	s.Start()
	defer s.Close()
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL, nil)
	request.Header["A"] = slices.Repeat([]string{"b"}, http.DefaultMaxHeaderValueCount+1)
	response, err := s.Client().Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusNotFound {
		t.Errorf("the status is %d, want the handler's 404", response.StatusCode)
	}
}

// TestHAProxyKeepsIdleConnectionsAsLongAsServer checks that clients can rely on the same idle timeout behind the
// supplied HAProxy configuration. HAProxy closes an idle connection when either of two timeouts has passed.
func TestHAProxyKeepsIdleConnectionsAsLongAsServer(t *testing.T) {
	config := testfile.Read(t, "../../../deploy/haproxy/haproxy.cfg")
	for _, name := range []string{"timeout http-keep-alive", "timeout client"} {
		found := regexp.MustCompile(`(?m)^\s*`+name+` (\S+)`).FindAllStringSubmatch(config, -1)
		if len(found) != 1 {
			t.Fatalf("haproxy.cfg sets %q %d times, want once", name, len(found))
		}
		value := found[0][1]
		if timeout, err := time.ParseDuration(value); err != nil || timeout < idleTimeout {
			t.Errorf("haproxy.cfg sets %q to %s, want at least %v", name, value, idleTimeout)
		}
	}
}

// TestNginxKeepsIdleConnectionsToRouters checks that nginx's connections outlast the quiet minutes before a sale, and that nginx
// closes them first.
func TestNginxKeepsIdleConnectionsToRouters(t *testing.T) {
	config := testfile.Read(t, "../../../deploy/nginx/stockade.conf")
	found := regexp.MustCompile(`(?m)^upstream [^}]*keepalive_timeout (\S+);`).FindAllStringSubmatch(config, -1)
	if len(found) != 2 {
		t.Fatalf("%d upstreams set keepalive_timeout, want both", len(found))
	}
	for _, setting := range found {
		if timeout, err := time.ParseDuration(setting[1]); err != nil || timeout < 5*time.Minute || timeout >= idleTimeout {
			t.Errorf("an upstream's keepalive_timeout is %s, want at least five minutes, and less than %v", setting[1], idleTimeout)
		}
	}
}

// TestBothPortsAnnounceIdleTimeout checks the header without which Node.js closes an idle connection after seconds.
// The announced time must end before the server closes the connection.
func TestBothPortsAnnounceIdleTimeout(t *testing.T) {
	newNodeDataServer := func(l net.Listener, sec *portSecurity) *httpServer { return newDataServer(l, sec, true) }
	for _, newServer := range []func(net.Listener, *portSecurity) *httpServer{newNodeDataServer, newAdminServer} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s := newServer(listener, newPortSecurity(nil, prometheus.NewRegistry(), slog.New(slog.DiscardHandler)))
		s.start()
		t.Cleanup(func() { _ = s.server.Close() })
		response, err := http.Get("http://" + listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if got, want := response.Header.Get("Keep-Alive"), "timeout=600"; got != want {
			t.Errorf("the %s server sent the header Keep-Alive with %q, want %q", s.name, got, want)
		}
	}
}

// TestHTTP2ConnectionCarriesAllAdmittedRequests checks the stream limit that the data port announces. A client with
// only one connection cannot have more calls in progress.
func TestHTTP2ConnectionCarriesAllAdmittedRequests(t *testing.T) {
	s, config := startDataServerWithTLS(t, true)
	config.NextProtos = []string{"h2"}
	conn, err := tls.Dial("tcp", s.listener.Addr().String(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got := readHTTP2StreamLimit(t, conn); got < router.MaxAdmittedRequests {
		t.Errorf("the data port allows %d streams per connection, want at least %d", got, router.MaxAdmittedRequests)
	}
}

func TestStartingRouterCompletesNoHandshake(t *testing.T) {
	for _, isNode := range []bool{true, false} {
		s, config := startDataServerWithTLS(t, isNode)
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
		status := func(scheme string) int {
			response, err := client.Get(scheme + "://" + s.listener.Addr().String())
			if err != nil {
				return 0
			}
			_ = response.Body.Close()
			return response.StatusCode
		}
		if got := status("https"); (got == http.StatusServiceUnavailable) != isNode || (got == 0) == isNode {
			t.Errorf("with isNode=%t, the status is %d, want 503 from a node, and no response from a router", isNode, got)
		}
		if got := status("http"); got != http.StatusServiceUnavailable {
			t.Errorf("with isNode=%t, the status without TLS is %d, want 503", isNode, got)
		}
		s.gate.open(http.NotFoundHandler())
		if got := status("https"); got != http.StatusNotFound {
			t.Errorf("with isNode=%t, the status after the start is %d, want that of the API", isNode, got)
		}
	}
}

// startDataServerWithTLS serves a data port that also accepts plaintext, until the test ends. It returns the server and a TLS
// configuration for clients.
func startDataServerWithTLS(t *testing.T, isNode bool) (*httpServer, *tls.Config) {
	t.Helper()
	authority, err := certs.CreateAuthority(filepath.Join(t.TempDir(), "certs"))
	if err != nil {
		t.Fatal(err)
	}
	dir, err := authority.Issue(certs.Member{Name: "a"}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	serverCerts, err := certs.Open(dir, true)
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
	s := newDataServer(listener, newPortSecurity(serverCerts, prometheus.NewRegistry(), slog.New(slog.DiscardHandler)), isNode)
	s.start()
	t.Cleanup(func() { _ = s.server.Close() })
	return s, config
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
