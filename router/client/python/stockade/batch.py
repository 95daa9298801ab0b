"""Tracks the items of a batch call, which succeed, fail and are retried separately."""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import Any, Generic, Mapping, Optional, Sequence, TypeVar

from .keys import new_key
from .protocol import Answer, Request, StockadeError, compose, has_fields, parse_document

KEYLESS_ACTIONS = ("confirm", "cancel", "extend")  # These actions are idempotent, and accept no key.

Value = TypeVar("Value")


@dataclass(frozen=True)
class BatchOutcome(Generic[Value]):
    """The outcome of one item of a batch. Exactly one of value and error is set."""

    value: Optional[Value] = None
    """The response to the item, if the item succeeded."""
    error: Optional[StockadeError] = None
    """The error that a single call would have raised, if the item failed."""
    key: Optional[str] = None
    """The idempotency key that was sent."""
    replayed: bool = False
    """Whether an earlier call, or an earlier attempt of this call, had already applied the item."""


class Batch:
    """The items of one batch call, and their outcomes so far."""

    def __init__(
        self, path: str, items_field: str, given: Mapping[str, Any], result_field: str, value_fields: Sequence[str]
    ) -> None:
        self.path = path
        self._items_field = items_field
        self._result_field = result_field
        self._value_fields = value_fields
        unexpected = given.keys() - {items_field}
        if unexpected:
            raise TypeError(f"unexpected argument {min(unexpected)}: a batch has only {items_field}")
        # Retries must send the same items, even if the caller changes them meanwhile.
        self.items: list[dict[str, Any]] = json.loads(json.dumps(given[items_field]))
        self.generated_keys: set[str] = set()
        for item in self.items:
            if not item.get("idempotency_key") and item.get("op") not in KEYLESS_ACTIONS:
                item["idempotency_key"] = new_key()
                self.generated_keys.add(item["idempotency_key"])
        self.wait: float = max((item.get("wait_ms") or 0 for item in self.items), default=0) / 1000
        self.outcomes: list[BatchOutcome[Any]] = [BatchOutcome() for _ in self.items]
        self.pending: list[int] = list(range(len(self.items)))  # The indexes of the items for the next attempt.

    def request(self) -> Request:
        """Returns the request for the pending items."""
        return compose("POST", self.path, {self._items_field: [self.items[index] for index in self.pending]})

    def record(self, answer: Answer) -> list[Answer]:
        """Records the result of the latest attempt. The items that need a retry stay pending, and it returns their failures."""
        failures: list[Answer] = []
        sent = self.pending
        self.pending = []
        for index, result in zip(sent, results_of(answer, len(sent))):
            key = self.items[index].get("idempotency_key")
            value = result.get(self._result_field)
            if result.get("status") in (200, 201) and has_fields(value, self._value_fields):
                self.outcomes[index] = BatchOutcome(value=value, key=key, replayed=result.get("replayed", False))
                continue
            failure = answer  # Without a result of its own, the item shares the failure of the whole request.
            if "problem" in result:
                failure = answer.item_failure(result["status"], result["problem"])
            earlier = self.outcomes[index].error
            error = failure.error(failure.leaves_unknown("POST", earlier is not None and earlier.unknown), key)
            error.__cause__ = failure.cause
            self.outcomes[index] = BatchOutcome(error=error, key=key)
            if not failure.is_rejection():
                self.pending.append(index)
                failures.append(failure)
        return failures


def results_of(answer: Answer, count: int) -> list[dict[str, Any]]:
    """Returns the results in a batch response. They are empty unless the response has one for each item."""
    document = parse_document(answer.text, ["results"]) if answer.status == 200 else None
    results: list[Any] = document["results"] if document and isinstance(document["results"], list) else []
    if len(results) == count and all(has_fields(result, ["status"]) for result in results):
        return results
    return [{}] * count
