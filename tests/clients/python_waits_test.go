package clients

import (
	"net/http"
	"testing"
)

// pythonWaitsPrelude fills the lane for waits. Only the SKU "demo" has units, and sent lists the key and the wait_ms of
// each request.
const pythonWaitsPrelude = pythonQueuePrelude + `
import json
client = stockade.AsyncStockade("stockade.invalid", batch=False)
for _ in range(8):
    waits, _ = enqueue_attempt(start_call(RESERVE, sku="gone", wait_ms=5000))

sent = []
def respond(node, exchange, request, limit):
    fields = json.loads(request.body)
    sent.append((request.headers["Idempotency-Key"], fields.get("wait_ms")))
    if fields["sku"] == "demo":
        return Answer(201, b"{}")
    return Answer(409, b'{"status":409,"code":"insufficient-stock","detail":"a test"}')
client._transport.send = respond

def start_wait(**fields):
    call = SingleCall(RESERVE, {"wait_ms": 5000, **fields}, [])
    client._start(call)
    return call
`

// TestPythonDefersWaits checks that waits for a sold-out SKU delay no reservation of another SKU, and that deferred
// waits keep their keys, their order and their ends.
func TestPythonDefersWaits(t *testing.T) {
	t.Parallel()
	runPython(t, pythonWaitsPrelude+`
call = start_wait(sku="demo")
queue, attempt = enqueue_attempt(call)
queue._send_next()
assert attempt.answer, "a SKU in stock is queued behind the waits"
call.record(attempt)
assert call.is_over, "the call continues after its success"

first = start_wait(sku="gone", key="first")
now += 1
second = start_wait(sku="gone", key="second")
for call in second, first:
    client._run_attempt(call)
    _, attempt = enqueue_attempt(call)
assert sent[-2:] == [("second", None), ("first", None)], f"the first attempts are {sent[-2:]}"
now += 1
while waits._send_next():
    pass
assert sent[-2:] == [("first", 3000), ("second", 4000)], f"the waits are {sent[-2:]}"
first.record(attempt)
assert first.is_over, "the call continues after its wait"
`, http.NotFound)
}

func TestPythonDefersNoInvalidWait(t *testing.T) {
	t.Parallel()
	runPython(t, pythonWaitsPrelude+`
large_cart = [{"any_of": ["a", "b"]}] * 33
for fields in {"wait_ms": 30001}, {"wait_ms": 1.5}, {"at_least": 1}, {"lines": [{"split": True}]}, {"lines": large_cart}, {"lines": 1}:
    assert start_wait(**fields).wait > 0, f"a call with {fields} has lost its wait"
`, http.NotFound)
}

func TestPythonCanceledCallStartsNoWait(t *testing.T) {
	t.Parallel()
	runPython(t, pythonWaitsPrelude+`
call = start_wait(sku="gone", key="order-1")
queue, attempt = enqueue_attempt(call)
while queue._send_next() or waits._send_next():
    pass
sent.clear()
client._abandon(call, attempt)
client._canceled_call_threads.get().shutdown()
assert call.is_over and not sent, f"the canceled call has continued with {sent}"
`, http.NotFound)
}
