"""Sends requests, and repeats them by the API's rules."""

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

ATTEMPT = 2.0  # seconds that a node has for an attempt
SLACK = 0.5  # and that its answer may be on its way
SILENCE = 45.0  # a stream that brings nothing for so long is dead: nodes say something every 15 seconds
HOLDS = ("/v1/reservations", "/v1/waitlist")  # where reservations are made
HEADERS = {"key": "Idempotency-Key", "if_match": "If-Match", "if_none_match": "If-None-Match"}


class StockadeError(Exception):
    """Why a call failed."""

    def __init__(self, reason: str, problem: Optional[Problem] = None, unknown: bool = False, key: Optional[str] = None, request_id: Optional[str] = None):
        again = f"; it may have been done: repeat it with the key {key}" if unknown and key else ""
        super().__init__(reason + again)
        self.problem = problem
        """The last answer, with more about the reason."""
        self.code = problem["code"] if problem else None
        """The reason, for programs; None if no node has answered."""
        self.unknown = unknown
        """True: the request may have been carried out; repeat the call with this key to find out. False: this call has done nothing."""
        self.key = key
        """The key that was sent."""
        self.request_id = request_id
        """Of the last answer, as the log of its node has it."""


def new_key() -> str:
    """A new key (UUIDv7). What was done is known by its key for 60 days unless the cluster says otherwise, what came to nothing for 15 minutes."""
    now = f"{time.time_ns() // 1_000_000:012x}"
    return f"{now[:8]}-{now[8:]}-7{str(uuid.uuid4())[15:]}"


class Request(NamedTuple):
    method: str
    url: str
    headers: dict[str, str]
    body: Optional[bytes]
    wait: float  # seconds that it may wait for units


def compose(method: str, path: str, given: Mapping[str, Any], keyed: bool = False) -> Request:
    """Puts what a request was given where it belongs: into the path, headers, and the query or the body."""
    rest = {name.rstrip("_"): value for name, value in given.items()}
    if keyed:
        rest["key"] = rest.get("key") or new_key()
    url = re.sub(r"{(\w+)}", lambda name: segment(name[1], rest.pop(name[1], None)), path)
    if method == "GET":
        return Request(method, f"{url}?{urlencode(rest)}", {}, None, 0)
    headers = {header: str(rest.pop(name)) for name, header in HEADERS.items() if name in rest}
    return Request(method, url, headers, json.dumps(rest).encode(), rest.get("wait_ms", 0) / 1000)


def segment(name: str, given: object) -> str:
    """Writes a part of a path. Names of SKUs that proxies would change are in base64url."""
    if given is None:
        raise TypeError(f"{name} is missing")
    value = str(given)
    if name == "sku" and not re.fullmatch(r"(?!\.+$)[A-Za-z0-9_.:-]+", value):
        return "~" + base64.urlsafe_b64encode(value.encode()).decode()
    if not value.strip("."):
        raise ValueError(f"{name} can't be {value!r}")  # it would lead to another path
    return quote(value, safe="")


class Answer(NamedTuple):
    status: int  # 0: there was none
    text: bytes = b""
    retry_after: float = 0
    cause: Optional[Exception] = None
    node: str = ""  # that did not answer
    unsent: bool = False  # there was no connection
    request_id: Optional[str] = None

    def error(self, unknown: bool = False, key: Optional[str] = None) -> StockadeError:
        reason = f"status {self.status}: {self.text[:200]!r}" if self.status else f"no answer from {self.node}: {self.cause!r}"
        try:
            problem = json.loads(self.text)
            if problem["status"] == self.status:
                return StockadeError(problem["code"] + ": " + problem["detail"], problem, unknown, key, self.request_id)
        except (ValueError, LookupError, TypeError):  # it comes from a proxy, or there is none
            pass
        return StockadeError(reason, None, unknown, key)


class Connections(threading.local):
    """Those of a thread."""

    def __init__(self) -> None:
        self.open: dict[tuple[int, int], HTTPConnection] = {}  # by process and node, for a fork copies them


