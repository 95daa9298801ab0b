package clients

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"stockade/tests/harness/proctest"
)

// TestPythonTLSFailureStaysOnItsConnection checks that an abandoned TLS connection does not fail the next connection of
// its thread. That happens only since Python 3.13 and with a recent OpenSSL, which make test-runtimes installs.
func TestPythonTLSFailureStaysOnItsConnection(t *testing.T) {
	t.Parallel()
	needClients(t)
	const setup = `
import os, stockade
client = stockade.Stockade(os.environ["SILENT_NODE"], os.environ["NODE"], ca=os.environ["CA"], timeout=60)
`
	for name, call := range map[string]string{"call": `client.cancel("r-1")`, "stream": `next(client.events())`} {
		t.Run(name, func(t *testing.T) {
			network := newClientNetwork(t, "https")
			network.tls.SessionTicketsDisabled = true // Receiving a ticket would clear the stale error.
			node := network.serve(func(w http.ResponseWriter, _ *http.Request) {
				time.Sleep(50 * time.Millisecond) // The stale error affects only a read that has to wait.
				fmt.Fprintln(w, `{"id":"r-1","status":"canceled","cursor":"1"}`)
			})
			env := []string{"NODE=" + node, "SILENT_NODE=" + network.serveSilently(), "CA=" + network.ca}
			f := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "python"), Env: env}
			f.Run("python3 -B -", []byte(setup+call))
		})
	}
}

// TestPythonRejectsUnbuildableRequests checks that such a request is invalid, and causes no connection and no retry.
func TestPythonRejectsUnbuildableRequests(t *testing.T) {
	t.Parallel()
	const script = `
import asyncio, os, sys, time
from stockade import AsyncStockade, Stockade, StockadeError
time.sleep = asyncio.sleep = lambda seconds: sys.exit("the client paused for a retry")
node = os.environ["NODE"]

def expect_invalid(subject, call):
    try:
        error = call()[0].error  # Only a batch method returns its error.
    except StockadeError as raised:
        error = raised
    assert (error.kind, error.unknown) == ("invalid", False), (error.kind, error)
    assert subject in str(error) and "secret" not in str(error), error

client = Stockade(node)
for text in "order-\u0141-1", "order\n1", "order\0":
    expect_invalid("Idempotency-Key", lambda: client.reserve(sku="mug", quantity=1, key=text))
    expect_invalid("If-Match", lambda: asyncio.run(AsyncStockade(node).confirm("r-1", if_match=text)))
expect_invalid("Unicode", lambda: client.availability("\ud800"))
expect_invalid("Unicode", lambda: next(client.events(sku="\ud800")))

for subject, client in [
    ("Authorization", Stockade(node, token="secret\nsecret")),
    ("address", Stockade(node + "/my shop")),
    ("address", Stockade(node + "x")),
]:
    expect_invalid(subject, lambda: client.cancel("r-1"))
    expect_invalid(subject, lambda: client.reserve_batch(reservations=[{"sku": "mug", "quantity": 1}]))
    expect_invalid(subject, lambda: next(client.events()))
`
	if _, connections := runPythonWithStubNode(t, script); connections != 0 {
		t.Errorf("the client opened %d connections, want 0", connections)
	}
}

// TestPythonIgnoresMalformedAddress checks that the other addresses still work.
func TestPythonIgnoresMalformedAddress(t *testing.T) {
	t.Parallel()
	const script = `
import os, stockade
node = os.environ["NODE"]
print(stockade.Stockade(node + "x", "[::1:8400", node, timeout=60).cancel("r-1")["status"], end="")
`
	if got := runPython(t, script, acceptCancel); got != "canceled" {
		t.Errorf("the call returned the status %q, want %q", got, "canceled")
	}
}

// TestPythonSendsRequestInOneWrite observes the writes through Python's audit events.
func TestPythonSendsRequestInOneWrite(t *testing.T) {
	t.Parallel()
	const script = `
import os, sys, stockade
writes = []
def record(event, arguments):
    if event == "http.client.send":
        writes.append(arguments[1])
sys.addaudithook(record)
stockade.Stockade(os.environ["NODE"], timeout=60).cancel("r-1")
assert writes[0].startswith(b"POST ") and writes[0].endswith(b"{}"), writes
`
	runPython(t, script, acceptCancel)
}

// TestPythonStreamSurvivesUntrustedCertificate opens a stream through a load balancer with one misconfigured node.
func TestPythonStreamSurvivesUntrustedCertificate(t *testing.T) {
	t.Parallel()
	needClients(t)
	const script = `
import os, stockade
next(stockade.Stockade(os.environ["NODE"], ca=os.environ["CA"], timeout=60).events())
`
	network := newClientNetwork(t, "https")
	node := network.serveWithUntrustedFirstConnection(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, `{"cursor":"1"}`)
	})
	env := []string{"NODE=" + node, "CA=" + network.ca}
	f := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "python"), Env: env}
	f.Run("python3 -B -", []byte(script))
}

