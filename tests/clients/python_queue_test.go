package clients

import (
	"net/http"
	"testing"
)

// pythonQueuePrelude replaces the clock and the threads of a client. The script sends each request itself.
const pythonQueuePrelude = `
import time, stockade
from stockade import lane
from stockade.call import SingleCall
from stockade.protocol import Answer, Route

now = 0.0
time.monotonic = lambda: now
lane.start_job = lambda job: True
stockade.timers.start_job = lambda job: True
client = stockade.Stockade("stockade.invalid", batch=False)

READ = Route("GET", "/v1/skus/demo/availability", "read")
RESERVE = Route("POST", "/v1/reservations", "demand", keyed=True)
CONFIRM = Route("POST", "/v1/reservations/r-1/confirm", "action", keyed=True)

def start_call(route, **fields):
    call = SingleCall(route, fields, [])
    call.start(client._transport.failover, 10)
    return call

def enqueue(route):
    return enqueue_attempt(start_call(route))

def enqueue_attempt(call):
    attempt = call.next_attempt()
    queue = client._dispatcher.get().lane_for(attempt)
    queue.enqueue(attempt)
    return queue, attempt

def respond_after(seconds):
    def exchange(*arguments):
        global now
        now += seconds
        return Answer(200, b"{}")
    client._transport.send = exchange
`

func TestPythonConfirmsAheadOfReads(t *testing.T) {
	t.Parallel()
	runPython(t, pythonQueuePrelude+`
respond_after(0)
enqueue(READ)
queue, confirmation = enqueue(CONFIRM)
queue._send_next()
assert confirmation.answer, "the confirmation waits behind a read"
`, http.NotFound)
}

func TestPythonSendsNoReservationTooLate(t *testing.T) {
	t.Parallel()
	runPython(t, pythonQueuePrelude+`
def count_served(response_time):
    respond_after(response_time)
    queued = [enqueue(RESERVE) for _ in range(100)]
    queue = queued[0][0]
    while queue._send_next():
        queue._check_queue()
    return sum(attempt.answer is not None for _, attempt in queued)

served = count_served(0.09)
assert served == 100, f"{served} calls of a burst of nine seconds were sent, want all"
served = count_served(1.5)
assert served == 6, f"{served} slow calls were sent, want the 6 that can finish in time"
`, http.NotFound)
}

// TestPythonQueueSurvivesFrozenNode checks that the time lost on a frozen node costs no queued call its turn.
func TestPythonQueueSurvivesFrozenNode(t *testing.T) {
	t.Parallel()
	runPython(t, pythonQueuePrelude+`
def abandon(*arguments):
    global now
    now += 9
    return Answer(0, cause=stockade.failover.UnresponsiveError(), unsent=True)

client._transport.send = abandon
call = start_call(RESERVE)
first = call.next_attempt()
queue = client._dispatcher.get().lane_for(first)
queue.enqueue(first)
enqueue(RESERVE)
_, third = enqueue(RESERVE)
queue._send_next()
respond_after(0.3)
queue._send_next()
queue._check_queue()
assert third.is_queued, "a call with 700 ms left was dropped"

call.record(first)
now += 0.55
retry = call.next_attempt()
queue.enqueue(retry)
queue._check_queue()
assert retry.is_queued, "a retry was dropped within its extra time"
`, http.NotFound)
}

// TestPythonPausesAfterOverloadedItem checks that a call in a batch waits as long as it would after its own request.
func TestPythonPausesAfterOverloadedItem(t *testing.T) {
	t.Parallel()
	runPython(t, pythonQueuePrelude+`
call = start_call(RESERVE)
attempt = call.next_attempt()
response = b'{"results":[{"status":503,"problem":{"status":503,"code":"overloaded","detail":"a test"}}]}'
stockade.combine.split_answer(stockade.combine.BATCH_ROUTES["reservations"], Answer(200, response), [attempt])
call.record(attempt)
assert call.pause >= 1, f"the pause is {call.pause} seconds, want at least 1"
`, http.NotFound)
}

