"""Leaves out the extras that would cost a buyer the shoes, and remembers why, so that the checkout page can say so."""

import json
from sqlite3 import Row
from typing import Literal

from catalog import catalog_price
from checkout import Checkouts
from database import Database
from stockade import Line, StockadeError

Reason = Literal["waitlist", "sold-out", "not-on-sale", "over-limit"]

# These are the rejections that an extra can cause.
REASON_OF_REJECTION: dict[str, Reason] = {
    "insufficient-stock": "sold-out",
    "sku-paused": "not-on-sale",
    "sale-not-open": "not-on-sale",
    "sku-not-found": "not-on-sale",
    "buyer-limit-exceeded": "over-limit",
}


def reserve_cart(checkouts: Checkouts, order_id: str, buyer_id: str, lines: list[Line]) -> Row:
    """Starts or edits a checkout. If Stockade rejects the cart, it tries the first line without the extras."""
    shoes, *extras = lines
    row = checkouts.start(order_id, buyer_id, lines, catalog_price(lines))
    if has_cart(row, lines):
        if row["revision"] > 1:
            checkouts.db.query("DELETE FROM omissions WHERE checkout_id = ?", row["id"])
        return row
    rejection = row["reason"]
    reason = REASON_OF_REJECTION.get(rejection)
    if not extras or not reason or (reason == "sold-out" and are_in_stock(checkouts, extras)):
        return row
    row = checkouts.start(order_id, buyer_id, [shoes], catalog_price([shoes]))
    if has_cart(row, [shoes]):
        record_omission(checkouts.db, row["id"], reason)
        if row["state"] == "reserved" and row["reason"] == rejection:  # The edit added nothing but the extras.
            checkouts.save(row, {"reason": None})
    return checkouts.get(row["id"])


def has_cart(row: Row, lines: list[Line]) -> bool:
    return row["state"] != "failed" and json.loads(row["lines"]) == lines


def are_in_stock(checkouts: Checkouts, lines: list[Line]) -> bool:
    """Reports whether all lines are known to have their units. A cached read could show units that are just gone."""
    try:
        return all(checkouts.stockade.availability(line["sku"], consistency="strong")["available"] >= line["quantity"]
                   for line in lines)
    except StockadeError:
        return False


def record_omission(db: Database, checkout_id: str, reason: Reason) -> None:
    db.query("INSERT OR REPLACE INTO omissions VALUES (?, ?)", checkout_id, reason)


def find_omission(db: Database, row: Row) -> Reason | None:
    """Returns the reason, until the buyer edits the cart or pays for it."""
    if row["payment_id"] or row["state"] == "failed":
        return None
    found = db.query("SELECT reason FROM omissions WHERE checkout_id = ?", row["id"])
    return found[0]["reason"] if found else None
