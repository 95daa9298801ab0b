"""Turns single requests into the items of a batch, and a batch response into their outcomes. It does no I/O."""

from __future__ import annotations

import json
import re
from typing import Any, Mapping, Optional, Sequence

from .attempt import Attempt
from .protocol import PLAIN_SEGMENT, Answer, Request, has_fields, parse_document

MAX_ITEM_LINES = 32
MAX_ITEM_BYTES = 16 << 10
MAX_UNTRUNCATED_BYTES = 4 << 20  # A node shortens the errors in a larger response, without marking them.
RESERVATION_FIELDS = ("id", "status")
KEYLESS_ACTIONS = ("confirm", "cancel", "extend")  # These actions are idempotent, and accept no key.

# These values mean the same in a header as in JSON, and need no escapes.
PLAIN_KEY = re.compile(r"[!#-\[\]-~]{1,255}")
PLAIN_REVISION = re.compile(r'"([1-9][0-9]{0,8})"')
# Python encodes a lone surrogate, NaN and infinity, but a node rejects the whole batch for them.
SUSPECT_JSON = re.compile(rb"\\ud|NaN|Infinity")

# The operations that a batch can express, with their arguments. A call with another argument is sent alone, because a
# batch might interpret it differently.
ARGUMENTS = {
    "/v1/reservations": {"key", "sku", "quantity", "at_least", "lines", "ttl_seconds", "buyer_id", "reference", "wait_ms"},
    "/v1/reservations/{id}/confirm": {"key", "id", "lines", "if_match"},
    "/v1/reservations/{id}/cancel": {"key", "id"},
    "/v1/reservations/{id}/extend": {"key", "id", "ttl_seconds"},
    "/v1/reservations/{id}/change": {"key", "id", "lines", "buyer_id", "reference", "ttl_seconds", "if_match"},
    "/v1/reservations/{id}/exchange": {"key", "id", "lines", "instead_of", "within_limit_group"},
    "/v1/reservations/{id}/return": {"key", "id", "lines", "buyer_id", "from_", "disposition", "happened_at"},
    "/v1/reservations/{id}/ship": {"key", "id", "lines", "happened_at"},
    "/v1/reservations/{id}/cancel-shipment": {"key", "id", "lines", "happened_at"},
}


def item_of(given: Mapping[str, Any], request: Request) -> Optional[bytes]:
    """Returns a request as the JSON of a batch item. Returns None if the call needs a request of its own."""
    arguments = ARGUMENTS.get(request.route.path)
    body = request.body
    if not arguments or not body or request.wait or not arguments.issuperset(given):
        return None
    key = request.headers["Idempotency-Key"]
    if len(body) > MAX_ITEM_BYTES or count_lines(given) > MAX_ITEM_LINES or not PLAIN_KEY.fullmatch(key):
        return None
    if SUSPECT_JSON.search(body) and not is_strict_json(body):
        return None
    head = action_fields(request.route.path, given, key) if "id" in arguments else f'"idempotency_key":"{key}"'
    if head is None:
        return None
    return b"{%b}" % head.encode() if body == b"{}" else b"{%b,%b" % (head.encode(), body[1:])


def action_fields(path: str, given: Mapping[str, Any], key: str) -> Optional[str]:
    """Returns the JSON fields that replace the path and headers of an action, or None if there is no exact form."""
    action = path.rpartition("/")[2].replace("-", "_")
    reservation_id = str(given["id"])
    if not PLAIN_SEGMENT.fullmatch(reservation_id):
        return None
    # All actions share one schema in a batch, where an empty value can pass for an omitted one.
    if not all(value or name == "key" for name, value in given.items()):
        return None
    fields = f'"op":"{action}","id":"{reservation_id}"'
    if action not in KEYLESS_ACTIONS:
        fields += f',"idempotency_key":"{key}"'
    if "if_match" in given:
        revision = PLAIN_REVISION.fullmatch(str(given["if_match"]))
        if not revision:
            return None
        fields += f',"revision":{revision[1]}'
    return fields


def count_lines(given: Mapping[str, Any]) -> int:
    try:
        return len(given.get("lines") or ()) + len(given.get("instead_of") or ())
    except TypeError:  # The node rejects such a value.
        return 0


def is_strict_json(text: bytes) -> bool:
    try:
        json.dumps(json.loads(text), ensure_ascii=False, allow_nan=False).encode()
    except ValueError:
        return False
    return True


def batch_request(items_field: str, attempts: Sequence[Attempt]) -> Request:
    """Returns the request for a batch of reservations or actions."""
    items = b",".join([attempt.item for attempt in attempts if attempt.item])
    return Request(attempts[0].request.route, f"/v1/{items_field}/batch", {}, b'{"%b":[%b]}' % (items_field.encode(), items), 0)


def split_answer(answer: Answer, attempts: Sequence[Attempt]) -> None:
    """Sets the outcome of each attempt from the response to their batch."""
    for attempt, result in zip(attempts, results_of(answer, len(attempts))):
        attempt.was_batched = True
        attempt.answer = answer  # Without a result of its own, the attempt shares the failure of the whole request.
        status = result.get("status")
        reservation: Any = result.get("reservation")
        problem = result.get("problem")
        if status in (200, 201) and has_fields(reservation, RESERVATION_FIELDS):
            if reservation.get("truncated"):
                attempt.must_resend_alone = True
            else:
                attempt.reservation = reservation
        elif isinstance(status, int) and status >= 400 and has_fields(problem, ("status", "code")):
            attempt.answer = answer.item_failure(status, problem)
            # The field errors of an item point into the batch, and name fields where a single request has headers.
            is_invalid = status == 400 or has_fields(problem, ("errors",))
            may_be_truncated = len(answer.text) >= MAX_UNTRUNCATED_BYTES
            attempt.must_resend_alone = attempt.answer.is_rejection() and (is_invalid or may_be_truncated)
        else:
            attempt.must_resend_alone = answer.is_rejection()


def results_of(answer: Answer, count: int) -> list[dict[str, Any]]:
    """Returns the results in a batch response. They are empty unless the response has one for each item."""
    document = parse_document(answer.text, ["results"]) if answer.status == 200 else None
    results: list[Any] = document["results"] if document and isinstance(document["results"], list) else []
    if len(results) == count and all(has_fields(result, ["status"]) for result in results):
        return results
    return [{}] * count
