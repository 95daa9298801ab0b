"""Made from the API's description: go test ./cmd/stockade -run TestOpenAPIClients -update"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any, AsyncIterator, Iterator, Literal, cast

from .client import AsyncClient, Client

# Pydantic reads the types while the program runs. It brings typing_extensions, and before Python 3.12 takes no other TypedDict.
if TYPE_CHECKING:
    from typing_extensions import NotRequired, TypedDict, Unpack
else:
    try:
        from typing_extensions import NotRequired, TypedDict, Unpack
    except ImportError:
        from typing import TypedDict

        if sys.version_info >= (3, 11):
            from typing import NotRequired, Unpack

ProblemCode = Literal[
    "idempotency-key-reused",
    "idempotency-key-expired",
    "reservation-not-found",
    "reservation-canceled",
    "reservation-confirmed",
    "reservation-waiting",
    "reservation-not-confirmed",
    "return-period-over",
    "lines-exceed-reservation",
    "from-required",
    "reservation-backordered",
    "reservation-shipped",
    "reservation-full",
    "reservation-expired",
    "sku-not-found",
    "precondition-failed",
    "booked-too-high",
    "count-too-old",
    "sku-exists",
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
    "invalid-request",
    "path-not-found",
    "shipping-unknown",
    "sku-is-component",
    "sale-start-dropped",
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


class Admission(TypedDict):
    sku: str
    admit: int
    """Units that nobody holds, 0 unless the SKU is on sale: so many visitors can still get one."""
    more_later: bool
    """Waiting makes sense: the sale has not ended, and units are left or may come back."""
    as_of: str
    """When this was read."""


class Availability(TypedDict):
    sku: str
    status: Literal["paused", "not_open", "ended", "sold_out", "on_sale"]
    """Whether it can be bought, and if not, why: the first of these that applies."""
    available: int
    """Units that can be reserved now; 0 unless the status is on_sale."""
    in_stock: int
    """Those of them that are there."""
    sold_out: bool
    """No unit is left anywhere, nor on its way, whatever the status."""
    may_return: bool
    """No unit is left, but not all are sold: some are held by open reservations and may come back."""
    opens_at: NotRequired[str]
    """When the sale will open."""
    ends_at: NotRequired[str]
    """When the sale ends or ended."""
    expected_at: NotRequired[str]
    """When more units are to come, as the SKU's policy says."""
    as_of: str
    """When this was read."""
    shards: NotRequired[list[AvailabilityShard]]
    """With consistency=strong: what each shard has, read so that no unit is missed or counted twice."""


class AvailabilityList(TypedDict):
    data: list[Availability]
    unknown: list[str]
    """SKUs that do not exist."""
    total: AvailabilityTotal


class AvailabilityPage(TypedDict):
    data: list[Availability]
    next_cursor: str | None
    """The parameter cursor for the next page; null on the last one."""
    total: NotRequired[AvailabilityTotal]
    """Absent if there are other pages."""


class AvailabilityShard(TypedDict):
    """What one shard has of a SKU, after so many commands."""

    shard: int
    """The shard's number."""
    applied: int
    """Commands applied."""
    available: int
    """Units for sale."""
    in_transit: int
    """Units sent by this shard that have not arrived."""
    waiting: int
    """Requests that wait in line."""


class AvailabilityTotal(TypedDict):
    """The sum of data: a product in all its sizes and places. Bundles count beside their components."""

    available: int
    """Units that can be reserved now."""
    in_stock: int
    """Those of them that are there."""


Borrowed = TypedDict("Borrowed", {"from": "str", "quantity": "int", "back_at": "str"})
"""Units that a SKU has of another one."""


class Bucket(TypedDict):
    """The part of a SKU's stock that one shard owns."""

    shard: int
    """The shard's number."""
    available: int
    reserved: int
    committed: int


class BulkReason(TypedDict):
    """Why some SKUs were refused."""

    code: ProblemCode
    sku: str
    """The first of them."""
    detail: str
    count: int


class BulkResult(TypedDict):
    id: NotRequired[str]
    """To undo it with; absent if it can't be."""
    done: bool
    total: int
    """SKUs that are selected."""
    changed: int
    same: int
    """They were like that already."""
    refused: int
    skus: list[str]
    """The first ten that are selected."""
    reasons: list[BulkReason]
    pending_shards: NotRequired[list[int]]
    """Only in answers to a change of policy or state: shards that were not seen to go by it in time."""


class Buyer(TypedDict):
    """How many units of a SKU count against a buyer's limit: those that are held, and those that were bought and not returned."""

    sku: str
    buyer_id: str
    counted: int
    max_per_buyer: int
    """The limit; 0: there is none, and nothing is counted."""


class CartLine(TypedDict):
    """What a request wants to hold: of one SKU, or of the first of several that has all units. The answer says which."""

    sku: NotRequired[str]
    any_of: NotRequired[list[str]]
    """SKUs of which one is enough, the best first."""
    quantity: int
    split: NotRequired[bool]
    """With any_of: if none has all units in stock, take them from several, in their order."""
    at_least: NotRequired[int]
    """Take as many as there are, from this number up to quantity."""


class Component(TypedDict):
    sku: str
    quantity: int


class ErasedBuyer(TypedDict):
    """What was erased."""

    erased: int
    """Reservations and receipts that had the buyer."""
    silent: list[str]
    """Nodes that did not answer, whose diary may still have the buyer: repeat the request when they are back."""


class Event(TypedDict):
    """A change, or in a line with nothing but a cursor, that there was none."""

    cursor: NotRequired[str]
    """Stands for the place behind this event."""
    id: NotRequired[str]
    """Names the event: the same whenever and wherever it is read, and never used again, also after a backup was restored."""
    type: NotRequired[Literal["reservation.reserved", "reservation.confirmed", "reservation.canceled", "reservation.expired", "reservation.extended", "reservation.changed", "reservation.returned", "reservation.returned_late", "reservation.shipped", "reservation.shipped_late", "reservation.ready", "reservation.exchanged", "reservation.waiting", "reservation.offered", "reservation.unlisted", "reservation.present", "buyer.erased", "sku.created", "sku.changed", "sku.restocked", "sku.adjusted", "sku.shipped", "sku.counted", "sku.deleted", "sku.low", "sku.sold_out", "sku.back", "sku.moved", "sku.present"]]
    """What happened."""
    timestamp: NotRequired[str]
    data: NotRequired[EventData]


class EventData(TypedDict):
    """The reservation or the SKU after the change."""

    reservation: NotRequired[Reservation | LateReturn]
    """With reservation.returned_late nothing more is known than its id, and lines are the units that were returned."""
    receipt: NotRequired[dict[str, Any]]
    """With reservation.ready and reservation.exchanged."""
    sku: NotRequired[SKUSummary]
    buyer_id: NotRequired[str]
    """With buyer.erased: who is to be forgotten."""
    change: NotRequired[int]
    """Units that came in, or went if negative."""
    left: NotRequired[int]
    """With sku.low and sku.back: units that are not sold."""
    reference: NotRequired[str]
    """Of a restock, the reason of an adjustment or a count, or the other SKU of a move."""


class FieldError(TypedDict):
    pointer: NotRequired[str]
    """JSON Pointer into the body; empty: all of it."""
    column: NotRequired[str]
    """Heading of the column in a table, beside the pointer to its field."""
    header: NotRequired[str]
    """Name of a request header."""
    parameter: NotRequired[str]
    """Name of a path or query parameter."""
    detail: str


class HeldLine(TypedDict):
    """A line of a reservation as it stands."""

    sku: str
    quantity: int
    """0 after the line was given back."""


class History(TypedDict):
    """What has become of a SKU over time, as the nodes that answer know it."""

    sku: str
    since: str
    until: str
    step_seconds: int
    """Seconds that a row adds up."""
    sold_out_at: NotRequired[str]
    """When nothing was for sale for the first time."""
    data: list[HistoryRow]
    """The steps in which something happened."""
    notes: list[Note]
    """What was changed meanwhile, of this SKU and of the cluster: the newest 1,000."""
    silent: list[str]
    """Nodes that did not answer: what only they know is missing."""


class HistoryRow(TypedDict):
    at: str
    """The begin of the step."""
    held: int
    """Units that buyers got."""
    sold: int
    """Units that were paid for."""
    freed: int
    """Units of reservations that were canceled or have expired."""
    answers: dict[str, Any]
    """Answers to reservations by problem code; ok for those that were made."""
    on_hand: int
    """Units in the house, in the end of the step."""
    available: int
    """Units for sale or on their way between shards, in the end."""
    reserved: int
    """Units held, in the end."""
    committed: int
    """Units sold that are still in the house, in the end."""


class ImportColumn(TypedDict):
    heading: str
    field: NotRequired[str]
    """What it is taken for; absent: nothing."""
    example: NotRequired[str]
    """Its first cell."""


class ImportOption(TypedDict):
    value: str
    result: NotRequired[str]
    """What it makes of the file, by an example."""


class ImportPart(TypedDict):
    parameter: str
    """Of the import, which chooses it."""
    value: str
    reason: str
    asked: NotRequired[bool]
    """It must be chosen: until then the rows that depend on it are refused."""
    options: NotRequired[list[ImportOption]]


class ImportReading(TypedDict):
    """How a stock file is read. Of one that is refused: as far as that is known."""

    parts: NotRequired[list[ImportPart]]
    """Those that matter for this file."""
    columns: NotRequired[list[ImportColumn]]
    """All that it has, in their order."""


