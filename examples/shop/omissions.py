"""Remembers why a buyer's turn has left the socks out of a cart, so that the checkout page can say so."""

from sqlite3 import Row
from typing import Literal

from database import Database

Reason = Literal["waitlist", "sold-out"]


def record_omission(db: Database, checkout_id: str, reason: Reason) -> None:
    db.query("INSERT INTO omissions VALUES (?, ?) ON CONFLICT DO NOTHING", checkout_id, reason)


def find_omission(db: Database, row: Row) -> Reason | None:
    """Returns the reason, until the buyer edits the cart or pays for it."""
    if row["revision"] > 1 or row["payment_id"] or row["state"] == "failed":
        return None
    found = db.query("SELECT reason FROM omissions WHERE checkout_id = ?", row["id"])
    return found[0]["reason"] if found else None
