"""Shares the connections to one node, and opens only a few at a time."""

from __future__ import annotations

import math
import queue
import threading
import time
from contextlib import suppress
from functools import partial
from itertools import takewhile
from typing import Callable, Optional

from .connection import ADDITIONAL_HINT, URGENT_HINT, Connection, Use, is_reusable
from .workers import start_job

MAX_IDLE_CONNECTIONS = 160  # Only calls that wait for stock can need more connections.
CONNECT_TIMEOUT = 6.0  # A busy node delays a handshake for up to five seconds.
MAX_HANDSHAKES = 2  # The handshakes in progress for each use.
# A handshake stops counting after this many seconds, because the address can be a load balancer with one frozen node.
# Unless it is for an action, each response from the address restarts that time.
MAX_SILENCE = 1.0
# A slow or silent node makes every use want more connections than its first one. All uses share this limit on those
# handshakes, except that actions have it for themselves.
MAX_ADDITIONAL_HANDSHAKES = 2
RECHECK_INTERVAL = 0.1  # How often waiting claims notice that a handshake has stopped counting, in seconds.
# The connections that each use can take. Borrowing lets a lone caller manage with one connection.
SOURCES: dict[Use, tuple[Use, ...]] = {
    "action": ("action", "combined", "single"),
    "combined": ("combined", "single"),
    "single": ("single", "combined"),
    "wait": ("wait",),
}


class Claim:
    """The place of one request in the queue for a connection. An item in wakeup ends the wait."""

    is_probe = False
    is_additional = False  # Whether its use had another connection when its handshake started.

    def __init__(self, use: Use, timeout: float) -> None:
        self.use: Use = use
        self.timeout = timeout
        self.connection: Optional[Connection] = None
        self.error: Optional[BaseException] = None
        self.wakeup: queue.SimpleQueue[None] = queue.SimpleQueue()  # It is much cheaper to create than an Event.

    def hints(self) -> tuple[str, ...]:
        """Describes the claim's handshake. The probes of a crowd of workers must not compete with confirmations."""
        if self.is_probe:
            return ()
        urgency = (URGENT_HINT,) if self.use == "action" else ()
        return (*urgency, ADDITIONAL_HINT) if self.is_additional else urgency