class LateReturn(TypedDict):
    """Units were returned or shipped after the retention, when the record of their reservation is gone. lines has what is still sold."""

    id: str
    status: Literal["confirmed"]
    lines: list[HeldLine]
    """What is still sold: without what came back."""
    shipped: NotRequired[list[HeldLine]]
    """Units that were shipped so far."""
    returned: NotRequired[list[HeldLine]]
    """Units that were returned so far."""


class Line(TypedDict):
    sku: str
    quantity: int


class Note(TypedDict):
    """Something that somebody has changed."""

    at: str
    operation: str
    """Such as pause, or restock."""
    target: dict[str, Any]
    """What it was done to, such as sku or node."""
    who: str
    """The token or certificate, or unknown."""
    request_id: str
    before: NotRequired[dict[str, Any]]
    """The fields that were others before."""
    after: NotRequired[dict[str, Any]]
    """The same fields after it."""
    detail: NotRequired[dict[str, Any]]
    """What the two don't tell."""
    unknown: NotRequired[bool]
    """It timed out, and may not have been done."""


class Notes(TypedDict):
    data: list[Note]
    next_cursor: str | None
    """The parameter cursor for the next page; null on the last one."""
    silent: list[str]
    """Nodes that did not answer: what only they know is missing."""


class Problem(TypedDict):
    """Every answer that is not a success (RFC 9457)."""

    type: str
    """A URL whose page explains the code."""
    title: str
    status: int
    detail: str
    """What happened here and what to do."""
    code: ProblemCode
    retryable: bool
    """The same request may be sent again, with the same key."""
    sku: NotRequired[str]
    requested: NotRequired[int]
    """In units; for ttl-limit-exceeded in seconds."""
    available: NotRequired[int]
    limit: NotRequired[int]
    """In units; for ttl-limit-exceeded in seconds."""
    shard: NotRequired[int]
    """The shard's number."""
    since: NotRequired[str]
    """Since when the shard is unavailable."""
    reservation: NotRequired[Reservation]
    """The reservation that the refusal speaks of."""
    errors: NotRequired[list[FieldError]]
    shortages: NotRequired[list[Shortage]]
    """Of a refused cart: every SKU of which there are too few units, and all of an any_of."""
    shards: NotRequired[list[ShardReadiness]]
    reading: NotRequired[ImportReading]


class PurchaseToken(TypedDict):
    token: str
    """The Idempotency-Key of one reservation."""
    expires_at: str
    """From then on it makes no reservation: two thirds of the retention after it was made."""


class Reservation(TypedDict):
    """A hold on units, and what became of it."""

    id: str
    status: Literal["reserved", "confirmed", "canceled", "expired", "waiting"]
    lines: list[HeldLine]
    """What is held, or still sold: without what came back."""
    buyer_id: NotRequired[str]
    reference: NotRequired[str]
    created_at: str
    """When it was made."""
    expires_at: str
    """Until when it holds, or waits."""
    ended_at: NotRequired[str]
    """When it was confirmed or canceled or expired."""
    place: NotRequired[int]
    """Its place on the waiting list: 1 is the next."""
    revision: NotRequired[int]
    """Counts the changes: 2 after the first."""
    shipped: NotRequired[list[HeldLine]]
    """Units that were shipped so far."""
    returned: NotRequired[list[HeldLine]]
    """Units that were returned so far."""
    backordered: NotRequired[list[HeldLine]]
    """Units that have not come yet."""
    ready_at: NotRequired[str]
    """If it was sold with backordered units: when the last of them came."""
    status_now: NotRequired[Literal["reserved", "confirmed", "canceled", "expired", "waiting"]]
    """Only in the answer to a repeated request to reserve."""


class ReservationPage(TypedDict):
    data: list[Reservation]
    next_cursor: str | None
    """The parameter cursor for the next page; null on the last one."""


class SKU(TypedDict):
    """Everything known of one SKU."""

    sku: str
    version: int
    """Of the policy; the ETag."""
    paused: bool
    on_hand: int
    """Units in the house: available + reserved + committed + in_transit + safety_stock - max(backorder_limit, backordered + short)."""
    booked: int
    short: int
    available: int
    """Units for sale."""
    reserved: int
    """Units held by open reservations."""
    committed: int
    """Units sold that are still in the house."""
    in_transit: int
    """Units on their way between shards."""
    safety_stock: int
    """Units withheld from sale."""
    backordered: int
    waiting: NotRequired[int]
    """Buyers on the waiting list."""
    borrowed: NotRequired[list[Borrowed]]
    """What was put aside for it and goes back at a time."""
    buckets: list[Bucket]
    backorder_limit: int
    """So many units may be sold before they are there."""
    expected_at: NotRequired[str]
    """When more units are to come, as the shop says."""
    low_at: int
    """With so few units left the event sku.low tells it; 0: never."""
    max_per_reservation: int
    """0: no limit."""
    max_per_buyer: int
    """0: no limit."""
    default_ttl_seconds: int
    max_ttl_seconds: int
    limit_group: NotRequired[str]
    """SKUs with the same one share max_per_buyer."""
    max_hold_seconds: NotRequired[int]
    """The longest hold with all extensions."""
    late_confirm: Literal["retake", "reject"]
    sale_starts_at: NotRequired[str]
    """Absent: open from the start."""
    sale_ends_at: NotRequired[str]
    """Absent: never ends."""
    watch: bool
    require_token: bool
    buyer_required: bool
    components: NotRequired[list[Component]]
    """What one unit consists of."""
    metadata: NotRequired[dict[str, Any]]
    created_at: str
    """When it was created."""
    updated_at: str
    """When its policy last changed."""
    as_of: str
    """When this was read."""
    effective_at: NotRequired[str]
    """Only in answers to a change of policy or state: when all shards surely went by it."""
    pending_shards: NotRequired[list[int]]
    """Only in answers to a change of policy or state: shards that were not seen to go by it in time."""


class SKUList(TypedDict):
    data: list[SKU]


class SKUPage(TypedDict):
    data: list[SKUSummary]
    """In the order of the names."""
    next_cursor: str | None
    """The parameter cursor for the next page; null on the last one."""
    total: NotRequired[int]
    """Only with with=total."""


class SKUSale(TypedDict):
    sku: str
    name: NotRequired[str]
    held: int
    """Units that buyers got."""
    sold: int
    """Units that were paid for."""
    freed: int
    """Units of reservations that were canceled or have expired."""
    refused_gone: int
    """Requests for which there were too few units."""
    refused_other: int
    """All other requests that got none."""
    sold_out_at: NotRequired[str]
    """When there was nothing for sale for the first time."""
    available: NotRequired[int]
    """Now; absent if the SKU was deleted."""


class SKUSummary(TypedDict):
    sku: str
    name: NotRequired[str]
    """Of the product: the text that its metadata has as name."""
    version: int
    paused: bool
    on_hand: int
    """Units in the house."""
    booked: int
    short: int
    available: NotRequired[int]
    """Units for sale on all shards together, at most a few milliseconds old."""
    rate: NotRequired[float]
    """Units asked for a second; only in a list with top."""
    safety_stock: int
    backorder_limit: int
    """So many units may be sold before they are there."""
    expected_at: NotRequired[str]
    """When more units are to come, as the shop says."""
    low_at: int
    """With so few units left the event sku.low tells it; 0: never."""
    max_per_reservation: int
    """0: no limit."""
    max_per_buyer: int
    """0: no limit."""
    default_ttl_seconds: int
    max_ttl_seconds: int
    limit_group: NotRequired[str]
    """SKUs with the same one share max_per_buyer."""
    max_hold_seconds: NotRequired[int]
    """The longest hold with all extensions."""
    late_confirm: Literal["retake", "reject"]
    sale_starts_at: NotRequired[str]
    """Absent: open from the start."""
    sale_ends_at: NotRequired[str]
    """Absent: never ends."""
    watch: bool
    require_token: bool
    buyer_required: bool
    created_at: str
    """When it was created."""
    updated_at: str
    """When its policy last changed."""


class SKUVersion(TypedDict):
    """The change was made, but the SKU could not be read back in time because a shard can't be reached."""

    sku: str
    version: int
    effective_at: NotRequired[str]
    """Only in answers to a change of policy or state: when all shards surely went by it."""
    pending_shards: NotRequired[list[int]]
    """Only in answers to a change of policy or state: shards that were not seen to go by it in time."""


class SalesPage(TypedDict):
    since: str
    until: str
    data: list[SKUSale]
    next_cursor: str | None
    """The parameter cursor for the next page; null on the last one."""
    silent: list[str]
    """Nodes that did not answer: what only they know is missing."""


class ShardReadiness(TypedDict):
    shard: int
    """The shard's number."""
    ready: bool
    missing: NotRequired[str]
    """What is missing."""
    since: NotRequired[str]
    """Since when."""


class Shortage(TypedDict):
    """A SKU of which a cart wants more units than there are."""

    sku: str
    requested: int
    available: int
    """Units for sale, all shards together."""



class TypedEvent(TypedDict):
    """Something that has happened. Its type says what its data has."""

    cursor: str
    """Stands for the place behind this event."""
    id: str
    type: str
    timestamp: str
    data: EventData


