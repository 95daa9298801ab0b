package clients

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"stockade/internal/sleep"
	"stockade/tests/harness/proctest"
)

// busyNodeScripts send one call that starts at the node BUSY, and print the status of its error.
var busyNodeScripts = map[string]struct{ command, script string }{
	"typescript": {"node --input-type=module -", `
import { Stockade } from './stockade.cjs'
const client = new Stockade([process.env.BUSY, process.env.STARTING], { timeout: 60_000 })
await client.reserve({ sku: 'demo', quantity: 1 }).catch((error) => console.log(String(error.problem?.status)))`},
	"python": {"python3 -B -", `
import os, stockade
try:
    stockade.Stockade([os.environ["BUSY"], os.environ["STARTING"]], timeout=60).reserve(sku="demo", quantity=1)
except stockade.StockadeError as error:
    print(error.problem and error.problem["status"])`},
	"php": {"php", `<?php
spl_autoload_register(fn ($class) => require 'src/' . substr($class, strlen('Stockade\\')) . '.php');
try {
    (new Stockade\Stockade([getenv('BUSY'), getenv('STARTING')], timeout: 60))->reserve(sku: 'demo', quantity: 1);
} catch (Exception $error) {
    echo $error->problem['status'] ?? '', "\n";
}`},
}

// TestClientsPreferBusyNodeToStartingNode checks that a call gets the response of a slow node, although a node that is
// starting responds to probes sooner. Package client tests the Go client in virtual time.
func TestClientsPreferBusyNodeToStartingNode(t *testing.T) {
	t.Parallel()
	needClients(t)
	busy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sleep.For(r.Context(), time.Second)
		writeErrorResponse(w, "401", false) // No client retries this error.
	}))
	defer busy.Close()
	starting := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		writeErrorResponse(w, "503 for 1", false)
	}))
	defer starting.Close()
	for language, c := range busyNodeScripts {
		shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, language), Env: []string{"BUSY=" + busy.URL, "STARTING=" + starting.URL}}
		if got := string(shell.Run(c.command, []byte(c.script))); got != "401\n" {
			t.Errorf("%s: the call ended with the status %q, want the busy node's 401", language, got)
		}
	}
}