class Client:
    def __init__(self, node: Union[str, Sequence[str]], *more: str, token: str = "", ca: Optional[str] = None, timeout: float = 10):
        """
        node, more: one port of some nodes or of a load balancer, such as http://10.0.0.1:8400 or 10.0.0.1:8400
        token: the bearer token to send
        ca: the file of an authority of your own, ca.crt
        timeout: seconds for all attempts of a call, and what it may wait for units
        """
        if not node:
            raise ValueError("a node's address is missing")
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
            ours = answer.error().problem is not None  # a proxy may have passed the request on, whatever it says
            later = answer.status in (408, 429, 503)
            refused = 0 < answer.status < 500 and not later
            unknown = unknown or request.method != "GET" and not answer.unsent and not (ours and (later or refused))
            # Earlier attempts got the same refusal, unless it is about the token, or one of them has made the reason for it.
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
                after = answer.headers.get("Retry-After", "")  # a proxy may name a date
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
        """Reads a stream, and goes on behind its last cursor when a node fails."""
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
    """A stream of events, which another thread may end."""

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
    """Makes its calls in threads, at most so many at the same time."""

    def __init__(self, node: Union[str, Sequence[str]], *more: str, token: str = "", ca: Optional[str] = None, timeout: float = 10, threads: int = 100):
        super().__init__(node, *more, token=token, ca=ca, timeout=timeout)
        self._threads = ThreadPoolExecutor(threads, "stockade")

    async def _send(self, method: str, path: str, given: Mapping[str, Any], keyed: bool = False) -> Any:
        request = compose(method, path, given, keyed)
        call = self._threads.submit(self._insist, request)
        try:
            return await asyncio.wrap_future(call)
        except asyncio.CancelledError:
            # A thread that runs can't be cancelled, and only it knows the key of what it may get.
            if path in HOLDS and keyed and not given.get("key") and not call.cancel():
                give_back = partial(self._give_back, request.headers["Idempotency-Key"], given.get("buyer_id"))
                if call.done():  # a callback would run here, in the event loop
                    self._threads.submit(give_back, call)
                else:
                    call.add_done_callback(give_back)
            raise

    def _give_back(self, key: str, buyer: Optional[str], call: Future[Any]) -> None:
        """Cancels the reservation that a call has made. If that fails, it ends with its time."""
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
    """
    The event that a webhook got; a StockadeError if it is not signed with the secret, or older than five minutes.

    secret: as in the file of secrets: whsec_…
    headers: of the request
    body: as it came, before anybody has parsed it
    """
    given = {name.lower(): value for name, value in headers.items()}
    name, at, signatures = (given.get(f"webhook-{part}", "") for part in ("id", "timestamp", "signature"))
    right = signature(secret, name, at, body)
    if not (name and at.isdecimal() and signatures):
        raise StockadeError("the webhook lacks one of the headers webhook-id, webhook-timestamp and webhook-signature")
    if not any(hmac.compare_digest(right.encode(), one.encode()) for one in signatures.split()):
        raise StockadeError("the webhook is not signed with this secret, or its body was changed")
    if abs(time.time() - int(at)) >= 300:
        raise StockadeError("the webhook is older than five minutes, or a clock is wrong")
    return json.loads(body)


def new_webhook_secret() -> str:
    """A secret, for the file of "stockade events --secrets" and for webhook_event."""
    return "whsec_" + base64.b64encode(os.urandom(32)).decode()


def sign_webhook(secret: str, body: Union[bytes, str]) -> dict[str, str]:
    """The headers with which a body would be posted now, for your tests."""
    name, at = new_key(), str(int(time.time()))
    return {"webhook-id": name, "webhook-timestamp": at, "webhook-signature": signature(secret, name, at, body)}


def signature(secret: str, name: str, at: str, body: Union[bytes, str]) -> str:
    try:
        key = base64.b64decode((secret or "").strip().replace("whsec_", ""), validate=True)
    except ValueError:
        key = b""
    if len(key) < 24:  # everybody could sign with an empty one
        raise StockadeError("the secret of webhooks is whsec_ and at least 24 bytes in base64; this is none")
    signed = f"{name}.{at}.".encode() + (body.encode() if isinstance(body, str) else body)
    return "v1," + base64.b64encode(hmac.digest(key, signed, hashlib.sha256)).decode()