class FindReservationsRequest(TypedDict):
    buyer: NotRequired[str]
    """Only those of this buyer."""
    reference: NotRequired[str]
    """Only those with this reference."""
    limit: NotRequired[int]
    """Reservations on the page, at most 249."""
    cursor: NotRequired[str]
    """next_cursor of the page before."""
    key: NotRequired[str]
    """Only the one that was made with this Idempotency-Key."""
    preorders: NotRequired[Literal["ready", "waiting"]]
    """Only those that were sold before their units had come."""
    sku: NotRequired[str]
    """Only those with this SKU."""
    ended: NotRequired[Literal["", "0", "1", "false", "true"]]
    """1: also those that expired or were canceled, within the retention."""
    spelling: NotRequired[Literal["any", "part"]]
    """any: buyer and reference in any case, with # or without; part: also as a part of the text."""


class ReserveRequest(TypedDict):
    sku: NotRequired[str]
    """With quantity: the short form of one line."""
    quantity: NotRequired[int]
    lines: NotRequired[list[CartLine]]
    ttl_seconds: NotRequired[int]
    """How long the units are held."""
    buyer_id: NotRequired[str]
    """Who buys."""
    reference: NotRequired[str]
    """Anything of yours, such as an order number; it is returned unchanged."""
    wait_ms: NotRequired[int]
    """When there are no units: wait in line so long for some to come back, instead of being refused at once."""
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""
    at_least: NotRequired[int]
    """With quantity: take as many as there are, from this number up to quantity."""


class EraseBuyerRequest(TypedDict):
    buyer_id: str
    """As in reservations."""


class JoinWaitlistRequest(TypedDict):
    sku: str
    quantity: int
    buyer_id: str
    """Who waits."""
    reference: NotRequired[str]
    """Anything of yours; it is returned unchanged."""
    ttl_seconds: NotRequired[int]
    """How long the units are held once they have come, whatever the SKU's max_ttl_seconds."""
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""


class GetReservationOptions(TypedDict):
    pass


class GetReservationRequest(GetReservationOptions):
    id: str
    """The reservation's id."""


class ConfirmOptions(TypedDict):
    lines: NotRequired[list[Line]]
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""
    if_match: NotRequired[str]
    """Change only this version, as the ETag gave it; * is any."""


class ConfirmRequest(ConfirmOptions):
    id: str
    """The reservation's id."""


class CancelKeyRequest(TypedDict):
    idempotency_key: str
    """Of the request that made the reservation."""
    buyer_id: NotRequired[str]
    """That request's, if it had one."""


class CancelOptions(TypedDict):
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""


class CancelRequest(CancelOptions):
    id: str
    """The reservation's id."""


class ExtendOptions(TypedDict):
    ttl_seconds: int
    """From now; at most the SKU's max_ttl_seconds."""
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""


class ExtendRequest(ExtendOptions):
    id: str
    """The reservation's id."""


class ChangeOptions(TypedDict):
    if_match: NotRequired[str]
    """Change only this version, as the ETag gave it; * is any."""
    lines: NotRequired[list[CartLine]]
    """The whole cart as it shall be."""
    buyer_id: NotRequired[str]
    """Another buyer: of a guest who has logged in."""
    reference: NotRequired[str]
    """At most 255 bytes."""
    ttl_seconds: NotRequired[int]
    """From now; never shortens."""
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""


class ChangeRequest(ChangeOptions):
    id: str
    """The reservation's id."""


class ExchangeOptions(TypedDict):
    lines: NotRequired[list[CartLine]]
    """What the order takes beside what it has."""
    instead_of: NotRequired[list[Line]]
    """What it gives up of the units that have not left."""
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""


class ExchangeRequest(ExchangeOptions):
    id: str
    """The reservation's id."""


class ReturnOptions(TypedDict):
    lines: NotRequired[list[Line]]
    buyer_id: NotRequired[str]
    """The reservation's buyer."""
    from_: NotRequired[Literal["unshipped", "shipped"]]
    disposition: NotRequired[Literal["resell", "write_off"]]
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""
    happened_at: NotRequired[str]
    """When they came back, if not now."""


class ReturnRequest(ReturnOptions):
    id: str
    """The reservation's id."""


class ShipOptions(TypedDict):
    lines: NotRequired[list[Line]]
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""
    happened_at: NotRequired[str]
    """When they left, if not now."""


class ShipRequest(ShipOptions):
    id: str
    """The reservation's id."""


class AvailabilityOptions(TypedDict):
    consistency: NotRequired[Literal["strong"]]
    """strong: includes everything that was answered before the request."""


class AvailabilityRequest(AvailabilityOptions):
    sku: str
    """The SKU."""


class ListAvailabilityRequest(TypedDict):
    prefix: NotRequired[str]
    """Only SKUs that begin with this."""
    limit: NotRequired[int]
    """SKUs on the page."""
    cursor: NotRequired[str]
    """next_cursor of the page before."""


class AvailabilitiesRequest(TypedDict):
    skus: list[str]


class CreatePurchaseTokenRequest(TypedDict):
    sku: str
    buyer_id: NotRequired[str]
    """Who may use the token."""


class AdmissionOptions(TypedDict):
    pass


class AdmissionRequest(AdmissionOptions):
    sku: str
    """The SKU."""


class ListSkusRequest(TypedDict):
    prefix: NotRequired[str]
    """Only SKUs that begin with this."""
    limit: NotRequired[int]
    """SKUs on the page."""
    cursor: NotRequired[str]
    """next_cursor of the page before."""
    with_: NotRequired[Literal["available", "total", "available,total"]]
    """available: each SKU also has its units for sale, for which all shards are asked."""
    top: NotRequired[Literal["rate"]]
    """rate: instead of a page by name the SKUs that are asked for most, the busiest first, each with its rate."""
    search: NotRequired[str]
    """Words that must all be a part of the SKU or of the name of its product, in any case."""
    filter: NotRequired[str]
    """What all must be, with commas between: paused, sold_out, opens (later), ends, limited; each also with not_ before it."""
    time_zone: NotRequired[str]
    """Of the times in a table, such as Europe/Berlin; without it UTC."""


class ChangeSkusRequest(TypedDict):
    dry_run: NotRequired[Literal["", "0", "1", "false", "true"]]
    """1: change nothing, and answer which SKUs are selected."""
    skus: NotRequired[list[str]]
    prefix: NotRequired[str]
    """Only SKUs that begin with this."""
    search: NotRequired[str]
    """Words that must all be a part of the SKU or of the name of its product, in any case."""
    filter: NotRequired[str]
    """What all must be, with commas between: paused, sold_out, opens (later), ends, limited; each also with not_ before it."""
    all: NotRequired[bool]
    """All SKUs."""
    without: NotRequired[list[str]]
    """SKUs that are left out of the selection."""
    expect: NotRequired[int]
    """Nothing is done unless so many are selected (412)."""
    paused: NotRequired[bool]
    """true pauses, false resumes."""
    rules: NotRequired[dict[str, Any]]
    """A merge patch as for PATCH /v1/skus/{sku}, without components and metadata."""
    delta: NotRequired[int]
    """Units that came in for each, or with a minus that are gone."""
    sold_before: NotRequired[str]
    """All that was sold before has left the house."""
    reference: NotRequired[str]
    """Why, or of the delivery."""
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""


class UndoChangeRequest(TypedDict):
    id: str
    """Of the change, as its answer and the diary have it."""
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""


class ListReservationsOptions(TypedDict):
    buyer: NotRequired[str]
    """Only those of this buyer."""
    older_than: NotRequired[int]
    """Only those made so many seconds ago or earlier."""
    limit: NotRequired[int]
    """Reservations on the page, at most 249."""
    cursor: NotRequired[str]
    """next_cursor of the page before."""
    key: NotRequired[str]
    """Only the one with this Idempotency-Key."""


class ListReservationsRequest(ListReservationsOptions):
    sku: str
    """The SKU."""


class ReleaseOptions(TypedDict):
    id: str
    """The reservation's id."""
    reason: str
    """Why the buyer loses the units."""
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""


class ReleaseRequest(ReleaseOptions):
    sku: str
    """The SKU."""


class GetSkuOptions(TypedDict):
    consistency: NotRequired[Literal["strong"]]
    """strong: includes everything that was answered before the request."""


class GetSkuRequest(GetSkuOptions):
    sku: str
    """The SKU."""


class PutSkuOptions(TypedDict):
    if_match: NotRequired[str]
    """Change only this version, as the ETag gave it; * is any."""
    if_none_match: NotRequired[Literal["*"]]
    """Create, don't replace."""
    on_hand: NotRequired[int]
    """The units to begin with."""
    safety_stock: NotRequired[int]
    """Units withheld from sale; at creation at most on_hand."""
    backorder_limit: NotRequired[int]
    """So many units may be sold before they are there."""
    low_at: NotRequired[int]
    """With so few units left the event sku.low tells it; 0: never."""
    max_per_reservation: NotRequired[int]
    """The most units of the SKU in one reservation; 0: no limit."""
    max_per_buyer: NotRequired[int]
    """The most units that one buyer may hold and own; 0: no limit."""
    default_ttl_seconds: NotRequired[int]
    """How long a reservation holds that does not say."""
    max_ttl_seconds: NotRequired[int]
    """The longest time a reservation may ask for."""
    late_confirm: NotRequired[Literal["retake", "reject"]]
    """What confirming an expired reservation does: take the units again if there are any, or refuse."""
    sale_starts_at: NotRequired[str]
    """Before this moment nothing can be reserved."""
    sale_ends_at: NotRequired[str]
    """From this moment on nothing can be reserved."""
    watch: NotRequired[bool]
    """The SKU gets metric series of its own, stockade_watched_units."""
    require_token: NotRequired[bool]
    """Reservations need a purchase token: see POST /v1/tokens."""
    buyer_required: NotRequired[bool]
    """Reservations need a buyer_id, without which max_per_buyer does not hold."""
    components: NotRequired[list[Component]]
    """What one unit consists of, such as a lamp and two bulbs."""
    metadata: NotRequired[dict[str, Any]]
    """Anything of yours, at most 4,096 bytes as canonical JSON (RFC 8785, numbers as they are written)."""
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""
    expected_at: NotRequired[str]
    """When more units are to come, for the shop window."""
    limit_group: NotRequired[str]
    """SKUs with the same name here share max_per_buyer, which each of them needs: the sizes and places of a product."""
    max_hold_seconds: NotRequired[int]
    """The longest time that a reservation holds units, from created_at and with all extensions; 0: no limit."""


