"""Generated from openapi.json. Do not edit. To update, run: go generate ./router/client"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any, Literal

# Pydantic inspects these types at run time. Before Python 3.12, it accepts only the TypedDict of typing_extensions,
# which it installs.
if TYPE_CHECKING:
    from typing_extensions import NotRequired, TypedDict
    from typing_extensions import Unpack as Unpack  # The methods in api.py use it.
else:
    try:
        from typing_extensions import NotRequired, TypedDict, Unpack
    except ImportError:
        from typing import TypedDict

        if sys.version_info >= (3, 11):
            from typing import NotRequired, Unpack  # noqa: F401

ProblemCode = Literal[
    "idempotency-key-reused",
    "idempotency-key-expired",
    "sales-not-stopped",
    "reservation-not-found",
    "reservation-canceled",
    "reservation-confirmed",
    "reservation-waiting",
    "reservation-not-confirmed",
    "return-period-over",
    "lines-exceed-reservation",
    "idempotency-key-required",
    "from-required",
    "reservation-backordered",
    "reservation-shipped",
    "reservation-full",
    "reservation-expired",
    "sku-not-found",
    "precondition-failed",
    "sku-untracked",
    "booked-too-high",
    "count-too-old",
    "sku-exists",
    "sku-tracking-fixed",
    "sku-on-sale",
    "purchase-token-required",
    "buyer-required",
    "sku-paused",
    "sale-not-open",
    "quantity-limit-exceeded",
    "ttl-limit-exceeded",
    "buyer-limit-exceeded",
    "buyer-counted-elsewhere",
    "waitlist-full",
    "sku-has-components",
    "insufficient-stock",
    "below-reserved",
    "buyer-has-reservations",
    "start-in-past",
    "interrupted-draw",
    "old-waitlist",
    "sold-units",
    "similar-limit-group",
    "unknown-exclusion",
    "missing-orders",
    "may-be-counted",
    "count-creates-sku",
    "emptied-start",
    "empties-catalog",
    "similar-sku",
    "changed-since-export",
    "all-skus",
    "invalid-request",
    "path-not-found",
    "shipping-unknown",
    "sku-is-component",
    "sale-start-dropped",
    "rules-dropped",
    "events-compacted",
    "method-not-allowed",
    "cross-origin-refused",
    "unauthorized",
    "forbidden",
    "rate-limited",
    "token-not-found",
    "node-not-found",
    "cluster-change-refused",
    "backup-damaged",
    "backup-does-not-fit",
    "cluster-in-use",
    "backup-incomplete",
    "overloaded",
    "memory-full",
    "deadline-exceeded",
    "shard-unavailable",
    "stock-unreachable",
    "not-ready",
    "not-live",
    "outcome-unknown",
    "internal-error",
]


Action = TypedDict("Action", {
    "op": 'Literal["confirm", "cancel", "extend", "change", "exchange", "return", "ship", "cancel_shipment"]',
    "id": 'str',
    "lines": 'NotRequired[list[ActionLine]]',
    "instead_of": 'NotRequired[list[Line]]',
    "buyer_id": 'NotRequired[str]',
    "reference": 'NotRequired[str]',
    "ttl_seconds": 'NotRequired[int]',
    "revision": 'NotRequired[int]',
    "idempotency_key": 'NotRequired[str]',
    "from": 'NotRequired[Literal["unshipped", "shipped"]]',
    "disposition": 'NotRequired[Literal["resell", "write_off"]]',
    "happened_at": 'NotRequired[str]',
    "within_limit_group": 'NotRequired[bool]',
})
"""One action on one reservation. The value of `op` determines which other fields are allowed."""


class ActionLine(TypedDict):
    """One line of an action in a batch. Set either `sku` or `any_of`. The action's `op` determines which other fields
    are allowed.
    """

    sku: NotRequired[str]
    """The name of the SKU. Cannot be combined with `any_of`."""
    any_of: NotRequired[list[str]]
    """Alternative SKUs in order of preference, such as the locations of one product. Stockade takes the first SKU that
    has `quantity` units in stock. If there is none, it takes the first SKU that can backorder the units. SKUs that do
    not exist, are paused or are outside their sale window are skipped. A SKU in this list must not appear in another
    line, unless that line has the same `any_of`. A cart with `any_of` can use `wait_ms` only if it has at most 32
    lines.
    """
    quantity: int
    """The number of units. A line with quantity 0 is ignored, but at least one line must have a positive quantity."""
    split: NotRequired[bool]
    """Whether to combine units from several `any_of` SKUs if no single SKU has all units in stock. The SKUs are used in
    order, and the response has a line for each SKU used. Requires `any_of`, and cannot be combined with `wait_ms`.
    """
    at_least: NotRequired[int]
    """The minimum number of units to accept if fewer than `quantity` are available. Stockade then reserves as many
    units as it can. Cannot be combined with `wait_ms`.
    """
    restock_sku: NotRequired[str]
    """The SKU that receives the returned units instead of `sku`, such as another location. It must exist, be tracked
    and not be a bundle. Allowed only in a return. Requires `from: shipped`, `happened_at` and an idempotency key, and
    cannot be combined with `disposition: write_off`.
    """


class Admission(TypedDict):
    """How many visitors a waiting room can admit for a SKU."""

    sku: str
    """The name of the SKU."""
    admit: int
    """The number of available units, or 0 if the SKU is not on sale or its draw has not ended. Subtract the visitors
    who are already in your shop but have not reserved yet.
    """
    more_later: bool
    """Whether other visitors should keep waiting. It is `true` before the sale opens. During the sale, it is `true` if
    units are available, could be released, or are due back from a temporary allocation before the sale ends.
    """
    as_of: str
    """When the data was read."""


class Availability(TypedDict):
    """Whether a SKU is on sale and how many units can be reserved."""

    sku: str
    """The name of the SKU."""
    status: Literal["paused", "not_open", "ended", "sold_out", "on_sale"]
    """The state of the sale: `paused`, `not_open`, `ended`, `sold_out` or `on_sale`. If several states apply, the
    earliest in this list is reported. The state is also `paused` while all sales are stopped. It is `ended` instead of
    `not_open` if the sale ends before the buyer's turn in a draw.
    """
    available: int
    """The number of units that can be reserved now. Unlike the `available` field of a SKU, it is 0 unless `status` is
    `on_sale`.
    """
    in_stock: int
    """The part of `available` that is physically in stock. The remaining units would be backordered."""
    sold_out: bool
    """`true` if no units are available in any shard or in transit between shards, regardless of `status`. With
    `consistency=strong`, the wait queue must also be empty, so this field can be `false` while `available` is 0.
    """
    may_return: bool
    """`true` if the SKU is sold out, but units could become available again when open reservations are canceled or
    expire.
    """
    waiting: NotRequired[int]
    """The number of entries on the SKU's waitlist. Absent if there are none."""
    opens_at: NotRequired[str]
    """When the sale opens. If the SKU has a draw and the request has `buyer_id`, this is the buyer's turn. Present only
    while that time is in the future.
    """
    draw_ends_at: NotRequired[str]
    """The time of the last turn in the SKU's draw. Present only while the draw is scheduled or running, and the sale
    has not ended. If the value changes, or disappears before that time, read the buyer's turn again. A bundle reports
    the latest of its own draw and those of its components.
    """
    ends_at: NotRequired[str]
    """When the sale ends or ended. Absent if the sale has no end."""
    expected_at: NotRequired[str]
    """When more stock is expected, according to the SKU's policy. Present only while that time is in the future."""
    as_of: str
    """When the data was read."""
    shards: NotRequired[list[AvailabilityShard]]
    """The stock in each shard, from a consistent read that counts every unit exactly once. Present only with
    `consistency=strong`, and absent for a bundle.
    """
    tracked: NotRequired[bool]
    """`false` for an untracked SKU, and for a bundle that has only untracked components. `available` and `in_stock` are
    then 1,000,000,000 while the SKU is on sale. Absent for all other SKUs.
    """


class AvailabilityList(TypedDict):
    """The availability of several SKUs."""

    data: list[Availability]
    """The availability of each SKU that exists, in request order."""
    unknown: list[str]
    """The requested SKUs that do not exist."""
    total: AvailabilityTotal
    """The sum over all entries in `data`."""


class AvailabilityPage(TypedDict):
    """One page of availability results."""

    data: list[Availability]
    """The availability of each SKU, sorted by name."""
    next_cursor: str | None
    """The value to pass as `cursor` to get the next page, or `null` on the last page."""
    total: NotRequired[AvailabilityTotal]
    """The sum over all entries in `data`. Present only if the whole result fits on one page."""


class AvailabilityShard(TypedDict):
    """The stock of a SKU in one shard."""

    shard: int
    """The number of the shard."""
    applied: int
    """The number of commands that the shard had applied at the time of the read."""
    available: int
    """The number of available units in the shard."""
    in_transit: int
    """The number of units that the shard has sent to other shards and that have not arrived yet."""
    waiting: int
    """The number of requests in the shard's wait queue."""


class AvailabilityTotal(TypedDict):
    """The sum of the availability of several SKUs, such as all sizes of a product. If both a bundle and its components
    are included, the same units are counted for each. Untracked SKUs are not counted.
    """

    available: int
    """The number of units that can be reserved now."""
    in_stock: int
    """The part of `available` that is physically in stock."""


Borrowed = TypedDict("Borrowed", {
    "from": 'str',
    "quantity": 'int',
    "back_at": 'str',
})
"""A temporary allocation that a SKU has received from another SKU. Only earlier releases created such allocations."""


class Bucket(TypedDict):
    """The part of a SKU's stock that one shard owns."""

    shard: int
    """The number of the shard."""
    available: int
    """The number of available units in the shard."""
    reserved: int
    """The number of units in the shard that are reserved and not yet confirmed."""
    committed: int
    """The number of units in the shard that are confirmed and not yet shipped."""


class BulkReason(TypedDict):
    """A group of SKUs for which a bulk change was rejected with the same error code."""

    code: ProblemCode
    """The error code."""
    sku: str
    """The first SKU in the group."""
    detail: str
    """The error message for the first SKU."""
    count: int
    """The number of SKUs in the group."""


class BulkRejection(TypedDict):
    """A SKU for which a bulk change or an undo was rejected."""

    sku: str
    """The name of the SKU."""
    code: ProblemCode
    """The error code."""
    detail: str
    """Why the SKU was rejected, and what you can do about it."""
    needs_pause: NotRequired[bool]
    """`true` if the deletion would not be rejected after a pause of the SKUs with this mark. Present only in the dry
    run of a `delete`.
    """
    unshipped_units: NotRequired[int]
    """The number of sold units that must be marked as shipped before the SKU can be deleted. Present only in the dry
    run of a `delete`, if there are any.
    """


