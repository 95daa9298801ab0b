"""Sends HTTP requests over connections that all threads of a client share."""

from __future__ import annotations

import logging
import re
import socket
import threading
import time
from collections import defaultdict
from concurrent.futures import Future
from contextlib import suppress
from http.client import HTTPException, HTTPResponse
from typing import Mapping, Optional, Sequence

from .address import Address, parse_address
from .attempt import ATTEMPT, SLACK, AbortHandle
from .connection import Connection, SecureConnection, Trust, is_reusable
from .failover import Failover
from .process import PerProcess
from .protocol import Answer, Request, unbuildable
from .workers import run_in_thread

MAX_IDLE_CONNECTIONS = 160  # The limit for each node. Only calls that wait for stock can need more connections.
PROBE_PATH = "/problems/overloaded"  # Both ports serve this small static page without a token.
NETWORK_ERRORS = (OSError, HTTPException, ValueError)
ADDRESS_ADVICE = "use an address such as https://10.0.0.1:8400"
HEADER_VALUE = re.compile(r"[\t -~\x80-\xff]*")
RATE_LIMIT = re.compile(r";\s*q=([0-9]{1,18})")  # The requests per second in the header RateLimit-Policy.


class Exchange:
    """One request to one node, which another thread can abort."""

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        self.sent = False  # Whether the request may have reached the node.
        self._aborted = False
        self._socket: Optional[socket.socket] = None
        self._connect_ended: Optional[threading.Event] = None

    def send(self, method: str, url: str, body: Optional[bytes], headers: Mapping[str, str], timeout: float) -> HTTPResponse:
        """Sends the request, and returns when the response headers have arrived."""
        if self.connection.sock and not is_reusable(self.connection.sock):
            self.connection.discard()
        if not self.connection.sock:
            self._connect(min(timeout, ATTEMPT + SLACK))
        self._socket = self.connection.sock
        self.connection.sock.settimeout(timeout)
        if self._aborted:
            raise ConnectionAbortedError("the attempt was aborted")
        self.sent = True
        self.connection.request_in_one_write(method, url, body, headers)
        return self.connection.getresponse()

    def _connect(self, timeout: float) -> None:
        """Connects in another thread, because abort cannot interrupt a name lookup or a connect."""

        def connect() -> None:
            with self.connection.discard_on_error():
                self.connection.connect()

        ended = threading.Event()
        self._connect_ended = ended
        self.connection.timeout = timeout
        result: Future[None] = Future()
        result.add_done_callback(lambda _: ended.set())
        run_in_thread(connect, result)
        if not self._aborted:
            ended.wait()
        if self._aborted:
            result.add_done_callback(lambda _: self.connection.close())
            raise ConnectionAbortedError("the attempt was aborted")
        result.result()

    def abort(self) -> None:
        """Makes the thread that waits for the response fail. That thread closes the connection."""
        self._aborted = True
        if self._connect_ended:
            self._connect_ended.set()
        if self._socket:
            with suppress(OSError):  # The socket is already closed.
                # SSLSocket.shutdown would turn off encryption while the other thread may still be sending.
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)


