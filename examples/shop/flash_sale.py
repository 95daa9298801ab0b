"""Extends the checkout with purchase tokens, the wait queue and the waitlist. See docs/guides/flash-sale.md.

A checkout on the waitlist begins with other states: joining → waiting → reserved. An offer is short until the buyer
has seen it, so that a buyer who has left does not keep a unit from the next one for long.
"""

import json
from contextlib import suppress
from dataclasses import dataclass, field, replace
from sqlite3 import Row

from checkout import Changes, Checkouts, expiry, new_key
from stockade import Line, Reservation, StockadeError

PURCHASE_TOKEN_PREFIX = "pt_"
STATES_WITH_TOKEN = ("reserving", "joining")
OFFER_SECONDS = 60
UNSEEN_OFFER = "offered"  # The reason of a reserved checkout whose offer has not been extended.


@dataclass(kw_only=True)
class FlashSaleCheckouts(Checkouts):
    limit_group: str  # The product to which purchase tokens admit a buyer.
    wait_ms: int = 0
    # The last known position of each waiting checkout. The worker reads the entries anyway, so pages need not.
    places: dict[str, int | None] = field(default_factory=dict[str, int | None])

    UNPAID = Checkouts.UNPAID | {"joining", "waiting"}

    def join_waitlist(self, order_id: str, buyer_id: str, line: Line, amount: int) -> Row:
        """Starts a checkout on the waitlist. If the buyer has a reserved cart, it tries to edit that cart instead."""
        return self.start(order_id, buyer_id, [line], amount, state="joining")

    def extend_offer(self, row: Row) -> Row:
        """Gives a buyer who has come for an offer the usual time to pay. It changes no other checkout."""
        if (row["state"], row["reason"]) != ("reserved", UNSEEN_OFFER):
            return row
        with suppress(StockadeError):  # The buyer's next page view tries again.
            offer = self.stockade.extend(row["reservation_id"], ttl_seconds=self.ttl_seconds)
            self.save(row, {"expires_at": expiry(offer), "reason": None})
        return self.get(row["id"])

    def work(self) -> None:
        Checkouts.work(replace(self, wait_ms=0))  # Waiting for stock would delay the other checkouts.
        for checkout_id in list(self.places):
            if self.get(checkout_id)["state"] != "waiting":
                self.places.pop(checkout_id, None)

    def take_step(self, row: Row) -> Changes | None:
        if row["state"] in STATES_WITH_TOKEN and not row["request_key"].startswith(PURCHASE_TOKEN_PREFIX):
            token = self.stockade.create_purchase_token(limit_group=self.limit_group, buyer_id=row["buyer_id"])
            return {"request_key": token["token"]}
        match row["state"]:
            case "joining":
                [line] = json.loads(row["lines"])
                entry = self.stockade.join_waitlist(
                    sku=line["sku"], quantity=line["quantity"], buyer_id=row["buyer_id"], reference=row["order_id"],
                    ttl_seconds=min(OFFER_SECONDS, self.ttl_seconds), key=row["request_key"])
                return {"state": "waiting", "reservation_id": entry["id"], "expires_at": expiry(entry)}
            case "waiting":
                return self.check_waitlist(row)
            case _:
                return super().take_step(row)

    def reserve(self, row: Row) -> Reservation:
        return self.stockade.reserve(
            lines=json.loads(row["lines"]), buyer_id=row["buyer_id"], reference=row["order_id"],
            ttl_seconds=self.ttl_seconds, wait_ms=self.wait_ms, key=row["request_key"])

    def check_waitlist(self, row: Row) -> Changes | None:
        entry = self.stockade.get_reservation(row["reservation_id"])
        match entry["status"]:
            case "waiting":
                self.places[row["id"]] = entry.get("place")
                return None
            case "reserved":
                return {"state": "reserved", "expires_at": expiry(entry), "reason": UNSEEN_OFFER}
            case _:
                return self.give_up(row, "waitlist-ended")

    def after_error(self, row: Row, error: StockadeError) -> Changes | None:
        if row["state"] in STATES_WITH_TOKEN and error.code in ("purchase-token-required", "idempotency-key-expired"):
            # The token has expired, comes from another cluster, or predates a restore. The worker will get a new one.
            self.save(row, {"request_key": new_key()})
            raise error
        return super().after_error(row, error)
