package clients

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/proctest"
	"stockade/tests/harness/stubrouter"
)

// fastPathScripts reserve, confirm and cancel with the clients in other languages. The reserve request is larger than
// 1 KiB, above which older versions of libcurl add an Expect header.
var fastPathScripts = map[string]struct{ command, source string }{
	"typescript": {"NODE_EXTRA_CA_CERTS=$CA node --input-type=module", `
import { Stockade } from './stockade.cjs'
const client = new Stockade(process.env.NODES.split(' '), { timeout: 60_000 })
await client.reserve({ sku: 'x'.repeat(2000), quantity: 1 })
await client.confirm('r')
await client.cancel('r')
`},
	"python": {"python3 -B -", `
import os, stockade
client = stockade.Stockade(os.environ["NODES"].split(), ca=os.environ["CA"], timeout=60)
client.reserve(sku="x" * 2000, quantity=1)
client.confirm("r")
client.cancel("r")
`},
	"php": {"php", `<?php
spl_autoload_register(fn ($class) => require 'src/' . substr($class, strlen('Stockade/')) . '.php');
$client = new Stockade\Stockade(explode(' ', getenv('NODES')), ca: getenv('CA'), timeout: 60);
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
			stub := stubrouter.StartFastPathChecker(t)
			env := []string{"NODES=" + stub.URL(), "CA=" + stub.Authority}
			f := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, language), Env: env}
			f.Run(script.command, []byte(script.source))
			stub.Expect(3, 2) // Node.js frees a connection too late for the very next request.
		})
	}
}

// TestGoClientTakesFastPath also covers a TLS configuration that offers HTTP/2. An http.Transport adds that offer to a
// configuration that it shares with the client.
func TestGoClientTakesFastPath(t *testing.T) {
	for _, offered := range [][]string{nil, {"h2", "http/1.1"}} {
		t.Run(fmt.Sprint(offered), func(t *testing.T) {
			stub := stubrouter.StartFastPathChecker(t)
			config := &tls.Config{RootCAs: x509.NewCertPool(), NextProtos: slices.Clone(offered)}
			config.RootCAs.AppendCertsFromPEM([]byte(testfile.Read(t, stub.Authority)))
			c, err := client.New(client.Config{Nodes: []string{stub.URL()}, TLS: config, FixedNodes: true, Timeout: clitest.Timeout})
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
			stub.Expect(3, 2) // Actions do not share the connections of reservations.
			if !slices.Equal(config.NextProtos, offered) {
				t.Errorf("the client changed the caller's NextProtos from %q to %q", offered, config.NextProtos)
			}
		})
	}
}
