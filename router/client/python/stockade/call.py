"""Decides when a call is retried, according to the API's retry rules. It does no I/O."""

from __future__ import annotations

import random
import time
from abc import ABC, abstractmethod
from typing import Any, NamedTuple, Optional, Sequence

from .attempt import Attempt
from .batch import Batch
from .failover import Failover, UnresponsiveError
from .protocol import Answer, Request, parse_document

FAILOVER_GRACE = 0.4  # The part of SLACK that a call can use for retries after it has lost time on an unresponsive node.
MAX_BACKOFF_DOUBLINGS = 6  # The backoff has reached its maximum by then, and a larger exponent could overflow.
HOLDS = ("/v1/reservations", "/v1/reservations/batch", "/v1/waitlist")  # The paths that create reservations.


class Hold(NamedTuple):
    """Identifies a reservation whose ID may be unknown."""

    key: str
    buyer: Optional[str]


class Call(ABC):
    """The retry state of one call. Times are in seconds."""

    has_started = False  # Whether an attempt of an asyncio call has left the queue.
    is_over = False
    pause = 0.0  # The time to wait before the next attempt.
    _grace = 0.0  # The time beyond the deadline that retries can use.
    _retries = 0
    _has_excused_node = False  # Whether the call has stayed with a busy node after an error response other than overload.

    def __init__(self, failover: Failover, timeout: float, wait: float) -> None:
        self.waits_for_stock = wait > 0
        self._failover = failover
        self._timeout = timeout + wait
        self._end = time.monotonic() + self._timeout

    @abstractmethod
    def next_attempt(self) -> Attempt:
        """Returns a new attempt of a call that is not over."""

    @abstractmethod
    def record(self, attempt: Attempt) -> None:
        """Records the outcome of an attempt, and sets is_over or pause."""

    @abstractmethod
    def result(self) -> Any:
        """Returns the result of a call that is over, or raises its error."""

    @abstractmethod
    def is_unknown(self) -> bool:
        """Reports whether an attempt may have taken effect without a response that says so."""

    @abstractmethod
    def has_generated_holds(self) -> bool:
        """Reports whether the call creates reservations with keys that the caller does not know."""

    @abstractmethod
    def generated_holds(self) -> list[Hold]:
        """Returns those of these reservations that the recorded attempts may have created."""

    def _new_attempt(self, request: Request, item: Optional[bytes]) -> Attempt:
        attempt = Attempt(request, item, self._end, self._grace, is_retry=self._retries > 0)
        attempt.timeout = self._timeout
        attempt.may_have_taken_effect = self.is_unknown()
        return attempt

    def _leave_unless_busy(self, attempt: Attempt, answer: Answer) -> None:
        """Excuses only one error response of a busy node, because it may lack just the leader of this call's shard."""
        if not self._failover.is_busy(attempt.node, attempt.sent_at) or (answer.status and self._has_excused_node):
            self._failover.leave(attempt.node)
        elif answer.status:
            self._has_excused_node = True

    def _prepare_retry(self, attempt: Attempt, answer: Answer) -> None:
        """Chooses the node and the pause after a failed attempt. It ends the call if there is no time for a retry."""
        if self.is_over:  # The caller has aborted the attempt, so the node is not at fault.
            return
        if not answer.is_overload():
            self._leave_unless_busy(attempt, answer)
        if isinstance(answer.cause, UnresponsiveError):
            self._grace = FAILOVER_GRACE
        self.pause = answer.retry_after * random.uniform(1, 1.5) or backoff(self._retries)
        self._retries += 1
        self.is_over = time.monotonic() + self.pause > self._end + self._grace