class BulkResult(TypedDict):
    """The result or progress of a bulk change or an undo."""

    id: NotRequired[str]
    """The ID with which you can undo the change. Absent if the change cannot be undone."""
    done: bool
    """Whether the request has processed all selected SKUs. It is `false` only in progress lines."""
    total: int
    """The number of selected SKUs."""
    changed: int
    """The number of SKUs that were changed."""
    same: int
    """The number of SKUs that needed no change."""
    refused: int
    """The number of SKUs for which the change was rejected."""
    retryable: NotRequired[int]
    """The number of SKUs in `refused` that failed with a temporary error. Send the same request with the same key to
    continue with them. Absent if there are none.
    """
    skus: list[str]
    """The names of the first 10 selected SKUs."""
    reasons: list[BulkReason]
    """The rejections, grouped by error code."""
    rejected: NotRequired[list[BulkRejection]]
    """Up to 100,000 rejected SKUs, sorted by name. Present only in the final result of a request with `list_rejected`,
    if any SKU was rejected.
    """
    deleted: NotRequired[int]
    """The number of SKUs in `changed` that the undo of an import deletes, because the import created them. Absent if
    there are none.
    """
    paused: NotRequired[int]
    """The number of SKUs in `changed` that an undo would pause. Present only in the dry run of an undo, if there are
    any.
    """
    partly_reverted: NotRequired[int]
    """The number of SKUs in `refused` that an undo would still change, for example by pausing them. Present only in the
    dry run of an undo, if there are any.
    """
    shortfall: NotRequired[int]
    """The number of reserved or sold units that are missing because a negative `delta` or an undo has removed them. It
    excludes the units that the safety stock covers. A dry run predicts the number. Absent if there are none.
    """
    ready_preorder_skus: NotRequired[list[str]]
    """Up to 100 SKUs that are left with such a shortfall, and that have ready pre-orders. Those pre-orders stay ready,
    although their units may be missing. List them with `GET /v1/reservations?preorders=ready`. If the pre-orders could
    not be read, the list includes SKUs that have none.
    """
    goes_on_sale: NotRequired[GoesOnSale]
    """What an undo would put on sale. Present only in the dry run of an undo."""
    shipments: NotRequired[ShipmentReport]
    """The stock that `sold_before` would leave. Present only in a dry run, if any of the SKUs has committed units."""
    included_in_count: NotRequired[int]
    """The number of SKUs whose stock on hand does not change, because their last count or their initial stock includes
    the movement. Absent in a retry.
    """
    warning: NotRequired[str]
    """Describes an effect of the change or the undo that you should know about. For example, it admits waiting buyers.
    """
    objections: NotRequired[list[Objection]]
    """The objections that would reject the change or the undo. Present only in a dry run."""
    unchecked: NotRequired[bool]
    """`true` if a dry run could not check one of its effects, which `warning` then names."""
    divergence: NotRequired[str]
    """Says that the change or the undo makes the SKUs of a limit group differ, as `POST /v1/bulk/check` does."""
    side_effects: NotRequired[SideEffects]
    """The results that may not be intended. Present only in the dry run of a change."""
    old_waitlist: NotRequired[str]
    """Says that a waitlist is served ahead of a new start."""
    old_waitlist_skus: NotRequired[list[str]]
    """All SKUs to which `old_waitlist` applies."""
    interrupted_draws: NotRequired[list[str]]
    """The SKUs that an undo would put back on sale after their draw has started. Present only in the dry run of an
    undo, if there are any.
    """
    waitlist_entries: NotRequired[int]
    """The number of waitlist entries that a restock serves first. Absent in a retry."""
    pending_shards: NotRequired[list[int]]
    """The shards that did not acknowledge a policy change, pause or resume in time. The change is durable and reaches
    them when they are reachable again. Present only in the response to such a change.
    """
    last_count: NotRequired[LastCount]
    """The latest count of the SKUs that a `delta` or a `sold_before` affects. Absent in a retry."""
    unshipped_units: NotRequired[int]
    """The number of sold units that `delete` discards, although they are not marked as shipped. Absent if there are
    none, and in a retry.
    """


class Buyer(TypedDict):
    """A buyer's usage of a SKU's per-buyer limit."""

    sku: str
    """The name of the SKU."""
    buyer_id: str
    """The buyer's identifier."""
    counted: int
    """The number of units that count toward the limit. These are the units that the buyer has reserved, is waiting for,
    or has bought and not returned.
    """
    max_per_buyer: int
    """The SKU's per-buyer limit. 0 means that the SKU has no limit and does not count usage."""


class CartLine(TypedDict):
    """One line of a cart. Set either `sku` or `any_of`."""

    sku: NotRequired[str]
    """The SKU to reserve. Cannot be combined with `any_of`."""
    any_of: NotRequired[list[str]]
    """Alternative SKUs in order of preference, such as the locations of one product. Stockade takes the first SKU that
    has `quantity` units in stock. If there is none, it takes the first SKU that can backorder the units. SKUs that do
    not exist, are paused or are outside their sale window are skipped. A SKU in this list must not appear in another
    line, unless that line has the same `any_of`. A cart with `any_of` can use `wait_ms` only if it has at most 32
    lines.
    """
    quantity: int
    """The number of units to reserve. A line with quantity 0 is ignored, but at least one line must have a positive
    quantity.
    """
    split: NotRequired[bool]
    """Whether to combine units from several `any_of` SKUs if no single SKU has all units in stock. The SKUs are used in
    order, and the response has a line for each SKU used. Requires `any_of`, and cannot be combined with `wait_ms`.
    """
    at_least: NotRequired[int]
    """The minimum number of units to accept if fewer than `quantity` are available. Stockade then reserves as many
    units as it can. Cannot be combined with `wait_ms`.
    """


class ClearedWaitlist(TypedDict):
    """The result of clearing a waitlist."""

    sku: str
    """The name of the SKU."""
    canceled: int
    """The number of entries that were canceled. It can omit entries that an interrupted attempt had already canceled.
    """
    effective_at: NotRequired[str]
    """The time by which all shards had canceled their entries. Absent if a shard is pending."""
    pending_shards: NotRequired[list[int]]
    """The shards that did not acknowledge the cancellations in time. They cancel their entries when they are reachable
    again.
    """
    warning: NotRequired[str]
    """Describes an effect of the change that you should know about."""


class Component(TypedDict):
    """One component of a bundle."""

    sku: str
    """The name of the component SKU. It must exist and must not be a bundle."""
    quantity: int
    """The number of units of the component in one bundle."""


class CountItem(TypedDict):
    """One inventory count in a batch. Set either `counted_at` or `booked`."""

    sku: str
    """The SKU that was counted."""
    idempotency_key: NotRequired[str]
    """The idempotency key of this count. Keys are scoped to the SKU, so items for different SKUs can share a key."""
    counted: int
    """The number of units in the warehouse, including units that are reserved, or sold and not yet shipped."""
    counted_at: NotRequired[str]
    """When the units were counted, accurate to the millisecond. A time without a fraction means the end of its second.
    The time can be up to three days ago.
    """
    booked: NotRequired[int]
    """The SKU's `booked` value, read at the time of the count. Use it instead of `counted_at`."""
    reason: NotRequired[str]
    """A note on the count for events and the audit log, up to 255 bytes."""


class CountedSKU(TypedDict):
    """The stock of a SKU after an inventory count."""

    sku: str
    """The name of the SKU."""
    version: int
    """The version of the SKU's policy. Sales do not change it."""
    on_hand: int
    """The number of units in the warehouse, including reserved units, committed units and safety stock."""
    booked: int
    """The book inventory: the net total of the initial stock and all reported stock movements, such as restocks,
    adjustments, moves and shipments. Inventory counts do not change it. In an inventory count, you can send this value
    instead of `counted_at`.
    """
    short: int
    """The shortfall: units that should be in stock but are missing. A shortfall arises when an inventory count finds
    too few units, or when units ship before their restock is recorded. Incoming and released units cover the shortfall
    first.
    """


class ErasedBuyer(TypedDict):
    """The result of erasing a buyer."""

    erased: int
    """The number of reservations and sales records from which the buyer was removed."""
    silent: list[str]
    """The IDs of nodes that did not respond, whose audit logs may still contain the buyer. Repeat the request when
    these nodes are reachable.
    """


class Event(TypedDict):
    """A change to a reservation, a SKU or a buyer, or a shipment by time. In the event stream, an object without a
    `type` is a checkpoint, which only reports the stream's position.
    """

    cursor: NotRequired[str]
    """The position in the stream after this event. Pass it as `after` to resume. Absent in webhooks. Server-sent events
    carry the cursor on their `id:` line instead.
    """
    id: NotRequired[str]
    """The unique ID of the event. It is the same for every reader and on every node, and is never reused, even after a
    restore from a backup. In a webhook, a `reservation.confirmed` event has one ID per order instead, which a restore
    does not change.
    """
    type: NotRequired[Literal["reservation.reserved", "reservation.confirmed", "reservation.canceled", "reservation.expired", "reservation.extended", "reservation.changed", "reservation.returned", "reservation.returned_late", "reservation.shipped", "reservation.shipped_late", "reservation.shipment_canceled", "reservation.ready", "reservation.exchanged", "reservation.waiting", "reservation.offered", "reservation.unlisted", "reservation.present", "buyer.erased", "sku.created", "sku.changed", "sku.restocked", "sku.adjusted", "sku.shipped", "shipment.by_time", "sku.counted", "sku.deleted", "sku.low", "sku.sold_out", "sku.back", "sku.moved", "sku.present"]]  # noqa: E501
    """The type of the event. `reservation.present` and `sku.present` are not changes. They report the current state to
    readers that start with `after=0`.
    """
    timestamp: NotRequired[str]
    """When the change took place."""
    data: NotRequired[EventData]
    """The reservation, SKU or buyer that the event is about."""
    truncated: NotRequired[bool]
    """`true` if the lists of lines in `data` were cut to the first 32 SKUs, to keep the event within 60 KiB. To receive
    complete events, request the stream with `full=true`.
    """
    behind_since: NotRequired[str]
    """Present in a checkpoint if the stream is not up to date. Events from this time on may not have been sent yet."""
    stalled: NotRequired[bool]
    """`true` in a checkpoint if the stream cannot read a shard. That shard's unsent events can be older than
    `behind_since`.
    """


class EventData(TypedDict):
    """The payload of an event. The event type determines which fields are present."""

    reservation: NotRequired[Reservation | LateReturn]
    """The reservation after the change. In `reservation.returned_late`, this field is only a short form without
    timestamps, so read `receipt` instead.
    """
    receipt: NotRequired[dict[str, Any]]
    """A summary of a confirmed order. Present for `reservation.ready`, `reservation.exchanged`,
    `reservation.shipped_late`, `reservation.returned_late` and `reservation.shipment_canceled`. A shipment or return
    emits a `_late` event once the retention period (15 minutes by default) has passed since the confirmation. This is
    the normal case, and does not mean that anything is overdue.
    """
    sku: NotRequired[SKUSummary]
    """The SKU after the change. Present for events whose type starts with `sku.`."""
    buyer_id: NotRequired[str]
    """For `buyer.erased`, the buyer to erase from your own systems. One erasure can emit several events."""
    change: NotRequired[int]
    """The number of units that were added to the SKU's stock. It is negative if units were removed. Used by
    `sku.restocked`, `sku.adjusted`, `sku.counted`, `sku.moved` and `sku.shipped`.
    """
    left: NotRequired[int]
    """The available units plus the reserved units. Used by `sku.low` (stock is low) and `sku.back` (a sold-out SKU has
    units again).
    """
    reference: NotRequired[str]
    """The `reference` of a restock, the `reason` of an adjustment or inventory count, or the other SKU of a move."""
    shipment: NotRequired[ShipmentByTime]
    """For `shipment.by_time`, the SKU and the cutoff. Each shard emits its own event. Read the SKU's earlier orders
    again to learn which of their units have shipped.
    """
    from_receipt: NotRequired[bool]
    """Marks a `reservation.present` event for an order that is past the retention period. Its `reservation` has no
    `buyer_id` or `reference`, and its `expires_at` and `ended_at` are the approximate time of the sale. Only a stream
    with the header `X-Include-Receipts: true` has such events.
    """
    first_id: NotRequired[str]
    """For the `reservation.confirmed` event of an order that was re-entered after a restore, the reservation ID under
    which the order was first confirmed. In a webhook or an exporter's file, the order's `reservation.present` event has
    this field too.
    """
    from_backup: NotRequired[bool]
    """Marks an event whose `reservation` is expired or canceled, and comes from a restored backup. The buyer may have
    paid for that reservation after the backup, so do not cancel the order. Webhooks do not receive these events.
    """


class FieldConflict(TypedDict):
    """A field that an edited export and somebody else have changed to different values. Each value is encoded as JSON,
    and is empty if the field has no value.
    """

    field: str
    """A field of the policy, `name`, or another part of the metadata."""
    exported: str
    """The value at the time of the export."""
    current: str
    """The value that the SKU has now."""
    edited: str
    """The value in the file."""


