"""The fixture of the checkout tests: one product, with a shop and a payment provider of its own."""

import logging
import uuid
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from sqlite3 import Row
from typing import TypeVar

from checkout import SCHEMA, deadline, expiry
from database import Database
from payments import Payments
from stockade import Line, Stockade
from tests.cluster import Cluster, DevCluster
from web import ShopCheckouts

T = TypeVar("T")

logging.disable()  # The shop logs each failure that the tests cause.


def concurrently(count: int, function: Callable[[int], T]) -> list[T]:
    with ThreadPoolExecutor(count) as pool:
        return list(pool.map(function, range(count)))


def expect_equal(got: object, want: object) -> None:
    if got != want:
        raise AssertionError(f"got {got}, want {want}")


class Sale:
    """Sells a SKU that requires purchase tokens and allows five units per buyer."""

    def __init__(self, cluster: Cluster, on_hand: int = 5) -> None:
        self.cluster = cluster
        self.group = "product-" + uuid.uuid4().hex[:8]
        self.sku = self.add_size("small", on_hand)
        self.db = Database(cluster.path / f"{self.group}-shop.db", SCHEMA)
        self.payments = Payments(cluster.path / f"{self.group}-payments.db")
        for db in self.db, self.payments.db:
            db.query("PRAGMA synchronous = OFF")
        self.ttl_seconds = 600
        # The shop's clock stands still, so a slow machine misses no deadline. It starts from shard time, which falls
        # behind the machine's clock if that clock is set forward.
        as_of = cluster.seller.availability(self.sku)["as_of"]
        self.now = datetime.fromisoformat(as_of.replace("Z", "+00:00")).timestamp()

    def add_size(self, size: str, on_hand: int) -> str:
        sku = f"{self.group}-{size}"
        self.cluster.admin.put_sku(sku, on_hand=on_hand, limit_group=self.group, max_per_buyer=5, require_token=True)
        return sku

    def shop(self, stockade: Stockade | None = None) -> ShopCheckouts:
        """Returns a new shop, which shares only its databases with the others, as a separate process would."""
        return ShopCheckouts(self.db, stockade or self.cluster.seller, self.payments, self.ttl_seconds,
                             now=lambda: self.now, limit_group=self.group)

    def client(self, url: str = "", token: str = "") -> Stockade:
        """Returns a client that gives up quickly, for calls that are expected to fail."""
        return Stockade(url or self.cluster.urls, token=token or self.cluster.sell_token, timeout=0.3)

    def start(self, shop: ShopCheckouts | None = None, quantity: int = 1, buyer: str = "ann", order: str = "order",
              waitlist: bool = False) -> Row:
        shop = shop or self.shop()
        line: Line = {"sku": self.sku, "quantity": quantity}
        if waitlist:
            return shop.join_waitlist(order, buyer, line, 100 * quantity)
        return shop.start(order, buyer, [line], 100 * quantity)

    def pay(self, page: Row, card: str = "good", shop: ShopCheckouts | None = None) -> Row:
        """Clicks Pay on a page that shows the given row."""
        return (shop or self.shop()).pay(page["id"], card, page["revision"])

    def buy(self, card: str = "good", shop: ShopCheckouts | None = None) -> Row:
        return self.pay(self.start(shop), card, shop)

    def reach_deadline(self) -> None:
        self.now = deadline(self.row())

    def row(self) -> Row:
        return self.db.query("SELECT * FROM checkouts ORDER BY rowid DESC LIMIT 1")[0]

    def approve(self) -> None:
        self.payments.approve(self.row()["id"])

    def sell_out(self) -> str:
        """Reserves five units for another buyer, and returns the reservation's ID."""
        token = self.cluster.seller.create_purchase_token(sku=self.sku, buyer_id="rival")["token"]
        return self.cluster.seller.reserve(sku=self.sku, quantity=5, buyer_id="rival", key=token)["id"]

    def expire(self) -> None:
        """Advances Stockade's clock to the expiry of the reservation. The shop's clock stays behind."""
        assert isinstance(self.cluster, DevCluster)
        reservation_id = self.row()["reservation_id"]
        self.cluster.advance_clock(expiry(self.cluster.seller.get_reservation(reservation_id)))
        expect_equal(self.cluster.seller.get_reservation(reservation_id)["status"], "expired")

    def expect_state(self, state: str, reason: str | None = None) -> None:
        expect_equal((self.row()["state"], self.row()["reason"]), (state, reason))

    def expect(self, state: str, payments: Sequence[str] = (), committed: int = 0, reserved: int = 0,
               reason: str | None = None) -> None:
        """Runs the worker, and then compares the last checkout, all payments and the stock."""
        self.shop().work()
        self.expect_state(state, reason)
        expect_equal([row["status"] for row in self.payments.db.query("SELECT * FROM payments ORDER BY rowid")],
                     list(payments))
        stock = self.cluster.admin.get_sku(self.sku, consistency="strong")
        expect_equal({"committed": stock["committed"], "reserved": stock["reserved"]},
                     {"committed": committed, "reserved": reserved})

    def expect_paid(self) -> None:
        self.expect("paid", ["captured"], committed=1)

    def expect_charged(self, amount: int, committed: int) -> None:
        self.expect("paid", ["captured"], committed=committed)
        expect_equal(self.payments.get(self.row()["payment_id"])["amount"], amount)

    def expect_confirm_waits(self, stockade: Stockade) -> None:
        """Checks that a worker with this client keeps an approved order, and that a working one completes it."""
        self.approve()
        self.shop(stockade).work()
        self.expect_state("confirming")
        self.expect_paid()
