package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/client"
)

// fastPathScripts reserve, confirm and cancel with the clients in other languages. The reserve request is larger than
// 1 KiB, above which older versions of libcurl add an Expect header.
var fastPathScripts = map[string]struct{ command, source string }{
	"typescript": {"NODE_EXTRA_CA_CERTS=$CA node --input-type=module", `
import { Stockade } from './stockade.cjs'
const client = new Stockade(process.env.NODES.split(' '))
await client.reserve({ sku: 'x'.repeat(2000), quantity: 1 })
await client.confirm('r')
await client.cancel('r')
`},
	"python": {"python3 -B -", `
import os, stockade
client = stockade.Stockade(os.environ["NODES"].split(), ca=os.environ["CA"])
client.reserve(sku="x" * 2000, quantity=1)
client.confirm("r")
client.cancel("r")
`},
	"php": {"php", `<?php
spl_autoload_register(fn ($class) => require 'src/' . substr($class, strlen('Stockade/')) . '.php');
$client = new Stockade\Stockade(explode(' ', getenv('NODES')), ca: getenv('CA'));
$client->reserve(sku: str_repeat('x', 2000), quantity: 1);
$client->confirm('r');
$client->cancel('r');
`},
}

// TestClientsTakeFastPath checks that each client sends requests that the event loop can serve, although the server
// prefers HTTP/2.
func TestClientsTakeFastPath(t *testing.T) {
	needClients(t)
	for language, script := range fastPathScripts {
		t.Run(language, func(t *testing.T) {
			stub := startFastPathStub(t)
			env := []string{"NODES=" + stub.url(), "CA=" + stub.authority}
			f := shellDir{t: t, dir: filepath.Join(clientsDir, language), env: env}
			f.run(script.command, []byte(script.source))
			stub.expect(3, 2) // Node.js frees a connection too late for the very next request.
		})
	}
}

// TestGoClientTakesFastPath also covers a TLS configuration that offers HTTP/2. An http.Transport adds that offer to a
// configuration that it shares with the client.
func TestGoClientTakesFastPath(t *testing.T) {
	for _, offered := range [][]string{nil, {"h2", "http/1.1"}} {
		t.Run(fmt.Sprint(offered), func(t *testing.T) {
			stub := startFastPathStub(t)
			config := &tls.Config{RootCAs: x509.NewCertPool(), NextProtos: slices.Clone(offered)}
			config.RootCAs.AppendCertsFromPEM([]byte(testfile.Read(t, stub.authority)))
			c, err := client.New(client.Config{Nodes: []string{stub.url()}, TLS: config, FixedNodes: true})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if _, err := c.Reserve(t.Context(), "", api.ReserveRequest{SKU: "x", Quantity: 1}); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Confirm(t.Context(), "r"); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Cancel(t.Context(), "r"); err != nil {
				t.Fatal(err)
			}
			stub.expect(3, 2) // Actions do not share the connections of reservations.
			if !slices.Equal(config.NextProtos, offered) {
				t.Errorf("the client changed the caller's NextProtos from %q to %q", offered, config.NextProtos)
			}
		})
	}
}

// TestHAProxyTakesFastPath sends each request on a new connection. HAProxy must still reuse its own connections.
func TestHAProxyTakesFastPath(t *testing.T) {
	needHAProxy(t)
	const requests = 10
	stub := startFastPathStub(t)
	front := startHAProxy(t, clitest.RandomLoopbackPrefix()+"1", stub.authority, stub.routers)
	for range requests {
		conn := sendReserve(t, front, `{}`)
		expectStatus(t, conn, http.StatusOK)
		_ = conn.Close()
	}
	stub.expect(requests, requests-1)
}

// TestHAProxyReusesConnectionsWithManyClients keeps most of the allowed client connections open.
func TestHAProxyReusesConnectionsWithManyClients(t *testing.T) {
	needHAProxy(t)
	const clients = 180
	stub := startFastPathStub(t)
	front := startHAProxy(t, clitest.RandomLoopbackPrefix()+"1", stub.authority, stub.routers, "maxconn 8000", "maxconn 200")
	for range clients {
		expectStatus(t, sendReserve(t, front, `{}`), http.StatusOK)
	}
	stub.expect(clients, clients/10)
}

// fastPathStub fails a test for each POST request that a router would pass from its event loop to net/http.
type fastPathStub struct {
	t         *testing.T
	routers   []*process
	authority string // The path of the CA certificate.

	mu      sync.Mutex
	remotes []string // The client's address, for each request.
}

func startFastPathStub(t *testing.T) *fastPathStub {
	t.Helper()
	stub := &fastPathStub{t: t}
	stub.routers, stub.authority = startStubRouters(t, stub.serve)
	return stub
}

func (s *fastPathStub) url() string { return "https://" + s.routers[0].HTTP }

func (s *fastPathStub) serve(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	connection := r.Header.Get("Connection")
	keepAlive := connection == "" || strings.EqualFold(connection, "keep-alive")
	if r.Proto != "HTTP/1.1" || !keepAlive || r.ContentLength < 0 || r.Header.Get("Expect") != "" {
		s.t.Errorf("%s: want HTTP/1.1 with keep-alive, a Content-Length and no Expect, got %s with length %d and %v",
			r.URL.Path, r.Proto, r.ContentLength, r.Header)
	}
	s.mu.Lock()
	s.remotes = append(s.remotes, r.RemoteAddr)
	s.mu.Unlock()
	fmt.Fprint(w, `{"id":"r","status":"active"}`)
}

// expect checks how many requests have arrived, and on how many connections.
func (s *fastPathStub) expect(requests, maxConnections int) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	connections := len(slices.Compact(slices.Sorted(slices.Values(s.remotes))))
	if len(s.remotes) != requests || connections > maxConnections {
		s.t.Errorf("got %d requests on %d connections, want %d requests on at most %d",
			len(s.remotes), connections, requests, maxConnections)
	}
}
