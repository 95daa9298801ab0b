package clients

import (
	"net/http"
	"testing"
)

// pythonWakeupsPrelude stops the timers and the periodic check of waiting threads, which would hide a lost wake-up. The
// function start_waiting returns a thread that sleeps until its attempt has finished.
const pythonWakeupsPrelude = `
import asyncio, faulthandler, math, threading, stockade
from stockade import wakeups
from stockade.attempt import Attempt
from stockade.lane import MIN_CROWD_BATCH, Capacity, Lane
from stockade.protocol import Request, Route
from stockade.wakeups import MIN_PACE, Sleeper
faulthandler.dump_traceback_later(60, exit=True)

stockade.attempt.CHECK_INTERVAL = wakeups.MAX_DRAIN_WAIT = 3600
stockade.timers.start_job = lambda job: True
chain = wakeups.wake_chain.get()

asleep = threading.Semaphore(0)
sleep = Sleeper.sleep
def signal_and_sleep(sleeper, timeout):
    asleep.release()
    if threading.current_thread().name == "interrupted":
        raise SystemExit
    sleep(sleeper, timeout)
Sleeper.sleep = signal_and_sleep

def new_attempt():
    return Attempt(Request(Route("POST", "/", "action"), "/", {}, None, 0), None, math.inf, 0, False)

def new_task_attempt():
    attempt = new_attempt()
    attempt.future = asyncio.get_running_loop().create_future()
    return attempt

def start_waiting(attempt, name="caller"):
    thread = threading.Thread(target=attempt.wait, name=name, daemon=True)
    thread.start()
    asleep.acquire()
    return thread

def stall_chain(length):
    """Adds sleepers that have no thread, and so do not continue the chain."""
    sleepers = [Sleeper() for _ in range(length)]
    chain.extend(sleepers)
    return sleepers

def count_woken(sleepers):
    return sum(not sleeper._wakeup.locked() for sleeper in sleepers)
`

var pythonWakeupScripts = map[string]string{
	"callers that do not wait do not break the chain": `
attempts = [new_attempt() for _ in range(60)]
for attempt in attempts[0::3]:
    start_waiting(attempt, "interrupted").join()
threads = [start_waiting(attempt) for attempt in attempts[1::3]]
Attempt.finish_all(attempts)
for thread in threads:
    thread.join()
for attempt in attempts[2::3]:
    attempt.wait()`,

	"batches share one chain, and a slow chain gets help": `
sleepers = stall_chain(MIN_PACE) + stall_chain(2 * MIN_PACE)
for want in 1, MIN_PACE, 2 * MIN_PACE, 3 * MIN_PACE:
    assert count_woken(sleepers) == want, f"{count_woken(sleepers)} threads were woken, want {want}"
    due = chain._timers._due
    assert list(due) == [chain._check_pace] * (want < len(sleepers)), f"the timers after {want} threads are {due}"
    due.clear()
    chain._check_pace()`,

	"a thread notices its result despite a stalled chain": `
stockade.attempt.CHECK_INTERVAL = 0.001
stall_chain(3)
attempt = new_attempt()
thread = start_waiting(attempt)
Attempt.finish_all([attempt])
thread.join()`,

	"a task does not wait for the chain": `
async def main():
    stall_chain(3)
    attempt = new_task_attempt()
    Attempt.finish_all([attempt])
    await attempt.future
asyncio.run(main())`,

	"the next calls of woken threads join a partial batch": `
sizes = []
lane = Lane(Capacity(2, 1, 2), lambda attempts, on_connected: sizes.append(len(attempts)), lambda: 256)
sleepers = stall_chain(3)
attempts = [new_attempt() for _ in sleepers]
for attempt, sleeper in zip(attempts, sleepers):
    lane.enqueue(attempt)
    if attempt is attempts[0]:
        asleep.acquire()  # The sender has joined the chain.
    chain.leave(sleeper)
attempts[-1].wait()
assert sizes == [3], f"the batches have {sizes} calls, want one batch of 3"`,

	"a sender does not wait for a stalled chain": `
stockade.attempt.CHECK_INTERVAL = wakeups.MAX_DRAIN_WAIT = 0.001
stall_chain(3)
attempt = new_attempt()
Lane(Capacity(2, 1, 2), lambda attempts, on_connected: None, lambda: 256).enqueue(attempt)
attempt.wait()`,

	"the next calls of woken tasks join a partial batch": `
sizes = []
lane = Lane(Capacity(2, 1, 2), lambda attempts, on_connected: sizes.append(len(attempts)), lambda: 256)
lane._latest_batch_size = MIN_CROWD_BATCH
async def call_after(earlier):
    await earlier.future
    attempt = new_task_attempt()
    lane.enqueue(attempt)
    await attempt.future
async def main():
    earlier = [new_task_attempt() for _ in range(2)]
    tasks = [asyncio.create_task(call_after(attempt)) for attempt in earlier]
    await asyncio.sleep(0)
    Attempt.finish_all(earlier)
    lane.enqueue(new_task_attempt())
    asleep.acquire()  # The sender waits for the loop.
    await asyncio.gather(*tasks)
asyncio.run(main())
assert sizes == [3], f"the batches have {sizes} calls, want one batch of 3"`,

	"a lane with a waiting sender is not stalled at a thread limit": `
stockade.lane.start_job = lambda job: False
lane = Lane(Capacity(2, 1, 2), lambda attempts, on_connected: None, lambda: 256)
lane._latest_batch_size = MIN_CROWD_BATCH
async def main():
    attempt = new_task_attempt()
    lane.enqueue(attempt)
    assert lane.is_stalled(), "the lane is not stalled, although it has no sender"
    threading.Thread(target=lane._run_sender, daemon=True).start()
    asleep.acquire()  # The sender waits for the loop.
    assert not lane.is_stalled(), "the lane is stalled, so the calls of the woken tasks would fail"
    await attempt.future
asyncio.run(main())`,

	"a sender does not wait for the loop of a lone task": `
async def main():
    attempt = new_task_attempt()
    Lane(Capacity(2, 1, 2), lambda attempts, on_connected: None, lambda: 256).enqueue(attempt)
    attempt.wait()  # This blocks the loop.
asyncio.run(main())`,

	"a sender does not wait for a blocked or closed loop": `
blocked, closed = asyncio.new_event_loop(), asyncio.new_event_loop()
closed.close()
for loop, wait in (closed, 3600), (blocked, 0.001):
    wakeups.MAX_DRAIN_WAIT = wait
    lane = Lane(Capacity(2, 1, 2), lambda attempts, on_connected: None, lambda: 256)
    lane._latest_batch_size = MIN_CROWD_BATCH
    attempt = new_attempt()
    attempt.future = loop.create_future()
    lane.enqueue(attempt)
    attempt.wait()
blocked.close()`,
}

// TestPythonWakesEveryCaller fails with the stacks of all threads if one of them is not woken.
func TestPythonWakesEveryCaller(t *testing.T) {
	t.Parallel()
	for name, script := range pythonWakeupScripts {
		t.Run(name, func(t *testing.T) { runPython(t, pythonWakeupsPrelude+script, http.NotFound) })
	}
}
