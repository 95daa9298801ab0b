"""Sends requests, and retries them according to the API's retry rules."""

from __future__ import annotations

import asyncio
import base64
import hashlib
import hmac
import itertools
import json
import os
import random
import re
import socket
import ssl
import threading
import time
import uuid
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import TYPE_CHECKING, Any, AsyncIterator, Iterator, Mapping, NamedTuple, Optional, Sequence, Union, cast
from urllib.parse import quote, urlencode, urlsplit

from .failover import Failover, UnresponsiveError

if TYPE_CHECKING:
    from .api import Event, Problem

ATTEMPT = 2.0  # The deadline of one attempt, in seconds.
SLACK = 0.5  # The extra time for a response to arrive.
FAILOVER_GRACE = 0.4  # The part of SLACK that a call can use for retries after it has lost time on an unresponsive node.
SILENCE = 45.0  # Nodes send a checkpoint every 15 seconds, so a stream that is silent for this long is dead.
MAX_BACKOFF_DOUBLINGS = 6  # The backoff has reached its maximum by then, and a larger exponent could overflow.
PROBE_PATH = "/problems/overloaded"  # Both ports serve this small static page without a token.
NETWORK_ERRORS = (OSError, HTTPException, ValueError)
HOLDS = ("/v1/reservations", "/v1/waitlist")  # The paths that create reservations.
HEADERS = {"key": "Idempotency-Key", "if_match": "If-Match", "if_none_match": "If-None-Match"}


class StockadeError(Exception):
    """The error of a failed call or webhook verification."""

    def __init__(self, reason: str, problem: Optional[Problem] = None, unknown: bool = False, key: Optional[str] = None, request_id: Optional[str] = None):
        again = f"; outcome unknown: retry with idempotency key {key}" if unknown and key else ""
        super().__init__(reason + again)
        self.problem = problem
        """The problem document of the last response, if Stockade sent one."""
        self.code = problem["code"] if problem else None
        """The machine-readable error code. It is None if Stockade sent no error response."""
        self.unknown = unknown
        """Whether the request may have taken effect. If so, repeat the call with the same key to learn the outcome.
        Otherwise, this call changed nothing."""
        self.key = key
        """The idempotency key that was sent."""
        self.request_id = request_id
        """The Request-Id of the last response. Use it to find the request in the node's log."""


def new_key() -> str:
    """Returns a new idempotency key, which is a UUIDv7.

    Store the key before you send the request, so that you can retry after a crash. By default, Stockade retains
    the key of a sale or stock movement for 60 days, and of a canceled or expired reservation for 15 minutes.
    """
    now = f"{time.time_ns() // 1_000_000:012x}"
    return f"{now[:8]}-{now[8:]}-7{str(uuid.uuid4())[15:]}"


class Request(NamedTuple):
    method: str
    url: str
    headers: dict[str, str]
    body: Optional[bytes]
    wait: float  # How long the request may wait for units, in seconds.


def compose(method: str, path: str, given: Mapping[str, Any], keyed: bool = False) -> Request:
    """Distributes the fields of a request over the path, the headers, and the query or body."""
    rest = {name.rstrip("_"): value for name, value in given.items()}
    if keyed:
        rest["key"] = rest.get("key") or new_key()
    url = re.sub(r"{(\w+)}", lambda name: segment(name[1], rest.pop(name[1], None)), path)
    if method == "GET":
        return Request(method, f"{url}?{urlencode(rest)}", {}, None, 0)
    headers = {header: str(rest.pop(name)) for name, header in HEADERS.items() if name in rest}
    return Request(method, url, headers, json.dumps(rest).encode(), rest.get("wait_ms", 0) / 1000)


def segment(name: str, given: object) -> str:
    """Encodes a path segment. SKU names that a proxy might change are encoded in base64url."""
    if given is None:
        raise TypeError(f"{name} is required")
    value = str(given)
    if name == "sku" and not re.fullmatch(r"(?!\.+$)[A-Za-z0-9_.:-]+", value):
        return "~" + base64.urlsafe_b64encode(value.encode()).decode()
    if not value.strip("."):
        raise ValueError(f"invalid {name} {value!r}: it must not be empty or consist only of dots")  # It would change the path.
    return quote(value, safe="")


