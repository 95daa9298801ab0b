"""Lets identical GET requests share one request. router/client/DESIGN.md has the rules."""

from __future__ import annotations

import time
from functools import partial

from .attempt import SLACK, Attempt
from .lane import Capacity, Flight, Lane, Send

# A read waits for the previous request for its timeout divided by HOLD_DIVISOR, and at most MAX_HOLD seconds.
HOLD_DIVISOR = 10
MAX_HOLD = 0.1
DEADLINE_CHECK_INTERVAL = 0.1  # The time between the searches of a request for calls that are out of time, in seconds.


class ReadLane(Lane):
    """A lane whose attempts leave the queue together if they have the same URL. A GET has no headers of its own.

    An attempt never joins a request that has left the queue, because the response could predate its caller's write.
    """

    def __init__(self, capacity: Capacity, send: Send) -> None:
        super().__init__(capacity, send)
        self._next: dict[str, set[Attempt]] = {}  # The attempts for the next request of each URL.
        self._previous: dict[str, Flight] = {}  # While a URL has an entry, its next attempts wait outside the queue.

    def _add(self, attempt: Attempt) -> None:
        url = attempt.request.url
        with self._lock:
            readers = self._next.setdefault(url, set())
            readers.add(attempt)
            if url not in self._previous:
                self._queue.append(attempt)
            elif len(readers) == 1:
                hold = min(attempt.timeout / HOLD_DIVISOR, MAX_HOLD)
                self._timers.set(partial(self._queue_next, self._previous[url]), hold)

    def _remove(self, attempt: Attempt) -> None:
        super()._remove(attempt)
        readers = self._next[attempt.request.url]
        readers.remove(attempt)
        if not readers:
            del self._next[attempt.request.url]

    def _can_skip_queue(self, attempt: Attempt) -> bool:
        return attempt.request.url not in self._previous and super()._can_skip_queue(attempt)

    def _take_batch(self) -> list[Attempt]:
        batch = super()._take_batch()
        if batch:
            batch += self._next.pop(batch[0].request.url, ())
        for attempt in batch:
            attempt.is_queued = False
        return batch

    def _take_slot(self, attempts: list[Attempt]) -> Flight:
        flight = super()._take_slot(attempts)
        self._previous[attempts[0].request.url] = flight
        if len(attempts) > 1:
            self._timers.set(partial(self._end_late_calls, flight), DEADLINE_CHECK_INTERVAL)
        return flight

    def _send_flight(self, flight: Flight) -> None:
        try:
            super()._send_flight(flight)
        finally:
            self._queue_next(flight)

    def _queue_next(self, previous: Flight) -> None:
        """Queues the attempts that wait for a request, unless that has already happened."""
        url = previous.attempts[0].request.url
        with self._lock:
            if self._previous.get(url) is not previous:
                return
            del self._previous[url]
            self._queue.extend(self._next.get(url, ()))
        if self._queue:
            self._serve_queue()

    def _end_late_calls(self, flight: Flight) -> None:
        """Ends the calls that cannot wait as long as their request, whose time limit is that of its longest call."""
        cutoff = time.monotonic() + DEADLINE_CHECK_INTERVAL - SLACK
        with self._lock:
            if flight not in self._in_flight:
                return
            late = [attempt for attempt in flight.unfinished if attempt.end <= cutoff]
            flight.unfinished = [attempt for attempt in flight.unfinished if attempt.end > cutoff]
        Attempt.finish_all(late)
        self._timers.set(partial(self._end_late_calls, flight), DEADLINE_CHECK_INTERVAL)
