"""Passes one attempt of a call from the caller to the thread that sends it, and the outcome back."""

from __future__ import annotations

import asyncio
import contextvars
import math
import threading
from collections import deque
from contextlib import suppress
from typing import Any, Callable, Literal, NamedTuple, Optional, Sequence

from .protocol import Answer, Request

ATTEMPT = 2.0  # The deadline of one attempt, in seconds.
SLACK = 0.5  # The extra time for a response to arrive.
MIN_LIMIT = 0.001  # A node accepts time limits in this range, in seconds.
MAX_LIMIT = 30.0
WAKE_WINDOW = 16  # This many threads of a batch are woken at once.

# A batch has items of one kind.
ItemKind = Literal["reservations", "actions", "turns", "tokens", "group_tokens"]


class Item(NamedTuple):
    """A request in the form that a batch needs."""

    kind: ItemKind
    json: bytes


class AbortHandle:
    """Lets a caller close the connection of its request or event stream, which another thread reads."""

    is_aborted = False
    _close: Optional[Callable[[], None]] = None

    def attach(self, close: Callable[[], None]) -> None:
        """Sets the function that closes the connection. It calls that function at once after an earlier abort."""
        self._close = close
        if self.is_aborted:
            close()

    def abort(self) -> None:
        self.is_aborted = True
        if self._close:
            self._close()


class Attempt:
    """One attempt of a call. Times are in seconds."""

    # The sender sets the outcome. If it sets nothing, the call has run out of time before its response.
    answer: Optional[Answer] = None  # The response, or the reason why there is none.
    value: Any = None  # The result of the attempt, if it succeeded in a batch.
    error: Optional[BaseException] = None  # An unexpected exception, which the caller must raise.
    node = 0
    sent_at = math.inf
    was_batched = False
    must_resend_alone = False  # Whether only a request of its own can give the call its result.

    timeout = math.inf  # The time limit of the whole call.
    may_have_taken_effect = False  # Whether an earlier attempt of the call has an unknown outcome.
    queued_at = math.inf
    queue_until = math.inf  # If the attempt is still queued at this time, its call continues in another lane.
    has_deferred_wait = False  # Whether the wait for units also ends at queue_until.
    is_queued = False  # The lane clears this under its lock, when it sends or drops the attempt.
    has_waiting_thread = False  # Whether a thread waits in Lane.run. That thread must call stop_waiting.
    future: Optional[asyncio.Future[None]] = None  # A task waits for this future.
    _unwoken: Optional[deque[Attempt]] = None  # The attempts that finished with this one, and whose callers still sleep.

    def __init__(self, request: Request, item: Optional[Item], end: float, grace: float, is_retry: bool) -> None:
        self.request = request
        self.item = item  # The request as an item of a batch, if it can be batched.
        self.is_retry = is_retry
        self.abort_handle = AbortHandle() if request.wait > 0 else None  # Such an attempt is sent alone.
        self.end = end  # The deadline of the call.
        self.expiry = end + grace  # The attempt is not sent after this time.
        self.context = contextvars.copy_context()  # Tracing libraries read it when the attempt is sent alone.
        self._wakeup = threading.Lock()  # It is locked until the caller is woken.
        self._wakeup.acquire()
        self._decision = threading.Lock()  # The first thread to acquire it decides whether the attempt is sent.

    def start_sending(self) -> bool:
        """Reports whether the sender may send the attempt. If so, prevent_sending fails from now on."""
        return self._decision.acquire(blocking=False)

    def prevent_sending(self) -> bool:
        """Keeps an attempt that has left its queue from being sent. Returns False if it has had a connection."""
        return self._decision.acquire(blocking=False)

    def limit(self, now: float) -> float:
        """Returns the time that a node gets for the attempt."""
        return max(MIN_LIMIT, min(self.expiry - now, ATTEMPT + self.request.wait, MAX_LIMIT))

    def wait(self, timeout: float = -1) -> bool:
        """Waits until the attempt has finished, and reports whether it has. Do not wait again after a success."""
        # After a timeout, a finished attempt does not wait for its turn.
        return self._wakeup.acquire(True, timeout) or self._unwoken is not None

    def stop_waiting(self) -> None:
        """Passes the thread's turn on to the next caller of its batch, even if an exception has ended the wait."""
        self.has_waiting_thread = False
        if self._unwoken:
            self._wake_next_thread(self._unwoken)

    @staticmethod
    def _wake_next_thread(unwoken: deque[Attempt]) -> None:
        with suppress(IndexError):  # All callers are awake.
            while True:
                attempt = unwoken.popleft()
                attempt._wakeup.release()
                if attempt.has_waiting_thread:
                    return

    @staticmethod
    def finish_all(attempts: Sequence[Attempt]) -> None:
        """Wakes the callers of the attempts.

        It wakes only the first threads, and each of them wakes another, because hundreds of threads that contend for the
        GIL spend their time on context switches. It wakes each event loop only once, because that takes a system call.
        """
        unwoken: deque[Attempt] = deque()
        futures_by_loop: dict[asyncio.AbstractEventLoop, list[asyncio.Future[None]]] = {}
        for attempt in attempts:
            if attempt.has_waiting_thread:
                attempt._unwoken = unwoken
                unwoken.append(attempt)
            else:
                attempt._wakeup.release()
            if attempt.future is not None:
                futures_by_loop.setdefault(attempt.future.get_loop(), []).append(attempt.future)
        for _ in range(min(len(unwoken), WAKE_WINDOW)):
            Attempt._wake_next_thread(unwoken)
        for loop, futures in futures_by_loop.items():
            with suppress(RuntimeError):  # The loop is closed, so nothing waits for the futures.
                loop.call_soon_threadsafe(resolve_futures, futures)


def resolve_futures(futures: Sequence[asyncio.Future[None]]) -> None:
    for future in futures:
        if not future.cancelled():
            future.set_result(None)
