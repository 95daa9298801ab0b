//go:build !nethttp

package eventloop

import (
	"crypto/tls"
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"stockade/internal/certs"
)

// transport is a way for clients to connect to a server.
type transport struct {
	secure TLSWrapper  // It is nil for a port without TLS.
	client *tls.Config // It is nil for a client without TLS.
}

// newTLSTransport returns a transport with the listener that nodes use. Its client presents no certificate. The
// function also returns the certificate of a cluster member.
func newTLSTransport(t testing.TB, acceptPlain bool) (transport, []tls.Certificate) {
	t.Helper()
	authority, err := certs.CreateAuthority(filepath.Join(t.TempDir(), "certs"))
	if err != nil {
		t.Fatal(err)
	}
	dir, err := authority.Issue(certs.Member{Name: "a"}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	server, err := certs.Open(dir, acceptPlain)
	if err != nil {
		t.Fatal(err)
	}
	client, err := certs.ClientTLSConfig(dir)
	if err != nil {
		t.Fatal(err)
	}
	member := client.Certificates
	client.Certificates, client.GetClientCertificate = nil, nil
	client.ServerName = "a.node.stockade"
	secure := func(l net.Listener) net.Listener { return server.Listen(l, certs.HTTPPort, nil) }
	return transport{secure: secure, client: client}, member
}

// eachTransport runs a test without TLS, with both TLS versions, and on a port that accepts both TLS and plain HTTP.
func eachTransport(t *testing.T, test func(*testing.T, transport)) {
	tls13, _ := newTLSTransport(t, false)
	tls12, _ := newTLSTransport(t, true)
	tls12.client.MaxVersion = tls.VersionTLS12
	transports := map[string]transport{
		"plain":             {},
		"TLS 1.3":           tls13,
		"TLS 1.2":           tls12,
		"plain on TLS port": {secure: tls12.secure},
	}
	for name, tr := range transports {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, tr)
		})
	}
}

// testServer is a server that runs until the test ends.
type testServer struct {
	Server
	client   *tls.Config
	addr     string
	serveErr chan error
}

// serve starts this package's server.
func (tr transport) serve(t testing.TB, server *http.Server, maxConns int) *testServer {
	t.Helper()
	return tr.start(t, New(server, Config{MaxConns: maxConns, Secure: tr.secure, HostsReplicas: true}), nil)
}

// serveNetHTTP starts net/http alone.
func (tr transport) serveNetHTTP(t testing.TB, server *http.Server) *testServer {
	t.Helper()
	announceIdleTimeout(server)
	return tr.start(t, server, tr.secure)
}

func (tr transport) start(t testing.TB, s Server, secure TLSWrapper) *testServer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	running := &testServer{Server: s, client: tr.client, addr: l.Addr().String(), serveErr: make(chan error, 1)}
	go func() { running.serveErr <- s.Serve(secure.apply(l)) }()
	t.Cleanup(func() { _ = s.Close() })
	return running
}

// clientConn is a client's connection, with or without TLS.
type clientConn struct {
	net.Conn
	tcp *net.TCPConn
}

// dial connects to the server. With TLS, the first read or write performs the handshake.
func (s *testServer) dial(t testing.TB) clientConn {
	t.Helper()
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	conn := clientConn{Conn: c, tcp: c.(*net.TCPConn)} //nolint:forcetypeassert // it was dialed as that
	if s.client != nil {
		conn.Conn = tls.Client(c, s.client)
	}
	return conn
}

// closeWrite ends the client's output.
func (c clientConn) closeWrite() {
	_ = closeTLSWrite(c.Conn)
	_ = c.tcp.CloseWrite()
}
