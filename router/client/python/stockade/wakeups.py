"""Wakes waiting threads one after the other, and lets a sender wait for woken callers.

router/client/DESIGN.md has the rules.
"""

from __future__ import annotations

import threading
from collections import deque
from typing import TYPE_CHECKING, Sequence

from .process import PerProcess
from .timers import timers

if TYPE_CHECKING:
    import asyncio

PACE_INTERVAL = 0.01  # The time between the checks of the chain's pace, in seconds.
MIN_PACE = 16  # Each check ensures that this many threads have been woken since the previous check.
MAX_DRAIN_WAIT = 0.02  # A sender waits at most this many seconds for the callers that are being woken.


class Sleeper:
    """One wait of a thread. In a chain, it must end with WakeChain.leave, even after a timeout or an exception."""

    __slots__ = ("has_left", "_wakeup")

    def __init__(self) -> None:
        self.has_left = False
        self._wakeup = threading.Lock()  # It is locked until the thread is woken.
        self._wakeup.acquire()

    def sleep(self, timeout: float) -> None:
        self._wakeup.acquire(True, timeout)

    def wake(self) -> None:
        self._wakeup.release()


class WakeChain:
    """A queue of sleeping threads, each of which wakes the next one.

    Only one thread can hold the GIL. If several are awake, each wake-up costs three context switches instead of one.

    While the queue is not empty, a thread is about to wake its first sleeper: either the thread that found the queue
    empty and extended it, or one that has been woken and has not yet left. If that thread is delayed or interrupted,
    the check of the pace continues the chain.
    """

    def __init__(self) -> None:
        self._unwoken: deque[Sleeper] = deque()
        self._extending = threading.Lock()  # Without it, two threads could each rely on the other to start the chain.
        self._woken = 0  # The count since the last check of the pace. A race only wakes further threads.
        self._timers = timers.get()

    def extend(self, sleepers: Sequence[Sleeper]) -> None:
        """Wakes the sleepers after those that are already in the chain."""
        with self._extending:
            self._unwoken.extend(sleepers)
            is_running = len(self._unwoken) > len(sleepers)
        if not is_running:
            self._wake_next()
        if self._unwoken:
            self._timers.set(self._check_pace, PACE_INTERVAL)

    def leave(self, sleeper: Sleeper) -> None:
        """Ends a wait, and continues the chain."""
        sleeper.has_left = True
        self._wake_next()

    def wait_until_drained(self) -> None:
        """Waits briefly until the threads that are now in the chain have been woken."""
        if not self._unwoken:
            return
        sleeper = Sleeper()
        try:
            self.extend([sleeper])
            sleeper.sleep(MAX_DRAIN_WAIT)
        finally:
            self.leave(sleeper)

    def _wake_next(self) -> None:
        while self._unwoken:
            try:
                sleeper = self._unwoken.popleft()
            except IndexError:  # Another thread has taken the last sleeper.
                return
            if not sleeper.has_left:
                self._woken += 1
                sleeper.wake()
                return

    def _check_pace(self) -> None:
        """Wakes several threads at once if the chain is slow. Beside a computing thread, each link takes 5 ms."""
        for _ in range(MIN_PACE - self._woken):
            self._wake_next()
        self._woken = 0
        if self._unwoken:
            self._timers.set(self._check_pace, PACE_INTERVAL)


wake_chain = PerProcess(WakeChain)


def wait_for_woken_tasks(loop: asyncio.AbstractEventLoop) -> None:
    """Waits briefly until an event loop has run its ready tasks, and those whose futures it is about to resolve."""
    sleeper = Sleeper()
    try:
        # The loop resolves futures in one iteration, and runs their tasks in the next.
        loop.call_soon_threadsafe(loop.call_soon, sleeper.wake)
    except RuntimeError:  # The loop is closed.
        return
    sleeper.sleep(MAX_DRAIN_WAIT)
