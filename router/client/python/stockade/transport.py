"""Sends HTTP requests over connections that all threads of a client share."""

from __future__ import annotations

import re
import socket
import ssl
import threading
from collections import defaultdict
from concurrent.futures import Future
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import Mapping, Optional, Sequence
from urllib.parse import urlsplit

from .attempt import ATTEMPT, SLACK, AbortHandle
from .failover import Failover
from .process import PerProcess
from .protocol import Answer, Request
from .workers import run_in_thread

MAX_IDLE_CONNECTIONS = 160  # The limit for each node. Only calls that wait for stock can need more connections.
PROBE_PATH = "/problems/overloaded"  # Both ports serve this small static page without a token.
NETWORK_ERRORS = (OSError, HTTPException, ValueError)
RATE_LIMIT = re.compile(r";\s*q=([0-9]{1,18})")  # The requests per second in the header RateLimit-Policy.


class Exchange:
    """One request to one node, which another thread can abort."""

    def __init__(self, connection: HTTPConnection) -> None:
        self.connection = connection
        self.sent = False  # Whether the request may have reached the node.
        self._aborted = False
        self._socket: Optional[socket.socket] = None
        self._connect_ended: Optional[threading.Event] = None

    def send(self, method: str, url: str, body: Optional[bytes], headers: Mapping[str, str], timeout: float) -> HTTPResponse:
        """Sends the request, and returns when the response headers have arrived."""
        if self.connection.sock and not is_reusable(self.connection.sock):
            self.connection.close()
        if not self.connection.sock:
            self._connect(min(timeout, ATTEMPT + SLACK))
        self._socket = self.connection.sock
        self.connection.sock.settimeout(timeout)
        if self._aborted:
            raise ConnectionAbortedError("the attempt was aborted")
        self.sent = True
        self.connection.request(method, url, body, headers)
        return self.connection.getresponse()

    def _connect(self, timeout: float) -> None:
        """Connects in another thread, because abort cannot interrupt a name lookup or a connect."""
        ended = threading.Event()
        self._connect_ended = ended
        self.connection.timeout = timeout
        result: Future[None] = Future()
        result.add_done_callback(lambda _: ended.set())
        run_in_thread(self.connection.connect, result)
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
        self.nodes = [urlsplit(one if "://" in one else f"http://{one}") for one in dict.fromkeys(nodes)]
        self.failover = Failover(len(self.nodes), timeout, self._probe)
        self.headers = {"Content-Type": "application/json"}
        if token:
            self.headers["Authorization"] = f"Bearer {token.strip()}"
        secure = any(node.scheme == "https" for node in self.nodes)
        self._tls = ssl.create_default_context(cafile=ca) if secure else None
        self._idle: PerProcess[defaultdict[int, list[HTTPConnection]]] = PerProcess(lambda: defaultdict(list))

    def exchange(self, at: int, request: Request, limit: float, timeout: float, abort_handle: Optional[AbortHandle]) -> Answer:
        """Sends one request. The node has limit seconds for it, and the client waits for timeout seconds."""
        idle = self._idle.get()[at]
        try:
            exchange = Exchange(idle.pop())
        except IndexError:
            exchange = Exchange(self.new_connection(at))
        headers = {**self.headers, **request.headers, "X-Timeout-Ms": str(int(limit * 1000))}

        def round_trip() -> Answer:
            try:
                with exchange.send(request.method, self.url(at, request.url), request.body, headers, timeout) as response:
                    return read_answer(response)
            except BaseException:
                exchange.connection.close()
                raise

        if abort_handle:
            abort_handle.attach(exchange.abort)
        try:
            answer = self.failover.monitor(at, round_trip, exchange.abort)
        except NETWORK_ERRORS as cause:
            # After a failover of a load balancer, all connections are broken but look open. Each would cost a retry.
            if not (abort_handle and abort_handle.is_aborted):
                close_all(idle)
            return Answer(0, cause=cause, node=self.nodes[at].geturl(), unsent=not exchange.sent)
        finally:
            if abort_handle:
                abort_handle.detach()
        if len(idle) < MAX_IDLE_CONNECTIONS:
            idle.append(exchange.connection)
        else:
            exchange.connection.close()
        return answer

    def _probe(self, at: int, timeout: float) -> bool:
        """Reports whether a node responds. The 503 of a node that is starting does not count."""
        try:
            with closing(self.new_connection(at)) as connection:
                response = Exchange(connection).send("HEAD", self.url(at, PROBE_PATH), None, self.headers, timeout)
                response.close()
        except NETWORK_ERRORS:
            return False
        return response.status != 503

    def url(self, at: int, path: str) -> str:
        return self.nodes[at].path.rstrip("/") + path

    def new_connection(self, at: int) -> HTTPConnection:
        node = self.nodes[at]
        if node.scheme == "https":
            return HTTPSConnection(node.hostname or "", node.port, context=self._tls)
        return HTTPConnection(node.hostname or "", node.port)


def close_all(idle: list[HTTPConnection]) -> None:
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
    )


def is_reusable(idle: socket.socket) -> bool:
    """Reports whether an idle connection is still open and has no unread data. It leaves the socket non-blocking.

    A request on a closed connection would have an unknown outcome, although no node can receive it. The check is a
    read, because select fails for descriptors above 1023, Windows has no poll, and both would mistake TLS control
    messages for data.
    """
    try:
        idle.setblocking(False)
        idle.recv(1)
    except OSError as error:
        return isinstance(error, (BlockingIOError, ssl.SSLWantReadError))
    return False
