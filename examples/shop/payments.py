"""A mock payment provider. Like a real one, it has its own database and accepts idempotency keys."""

import sqlite3
import uuid
from pathlib import Path

from database import Database

TEST_CARDS = {
    "good": "Succeeds",
    "declined": "Is declined",
    "bank": "Waits for approval at the bank",
    "timeout": "Succeeds, but the provider's responses time out",
    "capture-declined": "Is authorized, but the capture is declined",
}

SCHEMA = """
CREATE TABLE IF NOT EXISTS payments (
  id TEXT PRIMARY KEY, key TEXT UNIQUE, reference TEXT, card TEXT, amount INTEGER, status TEXT
);
CREATE INDEX IF NOT EXISTS by_reference ON payments (reference);
"""


class Payments:
    """Every method is safe to repeat, and raises an exception if its outcome is unknown."""

    def __init__(self, path: Path) -> None:
        self.db = Database(path, SCHEMA)

    def authorize(self, card: str, amount: int, reference: str, key: str) -> tuple[str, str]:
        """Holds the money, once per key. Returns the payment's ID and its current status."""
        new_id = "pay-" + uuid.uuid4().hex[:12]
        status = {"declined": "declined", "bank": "pending"}.get(card, "authorized")
        self.db.query("INSERT INTO payments VALUES (?, ?, ?, ?, ?, ?) ON CONFLICT (key) DO NOTHING",
                      new_id, key, reference, card, amount, status)
        [payment] = self.db.query("SELECT * FROM payments WHERE key = ?", key)
        if card == "timeout" and payment["id"] == new_id:
            raise TimeoutError("the payment provider did not respond")
        return payment["id"], payment["status"]

    def capture(self, payment_id: str) -> bool:
        """Takes the money. Returns False if the money can never be taken."""
        before = self.get(payment_id)
        if before["card"] != "capture-declined":
            self.set_status(payment_id, "authorized", "captured")
        if before["card"] == "timeout" and before["status"] == "authorized":
            raise TimeoutError("the payment provider did not respond")
        return self.get(payment_id)["status"] == "captured"

    def void(self, payment_id: str) -> None:
        """Releases money that was not captured."""
        self.set_status(payment_id, "pending", "voided")
        self.set_status(payment_id, "authorized", "voided")

    def refund(self, payment_id: str) -> None:
        """Refunds the remaining balance. Staff may already have refunded a part at the provider."""
        self.set_status(payment_id, "captured", "refunded")

    def approve(self, reference: str) -> None:
        """Stands in for the buyer, who approves the pending payment at the bank."""
        for payment in self.find(reference):
            self.set_status(payment["id"], "pending", "authorized")

    def get(self, payment_id: str) -> sqlite3.Row:
        return self.db.query("SELECT * FROM payments WHERE id = ?", payment_id)[0]

    def find(self, reference: str) -> list[sqlite3.Row]:
        return self.db.query("SELECT * FROM payments WHERE reference = ? ORDER BY rowid", reference)

    def set_status(self, payment_id: str, old: str, new: str) -> None:
        self.db.query("UPDATE payments SET status = ? WHERE id = ? AND status = ?", new, payment_id, old)
