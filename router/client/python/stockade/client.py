"""Sends requests, and retries them according to the API's retry rules."""

from __future__ import annotations

import asyncio
import base64
import hashlib
import hmac
import json
import os
import random
import socket
import ssl
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import partial
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import TYPE_CHECKING, Any, AsyncIterator, Callable, Iterator, Mapping, Optional, Sequence, Union
from urllib.parse import urlsplit

from .batch import Batch
from .failover import Failover, UnresponsiveError
from .protocol import Answer, Request, StockadeError, compose, new_key, parse_document

if TYPE_CHECKING:
    from .api import Event

ATTEMPT = 2.0  # The deadline of one attempt, in seconds.
SLACK = 0.5  # The extra time for a response to arrive.
FAILOVER_GRACE = 0.4  # The part of SLACK that a call can use for retries after it has lost time on an unresponsive node.
SILENCE = 45.0  # Nodes send a checkpoint every 15 seconds, so a stream that is silent for this long is dead.
MAX_BACKOFF_DOUBLINGS = 6  # The backoff has reached its maximum by then, and a larger exponent could overflow.
PROBE_PATH = "/problems/overloaded"  # Both ports serve this small static page without a token.
NETWORK_ERRORS = (OSError, HTTPException, ValueError)
HOLDS = ("/v1/reservations", "/v1/reservations/batch", "/v1/waitlist")  # The paths that create reservations.


@dataclass
class Call:
    """The retry state of one call. Times are in seconds."""

    end: float  # The deadline of the call.
    wait: float  # How long a request may wait for units.
    grace: float = 0  # The time beyond the deadline that retries can use.
    retries: int = 0
    node: int = 0  # The node of the latest attempt.


class Attempt:
    """One request to one node, which another thread can abort."""

    def __init__(self, connection: HTTPConnection) -> None:
        self.connection = connection
        self.sent = False  # Whether the request may have reached the node.
        self._aborted = False
        self._socket: Optional[socket.socket] = None

    def send(self, method: str, url: str, body: Optional[bytes], headers: Mapping[str, str], timeout: float) -> HTTPResponse:
        """Sends the request, and returns when the response headers have arrived."""
        if self.connection.sock and not is_reusable(self.connection.sock):
            self.connection.close()
        if not self.connection.sock:
            self.connection.timeout = min(timeout, ATTEMPT + SLACK)
            self.connection.connect()
        self._socket = self.connection.sock
        self.connection.sock.settimeout(timeout)
        self.sent = True  # It is set first, so that a request is never sent after abort has left it false.
        if self._aborted:
            raise ConnectionAbortedError("the attempt was aborted")
        self.connection.request(method, url, body, headers)
        return self.connection.getresponse()

    def abort(self) -> None:
        """Makes the thread that waits for the response fail. That thread closes the connection."""
        self._aborted = True
        if self._socket:
            with suppress(OSError):  # The socket is already closed.
                # SSLSocket.shutdown would turn off encryption while the other thread may still be sending.
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)


class Connections(threading.local):
    """The idle connections of one thread."""

    def __init__(self) -> None:
        self.open: dict[tuple[int, int], HTTPConnection] = {}  # Keyed by process and node, because a fork copies the dict.


