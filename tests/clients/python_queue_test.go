package clients

import (
	"net/http"
	"testing"
)

// pythonQueuePrelude replaces the clock and the threads of a client. The script sends each request itself.
const pythonQueuePrelude = `
import time, stockade
from stockade import lane
from stockade.protocol import Answer

now = 0.0
time.monotonic = lambda: now
lane.start_job = lambda job: True
stockade.timers.start_job = lambda job: True
client = stockade.Stockade("stockade.invalid", batch=False)

def enqueue(method, path):
    call = client._single_call(method, path, {}, [], keyed=method == "POST")
    attempt = call.next_attempt()
    queue = client._dispatcher.get().lane_for(attempt)
    queue.enqueue(attempt)
    return queue, attempt

def respond_after(seconds):
    def exchange(*arguments):
        global now
        now += seconds
        return Answer(200, b"{}")
    client._transport.exchange = exchange
`

func TestPythonConfirmsAheadOfReads(t *testing.T) {
	t.Parallel()
	runPython(t, pythonQueuePrelude+`
respond_after(0)
enqueue("GET", "/v1/skus/demo/availability")
queue, confirmation = enqueue("POST", "/v1/reservations/r-1/confirm")
queue._send_next()
assert confirmation.answer, "the confirmation waits behind a read"
`, http.NotFound)
}

func TestPythonSendsNoReservationTooLate(t *testing.T) {
	t.Parallel()
	runPython(t, pythonQueuePrelude+`
def count_served(response_time):
    respond_after(response_time)
    queued = [enqueue("POST", "/v1/reservations") for _ in range(100)]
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

client._transport.exchange = abandon
call = client._single_call("POST", "/v1/reservations", {}, [], keyed=True)
first = call.next_attempt()
queue = client._dispatcher.get().lane_for(first)
queue.enqueue(first)
enqueue("POST", "/v1/reservations")
_, third = enqueue("POST", "/v1/reservations")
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
call = client._single_call("POST", "/v1/reservations", {}, [], keyed=True)
attempt = call.next_attempt()
response = b'{"results":[{"status":503,"problem":{"status":503,"code":"overloaded","detail":"a test"}}]}'
stockade.combine.split_answer(Answer(200, response), [attempt])
call.record(attempt)
assert call.pause >= 1, f"the pause is {call.pause} seconds, want at least 1"
`, http.NotFound)
}
