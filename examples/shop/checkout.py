"""A checkout that charges a buyer once, and only for units that the buyer gets.

docs/selling/crash-safe-checkout.md explains it.
"""

import json
import logging
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from sqlite3 import Row
from typing import ClassVar

from database import Database
from locks import Locks
from payments import Payments
from stockade import Line, Reservation, Stockade, StockadeError

SCHEMA = Path(__file__).with_name("schema.sql").read_text()

# A payment that began in time can finish this long after the cart has expired.
PAYMENT_GRACE_SECONDS = 300

Changes = dict[str, object]  # New values for the columns of a checkout.


class OrderBusy(Exception):
    """The order or the buyer has a checkout for another cart, and that checkout cannot be edited in its state."""

    def __init__(self, checkout_id: str) -> None:
        super().__init__(checkout_id)
        self.checkout_id = checkout_id


def new_key() -> str:
    return uuid.uuid4().hex


def expiry(reservation: Reservation) -> float:
    return datetime.fromisoformat(reservation["expires_at"].replace("Z", "+00:00")).timestamp()


def if_match(row: Row) -> str:
    return f'"{row["revision"]}"'


def deadline(row: Row) -> float:
    return row["expires_at"] + (PAYMENT_GRACE_SECONDS if row["payment_key"] else 0)


