"""Chooses the node for each attempt, and detects nodes that accept connections but do not respond.

All clients follow the same rule, which docs/client-failover.md describes.
"""

from __future__ import annotations

import contextvars
import queue
import threading
import time
from concurrent.futures import FIRST_COMPLETED, Future, wait
from contextlib import suppress
from functools import partial
from typing import Any, Callable, NamedTuple, TypeVar

# The probe delay is the timeout divided by PROBE_DELAY_DIVISOR, and at most MAX_PROBE_DELAY. Times are in seconds.
PROBE_DELAY_DIVISOR = 5
MAX_PROBE_DELAY = 0.25
RECHECK_INTERVAL = 1.0  # The time between the checks of a node during a long attempt.
CHECK_TIMEOUT = 2.0  # The time limit of a check in which no node responds.

T = TypeVar("T")


class UnresponsiveError(TimeoutError):
    """The reason why an attempt was abandoned."""


class Check(NamedTuple):
    """One check of a node, which concurrent attempts share."""

    started: float
    first_to_respond: Future[int]


class Failover:
    """Tracks which node a client uses. Nodes are identified by their index.

    Threads share an instance without a lock, which a fork could copy while it is held. A race causes at most one
    extra check or one extra attempt at a failed node.
    """

    def __init__(self, node_count: int, timeout: float, probe: Callable[[int, float], bool]) -> None:
        """The probe function reports whether a node responds within the given number of seconds."""
        self.current = 0  # The node for the next attempt.
        self._node_count = node_count
        self._probe_delay = min(timeout / PROBE_DELAY_DIVISOR, MAX_PROBE_DELAY)
        self._probe = probe
        self._checks: dict[int, Check] = {}  # The latest check of each node.

    def leave(self, node: int) -> None:
        """Moves on from a node that failed to the next one. Calls that fail together move on only once."""
        if self.current == node:
            self.current = (node + 1) % self._node_count

    def monitor(self, node: int, attempt: Callable[[], T], abort: Callable[[], None]) -> T:
        """Returns the result of an attempt. If the node is unresponsive, calls abort and raises UnresponsiveError."""
        if self._node_count == 1:
            return attempt()
        result: Future[T] = Future()
        # Blocking calls such as connect cannot be interrupted, so the attempt needs a thread of its own.
        run_in_thread(attempt, result)
        since = time.monotonic()
        delay = self._probe_delay
        while not wait([result], delay).done:
            first_to_respond = self._check_since(node, since)
            either: list[Future[Any]] = [result, first_to_respond]
            wait(either, return_when=FIRST_COMPLETED)
            if not result.done() and first_to_respond.result() != node:
                if self.current == node:
                    self.current = first_to_respond.result()
                abort()
                raise UnresponsiveError("the node is unresponsive")
            since = time.monotonic()
            delay = RECHECK_INTERVAL
        return result.result()

    def _check_since(self, node: int, since: float) -> Future[int]:
        """Returns the result of a check that started after the given time, and starts one if there is none."""
        check = self._checks.get(node)
        if check is None or check.started <= since:
            check = Check(time.monotonic(), Future())
            self._checks[node] = check
            run_in_thread(partial(self._first_to_respond, node), check.first_to_respond)
        return check.first_to_respond

    def _first_to_respond(self, node: int) -> int:
        """Probes a node, and after the probe delay also the other nodes.

        Returns the node that responds first, or the given node if no node responds. The response time of another
        node counts twice, as a margin that grows when everything is slow.
        """
        responded: queue.Queue[int] = queue.Queue()

        def probe(target: int) -> None:
            started = time.monotonic()
            if not self._probe(target, CHECK_TIMEOUT):
                return
            if target != node:
                time.sleep(time.monotonic() - started)
            responded.put(target)

        run_in_thread(partial(probe, node), Future())
        with suppress(queue.Empty):
            return responded.get(timeout=self._probe_delay)
        for other in range(self._node_count):
            if other != node:
                run_in_thread(partial(probe, other), Future())
        with suppress(queue.Empty):
            return responded.get(timeout=CHECK_TIMEOUT - self._probe_delay)
        return node


def run_in_thread(function: Callable[[], T], result: Future[T]) -> None:
    """Runs a function in a daemon thread, and stores its outcome in result. The function must have a time limit."""

    def run() -> None:
        try:
            result.set_result(function())
        except BaseException as error:
            result.set_exception(error)

    try:
        threading.Thread(target=contextvars.copy_context().run, args=(run,), name="stockade", daemon=True).start()
    except RuntimeError:  # No thread can start, for example because the interpreter is shutting down.
        run()