class PutSkuRequest(PutSkuOptions):
    sku: str
    """The SKU."""


class PatchSkuOptions(TypedDict):
    if_match: NotRequired[str]
    """Change only this version, as the ETag gave it; * is any."""
    safety_stock: NotRequired[int | None]
    """Units withheld from sale."""
    backorder_limit: NotRequired[int | None]
    """So many units may be sold before they are there."""
    low_at: NotRequired[int | None]
    """With so few units left the event sku.low tells it; 0: never."""
    max_per_reservation: NotRequired[int | None]
    """0: no limit."""
    max_per_buyer: NotRequired[int | None]
    """0: no limit."""
    default_ttl_seconds: NotRequired[int | None]
    """Not more than max_ttl_seconds."""
    max_ttl_seconds: NotRequired[int | None]
    """Not less than default_ttl_seconds."""
    late_confirm: NotRequired[Literal["retake", "reject"] | None]
    sale_starts_at: NotRequired[str | None]
    sale_ends_at: NotRequired[str | None]
    watch: NotRequired[bool | None]
    require_token: NotRequired[bool | None]
    buyer_required: NotRequired[bool | None]
    components: NotRequired[list[Component]]
    """What is held already stays as it is."""
    metadata: NotRequired[dict[str, Any] | None]
    """Merged into the present one by the same rules."""
    expected_at: NotRequired[str | None]
    """When more units are to come, for the shop window."""
    limit_group: NotRequired[str | None]
    """SKUs with the same name here share max_per_buyer, which each of them needs: the sizes and places of a product."""
    max_hold_seconds: NotRequired[int | None]
    """The longest time that a reservation holds units, from created_at and with all extensions; 0: no limit."""


class PatchSkuRequest(PatchSkuOptions):
    sku: str
    """The SKU."""


class DeleteSkuOptions(TypedDict):
    if_match: NotRequired[str]
    """Change only this version, as the ETag gave it; * is any."""


class DeleteSkuRequest(DeleteSkuOptions):
    sku: str
    """The SKU."""


class RestockOptions(TypedDict):
    quantity: int
    reference: NotRequired[str]
    """At most 255 bytes."""
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""
    happened_at: NotRequired[str]
    """When they came in, if not now."""


class RestockRequest(RestockOptions):
    sku: str
    """The SKU."""


class AdjustOptions(TypedDict):
    delta: int
    """Units to add or, negative, to take away."""
    reason: str
    """At most 255 bytes."""
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""
    happened_at: NotRequired[str]
    """Since when it is like this, if not from now on."""


class AdjustRequest(AdjustOptions):
    sku: str
    """The SKU."""


class MoveOptions(TypedDict):
    to_sku: str
    quantity: int
    back_at: NotRequired[str]
    """When those that are not sold go back."""
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""


class MoveRequest(MoveOptions):
    sku: str
    """The SKU."""


class CountOptions(TypedDict):
    counted: int
    """Units that are in the house, also those that are sold and not shipped yet."""
    booked: NotRequired[int]
    """Instead of counted_at: booked of the SKU, read when the units were counted."""
    reason: NotRequired[str]
    """At most 255 bytes."""
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""
    counted_at: NotRequired[str]
    """When they were counted: up to three days ago, exact to the second."""


class CountRequest(CountOptions):
    sku: str
    """The SKU."""


class ShipSkuOptions(TypedDict):
    sold_before: str
    """What was sold from this moment on is still in the house."""
    happened_at: NotRequired[str]
    """When the rest left, if not now."""


class ShipSkuRequest(ShipSkuOptions):
    sku: str
    """The SKU."""


class PauseOptions(TypedDict):
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""


class PauseRequest(PauseOptions):
    sku: str
    """The SKU."""


class ResumeOptions(TypedDict):
    key: NotRequired[str]
    """Names the request, so that it can be repeated; without one the client makes it."""


class ResumeRequest(ResumeOptions):
    sku: str
    """The SKU."""


class GetBuyerOptions(TypedDict):
    buyer: str
    """The buyer, as buyer_id in reservations."""


class GetBuyerRequest(GetBuyerOptions):
    sku: str
    """The SKU."""


class ResetBuyerOptions(TypedDict):
    buyer: str
    """The buyer, as buyer_id in reservations."""


class ResetBuyerRequest(ResetBuyerOptions):
    sku: str
    """The SKU."""


class GetHistoryOptions(TypedDict):
    since: NotRequired[str]
    """From when on; a day before until, if it is left out."""
    until: NotRequired[str]
    """Until when; now, if it is left out."""
    step: NotRequired[int]
    """Seconds that are added up, for at most 100000 rows."""


class GetHistoryRequest(GetHistoryOptions):
    sku: str
    """The SKU."""


class ListNotesRequest(TypedDict):
    since: NotRequired[str]
    """From when on; sixty days before until, if it is left out."""
    until: NotRequired[str]
    """Until when; now, if it is left out."""
    sku: NotRequired[str]
    """Only what was about this SKU, or may have been: of more than 100 SKUs that were changed at once not all are named."""
    limit: NotRequired[int]
    """Notes on the page."""
    cursor: NotRequired[str]
    """next_cursor of the page before."""


class ListSalesRequest(TypedDict):
    since: NotRequired[str]
    """From when; by default 24 hours before until."""
    until: NotRequired[str]
    """Until when; now, if it is left out."""
    limit: NotRequired[int]
    """SKUs on the page."""
    cursor: NotRequired[str]
    """next_cursor of the page before."""


class GetSkusRequest(TypedDict):
    skus: list[str]


class EventsRequest(TypedDict):
    after: NotRequired[str]
    """Where to begin: behind the event that came with this cursor."""
    sku: NotRequired[str]
    """Only events of this SKU and of reservations that have it."""