@dataclass
class Checkouts:
    db: Database
    stockade: Stockade
    payments: Payments
    ttl_seconds: int
    now: Callable[[], float] = time.time
    locks: Locks = field(default_factory=Locks)

    # No confirmation can be in progress in these states, so the buyer or the deadline can end the checkout.
    UNPAID: ClassVar[set[str]] = {"reserving", "reserved", "changing", "extending", "authorizing"}

    def start(self, order_id: str, buyer_id: str, lines: list[Line], amount: int, state: str = "reserving") -> Row:
        cart: Changes = {"buyer_id": buyer_id, "lines": json.dumps(lines), "amount": amount}
        while True:
            if existing := self.find(order_id, buyer_id):
                row = self.edit(existing["id"], cart)
                if row["state"] != "failed":
                    return row
            elif created := self.db.query(
                    "INSERT INTO checkouts (id, order_id, buyer_id, lines, amount, state, expires_at, request_key)"
                    " VALUES (?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING RETURNING id",
                    new_key(), order_id, *cart.values(), state, self.now() + self.ttl_seconds, new_key()):
                return self.advance(created[0]["id"])

    def pay(self, checkout_id: str, card: str, revision: int) -> Row:
        row = self.get(checkout_id)
        if row["state"] == "reserved" and not self.is_overdue(row):
            payment: Changes = {"state": "extending", "card": card, "payment_key": new_key(), "reason": None}
            self.save(row, payment if revision == row["revision"] else {"reason": "cart-changed"})
        return self.advance(checkout_id)

    def leave(self, checkout_id: str) -> Row:
        while (row := self.get(checkout_id))["state"] in self.UNPAID:
            self.save(row, self.give_up(row, "left"))
        return self.advance(checkout_id)

    def work(self) -> None:
        """Continues the unfinished checkouts, those with a payment first, and ends the expired ones."""
        rows = self.db.query("SELECT id FROM checkouts WHERE state LIKE '%ing' ORDER BY payment_key IS NULL")
        rows += self.db.query("SELECT id FROM checkouts WHERE state = 'reserved' AND expires_at <= ?", self.now())
        with ThreadPoolExecutor(16) as pool:
            list(pool.map(self.advance, [row["id"] for row in rows if not self.locks[row["id"]].locked()]))

    def take_step(self, row: Row) -> Changes | None:
        match row["state"]:
            case "reserving":
                reservation = self.reserve(row)
                if row["payment_id"]:  # This reservation replaces a lost one.
                    return {"state": "confirming", "reservation_id": reservation["id"], "revision": 1}
                return {"state": "reserved", "reservation_id": reservation["id"], "expires_at": expiry(reservation)}
            case "changing":
                return self.change(row)
            case "extending":
                self.stockade.extend(row["reservation_id"], ttl_seconds=self.ttl_seconds)
                return {"state": "authorizing"}
            case "authorizing":
                payment_id, status = self.payments.authorize(row["card"], row["amount"], row["id"], row["payment_key"])
                if status in ("authorized", "captured"):  # Another process may have captured it.
                    return {"state": "confirming", "payment_id": payment_id}
                if status == "declined":
                    return {"state": "reserved", "payment_key": None, "reason": "card-declined"}
                return None
            case "confirming":
                self.stockade.confirm(row["reservation_id"], if_match=if_match(row))
                return {"state": "capturing"}
            case "capturing":
                if self.payments.capture(row["payment_id"]):
                    return {"state": "paid"}
                return {"state": "returning", "reason": "capture-declined"}
            case _:
                return self.take_step_back(row)

    def reserve(self, row: Row) -> Reservation:
        return self.stockade.reserve(lines=json.loads(row["lines"]), buyer_id=row["buyer_id"],
                                     reference=row["order_id"], ttl_seconds=self.ttl_seconds, key=row["request_key"])

    def give_up(self, row: Row, reason: str | None) -> Changes:
        return {"state": "abandoning" if row["state"] == "authorizing" else "canceling", "reason": reason}

    def take_step_back(self, row: Row) -> Changes | None:
        match row["state"]:
            case "abandoning":  # A payment may exist. Repeating the call is the way to learn its ID.
                payment_id, _ = self.payments.authorize(row["card"], row["amount"], row["id"], row["payment_key"])
                return {"state": "canceling", "payment_id": payment_id}
            case "canceling":
                if row["reservation_id"]:
                    self.stockade.cancel(row["reservation_id"])
                else:  # The response to the reserve request may have been lost.
                    self.stockade.cancel_key(idempotency_key=row["request_key"], buyer_id=row["buyer_id"])
                return {"state": "voiding"}
            case "returning":
                self.stockade.return_(row["reservation_id"], from_="unshipped", key=row["id"] + "-unpaid")
                return {"state": "voiding"}
            case "voiding":
                if row["payment_id"]:
                    self.payments.void(row["payment_id"])
                return {"state": "failed"}
            case _:
                return None

    def after_error(self, row: Row, error: StockadeError) -> Changes | None:
        is_paused = error.kind == "temporary" and error.code == "sku-paused"
        is_invalid_edit = row["state"] == "changing" and error.code in ("sku-not-found", "invalid-request")
        if not (error.kind == "rejected" or is_paused or is_invalid_edit):
            raise error
        match row["state"], error.code:
            case "changing", _:
                return self.after_rejected_change(row, error)
            case "extending", "reservation-expired" | "reservation-not-found":
                return {"state": "authorizing"}  # The buyer clicked in time, and the units may still be available.
            case "confirming", "reservation-not-found":  # It was purged, or lost in a restore.
                return {"state": "reserving", "reservation_id": None, "request_key": new_key()}
            case "confirming", "sku-paused" if not self.is_overdue(row):
                return None
            case "canceling", "reservation-confirmed" if row["reason"] == "sku-paused":
                return {"state": "confirming", "reason": None}  # A delayed confirmation has succeeded.
            case "canceling", "reservation-not-found":
                return {"state": "voiding"}
            case state, code if state in self.UNPAID or state == "confirming":
                return self.give_up(row, code)
            case _:
                raise error

    def edit(self, checkout_id: str, cart: Changes) -> Row:
        while True:
            row = self.advance(checkout_id)
            if row["state"] == "failed" or all(row[name] == value for name, value in cart.items()):
                return row
            if row["state"] != "reserved":
                raise OrderBusy(checkout_id)
            if self.save(row, {"state": "changing", "new_cart": json.dumps(cart), "request_key": new_key()}):
                return self.advance(checkout_id)

    def change(self, row: Row) -> Changes:
        cart = json.loads(row["new_cart"])
        reservation = self.stockade.change(row["reservation_id"], lines=json.loads(cart["lines"]),
                                           buyer_id=cart["buyer_id"], if_match=if_match(row), key=row["request_key"])
        expires_at = min(row["expires_at"], expiry(reservation))  # An added SKU can have a shorter TTL.
        return {"state": "reserved", **cart, "revision": row["revision"] + 1, "expires_at": expires_at,
                "new_cart": None, "reason": None}

    def after_rejected_change(self, row: Row, error: StockadeError) -> Changes:
        if error.code in ("reservation-expired", "reservation-canceled", "reservation-not-found",
                          "precondition-failed", "buyer-counted-elsewhere"):
            return self.give_up(row, error.code)
        return {"state": "reserved", "new_cart": None, "reason": error.code}

    def advance(self, checkout_id: str) -> Row:
        with self.locks[checkout_id]:
            while changes := self.try_step(row := self.get(checkout_id)):
                self.save(row, changes)
            return row

    def try_step(self, row: Row) -> Changes | None:
        if row["state"] in self.UNPAID and self.is_overdue(row):
            return self.give_up(row, "expired")
        try:
            try:
                return self.take_step(row)
            except StockadeError as error:
                return self.after_error(row, error)
        except Exception as error:
            logging.warning("checkout %s stays in state %s: %r", row["id"], row["state"], error)
            return None

    def save(self, row: Row, changes: Changes) -> bool:
        """Saves the changes, unless another thread or process has changed the row since it was read."""
        columns = ", ".join(f"{name} = ?" for name in changes)
        return bool(self.db.query(
            f"UPDATE checkouts SET {columns}, version = version + 1, updated_at = CURRENT_TIMESTAMP"
            " WHERE id = ? AND version = ? RETURNING id", *changes.values(), row["id"], row["version"]))

    def end_if_released(self, row: Row, reservation: Reservation) -> Row:
        """Ends a checkout whose cart staff have released. Otherwise, the buyer would learn of it only after paying."""
        if row["state"] != "reserved" or reservation["status"] != "canceled":
            return row
        self.save(row, self.give_up(row, "reservation-canceled"))
        return self.advance(row["id"])

    def is_overdue(self, row: Row) -> bool:
        return self.now() >= deadline(row)

    def get(self, checkout_id: str) -> Row:
        return self.db.query("SELECT * FROM checkouts WHERE id = ?", checkout_id)[0]

    def find(self, order_id: str, buyer_id: str) -> Row | None:
        """Returns the live checkout of the order, or else an unpaid checkout that the buyer began on another device."""
        if of_order := self.db.query("SELECT * FROM checkouts WHERE order_id = ? AND state != 'failed'", order_id):
            return of_order[0]
        of_buyer = self.db.query("SELECT * FROM checkouts WHERE buyer_id = ?", buyer_id)
        return next((row for row in of_buyer if row["state"] in self.UNPAID), None)
