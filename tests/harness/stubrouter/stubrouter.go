// Package stubrouter starts HTTPS servers in place of routers, for tests of load balancers and client libraries.
package stubrouter

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"stockade/internal/certs"
	"stockade/internal/testutil/clitest"
	"stockade/tests/harness/proctest"
)

// Start is like StartWithHandlers, but the stubs pass POST requests to reserve, and respond to other requests
// with 200.
func Start(t *testing.T, reserve http.HandlerFunc) (routers []*proctest.Process, authority string) {
	t.Helper()
	handler := http.NewServeMux()
	handler.HandleFunc("POST /", reserve)
	handler.HandleFunc("GET /", func(http.ResponseWriter, *http.Request) {})
	return StartWithHandlers(t, func(string) http.Handler { return handler })
}

// StartWithHandlers starts two HTTPS servers in place of the routers r1 and r2. Like routers, they prefer HTTP/2. It
// returns the stubs and the path of the CA certificate.
func StartWithHandlers(t *testing.T, handlerFor func(id string) http.Handler) (routers []*proctest.Process, authority string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "certs")
	ca, err := certs.CreateAuthority(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"r1", "r2"} {
		host := clitest.RandomLoopbackPrefix() + "1"
		if _, err := ca.Issue(certs.Member{Name: id, IsRouter: true, Addresses: []string{host}}, 24*time.Hour); err != nil {
			t.Fatal(err)
		}
		certificate, err := tls.LoadX509KeyPair(filepath.Join(dir, id, "tls.crt"), filepath.Join(dir, id, "tls.key"))
		if err != nil {
			t.Fatal(err)
		}
		router := &proctest.Process{ID: id, Addresses: proctest.Addresses{HTTP: host + ":8400", Ops: host + ":8401"}}
		for _, address := range []string{router.HTTP, router.Ops} {
			listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			stub := &httptest.Server{
				Listener: listener,
				Config:   &http.Server{Handler: handlerFor(id), ReadHeaderTimeout: time.Minute},
				TLS:      &tls.Config{Certificates: []tls.Certificate{certificate}, NextProtos: []string{"h2", "http/1.1"}},
			}
			stub.StartTLS()
			t.Cleanup(stub.Close)
		}
		routers = append(routers, router)
	}
	return routers, filepath.Join(dir, "ca.crt")
}
