"""Serves a buyer at the buyer's turn. Stockade computes and enforces the turns, so the shop keeps no queue."""

from sqlite3 import Row
from typing import Literal, TypedDict

from catalog import MAX_PAIRS, catalog_price
from flash_sale import FlashSaleCheckouts
from live_stock import has_ended, is_gone, offers_waitlist, unix_ms
from stockade import Line, StockadeError


class Early(TypedDict):
    outcome: Literal["early"]
    turn_ms: int  # In Unix time.


class Served(TypedDict):
    """The buyer has a checkout, whose page shows the reservation, the waitlist entry or the reason for a rejection."""

    outcome: Literal["checkout"]
    checkout_id: str


class NotServed(TypedDict):
    outcome: Literal["gone", "ended", "retry"]


Outcome = Early | Served | NotServed


def take_turn(checkouts: FlashSaleCheckouts, order_id: str, buyer_id: str, lines: list[Line],
              wants_waitlist: bool = False) -> Outcome:
    """Reserves the cart, or joins the waitlist of its first line. A call before the buyer's turn writes nothing.

    With wants_waitlist, the buyer joins even if all pairs are paid for, and waits for a restock.
    """
    shoes = lines[0]
    if shoes["quantity"] > MAX_PAIRS:  # Stockade would report this only at the turn.
        raise ValueError(f"The order exceeds the limit per buyer. Choose a quantity of at most {MAX_PAIRS}.")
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
        row = checkouts.start(order_id, buyer_id, lines, catalog_price(lines))
        if (row["state"], row["reason"]) != ("failed", "insufficient-stock"):
            return outcome_of(row)
    return outcome_of(checkouts.join_waitlist(order_id, buyer_id, shoes, catalog_price([shoes])))


def outcome_of(row: Row) -> Outcome:
    match row["state"], row["reason"]:
        case ("reserving" | "joining" | "canceling" | "voiding", _) | ("failed", "sale-not-open" | "sku-paused"):
            return {"outcome": "retry"}
        case "failed", "waitlist-full":
            return {"outcome": "gone"}
        case _:
            return {"outcome": "checkout", "checkout_id": row["id"]}
