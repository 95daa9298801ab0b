package clients

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/testseed"
	"stockade/tests/harness/proctest"
)

// pythonCrowdPrelude prepares thousands of calls, of which a third have almost no time. Neither the periodic check of
// waiting threads nor the check of the chain's pace runs, because they would hide a lost wake-up.
const pythonCrowdPrelude = `
import collections, faulthandler, os, random, sys, threading, stockade
faulthandler.dump_traceback_later(240, exit=True)
stockade.attempt.CHECK_INTERVAL = 3600
stockade.wakeups.MIN_PACE = 0
sys.setswitchinterval(0.0001)

CALLS, PATIENT = 3000, 3600
chance = random.Random(os.environ["SEED"])
timeouts = [chance.choice([PATIENT] * 6 + [0, 0.002, 0.02]) for _ in range(CALLS)]
keys = [f"{chance.choice(['order', 'gone'])}-{number}" for number in range(CALLS)]
outcomes = {}

class Hurried:
    """Gives each call its own timeout, so that all calls share the lanes of one client."""
    def _start(self, call):
        number = int(call._request.headers["Idempotency-Key"].partition("-")[2])
        call.start(self._transport.failover, timeouts[number])

def describe(number, result):
    key = keys[number]
    if not isinstance(result, stockade.StockadeError):
        return "reserved" if result["id"] == key and key.startswith("order") else f"{key} got {result}"
    if result.key == key and result.problem and result.problem["detail"] == key:
        return "rejected"
    if result.key == key and not result.problem and timeouts[number] != PATIENT:
        return "timed out"
    return f"{key} got {result!r}"

def expect_outcomes(*want):
    counts = collections.Counter(outcomes.values())
    assert len(outcomes) == CALLS and counts.keys() == set(want), f"the outcomes are {counts}, want only {want}"
`

const pythonCrowdOfThreads = `
class Client(Hurried, stockade.Stockade):
    pass
client = Client(os.environ["NODE"])

THREADS = 200
ready = threading.Barrier(THREADS)
def reserve(numbers):
    ready.wait()
    for number in numbers:
        try:
            result = client.reserve(sku="demo", quantity=1, key=keys[number])
        except stockade.StockadeError as error:
            result = error
        outcomes[number] = describe(number, result)

threads = [threading.Thread(target=reserve, args=(range(first, CALLS, THREADS),)) for first in range(THREADS)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
expect_outcomes("reserved", "rejected", "timed out")
`

// pythonCrowdOfTasks cancels some tasks whenever another one ends, so that they are in every stage of their calls.
const pythonCrowdOfTasks = `
import asyncio
class Client(Hurried, stockade.AsyncStockade):
    pass
client = Client(os.environ["NODE"])
tasks = []
victims = chance.sample(range(CALLS), CALLS // 2)

async def reserve(number):
    try:
        result = await client.reserve(sku="demo", quantity=1, key=keys[number])
    except stockade.StockadeError as error:
        result = error
    except asyncio.CancelledError:
        outcomes[number] = "canceled"
        return
    outcomes[number] = describe(number, result)
    if victims:
        tasks[victims.pop()].cancel()

async def main():
    tasks.extend(asyncio.create_task(reserve(number)) for number in range(CALLS))
    await asyncio.wait(tasks)

asyncio.run(main())
client._canceled_call_threads.get().shutdown()
expect_outcomes("reserved", "rejected", "timed out", "canceled")
`

// TestPythonResultsBelongToTheirCallers cancels and times out many of thousands of concurrent calls.
func TestPythonResultsBelongToTheirCallers(t *testing.T) {
	t.Parallel()
	needClients(t)
	const useGevent = "from gevent import monkey\nmonkey.patch_all()"
	for name, c := range map[string]struct{ python, script string }{
		"threads": {"python3", pythonCrowdPrelude + pythonCrowdOfThreads},
		"asyncio": {"python3", pythonCrowdPrelude + pythonCrowdOfTasks},
		// Debian installs gevent only for its own Python.
		"gevent": {"/usr/bin/python3", useGevent + pythonCrowdPrelude + pythonCrowdOfThreads},
	} {
		t.Run(name, func(t *testing.T) {
			node := httptest.NewServer(http.HandlerFunc(reserveOrRejectByKey))
			defer node.Close()
			env := []string{"NODE=" + node.URL, fmt.Sprint("SEED=", testseed.Seed(t))}
			f := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "python"), Env: env}
			f.Run(c.python+" -B -", []byte(c.script))
		})
	}
}

// reserveOrRejectByKey serves a reservation or a batch of reservations. It rejects the keys that start with "gone".
// Each result repeats its key.
func reserveOrRejectByKey(w http.ResponseWriter, r *http.Request) {
	decide := func(key string) (status int, field, document string) {
		if strings.HasPrefix(key, "gone") {
			return http.StatusConflict, "problem", fmt.Sprintf(`{"status":409,"code":"insufficient-stock","detail":%q}`, key)
		}
		return http.StatusCreated, "reservation", fmt.Sprintf(`{"id":%q,"status":"reserved"}`, key)
	}
	if key := r.Header.Get("Idempotency-Key"); key != "" {
		status, _, document := decide(key)
		w.WriteHeader(status)
		fmt.Fprint(w, document)
		return
	}
	var results []string
	for _, key := range readBatchKeys(r) {
		status, field, document := decide(key)
		results = append(results, fmt.Sprintf(`{"status":%d,%q:%s}`, status, field, document))
	}
	fmt.Fprintf(w, `{"results":[%s]}`, strings.Join(results, ","))
}
