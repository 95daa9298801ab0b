package clients

import (
	"net/http"
	"testing"
)

// TestPythonWakesEveryCaller finishes a batch in which many callers do not wait, because they are tasks or have been
// interrupted. The other threads must not depend on those callers, or on their own periodic check.
func TestPythonWakesEveryCaller(t *testing.T) {
	t.Parallel()
	const script = `
import math, threading
from stockade import lane
from stockade.attempt import WAKE_WINDOW, Attempt
from stockade.protocol import Request, Route

lane.SENDER_CHECK_INTERVAL = 3600
queued = threading.Semaphore(0)
full = lane.Lane(lane.Capacity(0, 1, 0), None)  # It never sends.

class Waiting(Attempt):
    def wait(self, timeout):
        queued.release()
        return super().wait(timeout)

class Interrupted(Attempt):
    def wait(self, timeout):
        queued.release()
        raise SystemExit

def attempts(kind):
    return [kind(Request(Route("POST", "/", "action"), "/", {}, None, 0), None, math.inf, 0, False) for _ in range(3 * WAKE_WINDOW)]

tasks, callers = attempts(Attempt), attempts(Interrupted) + attempts(Waiting)
returned = []
threads = [threading.Thread(target=lambda a: returned.append(full.run(a)), args=(attempt,), daemon=True) for attempt in callers]
for thread in threads:
    thread.start()
    queued.acquire()
Attempt.finish_all(tasks + callers)
for number, thread in enumerate(threads):
    thread.join(60)
    assert not thread.is_alive(), f"thread {number} was not woken"
assert len(returned) == 3 * WAKE_WINDOW, f"only {len(returned)} threads returned"

stuck, tasks = attempts(Attempt), attempts(Attempt)
for attempt in stuck:
    attempt.has_waiting_thread = True
Attempt.finish_all(stuck + tasks)
assert not any(task._wakeup.locked() for task in tasks), "a task had to wait for the threads"
woken = sum(not attempt._wakeup.locked() for attempt in stuck)
assert woken == WAKE_WINDOW, f"{woken} threads were woken at once"
assert stuck[-1].wait(0), "the periodic check missed a finished attempt"
`
	runPython(t, script, http.NotFound)
}
