package clients

import (
	"fmt"
	"net/http"
	"testing"
)

// sharedReadsPrelude replaces the transport of a client, so that the script responds to each request itself. The next
// request of a URL waits for the previous one without a time limit. The function start returns a future, and returns when
// its call is in the client. Without asyncio, each call has a thread.
const sharedReadsPrelude = `
import asyncio, faulthandler, json, math, os, queue, sys, threading, time, stockade
from concurrent.futures import ThreadPoolExecutor
from stockade import shared_reads
from stockade.lane import Lane
from stockade.protocol import Answer
faulthandler.dump_traceback_later(60, exit=True)

shared_reads.MAX_HOLD = 3600
skipped = 0.0
monotonic = time.monotonic
time.monotonic = lambda: monotonic() + skipped
requests, entered = queue.Queue(), threading.Semaphore(0)

class Request(queue.Queue):
    def respond(self, version):
        self.put(Answer(200, json.dumps({"sku": "demo", "status": "on_sale", "version": version}).encode()))

def send(node, exchange, request, limit):
    pending = Request()
    pending.url, pending.limit = request.url, limit
    requests.put(pending)
    return pending.get()

enqueue = Lane.enqueue
def enqueue_and_signal(lane, attempt):
    enqueue(lane, attempt)
    entered.release()
Lane.enqueue = enqueue_and_signal
send_flight = Lane._send_flight
def signal_and_send(lane, flight):
    if flight.attempts[0].queued_at == math.inf:  # The caller has skipped the queue.
        entered.release()
    send_flight(lane, flight)
Lane._send_flight = signal_and_send

def open_client(timeout=36000, **options):
    global client
    client = (stockade.AsyncStockade if USES_ASYNCIO else stockade.Stockade)("stockade.invalid", timeout=timeout, **options)
    client._transport.send = send
    start_loop()

def start_loop():
    global loop
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()

def start(sku="demo", **options):
    if USES_ASYNCIO:
        future = asyncio.run_coroutine_threadsafe(client.availability(sku, **options), loop)
    else:
        future = ThreadPoolExecutor().submit(client.availability, sku, **options)
    entered.acquire()
    return future

def start_sent(sku="demo"):
    return start(sku), requests.get()

def expect_versions(calls, want):
    got = [call.result()["version"] for call in calls]
    assert got == [want] * len(calls), f"the calls got the versions {got}, want {want}"

def exit_at_once(*error):  # The threads of unfinished calls would block the exit.
    sys.__excepthook__(*error)
    os._exit(1)
sys.excepthook = exit_at_once
open_client()
`

var sharedReadScripts = map[string]string{
	"calls share the next request, and so see their own writes": `
first, stale = start_sent()
later = [start() for _ in range(20)]
stale.respond(1)
shared = requests.get()
last = start()
shared.respond(2)
requests.get().respond(3)
expect_versions([first], 1)
expect_versions(later, 2)
expect_versions([last], 3)
reads = client._dispatcher.get()._reads
assert not reads._next and not reads._previous, "the client retains the URL"`,

	"another URL does not wait": `
first, slow = start_sent()
other, request = start_sent("other")
assert "/other/" in request.url, request.url
request.respond(2)
expect_versions([other], 2)
slow.respond(1)`,

	"each buyer reads their own turn while the batch route is blocked": `
client._dispatcher.get()._blocked_until["/v1/turns/batch"] = math.inf
from urllib.parse import parse_qs, urlsplit
shared_reads.MAX_HOLD = 0.1
buyers = ["ann", "ann&x=1", "ann+b", "ann b"]
calls = [(buyer, start(buyer_id=buyer)) for buyer in buyers * 3] + [("anonymous", start())]
def respond_with_buyer():
    while request := requests.get():
        request.respond(parse_qs(urlsplit(request.url).query).get("buyer_id", ["anonymous"])[0])
threading.Thread(target=respond_with_buyer, daemon=True).start()
for buyer, call in calls:
    expect_versions([call], buyer)`,

	"a slow request delays the next one only briefly": `
shared_reads.MAX_HOLD = 0.1
first, slow = start_sent()
second, request = start_sent()
request.respond(2)
expect_versions([second], 2)
slow.respond(1)
expect_versions([first], 1)`,

	"nothing is shared without batching": `
open_client(batch=False)
for version, (call, request) in enumerate([start_sent() for _ in range(3)]):
    request.respond(version)
    expect_versions([call], version)`,

	"results are separate": `
_, previous = start_sent()
first, second = start(), start()
previous.respond(1)
requests.get().respond(2)
first.result().clear()
expect_versions([second], 2)`,

	"errors are separate": `
_, previous = start_sent()
first, second = start(), start()
previous.respond(1)
requests.get().put(Answer(404, b'{"status":404,"code":"sku-not-found","detail":"a test"}'))
first.exception().problem.clear()
assert second.exception().problem["code"] == "sku-not-found", second.exception().problem`,

	"a call ends at its own deadline": `
shared_reads.HOLD_DIVISOR = 0.001
_, previous = start_sent()
client._timeout = 1000
hurried = start()
client._timeout = 36000
patient = start()
skipped += 999
previous.respond(1)
shared = requests.get()
assert shared.limit == 2, f"the request has {shared.limit} seconds, want the 2 of its most patient call"
skipped += 2
assert hurried.exception().kind == "temporary", hurried.exception()
shared.respond(2)
expect_versions([patient], 2)`,

	"a forked child does not wait for a request of its parent": `
first, parents = start_sent()
second = start()
if os.fork() == 0:
    requests, entered = queue.Queue(), threading.Semaphore(0)
    start_loop()
    call, request = start_sent()
    request.respond(2)
    expect_versions([call], 2)
    os._exit(0)
assert os.wait()[1] == 0, "the child failed"
parents.respond(1)
requests.get().respond(3)
expect_versions([second], 3)`,
}

func TestPythonSharesReads(t *testing.T) {
	t.Parallel()
	for mode, usesAsyncio := range map[string]string{"threads": "False", "asyncio": "True"} {
		for name, script := range sharedReadScripts {
			t.Run(mode+"/"+name, func(t *testing.T) {
				runPython(t, fmt.Sprintln("USES_ASYNCIO =", usesAsyncio)+sharedReadsPrelude+script, http.NotFound)
			})
		}
	}
}

// TestPythonCancelsSharedRead cancels one call before its request is sent, and one afterward.
func TestPythonCancelsSharedRead(t *testing.T) {
	t.Parallel()
	runPython(t, "USES_ASYNCIO = True"+sharedReadsPrelude+`
def cancel(call):
    call.cancel()
    asyncio.run_coroutine_threadsafe(asyncio.sleep(0), loop).result()

_, previous = start_sent()
queued, sent, remaining = start(), start(), start()
cancel(queued)
previous.respond(1)
shared = requests.get()
cancel(sent)
shared.respond(2)
expect_versions([remaining], 2)
assert not client._canceled_call_threads.get()._threads, "a canceled read occupies a thread"
`, http.NotFound)
}
