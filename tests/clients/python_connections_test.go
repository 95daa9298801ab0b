package clients

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"stockade/tests/harness/proctest"
)

// closedConnectionScript makes two calls, has the node close its connections, and makes a call that gets 401. That
// status does not settle earlier attempts, so the outcome is unknown if the client first used the closed connection.
// The sockets have descriptors above 1023, which select cannot handle.
const closedConnectionScript = `
import http.client, os, resource, stockade
_, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
while os.open(os.devnull, os.O_RDONLY) < 1024:
    pass
client = stockade.Stockade(os.environ["NODE"], ca=os.environ["CA"], timeout=60)
client.cancel("r-1")
client.cancel("r-1")
closer = http.client.HTTPConnection(os.environ["CLOSER"])
closer.request("POST", "/")
closer.getresponse()
try:
    client.cancel("r-unauthorized")
except stockade.StockadeError as error:
    print(error.code, error.unknown, end="")
`

// TestPythonReplacesClosedConnection checks that the Python client reuses an idle connection only while it is open.
func TestPythonReplacesClosedConnection(t *testing.T) {
	t.Parallel()
	needClients(t)
	for _, scheme := range []string{"http", "https"} {
		t.Run(scheme, func(t *testing.T) {
			node := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if strings.Contains(r.URL.Path, "r-unauthorized") {
					w.WriteHeader(http.StatusUnauthorized)
					fmt.Fprint(w, `{"status":401,"code":"unauthorized","detail":"the token is unknown"}`)
					return
				}
				fmt.Fprint(w, `{"id":"r-1","status":"canceled"}`)
			}))
			connections := trackConnections(node)
			authority := filepath.Join(t.TempDir(), "ca.crt")
			if scheme == "https" {
				node.StartTLS()
				certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw})
				if err := os.WriteFile(authority, certificate, 0o600); err != nil {
					t.Fatal(err)
				}
			} else {
				node.Start()
			}
			defer node.Close()
			closer := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { connections.closeAll() }))
			defer closer.Close()

			env := []string{"NODE=" + node.URL, "CA=" + authority, "CLOSER=" + closer.Listener.Addr().String()}
			f := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "python"), Env: env}
			if got, want := string(f.Run("python3 -B -", []byte(closedConnectionScript))), "unauthorized False"; got != want {
				t.Errorf("the code and the unknown attribute of the error are %q, want %q", got, want)
			}
			if got := connections.count(); got != 2 {
				t.Errorf("the client opened %d connections, want 2", got)
			}
		})
	}
}

// TestPythonDropsBrokenConnections has a node forget its connections without closing them, as a load balancer does in a
// failover. The next call must not spend its retries on one idle connection after the other.
func TestPythonDropsBrokenConnections(t *testing.T) {
	t.Parallel()
	const idleConnections = 4
	const script = `
from concurrent.futures import ThreadPoolExecutor
import os, stockade
client = stockade.Stockade(os.environ["NODE"], timeout=60, batch=False)
with ThreadPoolExecutor(4) as pool:
    list(pool.map(client.cancel, ["r-early"] * 4))
client.cancel("r-late")
`
	var earlyConnections sync.Map
	var earlyRequests, brokenRequests atomic.Int64
	allArrived := make(chan struct{})
	runPython(t, script, func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "r-early") {
			earlyConnections.Store(r.RemoteAddr, true)
			if earlyRequests.Add(1) == idleConnections {
				close(allArrived)
			}
			<-allArrived
		} else if _, isEarly := earlyConnections.Load(r.RemoteAddr); isEarly {
			brokenRequests.Add(1)
			panic(http.ErrAbortHandler)
		}
		fmt.Fprint(w, `{"id":"r-1","status":"canceled"}`)
	})
	if got := brokenRequests.Load(); got != 1 {
		t.Errorf("the client sent %d requests on broken connections, want 1", got)
	}
}

// runPython runs a script against a node with the given handler, and returns the script's output.
func runPython(t *testing.T, script string, handler http.HandlerFunc) string {
	t.Helper()
	needClients(t)
	node := httptest.NewServer(handler)
	defer node.Close()
	f := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "python"), Env: []string{"NODE=" + node.URL}}
	return string(f.Run("python3 -B -", []byte(script)))
}

// runPythonWithStubNode runs a script against a node that accepts every action. It returns the script's output and the
// number of connections that the script opened.
func runPythonWithStubNode(t *testing.T, script string) (output string, connections int64) {
	t.Helper()
	needClients(t)
	node := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"id":"r-1","status":"canceled"}`)
	}))
	opened := trackConnections(node)
	node.Start()
	defer node.Close()
	f := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "python"), Env: []string{"NODE=" + node.URL}}
	output = string(f.Run("python3 -B -", []byte(script)))
	return output, opened.count()
}

// TestPythonThreadsShareConnections makes one call in each of several threads, sequentially.
func TestPythonThreadsShareConnections(t *testing.T) {
	t.Parallel()
	const script = `
