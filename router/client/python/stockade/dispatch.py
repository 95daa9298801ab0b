"""Assigns attempts to lanes, and sends them alone or in batches. docs/clients.md has the rules."""

from __future__ import annotations

import math
import time
from functools import partial
from operator import attrgetter
from typing import Optional

from .attempt import MIN_LIMIT, SLACK, Attempt
from .combine import RESERVE_PATH, batch_request, split_answer
from .lane import Capacity, Lane
from .protocol import Answer, Request
from .transport import Transport

BATCH_CAPACITY = Capacity(slots=2, slot_time=0.1, max_in_flight=16)
SINGLE_CAPACITY = Capacity(slots=32, slot_time=0.015, max_in_flight=128)
WAITING_CAPACITY = Capacity(slots=32, slot_time=0.015, max_in_flight=math.inf)
MAX_BATCH_SIZE = 256
RATE_LIMIT_DIVISOR = 4  # A batch has at most the token's limit per second, divided by this number.
BLOCKED_STATUSES = (403, 404, 405)  # A gateway that blocks the batch routes returns one of these.
BLOCKED_TIME = 60.0  # The time without batches after such a status, in seconds.
# A node returns these errors only after it has applied the token's rate limit, if there is one.
ADMITTED_ERROR_STATUSES = (404, 409, 410, 412, 422)


class Dispatcher:
    """The lanes of one client in one process."""

    def __init__(self, transport: Transport, max_in_flight: Optional[int]) -> None:
        """If max_in_flight is set, it further limits the requests of each lane."""
        self._transport = transport
        self._batch_size = 1  # It stays 1 until a response has shown whether the token has a rate limit.
        self._blocked_until = -math.inf

        def limited(capacity: Capacity) -> Capacity:
            return capacity._replace(max_in_flight=min(capacity.max_in_flight, max_in_flight or math.inf))

        self._reservations = Lane(limited(BATCH_CAPACITY), partial(self._send_batch, "reservations"), lambda: self._batch_size)
        self._actions = Lane(limited(BATCH_CAPACITY), partial(self._send_batch, "actions"), lambda: self._batch_size)
        self._sheddable = Lane(limited(SINGLE_CAPACITY), self._send_alone, lambda: 1)
        self._urgent = Lane(limited(SINGLE_CAPACITY), self._send_alone, lambda: 1)
        self._waiting = Lane(limited(WAITING_CAPACITY), self._send_alone, lambda: 1)

    def lane_for(self, attempt: Attempt) -> Lane:
        if attempt.item is None or self._is_blocked():
            if attempt.request.wait > 0:
                return self._waiting
            return self._sheddable if attempt.request.is_sheddable else self._urgent
        return self._reservations if attempt.request.url == RESERVE_PATH else self._actions

    def _is_blocked(self) -> bool:
        return time.monotonic() < self._blocked_until

    def _send_alone(self, attempts: list[Attempt]) -> None:
        (attempt,) = attempts
        attempt.answer = attempt.context.run(self._exchange, attempt.request, attempts)

    def _send_batch(self, items_field: str, attempts: list[Attempt]) -> None:
        if len(attempts) == 1:
            self._send_alone(attempts)
            return
        if self._is_blocked():  # The attempts were queued before the block.
            for attempt in attempts:
                attempt.must_resend_alone = True
            return
        answer = self._exchange(batch_request(items_field, attempts), attempts)
        if answer.status in BLOCKED_STATUSES:
            self._blocked_until = time.monotonic() + BLOCKED_TIME
        split_answer(answer, attempts)

    def _exchange(self, request: Request, attempts: list[Attempt]) -> Answer:
        """Sends a request with the shortest time limit of its attempts."""
        failover = self._transport.failover
        is_post = request.method == "POST"
        uses_preferred = is_post and not request.wait and not attempts[0].is_retry
        node = failover.preferred_or_current() if uses_preferred else failover.current
        now = time.monotonic()
        for attempt in attempts:
            attempt.node = node
            attempt.sent_at = now
        limit = min(attempts, key=attrgetter("expiry")).limit(now)
        remaining = min([attempt.end for attempt in attempts]) - now
        timeout = max(MIN_LIMIT, min(limit, remaining) + SLACK)
        answer = self._transport.exchange(node, request, limit, timeout, attempts[0].abort_handle)
        if is_post and answer.status:
            failover.prefer(answer.preferred_node)
        self._adapt_batch_size(answer)
        return answer

    def _adapt_batch_size(self, answer: Answer) -> None:
        if answer.rate_limit is not None:
            self._batch_size = max(1, min(answer.rate_limit // RATE_LIMIT_DIVISOR, MAX_BATCH_SIZE))
        elif answer.status // 100 == 2 or (answer.request_id and answer.status in ADMITTED_ERROR_STATUSES):
            self._batch_size = MAX_BATCH_SIZE
