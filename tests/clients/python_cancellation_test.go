package clients

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// cancelingScript defines start_and_cancel, which cancels a reserve call that has reached the node. The function blocks
// the event loop until then, so that the call cannot see its response.
const cancelingScript = `
import asyncio, http.client, os, stockade
client = stockade.AsyncStockade(os.environ["NODE"], threads=1, timeout=60)
def signal_node(path):
    connection = http.client.HTTPConnection(os.environ["NODE"].removeprefix("http://"))
    connection.request("GET", path)
    connection.getresponse()
async def start_and_cancel(**fields):
    task = asyncio.create_task(client.reserve(sku="demo", quantity=1, **fields))
    await asyncio.sleep(0)
    signal_node("/wait-for-arrival")
    task.cancel()
    await asyncio.wait([task])
`

// TestPythonStopsReleasingInOutage checks that the releases of canceled calls do not each wait for their own timeout
// while Stockade is unavailable, because the interpreter cannot exit before they have ended.
func TestPythonStopsReleasingInOutage(t *testing.T) {
	t.Parallel()
	const script = cancelingScript + `
async def main():
    for _ in range(10):
        await start_and_cancel()
    signal_node("/all-canceled")
asyncio.run(main())
`
	arrivals := make(chan struct{}, 100)
	allCanceled := make(chan struct{})
	var releases sync.Map // A retry has the same body.
	runPython(t, script, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/wait-for-arrival":
			<-arrivals
		case "/all-canceled":
			close(allCanceled)
		case "/v1/reservations/cancel":
			body, _ := io.ReadAll(r.Body) // A failed read makes the client retry.
			releases.Store(string(body), true)
			<-allCanceled
			w.Header().Set("Retry-After", "3600") // The release has no time for a retry.
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			arrivals <- struct{}{}
			fmt.Fprint(w, `{"id":"r-1","status":"reserved"}`)
		}
	})
	// The first release started before the other calls were canceled, so a second one is justified.
	count := 0
	for range releases.Range {
		count++
	}
	if count < 1 || count > 2 {
		t.Errorf("the client tried %d releases, want 1 or 2", count)
	}
}

// TestPythonRetriesCanceledConfirm checks that a confirm survives the cancellation of its task once it has been sent. Web
// frameworks cancel a task when the buyer disconnects, who may already have paid.
func TestPythonRetriesCanceledConfirm(t *testing.T) {
	t.Parallel()
	const script = cancelingScript + `
async def main():
    task = asyncio.create_task(client.confirm("r-1"))
    await asyncio.sleep(0)
    signal_node("/wait-for-arrival")
    task.cancel()
    await asyncio.wait([task])
asyncio.run(main())
`
	var attempts atomic.Int32
	arrived := make(chan struct{})
	runPython(t, script, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/wait-for-arrival":
			<-arrived
		case attempts.Add(1) == 1:
			close(arrived)
			w.WriteHeader(http.StatusBadGateway)
		default:
			fmt.Fprint(w, `{"id":"r-1","status":"confirmed"}`)
		}
	})
	if got := attempts.Load(); got < 2 {
		t.Errorf("the node received %d attempts, want a retry after the first one failed", got)
	}
}

// TestPythonOmitsReservationsCanceledBeforeConnection cancels tasks whose request waits for its connection. The script
// starts the sender itself, so that all calls are in one request.
func TestPythonOmitsReservationsCanceledBeforeConnection(t *testing.T) {
	t.Parallel()
	const prelude = `
import asyncio, os, threading, unittest.mock, stockade
from stockade.connection import Connection
client = stockade.AsyncStockade(os.environ["NODE"], timeout=60)
client._dispatcher.get()._batch_size = 256
lane = client._dispatcher.get()._batches["reservations"]
lane._start_sender = lambda: None
stockade.dispatch.SLACK = stockade.transport.SLACK = 60  # A stalled machine must not cause a retry.

is_connecting, may_connect = threading.Event(), threading.Event()
connect = Connection.connect
def connect_late(connection):
    is_connecting.set()
    may_connect.wait()
    connect(connection)
Connection.connect = connect_late

async def reserve_and_cancel(keys, has_failed_to_connect=False):
    tasks = {key: asyncio.create_task(client.reserve(sku="demo", quantity=1, key=key)) for key in keys}
    await asyncio.sleep(0)
    if has_failed_to_connect:
        with unittest.mock.patch.object(Connection, "connect", side_effect=TimeoutError):
            lane._send_next()
        while len(lane._queue) < len(keys):
            await asyncio.sleep(0)
    sender = threading.Thread(target=lane._send_next)
    sender.start()
    is_connecting.wait()
    for key, task in tasks.items():
        if key.startswith("canceled"):
            task.cancel()
            await asyncio.wait([task])
    del lane._start_sender
    may_connect.set()
    for key, task in tasks.items():
        assert task.cancelled() or (await task)["id"] == key, f"the call {key} got the result of another call"
    sender.join()
`
	for name, c := range map[string]struct{ arguments, want string }{
		"part of a batch":          {`["canceled-1", "a", "canceled-2", "b"]`, "[[a b]]"},
		"a whole batch":            {`["canceled-1", "canceled-2"]`, "[]"},
		"a single call":            {`["canceled"]`, "[]"},
		"after a failed handshake": {`["canceled", "a"], has_failed_to_connect=True`, "[[a]]"},
	} {
		t.Run(name, func(t *testing.T) {
			var mu sync.Mutex
			var requests [][]string // The idempotency keys in each request.
			script := prelude + "asyncio.run(reserve_and_cancel(" + c.arguments + "))"
			runPython(t, script, func(w http.ResponseWriter, r *http.Request) {
				keys := respondWithKeysAsIDs(w, r)
				mu.Lock()
				defer mu.Unlock()
				requests = append(requests, keys)
			})
			if got := fmt.Sprint(requests); got != c.want {
				t.Errorf("the node received requests with the keys %s, want %s", got, c.want)
			}
		})
	}
}

// respondWithKeysAsIDs serves a reservation or a batch of reservations, and returns their idempotency keys.
func respondWithKeysAsIDs(w http.ResponseWriter, r *http.Request) []string {
	const reservation = `{"id":%q,"status":"reserved"}`
	if key := r.Header.Get("Idempotency-Key"); key != "" {
		fmt.Fprintf(w, reservation, key)
		return []string{key}
	}
	keys := readBatchKeys(r)
	var results []string
	for _, key := range keys {
		results = append(results, fmt.Sprintf(`{"status":201,"reservation":`+reservation+`}`, key))
	}
	fmt.Fprintf(w, `{"results":[%s]}`, strings.Join(results, ","))
	return keys
}

// readBatchKeys returns the idempotency keys in a batch of reservations.
func readBatchKeys(r *http.Request) []string {
	var batch struct {
		Reservations []struct {
			Key string `json:"idempotency_key"`
		} `json:"reservations"`
	}
	_ = json.NewDecoder(r.Body).Decode(&batch) // A malformed batch has no keys, which fails the test.
	var keys []string
	for _, item := range batch.Reservations {
		keys = append(keys, item.Key)
	}
	return keys
}