import os, threading, stockade
client = stockade.Stockade(os.environ["NODE"], timeout=60)
for _ in range(10):
    thread = threading.Thread(target=client.cancel, args=("r-1",))
    thread.start()
    thread.join()
`
	if _, connections := runPythonWithStubNode(t, script); connections != 1 {
		t.Errorf("the client opened %d connections, want 1", connections)
	}
}

// TestPythonReusesAndStopsThreads checks that a client starts no thread for each attempt, and that an idle client has no
// threads. The client has two addresses, so that it must watch its attempts for an unresponsive node.
func TestPythonReusesAndStopsThreads(t *testing.T) {
	t.Parallel()
	const script = `
import asyncio, os, threading, stockade
CALLS = 100
started = []
start = threading.Thread.start
def record_and_start(thread):
    start(thread)
    started.append(thread)
threading.Thread.start = record_and_start

nodes = [os.environ["NODE"], os.environ["NODE"] + "/second"]
client = stockade.Stockade(nodes, timeout=60)
async_client = stockade.AsyncStockade(nodes, timeout=60)
for _ in range(CALLS):
    client.cancel("r-1")
    asyncio.run(async_client.cancel("r-1"))
for thread in started:
    thread.join()
asyncio.run(async_client.cancel("r-1"))
print("few" if len(started) < CALLS else len(started), end="")
`
	if got, _ := runPythonWithStubNode(t, script); got != "few" {
		t.Errorf("the clients started %s threads, want far fewer than their calls", got)
	}
}

// TestPythonWorksWithoutThreads checks that a call succeeds when no thread can start, as during interpreter shutdown.
func TestPythonWorksWithoutThreads(t *testing.T) {
	t.Parallel()
	const script = `
import os, threading, stockade
def fail(thread):
    raise RuntimeError("can't create new thread at interpreter shutdown")
threading.Thread.start = fail
client = stockade.Stockade(os.environ["NODE"], os.environ["NODE"] + "/second", timeout=60)
print(client.cancel("r-1")["status"], end="")
`
	if got, _ := runPythonWithStubNode(t, script); got != "canceled" {
		t.Errorf("the call returned the status %q, want %q", got, "canceled")
	}
}

// TestPythonWorksInFinalizer makes a call while the interpreter destroys its modules, when no other thread can run.
func TestPythonWorksInFinalizer(t *testing.T) {
	t.Parallel()
	const script = `
import faulthandler, os, socket, stockade
faulthandler.dump_traceback_later(60, exit=True)
socket.getaddrinfo("127.0.0.1", 0)  # It imports a codec, which a finalizer cannot do.
class Cart:
    client = stockade.Stockade(os.environ["NODE"], timeout=60)
    def __del__(self, write=os.write):
        write(1, self.client.cancel("r-1")["status"].encode())
cart = Cart()
`
	if got, _ := runPythonWithStubNode(t, script); got != "canceled" {
		t.Errorf("the call returned the status %q, want %q", got, "canceled")
	}
}

// TestPythonTaskFailsWithoutThreads checks that an asyncio call ends when no thread can start to send it.
func TestPythonTaskFailsWithoutThreads(t *testing.T) {
	t.Parallel()
	const script = `
import asyncio, faulthandler, os, threading, stockade
faulthandler.dump_traceback_later(60, exit=True)
def fail(thread):
    raise RuntimeError("can't create new thread at interpreter shutdown")
threading.Thread.start = fail
try:
    asyncio.run(stockade.AsyncStockade(os.environ["NODE"], timeout=0.1).cancel("r-1"))
except stockade.StockadeError as error:
    print(type(error.__cause__).__name__, error.unknown, end="")
`
	const want = "RuntimeError False"
	if got, _ := runPythonWithStubNode(t, script); got != want {
		t.Errorf("the cause and the unknown attribute of the error are %q, want %q", got, want)
	}
}

// TestPythonStartsAtRandomAddress forks workers from a process that has already used its client. The chance that 40
// workers choose the same of two addresses is negligible.
func TestPythonStartsAtRandomAddress(t *testing.T) {
	t.Parallel()
	const script = `
import os, random, stockade
nodes = [os.environ["NODE"] + "/first", os.environ["NODE"] + "/second"]
for options, want in ({}, {"first"}), ({"random_start": True}, {"first", "second"}):
    client = stockade.Stockade(nodes, timeout=60, **options)
    client.cancel("r-1")
    used = set()
    for _ in range(40):
        if os.fork() == 0:
            random.seed(1)
            os._exit(client.cancel("r-1")["id"] == "second")
        used.add("second" if os.wait()[1] else "first")
    assert used == want, f"with {options}, the workers used {used}"
`
	runPython(t, script, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodHead { // A probe that succeeds could move a worker.
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(w, `{"id":%q,"status":"canceled"}`, strings.Split(r.URL.Path, "/")[1])
	})
}
