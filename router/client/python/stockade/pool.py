"""Shares the connections to one node, and opens new ones at the pace of that node."""

from __future__ import annotations

import threading
import time
from collections import deque
from contextlib import suppress
from functools import partial
from typing import Callable, Optional

from .connection import Connection, is_reusable
from .timers import timers
from .workers import start_job

MAX_IDLE_CONNECTIONS = 160  # Only calls that wait for stock can need more connections.
CONNECT_TIMEOUT = 6.0  # A busy node delays a handshake for up to five seconds.
MAX_HANDSHAKES = 160  # While no handshake is slow, every request of a cold burst can connect at once.
# The limit never reaches 0, because one address can stand for several nodes, of which only one is stuck.
MIN_HANDSHAKES = 2
SLOW_HANDSHAKE_TIME = 1.0  # From this age in seconds, an unfinished handshake shows that the node is busy.
RECHECK_INTERVAL = 0.1  # How often the claims without a handshake notice that one has become slow, in seconds.


class Claim:
    """The place of one request in the queue for a connection. Setting has_ended ends the wait."""

    def __init__(self, timeout: float) -> None:
        self.timeout = timeout
        self.is_queued = False  # The pool changes this under its lock.
        self.connection: Optional[Connection] = None
        self.error: Optional[BaseException] = None
        self.has_ended = threading.Event()


class Pool:
    """Gives each request the first connection that becomes free or is opened.

    If a request gets another connection before its own, its handshake becomes spare, and serves a later request. The
    pool starts a handshake only while more requests wait than there are spare handshakes. A slow handshake does not
    count toward the limit, but halves it.
    """

    def __init__(self, new_connection: Callable[[], Connection]) -> None:
        self._new_connection = new_connection
        self._idle: list[Connection] = []
        self._claims: deque[Claim] = deque()
        self._claims_without_handshake: deque[Claim] = deque()
        self._handshakes: dict[Claim, float] = {}  # When each unfinished handshake started.
        self._lock = threading.Lock()  # The idle connections need no lock.

    def take_idle(self) -> Optional[Connection]:
        """Returns an open connection, or None if the request must wait for one."""
        with suppress(IndexError):  # No connection is left.
            while not self._claims:
                connection = self._idle.pop()
                if connection.sock and is_reusable(connection.sock):
                    return connection
                connection.discard()
        return None

    def wait(self, claim: Claim, is_urgent: bool) -> Connection:
        """Returns the next free connection, or raises the reason why there is none."""
        try:
            self._add(claim, is_urgent)
            claim.has_ended.wait(claim.timeout)
        finally:
            self._withdraw(claim)
        if claim.connection:
            return claim.connection
        raise claim.error or TimeoutError("no connection became available in time")

    def keep(self, connection: Connection) -> None:
        """Takes back a connection whose response is complete."""
        if connection.sock and len(self._idle) < MAX_IDLE_CONNECTIONS:
            self._idle.append(connection)
        else:
            connection.close()
        if self._claims:
            self._serve_claims()

    def close_idle(self) -> None:
        with suppress(IndexError):  # No connection is left.
            while True:
                self._idle.pop().close()

    def _add(self, claim: Claim, is_urgent: bool) -> None:
        with self._lock:
            claim.is_queued = True
            for queue in (self._claims, self._claims_without_handshake):
                queue.insert(0 if is_urgent else len(queue), claim)
        self._serve_claims()

    def _withdraw(self, claim: Claim) -> None:
        with self._lock:
            self._end(claim)

    def _end(self, claim: Claim) -> None:
        """Removes a claim from the queues, and wakes its request. The caller must hold the lock."""
        if not claim.is_queued:
            return
        claim.is_queued = False
        self._claims.remove(claim)
        with suppress(ValueError):  # The claim has started a handshake.
            self._claims_without_handshake.remove(claim)
        claim.has_ended.set()

    def _serve_claims(self) -> None:
        """Passes idle connections to the claims, and starts handshakes for the other claims."""
        with self._lock:
            with suppress(IndexError):  # No connection is left.
                while self._claims:
                    self._claims[0].connection = self._idle.pop()
                    self._end(self._claims[0])
            admitted = self._admit_handshakes()
        if self._claims_without_handshake:
            timers.get().set(self._recheck, RECHECK_INTERVAL)
        for claim in admitted:
            if not start_job(partial(self._connect, claim, CONNECT_TIMEOUT)):
                self._connect(claim, claim.timeout)  # Without a thread, the handshake blocks the call.

    def _recheck(self) -> None:
        start_job(self._serve_claims)  # A timer must not block.

    def _admit_handshakes(self) -> list[Claim]:
        """Returns the claims whose handshakes start now. The caller must hold the lock."""
        if not self._claims_without_handshake:
            return []
        now = time.monotonic()
        recent = [claim for claim, started_at in self._handshakes.items() if now - started_at < SLOW_HANDSHAKE_TIME]
        slow_count = len(self._handshakes) - len(recent)
        room = max(MIN_HANDSHAKES, MAX_HANDSHAKES >> slow_count) - len(recent)
        spare_count = sum(claim.connection is not None for claim in recent)
        needed = len(self._claims_without_handshake) - spare_count
        admitted = [self._claims_without_handshake.popleft() for _ in range(min(room, needed))]
        self._handshakes.update(dict.fromkeys(admitted, now))
        return admitted

    def _connect(self, claim: Claim, timeout: float) -> None:
        """Runs the handshake of a claim. If the claim has ended meanwhile, the connection serves another request."""
        connection: Optional[Connection] = None
        failure: Optional[BaseException] = None
        try:
            connection = self._new_connection()
            connection.timeout = timeout
            connection.connect()
        except BaseException as error:
            if connection:
                connection.discard()
            connection = None
            failure = error
        with self._lock:
            del self._handshakes[claim]
            if claim.is_queued:
                claim.connection = connection
                claim.error = failure
                self._end(claim)
            elif connection:
                self._idle.append(connection)
        self._serve_claims()