// TestPythonLanesFollowClass observes the lanes of generated methods.
func TestPythonLanesFollowClass(t *testing.T) {
	t.Parallel()
	runPython(t, pythonQueuePrelude+`
client._make = lambda call: call.start(None, 10) or client._dispatcher.get().lane_for(call.next_attempt())
action = client.confirm("r-1")
assert client.join_waitlist(sku="demo", quantity=1, buyer_id="ann") is not action, "a waitlist entry is an action"
assert client.availabilities(skus=["demo"]) is not action, "a read with a body is an action"
assert client.cancel_key(idempotency_key="k") is action, "a cancellation waits with the crowd"
`, http.NotFound)
}

func TestPythonLimitsReservationsInFlight(t *testing.T) {
	t.Parallel()
	runPython(t, pythonQueuePrelude+`
client = stockade.Stockade("stockade.invalid")
client._dispatcher.get()._batch_size = 200
queue, _ = [enqueue(RESERVE) for _ in range(1000)][0]
sizes = []
def send_slowly(attempts, on_connected):
    sizes.append(len(attempts))
    queue._in_slots.clear()
    queue._send_next()
queue._send = send_slowly
queue._send_next()
assert sizes == [200, 200, 112], f"the batches in flight have {sizes} calls, want 512 in all"
`, http.NotFound)
}

// TestPythonQueuedWaitBecomesReservation checks that a call needs no connection of its own once its wait_ms has passed.
func TestPythonQueuedWaitBecomesReservation(t *testing.T) {
	t.Parallel()
	runPython(t, pythonQueuePrelude+`
call = start_call(RESERVE, sku="demo", wait_ms=5000, key="order-1")
queue, waiting = enqueue_attempt(call)
now += 4.9
queue._check_queue()
assert waiting.is_queued, "the call stopped waiting early"
now += 0.2
queue._check_queue()
assert not waiting.is_queued, "the call still waits for a connection"
call.record(waiting)
assert not call.is_over, "the call failed"
item = call.next_attempt().item.json
assert item == b'{"idempotency_key":"order-1","sku": "demo"}', f"the call continues as {item}"
`, http.NotFound)
}

// TestPythonSendsNoCanceledWait cancels a call that has moved to another queue without ever being sent.
func TestPythonSendsNoCanceledWait(t *testing.T) {
	t.Parallel()
	runPython(t, pythonQueuePrelude+`
import asyncio
client = stockade.AsyncStockade("stockade.invalid")
continued = []
client._finish_canceled = lambda *arguments: continued.append(arguments)

async def main():
    global now
    task = asyncio.create_task(client.reserve(sku="demo", quantity=1, wait_ms=1000, key="order-1"))
    await asyncio.sleep(0)
    now += 2
    client._dispatcher.get()._waiting._check_queue()
    while not client._dispatcher.get()._batches["reservations"]._queue:
        await asyncio.sleep(0)
    task.cancel()
    await asyncio.wait([task])

asyncio.run(main())
client._canceled_call_threads.get().shutdown()
assert not continued, "the canceled call continues in the background"
`, http.NotFound)
}

// TestPythonReadHasNoUnknownOutcome loses the response to a read that is sent as a POST, and to a write.
func TestPythonReadHasNoUnknownOutcome(t *testing.T) {
	t.Parallel()
	runPython(t, pythonQueuePrelude+`
client._make = lambda call: call
for call, want in (client.create_purchase_token(sku="demo", buyer_id="ann"), False), (client.confirm("r-1"), True):
    call.start(client._transport.failover, 10)
    attempt = call.next_attempt()
    attempt.answer = Answer(0, cause=ConnectionResetError())
    call.record(attempt)
    assert call.is_unknown() == want, f"unknown is {call.is_unknown()} for {attempt.request.url}"
`, http.NotFound)
}
