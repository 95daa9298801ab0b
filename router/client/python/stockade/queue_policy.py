"""Decides which queued reads and new reservations are no longer worth sending. It does no I/O."""

from __future__ import annotations

import math
from typing import Iterable

from .attempt import Attempt

RESPONSE_TIME_MARGIN = 3  # A queued attempt needs this multiple of the slowest recent response to finish.
HEADROOM_DIVISOR = 5  # The time that it needs is at most its call's timeout divided by this number.
RESPONSE_TIME_HALF_LIFE = 2.0  # How quickly a slow response stops counting as recent, in seconds.
# An attempt may wait in an overloaded queue for its call's timeout divided by this number.
OVERLOADED_WAIT_DIVISOR = 10


class QueuePolicy:
    """The policy of one queue. A race between threads loses at most one response time.

    Normally, an attempt waits until it has too little time left to finish, so that even a large burst succeeds.
    Sending it later would waste the node's work and a connection, and could leave units reserved for a caller who gets
    an error.

    Once that has happened, the queue is overloaded until it is empty again. Only part of the calls can succeed then, so
    they wait only briefly. Otherwise, every call would take its whole timeout, and the backlog would outlast the crowd.
    """

    def __init__(self) -> None:
        self._slowest_response = 0.0  # Its value at _recorded_at.
        self._recorded_at = 0.0
        self._longest_vain_wait = 0.0  # The longest wait of a dropped attempt since the queue was last empty.
        self._failover_at = -math.inf

    def record_response(self, sent_at: float, now: float) -> None:
        self._slowest_response = max(self._slowest_response_at(now), now - sent_at)
        self._recorded_at = now

    def record_failover(self, now: float) -> None:
        """Lets the queued attempts wait until their deadline, because an unresponsive node has delayed them."""
        self._failover_at = now

    def record_empty_queue(self) -> None:
        self._longest_vain_wait = 0.0

    def too_late(self, queue: Iterable[Attempt], now: float) -> list[Attempt]:
        """Returns the queued attempts that must fail instead of being sent."""
        # A queue can have thousands of attempts, so cheap tests come first.
        candidates = [
            attempt
            for attempt in queue
            if attempt.end - now < attempt.timeout / HEADROOM_DIVISOR
            or attempt.queue_until <= now
            or (self._longest_vain_wait and now - attempt.queued_at > attempt.timeout / OVERLOADED_WAIT_DIVISOR)
        ]
        return [attempt for attempt in candidates if attempt.is_queued and self._drops(attempt, now)]

    def _drops(self, attempt: Attempt, now: float) -> bool:
        if min(attempt.expiry, attempt.queue_until) <= now:
            return True
        if not attempt.request.is_sheddable or attempt.may_have_taken_effect:
            return False
        has_lost_time_on_failover = attempt.expiry > attempt.end or attempt.queued_at <= self._failover_at
        if has_lost_time_on_failover:
            return False
        remaining = attempt.end - now
        waited = now - attempt.queued_at
        is_near_deadline = remaining < attempt.timeout / HEADROOM_DIVISOR
        if is_near_deadline and remaining < RESPONSE_TIME_MARGIN * self._slowest_response_at(now):
            self._longest_vain_wait = max(self._longest_vain_wait, waited)
            return True
        # The failure of a much less patient call proves nothing.
        is_overloaded = self._longest_vain_wait > attempt.timeout / 2
        return is_overloaded and waited > attempt.timeout / OVERLOADED_WAIT_DIVISOR

    def _slowest_response_at(self, now: float) -> float:
        return self._slowest_response * 2 ** (min(0, self._recorded_at - now) / RESPONSE_TIME_HALF_LIFE)