class Stockade(Client):
    """The API. Requests about reservations go to the data port, most others about SKUs to the ops port."""

    def find_reservations(self, **request: Unpack[FindReservationsRequest]) -> ReservationPage:
        """Find what somebody holds and has bought, or what was sold ahead.

        Args:
            buyer: Only those of this buyer.
            reference: Only those with this reference.
            limit: Reservations on the page, at most 249.
            cursor: next_cursor of the page before.
            key: Only the one that was made with this Idempotency-Key.
            preorders: Only those that were sold before their units had come.
            sku: Only those with this SKU.
            ended: 1: also those that expired or were canceled, within the retention.
            spelling: any: buyer and reference in any case, with # or without; part: also as a part of the text.
        """
        return self._send("GET", "/v1/reservations", {**request})

    def reserve(self, **request: Unpack[ReserveRequest]) -> Reservation:
        """Reserve units.

        Args:
            sku: With quantity: the short form of one line.
            quantity: int
            lines: list[CartLine]
            ttl_seconds: How long the units are held.
            buyer_id: Who buys.
            reference: Anything of yours, such as an order number; it is returned unchanged.
            wait_ms: When there are no units: wait in line so long for some to come back, instead of being refused at once.
            key: Names the request, so that it can be repeated; without one the client makes it.
            at_least: With quantity: take as many as there are, from this number up to quantity.
        """
        return self._send("POST", "/v1/reservations", {**request}, keyed=True)

    def erase_buyer(self, **request: Unpack[EraseBuyerRequest]) -> ErasedBuyer:
        """Forget who a buyer is.

        Args:
            buyer_id: As in reservations.
        """
        return self._send("POST", "/v1/buyers/erase", {**request})

    def join_waitlist(self, **request: Unpack[JoinWaitlistRequest]) -> Reservation:
        """Wait for units of a SKU.

        Args:
            sku: str
            quantity: int
            buyer_id: Who waits.
            reference: Anything of yours; it is returned unchanged.
            ttl_seconds: How long the units are held once they have come, whatever the SKU's max_ttl_seconds.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return self._send("POST", "/v1/waitlist", {**request}, keyed=True)

    def get_reservation(self, id: str, **request: Unpack[GetReservationOptions]) -> Reservation:
        """Read a reservation.

        Args:
            id: The reservation's id.
        """
        return self._send("GET", "/v1/reservations/{id}", {**request, "id": id})

    def confirm(self, id: str, **request: Unpack[ConfirmOptions]) -> Reservation:
        """Confirm a reservation: its units are sold.

        Args:
            id: The reservation's id.
            lines: list[Line]
            key: Names the request, so that it can be repeated; without one the client makes it.
            if_match: Change only this version, as the ETag gave it; * is any.
        """
        return self._send("POST", "/v1/reservations/{id}/confirm", {**request, "id": id}, keyed=True)

    def cancel_key(self, **request: Unpack[CancelKeyRequest]) -> Reservation:
        """Cancel the reservation that was made with a key.

        Args:
            idempotency_key: Of the request that made the reservation.
            buyer_id: That request's, if it had one.
        """
        return self._send("POST", "/v1/reservations/cancel", {**request})

    def cancel(self, id: str, **request: Unpack[CancelOptions]) -> Reservation:
        """Cancel a reservation.

        Args:
            id: The reservation's id.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return self._send("POST", "/v1/reservations/{id}/cancel", {**request, "id": id}, keyed=True)

    def extend(self, id: str, **request: Unpack[ExtendOptions]) -> Reservation:
        """Extend a reservation.

        Args:
            id: The reservation's id.
            ttl_seconds: From now; at most the SKU's max_ttl_seconds.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return self._send("POST", "/v1/reservations/{id}/extend", {**request, "id": id}, keyed=True)

    def change(self, id: str, **request: Unpack[ChangeOptions]) -> Reservation:
        """Change an open reservation.

        Args:
            id: The reservation's id.
            if_match: Change only this version, as the ETag gave it; * is any.
            lines: The whole cart as it shall be.
            buyer_id: Another buyer: of a guest who has logged in.
            reference: At most 255 bytes.
            ttl_seconds: From now; never shortens.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return self._send("POST", "/v1/reservations/{id}/change", {**request, "id": id}, keyed=True)

    def exchange(self, id: str, **request: Unpack[ExchangeOptions]) -> Reservation:
        """Exchange units of a confirmed reservation.

        Args:
            id: The reservation's id.
            lines: What the order takes beside what it has.
            instead_of: What it gives up of the units that have not left.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return self._send("POST", "/v1/reservations/{id}/exchange", {**request, "id": id}, keyed=True)

    def return_(self, id: str, **request: Unpack[ReturnOptions]) -> Reservation | LateReturn:
        """Return units of a confirmed reservation.

        Args:
            id: The reservation's id.
            lines: list[Line]
            buyer_id: The reservation's buyer.
            from_: Literal["unshipped", "shipped"]
            disposition: Literal["resell", "write_off"]
            key: Names the request, so that it can be repeated; without one the client makes it.
            happened_at: When they came back, if not now.
        """
        return self._send("POST", "/v1/reservations/{id}/return", {**request, "id": id}, keyed=True)

    def ship(self, id: str, **request: Unpack[ShipOptions]) -> Reservation | LateReturn:
        """Tell that sold units have left the house.

        Args:
            id: The reservation's id.
            lines: list[Line]
            key: Names the request, so that it can be repeated; without one the client makes it.
            happened_at: When they left, if not now.
        """
        return self._send("POST", "/v1/reservations/{id}/ship", {**request, "id": id}, keyed=True)

    def availability(self, sku: str, **request: Unpack[AvailabilityOptions]) -> Availability:
        """Whether a SKU can be bought, and how many units.

        Args:
            sku: The SKU.
            consistency: strong: includes everything that was answered before the request.
        """
        return self._send("GET", "/v1/skus/{sku}/availability", {**request, "sku": sku})

    def list_availability(self, **request: Unpack[ListAvailabilityRequest]) -> AvailabilityPage:
        """Whether the SKUs with a prefix can be bought, and how many units of each.

        Args:
            prefix: Only SKUs that begin with this.
            limit: SKUs on the page.
            cursor: next_cursor of the page before.
        """
        return self._send("GET", "/v1/availability", {**request})

    def availabilities(self, **request: Unpack[AvailabilitiesRequest]) -> AvailabilityList:
        """Whether many SKUs can be bought, and how many units of each.

        Args:
            skus: list[str]
        """
        return self._send("POST", "/v1/availability", {**request})

    def create_purchase_token(self, **request: Unpack[CreatePurchaseTokenRequest]) -> PurchaseToken:
        """Make a purchase token.

        Args:
            sku: str
            buyer_id: Who may use the token.
        """
        return self._send("POST", "/v1/tokens", {**request})

    def admission(self, sku: str, **request: Unpack[AdmissionOptions]) -> Admission:
        """How many visitors a waiting room may let in.

        Args:
            sku: The SKU.
        """
        return self._send("GET", "/v1/skus/{sku}/admission", {**request, "sku": sku})

    def list_skus(self, **request: Unpack[ListSkusRequest]) -> SKUPage:
        """List SKUs.

        Args:
            prefix: Only SKUs that begin with this.
            limit: SKUs on the page.
            cursor: next_cursor of the page before.
            with_: available: each SKU also has its units for sale, for which all shards are asked.
            top: rate: instead of a page by name the SKUs that are asked for most, the busiest first, each with its rate.
            search: Words that must all be a part of the SKU or of the name of its product, in any case.
            filter: What all must be, with commas between: paused, sold_out, opens (later), ends, limited; each also with not_ before it.
            time_zone: Of the times in a table, such as Europe/Berlin; without it UTC.
        """
        return self._send("GET", "/v1/skus", {**request})

    def change_skus(self, **request: Unpack[ChangeSkusRequest]) -> BulkResult:
        """Do one thing with many SKUs.

        Args:
            dry_run: 1: change nothing, and answer which SKUs are selected.
            skus: list[str]
            prefix: Only SKUs that begin with this.
            search: Words that must all be a part of the SKU or of the name of its product, in any case.
            filter: What all must be, with commas between: paused, sold_out, opens (later), ends, limited; each also with not_ before it.
            all: All SKUs.
            without: SKUs that are left out of the selection.
            expect: Nothing is done unless so many are selected (412).
            paused: true pauses, false resumes.
            rules: A merge patch as for PATCH /v1/skus/{sku}, without components and metadata.
            delta: Units that came in for each, or with a minus that are gone.
            sold_before: All that was sold before has left the house.
            reference: Why, or of the delivery.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return self._send("POST", "/v1/bulk", {**request}, keyed=True)

    def undo_change(self, **request: Unpack[UndoChangeRequest]) -> BulkResult:
        """Take back a change of many SKUs.

        Args:
            id: Of the change, as its answer and the diary have it.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return self._send("POST", "/v1/bulk/undo", {**request}, keyed=True)

    def list_reservations(self, sku: str, **request: Unpack[ListReservationsOptions]) -> ReservationPage:
        """List the open reservations of a SKU.

        Args:
            sku: The SKU.
            buyer: Only those of this buyer.
            older_than: Only those made so many seconds ago or earlier.
            limit: Reservations on the page, at most 249.
            cursor: next_cursor of the page before.
            key: Only the one with this Idempotency-Key.
        """
        return self._send("GET", "/v1/skus/{sku}/reservations", {**request, "sku": sku})

    def release(self, sku: str, **request: Unpack[ReleaseOptions]) -> Reservation:
        """Give back what a buyer holds.

        Args:
            sku: The SKU.
            id: The reservation's id.
            reason: Why the buyer loses the units.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return self._send("POST", "/v1/skus/{sku}/reservations/{id}/release", {**request, "sku": sku}, keyed=True)

    def get_sku(self, sku: str, **request: Unpack[GetSkuOptions]) -> SKU:
        """Read a SKU.

        Args:
            sku: The SKU.
            consistency: strong: includes everything that was answered before the request.
        """
        return self._send("GET", "/v1/skus/{sku}", {**request, "sku": sku})

    def put_sku(self, sku: str, **request: Unpack[PutSkuOptions]) -> SKU | SKUVersion:
        """Create a SKU or replace its policy.

        Args:
            sku: The SKU.
            if_match: Change only this version, as the ETag gave it; * is any.
            if_none_match: Create, don't replace.
            on_hand: The units to begin with.
            safety_stock: Units withheld from sale; at creation at most on_hand.
            backorder_limit: So many units may be sold before they are there.
            low_at: With so few units left the event sku.low tells it; 0: never.
            max_per_reservation: The most units of the SKU in one reservation; 0: no limit.
            max_per_buyer: The most units that one buyer may hold and own; 0: no limit.
            default_ttl_seconds: How long a reservation holds that does not say.
            max_ttl_seconds: The longest time a reservation may ask for.
            late_confirm: What confirming an expired reservation does: take the units again if there are any, or refuse.
            sale_starts_at: Before this moment nothing can be reserved.
            sale_ends_at: From this moment on nothing can be reserved.
            watch: The SKU gets metric series of its own, stockade_watched_units.
            require_token: Reservations need a purchase token: see POST /v1/tokens.
            buyer_required: Reservations need a buyer_id, without which max_per_buyer does not hold.
            components: What one unit consists of, such as a lamp and two bulbs.
            metadata: Anything of yours, at most 4,096 bytes as canonical JSON (RFC 8785, numbers as they are written).
            key: Names the request, so that it can be repeated; without one the client makes it.
            expected_at: When more units are to come, for the shop window.
            limit_group: SKUs with the same name here share max_per_buyer, which each of them needs: the sizes and places of a product.
            max_hold_seconds: The longest time that a reservation holds units, from created_at and with all extensions; 0: no limit.
        """
        return self._send("PUT", "/v1/skus/{sku}", {**request, "sku": sku}, keyed=True)

    def patch_sku(self, sku: str, **request: Unpack[PatchSkuOptions]) -> SKU | SKUVersion:
        """Change a part of a SKU's policy.

        Args:
            sku: The SKU.
            if_match: Change only this version, as the ETag gave it; * is any.
            safety_stock: Units withheld from sale.
            backorder_limit: So many units may be sold before they are there.
            low_at: With so few units left the event sku.low tells it; 0: never.
            max_per_reservation: 0: no limit.
            max_per_buyer: 0: no limit.
            default_ttl_seconds: Not more than max_ttl_seconds.
            max_ttl_seconds: Not less than default_ttl_seconds.
            late_confirm: Literal["retake", "reject"] | None
            sale_starts_at: str | None
            sale_ends_at: str | None
            watch: bool | None
            require_token: bool | None
            buyer_required: bool | None
            components: What is held already stays as it is.
            metadata: Merged into the present one by the same rules.
            expected_at: When more units are to come, for the shop window.
            limit_group: SKUs with the same name here share max_per_buyer, which each of them needs: the sizes and places of a product.
            max_hold_seconds: The longest time that a reservation holds units, from created_at and with all extensions; 0: no limit.
        """
        return self._send("PATCH", "/v1/skus/{sku}", {**request, "sku": sku})

    def delete_sku(self, sku: str, **request: Unpack[DeleteSkuOptions]) -> None:
        """Delete a SKU.

        Args:
            sku: The SKU.
            if_match: Change only this version, as the ETag gave it; * is any.
        """
        return self._send("DELETE", "/v1/skus/{sku}", {**request, "sku": sku})

    def restock(self, sku: str, **request: Unpack[RestockOptions]) -> SKU | SKUVersion:
        """Add units.

        Args:
            sku: The SKU.
            quantity: int
            reference: At most 255 bytes.
            key: Names the request, so that it can be repeated; without one the client makes it.
            happened_at: When they came in, if not now.
        """
        return self._send("POST", "/v1/skus/{sku}/restock", {**request, "sku": sku}, keyed=True)

    def adjust(self, sku: str, **request: Unpack[AdjustOptions]) -> SKU | SKUVersion:
        """Correct the count.

        Args:
            sku: The SKU.
            delta: Units to add or, negative, to take away.
            reason: At most 255 bytes.
            key: Names the request, so that it can be repeated; without one the client makes it.
            happened_at: Since when it is like this, if not from now on.
        """
        return self._send("POST", "/v1/skus/{sku}/adjust", {**request, "sku": sku}, keyed=True)

    def move(self, sku: str, **request: Unpack[MoveOptions]) -> SKU | SKUVersion:
        """Put units aside for another SKU.

        Args:
            sku: The SKU.
            to_sku: str
            quantity: int
            back_at: When those that are not sold go back.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return self._send("POST", "/v1/skus/{sku}/move", {**request, "sku": sku}, keyed=True)

    def count(self, sku: str, **request: Unpack[CountOptions]) -> SKU | SKUVersion:
        """Bring in a count.

        Args:
            sku: The SKU.
            counted: Units that are in the house, also those that are sold and not shipped yet.
            booked: Instead of counted_at: booked of the SKU, read when the units were counted.
            reason: At most 255 bytes.
            key: Names the request, so that it can be repeated; without one the client makes it.
            counted_at: When they were counted: up to three days ago, exact to the second.
        """
        return self._send("POST", "/v1/skus/{sku}/count", {**request, "sku": sku}, keyed=True)

    def ship_sku(self, sku: str, **request: Unpack[ShipSkuOptions]) -> SKU | SKUVersion:
        """Tell that everything sold before a time has left the house.

        Args:
            sku: The SKU.
            sold_before: What was sold from this moment on is still in the house.
            happened_at: When the rest left, if not now.
        """
        return self._send("POST", "/v1/skus/{sku}/ship", {**request, "sku": sku})

    def pause(self, sku: str, **request: Unpack[PauseOptions]) -> SKU | SKUVersion:
        """Pause the sale.

        Args:
            sku: The SKU.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return self._send("POST", "/v1/skus/{sku}/pause", {**request, "sku": sku}, keyed=True)

    def resume(self, sku: str, **request: Unpack[ResumeOptions]) -> SKU | SKUVersion:
        """Resume the sale.

        Args:
            sku: The SKU.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return self._send("POST", "/v1/skus/{sku}/resume", {**request, "sku": sku}, keyed=True)

    def get_buyer(self, sku: str, **request: Unpack[GetBuyerOptions]) -> Buyer:
        """Read what a buyer's limit counts.

        Args:
            sku: The SKU.
            buyer: The buyer, as buyer_id in reservations.
        """
        return self._send("GET", "/v1/skus/{sku}/buyers/{buyer}", {**request, "sku": sku})

    def reset_buyer(self, sku: str, **request: Unpack[ResetBuyerOptions]) -> None:
        """Reset what a buyer's limit counts.

        Args:
            sku: The SKU.
            buyer: The buyer, as buyer_id in reservations.
        """
        return self._send("DELETE", "/v1/skus/{sku}/buyers/{buyer}", {**request, "sku": sku})

    def get_history(self, sku: str, **request: Unpack[GetHistoryOptions]) -> History:
        """Tell what has become of a SKU over time.

        Args:
            sku: The SKU.
            since: From when on; a day before until, if it is left out.
            until: Until when; now, if it is left out.
            step: Seconds that are added up, for at most 100000 rows.
        """
        return self._send("GET", "/v1/skus/{sku}/history", {**request, "sku": sku})

    def list_notes(self, **request: Unpack[ListNotesRequest]) -> Notes:
        """List who has changed what.

        Args:
            since: From when on; sixty days before until, if it is left out.
            until: Until when; now, if it is left out.
            sku: Only what was about this SKU, or may have been: of more than 100 SKUs that were changed at once not all are named.
            limit: Notes on the page.
            cursor: next_cursor of the page before.
        """
        return self._send("GET", "/v1/diary", {**request})

    def list_sales(self, **request: Unpack[ListSalesRequest]) -> SalesPage:
        """What became of all SKUs within a time.

        Args:
            since: From when; by default 24 hours before until.
            until: Until when; now, if it is left out.
            limit: SKUs on the page.
            cursor: next_cursor of the page before.
        """
        return self._send("GET", "/v1/sales", {**request})

    def get_skus(self, **request: Unpack[GetSkusRequest]) -> SKUList:
        """Read many SKUs.

        Args:
            skus: list[str]
        """
        return self._send("POST", "/v1/stock", {**request})

    def events(self, **request: Unpack[EventsRequest]) -> Iterator[Event]:
        """As watch, and lines with nothing but a cursor: the first one, and when there is nothing new.

        Args:
            after: Where to begin: behind the event that came with this cursor.
            sku: Only events of this SKU and of reservations that have it.
        """
        return self._follow("GET", "/v1/events", {**request})

    def watch(self, **request: Unpack[EventsRequest]) -> Iterator[TypedEvent]:
        """What happens, as it happens. Each event has a type and data."""
        return (cast(TypedEvent, event) for event in self.events(**request) if "type" in event)


class AsyncStockade(AsyncClient):
    """The same for asyncio."""

    async def find_reservations(self, **request: Unpack[FindReservationsRequest]) -> ReservationPage:
        """Find what somebody holds and has bought, or what was sold ahead.

        Args:
            buyer: Only those of this buyer.
            reference: Only those with this reference.
            limit: Reservations on the page, at most 249.
            cursor: next_cursor of the page before.
            key: Only the one that was made with this Idempotency-Key.
            preorders: Only those that were sold before their units had come.
            sku: Only those with this SKU.
            ended: 1: also those that expired or were canceled, within the retention.
            spelling: any: buyer and reference in any case, with # or without; part: also as a part of the text.
        """
        return await self._send("GET", "/v1/reservations", {**request})

    async def reserve(self, **request: Unpack[ReserveRequest]) -> Reservation:
        """Reserve units.

        Args:
            sku: With quantity: the short form of one line.
            quantity: int
            lines: list[CartLine]
            ttl_seconds: How long the units are held.
            buyer_id: Who buys.
            reference: Anything of yours, such as an order number; it is returned unchanged.
            wait_ms: When there are no units: wait in line so long for some to come back, instead of being refused at once.
            key: Names the request, so that it can be repeated; without one the client makes it.
            at_least: With quantity: take as many as there are, from this number up to quantity.
        """
        return await self._send("POST", "/v1/reservations", {**request}, keyed=True)

    async def erase_buyer(self, **request: Unpack[EraseBuyerRequest]) -> ErasedBuyer:
        """Forget who a buyer is.

        Args:
            buyer_id: As in reservations.
        """
        return await self._send("POST", "/v1/buyers/erase", {**request})

    async def join_waitlist(self, **request: Unpack[JoinWaitlistRequest]) -> Reservation:
        """Wait for units of a SKU.

        Args:
            sku: str
            quantity: int
            buyer_id: Who waits.
            reference: Anything of yours; it is returned unchanged.
            ttl_seconds: How long the units are held once they have come, whatever the SKU's max_ttl_seconds.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return await self._send("POST", "/v1/waitlist", {**request}, keyed=True)

    async def get_reservation(self, id: str, **request: Unpack[GetReservationOptions]) -> Reservation:
        """Read a reservation.

        Args:
            id: The reservation's id.
        """
        return await self._send("GET", "/v1/reservations/{id}", {**request, "id": id})

    async def confirm(self, id: str, **request: Unpack[ConfirmOptions]) -> Reservation:
        """Confirm a reservation: its units are sold.

        Args:
            id: The reservation's id.
            lines: list[Line]
            key: Names the request, so that it can be repeated; without one the client makes it.
            if_match: Change only this version, as the ETag gave it; * is any.
        """
        return await self._send("POST", "/v1/reservations/{id}/confirm", {**request, "id": id}, keyed=True)

    async def cancel_key(self, **request: Unpack[CancelKeyRequest]) -> Reservation:
        """Cancel the reservation that was made with a key.

        Args:
            idempotency_key: Of the request that made the reservation.
            buyer_id: That request's, if it had one.
        """
        return await self._send("POST", "/v1/reservations/cancel", {**request})

    async def cancel(self, id: str, **request: Unpack[CancelOptions]) -> Reservation:
        """Cancel a reservation.

        Args:
            id: The reservation's id.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return await self._send("POST", "/v1/reservations/{id}/cancel", {**request, "id": id}, keyed=True)

    async def extend(self, id: str, **request: Unpack[ExtendOptions]) -> Reservation:
        """Extend a reservation.

        Args:
            id: The reservation's id.
            ttl_seconds: From now; at most the SKU's max_ttl_seconds.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return await self._send("POST", "/v1/reservations/{id}/extend", {**request, "id": id}, keyed=True)

    async def change(self, id: str, **request: Unpack[ChangeOptions]) -> Reservation:
        """Change an open reservation.

        Args:
            id: The reservation's id.
            if_match: Change only this version, as the ETag gave it; * is any.
            lines: The whole cart as it shall be.
            buyer_id: Another buyer: of a guest who has logged in.
            reference: At most 255 bytes.
            ttl_seconds: From now; never shortens.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return await self._send("POST", "/v1/reservations/{id}/change", {**request, "id": id}, keyed=True)

    async def exchange(self, id: str, **request: Unpack[ExchangeOptions]) -> Reservation:
        """Exchange units of a confirmed reservation.

        Args:
            id: The reservation's id.
            lines: What the order takes beside what it has.
            instead_of: What it gives up of the units that have not left.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return await self._send("POST", "/v1/reservations/{id}/exchange", {**request, "id": id}, keyed=True)

    async def return_(self, id: str, **request: Unpack[ReturnOptions]) -> Reservation | LateReturn:
        """Return units of a confirmed reservation.

        Args:
            id: The reservation's id.
            lines: list[Line]
            buyer_id: The reservation's buyer.
            from_: Literal["unshipped", "shipped"]
            disposition: Literal["resell", "write_off"]
            key: Names the request, so that it can be repeated; without one the client makes it.
            happened_at: When they came back, if not now.
        """
        return await self._send("POST", "/v1/reservations/{id}/return", {**request, "id": id}, keyed=True)

    async def ship(self, id: str, **request: Unpack[ShipOptions]) -> Reservation | LateReturn:
        """Tell that sold units have left the house.

        Args:
            id: The reservation's id.
            lines: list[Line]
            key: Names the request, so that it can be repeated; without one the client makes it.
            happened_at: When they left, if not now.
        """
        return await self._send("POST", "/v1/reservations/{id}/ship", {**request, "id": id}, keyed=True)

    async def availability(self, sku: str, **request: Unpack[AvailabilityOptions]) -> Availability:
        """Whether a SKU can be bought, and how many units.

        Args:
            sku: The SKU.
            consistency: strong: includes everything that was answered before the request.
        """
        return await self._send("GET", "/v1/skus/{sku}/availability", {**request, "sku": sku})

    async def list_availability(self, **request: Unpack[ListAvailabilityRequest]) -> AvailabilityPage:
        """Whether the SKUs with a prefix can be bought, and how many units of each.

        Args:
            prefix: Only SKUs that begin with this.
            limit: SKUs on the page.
            cursor: next_cursor of the page before.
        """
        return await self._send("GET", "/v1/availability", {**request})

    async def availabilities(self, **request: Unpack[AvailabilitiesRequest]) -> AvailabilityList:
        """Whether many SKUs can be bought, and how many units of each.

        Args:
            skus: list[str]
        """
        return await self._send("POST", "/v1/availability", {**request})

    async def create_purchase_token(self, **request: Unpack[CreatePurchaseTokenRequest]) -> PurchaseToken:
        """Make a purchase token.

        Args:
            sku: str
            buyer_id: Who may use the token.
        """
        return await self._send("POST", "/v1/tokens", {**request})

    async def admission(self, sku: str, **request: Unpack[AdmissionOptions]) -> Admission:
        """How many visitors a waiting room may let in.

        Args:
            sku: The SKU.
        """
        return await self._send("GET", "/v1/skus/{sku}/admission", {**request, "sku": sku})

    async def list_skus(self, **request: Unpack[ListSkusRequest]) -> SKUPage:
        """List SKUs.

        Args:
            prefix: Only SKUs that begin with this.
            limit: SKUs on the page.
            cursor: next_cursor of the page before.
            with_: available: each SKU also has its units for sale, for which all shards are asked.
            top: rate: instead of a page by name the SKUs that are asked for most, the busiest first, each with its rate.
            search: Words that must all be a part of the SKU or of the name of its product, in any case.
            filter: What all must be, with commas between: paused, sold_out, opens (later), ends, limited; each also with not_ before it.
            time_zone: Of the times in a table, such as Europe/Berlin; without it UTC.
        """
        return await self._send("GET", "/v1/skus", {**request})

    async def change_skus(self, **request: Unpack[ChangeSkusRequest]) -> BulkResult:
        """Do one thing with many SKUs.

        Args:
            dry_run: 1: change nothing, and answer which SKUs are selected.
            skus: list[str]
            prefix: Only SKUs that begin with this.
            search: Words that must all be a part of the SKU or of the name of its product, in any case.
            filter: What all must be, with commas between: paused, sold_out, opens (later), ends, limited; each also with not_ before it.
            all: All SKUs.
            without: SKUs that are left out of the selection.
            expect: Nothing is done unless so many are selected (412).
            paused: true pauses, false resumes.
            rules: A merge patch as for PATCH /v1/skus/{sku}, without components and metadata.
            delta: Units that came in for each, or with a minus that are gone.
            sold_before: All that was sold before has left the house.
            reference: Why, or of the delivery.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return await self._send("POST", "/v1/bulk", {**request}, keyed=True)

    async def undo_change(self, **request: Unpack[UndoChangeRequest]) -> BulkResult:
        """Take back a change of many SKUs.

        Args:
            id: Of the change, as its answer and the diary have it.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return await self._send("POST", "/v1/bulk/undo", {**request}, keyed=True)

    async def list_reservations(self, sku: str, **request: Unpack[ListReservationsOptions]) -> ReservationPage:
        """List the open reservations of a SKU.

        Args:
            sku: The SKU.
            buyer: Only those of this buyer.
            older_than: Only those made so many seconds ago or earlier.
            limit: Reservations on the page, at most 249.
            cursor: next_cursor of the page before.
            key: Only the one with this Idempotency-Key.
        """
        return await self._send("GET", "/v1/skus/{sku}/reservations", {**request, "sku": sku})

    async def release(self, sku: str, **request: Unpack[ReleaseOptions]) -> Reservation:
        """Give back what a buyer holds.

        Args:
            sku: The SKU.
            id: The reservation's id.
            reason: Why the buyer loses the units.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return await self._send("POST", "/v1/skus/{sku}/reservations/{id}/release", {**request, "sku": sku}, keyed=True)

    async def get_sku(self, sku: str, **request: Unpack[GetSkuOptions]) -> SKU:
        """Read a SKU.

        Args:
            sku: The SKU.
            consistency: strong: includes everything that was answered before the request.
        """
        return await self._send("GET", "/v1/skus/{sku}", {**request, "sku": sku})

    async def put_sku(self, sku: str, **request: Unpack[PutSkuOptions]) -> SKU | SKUVersion:
        """Create a SKU or replace its policy.

        Args:
            sku: The SKU.
            if_match: Change only this version, as the ETag gave it; * is any.
            if_none_match: Create, don't replace.
            on_hand: The units to begin with.
            safety_stock: Units withheld from sale; at creation at most on_hand.
            backorder_limit: So many units may be sold before they are there.
            low_at: With so few units left the event sku.low tells it; 0: never.
            max_per_reservation: The most units of the SKU in one reservation; 0: no limit.
            max_per_buyer: The most units that one buyer may hold and own; 0: no limit.
            default_ttl_seconds: How long a reservation holds that does not say.
            max_ttl_seconds: The longest time a reservation may ask for.
            late_confirm: What confirming an expired reservation does: take the units again if there are any, or refuse.
            sale_starts_at: Before this moment nothing can be reserved.
            sale_ends_at: From this moment on nothing can be reserved.
            watch: The SKU gets metric series of its own, stockade_watched_units.
            require_token: Reservations need a purchase token: see POST /v1/tokens.
            buyer_required: Reservations need a buyer_id, without which max_per_buyer does not hold.
            components: What one unit consists of, such as a lamp and two bulbs.
            metadata: Anything of yours, at most 4,096 bytes as canonical JSON (RFC 8785, numbers as they are written).
            key: Names the request, so that it can be repeated; without one the client makes it.
            expected_at: When more units are to come, for the shop window.
            limit_group: SKUs with the same name here share max_per_buyer, which each of them needs: the sizes and places of a product.
            max_hold_seconds: The longest time that a reservation holds units, from created_at and with all extensions; 0: no limit.
        """
        return await self._send("PUT", "/v1/skus/{sku}", {**request, "sku": sku}, keyed=True)

    async def patch_sku(self, sku: str, **request: Unpack[PatchSkuOptions]) -> SKU | SKUVersion:
        """Change a part of a SKU's policy.

        Args:
            sku: The SKU.
            if_match: Change only this version, as the ETag gave it; * is any.
            safety_stock: Units withheld from sale.
            backorder_limit: So many units may be sold before they are there.
            low_at: With so few units left the event sku.low tells it; 0: never.
            max_per_reservation: 0: no limit.
            max_per_buyer: 0: no limit.
            default_ttl_seconds: Not more than max_ttl_seconds.
            max_ttl_seconds: Not less than default_ttl_seconds.
            late_confirm: Literal["retake", "reject"] | None
            sale_starts_at: str | None
            sale_ends_at: str | None
            watch: bool | None
            require_token: bool | None
            buyer_required: bool | None
            components: What is held already stays as it is.
            metadata: Merged into the present one by the same rules.
            expected_at: When more units are to come, for the shop window.
            limit_group: SKUs with the same name here share max_per_buyer, which each of them needs: the sizes and places of a product.
            max_hold_seconds: The longest time that a reservation holds units, from created_at and with all extensions; 0: no limit.
        """
        return await self._send("PATCH", "/v1/skus/{sku}", {**request, "sku": sku})

    async def delete_sku(self, sku: str, **request: Unpack[DeleteSkuOptions]) -> None:
        """Delete a SKU.

        Args:
            sku: The SKU.
            if_match: Change only this version, as the ETag gave it; * is any.
        """
        return await self._send("DELETE", "/v1/skus/{sku}", {**request, "sku": sku})

    async def restock(self, sku: str, **request: Unpack[RestockOptions]) -> SKU | SKUVersion:
        """Add units.

        Args:
            sku: The SKU.
            quantity: int
            reference: At most 255 bytes.
            key: Names the request, so that it can be repeated; without one the client makes it.
            happened_at: When they came in, if not now.
        """
        return await self._send("POST", "/v1/skus/{sku}/restock", {**request, "sku": sku}, keyed=True)

    async def adjust(self, sku: str, **request: Unpack[AdjustOptions]) -> SKU | SKUVersion:
        """Correct the count.

        Args:
            sku: The SKU.
            delta: Units to add or, negative, to take away.
            reason: At most 255 bytes.
            key: Names the request, so that it can be repeated; without one the client makes it.
            happened_at: Since when it is like this, if not from now on.
        """
        return await self._send("POST", "/v1/skus/{sku}/adjust", {**request, "sku": sku}, keyed=True)

    async def move(self, sku: str, **request: Unpack[MoveOptions]) -> SKU | SKUVersion:
        """Put units aside for another SKU.

        Args:
            sku: The SKU.
            to_sku: str
            quantity: int
            back_at: When those that are not sold go back.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return await self._send("POST", "/v1/skus/{sku}/move", {**request, "sku": sku}, keyed=True)

    async def count(self, sku: str, **request: Unpack[CountOptions]) -> SKU | SKUVersion:
        """Bring in a count.

        Args:
            sku: The SKU.
            counted: Units that are in the house, also those that are sold and not shipped yet.
            booked: Instead of counted_at: booked of the SKU, read when the units were counted.
            reason: At most 255 bytes.
            key: Names the request, so that it can be repeated; without one the client makes it.
            counted_at: When they were counted: up to three days ago, exact to the second.
        """
        return await self._send("POST", "/v1/skus/{sku}/count", {**request, "sku": sku}, keyed=True)

    async def ship_sku(self, sku: str, **request: Unpack[ShipSkuOptions]) -> SKU | SKUVersion:
        """Tell that everything sold before a time has left the house.

        Args:
            sku: The SKU.
            sold_before: What was sold from this moment on is still in the house.
            happened_at: When the rest left, if not now.
        """
        return await self._send("POST", "/v1/skus/{sku}/ship", {**request, "sku": sku})

    async def pause(self, sku: str, **request: Unpack[PauseOptions]) -> SKU | SKUVersion:
        """Pause the sale.

        Args:
            sku: The SKU.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return await self._send("POST", "/v1/skus/{sku}/pause", {**request, "sku": sku}, keyed=True)

    async def resume(self, sku: str, **request: Unpack[ResumeOptions]) -> SKU | SKUVersion:
        """Resume the sale.

        Args:
            sku: The SKU.
            key: Names the request, so that it can be repeated; without one the client makes it.
        """
        return await self._send("POST", "/v1/skus/{sku}/resume", {**request, "sku": sku}, keyed=True)

    async def get_buyer(self, sku: str, **request: Unpack[GetBuyerOptions]) -> Buyer:
        """Read what a buyer's limit counts.

        Args:
            sku: The SKU.
            buyer: The buyer, as buyer_id in reservations.
        """
        return await self._send("GET", "/v1/skus/{sku}/buyers/{buyer}", {**request, "sku": sku})

    async def reset_buyer(self, sku: str, **request: Unpack[ResetBuyerOptions]) -> None:
        """Reset what a buyer's limit counts.

        Args:
            sku: The SKU.
            buyer: The buyer, as buyer_id in reservations.
        """
        return await self._send("DELETE", "/v1/skus/{sku}/buyers/{buyer}", {**request, "sku": sku})

    async def get_history(self, sku: str, **request: Unpack[GetHistoryOptions]) -> History:
        """Tell what has become of a SKU over time.

        Args:
            sku: The SKU.
            since: From when on; a day before until, if it is left out.
            until: Until when; now, if it is left out.
            step: Seconds that are added up, for at most 100000 rows.
        """
        return await self._send("GET", "/v1/skus/{sku}/history", {**request, "sku": sku})

    async def list_notes(self, **request: Unpack[ListNotesRequest]) -> Notes:
        """List who has changed what.

        Args:
            since: From when on; sixty days before until, if it is left out.
            until: Until when; now, if it is left out.
            sku: Only what was about this SKU, or may have been: of more than 100 SKUs that were changed at once not all are named.
            limit: Notes on the page.
            cursor: next_cursor of the page before.
        """
        return await self._send("GET", "/v1/diary", {**request})

    async def list_sales(self, **request: Unpack[ListSalesRequest]) -> SalesPage:
        """What became of all SKUs within a time.

        Args:
            since: From when; by default 24 hours before until.
            until: Until when; now, if it is left out.
            limit: SKUs on the page.
            cursor: next_cursor of the page before.
        """
        return await self._send("GET", "/v1/sales", {**request})

    async def get_skus(self, **request: Unpack[GetSkusRequest]) -> SKUList:
        """Read many SKUs.

        Args:
            skus: list[str]
        """
        return await self._send("POST", "/v1/stock", {**request})

    def events(self, **request: Unpack[EventsRequest]) -> AsyncIterator[Event]:
        """As watch, and lines with nothing but a cursor: the first one, and when there is nothing new.

        Args:
            after: Where to begin: behind the event that came with this cursor.
            sku: Only events of this SKU and of reservations that have it.
        """
        return self._follow("GET", "/v1/events", {**request})

    def watch(self, **request: Unpack[EventsRequest]) -> AsyncIterator[TypedEvent]:
        """What happens, as it happens. Each event has a type and data."""
        return (cast(TypedEvent, event) async for event in self.events(**request) if "type" in event)


__all__ = [
    "AsyncStockade",
    "Stockade",
    "TypedEvent",
    "Admission",
    "Availability",
    "AvailabilityList",
    "AvailabilityPage",
    "AvailabilityShard",
    "AvailabilityTotal",
    "Borrowed",
    "Bucket",
    "BulkReason",
    "BulkResult",
    "Buyer",
    "CartLine",
    "Component",
    "ErasedBuyer",
    "Event",
    "EventData",
    "FieldError",
    "HeldLine",
    "History",
    "HistoryRow",
    "ImportColumn",
    "ImportOption",
    "ImportPart",
    "ImportReading",
    "LateReturn",
    "Line",
    "Note",
    "Notes",
    "Problem",
    "ProblemCode",
    "PurchaseToken",
    "Reservation",
    "ReservationPage",
    "SKU",
    "SKUList",
    "SKUPage",
    "SKUSale",
    "SKUSummary",
    "SKUVersion",
    "SalesPage",
    "ShardReadiness",
    "Shortage",
    "FindReservationsRequest",
    "ReserveRequest",
    "EraseBuyerRequest",
    "JoinWaitlistRequest",
    "GetReservationRequest",
    "ConfirmRequest",
    "CancelKeyRequest",
    "CancelRequest",
    "ExtendRequest",
    "ChangeRequest",
    "ExchangeRequest",
    "ReturnRequest",
    "ShipRequest",
    "AvailabilityRequest",
    "ListAvailabilityRequest",
    "AvailabilitiesRequest",
    "CreatePurchaseTokenRequest",
    "AdmissionRequest",
    "ListSkusRequest",
    "ChangeSkusRequest",
    "UndoChangeRequest",
    "ListReservationsRequest",
    "ReleaseRequest",
    "GetSkuRequest",
    "PutSkuRequest",
    "PatchSkuRequest",
    "DeleteSkuRequest",
    "RestockRequest",
    "AdjustRequest",
    "MoveRequest",
    "CountRequest",
    "ShipSkuRequest",
    "PauseRequest",
    "ResumeRequest",
    "GetBuyerRequest",
    "ResetBuyerRequest",
    "GetHistoryRequest",
    "ListNotesRequest",
    "ListSalesRequest",
    "GetSkusRequest",
    "EventsRequest",
]