class SingleCall(Call):
    """A call of one operation."""

    item: Optional[bytes] = None  # The request as an item of a batch, while the call can be batched.
    hold: Optional[Hold] = None  # The reservation that the call creates, if its key is generated.
    _has_succeeded = False
    _document: Any = None
    _failure: Optional[Answer] = None  # The latest failure.
    _unknown = False

    def __init__(self, failover: Failover, timeout: float, request: Request, response_fields: Optional[Sequence[str]]) -> None:
        """The response must be an object with response_fields, or have no content if that is None."""
        super().__init__(failover, timeout, request.wait)
        self._request = request
        self._response_fields = response_fields

    def next_attempt(self) -> Attempt:
        return self._new_attempt(self._request, self.item)

    def record(self, attempt: Attempt) -> None:
        if attempt.error:
            raise attempt.error
        answer = attempt.answer
        if attempt.must_resend_alone:
            self._prepare_resend(answer)
        elif answer is None:
            self.is_over = True
        elif self._read_success(attempt, answer):
            self._has_succeeded = True
            self.is_over = True
        else:
            self._failure = answer
            self._unknown = answer.leaves_unknown(self._request.method, self._unknown)
            if answer.is_rejection():
                self.is_over = True
            else:
                self._prepare_retry(attempt, answer)

    def _read_success(self, attempt: Attempt, answer: Answer) -> bool:
        """Reports whether an attempt has succeeded, and stores its document."""
        if attempt.was_batched:
            self._document = attempt.reservation
        elif self._response_fields is None:
            return answer.status == 204
        elif answer.status // 100 == 2:
            self._document = parse_document(answer.text, self._response_fields)
        return self._document is not None

    def _prepare_resend(self, answer: Optional[Answer]) -> None:
        """Takes the call out of batching. The response describes the batch, so it cannot settle earlier attempts."""
        self.item = None
        self.pause = 0
        if answer and answer.leaves_unknown(self._request.method, False):
            self._unknown = True

    def result(self) -> Any:
        if self._has_succeeded:
            return self._document
        failure = self._failure or queue_timeout()
        raise failure.error(self._unknown, self._request.headers.get("Idempotency-Key")) from failure.cause

    def is_unknown(self) -> bool:
        return self._unknown

    def has_generated_holds(self) -> bool:
        return self.hold is not None

    def generated_holds(self) -> list[Hold]:
        return [self.hold] if self.hold and (self._has_succeeded or self._unknown) else []


class BatchCall(Call):
    """A call of a batch method, which retries only the items that need it."""

    def __init__(self, failover: Failover, timeout: float, batch: Batch) -> None:
        super().__init__(failover, timeout, batch.wait)
        self._batch = batch
        self.is_over = not batch.pending

    def next_attempt(self) -> Attempt:
        return self._new_attempt(self._batch.request()._replace(wait=self._batch.wait), None)

    def record(self, attempt: Attempt) -> None:
        if attempt.error:
            raise attempt.error
        if attempt.answer is None:
            if not self._retries:  # Otherwise, the items keep the errors of the previous attempt.
                self._batch.record(queue_timeout())
            self.is_over = True
            return
        failures = self._batch.record(attempt.answer)
        if failures:
            is_overload = all(failure.is_overload() for failure in failures)
            self._prepare_retry(attempt, failures[0] if is_overload else attempt.answer)
        else:
            self.is_over = True

    def result(self) -> Any:
        return self._batch.outcomes

    def is_unknown(self) -> bool:
        return any(outcome.error and outcome.error.unknown for outcome in self._batch.outcomes)

    def has_generated_holds(self) -> bool:
        return self._batch.path in HOLDS and bool(self._batch.generated_keys)

    def generated_holds(self) -> list[Hold]:
        holds: list[Hold] = []
        for item, outcome in zip(self._batch.items, self._batch.outcomes):
            may_exist = outcome.value is not None or (outcome.error is not None and outcome.error.unknown)
            if may_exist and item["idempotency_key"] in self._batch.generated_keys:
                holds.append(Hold(item["idempotency_key"], item.get("buyer_id")))
        return holds


def queue_timeout() -> Answer:
    """Returns the failure of a call that ran out of time before it got a request slot."""
    return Answer(0, cause=TimeoutError("the call timed out in the client's queue"), node="Stockade", unsent=True)


def backoff(attempt: int) -> float:
    return random.uniform(0, min(1, 0.02 * 2 ** min(attempt, MAX_BACKOFF_DOUBLINGS)))
