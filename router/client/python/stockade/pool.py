"""Shares the connections to one node, and opens only a few at a time."""

from __future__ import annotations

import math
import queue
import threading
import time
from functools import partial
from typing import Callable, Optional

from .connection import Connection, Use, is_reusable
from .timers import timers
from .workers import start_job

MAX_IDLE_CONNECTIONS = 160  # Only calls that wait for stock can need more connections.
CONNECT_TIMEOUT = 6.0  # A busy node delays a handshake for up to five seconds.
MAX_HANDSHAKES = 2  # The handshakes in progress for each use.
# A handshake stops counting when neither it nor any request has had a response for this many seconds. The address can
# be a load balancer with one frozen node.
MAX_SILENCE = 1.0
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

    def __init__(self, use: Use, timeout: float) -> None:
        self.use: Use = use
        self.timeout = timeout
        self.connection: Optional[Connection] = None
        self.error: Optional[BaseException] = None
        self.wakeup: queue.SimpleQueue[None] = queue.SimpleQueue()  # It is much cheaper to create than an Event.


class Pool:
    """Gives each request the first connection that becomes free, unless its own handshake ends sooner."""

    def __init__(self, new_connection: Callable[[], Connection]) -> None:
        self._new_connection = new_connection
        self._lock = threading.Lock()
        self._idle: dict[Use, list[Connection]] = {use: [] for use in SOURCES}
        self._claims: dict[Use, list[Claim]] = {use: [] for use in SOURCES}
        self._handshakes: dict[Claim, float] = {}  # When each unfinished handshake started.
        self._responded_at = -math.inf

    def take(self, claim: Claim) -> Connection:
        """Returns an open connection, or raises the reason why there is none."""
        while True:
            with self._lock:
                connection = self._pop_idle(claim.use)
            if not connection:
                return self._wait(claim)
            if is_reusable(connection.sock):
                return connection
            connection.discard()

    def _wait(self, claim: Claim) -> Connection:
        try:
            with self._lock:
                self._claims[claim.use].append(claim)
            self._serve_claims()
            claim.wakeup.get(timeout=claim.timeout)
        except queue.Empty:
            pass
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
            self._serve_claims(connection)
        else:
            connection.close()

    def close_idle(self) -> None:
        with self._lock:
            for idle in self._idle.values():
                while idle:
                    idle.pop().close()

    def _pop_idle(self, use: Use) -> Optional[Connection]:
        """Removes the connection that was used last. The caller must hold the lock."""
        for source in SOURCES[use]:
            if self._idle[source]:
                return self._idle[source].pop()
        return None

    def _end(self, claim: Claim, connection: Optional[Connection] = None) -> bool:
        """Wakes the request of a claim, unless the claim has already ended. The caller must hold the lock."""
        if claim not in self._claims[claim.use]:
            return False
        self._claims[claim.use].remove(claim)
        claim.connection = connection
        claim.wakeup.put(None)
        return True

    def _serve_claims(self, freed: Optional[Connection] = None) -> None:
        """Passes idle connections to claims, and starts handshakes. Only actions go before a connection's own use."""
        admitted: list[Claim] = []
        with self._lock:
            if freed:
                self._idle[freed.use].append(freed)
            if not any(self._claims.values()):
                return
            if freed:
                self._pass_idle("action")
                self._pass_idle(freed.use)
            for use in SOURCES:
                self._pass_idle(use)
                admitted += self._admit_handshakes(use)
        timers.get().set(self._recheck, RECHECK_INTERVAL)
        for claim in admitted:
            if not start_job(partial(self._connect, claim, CONNECT_TIMEOUT)):
                self._connect(claim, claim.timeout)  # Without a thread, the handshake blocks the call.

    def _recheck(self) -> None:
        start_job(self._serve_claims)  # A timer must not block.

    def _pass_idle(self, use: Use) -> None:
        claims = self._claims[use]
        while claims and (connection := self._pop_idle(use)):
            self._end(claims[0], connection)

    def _admit_handshakes(self, use: Use) -> list[Claim]:
        """Returns the claims whose handshakes start now. The caller must hold the lock."""
        now = time.monotonic()
        starts = [started_at for claim, started_at in self._handshakes.items() if claim.use == use]
        counting = sum(now - max(started_at, self._responded_at) < MAX_SILENCE for started_at in starts)
        waiting = [claim for claim in self._claims[use] if claim not in self._handshakes]
        admitted = waiting[:max(0, MAX_HANDSHAKES - counting)]
        self._handshakes.update(dict.fromkeys(admitted, now))
        return admitted

    def _connect(self, claim: Claim, timeout: float) -> None:
        """Runs the handshake of a claim. If the claim has ended meanwhile, the connection serves another request."""
        connection: Optional[Connection] = None
        try:
            connection = self._new_connection()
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
            is_taken = self._end(claim, connection)
        self._serve_claims(None if is_taken else connection)