class FieldError(TypedDict):
    """One invalid part of a request. Exactly one of `pointer`, `header` and `parameter` identifies the part."""

    pointer: NotRequired[str]
    """A JSON Pointer to the invalid field in the body. An empty string refers to the whole body."""
    column: NotRequired[str]
    """For a stock file, the heading of the column that `pointer` corresponds to."""
    header: NotRequired[str]
    """The name of the invalid request header."""
    parameter: NotRequired[str]
    """The name of the invalid path or query parameter."""
    detail: str
    """The reason why the value is invalid."""
    hint: NotRequired[Hint]
    """The request options that can resolve this error. The `hint` of the problem includes them."""


class GoesOnSale(TypedDict):
    """The units that buyers cannot reserve now, but can reserve immediately after an undo. The numbers ignore a stop of
    all sales.
    """

    skus: int
    """The number of SKUs that go on sale, or that are on sale and gain available units."""
    units: int
    """The number of units that go on sale. It excludes bundles and untracked SKUs, which have no stock of their own."""
    examples: list[UnitsOnSale]
    """Up to 10 of the SKUs, those with the most units first."""


class HeldLine(TypedDict):
    """A quantity of one SKU in a reservation."""

    sku: str
    """The name of the SKU."""
    quantity: int
    """The number of units. It is 0 for a line that was removed, released or fully returned."""


class Hint(TypedDict):
    """The request options that a message refers to, so that a client can show its own flags or controls."""

    options: list[HintOption]
    """The options. An option is listed once for each suggested value."""


class HintOption(TypedDict):
    """A query parameter or a body field, with a suggested value."""

    name: str
    """The name of the parameter or field."""
    value: str
    """The suggested value. It can contain a placeholder, such as `TIME` or `HEADING`."""


class History(TypedDict):
    """A time series of a SKU's sales and stock levels."""

    sku: str
    """The name of the SKU."""
    since: str
    """The start of the period."""
    until: str
    """The end of the period."""
    step_seconds: int
    """The length of each interval, in seconds."""
    estimated_missed_demand: NotRequired[int]
    """An estimate of the units that buyers with a turn after the sellout missed. Present only if the SKU sold out
    during a draw in the period.
    """
    sold_out_at: NotRequired[str]
    """The first time in the period at which a reservation took the SKU's last available unit. Absent if the SKU did not
    sell out.
    """
    deleted: NotRequired[bool]
    """`true` if the SKU has been deleted. Its stock levels are then unknown, and are 0 in all rows. Absent for all
    other SKUs.
    """
    data: list[HistoryRow]
    """One row for each interval that had activity."""
    stock_changes: NotRequired[list[HistoryRow]]
    """One row for each interval in which only the stock levels changed, for example through a restock or a shipment.
    Absent if there is no such interval. An export omits these rows.
    """
    notes: list[Note]
    """The audit log entries of the period for this SKU and for the cluster. Only the newest 1,000 entries are included.
    """
    silent: list[str]
    """The IDs of nodes that did not respond. Data that only these nodes have is missing from the result."""
    tracked: NotRequired[bool]
    """`false` for an untracked SKU, which never sells out. Absent for all other SKUs."""
    gaps: NotRequired[list[Period]]
    """The parts of the period whose history is incomplete, oldest first. Sales in these parts may be missing from the
    result. The causes are the limits of age and size, low disk space, a restore, and nodes that were replaced or did
    not respond.
    """


class HistoryRow(TypedDict):
    """The activity of a SKU during one interval, and its stock levels at the end of the interval."""

    at: str
    """The start of the interval."""
    held: int
    """The number of units that were newly reserved during the interval."""
    sold: int
    """The number of units that were confirmed or taken in an exchange during the interval."""
    freed: int
    """The number of reserved units that were released by a cancellation, an expiry, a cart change or a partial confirm
    during the interval.
    """
    returned: int
    """The number of sold units that were returned or given up in an exchange during the interval."""
    answers: dict[str, Any]
    """The number of reservation requests by result. Each key is an error code, or `ok` for successful requests."""
    missed_demand: NotRequired[int]
    """The number of cart lines and purchase tokens that were rejected for insufficient stock during the interval."""
    on_hand: int
    """The on-hand units at the end of the interval."""
    available: int
    """The available units at the end of the interval, including units in transit between shards."""
    reserved: int
    """The reserved units at the end of the interval."""
    committed: int
    """The confirmed and unshipped units at the end of the interval."""


class ImportColumn(TypedDict):
    """One column of a stock file."""

    heading: str
    """The column's heading."""
    field: NotRequired[str]
    """The field that the column is mapped to. Absent if the column is ignored."""
    example: NotRequired[str]
    """The first value in the column."""


class ImportOption(TypedDict):
    """One possible value of a parsing setting."""

    value: str
    """The value to pass in the query parameter."""
    result: NotRequired[str]
    """An example of how the file is read with this value."""


class ImportPart(TypedDict):
    """One parsing setting of an import, such as the separator or the date format."""

    parameter: str
    """The query parameter that overrides this setting."""
    value: str
    """The value that was detected or set."""
    reason: str
    """Why this value was used, or why the setting is ambiguous."""
    asked: NotRequired[bool]
    """Whether the setting is ambiguous. If so, the affected rows are rejected until you set the parameter."""
    doubtful: NotRequired[bool]
    """Whether another reading is plausible and would change the stock of some SKUs. The import rejects the rows that
    would put units on sale, so an interactive client should ask before it imports. To choose an option, set the
    parameter to its value. If your request already has `columns`, append the value after a comma.
    """
    options: NotRequired[list[ImportOption]]
    """The values that you can choose from."""


class ImportReading(TypedDict):
    """How Stockade interpreted a stock file. If the file was rejected, the information can be incomplete."""

    parts: NotRequired[list[ImportPart]]
    """The parsing settings that are relevant to this file."""
    columns: NotRequired[list[ImportColumn]]
    """All columns of the file, in order."""


class LastCount(TypedDict):
    """The latest inventory count of the SKUs of a stock movement, whatever its age. It omits counts without a time."""

    sku: str
    """The SKU that was counted last."""
    counted_at: str
    """The time of that count."""


class LateReturn(TypedDict):
    """A short form of a confirmed reservation, without timestamps. It is the response to a shipment that you report
    after the reservation has been purged. In a `reservation.returned_late` event, it is the value of `reservation`. For
    other cases, see `docs/operations/upgrades.md`.
    """

    id: str
    """The ID of the reservation."""
    status: Literal["confirmed"]
    """Always `confirmed`."""
    lines: list[HeldLine]
    """Empty if the reservation has been purged. In a `reservation.returned_late` event, the units of that return."""
    shipped: NotRequired[list[HeldLine]]
    """The units that have been shipped so far."""
    returned: NotRequired[list[HeldLine]]
    """The units that have been returned so far, including units that an exchange replaced."""
    warning: NotRequired[str]
    """Says that a return or a shipment did less than you probably meant, and what to do. Present only in the response
    to that action.
    """


class Line(TypedDict):
    """A quantity of one SKU."""

    sku: str
    """The name of the SKU."""
    quantity: int
    """The number of units. A line with quantity 0 is ignored."""


class Movement(TypedDict):
    """One stock movement in a batch. The value of `op` determines which other fields are allowed."""

    op: Literal["restock", "adjust", "move"]
    """The kind of the movement."""
    sku: str
    """The SKU whose stock has changed. For a move, it is the source SKU."""
    idempotency_key: NotRequired[str]
    """The idempotency key of this movement, such as the number of its receipt. Keys are scoped to the SKU and the `op`.
    """
    happened_at: str
    """When the stock actually changed."""
    quantity: NotRequired[int]
    """The number of units. Required for `restock` and `move`."""
    reference: NotRequired[str]
    """Your reference for a `restock`, up to 255 bytes."""
    delta: NotRequired[int]
    """The number of units to add, or a negative number to remove units. Required for `adjust`."""
    reason: NotRequired[str]
    """Why the stock is adjusted, up to 255 bytes. Required for `adjust`."""
    to_sku: NotRequired[str]
    """The SKU that receives the units. Required for `move`."""


class MovementResult(TypedDict):
    """The result of one stock movement in a batch."""

    status: int
    """The HTTP status that the item would have received as a single request."""
    replayed: NotRequired[bool]
    """Whether the item had already been applied, so that this result is a replay."""
    warning: NotRequired[str]
    """Says that the stock on hand has not changed, because it already included the movement. The text can change
    between releases.
    """
    problem: NotRequired[Problem]
    """The error. Present on failure."""


class Note(TypedDict):
    """An entry in the audit log."""

    at: str
    """When the change was requested."""
    operation: str
    """The name of the operation, such as `pause` or `restock`."""
    target: dict[str, Any]
    """The object that was changed: a `sku`, `buyer`, reservation (`id`), `token`, `node` or `shard`."""
    who: str
    """The caller that made the change: `token NAME` for an API token, or `certificate NAME` for a client certificate.
    The value is `unknown` if the request had neither, which is possible while authentication is off.
    """
    request_id: str
    """The `Request-Id` of the request."""
    before: NotRequired[dict[str, Any]]
    """The previous values of the fields that this request changed, where they are known. Absent if the object was
    created. For a request that changed many SKUs, `before` and `after` are present only in a list for one SKU, and
    contain that SKU's values where they are known.
    """
    after: NotRequired[dict[str, Any]]
    """The new values of the fields that this request changed, where they are known. Absent if the object was deleted.
    """
    detail: NotRequired[dict[str, Any]]
    """Additional information about the change, such as a quantity, a reference or a reason. `GET /v1/diary` describes
    the details of a request for many SKUs.
    """
    unknown: NotRequired[bool]
    """`true` if the request timed out, so its outcome is unknown. In a list for one SKU, also `true` if only the change
    of that SKU timed out. Repeated timeouts with the same idempotency key produce only one entry. A retry that succeeds
    has its own entry.
    """
    replayed: NotRequired[bool]
    """`true` if the change was already in effect, usually through an earlier attempt with the same idempotency key. In
    a list for one SKU, also `true` if that holds only for this SKU. The replay is the change's only entry if the
    earlier attempt was interrupted by a crash or a failover.
    """
    sku_uncertain: NotRequired[bool]
    """`true` if the entry may not concern the SKU that you asked for. The request changed more than 100 SKUs, and their
    complete list is not available. Entries from before format 6 have no list, and a node whose history file is full can
    delete its oldest lists.
    """


class Notes(TypedDict):
    """One page of the audit log."""

    data: list[Note]
    """The entries, newest first."""
    next_cursor: str | None
    """The value to pass as `cursor` to get the next page, or `null` on the last page."""
    silent: list[str]
    """The IDs of nodes that did not respond. Data that only these nodes have is missing from the result."""


class Objection(TypedDict):
    """A reason why Stockade rejects a change that is valid, but probably harmful. To make the change anyway, send
    `code` in the parameter `allow`, unless the objection has a `hint`.
    """

    code: ProblemCode
    """The code of the objection."""
    detail: str
    """What the change would do, and what you can do instead. The text can change between releases."""
    count: NotRequired[int]
    """The number of SKUs that meet the objection."""
    skus: NotRequired[list[str]]
    """The first 10 of those SKUs."""
    hint: NotRequired[Hint]
    """All parameters that can answer the objection, such as `same_day`. Absent if `allow` is the only one."""
    conflicts: NotRequired[list[FieldConflict]]
    """The fields of a row that meets `changed-since-export`. Absent if its SKU no longer exists."""


class Period(TypedDict):
    """A time range."""

    since: str
    """The start of the period."""
    until: str
    """The end of the period."""