class Client:
    def __init__(self, node: Union[str, Sequence[str]], *more: str, token: str = "", ca: Optional[str] = None, timeout: float = 10):
        """Creates a client. It connects when you make the first call.

        Args:
            node: The address of a node or load balancer, such as http://10.0.0.1:8400, or a list of addresses.
                The default scheme is http.
            more: The addresses of further nodes.
            token: The API token to send as a bearer token.
            ca: The path of the cluster's CA certificate, ca.crt. By default, the system's CAs are trusted.
            timeout: The time limit of a call in seconds, including retries. If a request has wait_ms, that time
                is added.
        """
        if not node:
            raise ValueError("at least one node address is required")
        nodes = (node, *more) if isinstance(node, str) else (*node, *more)
        self._nodes = [urlsplit(one if "://" in one else f"http://{one}") for one in dict.fromkeys(nodes)]
        self._failover = Failover(len(self._nodes), timeout, self._probe)
        self._headers = {"Content-Type": "application/json"}
        if token:
            self._headers["Authorization"] = f"Bearer {token.strip()}"
        secure = any(node.scheme == "https" for node in self._nodes)
        self._tls = ssl.create_default_context(cafile=ca) if secure else None
        self._timeout = timeout
        self._connections = Connections()

    def _send(self, method: str, path: str, given: Mapping[str, Any], response_fields: Optional[Sequence[str]], keyed: bool = False) -> Any:
        return self._insist(compose(method, path, given, keyed), response_fields)

    def _insist(self, request: Request, response_fields: Optional[Sequence[str]]) -> Any:
        """Makes a call. The response must be an object with response_fields, or have no content if that is None."""
        call = self._start_call(request.wait)
        unknown = False
        while True:
            answer = self._attempt(call, request)
            if answer.status == 204 and response_fields is None:
                return None
            if answer.status // 100 == 2 and response_fields is not None:
                document = parse_document(answer.text, response_fields)
                if document is not None:
                    return document
            unknown = answer.leaves_unknown(request.method, unknown)
            if answer.is_rejection() or not self._prepare_retry(call, answer):
                raise answer.error(unknown, request.headers.get("Idempotency-Key")) from answer.cause

    def _send_batch(self, batch: Batch) -> Any:
        return self._run_batch(batch)

    def _run_batch(self, batch: Batch) -> Any:
        """Makes a batch call, and retries only the items that need it. Returns the outcomes of the items."""
        call = self._start_call(batch.wait)
        while batch.pending:
            answer = self._attempt(call, batch.request())
            batch.record(answer)
            if batch.pending and not self._prepare_retry(call, answer):
                break
        return batch.outcomes

    def _start_call(self, wait: float) -> Call:
        return Call(end=time.monotonic() + self._timeout + wait, wait=wait)

    def _attempt(self, call: Call, request: Request) -> Answer:
        """Makes one attempt of a call at the current node."""
        call.node = self._failover.current
        remaining = call.end - time.monotonic()
        limit = max(0.001, min(remaining + call.grace, ATTEMPT + call.wait, 30))
        return self._exchange(call.node, request, limit, max(0.001, min(limit, remaining) + SLACK))

    def _prepare_retry(self, call: Call, answer: Answer) -> bool:
        """Leaves the node of a failed attempt, and pauses. Returns False if the call has no time for a retry."""
        self._failover.leave(call.node)
        if isinstance(answer.cause, UnresponsiveError):
            call.grace = FAILOVER_GRACE
        pause = answer.retry_after * random.uniform(1, 1.5) or backoff(call.retries)
        if time.monotonic() + pause > call.end + call.grace:
            return False
        call.retries += 1
        time.sleep(pause)
        return True

    def _exchange(self, at: int, request: Request, limit: float, timeout: float) -> Answer:
        """Makes one attempt. The node has limit seconds for the request, and the client waits for timeout seconds."""
        attempt = Attempt(self._connections.open.pop((os.getpid(), at), None) or self._connection(at))
        headers = {**self._headers, **request.headers, "X-Timeout-Ms": str(int(limit * 1000))}

        def round_trip() -> Answer:
            try:
                with attempt.send(request.method, self._url(at, request.url), request.body, headers, timeout) as answer:
                    after = answer.headers.get("Retry-After", "")  # A proxy may send a date instead of seconds.
                    return Answer(answer.status, answer.read(), float(after) if after.isdecimal() else 0, request_id=answer.headers.get("Request-Id"))
            except NETWORK_ERRORS:
                attempt.connection.close()
                raise

        try:
            answer = self._failover.monitor(at, round_trip, attempt.abort)
        except NETWORK_ERRORS as cause:
            return Answer(0, cause=cause, node=self._nodes[at].geturl(), unsent=not attempt.sent)
        self._connections.open[os.getpid(), at] = attempt.connection
        return answer

    def _probe(self, at: int, timeout: float) -> bool:
        """Reports whether a node responds, with any status."""
        try:
            with closing(self._connection(at)) as connection:
                Attempt(connection).send("HEAD", self._url(at, PROBE_PATH), None, self._headers, timeout).close()
        except NETWORK_ERRORS:
            return False
        return True

    def _url(self, at: int, path: str) -> str:
        return self._nodes[at].path.rstrip("/") + path

    def _connection(self, at: int) -> HTTPConnection:
        node = self._nodes[at]
        if node.scheme == "https":
            return HTTPSConnection(node.hostname or "", node.port, context=self._tls)
        return HTTPConnection(node.hostname or "", node.port)

    def _follow(self, method: str, path: str, given: Mapping[str, Any]) -> Any:
        return self._read(Stream(), method, path, given)

    def _read(self, stream: Stream, method: str, path: str, given: Mapping[str, Any]) -> Iterator[Any]:
        """Reads the event stream, and resumes from the last cursor when a node fails."""
        after, began, failures = given.get("after"), False, 0
        while not stream.over:
            at = self._failover.current
            try:
                fields = {**given, "after": after} if after else given
                for event in self._read_in_full(stream, at, method, path, fields):
                    began, failures = True, 0
                    yield event
                    after = event["cursor"]
            except (*NETWORK_ERRORS, StockadeError) as error:
                if stream.over:
                    return
                refused = isinstance(error, StockadeError) and error.problem and error.problem["status"] < 500
                if not refused:
                    self._failover.leave(at)
                if refused or not began and failures + 1 >= len(self._nodes):
                    if isinstance(error, StockadeError):
                        raise
                    raise Answer(0, cause=error, node=self._nodes[at].geturl()).error() from error
            time.sleep(backoff(failures))
            failures += 1

    def _read_in_full(self, stream: Stream, at: int, method: str, path: str, given: Mapping[str, Any]) -> Iterator[Any]:
        """Yields the events of one node with all of their lines.

        A node that predates the parameter full rejects it. Such a node has no large carts, so its events are complete
        without the parameter.
        """
        try:
            yield from self._read_node(stream, at, self._url(at, compose(method, path, {**given, "full": "true"}).url))
        except StockadeError as error:
            invalid_parts = error.problem.get("errors", []) if error.problem else []
            if stream.over or not any(part.get("parameter") == "full" for part in invalid_parts):
                raise
            yield from self._read_node(stream, at, self._url(at, compose(method, path, given).url))

    def _read_node(self, stream: Stream, at: int, url: str) -> Iterator[Any]:
        """Yields the events of one connection, and then raises the reason why the connection ended."""
        attempt = Attempt(self._connection(at))
        stream.attempt = attempt
        with closing(attempt.connection):
            send = partial(attempt.send, "GET", url, None, self._headers, SILENCE)
            with self._failover.monitor(at, send, attempt.abort) as answer:
                if answer.status != 200:
                    raise Answer(answer.status, answer.read()).error()
                for line in answer:
                    event = parse_document(line, ["cursor"])
                    if event is None:
                        raise Answer(answer.status, line).error()
                    yield event
        raise ConnectionError("the event stream ended")


