package clients

import (
	"fmt"
	"io"
	"net/http"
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