class Problem(TypedDict):
    """An error response in the problem details format of RFC 9457. The optional fields are present only if they apply
    to the error.
    """

    type: str
    """A relative URL of the page that explains the error code."""
    title: str
    """A short, human-readable summary of the error code."""
    status: int
    """The HTTP status code."""
    summary: NotRequired[str]
    """The error, and any remedy that holds in every interface. Unlike `detail`, it names no routes, flags or headers,
    so you can show it to staff. Only the admin port sets it.
    """
    detail: str
    """A human-readable explanation of this error and what to do about it. The text can change between releases."""
    code: ProblemCode
    """The machine-readable error code. Use this field to handle errors in your code."""
    retryable: bool
    """Whether you should automatically retry the same request with the same idempotency key. It is `false` for a
    definite rejection such as `insufficient-stock`, even though a later request can succeed.
    """
    kind: NotRequired[Literal["rejected", "temporary", "unknown", "invalid"]]
    """What the error means for the order. Only `rejected` is a decision about the order."""
    sku: NotRequired[str]
    """The SKU that caused the error."""
    requested: NotRequired[int]
    """The requested number of units. For `buyer-limit-exceeded`, the total for the limit group. For
    `ttl-limit-exceeded`, the requested number of seconds.
    """
    available: NotRequired[int]
    """The number of units that the request could have used."""
    limit: NotRequired[int]
    """The limit that was exceeded, in units. For `ttl-limit-exceeded`, the limit is in seconds."""
    opens_at: NotRequired[str]
    """For `sale-not-open`, the buyer's turn in the SKU's draw. Present only if that turn has not come."""
    shard: NotRequired[int]
    """The number of the shard that was unavailable or did not respond in time."""
    since: NotRequired[str]
    """When the shard became unavailable."""
    reservation: NotRequired[Reservation]
    """The reservation that the error refers to. For `idempotency-key-reused`, this is the reservation that the key
    originally created.
    """
    errors: NotRequired[list[FieldError]]
    """The invalid fields, headers and parameters. For `idempotency-key-reused`, the fields that differ from the
    original reservation request.
    """
    shortages: NotRequired[list[Shortage]]
    """For `insufficient-stock`, every SKU in the cart that has too few units. For a line with `any_of`, all
    alternatives are listed. The list has at most 2,000 entries.
    """
    shards: NotRequired[list[ShardReadiness]]
    """The readiness of each shard. Present only for `GET /readyz?verbose=1`."""
    reading: NotRequired[ImportReading]
    """For a rejected stock file, how Stockade interpreted the file."""
    hint: NotRequired[Hint]
    """The request options that can resolve the error."""
    objections: NotRequired[list[Objection]]
    """All objections to the request, if `code` is that of an objection."""
    recovery_cursor: NotRequired[str]
    """For `events-compacted`, the cursor to pass as `after`. The stream then skips the gap, sends all events that are
    still retained, and then sends a snapshot of the current state.
    """


class PurchaseToken(TypedDict):
    """A purchase token, which is valid for one reservation."""

    token: str
    """The purchase token. Send it as the `Idempotency-Key` of the reservation request."""
    expires_at: str
    """When the token expires. Its lifetime is two thirds of the retention period."""


class ReopenedPreorders(TypedDict):
    """A delivery for a SKU that has a backorder limit."""

    sku: str
    """The name of the SKU."""
    backorder_limit: int
    """The SKU's backorder limit, which a delivery does not change."""
    units: int
    """The delivered units that the limit has already offered for sale. To sell them only once, lower the limit by this
    number before the restock.
    """


class Reservation(TypedDict):
    """Units that are set aside for a buyer, or sold to a buyer after confirmation."""

    id: str
    """The ID of the reservation."""
    status: Literal["reserved", "confirmed", "canceled", "expired", "waiting"]
    """The state of the reservation. `reserved` means that the units are set aside until `expires_at`. `confirmed` means
    that they are sold. `canceled` and `expired` mean that they were released. `waiting` is a waitlist entry that has no
    units yet.
    """
    lines: list[HeldLine]
    """The SKUs and quantities of the reservation, sorted by SKU. For a confirmed reservation, the quantities exclude
    returned units. Shipments do not reduce them.
    """
    buyer_id: NotRequired[str]
    """The buyer's identifier. Absent if the reservation has no buyer, the buyer was erased, or the retention period has
    passed since the confirmation.
    """
    reference: NotRequired[str]
    """Your reference for the reservation. Absent if none was set, or if the retention period has passed since the
    confirmation.
    """
    created_at: str
    """When the reservation was created."""
    expires_at: str
    """When an open reservation or waitlist entry expires. Ignore this field for a confirmed reservation, which never
    expires. Once the retention period of a confirmed reservation has passed, this field equals `ended_at`.
    """
    ended_at: NotRequired[str]
    """When the reservation was confirmed, was canceled or expired. Absent while the reservation is open."""
    place: NotRequired[int]
    """The position on the waitlist, where 1 is next. Present only when you create or get a single waitlist entry."""
    never_offered: NotRequired[bool]
    """True for a waitlist entry that was canceled or expired without an offer, and so never had units. Present only
    when you get or search for reservations, and only if it is true.
    """
    revision: NotRequired[int]
    """The revision of the reservation. It starts at 1, and each successful `/change` request increases it by one. Other
    requests, such as an extension or an exchange, do not affect it. The field is absent while the revision is 1.
    """
    shipped: NotRequired[list[HeldLine]]
    """The units that have been shipped so far, including units that were returned afterward."""
    returned: NotRequired[list[HeldLine]]
    """The units that have been returned so far, including units that an exchange replaced."""
    unshipped: NotRequired[list[HeldLine]]
    """The units of a confirmed reservation that are left to ship. For a packing list, subtract the `backordered` units
    and omit the `untracked` SKUs. An empty list means that no units are left to ship. Absent if the reservation is not
    confirmed, or if the units are unknown, as in events and replays from before format 9. Never treat an absent list as
    empty. The replay of a reserve request also has the list once the reservation is confirmed.
    """
    untracked: NotRequired[list[str]]
    """The SKUs of a confirmed reservation that were untracked when they were reserved, such as postage. These lines are
    not goods. Present only when you get or search for reservations, and only if the reservation has such lines.
    """
    backordered: NotRequired[list[HeldLine]]
    """The units that are not in stock yet. Absent if no units are backordered."""
    ready_at: NotRequired[str]
    """When the last backordered unit arrived and the order became ready to ship. Present only for orders that were
    confirmed with backordered units. Absent if all units were returned before any had shipped.
    """
    status_now: NotRequired[Literal["reserved", "confirmed", "canceled", "expired", "waiting"]]
    """The current state of the reservation, present only in a replay of the request that created it. It is `canceled`
    for a confirmed reservation of which all units were returned. In a replay, `status` is always `reserved` or
    `waiting`.
    """
    truncated: NotRequired[bool]
    """`true` if the lists of lines were cut to the first 32 SKUs. This happens only in the response to a batch, after
    that response has reached 4 MiB. Get the reservation to read all of its lines.
    """
    warning: NotRequired[str]
    """Says that a return or a shipment did less than you probably meant, and what to do. Present only in the response
    to that action.
    """


class ReservationPage(TypedDict):
    """One page of reservations."""

    data: list[Reservation]
    """The reservations, oldest first."""
    next_cursor: str | None
    """The value to pass as `cursor` to get the next page, or `null` on the last page."""
    incomplete_until: NotRequired[str]
    """Orders that were confirmed up to this time may be missing, because they were stored before the upgrade to format
    6. Search for them by `key` or by the exact `buyer`. The field is absent if no order can be missing.
    """


class ReserveBatchItem(TypedDict):
    """One reservation in a batch. Set either `sku` and `quantity`, or `lines`."""

    idempotency_key: NotRequired[str]
    """The idempotency key of this reservation. It follows the same rules as the `Idempotency-Key` header of a single
    reservation.
    """
    sku: NotRequired[str]
    """The SKU to reserve, for a reservation with one line. Requires `quantity`, and cannot be combined with `lines`."""
    quantity: NotRequired[int]
    """The number of units of `sku` to reserve."""
    at_least: NotRequired[int]
    """The minimum number of units to accept if fewer than `quantity` are available. Stockade then reserves as many
    units as it can. Cannot be combined with `wait_ms`.
    """
    lines: NotRequired[list[CartLine]]
    """The cart to reserve atomically, with 1 to 2,000 lines after lines with the same SKU are summed. Cannot be
    combined with `sku` and `quantity`.
    """
    ttl_seconds: NotRequired[int]
    """The number of seconds until the reservation expires. The default is the smallest `default_ttl_seconds` of its
    SKUs.
    """
    buyer_id: NotRequired[str]
    """Your identifier for the buyer, up to 128 bytes. Per-buyer limits and idempotency keys are scoped to it."""
    reference: NotRequired[str]
    """Your own reference, such as an order number, up to 255 bytes. Stockade returns it unchanged."""
    wait_ms: NotRequired[int]
    """How long to wait for units if too few are available, in milliseconds. By default, the request fails immediately.
    If you set an `X-Timeout-Ms` that is shorter than the wait, Stockade stops waiting up to 500 ms before the timeout.
    A retry with the same idempotency key can use a different `wait_ms`.
    """


class ResetBuyers(TypedDict):
    """The result of resetting the limit usage of all buyers."""

    sku: str
    """The name of the SKU."""
    limit_group: NotRequired[str]
    """The limit group whose SKUs the reset covers. Absent if the SKU is not in a group."""
    effective_at: NotRequired[str]
    """The time by which the reset was in effect on all shards. Absent if a shard is pending."""
    pending_shards: NotRequired[list[int]]
    """The shards that did not confirm the SKU's current policy in time. They have stored the reset, so no further
    request is needed.
    """
    warning: NotRequired[str]
    """Describes an effect of the change that you should know about."""


class ReturnLine(TypedDict):
    """A quantity of one SKU in a return."""

    sku: str
    """The name of the SKU."""
    quantity: int
    """The number of units. A line with quantity 0 is ignored."""
    restock_sku: NotRequired[str]
    """The SKU that receives the returned units instead of `sku`, such as another location. It must exist, be tracked
    and not be a bundle. Allowed only in a return. Requires `from: shipped`, `happened_at` and an idempotency key, and
    cannot be combined with `disposition: write_off`.
    """