class Stream:
    """An event stream that another thread can close."""

    def __init__(self) -> None:
        self.over = False
        self.attempt: Optional[Attempt] = None

    def end(self) -> None:
        self.over = True
        if self.attempt:
            self.attempt.abort()


class AsyncClient(Client):
    """Runs calls in a thread pool. The threads argument limits the number of concurrent calls."""

    def __init__(self, node: Union[str, Sequence[str]], *more: str, token: str = "", ca: Optional[str] = None, timeout: float = 10, threads: int = 100):
        super().__init__(node, *more, token=token, ca=ca, timeout=timeout)
        self._threads = ThreadPoolExecutor(threads, "stockade")

    async def _send(self, method: str, path: str, given: Mapping[str, Any], response_fields: Optional[Sequence[str]], keyed: bool = False) -> Any:
        request = compose(method, path, given, keyed)
        call = self._threads.submit(self._insist, request, response_fields)
        try:
            return await asyncio.wrap_future(call)
        except asyncio.CancelledError:
            if path in HOLDS and keyed and not given.get("key"):
                self._abandon(call, partial(self._give_back, request.headers["Idempotency-Key"], given.get("buyer_id")))
            raise

    async def _send_batch(self, batch: Batch) -> Any:
        call = self._threads.submit(self._run_batch, batch)
        try:
            return await asyncio.wrap_future(call)
        except asyncio.CancelledError:
            if batch.path in HOLDS:
                self._abandon(call, lambda _: self._give_back_batch(batch))
            raise

    def _abandon(self, call: Future[Any], give_back: Callable[[Future[Any]], None]) -> None:
        """Cancels a call that has not started, or runs give_back after the call has ended.

        A running thread cannot be canceled. If it creates a reservation with a generated key, the caller has no way
        to find that reservation, so give_back must cancel it.
        """
        if call.cancel():
            return
        if call.done():  # A callback would run immediately and block the event loop.
            self._threads.submit(give_back, call)
        else:
            call.add_done_callback(give_back)

    def _give_back(self, key: str, buyer: Optional[str], call: Future[Any]) -> None:
        """Cancels the reservation that an abandoned call created."""
        error = call.exception()
        if not isinstance(error, StockadeError) or error.unknown:
            self._cancel_by_key(key, buyer)

    def _give_back_batch(self, batch: Batch) -> None:
        """Cancels the reservations that an abandoned batch call created with generated keys."""
        for item, outcome in zip(batch.items, batch.outcomes):
            key = item["idempotency_key"]
            if key in batch.generated_keys and (outcome.error is None or outcome.error.unknown):
                if not self._cancel_by_key(key, item.get("buyer_id")):
                    return  # Each further item would block the thread for another timeout.

    def _cancel_by_key(self, key: str, buyer: Optional[str]) -> bool:
        """Cancels a reservation. Returns False if Stockade is unavailable. The reservation then expires normally."""
        fields = {"idempotency_key": key, **({"buyer_id": buyer} if buyer else {})}
        try:
            self._insist(compose("POST", "/v1/reservations/cancel", fields), [])
        except StockadeError as error:
            return error.problem is not None and Answer(error.problem["status"]).is_rejection()
        return True

    async def _follow(self, method: str, path: str, given: Mapping[str, Any]) -> AsyncIterator[Any]:
        stream = Stream()
        events = self._read(stream, method, path, given)
        try:
            while event := await asyncio.get_running_loop().run_in_executor(self._threads, next, events, None):
                yield event
        finally:
            stream.end()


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


