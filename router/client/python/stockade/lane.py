"""Queues the attempts of one kind, and limits their requests in flight. router/client/DESIGN.md has the rules."""

from __future__ import annotations

import threading
import time
from collections import deque
from functools import partial
from typing import Callable, NamedTuple, Optional

from .attempt import Attempt
from .failover import UnresponsiveError
from .queue_policy import QueuePolicy
from .timers import timers
from .workers import start_job

QUEUE_CHECK_INTERVAL = 0.02  # The time between the searches for expired attempts, in seconds.
SENDER_CHECK_INTERVAL = 0.25  # A waiting thread checks this often whether it must send a request itself.
MAX_LIMIT_RATIO = 2  # The time limits of the attempts in a batch differ by at most this factor.


class Capacity(NamedTuple):
    slots: int
    slot_time: float  # A request gives up its slot after this many seconds without a response.
    max_in_flight: float  # This includes the requests that have given up their slots.


class Flight:
    """The attempts that share one request."""

    def __init__(self, attempts: list[Attempt]) -> None:
        self.attempts = attempts

    def was_abandoned(self) -> bool:
        answer = self.attempts[0].answer
        return answer is not None and isinstance(answer.cause, UnresponsiveError)


class Lane:
    """The queue and the request slots for one kind of request.

    A sender is a background job that sends queued attempts. It ends when the queue is empty or no slot is free.

    Callers append to the queue without the lock, because hundreds of threads that contend for a lock spend their time
    on context switches. No attempt is overlooked, because a caller looks for a free slot after it has appended, and a
    thread that frees a slot looks at the queue afterwards.
    """

    def __init__(self, capacity: Capacity, send: Callable[[list[Attempt]], None], batch_size: Callable[[], int]) -> None:
        """The send function makes one request for up to batch_size() attempts, and sets their outcomes."""
        self._capacity = capacity
        self._send = send
        self._batch_size = batch_size
        self._timers = timers.get()
        self._queue: deque[Attempt] = deque()
        self._policy = QueuePolicy()
        self._lock = threading.Lock()
        self._in_flight: set[Flight] = set()
        self._in_slots: set[Flight] = set()
        self._is_batching = False  # Whether the latest request had several attempts.
        self._is_sender_starting = False
        self._lacks_sender = False  # Whether the latest sender could not get a thread.

    def run(self, attempt: Attempt) -> None:
        """Makes an attempt, and returns when it has finished."""
        flight = self._take_slot_alone(attempt)
        if flight:
            try:
                self._send_flight(flight)
            finally:
                self._start_sender()
            return
        try:
            attempt.has_waiting_thread = True
            self.enqueue(attempt)
            while not attempt.wait(SENDER_CHECK_INTERVAL):
                if self._lacks_sender:
                    self._send_next()
        except BaseException:  # A signal handler has raised an exception, such as KeyboardInterrupt.
            self.withdraw(attempt)
            raise
        finally:
            attempt.stop_waiting()

    def enqueue(self, attempt: Attempt) -> None:
        """Starts an attempt without waiting for it."""
        attempt.is_queued = True
        attempt.queued_at = time.monotonic()
        if attempt.may_have_taken_effect and attempt.request.is_sheddable:
            with self._lock:  # The reservation may already hold units, so it goes first.
                self._queue.appendleft(attempt)
        else:
            self._queue.append(attempt)
        self._start_sender()
        self._schedule_check()

    def is_stalled(self) -> bool:
        """Reports whether no thread could start, and no running sender will send the queued attempts."""
        return self._lacks_sender and not self._in_flight

    def withdraw(self, attempt: Attempt) -> bool:
        """Keeps an attempt from being sent. Returns False if it has already left the queue."""
        with self._lock:
            was_queued = attempt.is_queued
            attempt.is_queued = False
        return was_queued

    def _has_room(self) -> bool:
        return len(self._in_slots) < self._capacity.slots and len(self._in_flight) < self._capacity.max_in_flight

    def _take_slot_alone(self, attempt: Attempt) -> Optional[Flight]:
        """Takes a slot for a caller that sends its own request, which saves a lone caller two thread switches.

        Under load it returns None, because the first caller of each wave would otherwise use a slot for itself.
        """
        if self._is_batching or self._queue or not self._has_room():
            return None
        with self._lock:
            return self._take_slot([attempt]) if self._has_room() else None

    def _take_slot(self, attempts: list[Attempt]) -> Flight:
        flight = Flight(attempts)
        self._in_flight.add(flight)
        self._in_slots.add(flight)
        self._is_batching = len(attempts) > 1
        return flight

    def _start_sender(self) -> None:
        """Starts a sender if one is needed. A race starts an extra sender, which finds nothing to do."""
        if self._is_sender_starting or not self._queue or not self._has_room():
            return
        self._is_sender_starting = True
        has_started = False
        try:
            has_started = start_job(self._run_sender)
        finally:
            self._lacks_sender = not has_started
            if not has_started:
                self._is_sender_starting = False

    def _run_sender(self) -> None:
        self._is_sender_starting = False
        while self._send_next():
            pass

    def _send_next(self) -> bool:
        """Sends one request for queued attempts. Returns False if there are none, or if no slot is free."""
        with self._lock:
            if not self._queue or not self._has_room():
                return False
            attempts = self._take_batch()
            if not attempts:
                return True  # An attempt may have arrived meanwhile.
            flight = self._take_slot(attempts)
        self._start_sender()
        try:
            self._send_flight(flight)
        except BaseException as error:
            for attempt in attempts:
                attempt.error = error
        Attempt.finish_all(attempts)
        return True

    def _take_batch(self) -> list[Attempt]:
        """Removes the oldest attempt from the queue, together with those that can share its request."""
        now = time.monotonic()
        size = self._batch_size()
        batch: list[Attempt] = []
        expired: list[Attempt] = []
        skipped: list[Attempt] = []
        shortest = float("inf")
        longest = 0.0
        while self._queue and len(batch) < size:
            attempt = self._queue.popleft()
            if not attempt.is_queued:
                continue
            limit = attempt.limit(now)
            if attempt.expiry <= now:
                attempt.is_queued = False
                expired.append(attempt)
            elif longest / MAX_LIMIT_RATIO <= limit <= shortest * MAX_LIMIT_RATIO:
                attempt.is_queued = False
                batch.append(attempt)
                shortest = min(shortest, limit)
                longest = max(longest, limit)
            else:
                skipped.append(attempt)
        self._queue.extendleft(reversed(skipped))
        if not self._queue:
            self._policy.record_empty_queue()
        Attempt.finish_all(expired)
        return batch

    def _send_flight(self, flight: Flight) -> None:
        """Sends the request of a flight, and frees its slot."""
        give_up_slot = partial(self._give_up_slot, flight)
        sent_at = time.monotonic()
        try:
            self._timers.set(give_up_slot, self._capacity.slot_time)
            self._send(flight.attempts)
        finally:
            self._in_slots.discard(flight)
            self._in_flight.discard(flight)
            self._timers.cancel(give_up_slot)
        if flight.was_abandoned():
            self._policy.record_failover(time.monotonic())
        else:
            self._policy.record_response(sent_at, time.monotonic())

    def _give_up_slot(self, flight: Flight) -> None:
        self._in_slots.discard(flight)
        self._start_sender()

    def _schedule_check(self) -> None:
        self._timers.set(self._check_queue, QUEUE_CHECK_INTERVAL)

    def _check_queue(self) -> None:
        """Ends the attempts that have waited too long. It repeats until the queue is empty."""
        now = time.monotonic()
        with self._lock:
            expired = [attempt for attempt in self._queue.copy() if attempt.is_queued and self._is_too_late(attempt, now)]
            for attempt in expired:
                attempt.is_queued = False
            while self._queue and not self._queue[0].is_queued:
                self._queue.popleft()
        Attempt.finish_all(expired)
        if self._queue:
            self._start_sender()
            self._schedule_check()
        else:
            self._policy.record_empty_queue()

    def _is_too_late(self, attempt: Attempt, now: float) -> bool:
        return self._policy.drops(attempt, now) or attempt.expiry <= now