// TestPythonStreamReportsWrongCA checks that a stream fails without a pause if no connection has a trusted certificate.
func TestPythonStreamReportsWrongCA(t *testing.T) {
	t.Parallel()
	const script = `
import ssl, time, stockade
from unittest.mock import Mock
connect = stockade.connection.Connection.connect = Mock(side_effect=ssl.SSLCertVerificationError())
stockade.failover.MAX_PROBE_DELAY = 3600  # A probe would open a connection too.
time.sleep = Mock(side_effect=AssertionError("the stream paused"))
try:
    next(stockade.Stockade("first.invalid", "second.invalid", timeout=36000).events())
except stockade.StockadeError as error:
    assert isinstance(error.__cause__, ssl.SSLCertVerificationError), error
assert connect.call_count == 20, f"the stream tried {connect.call_count} connections, want 10 for each address"
`
	runPython(t, script, http.NotFound)
}

// TestPythonCanBeTraced patches http.client in the way that tracing libraries do, after the client has been imported.
func TestPythonCanBeTraced(t *testing.T) {
	t.Parallel()
	const script = `
import asyncio, contextvars, os, stockade
from http.client import HTTPConnection
trace = contextvars.ContextVar("trace")
spans = []
putrequest, getresponse = HTTPConnection.putrequest, HTTPConnection.getresponse
def start_span(connection, *arguments, **options):
    putrequest(connection, *arguments, **options)
    connection.putheader("Traceparent", trace.get())
def end_span(connection):
    response = getresponse(connection)
    spans.append((response.status, response.reason, dict(response.getheaders())["Traceparent"]))
    return response
HTTPConnection.putrequest, HTTPConnection.getresponse = start_span, end_span

trace.set("thread")
stockade.Stockade(os.environ["NODE"], timeout=60).cancel("r-1")
trace.set("task")
asyncio.run(stockade.AsyncStockade(os.environ["NODE"], timeout=60).cancel("r-1"))
assert set(spans) == {(200, "OK", "thread"), (200, "OK", "task")}, spans
`
	runPython(t, script, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Traceparent", r.Header.Get("Traceparent"))
		acceptCancel(w, r)
	})
}

// TestPythonAvoidsSlowImports checks that neither the import of the client nor a failover loads a slow module.
func TestPythonAvoidsSlowImports(t *testing.T) {
	t.Parallel()
	needClients(t)
	const script = `
import os, sys
preloaded = set(sys.modules)
import stockade
stockade.Stockade(os.environ["SILENT_NODE"], os.environ["NODE"], ca=os.environ["CA"], timeout=60).cancel("r-1")
loaded = {"asyncio", "concurrent.futures", "hmac", "logging"} & (set(sys.modules) - preloaded)
assert not loaded, f"the client has imported {loaded}"
`
	network := newClientNetwork(t, "https")
	env := []string{"NODE=" + network.serve(acceptCancel), "SILENT_NODE=" + network.serveSilently(), "CA=" + network.ca}
	f := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "python"), Env: env}
	f.Run("python3 -B -", []byte(script))
}

// TestPythonCreatesClientAfterMainThread creates the first asyncio client in a worker that outlives the main thread.
// Python refuses some imports from then on.
func TestPythonCreatesClientAfterMainThread(t *testing.T) {
	t.Parallel()
	const script = `
import os, sys, threading, stockade
sys.stderr = sys.stdout
def work():
    threading.main_thread().join()
    stockade.AsyncStockade(os.environ["NODE"])
    print("created", end="")
threading.Thread(target=work).start()
`
	if got, want := runPython(t, script, http.NotFound), "created"; got != want {
		t.Errorf("the worker printed %q, want %q", got, want)
	}
}

// TestPythonKeysAreUnique copies a process that has unused random values, by a fork and as a snapshot would.
func TestPythonKeysAreUnique(t *testing.T) {
	t.Parallel()
	const script = `
import os, time, uuid
from stockade import keys, new_key
now_ms = 0x0123456789AB
time.time_ns = lambda: now_ms * 1_000_000

generated = [new_key() for _ in range(1000)]
assert len(set(generated)) == len(generated), "a key was repeated"
for key in generated:
    parsed = uuid.UUID(key)
    assert (str(parsed), parsed.version, parsed.int >> 80) == (key, 7, now_ms), f"{key} is not a UUIDv7 of this time"

unused = set(keys.unused_suffixes(os.getpid(), now_ms // keys.MAX_BUFFER_AGE_MS))
assert unused, "the test needs unused values"
def repeats_value():
    return new_key().endswith(tuple(unused))
if os.fork() == 0:
    os._exit(repeats_value())
assert os.wait()[1] == 0, "a forked child used a value of its parent"
now_ms += keys.MAX_BUFFER_AGE_MS
assert not repeats_value(), "a restored process used a value of its snapshot"
`
	runPython(t, script, http.NotFound)
}
