package clients

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/certs"
)

// clientNetwork starts the servers that a client connects to, either all with TLS or all without.
type clientNetwork struct {
	t   *testing.T
	tls *tls.Config // It is nil without TLS.
	ca  string      // The path of the CA certificate, or empty without TLS.
}

// newClientNetwork returns a network for the scheme "http" or "https". Its TLS servers have the certificate of a node,
// and prefer HTTP/2 as a node does.
func newClientNetwork(t *testing.T, scheme string) clientNetwork {
	t.Helper()
	if scheme == "http" {
		return clientNetwork{t: t}
	}
	dir := filepath.Join(t.TempDir(), "certs")
	authority, err := certs.CreateAuthority(dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := authority.Issue(certs.Member{Name: "n1", Addresses: []string{"127.0.0.1"}}, 24*time.Hour); err != nil {
		t.Fatal(err)
	}
	certificate, err := tls.LoadX509KeyPair(filepath.Join(dir, "n1", "tls.crt"), filepath.Join(dir, "n1", "tls.key"))
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{certificate}, NextProtos: []string{"h2", "http/1.1"}}
	return clientNetwork{t: t, tls: config, ca: filepath.Join(dir, "ca.crt")}
}

// serve runs a server until the test ends, and returns its URL.
func (n clientNetwork) serve(handler http.HandlerFunc) string {
	server := httptest.NewUnstartedServer(handler)
	if n.tls == nil {
		server.Start()
	} else {
		server.TLS = n.tls
		server.StartTLS()
	}
	n.t.Cleanup(server.Close)
	return server.URL
}

// serveWithUntrustedFirstConnection is like serve, but simulates a load balancer that passes its first TLS connection to a
// node with a certificate from another CA.
func (n clientNetwork) serveWithUntrustedFirstConnection(handler http.HandlerFunc) string {
	if n.tls == nil {
		return n.serve(handler)
	}
	trusted, untrusted := n.tls, newClientNetwork(n.t, "https").tls
	var handshakes atomic.Int64
	n.tls = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		if handshakes.Add(1) == 1 {
			return untrusted, nil
		}
		return trusted, nil
	}}
	return n.serve(handler)
}

// serveSilently returns the URL of a node that completes the TLS handshake, but never responds to a request.
func (n clientNetwork) serveSilently() string {
	return n.serve(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // The server notices a disconnect only after the body.
		select {
		case <-r.Context().Done():
		case <-n.t.Context().Done():
		}
		panic(http.ErrAbortHandler)
	})
}

// withScheme changes the scheme of an http URL to that of the network.
func (n clientNetwork) withScheme(url string) string {
	if n.tls == nil {
		return url
	}
	return strings.Replace(url, "http://", "https://", 1)
}
