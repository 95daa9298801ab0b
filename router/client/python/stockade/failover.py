"""Chooses the node for each attempt, and detects nodes that accept connections but do not respond.

All clients follow the same rule, which router/client/DESIGN.md describes.
"""

from __future__ import annotations

import math
import queue
import threading
import time
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from typing import Callable, NamedTuple, Optional, Sequence, TypeVar

from .timers import timers
from .workers import run_in_thread

# The probe delay is the timeout divided by PROBE_DELAY_DIVISOR, and at most MAX_PROBE_DELAY. Times are in seconds.
PROBE_DELAY_DIVISOR = 5
MAX_PROBE_DELAY = 0.25
RECHECK_INTERVAL = 1.0  # The time between the checks of a node during a long attempt.
CHECK_TIMEOUT = 2.0  # The time limit of a check in which no node responds.
FAILURE_MEMORY = 60.0  # A node that has failed is not preferred for this long.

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

    def __init__(self, addresses: Sequence[str], timeout: float, probe: Callable[[int, float], bool]) -> None:
        """Each address is a lowercase HOST:PORT. The probe reports whether a node responds within the given seconds."""
        self.current = 0  # The node for all attempts that do not go to the preferred node.
        self._preferred: Optional[int] = None
        self._failed_at = [-math.inf] * len(addresses)
        self._served_at = [-math.inf] * len(addresses)  # When each node last served a call.
        self._node_by_address = {address: addresses.index(address) for address in addresses}
        self._node_count = len(addresses)
        self._probe_delay = min(timeout / PROBE_DELAY_DIVISOR, MAX_PROBE_DELAY)
        self._probe = probe
        self._checks: dict[int, Check] = {}  # The latest check of each node.

    def preferred_or_current(self) -> int:
        """Returns the node for the first attempt of a write."""
        preferred = self._preferred
        return self.current if preferred is None else preferred

    def prefer(self, address: str) -> None:
        """Prefers the node that a response has named. If that node is unknown or has just failed, none is preferred."""
        node = self._node_by_address.get(address.lower())
        is_usable = node is not None and time.monotonic() - self._failed_at[node] >= FAILURE_MEMORY
        self._preferred = node if is_usable else None

    def leave(self, node: int, successor: Optional[int] = None) -> None:
        """Moves on from a node that failed, by default to the one whose last failure is the oldest.

        Calls that fail together move on only once.
        """
        self._failed_at[node] = time.monotonic()
        self._preferred = None
        if self.current == node:
            self.current = self._successor_of(node) if successor is None else successor

    def _successor_of(self, node: int) -> int:
        others = [(node + step) % self._node_count for step in range(1, self._node_count)]
        return min(others, key=self._failed_at.__getitem__, default=node)

    def record_service(self, node: int) -> None:
        self._served_at[node] = time.monotonic()

    def is_busy(self, node: int, sent_at: float) -> bool:
        """Reports whether a node has served other calls while the attempt that started at the given time was late."""
        return self._served_at[node] > sent_at + self._probe_delay

    def time_until_silent(self, node: int) -> float:
        """Returns how long a node needs no probe, because it has just served a call."""
        return self._served_at[node] + self._probe_delay - time.monotonic()

    def monitor(self, node: int, attempt: Callable[[], T], abort: Callable[[], None]) -> T:
        """Returns the result of an attempt. If the node is unresponsive, calls abort and raises UnresponsiveError."""
        if self._node_count == 1:
            return attempt()
        watch = Watch(self, node, abort)
        try:
            watch.start(self._probe_delay)
            return attempt()
        except Exception:
            if watch.has_aborted:
                raise UnresponsiveError("the node is unresponsive") from None
            raise
        finally:
            watch.stop()

    def check_since(self, node: int, since: float) -> Future[int]:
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
        node counts twice, as a margin that grows when everything is slow. A call that the node serves meanwhile counts
        as its response.
        """
        check_started = time.monotonic()
        responded: queue.Queue[int] = queue.Queue()

        def probe(target: int) -> None:
            started = time.monotonic()
            if not self._probe(target, CHECK_TIMEOUT):
                return
            if target != node:
                time.sleep(time.monotonic() - started)
            responded.put(node if self._served_at[node] > check_started else target)

        run_in_thread(partial(probe, node), Future())
        with suppress(queue.Empty):
            return responded.get(timeout=self._probe_delay)
        if self._served_at[node] > check_started:
            return node
        for other in range(self._node_count):
            if other != node:
                run_in_thread(partial(probe, other), Future())
        with suppress(queue.Empty):
            return responded.get(timeout=CHECK_TIMEOUT - self._probe_delay)
        return node


class Watch:
    """Checks the node of one attempt while its response is late, and aborts the attempt if the node is unresponsive."""

    def __init__(self, failover: Failover, node: int, abort: Callable[[], None]) -> None:
        self.has_aborted = False
        self._failover = failover
        self._node = node
        self._abort = abort
        self._since = 0.0
        self._is_stopped = False
        self._lock = threading.Lock()  # It keeps a late abort from hitting the next request on the connection.

    def start(self, delay: float) -> None:
        """Schedules the next check."""
        self._since = time.monotonic()
        timers.get().set(self._check, delay)

    def stop(self) -> None:
        with self._lock:
            self._is_stopped = True
        timers.get().cancel(self._check)

    def _check(self) -> None:
        delay = self._failover.time_until_silent(self._node)
        if delay > 0:
            with self._lock:
                if not self._is_stopped:
                    timers.get().set(self._check, delay)
            return
        self._failover.check_since(self._node, self._since).add_done_callback(self._decide)

    def _decide(self, first_to_respond: Future[int]) -> None:
        with self._lock:
            if self._is_stopped:
                return
            if first_to_respond.result() == self._node:
                self.start(RECHECK_INTERVAL)
                return
            self._failover.leave(self._node, first_to_respond.result())
            self.has_aborted = True
            self._abort()
