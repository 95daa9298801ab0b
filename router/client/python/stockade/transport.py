"""Sends HTTP requests over connections that all threads of a client share."""

from __future__ import annotations

import logging
import re
import socket
import time
from contextlib import contextmanager, suppress
from functools import partial
from http.client import HTTPException, HTTPResponse
from typing import Generator, Mapping, NamedTuple, Optional, Sequence

from .address import Address, parse_address
from .attempt import ATTEMPT, SLACK, AbortHandle
from .connection import Connection, SecureConnection, Trust
from .failover import Failover
from .pool import Claim, Pool
from .process import PerProcess
from .protocol import Answer, Request, unbuildable

PROBE_PATH = "/problems/overloaded"  # Both ports serve this small static page without a token.
NETWORK_ERRORS = (OSError, HTTPException, ValueError)
ADDRESS_ADVICE = "use an address such as https://10.0.0.1:8400"
HEADER_VALUE = re.compile(r"[\t -~\x80-\xff]*")
RATE_LIMIT = re.compile(r";\s*q=([0-9]{1,18})")  # The requests per second in the header RateLimit-Policy.


class Exchange:
    """One request to one node, which another thread can abort."""

    def __init__(self, pool: Pool, is_urgent: bool = False) -> None:
        """An urgent request gets a connection before the others."""
        self.sent = False  # Whether the request may have reached the node.
        self._pool = pool
        self._is_urgent = is_urgent
        self._aborted = False
        self._connection: Optional[Connection] = None
        self._socket: Optional[socket.socket] = None
        self._claim: Optional[Claim] = None

    def send(self, method: str, url: str, body: Optional[bytes], headers: Mapping[str, str], timeout: float) -> HTTPResponse:
        """Sends the request, and returns when the response headers have arrived. Call it within discard_on_error."""
        connection = self._pool.take_idle() or self._wait_for_connection(min(timeout, ATTEMPT + SLACK))
        self._connection = connection
        self._socket = connection.sock
        connection.sock.settimeout(timeout)
        if self._aborted:
            raise ConnectionAbortedError("the attempt was aborted")
        self.sent = True
        connection.request_in_one_write(method, url, body, headers)
        return connection.getresponse()

    def _wait_for_connection(self, timeout: float) -> Connection:
        self._claim = Claim(timeout)
        if self._aborted:
            raise ConnectionAbortedError("the attempt was aborted")
        return self._pool.wait(self._claim, self._is_urgent)

    @contextmanager
    def discard_on_error(self) -> Generator[None, None, None]:
        """Discards the connection if the block fails. All I/O that can raise an error belongs in such a block."""
        try:
            yield
        except GeneratorExit:  # The reader of a stream has stopped, possibly during interpreter shutdown.
            if self._connection:
                self._connection.close()
            raise
        except BaseException:
            if self._connection:
                self._connection.discard()
            raise

    def keep_connection(self) -> None:
        """Returns the connection to its pool, after a complete response."""
        if self._connection and self._aborted:
            self._connection.close()
        elif self._connection:
            self._pool.keep(self._connection)

    def abort(self) -> None:
        """Makes the thread that waits for the response fail. That thread closes the connection."""
        self._aborted = True
        if self._claim:
            self._claim.has_ended.set()
        if self._socket:
            with suppress(OSError):  # The socket is already closed.
                # SSLSocket.shutdown would turn off encryption while the other thread may still be sending.
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)


class NodePools(NamedTuple):
    """The connections to one node. Requests that wait for stock would otherwise occupy all of them."""

    calls: Pool
    waits: Pool


class Transport:
    """The nodes of one client, and the connections to them. Nodes are identified by their index."""

    def __init__(self, nodes: Sequence[str], token: str, ca: Optional[str], timeout: float) -> None:
        self.nodes = valid_addresses(nodes)
        self.failover = Failover([node.host_and_port() for node in self.nodes], timeout, self._probe)
        self.headers = {"Content-Type": "application/json"}
        if token:
            self.headers["Authorization"] = f"Bearer {token.strip()}"
        self._trust = Trust(ca) if any(node.is_secure for node in self.nodes) else None
        self._pools = PerProcess(lambda: [NodePools(self.new_pool(at), self.new_pool(at)) for at in range(len(self.nodes))])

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
        pools = self._pools.get()[at]
        exchange = Exchange(pools.waits if request.wait else pools.calls, is_urgent=not request.is_sheddable)

        def round_trip() -> Answer:
            with exchange.discard_on_error():
                with exchange.send(request.method, self.url(at, request.url), request.body, headers, timeout) as response:
                    return read_answer(response)

        if abort_handle:
            abort_handle.attach(exchange.abort)
        try:
            answer = self.failover.monitor(at, round_trip, exchange.abort)
        except NETWORK_ERRORS as cause:
            # After a failover of a load balancer, all connections are broken but look open. Each would cost a retry.
            if exchange.sent and not (abort_handle and abort_handle.is_aborted) and not self.failover.is_busy(at, sent_at):
                for pool in pools:
                    pool.close_idle()
            return Answer(0, cause=cause, node=self.nodes[at].url, unsent=not exchange.sent)
        finally:
            if abort_handle:
                abort_handle.detach()
        if answer.shows_service(request.url):
            self.failover.record_service(at)
        exchange.keep_connection()
        return answer

    def _probe(self, at: int, timeout: float) -> bool:
        """Reports whether a node responds. The 503 of a node that is starting does not count."""
        exchange = Exchange(self._pools.get()[at].calls, is_urgent=True)
        try:
            with exchange.discard_on_error():
                response = exchange.send("HEAD", self.url(at, PROBE_PATH), None, self.headers, timeout)
                response.close()
        except NETWORK_ERRORS:
            return False
        exchange.keep_connection()
        return response.status != 503

    def new_pool(self, at: int) -> Pool:
        return Pool(partial(new_connection, self.nodes[at], self._trust))

    def url(self, at: int, path: str) -> str:
        return self.nodes[at].path_prefix + path


def new_connection(node: Address, trust: Optional[Trust]) -> Connection:
    if trust and node.is_secure:
        return SecureConnection(node.host, node.port, trust.context())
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
