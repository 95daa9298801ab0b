package clients

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"stockade/tests/harness/proctest"
)

// idleConnectionScripts cancel the reservation "early" on IDLE connections at once, and then confirm a reservation. If
// READS is set, the Python script keeps reading on another connection, so that the node never seems silent.
var idleConnectionScripts = map[string]struct{ command, script string }{
	"typescript": {"node --input-type=module -", `
import { Stockade } from './stockade.cjs'
const { NODE, IDLE, TRANSPORT } = process.env
const client = new Stockade(NODE, { timeout: 60_000, batch: false, transport: TRANSPORT })
await Promise.all(Array.from({ length: IDLE }, () => client.cancel('early')))
await new Promise(setImmediate) // The runtime frees the last connection at the end of this turn.
await client.confirm('r')
// A probe must not keep the process alive.
await new Promise(setImmediate)
const active = process.getActiveResourcesInfo().filter((kind) => /Timeout|TCP/.test(kind))
if (TRANSPORT === 'node:http' && active.length > 0) throw new Error('still active: ' + active)`},
	"python": {"python3 -B -", `
import concurrent.futures, os, time, stockade
client = stockade.Stockade(os.environ["NODE"], timeout=60, batch=False)
idle = int(os.environ["IDLE"])
with concurrent.futures.ThreadPoolExecutor(idle) as threads:
    list(threads.map(client.cancel, ["early"] * idle))
    confirmation = threads.submit(client.confirm, "r")
    while os.environ.get("READS") and not confirmation.done():
        client.get_reservation("r")
        time.sleep(0.05)
    confirmation.result()`},
	"php": {"php", `<?php
spl_autoload_register(fn ($class) => require 'src/' . substr($class, strlen('Stockade\\')) . '.php');
$client = new Stockade\Stockade(getenv('NODE'), timeout: 60);
$client->cancel('early');
$client->confirm('r');`},
}

// idleConnectionCase is a client that has idle connections to its only address.
type idleConnectionCase struct {
	language string
	idle     int
	env      []string
}

// run runs the script of the client. It passes each request after the early ones to isSwallowed, together with whether
// its connection is an early one. A swallowed request gets no response.
func (c idleConnectionCase) run(t *testing.T, isSwallowed func(r *http.Request, isEarlyConnection bool) bool) {
	var earlyConnections sync.Map
	var earlyRequests atomic.Int64
	allArrived := make(chan struct{})
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // The server notices a disconnect only after it has read the body.
		_, isEarlyConnection := earlyConnections.Load(r.RemoteAddr)
		if strings.Contains(r.URL.Path, "/early/") {
			earlyConnections.Store(r.RemoteAddr, true)
			if earlyRequests.Add(1) == int64(c.idle) {
				close(allArrived)
			}
			receiveUntilDisconnect(r, allArrived)
		} else if isSwallowed(r, isEarlyConnection) {
			<-r.Context().Done()
			return
		}
		w.Header().Set("Keep-Alive", "timeout=600")
		respondWithReservation(w, r)
	}))
	defer node.Close()
	env := append([]string{"NODE=" + node.URL, fmt.Sprint("IDLE=", c.idle), "no_proxy=127.0.0.1"}, c.env...)
	shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, c.language), Env: env}
	script := idleConnectionScripts[c.language]
	shell.Run(script.command, []byte(script.script))
}

// TestClientsSkipSilentConnections has a firewall forget all idle connections, while new connections work. The default
// timeout allows four attempts, so a confirmation must not spend one on each connection.
func TestClientsSkipSilentConnections(t *testing.T) {
	t.Parallel()
	needClients(t)
	const maxLostAttempts = 2
	for name, c := range map[string]idleConnectionCase{
		"fetch":             {"typescript", 6, []string{"TRANSPORT=fetch"}},
		"node:http":         {"typescript", 6, []string{"TRANSPORT=node:http"}},
		"Python":            {"python", 6, nil},
		"Python with reads": {"python", 6, []string{"READS=1"}},
		"PHP":               {"php", 1, nil}, // A worker makes one call at a time.
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var lostAttempts atomic.Int64
			c.run(t, func(r *http.Request, isEarlyConnection bool) bool {
				if isEarlyConnection && r.Method == http.MethodPost {
					lostAttempts.Add(1)
				}
				return isEarlyConnection
			})
			if got := lostAttempts.Load(); got > maxLostAttempts {
				t.Errorf("the confirmation lost %d attempts on silent connections, want at most %d", got, maxLostAttempts)
			}
		})
	}
}

// TestClientsKeepConnectionsToSlowNode lets attempts time out on connections that work. A busy node may have no time for
// new handshakes, so the client must keep its other connections.
func TestClientsKeepConnectionsToSlowNode(t *testing.T) {
	t.Parallel()
	needClients(t)
	const lateAttempts = 2
	for name, c := range map[string]idleConnectionCase{
		"node:http": {"typescript", 6, []string{"TRANSPORT=node:http"}},
		"Python":    {"python", 6, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var attempts atomic.Int64
			var hasReusedConnection atomic.Bool
			c.run(t, func(r *http.Request, isEarlyConnection bool) bool {
				if r.Method != http.MethodPost {
					return false
				}
				// A retry can open a connection while the others are being probed, so new connections serve nothing.
				if attempts.Add(1) <= lateAttempts || (!isEarlyConnection && attempts.Load() <= 2*lateAttempts) {
					return true
				}
				hasReusedConnection.Store(isEarlyConnection)
				return false
			})
			if !hasReusedConnection.Load() {
				t.Error("the confirmation succeeded on a new connection, want one that was open before the timeouts")
			}
		})
	}
}
