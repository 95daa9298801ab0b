package clients

import (
	"net"
	"path/filepath"
	"strings"
	"testing"

	"stockade/tests/harness/proctest"
)

// TestClosedHandshakeHasKnownOutcome imitates a starting router, which closes each connection after the ClientHello.
func TestClosedHandshakeHasKnownOutcome(t *testing.T) {
	t.Parallel()
	needClients(t)
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_, _ = conn.Read(make([]byte, 16<<10))
			_ = conn.Close()
		}
	}()
	const typescript = `
import { Stockade } from './stockade.cjs'
const client = new Stockade(process.env.NODE, { timeout: 1000, transport: process.env.TRANSPORT })
await client.confirm('r').catch((error) => console.log(error.kind))`
	for name, c := range map[string]struct{ language, command, script string }{
		"fetch":     {"typescript", "TRANSPORT=fetch node --input-type=module -", typescript},
		"node:http": {"typescript", "TRANSPORT=node:http node --input-type=module -", typescript},
		"Python": {"python", "python3 -B -", `
import os, stockade
try:
    stockade.Stockade(os.environ["NODE"], timeout=1).confirm("r")
except stockade.StockadeError as error:
    print(error.kind)`},
		"PHP": {"php", "php", `<?php
spl_autoload_register(fn ($class) => require 'src/' . substr($class, strlen('Stockade\\')) . '.php');
try {
    (new Stockade\Stockade(getenv('NODE'), timeout: 1))->confirm('r');
} catch (Stockade\StockadeError $error) {
    echo json_encode($error->kind);
}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := []string{"NODE=https://" + listener.Addr().String(), "no_proxy=127.0.0.1"}
			shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, c.language), Env: env}
			if kind := shell.Run(c.command, []byte(c.script)); !strings.Contains(string(kind), "temporary") {
				t.Errorf("the error has the kind %s, want temporary, because nothing was sent", kind)
			}
		})
	}
}
