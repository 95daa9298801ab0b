package clients

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/proctest"
)

// abandonScripts make a waiting call to the path in CALL. They abandon it after /arrived has returned, and print the
// response of /closed. The process stays alive meanwhile, because its exit would also close the connection.
var abandonScripts = map[string]struct{ command, script, want string }{
	"typescript": {"node --input-type=module -", `
import { Stockade } from './stockade.cjs'
const { NODE, CALL } = process.env
const client = new Stockade(NODE)
const leave = new AbortController()
const request = { sku: 'demo', quantity: 1, wait_ms: 30000 }
const call = () => CALL.endsWith('batch')
  ? client.reserveBatch({ reservations: [request], signal: leave.signal }).then(([{ error }]) => error)
  : client.reserve({ ...request, signal: leave.signal }).catch((error) => error)
const waiting = call()
await fetch(NODE + '/arrived')
leave.abort()
console.log(await (await fetch(NODE + '/closed')).text(), (await waiting).kind, (await call()).kind)`, "closed unknown temporary\n"},
	"python": {"python3 -B -", `
import asyncio, os, stockade, urllib.request
node = os.environ["NODE"]
def get(path):
    return asyncio.to_thread(lambda: urllib.request.urlopen(node + path).read().decode())
async def main():
    client = stockade.AsyncStockade(node)
    request = {"sku": "demo", "quantity": 1, "wait_ms": 30000}
    is_batch = os.environ["CALL"].endswith("batch")
    waiting = asyncio.create_task(client.reserve_batch(reservations=[request]) if is_batch else client.reserve(**request))
    await get("/arrived")
    waiting.cancel()
    print(await get("/closed"))
asyncio.run(main())`, "closed\n"},
}

// waitingNode is a node that never has units for a request.
type waitingNode struct {
	*httptest.Server
	arrived, closed chan struct{}

	mu     sync.Mutex
	writes []string // The path of each write.
	bodies []string
}

// closeTimeout is shorter than the time after which a client ends a waiting attempt by itself.
const closeTimeout = 20 * time.Second

func newWaitingNode(t *testing.T) *waitingNode {
	n := &waitingNode{arrived: make(chan struct{}), closed: make(chan struct{})}
	n.Server = httptest.NewServer(n)
	t.Cleanup(n.Close)
	return n
}

// ServeHTTP implements http.Handler.
func (n *waitingNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Path == "/arrived":
		select {
		case <-n.arrived:
		case <-r.Context().Done():
		}
	case r.URL.Path == "/closed":
		_, _ = io.WriteString(w, n.awaitClose())
	case n.recordWrite(r) == 1:
		close(n.arrived)
		<-r.Context().Done()
		close(n.closed)
	default:
		w.WriteHeader(http.StatusNotFound)
		_ = json.NewEncoder(w).Encode(api.Problem{Status: http.StatusNotFound, Code: "reservation-not-found"})
	}
}

// recordWrite records a request, and returns the number of writes so far.
func (n *waitingNode) recordWrite(r *http.Request) int {
	body, _ := io.ReadAll(r.Body) // The server notices a disconnect only after it has read the body.
	n.mu.Lock()
	defer n.mu.Unlock()
	n.writes = append(n.writes, r.URL.Path)
	n.bodies = append(n.bodies, string(body))
	return len(n.writes)
}

func (n *waitingNode) awaitClose() string {
	select {
	case <-n.closed:
		return "closed"
	case <-time.After(closeTimeout):
		return "still open"
	}
}

func (n *waitingNode) expectWrites(t *testing.T, want string) {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if got := strings.Join(n.writes, " "); got != want || strings.Contains(n.bodies[0], "signal") {
		t.Errorf("the node received %s with the bodies %q, want %s without a signal", got, n.bodies, want)
	}
}

// TestClientsAbandonWaitingCall checks that an abandoned call closes its connection, and does not join the wait queue
// again. The asyncio client must also release its generated key, which the caller cannot know.
func TestClientsAbandonWaitingCall(t *testing.T) {
	t.Parallel()
	needClients(t)
	for language, c := range abandonScripts {
		for _, path := range []string{"/v1/reservations", "/v1/reservations/batch"} {
			t.Run(language+path, func(t *testing.T) {
				node := newWaitingNode(t)
				shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, language), Env: []string{"NODE=" + node.URL, "CALL=" + path}}
				if got := string(shell.Run(c.command, []byte(c.script))); got != c.want {
					t.Errorf("the script printed %q, want %q", got, c.want)
				}
				want := path
				if language == "python" {
					want += " /v1/reservations/cancel"
				}
				node.expectWrites(t, want)
			})
		}
	}
	t.Run("go", func(t *testing.T) {
		node := newWaitingNode(t)
		c, err := client.New(client.Config{Nodes: []string{node.URL}, FixedNodes: true, Timeout: clitest.Timeout})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		ctx, leave := context.WithCancel(t.Context())
		go func() { // It ends when the request arrives, or with the test.
			defer leave()
			select {
			case <-node.arrived:
			case <-ctx.Done():
			}
		}()
		_, err = c.Reserve(ctx, "", api.ReserveRequest{SKU: "demo", Quantity: 1, WaitMS: 30_000})
		if state := node.awaitClose(); state != "closed" || !errors.Is(err, context.Canceled) || client.KindOf(err) != api.KindUnknown {
			t.Errorf("the connection is %s after the error %v, want it closed after a cancellation of the kind unknown", state, err)
		}
		node.expectWrites(t, "/v1/reservations")
	})
}