class Pool:
    """Gives each request the first connection that becomes free, unless its own handshake ends sooner."""

    def __init__(self, new_connection: Callable[[tuple[str, ...]], Connection]) -> None:
        self._new_connection = new_connection
        self._lock = threading.Lock()
        self._idle: dict[Use, list[Connection]] = {use: [] for use in SOURCES}
        self._claims: dict[Use, list[Claim]] = {use: [] for use in SOURCES}
        self._handshakes: dict[Claim, float] = {}  # When each unfinished handshake started.
        self._first: dict[Use, Connection] = {}  # The latest connection of each use that was not additional.
        self._responded_at = -math.inf

    def take(self, claim: Claim) -> Connection:
        """Returns an open connection, or raises the reason why there is none."""
        while connection := self._pop_idle_or_queue(claim):
            if is_reusable(connection.sock):
                return connection
            connection.discard()
        try:
            self._wait(claim)
        finally:
            with self._lock:
                self._end(claim)
        if claim.connection:
            return claim.connection
        raise claim.error or TimeoutError("no connection became available in time")

    def keep(self, connection: Connection) -> None:
        """Takes back a connection whose response is complete."""
        self._responded_at = time.monotonic()
        if connection.sock and len(self._idle[connection.use]) < MAX_IDLE_CONNECTIONS:
            with self._lock:
                self._pass_on(connection)
        else:
            connection.close()

    def close_idle(self) -> None:
        with self._lock:
            for idle in self._idle.values():
                while idle:
                    idle.pop().close()

    def take_idle(self, min_idle_time: float) -> list[Connection]:
        """Removes and returns the connections that have been idle for at least the given seconds."""
        cutoff = time.monotonic() - min_idle_time
        taken: list[Connection] = []
        with self._lock:
            for idle in self._idle.values():
                taken += [connection for connection in idle if connection.idle_since <= cutoff]
                idle[:] = [connection for connection in idle if connection.idle_since > cutoff]
            # The replacement of a first connection is no additional one.
            self._first = {use: first for use, first in self._first.items() if first not in taken}
        return taken

    def _pop_idle_or_queue(self, claim: Claim) -> Optional[Connection]:
        """Returns the idle connection that was used last. If there is none, it queues the claim."""
        with self._lock:
            for source in SOURCES[claim.use]:
                if self._idle[source]:
                    return self._idle[source].pop()
            self._claims[claim.use].append(claim)
        return None

    def _wait(self, claim: Claim) -> None:
        deadline = time.monotonic() + claim.timeout
        while (remaining := deadline - time.monotonic()) > 0:
            self._start_handshakes(claim.use)
            with suppress(queue.Empty):
                return claim.wakeup.get(timeout=min(remaining, RECHECK_INTERVAL))

    def _end(self, claim: Claim, connection: Optional[Connection] = None) -> bool:
        """Wakes the request of a claim, unless the claim has already ended. The caller must hold the lock."""
        if claim not in self._claims[claim.use]:
            return False
        self._claims[claim.use].remove(claim)
        claim.connection = connection
        claim.wakeup.put(None)
        return True

    def _pass_on(self, connection: Connection) -> None:
        """Gives a connection to a claim, or makes it idle. The caller must hold the lock."""
        uses: tuple[Use, ...] = ("action", connection.use, "combined", "single")  # In the order of priority.
        for use in uses:
            if self._claims[use] and connection.use in SOURCES[use]:
                self._end(self._claims[use][0], connection)
                return
        connection.idle_since = time.monotonic()
        self._idle[connection.use].append(connection)

    def _start_handshakes(self, use: Use) -> None:
        with self._lock:
            waiting = [claim for claim in self._claims[use] if claim not in self._handshakes]
            admitted = list(takewhile(self._admit_handshake, waiting))
        for claim in admitted:
            if not start_job(partial(self._connect, claim, CONNECT_TIMEOUT)):
                self._connect(claim, claim.timeout)  # Without a thread, the handshake blocks the call.

    def _admit_handshake(self, claim: Claim) -> bool:
        """Registers the handshake of a claim, if the limits allow it. The caller must hold the lock."""
        now = time.monotonic()
        is_action = claim.use == "action"
        restarted_at = -math.inf if is_action else self._responded_at
        counting = [
            other for other, started_at in self._handshakes.items()
            if other.use == claim.use and now - max(started_at, restarted_at) < MAX_SILENCE
        ]
        first = self._first.get(claim.use)
        is_additional = bool(first and first.sock) or any(not other.is_additional for other in counting)
        additional = sum(other.is_additional and (other.use == "action") == is_action for other in self._handshakes)
        if len(counting) >= MAX_HANDSHAKES or (is_additional and additional >= MAX_ADDITIONAL_HANDSHAKES):
            return False
        claim.is_additional = is_additional
        self._handshakes[claim] = now
        return True

    def _connect(self, claim: Claim, timeout: float) -> None:
        """Runs the handshake of a claim. If the claim has ended meanwhile, the connection serves another request."""
        connection: Optional[Connection] = None
        try:
            connection = self._new_connection(claim.hints())
            connection.use = claim.use
            connection.timeout = timeout
            connection.connect()
        except BaseException as error:
            if connection:
                connection.discard()
            connection = None
            claim.error = error
        with self._lock:
            del self._handshakes[claim]
            if connection and not claim.is_additional:
                self._first[claim.use] = connection
            if not self._end(claim, connection) and connection:
                self._pass_on(connection)
        uses = list(SOURCES)
        following = uses.index(claim.use) + 1
        for use in uses[following:] + uses[:following]:  # The uses take turns with their additional handshakes.
            self._start_handshakes(use)
