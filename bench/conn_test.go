package bench

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"runtime"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/router/api"
)

// newConnTo returns a connection of the driver to a TLS server.
func newConnTo(node *httptest.Server) *conn {
	roots := x509.NewCertPool()
	roots.AddCert(node.Certificate())
	cfg := new(Config)
	cfg.AdminURL = node.URL
	cfg.Nodes = []string{node.Listener.Addr().String()}
	cfg.TLS = &tls.Config{RootCAs: roots}
	return newConn(cfg, 0)
}

// TestConnTakesFastPath checks that the driver sends requests that the event loop can serve, although the server
// prefers HTTP/2.
func TestConnTakesFastPath(t *testing.T) {
	remotes := make(chan string, 2)
	node := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Proto != "HTTP/1.1" || r.ContentLength < 0 || r.Header.Get("Expect") != "" {
			t.Errorf("want HTTP/1.1 with a Content-Length and no Expect, got %s with length %d and %v",
				r.Proto, r.ContentLength, r.Header)
		}
		remotes <- r.RemoteAddr
	}))
	node.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	node.StartTLS()
	defer node.Close()
	c := newConnTo(node)
	defer c.close()

	c.encodeReserve([]api.Line{{SKU: "x", Quantity: 1}}, time.Minute)
	for range cap(remotes) {
		if got := c.post(pathReservations, "key", 1, time.Minute).outcomes[0]; got != Accepted {
			t.Fatalf("got the outcome %v, want %v", got, Accepted)
		}
	}
	if first, second := <-remotes, <-remotes; first != second {
		t.Errorf("the requests came from %s and %s, want one connection", first, second)
	}
}

// TestConnReplacesClosedIdleConnection lets the server close an idle connection, as a stopping process does.
func TestConnReplacesClosedIdleConnection(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the driver cannot inspect a connection on Windows")
	}
	node := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer node.Close()
	c := newConnTo(node)
	defer c.close()

	c.encodeReserve([]api.Line{{SKU: "x", Quantity: 1}}, time.Minute)
	for range 2 {
		if r := c.post(pathReservations, "key", 1, time.Minute); r.outcomes[0] != Accepted {
			t.Fatalf("got the outcome %v (%v), want %v", r.outcomes[0], r.err, Accepted)
		}
		node.CloseClientConnections()
		await.Until(t, "the connection is closed", func() bool { return isClosedByServer(c.sockets[0]) })
		c.lastSentAt = time.Time{}
	}
}
