package clients

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"stockade/internal/sleep"
	"stockade/internal/testutil/rounds"
	"stockade/tests/harness/proctest"
)

// slowCallScripts cancel the reservation "slow". Meanwhile, they keep making other calls, in PHP with another process.
// Each script starts with a read, so that the stub can measure the pauses between reads during the whole cancellation.
var slowCallScripts = map[string]struct{ command, script string }{
	"typescript": {"node --input-type=module -", `
import { Stockade } from './stockade.cjs'
const client = new Stockade(process.env.NODES.split(' '), { timeout: 60_000 })
await client.getReservation('r')
let isDone = false
client.cancel('slow').then(() => { isDone = true })
while (!isDone) await client.getReservation('r')`},
	"python": {"python3 -B -", `
import concurrent.futures, os, stockade
client = stockade.Stockade(os.environ["NODES"].split(), timeout=60)
client.get_reservation("r")
slow = concurrent.futures.ThreadPoolExecutor().submit(client.cancel, "slow")
while not slow.done():
    client.get_reservation("r")`},
	"php": {"php -d apc.enable_cli=1", `<?php
spl_autoload_register(fn ($class) => require 'src/' . substr($class, strlen('Stockade\\')) . '.php');
$client = new Stockade\Stockade(explode(' ', getenv('NODES')), timeout: 60);
// This read bypasses the client, so that the two processes share no connection.
file_get_contents(strtok(getenv('NODES'), ' ') . '/v1/reservations/r');
if (pcntl_fork() === 0) {
    $client->cancel('slow');
    exit;
}
while (pcntl_wait($status, WNOHANG) === 0) {
    $client->getReservation('r');
}`},
}

// TestClientsStayWithBusyNode has a node miss the deadline of one attempt while it serves other calls. The client must
// neither probe the node nor connect to another one.
func TestClientsStayWithBusyNode(t *testing.T) {
	t.Parallel()
	needPHPSignals(t)
	for language, c := range slowCallScripts {
		rounds.Run(t, minProbeStall, func(round *rounds.Round) {
			var probes, slowAttempts atomic.Int64
			var reads rounds.PauseMeter // A stall of the client alone also makes the node seem silent.
			// Only a stall before the first probe or failover counts, because a client that leaves the node causes a pause itself.
			recordPause := sync.OnceFunc(func() { round.RecordDelay("the client", reads.LongestPause()) })
			busy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch r.Method {
				case http.MethodHead:
					probes.Add(1)
					recordPause()
				case http.MethodGet:
					reads.RecordProgress()
				}
				if strings.Contains(r.URL.Path, "/slow/") && slowAttempts.Add(1) == 1 {
					sleep.For(r.Context(), slowRequestDelay)
					writeErrorResponse(w, "503 as deadline-exceeded", false)
					return
				}
				respondWithReservation(w, r)
			}))
			defer busy.Close()
			other := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				recordPause()
				respondWithReservation(w, r)
			}))
			connections := trackConnections(other)
			other.Start()
			defer other.Close()
			env := []string{"NODES=" + busy.URL + " " + other.URL, "no_proxy=127.0.0.1"}
			shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, language), Env: env}
			shell.Run(c.command, []byte(c.script))
			recordPause() // A connection can carry no request.
			round.ExpectUnlessStalled(probes.Load() == 0 && connections.count() == 0,
				"%s: got %d probes and %d connections to the other node, want none", language, probes.Load(), connections.count())
		})
	}
}

func respondWithReservation(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprint(w, `{"id":"r","status":"canceled"}`)
}

// startProbedNode starts a TLS stub that responds to a call only after a probe has arrived. If isProbeLate is true, the
// response to the probe follows that to the call.
func startProbedNode(t *testing.T, isProbeLate bool) *phpNode {
	probed, served := make(chan struct{}, 100), make(chan struct{}, 100)
	node := startPHPNode(t, "https", func(w http.ResponseWriter, r *http.Request) bool {
		receiveUntilDisconnect(r, probed)
		respondWithReservation(w, r)
		served <- struct{}{}
		return true
	})
	onProbe := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		probed <- struct{}{}
		if isProbeLate {
			receiveUntilDisconnect(r, served)
			sleep.For(r.Context(), slowRequestDelay/10)
		}
	})
	node.onProbe.Store(&onProbe)
	return node
}

func receiveUntilDisconnect(r *http.Request, signal <-chan struct{}) {
	select {
	case <-signal:
	case <-r.Context().Done():
	}
}

// TestPHPProbesOverPersistentConnection makes slow calls in several web requests of one worker.
func TestPHPProbesOverPersistentConnection(t *testing.T) {
	t.Parallel()
	for _, isProbeLate := range []bool{false, true} {
		node := startProbedNode(t, isProbeLate)
		worker := startPHPWorker(t, node)
		script := fmt.Sprintf(`echo cancel('r', new Stockade\Stockade([getenv('NODE'), '%s'], ca: getenv('CA'), timeout: 60));`, unreachableNode(t))
		for range 3 {
			worker.expectOutput(script, "r")
		}
		node.expectConnections(t, 2)
	}
}

func TestPythonProbesOverIdleConnection(t *testing.T) {
	t.Parallel()
	const script = `
import os, stockade
client = stockade.Stockade(os.environ["NODE"], os.environ["GONE"], ca=os.environ["CA"], timeout=60)
for _ in range(3):
    client.cancel("r")`
	rounds.Run(t, minProbeStall, func(round *rounds.Round) {
		node := startProbedNode(t, false)
		shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "python"), Env: append(phpEnvironment(node), "GONE="+unreachableNode(t))}
		shell.Run("python3 -B -", []byte(script))
		got := node.connections.count()
		round.ExpectUnlessStalled(got == 2, "the client opened %d connections, want 2", got)
	})
}
