"""Runs the checkout past the shortest retention period, which takes a minute of waiting."""

import unittest

from tests.cluster import TIMEOUT_SECONDS, Cluster, error_code, wait_until
from tests.faults import Crash, crash_before_reserve, intercept
from tests.sale import Sale


class PurgeTest(unittest.TestCase):
    def test_checkouts_outlast_their_reservations_and_purchase_tokens(self) -> None:
        cluster = Cluster(self.addCleanup)
        with_old_token, approved, paying, leaving = sales = [Sale(cluster) for _ in range(4)]
        with self.assertRaises(Crash):
            with_old_token.start(with_old_token.shop(intercept(cluster.seller, crash_before_reserve)))
        old_token = with_old_token.row()["request_key"]
        for sale in sales[1:]:
            sale.ttl_seconds = 1
            sale.start()
        approved.buy("bank")
        approved.approve()
        approved.shop(approved.client(token="stk_wrong")).work()
        approved.expect_state("confirming")

        for sale in sales[1:]:
            sale.ttl_seconds = 600
            wait_until("the reservation is purged", seconds=3 * TIMEOUT_SECONDS, condition=lambda: error_code(
                lambda: cluster.seller.get_reservation(sale.row()["reservation_id"])) == "reservation-not-found")

        with_old_token.shop().work()
        with_old_token.expect("reserved", reserved=1)
        self.assertNotEqual(with_old_token.row()["request_key"], old_token)
        approved.expect_paid()
        paying.buy()
        paying.expect_paid()
        leaving.shop().leave(leaving.row()["id"])
        leaving.expect("failed", reason="left")