class Answer(NamedTuple):
    status: int  # 0 means no response.
    text: bytes = b""
    retry_after: float = 0
    cause: Optional[Exception] = None
    node: str = ""  # The node that did not respond.
    unsent: bool = False  # Whether the connection could not be established.
    request_id: Optional[str] = None

    def error(self, unknown: bool = False, key: Optional[str] = None) -> StockadeError:
        reason = f"unexpected response with HTTP status {self.status}: {self.text[:200]!r}" if self.status else f"no response from {self.node}: {self.cause!r}"
        try:
            problem = json.loads(self.text)
            if problem["status"] == self.status:
                return StockadeError(problem["code"] + ": " + problem["detail"], problem, unknown, key, self.request_id)
        except (ValueError, LookupError, TypeError):  # The body is empty or comes from a proxy.
            pass
        return StockadeError(reason, None, unknown, key)


def parse_document(text: bytes, fields: Sequence[str]) -> Any:
    """Parses a JSON object that has the given fields. Returns None for any other text, such as a proxy's login page."""
    try:
        parsed = json.loads(text)
    except ValueError:
        return None
    if not isinstance(parsed, dict):
        return None
    document = cast("dict[str, Any]", parsed)
    return document if all(field in document for field in fields) else None


class Attempt:
    """One request to one node, which another thread can abort."""

    def __init__(self, connection: HTTPConnection) -> None:
        self.connection = connection
        self.sent = False  # Whether the request may have reached the node.
        self._aborted = False
        self._socket: Optional[socket.socket] = None

    def send(self, method: str, url: str, body: Optional[bytes], headers: Mapping[str, str], timeout: float) -> HTTPResponse:
        """Sends the request, and returns when the response headers have arrived."""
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
        end = time.monotonic() + self._timeout + request.wait
        unknown = False
        grace = 0.0
        for attempt in itertools.count():
            at = self._failover.current
            remaining = end - time.monotonic()
            limit = max(0.001, min(remaining + grace, ATTEMPT + request.wait, 30))
            answer = self._exchange(at, request, limit, max(0.001, min(limit, remaining) + SLACK))
            if answer.status == 204 and response_fields is None:
                return None
            if answer.status // 100 == 2 and response_fields is not None:
                document = parse_document(answer.text, response_fields)
                if document is not None:
                    return document
            ours = answer.error().problem is not None  # A proxy may have forwarded the request despite its error.
            later = answer.status in (408, 429, 503)
            refused = 300 <= answer.status < 500 and not later
            unknown = unknown or request.method != "GET" and not answer.unsent and not (ours and (later or refused))
            # A rejection also settles earlier attempts, unless it concerns the token or an earlier attempt caused it.
            if ours and refused and answer.status not in (401, 403) and request.method not in ("PATCH", "DELETE"):
                unknown = False
            if not refused:
                self._failover.leave(at)
            if isinstance(answer.cause, UnresponsiveError):
                grace = FAILOVER_GRACE
            pause = answer.retry_after * random.uniform(1, 1.5) or backoff(attempt)
            if refused or time.monotonic() + pause > end + grace:
                raise answer.error(unknown, request.headers.get("Idempotency-Key")) from answer.cause
            time.sleep(pause)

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
                url = self._url(at, compose(method, path, {**given, "after": after} if after else given).url)
                for event in self._read_node(stream, at, url):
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
            # A running thread cannot be canceled. If it creates a reservation with a generated key, the caller has
            # no way to find that reservation, so cancel it.
            if path in HOLDS and keyed and not given.get("key") and not call.cancel():
                give_back = partial(self._give_back, request.headers["Idempotency-Key"], given.get("buyer_id"))
                if call.done():  # A callback would run immediately and block the event loop.
                    self._threads.submit(give_back, call)
                else:
                    call.add_done_callback(give_back)
            raise

    def _give_back(self, key: str, buyer: Optional[str], call: Future[Any]) -> None:
        """Cancels the reservation that an abandoned call created. If that fails, the reservation expires normally."""
        error = call.exception()
        if not isinstance(error, StockadeError) or error.unknown:
            with suppress(StockadeError):
                self._insist(compose("POST", "/v1/reservations/cancel", {"idempotency_key": key, **({"buyer_id": buyer} if buyer else {})}), [])

    async def _follow(self, method: str, path: str, given: Mapping[str, Any]) -> AsyncIterator[Any]:
        stream = Stream()
        events = self._read(stream, method, path, given)
        try:
            while event := await asyncio.get_running_loop().run_in_executor(self._threads, next, events, None):
                yield event
        finally:
            stream.end()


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