class SKU(TypedDict):
    """A SKU with its policy and stock levels."""

    sku: str
    """The name of the SKU."""
    version: int
    """The version of the SKU's policy, also sent as the `ETag`. Sales do not change it."""
    paused: bool
    """Whether the sale of this SKU is paused."""
    paused_at: NotRequired[str]
    """When the current pause began. Edits and repeated pauses do not change it. Absent unless the SKU is paused, and
    for a pause from before the cluster used format 13.
    """
    pause_id: NotRequired[str]
    """An opaque value that is the same for all SKUs that one bulk change, undo or resume of all sales has paused.
    Absent for any other SKU.
    """
    on_hand: int
    """The number of units in the warehouse. It equals `available + reserved + committed + in_transit + safety_stock -
    max(backorder_limit, backordered + short)`. The last term removes units that do not physically exist, and is 0 for
    most SKUs.
    """
    booked: int
    """The book inventory: the net total of the initial stock and all reported stock movements, such as restocks,
    adjustments, moves and shipments. Inventory counts do not change it. In an inventory count, you can send this value
    instead of `counted_at`.
    """
    short: int
    """The shortfall: units that should be in stock but are missing. A shortfall arises when an inventory count finds
    too few units, or when units ship before their restock is recorded. Incoming and released units cover the shortfall
    first.
    """
    available: int
    """The number of units that are for sale, including units that can be backordered. A pause or the sale window does
    not affect this number.
    """
    reserved: int
    """The number of units that are reserved and not yet confirmed."""
    committed: int
    """The number of units that are confirmed and not yet shipped."""
    in_transit: int
    """The number of units that are being transferred between shards."""
    safety_stock: int
    """The number of units that are withheld from sale."""
    backordered: int
    """The number of reserved or sold units that are not in stock yet. Incoming stock goes to confirmed orders first, in
    the order of their sale.
    """
    waiting: NotRequired[int]
    """The number of entries on the waitlist. Absent if 0."""
    borrowed: NotRequired[list[Borrowed]]
    """The temporary allocations that this SKU has received. Absent if there are none."""
    buckets: list[Bucket]
    """The SKU's stock in each shard."""
    backorder_limit: int
    """The maximum number of units that can be reserved or sold beyond the stock on hand. 0 disables backorders."""
    expected_at: NotRequired[str]
    """When more stock is expected. The time is informational and appears in the SKU's availability."""
    low_at: int
    """The low-stock threshold. Stockade emits `sku.low` when `available + reserved` drops to this number. 0 disables
    the event.
    """
    max_per_reservation: int
    """The maximum number of units of this SKU in one reservation. 0 means no limit."""
    max_per_buyer: int
    """The per-buyer limit, in units. A buyer's open reservations, waitlist entries and purchases all count toward it. 0
    means no limit. With a limit, reservations require a `buyer_id`.
    """
    default_ttl_seconds: int
    """The TTL of reservations that do not set `ttl_seconds`."""
    max_ttl_seconds: int
    """The highest `ttl_seconds` that a request can set."""
    limit_group: NotRequired[str]
    """The name of the group of SKUs that share this SKU's per-buyer limit. Absent if the SKU is not in a group."""
    max_hold_seconds: NotRequired[int]
    """The maximum total lifetime of a reservation in seconds, including all extensions. Absent if there is no limit."""
    late_confirm: Literal["retake", "reject"]
    """What happens when an expired reservation is confirmed. `retake` sells the units if they are still available.
    `reject` always rejects the confirmation.
    """
    sale_starts_at: NotRequired[str]
    """When the sale opens. Absent if the sale has no start time."""
    draw_seconds: NotRequired[int]
    """The length of the draw, in seconds. The sale opens for each buyer at a random turn within this time after
    `sale_starts_at`. Absent if the sale has no draw.
    """
    sale_ends_at: NotRequired[str]
    """When the sale ends. Absent if the sale has no end."""
    watch: bool
    """Whether the SKU has its own series in the `stockade_watched_units` metric. If more than 1,000 SKUs are watched,
    some series are missing or incomplete.
    """
    require_token: bool
    """Whether reservations require a purchase token from `POST /v1/tokens`."""
    buyer_required: bool
    """Whether reservations require a `buyer_id` even without `max_per_buyer`."""
    components: NotRequired[list[Component]]
    """The SKUs and quantities that make up one bundle. Present only for a bundle, whose `available` is the number of
    complete bundles that the components allow.
    """
    metadata: NotRequired[dict[str, Any]]
    """Your own data for the SKU."""
    created_at: str
    """When the SKU was created."""
    updated_at: str
    """When the policy was last changed."""
    last_counted_at: NotRequired[str]
    """The time of the last inventory count that had a time. That count includes every stock movement up to this time,
    even one that is reported later. Absent if there is no such count.
    """
    as_of: str
    """When the data was read."""
    effective_at: NotRequired[str]
    """The time by which all shards had applied a policy change, pause or resume. Present only in the response to such a
    change, and only if no shard is pending.
    """
    pending_shards: NotRequired[list[int]]
    """The shards that did not acknowledge a policy change, pause or resume in time. The change is durable and reaches
    them when they are reachable again. Present only in the response to such a change.
    """
    tracked: NotRequired[bool]
    """`false` for an untracked SKU, which never sells out. Its `available` is 1,000,000,000, and its `on_hand` is 0.
    Absent for all other SKUs.
    """
    warning: NotRequired[str]
    """Describes an effect of a change that you should know about. Present only in the response to that change."""


class SKUList(TypedDict):
    """A list of SKUs."""

    data: list[SKU]
    """The requested SKUs that exist, in request order."""


class SKUPage(TypedDict):
    """One page of SKUs."""

    data: list[SKUSummary]
    """The SKUs, sorted by name. With `top=rate`, the busiest SKU comes first."""
    next_cursor: str | None
    """The value to pass as `cursor` to get the next page, or `null` on the last page."""
    total: NotRequired[int]
    """The number of matching SKUs on all pages. Present only with `with=total`."""


class SKUSale(TypedDict):
    """The sales totals of one SKU for a period."""

    sku: str
    """The name of the SKU."""
    name: NotRequired[str]
    """The product name, taken from `name` in the SKU's `metadata`."""
    held: int
    """The number of units that were reserved during the period. This includes the units that a cart change, a waitlist
    offer, a late confirm or an exchange took.
    """
    sold: int
    """The number of units that were confirmed or taken in an exchange during the period, including units that have
    since been shipped or returned.
    """
    freed: int
    """The number of reserved units that were released by a cancellation, an expiry, a cart change or a partial confirm.
    """
    returned: int
    """The number of sold units that were returned or given up in an exchange during the period. This includes units
    that were written off, and units that were sold before the period.
    """
    refused_gone: int
    """The number of reservation requests that were rejected for insufficient stock."""
    refused_other: int
    """The number of reservation requests that failed for any other reason."""
    missed_demand: NotRequired[int]
    """The number of cart lines and purchase tokens that were rejected for insufficient stock. `refused_gone` counts a
    cart for only one of its SKUs, and counts no tokens.
    """
    estimated_missed_demand: NotRequired[int]
    """An estimate of the units that buyers with a turn after the sellout missed. Present only if the SKU sold out
    during a draw in the period.
    """
    sold_out_at: NotRequired[str]
    """The first time in the period at which a reservation took the SKU's last available unit. Absent if the SKU did not
    sell out.
    """
    available: NotRequired[int]
    """The number of units that are available now. Absent if the SKU was deleted."""
    tracked: NotRequired[bool]
    """`false` for an untracked SKU, which never sells out. Absent for all other SKUs."""


class SKUSummary(TypedDict):
    """A SKU with its policy and basic stock levels, as it appears in lists and events."""

    sku: str
    """The name of the SKU."""
    name: NotRequired[str]
    """The product name, taken from `name` in the SKU's `metadata`."""
    version: int
    """The version of the SKU's policy, also sent as the `ETag`. Sales do not change it."""
    paused: bool
    """Whether the sale of this SKU is paused."""
    on_hand: int
    """The number of units in the warehouse, including reserved units, committed units and safety stock."""
    booked: int
    """The book inventory: the net total of the initial stock and all reported stock movements, such as restocks,
    adjustments, moves and shipments. Inventory counts do not change it. In an inventory count, you can send this value
    instead of `counted_at`.
    """
    short: int
    """The shortfall: units that should be in stock but are missing. A shortfall arises when an inventory count finds
    too few units, or when units ship before their restock is recorded. Incoming and released units cover the shortfall
    first.
    """
    available: NotRequired[int]
    """The number of available units in all shards. Stockade queries the shards for each request. The number is stale by
    at most a few milliseconds. Present only with `with=available` or `top=rate`.
    """
    rate: NotRequired[float]
    """The number of units requested per second. Present only with `top=rate`."""
    low_stock: NotRequired[bool]
    """`true` if the SKU has a `low_at`, and its available and reserved units together are at or below that number.
    Absent otherwise, and in events. The value follows the SKU's stock events, so it can be up to a minute late.
    """
    safety_stock: int
    """The number of units that are withheld from sale."""
    backorder_limit: int
    """The maximum number of units that can be reserved or sold beyond the stock on hand. 0 disables backorders."""
    expected_at: NotRequired[str]
    """When more stock is expected. The time is informational and appears in the SKU's availability."""
    low_at: int
    """The low-stock threshold. Stockade emits `sku.low` when `available + reserved` drops to this number. 0 disables
    the event.
    """
    max_per_reservation: int
    """The maximum number of units of this SKU in one reservation. 0 means no limit."""
    max_per_buyer: int
    """The per-buyer limit, in units. A buyer's open reservations, waitlist entries and purchases all count toward it. 0
    means no limit. With a limit, reservations require a `buyer_id`.
    """
    default_ttl_seconds: int
    """The TTL of reservations that do not set `ttl_seconds`."""
    max_ttl_seconds: int
    """The highest `ttl_seconds` that a request can set."""
    limit_group: NotRequired[str]
    """The name of the group of SKUs that share this SKU's per-buyer limit. Absent if the SKU is not in a group."""
    max_hold_seconds: NotRequired[int]
    """The maximum total lifetime of a reservation in seconds, including all extensions. Absent if there is no limit."""
    late_confirm: Literal["retake", "reject"]
    """What happens when an expired reservation is confirmed. `retake` sells the units if they are still available.
    `reject` always rejects the confirmation.
    """
    sale_starts_at: NotRequired[str]
    """When the sale opens. Absent if the sale has no start time."""
    draw_seconds: NotRequired[int]
    """The length of the draw, in seconds. The sale opens for each buyer at a random turn within this time after
    `sale_starts_at`. Absent if the sale has no draw.
    """
    sale_ends_at: NotRequired[str]
    """When the sale ends. Absent if the sale has no end."""
    watch: bool
    """Whether the SKU has its own series in the `stockade_watched_units` metric. If more than 1,000 SKUs are watched,
    some series are missing or incomplete.
    """
    require_token: bool
    """Whether reservations require a purchase token from `POST /v1/tokens`."""
    buyer_required: bool
    """Whether reservations require a `buyer_id` even without `max_per_buyer`."""
    created_at: str
    """When the SKU was created."""
    updated_at: str
    """When the policy was last changed."""
    tracked: NotRequired[bool]
    """`false` for an untracked SKU, which never sells out. Absent for all other SKUs."""
    bundle: NotRequired[bool]
    """`true` for a bundle, which has no stock of its own. Present only in lists."""


class SKUVersion(TypedDict):
    """The name and version of a SKU. Stockade returns this object if a change succeeded but the updated SKU could not
    be read, for example because a shard is unreachable.
    """

    sku: str
    """The name of the SKU."""
    version: int
    """The version of the SKU's policy, also sent as the `ETag`. Sales do not change it."""
    effective_at: NotRequired[str]
    """The time by which all shards had applied a policy change, pause or resume. Present only in the response to such a
    change, and only if no shard is pending.
    """
    pending_shards: NotRequired[list[int]]
    """The shards that did not acknowledge a policy change, pause or resume in time. The change is durable and reaches
    them when they are reachable again. Present only in the response to such a change.
    """
    warning: NotRequired[str]
    """Describes an effect of a change that you should know about. Present only in the response to that change."""


class SalesPage(TypedDict):
    """One page of sales totals."""

    since: str
    """The start of the period."""
    until: str
    """The end of the period."""
    data: list[SKUSale]
    """The totals of each SKU, sorted by name."""
    next_cursor: str | None
    """The value to pass as `cursor` to get the next page, or `null` on the last page."""
    silent: list[str]
    """The IDs of nodes that did not respond. Data that only these nodes have is missing from the result."""
    gaps: NotRequired[list[Period]]
    """The parts of the period whose history is incomplete, oldest first. Sales in these parts may be missing from the
    result. The causes are the limits of age and size, low disk space, a restore, and nodes that were replaced or did
    not respond.
    """


class ShardReadiness(TypedDict):
    """The readiness of one shard, as this process sees it."""

    shard: int
    """The number of the shard."""
    ready: bool
    """Whether the shard is ready."""
    missing: NotRequired[str]
    """Why the shard is not ready."""
    since: NotRequired[str]
    """When the shard stopped being ready."""


class ShipmentByTime(TypedDict):
    """A shipment by time that a shard has applied."""

    sku: str
    """The SKU that has shipped."""
    sold_before: str
    """The cutoff. Units that were sold before this time count as shipped."""


class ShipmentReport(TypedDict):
    """The stock after earlier sales have been marked as shipped. The report covers only the tracked SKUs that had
    committed units.
    """

    skus: int
    """The number of SKUs."""
    total: StockAfterShipment
    """The sum over all SKUs."""
    examples: list[StockAfterShipment]
    """Up to 10 of the SKUs, those that had the most committed units first."""


class Shortage(TypedDict):
    """A SKU that has too few units for a request."""

    sku: str
    """The name of the SKU."""
    requested: int
    """The number of units requested."""
    available: int
    """The number of available units in all shards."""