class Transport:
    """The nodes of one client, and the connections to them. Nodes are identified by their index."""

    def __init__(self, nodes: Sequence[str], token: str, ca: Optional[str], timeout: float) -> None:
        self.nodes = valid_addresses(nodes)
        self.failover = Failover([node.host_and_port() for node in self.nodes], timeout, self._probe)
        self.headers = {"Content-Type": "application/json"}
        if token:
            self.headers["Authorization"] = f"Bearer {token.strip()}"
        self._trust = Trust(ca) if any(node.is_secure for node in self.nodes) else None
        self._idle: PerProcess[defaultdict[int, list[Connection]]] = PerProcess(lambda: defaultdict(list))

    def validate(self, headers: Mapping[str, str]) -> Optional[Answer]:
        """Returns the failure of a request with the given headers if it cannot be built, and otherwise None."""
        if not self.nodes:
            return unbuildable(f"the client has no valid node address; {ADDRESS_ADVICE}")
        for name, value in headers.items():
            if not HEADER_VALUE.fullmatch(value):  # The message omits the value, which can be a token.
                return unbuildable(f"the {name} header has a character that HTTP does not allow; use printable ASCII")
        return None

    def exchange(self, at: int, request: Request, limit: float, timeout: float, abort_handle: Optional[AbortHandle]) -> Answer:
        """Sends one request. The node has limit seconds for it, and the client waits for timeout seconds."""
        headers = {**self.headers, **request.headers, "X-Timeout-Ms": str(int(limit * 1000))}
        failure = self.validate(headers)
        if failure:
            return failure
        sent_at = time.monotonic()
        exchange = Exchange(self._take_connection(at))

        def round_trip() -> Answer:
            with exchange.connection.discard_on_error():
                with exchange.send(request.method, self.url(at, request.url), request.body, headers, timeout) as response:
                    return read_answer(response)

        if abort_handle:
            abort_handle.attach(exchange.abort)
        try:
            answer = self.failover.monitor(at, round_trip, exchange.abort)
        except NETWORK_ERRORS as cause:
            # After a failover of a load balancer, all connections are broken but look open. Each would cost a retry.
            if not (abort_handle and abort_handle.is_aborted) and not self.failover.is_busy(at, sent_at):
                close_all(self._idle.get()[at])
            return Answer(0, cause=cause, node=self.nodes[at].url, unsent=not exchange.sent)
        finally:
            if abort_handle:
                abort_handle.detach()
        if answer.shows_service(request.url):
            self.failover.record_service(at)
        self._keep_connection(at, exchange.connection)
        return answer

    def _take_connection(self, at: int) -> Connection:
        try:
            return self._idle.get()[at].pop()
        except IndexError:
            return self.new_connection(at)

    def _keep_connection(self, at: int, connection: Connection) -> None:
        idle = self._idle.get()[at]
        if len(idle) < MAX_IDLE_CONNECTIONS:
            idle.append(connection)
        else:
            connection.close()

    def _probe(self, at: int, timeout: float) -> bool:
        """Reports whether a node responds. The 503 of a node that is starting does not count."""
        try:
            connection = self._take_connection(at)
            with connection.discard_on_error():
                response = Exchange(connection).send("HEAD", self.url(at, PROBE_PATH), None, self.headers, timeout)
                response.close()
        except NETWORK_ERRORS:
            return False
        self._keep_connection(at, connection)
        return response.status != 503

    def url(self, at: int, path: str) -> str:
        return self.nodes[at].path_prefix + path

    def new_connection(self, at: int) -> Connection:
        node = self.nodes[at]
        if self._trust and node.is_secure:
            return SecureConnection(node.host, node.port, self._trust.context())
        return Connection(node.host, node.port)


def valid_addresses(nodes: Sequence[str]) -> list[Address]:
    """Parses the configured addresses. Like an unreachable node, a malformed one does not disable the others."""
    addresses: list[Address] = []
    for node in dict.fromkeys(nodes):
        address = parse_address(node)
        if address:
            addresses.append(address)
        else:
            logging.getLogger("stockade").warning("ignoring the malformed node address %r; %s", node, ADDRESS_ADVICE)
    return addresses


def close_all(idle: list[Connection]) -> None:
    with suppress(IndexError):  # Another thread has taken the last connection.
        while idle:
            idle.pop().close()


def read_answer(response: HTTPResponse) -> Answer:
    after = response.headers.get("Retry-After", "")  # A proxy may send a date instead of seconds.
    rate_limit = RATE_LIMIT.search(response.headers.get("RateLimit-Policy", ""))
    return Answer(
        response.status,
        response.read(),
        retry_after=float(after) if after.isdecimal() else 0,
        request_id=response.headers.get("Request-Id"),
        rate_limit=int(rate_limit[1]) if rate_limit else None,
        preferred_node=response.headers.get("X-Preferred-Node", ""),
    )
