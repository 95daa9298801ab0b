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
from contextlib import suppress
from functools import partial
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from typing import TYPE_CHECKING, Any, AsyncIterator, Iterator, Mapping, NamedTuple, Optional, Sequence, Union
from urllib.parse import quote, urlencode, urlsplit

if TYPE_CHECKING:
    from .api import Event, Problem

ATTEMPT = 2.0  # The deadline of one attempt, in seconds.
SLACK = 0.5  # The extra time for a response to arrive.
SILENCE = 45.0  # Nodes send a checkpoint every 15 seconds, so a stream that is silent for this long is dead.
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
        reason = f"unexpected HTTP status {self.status}: {self.text[:200]!r}" if self.status else f"no response from {self.node}: {self.cause!r}"
        try:
            problem = json.loads(self.text)
            if problem["status"] == self.status:
                return StockadeError(problem["code"] + ": " + problem["detail"], problem, unknown, key, self.request_id)
        except (ValueError, LookupError, TypeError):  # The body is empty or comes from a proxy.
            pass
        return StockadeError(reason, None, unknown, key)


class Connections(threading.local):
    """The open connections of one thread."""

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
        self._nodes = [urlsplit(one if "://" in one else f"http://{one}") for one in nodes]
        self._next = 0
        self._headers = {"Content-Type": "application/json"}
        if token:
            self._headers["Authorization"] = f"Bearer {token.strip()}"
        secure = any(node.scheme == "https" for node in self._nodes)
        self._tls = ssl.create_default_context(cafile=ca) if secure else None
        self._timeout = timeout
        self._connections = Connections()

    def _send(self, method: str, path: str, given: Mapping[str, Any], keyed: bool = False) -> Any:
        return self._insist(compose(method, path, given, keyed))

    def _insist(self, request: Request) -> Any:
        end = time.monotonic() + self._timeout + request.wait
        unknown = False
        for attempt in itertools.count():
            answer = self._exchange(request, max(0.001, min(end - time.monotonic(), ATTEMPT + request.wait, 30)))
            if answer.status // 100 == 2:
                return json.loads(answer.text) if answer.text else None
            ours = answer.error().problem is not None  # A proxy may have forwarded the request despite its error.
            later = answer.status in (408, 429, 503)
            refused = 0 < answer.status < 500 and not later
            unknown = unknown or request.method != "GET" and not answer.unsent and not (ours and (later or refused))
            # A rejection also settles earlier attempts, unless it concerns the token or an earlier attempt caused it.
            if ours and refused and answer.status not in (401, 403) and request.method not in ("PATCH", "DELETE"):
                unknown = False
            pause = answer.retry_after * random.uniform(1, 1.5) or backoff(attempt)
            if refused or time.monotonic() + pause > end:
                raise answer.error(unknown, request.headers.get("Idempotency-Key")) from answer.cause
            self._next += 1
            time.sleep(pause)

    def _exchange(self, request: Request, limit: float) -> Answer:
        at = self._next % len(self._nodes)
        connection = self._connections.open.get((os.getpid(), at)) or self._connection(at)
        self._connections.open[os.getpid(), at] = connection
        connection.timeout = limit + SLACK
        sent = False
        try:
            if connection.sock:
                connection.sock.settimeout(connection.timeout)
            else:
                connection.connect()
            sent = True
            headers = {**self._headers, **request.headers, "X-Timeout-Ms": str(int(limit * 1000))}
            connection.request(request.method, self._nodes[at].path.rstrip("/") + request.url, request.body, headers)
            with connection.getresponse() as answer:
                after = answer.headers.get("Retry-After", "")  # A proxy may send a date instead of seconds.
                return Answer(answer.status, answer.read(), float(after) if after.isdecimal() else 0, request_id=answer.headers.get("Request-Id"))
        except (OSError, HTTPException, ValueError) as cause:
            connection.close()
            return Answer(0, cause=cause, node=self._nodes[at].geturl(), unsent=not sent)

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
            at = self._next % len(self._nodes)
            try:
                url = self._nodes[at].path.rstrip("/") + compose(method, path, {**given, "after": after} if after else given).url
                for event in stream.read(self._connection(at), url, self._headers):
                    began, failures = True, 0
                    yield event
                    after = event["cursor"]
            except (OSError, HTTPException, ValueError, StockadeError) as error:
                refused = isinstance(error, StockadeError) and error.problem and error.problem["status"] < 500
                if refused or not began and failures + 1 >= len(self._nodes):
                    if isinstance(error, StockadeError):
                        raise
                    raise Answer(0, cause=error, node=self._nodes[at].geturl()).error() from error
            self._next += 1
            time.sleep(backoff(failures))
            failures += 1


class Stream:
    """An event stream that another thread can close."""

    def __init__(self) -> None:
        self.over = False
        self.socket: Optional[socket.socket] = None

    def read(self, connection: HTTPConnection, url: str, headers: Mapping[str, str]) -> Iterator[Any]:
        connection.timeout = ATTEMPT + SLACK
        try:
            connection.connect()
            self.socket = connection.sock
            connection.sock.settimeout(SILENCE)
            connection.request("GET", url, headers=headers)
            answer = connection.getresponse()
            if answer.status != 200:
                raise Answer(answer.status, answer.read()).error()
            for line in answer:
                yield json.loads(line)
        finally:
            connection.close()

    def end(self) -> None:
        self.over = True
        if self.socket and self.socket.fileno() >= 0:
            self.socket.shutdown(socket.SHUT_RDWR)


class AsyncClient(Client):
    """Runs calls in a thread pool. The threads argument limits the number of concurrent calls."""

    def __init__(self, node: Union[str, Sequence[str]], *more: str, token: str = "", ca: Optional[str] = None, timeout: float = 10, threads: int = 100):
        super().__init__(node, *more, token=token, ca=ca, timeout=timeout)
        self._threads = ThreadPoolExecutor(threads, "stockade")

    async def _send(self, method: str, path: str, given: Mapping[str, Any], keyed: bool = False) -> Any:
        request = compose(method, path, given, keyed)
        call = self._threads.submit(self._insist, request)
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
                self._insist(compose("POST", "/v1/reservations/cancel", {"idempotency_key": key, **({"buyer_id": buyer} if buyer else {})}))

    async def _follow(self, method: str, path: str, given: Mapping[str, Any]) -> AsyncIterator[Any]:
        stream = Stream()
        events = self._read(stream, method, path, given)
        try:
            while event := await asyncio.get_running_loop().run_in_executor(self._threads, next, events, None):
                yield event
        finally:
            stream.end()


def backoff(attempt: int) -> float:
    return random.uniform(0, min(1, 0.02 * 2**attempt))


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