def backoff(attempt: int) -> float:
    return random.uniform(0, min(1, 0.02 * 2 ** min(attempt, MAX_BACKOFF_DOUBLINGS)))


def webhook_event(secret: str, headers: Mapping[str, str], body: Union[bytes, str]) -> Event:
    """Verifies a webhook request and returns its event.

    Raises a StockadeError if the secret is invalid, a header is missing, the signature is wrong, or the
    timestamp differs from the local clock by more than five minutes.

    Args:
        secret: The webhook secret, which starts with whsec_.
        headers: The request headers.
        body: The raw request body, before any JSON parsing.
    """
    given = {name.lower(): value for name, value in headers.items()}
    name, at, signatures = (given.get(f"webhook-{part}", "") for part in ("id", "timestamp", "signature"))
    right = signature(secret, name, at, body)
    if not (name and at.isdecimal() and signatures):
        raise StockadeError("invalid webhook: the webhook-id, webhook-timestamp or webhook-signature header is missing")
    if not any(hmac.compare_digest(right.encode(), one.encode()) for one in signatures.split()):
        raise StockadeError("invalid webhook signature: check the secret, and pass the raw request body")
    if abs(time.time() - int(at)) >= 300:
        raise StockadeError("invalid webhook timestamp: it differs from the local clock by more than five minutes")
    return json.loads(body)


def new_webhook_secret() -> str:
    """Generates a random webhook secret, for use with "stockade events --secrets" and webhook_event."""
    return "whsec_" + base64.b64encode(os.urandom(32)).decode()


def sign_webhook(secret: str, body: Union[bytes, str]) -> dict[str, str]:
    """Returns the headers of a signed webhook request with the given body. Use it to test your webhook handler."""
    name, at = new_key(), str(int(time.time()))
    return {"webhook-id": name, "webhook-timestamp": at, "webhook-signature": signature(secret, name, at, body)}


def signature(secret: str, name: str, at: str, body: Union[bytes, str]) -> str:
    try:
        key = base64.b64decode((secret or "").strip().replace("whsec_", ""), validate=True)
    except ValueError:
        key = b""
    if len(key) < 24:  # Anyone could sign with an empty key.
        raise StockadeError("invalid webhook secret: expected whsec_ followed by at least 24 base64-encoded bytes")
    signed = f"{name}.{at}.".encode() + (body.encode() if isinstance(body, str) else body)
    return "v1," + base64.b64encode(hmac.digest(key, signed, hashlib.sha256)).decode()
