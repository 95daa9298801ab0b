"""Shares the connections to one node, and opens new ones at the pace of that node."""

from __future__ import annotations

import threading
import time
from collections import deque
from contextlib import suppress
from functools import partial
from typing import Callable, Optional

from .connection import Connection, is_reusable
from .workers import start_job

MAX_IDLE_CONNECTIONS = 160  # Only calls that wait for stock can need more connections.
CONNECT_TIMEOUT = 6.0  # A busy node delays a handshake for up to five seconds.
# A pool may have MIN_HANDSHAKES in progress, and one more for each that has succeeded within SUCCESS_WINDOW seconds. The
# limit doubles with each round of handshakes at an idle node, and stays low at a busy one.
MIN_HANDSHAKES = 2
MAX_HANDSHAKES = 32
SUCCESS_WINDOW = 0.5


class Claim:
    """The place of one request in the queue for a connection. Setting has_ended ends the wait."""

    def __init__(self, timeout: float) -> None:
        self.timeout = timeout
        self.connection: Optional[Connection] = None
        self.error: Optional[BaseException] = None
        self.has_ended = threading.Event()


class Pool:
    """Gives each request the first connection that becomes free or is opened.

    A handshake belongs to no request. A slow one therefore delays no call while other connections work, and it is not
    wasted if a call ends first.
    """

    def __init__(self, new_connection: Callable[[], Connection]) -> None:
        self._new_connection = new_connection
        self._idle: list[Connection] = []
        self._claims: deque[Claim] = deque()
        self._handshakes = 0
        self._successes: deque[float] = deque(maxlen=MAX_HANDSHAKES - MIN_HANDSHAKES)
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
            with self._lock:
                self._claims.insert(0 if is_urgent else len(self._claims), claim)
            self._serve_claims()
            claim.has_ended.wait(claim.timeout)
        finally:
            with self._lock, suppress(ValueError):  # The claim has been served.
                self._claims.remove(claim)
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

    def _serve_claims(self) -> None:
        """Passes idle connections to the claims, and starts handshakes for the other claims."""
        with self._lock:
            with suppress(IndexError):  # No connection is left.
                while self._claims:
                    connection = self._idle.pop()
                    claim = self._claims.popleft()
                    claim.connection = connection
                    claim.has_ended.set()
            while self._successes and self._successes[0] < time.monotonic() - SUCCESS_WINDOW:
                self._successes.popleft()
            wanted = min(len(self._claims), MIN_HANDSHAKES + len(self._successes))
            missing = max(0, wanted - self._handshakes)
            self._handshakes += missing
            patience = self._claims[0].timeout if self._claims else 0
        for _ in range(missing):
            if not start_job(partial(self._connect, CONNECT_TIMEOUT)):
                self._connect(patience)  # Without a thread, the handshake blocks the call.

    def _connect(self, timeout: float) -> None:
        connection: Optional[Connection] = None
        try:
            connection = self._new_connection()
            connection.timeout = timeout
            connection.connect()
        except BaseException as error:
            if connection:
                connection.discard()
            with self._lock:
                self._handshakes -= 1
                if self._claims:
                    claim = self._claims.pop()
                    claim.error = error
                    claim.has_ended.set()
            self._serve_claims()
            return
        with self._lock:
            self._idle.append(connection)
            self._handshakes -= 1
            self._successes.append(time.monotonic())
        self._serve_claims()
