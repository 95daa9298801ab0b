"""Ships and refunds orders that staff change in Stockade."""

import json
import unittest
from collections.abc import Callable
from datetime import datetime, timezone
from sqlite3 import Row

from stockade import Line, Stockade
from tests.cluster import TIMEOUT_SECONDS, Cluster
from tests.faults import Crash, failing_proxy, intercept
from tests.sale import Sale, concurrently
from web import ShopCheckouts


class FulfillmentTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Cluster(cls.addClassCleanup)
        cls.staff = cls.cluster.seller

    def setUp(self) -> None:
        """Sells three of five units."""
        self.sale = Sale(self.cluster)
        row = self.sale.pay(self.sale.start(quantity=3))
        self.checkout_id: str = row["id"]
        self.reservation_id: str = row["reservation_id"]

    def units(self, quantity: int) -> list[Line]:
        return [{"sku": self.sale.sku, "quantity": quantity}]

    def cancel_in_stockade(self, quantity: int) -> None:
        self.staff.return_(self.reservation_id, from_="unshipped", lines=[{"sku": self.sale.sku, "quantity": quantity}])

    def shop_with_hook(self, point: str, hook: Callable[[], object]) -> ShopCheckouts:
        def call_hook(now: str) -> None:
            if now == point:
                hook()

        shop = self.sale.shop()
        shop.stockade, shop.payments = intercept(shop.stockade, call_hook), intercept(shop.payments, call_hook)
        return shop

    def crash_at(self, point: str, action: Callable[[ShopCheckouts, str], Row]) -> None:
        def crash() -> None:
            raise Crash

        with self.assertRaises(Crash):
            action(self.shop_with_hook(point, crash), self.checkout_id)

    def expect_parcel(self, lines: list[Line], reason: str | None = None) -> None:
        self.sale.expect("shipped", ["captured"], reason=reason)
        self.assertEqual(self.sale.shop().parcel(self.sale.row()), lines)

    def expect_refund(self, reason: str | None = None) -> None:
        self.sale.expect("refunded", ["refunded"], reason=reason)
        self.assertEqual(self.cluster.admin.get_sku(self.sale.sku, consistency="strong")["available"], 5)

    def test_double_click_on_ship(self) -> None:
        concurrently(2, lambda _: self.sale.shop().ship(self.checkout_id))
        self.expect_parcel(self.units(3))

    def test_canceled_order_is_refunded_instead_of_shipped(self) -> None:
        self.cancel_in_stockade(3)
        self.sale.shop().ship(self.checkout_id)
        self.expect_refund("order-canceled")

    def test_partly_canceled_order(self) -> None:
        self.cancel_in_stockade(1)
        self.sale.shop().ship(self.checkout_id)
        self.expect_parcel(self.units(2), "order-changed")

    def test_exchanged_order(self) -> None:
        large = self.sale.add_size("large", 3)
        self.staff.exchange(self.reservation_id, lines=[{"sku": large, "quantity": 3}], instead_of=self.units(3),
                            within_limit_group=True)
        self.sale.shop().ship(self.checkout_id)
        self.expect_parcel([{"sku": large, "quantity": 3}], "order-changed")

    def test_partly_shipped_order(self) -> None:
        self.staff.ship(self.reservation_id, lines=self.units(1))
        self.sale.shop().ship(self.checkout_id)
        self.expect_parcel(self.units(2), "order-changed")

    def test_unit_that_came_back_is_not_sent_again(self) -> None:
        self.staff.ship(self.reservation_id, lines=self.units(2))
        self.staff.return_(self.reservation_id, from_="shipped", lines=[{"sku": self.sale.sku, "quantity": 1}])
        self.sale.shop().ship(self.checkout_id)
        self.expect_parcel(self.units(1), "order-changed")

    def test_shipped_order_gets_no_second_parcel(self) -> None:
        after_the_sale = datetime.fromtimestamp(self.sale.now + 300, timezone.utc)
        self.cluster.admin.ship_sku(self.sale.sku, sold_before=after_the_sale.isoformat())
        self.sale.shop().ship(self.checkout_id)
        self.expect_parcel([], "already-shipped")

    def test_backordered_order_waits(self) -> None:
        self.cluster.admin.patch_sku(self.sale.sku, backorder_limit=1, max_per_buyer=6)
        row = self.sale.pay(self.sale.start(quantity=3, order="second"))
        self.sale.shop().ship(row["id"])
        self.sale.expect_state("paid", "reservation-backordered")

    def test_cancellation_overtakes_the_shipment(self) -> None:
        self.shop_with_hook("before ship", lambda: self.cancel_in_stockade(1)).ship(self.checkout_id)
        self.sale.expect("paid", ["captured"], committed=2, reason="lines-exceed-reservation")
        self.sale.shop().ship(self.checkout_id)
        self.expect_parcel(self.units(2), "order-changed")

    def test_worker_finishes_a_shipment(self) -> None:
        for point in "after get_reservation", "before ship", "after ship":
            with self.subTest(point):
                self.setUp()
                self.crash_at(point, ShopCheckouts.ship)
                self.expect_parcel(self.units(3))

    def test_worker_finishes_a_refund_before_shipment(self) -> None:
        for point in "before return_", "after return_", "before refund", "after refund":
            with self.subTest(point):
                self.setUp()
                self.crash_at(point, ShopCheckouts.cancel)
                self.sale.shop().ship(self.checkout_id)
                self.expect_refund()

    def test_refund_of_a_canceled_order(self) -> None:
        self.cancel_in_stockade(3)
        self.sale.shop().cancel(self.checkout_id)
        self.expect_refund()

    def test_no_refund_while_the_buyer_has_units(self) -> None:
        self.staff.ship(self.reservation_id, lines=self.units(1))
        for _ in range(2):
            self.sale.shop().cancel(self.checkout_id)
            self.expect_parcel([], "shipped-before-refund")
        self.sale.shop().refund(self.checkout_id)
        self.expect_refund()

    def test_refund_after_a_canceled_shipment(self) -> None:
        self.sale.shop().ship(self.checkout_id)
        now = self.cluster.admin.get_sku(self.sale.sku)["as_of"]
        self.staff.cancel_shipment(self.reservation_id, lines=self.units(1), happened_at=now)
        self.sale.shop().refund(self.checkout_id)
        self.expect_refund()

    def test_refund_after_the_whole_shipment_was_canceled(self) -> None:
        self.sale.shop().ship(self.checkout_id)
        now = self.cluster.admin.get_sku(self.sale.sku)["as_of"]
        self.staff.cancel_shipment(self.reservation_id, happened_at=now)
        self.sale.shop().refund(self.checkout_id)
        self.expect_refund()

    def test_refund_after_the_return_window(self) -> None:
        problem = json.dumps({"status": 410, "code": "return-period-over", "kind": "rejected", "detail": "Too late."})
        with failing_proxy(self.cluster.urls[0], "/return", 410, problem.encode(), forward=False) as proxy:
            stockade = Stockade(proxy, token=self.cluster.sell_token, timeout=TIMEOUT_SECONDS)
            self.sale.shop(stockade).cancel(self.checkout_id)
        self.sale.expect("refunded", ["refunded"], committed=3, reason="return-not-recorded")