class SideEffects(TypedDict):
    """The results of a change that are often intended, and so meet no objection. The console asks about them."""

    sold_out_draws: NotRequired[list[str]]
    """The SKUs that have sold out in a draw, and whose new units would be sold without another draw. After the draw, a
    SKU counts as sold out if it has fewer units left than the delivery adds. That leaves out the units for a shortfall,
    and one unit for each waitlist entry.
    """
    reopened_preorders: NotRequired[list[ReopenedPreorders]]
    """The SKUs for which a delivery makes room for further pre-orders. The list omits a SKU that still has units in
    stock.
    """
    shared_groups: NotRequired[list[str]]
    """The limit groups that SKUs join, and that already have SKUs outside the request."""


class StockAfterShipment(TypedDict):
    """The stock of a SKU after its earlier sales have been marked as shipped. In an import, the levels also include the
    inventory count.
    """

    sku: NotRequired[str]
    """The name of the SKU. Absent in a total."""
    shipped: int
    """The units that are marked as shipped."""
    on_hand: int
    """The units that remain on hand."""
    committed: int
    """The sold units that remain unshipped."""
    available: int
    """The available units."""


class UnitsOnSale(TypedDict):
    """The units of one SKU that an undo puts on sale."""

    sku: str
    """The name of the SKU."""
    units: int
    """The number of units. It is 0 for a bundle and for an untracked SKU."""


class TypedEvent(TypedDict):
    """An event. Its type determines which fields its data has."""

    cursor: str
    """The position in the stream after this event. Pass it as `after` to resume."""
    id: str
    type: str
    timestamp: str
    data: EventData


class ReserveRequest(TypedDict):
    sku: NotRequired[str]
    """The SKU to reserve, for a reservation with one line. Requires `quantity`, and cannot be combined with `lines`."""
    quantity: NotRequired[int]
    """The number of units of `sku` to reserve."""
    lines: NotRequired[list[CartLine]]
    """The cart to reserve atomically, with 1 to 2,000 lines after lines with the same SKU are summed. Cannot be
    combined with `sku` and `quantity`.
    """
    ttl_seconds: NotRequired[int]
    """The number of seconds until the reservation expires. The default is the smallest `default_ttl_seconds` of its
    SKUs.
    """
    buyer_id: NotRequired[str]
    """Your identifier for the buyer, up to 128 bytes. Per-buyer limits and idempotency keys are scoped to it."""
    reference: NotRequired[str]
    """Your own reference, such as an order number, up to 255 bytes. Stockade returns it unchanged."""
    wait_ms: NotRequired[int]
    """How long to wait for units if too few are available, in milliseconds. By default, the request fails immediately.
    If you set an `X-Timeout-Ms` that is shorter than the wait, Stockade stops waiting up to 500 ms before the timeout.
    A retry with the same idempotency key can use a different `wait_ms`.
    """
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """
    at_least: NotRequired[int]
    """The minimum number of units to accept if fewer than `quantity` are available. Stockade then reserves as many
    units as it can. Cannot be combined with `wait_ms`.
    """


class FindReservationsRequest(TypedDict):
    buyer: NotRequired[str]
    """Returns only the reservations of this `buyer_id`. When you search by `key`, set this to the `buyer_id` of the
    original request.
    """
    reference: NotRequired[str]
    """Returns only reservations with this `reference`."""
    limit: NotRequired[int]
    """The page size. Values from 1 to 1,000 are accepted, but a page contains at most 249 reservations. The default is
    100.
    """
    cursor: NotRequired[str]
    """The `next_cursor` value from the previous page. Omit it for the first page."""
    key: NotRequired[str]
    """Returns only the reservation that was created with this idempotency key. If that request had a `buyer_id`, also
    set `buyer`.
    """
    preorders: NotRequired[Literal["ready", "waiting"]]
    """Returns only orders that were confirmed with backordered units. `waiting` selects orders that still lack units.
    `ready` selects orders that have received all units. Both select only orders that have units of a tracked SKU left
    to ship.
    """
    sku: NotRequired[str]
    """Returns only reservations that contain units of this SKU. Returned and exchanged units do not count. Use `sku`
    alone to list all orders of a SKU.
    """
    ended: NotRequired[Literal["", "0", "1", "false", "true"]]
    """Set to `1` to include reservations that expired or were canceled within the retention period."""
    spelling: NotRequired[Literal["any", "part"]]
    """Relaxes how `buyer` and `reference` are matched. `any` ignores case, surrounding spaces and a leading `#`, so
    `ab12` finds `#AB12`. `part` finds values that contain all the words of your search, ignoring case, accents and
    punctuation. After the retention period of a confirmed reservation, `part` works like `any`.
    """
    open: NotRequired[Literal["", "0", "1", "false", "true"]]
    """Set to `1` to omit confirmed reservations. The other parameters are then optional."""


class GetReservationOptions(TypedDict):
    pass


class GetReservationRequest(GetReservationOptions):
    id: str
    """The ID of the reservation."""


class ExtendOptions(TypedDict):
    ttl_seconds: int
    """The new lifetime of the reservation, in seconds from now. It must not exceed the `max_ttl_seconds` of any SKU in
    the reservation.
    """
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """


class ExtendRequest(ExtendOptions):
    id: str
    """The ID of the reservation."""


class ChangeOptions(TypedDict):
    if_match: NotRequired[str]
    """Applies the request only if the current version matches this `ETag` value. `*` matches any version. Operations
    that do not list this header do not check it.
    """
    lines: NotRequired[list[CartLine]]
    """The complete new cart. Lines that are omitted or have quantity 0 are released."""
    buyer_id: NotRequired[str]
    """The new buyer, for example after a guest logs in. Up to 128 bytes."""
    reference: NotRequired[str]
    """The new reference, up to 255 bytes."""
    ttl_seconds: NotRequired[int]
    """The new lifetime of the reservation, in seconds from now. It never shortens the reservation."""
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """


class ChangeRequest(ChangeOptions):
    id: str
    """The ID of the reservation."""


class ConfirmOptions(TypedDict):
    lines: NotRequired[list[Line]]
    """The units to sell, if the buyer takes only part of the reservation. All other units are released. By default, all
    units are sold.
    """
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """
    if_match: NotRequired[str]
    """Applies the request only if the current version matches this `ETag` value. `*` matches any version. Operations
    that do not list this header do not check it.
    """


class ConfirmRequest(ConfirmOptions):
    id: str
    """The ID of the reservation."""


class CancelOptions(TypedDict):
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """


class CancelRequest(CancelOptions):
    id: str
    """The ID of the reservation."""


class CancelKeyRequest(TypedDict):
    idempotency_key: str
    """The idempotency key of the request that created the reservation."""
    buyer_id: NotRequired[str]
    """The `buyer_id` of the request that created the reservation. Omit it if that request had none."""


class ReserveBatchRequest(TypedDict):
    reservations: list[ReserveBatchItem]
    """The reservations to create, from 1 to 1,000. Together, they can have up to 64,000 lines."""


class ActionsBatchRequest(TypedDict):
    actions: list[Action]
    """The actions to perform, from 1 to 1,000. Together, they can have up to 64,000 lines."""


class ListReservationsOptions(TypedDict):
    buyer: NotRequired[str]
    """Returns only the reservations of this `buyer_id`."""
    older_than: NotRequired[int]
    """Returns only reservations that were created at least this many seconds ago."""
    limit: NotRequired[int]
    """The page size. Values from 1 to 1,000 are accepted, but a page contains at most 249 reservations. The default is
    100.
    """
    cursor: NotRequired[str]
    """The `next_cursor` value from the previous page. Omit it for the first page."""
    key: NotRequired[str]
    """Returns only the reservation that was created with this idempotency key. If that request had a `buyer_id`, also
    set `buyer`.
    """


class ListReservationsRequest(ListReservationsOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class ReleaseOptions(TypedDict):
    id: str
    """The ID of the reservation."""
    reason: str
    """Why the reservation is released, up to 255 bytes. The reason is recorded in the audit log."""
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """


class ReleaseRequest(ReleaseOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class ExchangeOptions(TypedDict):
    lines: NotRequired[list[CartLine]]
    """The units to add to the order."""
    instead_of: NotRequired[list[Line]]
    """The unshipped units to remove from the order. They count as returned. For a bundle, list its components."""
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """
    within_limit_group: NotRequired[bool]
    """Whether to allow the exchange without a purchase token and after the sale has ended. All SKUs in `lines` and
    `instead_of` must be in one limit group, and the exchange must not add more units than it removes.
    """


class ExchangeRequest(ExchangeOptions):
    id: str
    """The ID of the reservation."""


class ShipOptions(TypedDict):
    lines: NotRequired[list[Line]]
    """The units that were shipped. By default, all units that have not shipped yet. Requires an `Idempotency-Key`."""
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """
    happened_at: NotRequired[str]
    """When the units left the warehouse. The default is now."""


class ShipRequest(ShipOptions):
    id: str
    """The ID of the reservation."""


class CancelShipmentOptions(TypedDict):
    happened_at: str
    """Since when the units are in the warehouse. For a shipment that never left, use the time of the shipment. For a
    shipment that came back, use the time of its arrival.
    """
    lines: NotRequired[list[Line]]
    """The units whose shipment is canceled. By default, all shipped units that have not been returned."""
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """


class CancelShipmentRequest(CancelShipmentOptions):
    id: str
    """The ID of the reservation."""


class ReturnOptions(TypedDict):
    lines: NotRequired[list[ReturnLine]]
    """The units to return. By default, all units that have not been returned yet. This field requires an
    `Idempotency-Key`.
    """
    buyer_id: NotRequired[str]
    """The `buyer_id` of the reservation, up to 128 bytes. You can omit this field, because Stockade finds the buyer
    from the reservation.
    """
    from_: NotRequired[Literal["unshipped", "shipped"]]
    """Whether the returned units had shipped. `shipped` is for units that the buyer sent back. `unshipped` cancels
    units that never left the warehouse. Required if the return could take a shipped unit.
    """
    disposition: NotRequired[Literal["resell", "write_off"]]
    """What happens to the returned units. `resell` (the default) makes them available again. `write_off` removes them
    from stock, for example because they are damaged.
    """
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """
    happened_at: NotRequired[str]
    """When the units came back. The default is now."""


class ReturnRequest(ReturnOptions):
    id: str
    """The ID of the reservation."""


class ShipSkuOptions(TypedDict):
    sold_before: str
    """Units that were sold before this time are marked as shipped. Units that were sold at or after this time stay on
    hand.
    """
    happened_at: NotRequired[str]
    """When the units left the warehouse. The default is now."""
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """


class ShipSkuRequest(ShipSkuOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class JoinWaitlistRequest(TypedDict):
    sku: str
    """The SKU to wait for."""
    quantity: int
    """The number of units to wait for. They count toward the SKU's `max_per_buyer` while the buyer waits."""
    buyer_id: str
    """Your identifier for the buyer, up to 128 bytes."""
    reference: NotRequired[str]
    """Your own reference, such as an order number, up to 255 bytes. Stockade returns it unchanged."""
    ttl_seconds: NotRequired[int]
    """How long the buyer has to confirm an offer, in seconds. The SKU's `max_ttl_seconds` and `max_hold_seconds` apply
    only to an offer that is made within 10 seconds of joining. The default is 86,400.
    """
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """


class AvailabilityOptions(TypedDict):
    consistency: NotRequired[Literal["strong"]]
    """Set to `strong` to include every change that was acknowledged before the request. By default, the result can be
    slightly stale.
    """
    buyer_id: NotRequired[str]
    """Describes the sale for this buyer. If a SKU has a draw, `opens_at` is the buyer's turn, and `status` is
    `not_open` until then. Without this parameter, the SKU is on sale from `sale_starts_at`. Do not put the response
    into a cache that other buyers use.
    """


class AvailabilityRequest(AvailabilityOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class ListAvailabilityRequest(TypedDict):
    prefix: NotRequired[str]
    """Returns only SKUs whose names start with this prefix."""
    limit: NotRequired[int]
    """The maximum number of SKUs per page. The default is 100."""
    cursor: NotRequired[str]
    """The `next_cursor` value from the previous page. Omit it for the first page."""
    buyer_id: NotRequired[str]
    """Describes the sale for this buyer. If a SKU has a draw, `opens_at` is the buyer's turn, and `status` is
    `not_open` until then. Without this parameter, the SKU is on sale from `sale_starts_at`. Do not put the response
    into a cache that other buyers use.
    """


class AvailabilitiesRequest(TypedDict):
    skus: list[str]
    """The names of the SKUs, from 1 to 1,000."""
    buyer_id: NotRequired[str]
    """Describes the sale for this buyer. If a SKU has a draw, `opens_at` is the buyer's turn, and `status` is
    `not_open` until then. Without this parameter, the SKU is on sale from `sale_starts_at`. Do not put the response
    into a cache that other buyers use.
    """


class AdmissionOptions(TypedDict):
    pass


class AdmissionRequest(AdmissionOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class CreatePurchaseTokenRequest(TypedDict):
    sku: NotRequired[str]
    """The SKU that the token can reserve."""
    buyer_id: NotRequired[str]
    """The buyer who can use the token, up to 128 bytes. If omitted, the token is valid only for a reservation without
    `buyer_id`.
    """
    limit_group: NotRequired[str]
    """The limit group whose SKUs the token can reserve, such as all sizes of a product. Stockade does not check the
    group's stock or sale window when it issues the token.
    """
    allow_sold_out: NotRequired[bool]
    """Whether to issue the token even if `sku` is sold out, so that the buyer can join its waitlist. You also need this
    field if you issue tokens before you load the stock.
    """


class EventsRequest(TypedDict):
    after: NotRequired[str]
    """The cursor after which the stream starts. Use `0` to receive the current state first, as `reservation.present`
    and `sku.present` events. Use `oldest` to start with the oldest retained event. By default, the stream starts with
    the next change.
    """
    sku: NotRequired[str]
    """Sends only the events of this SKU and of reservations that contain it."""


class ListSkusRequest(TypedDict):
    prefix: NotRequired[str]
    """Returns only SKUs whose names start with this prefix."""
    limit: NotRequired[int]
    """The maximum number of SKUs per page. The default is 100."""
    cursor: NotRequired[str]
    """The `next_cursor` value from the previous page. Omit it for the first page."""
    with_: NotRequired[Literal["available", "total", "available,total"]]
    """Adds optional fields to the response. `available` adds each SKU's available units, which requires a query to all
    shards. `total` adds the total number of matching SKUs.
    """
    top: NotRequired[Literal["rate"]]
    """Set to `rate` to list the SKUs with the highest current demand, busiest first. The result is a single page, and
    each SKU has a `rate`. Cannot be combined with `search` or `filter`.
    """
    search: NotRequired[str]
    """Selects SKUs that match all of these space-separated words, ignoring case. Each word must be a substring of the
    SKU name or of the product name (`name` in the SKU's `metadata`). A word in ASCII also matches letters with accents,
    so `cafe` finds `Café`.
    """
    filter: NotRequired[str]
    """Selects SKUs that meet all of these comma-separated conditions. The conditions are `paused`, `sold_out`, `low`
    (the SKU has `low_stock`, which can be up to a minute late), `shortfall` (`short` is above 0), `opens` (the sale
    opens in the future), `ends` (the sale has an end time), `limited` (the SKU has a per-buyer or per-reservation
    limit) and `tracked` (`tracked` is not `false`). Prefix a condition with `not_` to negate it.
    """
    time_zone: NotRequired[str]
    """The IANA time zone of the times in an export, such as `Europe/Berlin`. The default is UTC."""


class GetSkuOptions(TypedDict):
    consistency: NotRequired[Literal["strong"]]
    """Set to `strong` to include every change that was acknowledged before the request. By default, the result can be
    slightly stale.
    """


class GetSkuRequest(GetSkuOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class PutSkuOptions(TypedDict):
    if_match: NotRequired[str]
    """Applies the request only if the current version matches this `ETag` value. `*` matches any version. Operations
    that do not list this header do not check it.
    """
    if_none_match: NotRequired[Literal["*"]]
    """Set to `*` to create the resource only if it does not exist."""
    on_hand: NotRequired[int]
    """The initial stock of a new SKU. A negative number creates the SKU with a shortfall: `-3` reads back as `on_hand:
    0` and `short: 3`. Omit it to replace the policy of an existing SKU.
    """
    safety_stock: NotRequired[int]
    """The number of units that are withheld from sale. For a new SKU, it must not exceed `on_hand`. The default is 0.
    """
    backorder_limit: NotRequired[int]
    """The maximum number of units that can be reserved or sold beyond the stock on hand. 0 disables backorders. The
    default is 0.
    """
    low_at: NotRequired[int]
    """The low-stock threshold. Stockade emits `sku.low` when `available + reserved` drops to this number. 0 disables
    the event. The default is 0.
    """
    max_per_reservation: NotRequired[int]
    """The maximum number of units of this SKU in one reservation. 0 means no limit. The default is 0."""
    max_per_buyer: NotRequired[int]
    """The per-buyer limit, in units. A buyer's open reservations, waitlist entries and purchases all count toward it. 0
    means no limit. With a limit, reservations require a `buyer_id`. The default is 0.
    """
    default_ttl_seconds: NotRequired[int]
    """The TTL of reservations that do not set `ttl_seconds`. It must not exceed `max_ttl_seconds`. The default is 600,
    or `max_ttl_seconds` if that is lower.
    """
    max_ttl_seconds: NotRequired[int]
    """The highest `ttl_seconds` that a request can set. It must not be less than `default_ttl_seconds`. The default is
    2,592,000 (30 days).
    """
    late_confirm: NotRequired[Literal["retake", "reject"]]
    """What happens when an expired reservation is confirmed. `retake` sells the units if they are still available.
    `reject` always rejects the confirmation. The default is `retake`.
    """
    sale_starts_at: NotRequired[str]
    """When the sale opens. Earlier reservation requests are rejected. If not set, the sale is open immediately."""
    sale_ends_at: NotRequired[str]
    """When the sale ends. Reservation requests at or after this time are rejected. It must be later than
    `sale_starts_at`. If not set, the sale never ends.
    """
    watch: NotRequired[bool]
    """Whether the SKU has its own series in the `stockade_watched_units` metric. If more than 1,000 SKUs are watched,
    some series are missing or incomplete. The default is `false`.
    """
    require_token: NotRequired[bool]
    """Whether reservations require a purchase token from `POST /v1/tokens`. The default is `false`."""
    buyer_required: NotRequired[bool]
    """Whether reservations require a `buyer_id` even without `max_per_buyer`. The default is `false`."""
    components: NotRequired[list[Component]]
    """Defines this SKU as a bundle, and lists the SKUs and quantities in one bundle. A bundle has no stock of its own,
    and reserving it reserves its components. The components' per-buyer limits, TTLs and `late_confirm` policies apply.
    """
    metadata: NotRequired[dict[str, Any]]
    """A JSON object for your own data. The limit is 4,096 bytes, measured without insignificant whitespace. Its `name`
    field is used as the product name.
    """
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """
    expected_at: NotRequired[str]
    """When more stock is expected. The time is informational and appears in the SKU's availability."""
    limit_group: NotRequired[str]
    """The name of a group of SKUs that share one per-buyer limit, such as the sizes of a product. Every SKU in the
    group must have `max_per_buyer`. Up to 48 bytes.
    """
    max_hold_seconds: NotRequired[int]
    """The maximum total lifetime of a reservation in seconds, including all extensions. It counts from `created_at`, or
    from the offer of a waitlist. 0 means no limit. The default is 0.
    """
    tracked: NotRequired[bool]
    """Whether Stockade tracks the stock of the SKU. Set it to `false` for a SKU that never sells out, such as postage
    or a download. Limits and sale windows still apply. An untracked SKU cannot have stock, `safety_stock`,
    `backorder_limit`, `low_at` or `components`. The value is fixed when the SKU is created. If you omit it, a new SKU
    is tracked and an existing SKU keeps its value.
    """
    draw_seconds: NotRequired[int]
    """Makes the opening a draw of this length, in seconds. The sale opens for each buyer at a random turn within this
    time after `sale_starts_at`, which is required. A draw that has not started must end before `sale_ends_at`. A
    request without `buyer_id` gets the last turn. SKUs with the same start and length share their turns, and a new
    `sale_starts_at` is a new draw. 0 means no draw.
    """
    allow: NotRequired[str]
    """The codes of the objections to override, separated by commas. An unknown code gets 400. The parameter does not
    count toward the idempotency of a request, so you can repeat a rejected request with the same key.
    """
    counted_at: NotRequired[str]
    """When the units of `on_hand` were counted, at any past time since the year 2000. The creation is then an inventory
    count, which includes every stock movement up to that time. Requires `on_hand`, and is not allowed for a bundle or
    an untracked SKU.
    """


class PutSkuRequest(PutSkuOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class PatchSkuOptions(TypedDict):
    if_match: NotRequired[str]
    """Applies the request only if the current version matches this `ETag` value. `*` matches any version. Operations
    that do not list this header do not check it.
    """
    safety_stock: NotRequired[int | None]
    """The number of units that are withheld from sale."""
    backorder_limit: NotRequired[int | None]
    """The maximum number of units that can be reserved or sold beyond the stock on hand. 0 disables backorders."""
    low_at: NotRequired[int | None]
    """The low-stock threshold. Stockade emits `sku.low` when `available + reserved` drops to this number. 0 disables
    the event.
    """
    max_per_reservation: NotRequired[int | None]
    """The maximum number of units of this SKU in one reservation. 0 means no limit."""
    max_per_buyer: NotRequired[int | None]
    """The per-buyer limit, in units. A buyer's open reservations, waitlist entries and purchases all count toward it. 0
    means no limit. With a limit, reservations require a `buyer_id`.
    """
    default_ttl_seconds: NotRequired[int | None]
    """The TTL of reservations that do not set `ttl_seconds`. It must not exceed `max_ttl_seconds`. The default is 600,
    or `max_ttl_seconds` if that is lower.
    """
    max_ttl_seconds: NotRequired[int | None]
    """The highest `ttl_seconds` that a request can set. It must not be less than `default_ttl_seconds`. The default is
    2,592,000 (30 days).
    """
    late_confirm: NotRequired[Literal["retake", "reject"] | None]
    """What happens when an expired reservation is confirmed. `retake` sells the units if they are still available.
    `reject` always rejects the confirmation.
    """
    sale_starts_at: NotRequired[str | None]
    """When the sale opens. Earlier reservation requests are rejected. If not set, the sale is open immediately."""
    sale_ends_at: NotRequired[str | None]
    """When the sale ends. Reservation requests at or after this time are rejected. It must be later than
    `sale_starts_at`. If not set, the sale never ends.
    """
    watch: NotRequired[bool | None]
    """Whether the SKU has its own series in the `stockade_watched_units` metric. If more than 1,000 SKUs are watched,
    some series are missing or incomplete.
    """
    require_token: NotRequired[bool | None]
    """Whether reservations require a purchase token from `POST /v1/tokens`."""
    buyer_required: NotRequired[bool | None]
    """Whether reservations require a `buyer_id` even without `max_per_buyer`."""
    components: NotRequired[list[Component]]
    """The new components of a bundle. Existing reservations do not change. You cannot turn a SKU with its own stock
    into a bundle, or the reverse.
    """
    metadata: NotRequired[dict[str, Any] | None]
    """Changes to your own data, merged into the existing `metadata` object as a merge patch. The result can be up to
    4,096 bytes.
    """
    expected_at: NotRequired[str | None]
    """When more stock is expected. The time is informational and appears in the SKU's availability."""
    limit_group: NotRequired[str | None]
    """The name of a group of SKUs that share one per-buyer limit, such as the sizes of a product. Every SKU in the
    group must have `max_per_buyer`. Up to 48 bytes.
    """
    max_hold_seconds: NotRequired[int | None]
    """The maximum total lifetime of a reservation in seconds, including all extensions. It counts from `created_at`, or
    from the offer of a waitlist. 0 means no limit.
    """
    tracked: NotRequired[bool | None]
    """Whether Stockade tracks the stock of the SKU. The value is fixed when the SKU is created, so only the current
    value is accepted. `null` keeps the value.
    """
    draw_seconds: NotRequired[int | None]
    """Makes the opening a draw of this length, in seconds. The sale opens for each buyer at a random turn within this
    time after `sale_starts_at`, which is required. A draw that has not started must end before `sale_ends_at`. A
    request without `buyer_id` gets the last turn. SKUs with the same start and length share their turns, and a new
    `sale_starts_at` is a new draw. 0 means no draw.
    """
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """
    allow: NotRequired[str]
    """The codes of the objections to override, separated by commas. An unknown code gets 400. The parameter does not
    count toward the idempotency of a request, so you can repeat a rejected request with the same key.
    """


class PatchSkuRequest(PatchSkuOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class DeleteSkuOptions(TypedDict):
    if_match: NotRequired[str]
    """Applies the request only if the current version matches this `ETag` value. `*` matches any version. Operations
    that do not list this header do not check it.
    """
    allow: NotRequired[str]
    """The codes of the objections to override, separated by commas. An unknown code gets 400. The parameter does not
    count toward the idempotency of a request, so you can repeat a rejected request with the same key.
    """


class DeleteSkuRequest(DeleteSkuOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class GetSkusRequest(TypedDict):
    skus: list[str]
    """The names of the SKUs, from 1 to 1,000."""
    consistency: NotRequired[Literal["strong"]]
    """Set to `strong` to include every change that was acknowledged before the request. By default, the result can be
    slightly stale.
    """


class PauseOptions(TypedDict):
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """


class PauseRequest(PauseOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class ResumeOptions(TypedDict):
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """
    if_match: NotRequired[str]
    """Applies the request only if the current version matches this `ETag` value. `*` matches any version. Operations
    that do not list this header do not check it.
    """
    allow: NotRequired[str]
    """The codes of the objections to override, separated by commas. An unknown code gets 400. The parameter does not
    count toward the idempotency of a request, so you can repeat a rejected request with the same key.
    """


class ResumeRequest(ResumeOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class RestockOptions(TypedDict):
    quantity: int
    """The number of units received."""
    reference: NotRequired[str]
    """Your reference for the restock, such as a delivery number. Up to 255 bytes."""
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """
    happened_at: NotRequired[str]
    """When the units were received. The default is now."""
    allow: NotRequired[str]
    """The codes of the objections to override, separated by commas. An unknown code gets 400. The parameter does not
    count toward the idempotency of a request, so you can repeat a rejected request with the same key.
    """


class RestockRequest(RestockOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class AdjustOptions(TypedDict):
    delta: int
    """The number of units to add, or a negative number to remove units. It must not be 0."""
    reason: str
    """Why the stock is adjusted, up to 255 bytes. The reason appears in events and the audit log."""
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """
    happened_at: NotRequired[str]
    """When the stock actually changed. The default is now."""
    allow_negative: NotRequired[bool]
    """Whether to accept a loss that exceeds the available stock. The excess becomes a shortfall (`short`), so the SKU
    stops selling until incoming or released units cover it. It has no effect if `delta` is positive. The default is
    `false`.
    """


class AdjustRequest(AdjustOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class CountOptions(TypedDict):
    counted: int
    """The number of units in the warehouse, including units that are reserved, or sold and not yet shipped."""
    booked: NotRequired[int]
    """The SKU's `booked` value, read at the time of the count. Use it instead of `counted_at`."""
    reason: NotRequired[str]
    """A note on the count for events and the audit log, up to 255 bytes."""
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """
    counted_at: NotRequired[str]
    """When the units were counted, accurate to the millisecond. A time without a fraction means the end of its second.
    The time can be up to three days ago.
    """


class CountRequest(CountOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class CountsBatchRequest(TypedDict):
    counts: list[CountItem]
    """The counts to record, from 1 to 1,000."""


class MoveOptions(TypedDict):
    to_sku: str
    """The SKU that receives the units. It must exist and differ from the source SKU."""
    quantity: int
    """The number of units to move."""
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """
    happened_at: NotRequired[str]
    """When the units left the source SKU. A move with a time is recorded even if it causes a shortfall. Without a time,
    the move happens now, and takes only available units.
    """


class MoveRequest(MoveOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class MovementsBatchRequest(TypedDict):
    movements: list[Movement]
    """The movements to record, from 1 to 1,000."""


class ChangeSkusRequest(TypedDict):
    dry_run: NotRequired[Literal["0", "1", "false", "true"]]
    """Set to `1` to see how many SKUs are selected, the objections, whether waiting buyers would be admitted, and the
    effects on the stock, without changing anything. `reasons` reports the SKUs that would be rejected.
    """
    skus: NotRequired[list[str]]
    """Selects SKUs by name, up to 100,000."""
    prefix: NotRequired[str]
    """Selects SKUs whose names start with this prefix."""
    search: NotRequired[str]
    """Selects SKUs that match all of these space-separated words, ignoring case. Each word must be a substring of the
    SKU name or of the product name (`name` in the SKU's `metadata`). A word in ASCII also matches letters with accents,
    so `cafe` finds `Café`.
    """
    filter: NotRequired[str]
    """Selects SKUs that meet all of these comma-separated conditions. The conditions are `paused`, `sold_out`, `low`
    (the SKU has `low_stock`, which can be up to a minute late), `shortfall` (`short` is above 0), `opens` (the sale
    opens in the future), `ends` (the sale has an end time), `limited` (the SKU has a per-buyer or per-reservation
    limit) and `tracked` (`tracked` is not `false`). Prefix a condition with `not_` to negate it.
    """
    all: NotRequired[bool]
    """Set to `true` to select all SKUs."""
    without: NotRequired[list[str]]
    """SKUs to exclude from the selection."""
    expect: NotRequired[int]
    """The number of SKUs that you expect to be selected. If the actual number differs, the request fails with status
    412 and changes nothing.
    """
    paused: NotRequired[bool]
    """Set to `true` to pause the SKUs, or to `false` to resume them."""
    rules: NotRequired[dict[str, Any]]
    """A policy update for each SKU, as a JSON merge patch. It accepts the fields of `PATCH /v1/skus/{sku}` except
    `components`, `metadata` and `tracked`.
    """
    delta: NotRequired[int]
    """The number of units to add to each SKU, or a negative number to remove units. Requires an `Idempotency-Key`."""
    sold_before: NotRequired[str]
    """Marks all units that were sold before this time as shipped. This action cannot be undone."""
    reference: NotRequired[str]
    """The reason for the change or the delivery number, up to 255 bytes."""
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """
    list_rejected: NotRequired[Literal["0", "1", "false", "true"]]
    """Set to `1` to get the rejected SKUs, each with its reason, in `rejected`."""
    allow_negative: NotRequired[bool]
    """Whether to accept a negative `delta` that exceeds the available stock of a SKU. The excess becomes a shortfall.
    Requires `delta`. The default is `false`.
    """
    delete: NotRequired[bool]
    """Set to `true` to delete the SKUs, under the conditions of `DELETE /v1/skus/{sku}`. Selected bundles are deleted
    before their components. This action cannot be undone.
    """
    happened_at: NotRequired[str]
    """When the units of `delta` arrived or were lost, or when those of `sold_before` left the warehouse. The default is
    now. If a SKU has a count with a later `counted_at`, its stock on hand does not change. A retry uses the time of the
    first attempt.
    """
    allow: NotRequired[str]
    """The codes of the objections to override, separated by commas. An unknown code gets 400. The parameter does not
    count toward the idempotency of a request, so you can repeat a rejected request with the same key.
    """


class UndoChangeRequest(TypedDict):
    id: str
    """The ID of the bulk change or the import, from its response or from the audit log."""
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """
    dry_run: NotRequired[Literal["0", "1", "false", "true"]]
    """Set to `1` to see what the undo would do, including the units that it would put on sale, without changing
    anything.
    """
    list_rejected: NotRequired[Literal["0", "1", "false", "true"]]
    """Set to `1` to get the rejected SKUs, each with its reason, in `rejected`."""
    allow: NotRequired[str]
    """The codes of the objections to override, separated by commas. An unknown code gets 400. The parameter does not
    count toward the idempotency of a request, so you can repeat a rejected request with the same key.
    """


class GetBuyerOptions(TypedDict):
    buyer: str
    """The buyer's `buyer_id`, as sent with reservations. Percent-encode special characters, for example a slash as
    `%2F`.
    """


class GetBuyerRequest(GetBuyerOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class ResetBuyerOptions(TypedDict):
    buyer: str
    """The buyer's `buyer_id`, as sent with reservations. Percent-encode special characters, for example a slash as
    `%2F`.
    """
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """


class ResetBuyerRequest(ResetBuyerOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class ResetBuyersOptions(TypedDict):
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """


class ResetBuyersRequest(ResetBuyersOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class ClearWaitlistOptions(TypedDict):
    key: NotRequired[str]
    """The idempotency key. Repeat a call with the same key to retry it safely. If you omit the key, the client
    generates one for its own retries.
    """


class ClearWaitlistRequest(ClearWaitlistOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class EraseBuyerRequest(TypedDict):
    buyer_id: str
    """The `buyer_id` to erase, exactly as you sent it with reservations."""


class ListSalesRequest(TypedDict):
    since: NotRequired[str]
    """The start of the period. The default is 24 hours before `until`."""
    until: NotRequired[str]
    """The end of the period. The default is now."""
    limit: NotRequired[int]
    """The maximum number of SKUs per page. The default is 100."""
    cursor: NotRequired[str]
    """The `next_cursor` value from the previous page. Omit it for the first page."""
    time_zone: NotRequired[str]
    """The IANA time zone of the times in an export, such as `Europe/Berlin`. The default is UTC."""
    limit_group: NotRequired[str]
    """Lists only the SKUs that are now in this limit group. A page can then be short or empty, although more pages
    follow.
    """


class GetHistoryOptions(TypedDict):
    since: NotRequired[str]
    """The start of the period. The default is 24 hours before `until`."""
    until: NotRequired[str]
    """The end of the period. The default is now."""
    step: NotRequired[int]
    """The length of each interval, in seconds. The period can contain at most 100,000 intervals. By default, Stockade
    chooses a length that suits the period.
    """
    time_zone: NotRequired[str]
    """The IANA time zone of the times in an export, such as `Europe/Berlin`. The default is UTC."""


class GetHistoryRequest(GetHistoryOptions):
    sku: str
    """The name of the SKU, which is case-sensitive and up to 128 bytes long. You must encode a name that contains a
    slash, starts with a tilde, or consists of one or two dots. Send `~` followed by the name in base64url, so that
    `a/b` becomes `~YS9i`. The base64url padding is optional.
    """


class ListNotesRequest(TypedDict):
    since: NotRequired[str]
    """The start of the period. The default is 60 days before `until`."""
    until: NotRequired[str]
    """The end of the period. The default is now."""
    sku: NotRequired[str]
    """Returns only the changes to this SKU, including imports and bulk changes of any size. A request that rejected the
    SKU or left it unchanged is omitted. An entry with `sku_uncertain` may not concern this SKU.
    """
    limit: NotRequired[int]
    """The maximum number of entries per page. The default is 100."""
    cursor: NotRequired[str]
    """The `next_cursor` value from the previous page. Omit it for the first page."""
    time_zone: NotRequired[str]
    """The IANA time zone of the times in an export, such as `Europe/Berlin`. The default is UTC."""
