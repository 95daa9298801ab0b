package clients

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/internal/testutil/rounds"
	"stockade/router/api"
	"stockade/tests/harness/proctest"
)

// preferringNodes are three stubs that respond with their own number as the reservation's ID. They prefer the last
// stub. The ID in a request can change that:
//
//   - "withdraw" gets no preferred node, and "unknown" gets an address that the client does not have.
//   - "fail" gets a 503 from the last stub.
type preferringNodes struct {
	urls       []string
	frozen     [3]atomic.Bool
	unanswered atomic.Int64 // The number of calls that frozen stubs have received.
}

func startPreferringNodes(t *testing.T) *preferringNodes {
	nodes := &preferringNodes{}
	var servers []*httptest.Server
	for range len(nodes.frozen) {
		servers = append(servers, httptest.NewUnstartedServer(nil))
	}
	leader := servers[len(servers)-1]
	for i, server := range servers {
		server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body) // Only then does the server notice a closed connection.
			switch {
			case nodes.frozen[i].Load():
				if r.Method != http.MethodHead {
					nodes.unanswered.Add(1)
				}
				<-r.Context().Done()
				return
			case server == leader && strings.Contains(r.URL.Path, "/fail/"):
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			case strings.Contains(r.URL.Path, "/unknown/"):
				w.Header().Set(api.HeaderPreferredNode, strings.Replace(leader.Listener.Addr().String(), "127.0.0.1", "localhost", 1))
			case r.Method == http.MethodPost && !strings.Contains(r.URL.Path, "/withdraw/"):
				w.Header().Set(api.HeaderPreferredNode, leader.Listener.Addr().String())
			}
			fmt.Fprintf(w, `{"id":"%d","status":"canceled"}`, i)
		})
		server.Start()
		t.Cleanup(server.Close)
		nodes.urls = append(nodes.urls, server.URL)
	}
	return nodes
}

// stepScripts make one call for each word in STEPS with one client, and print the IDs in the responses. The step "read"
// reads a reservation, "wait" waits for units, and any other step is the ID of a reservation to cancel.
var stepScripts = map[string]struct{ command, script string }{
	"typescript": {"node --input-type=module -", `
import { Stockade } from './stockade.cjs'
const client = new Stockade(process.env.NODES.split(' '), { timeout: 60_000 })
const calls = { read: () => client.getReservation('r'), wait: () => client.reserve({ sku: 'demo', wait_ms: 1 }) }
for (const step of process.env.STEPS.split(' ')) process.stdout.write((await (calls[step]?.() ?? client.cancel(step))).id)`},
	"python": {"python3 -B -", `
import os, stockade
client = stockade.Stockade(os.environ["NODES"].split(), timeout=60)
calls = {"read": lambda: client.get_reservation("r"), "wait": lambda: client.reserve(sku="demo", wait_ms=1)}
for step in os.environ["STEPS"].split():
    print((calls[step]() if step in calls else client.cancel(step))["id"], end="")`},
	"php": {"php", `<?php
spl_autoload_register(fn ($class) => require getenv('SOURCE') . '/' . substr($class, strlen('Stockade\\')) . '.php');
$client = new Stockade\Stockade(explode(' ', getenv('NODES')), timeout: 60);
foreach (explode(' ', getenv('STEPS')) as $step) {
    $reservation = match ($step) {
        'read' => $client->getReservation('r'),
        'wait' => $client->reserve(sku: 'demo', wait_ms: 1),
        default => $client->cancel($step),
    };
    echo $reservation['id'];
}`},
}

// environment returns the variables that stepScripts need.
func (n *preferringNodes) environment(steps string) []string {
	source := filepath.Join(proctest.RepositoryRoot, "router/client/php/src")
	return []string{"NODES=" + strings.Join(n.urls, " "), "STEPS=" + steps, "SOURCE=" + source, "no_proxy=127.0.0.1"}
}

// TestClientsFollowPreferredNode checks which node serves each call. Package client tests the Go client in virtual time.
func TestClientsFollowPreferredNode(t *testing.T) {
	t.Parallel()
	needClients(t)
	const steps = "write write read write wait withdraw write unknown write write fail write write"
	const want = "0202020202000"
	env := startPreferringNodes(t).environment(steps)
	for language, c := range stepScripts {
		shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, language), Env: env}
		rounds.Run(t, minProbeStall, func(round *rounds.Round) {
			got := string(shell.Run(c.command, []byte(c.script)))
			round.ExpectUnlessStalled(got == want, "%s: the steps %q went to the nodes %s, want %s", language, steps, got, want)
		})
	}
}
