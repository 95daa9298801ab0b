"""Serves a buyer at the buyer's turn. Stockade computes and enforces the turns, so the shop keeps no queue."""

from sqlite3 import Row
from typing import Literal, TypedDict

from catalog import MAX_PAIRS, catalog_price
from flash_sale import FlashSaleCheckouts
from live_stock import has_ended, is_gone, offers_waitlist, unix_ms
from omissions import record_omission, reserve_cart
from replacement import require_consent
from stockade import Line, StockadeError


class Early(TypedDict):
    outcome: Literal["early"]
    turn_ms: int  # In Unix time.


class Served(TypedDict):
    """The buyer has a checkout, whose page shows the reservation, the waitlist entry or the reason for a rejection."""

    outcome: Literal["checkout"]
    checkout_id: str


class TooFew(TypedDict):
    """Fewer pairs are left than the buyer wants. The buyer chooses between those pairs and the waitlist."""

    outcome: Literal["too-few"]
    pairs_left: int


class NotServed(TypedDict):
    outcome: Literal["gone", "ended", "retry"]


Outcome = Early | Served | TooFew | NotServed


def take_turn(checkouts: FlashSaleCheckouts, order_id: str, buyer_id: str, lines: list[Line],
              wants_waitlist: bool = False) -> Outcome:
    """Reserves the cart, or joins the waitlist of its first line. A call before the buyer's turn writes nothing.

    If other lines are unavailable, or the buyer joins the waitlist, the checkout has only the first line, and says why.
    With wants_waitlist, the buyer joins even if too few pairs are left, or all are paid for, and waits for a restock.
    """
    shoes = lines[0]
    if shoes["quantity"] > MAX_PAIRS:  # Stockade would report this only at the turn.
        raise ValueError(f"The order exceeds the limit per buyer. Choose a quantity of at most {MAX_PAIRS}.")
    require_consent(checkouts, order_id, buyer_id, lines)
    if existing := checkouts.find(order_id, buyer_id):  # The buyer may already have the last pair, or an entry.
        is_sold_out = existing["state"] in ("joining", "waiting")
    else:
        try:
            availability = checkouts.stockade.availability(shoes["sku"], buyer_id=buyer_id)
        except StockadeError as error:
            return {"outcome": "gone" if error.code == "sku-not-found" else "retry"}
        if has_ended(availability):  # This includes a buyer whose turn lies after the end.
            return {"outcome": "ended"}
        if turn_ms := unix_ms(availability.get("opens_at")):
            return {"outcome": "early", "turn_ms": turn_ms}
        if availability["status"] == "paused":
            return {"outcome": "retry"}
        if is_gone(availability) and not (wants_waitlist and offers_waitlist(availability)):
            return {"outcome": "gone"}
        is_sold_out = availability["sold_out"]

    if not is_sold_out:
        row = reserve_cart(checkouts, order_id, buyer_id, lines)
        if not lacks_stock(row):
            return outcome_of(row)
        try:  # A cached read could still show the pairs that the cart has just missed.
            pairs_left = checkouts.stockade.availability(shoes["sku"], consistency="strong")["available"]
        except StockadeError:
            return {"outcome": "retry"}
        if 0 < pairs_left < shoes["quantity"] and not wants_waitlist:
            return {"outcome": "too-few", "pairs_left": pairs_left}
    row = checkouts.join_waitlist(order_id, buyer_id, shoes, catalog_price([shoes]))
    if len(lines) > 1:
        record_omission(checkouts.db, row["id"], "waitlist")
    return outcome_of(row)


def lacks_stock(row: Row) -> bool:
    return (row["state"], row["reason"]) == ("failed", "insufficient-stock")


def outcome_of(row: Row) -> Outcome:
    match row["state"], row["reason"]:
        case ("reserving" | "joining" | "canceling" | "voiding", _) | ("failed", "sale-not-open" | "sku-paused"):
            return {"outcome": "retry"}
        case "failed", "waitlist-full":
            return {"outcome": "gone"}
        case _:
            return {"outcome": "checkout", "checkout_id": row["id"]}
