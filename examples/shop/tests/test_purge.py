"""Runs the checkout past the retention period."""

import unittest

from tests.cluster import RETENTION_SECONDS, DevCluster, error_code
from tests.faults import Crash, crash_before_reserve, intercept
from tests.sale import Sale


class PurgeTest(unittest.TestCase):
    def test_checkouts_outlast_their_reservations_and_purchase_tokens(self) -> None:
        cluster = DevCluster(self.addCleanup)
        with_old_token, approved, paying, leaving = sales = [Sale(cluster) for _ in range(4)]
        with self.assertRaises(Crash):
            with_old_token.start(with_old_token.shop(intercept(cluster.seller, crash_before_reserve)))
        old_token = with_old_token.row()["request_key"]
        for sale in sales[1:]:
            sale.start()
        approved.buy("bank")
        approved.approve()
        approved.shop(approved.client(token="stk_wrong")).work()
        approved.expect_state("confirming")

        all_expired_at = approved.now + 2 * approved.ttl_seconds
        cluster.advance_clock(all_expired_at)
        cluster.advance_clock(all_expired_at + 2 * RETENTION_SECONDS)  # That period starts with the first advance.
        for sale in sales[1:]:
            code = error_code(lambda: cluster.seller.get_reservation(sale.row()["reservation_id"]))
            self.assertEqual(code, "reservation-not-found")

        with_old_token.shop().work()
        with_old_token.expect("reserved", reserved=1)
        self.assertNotEqual(with_old_token.row()["request_key"], old_token)
        approved.expect_paid()
        paying.buy()
        paying.expect_paid()
        leaving.shop().leave(leaving.row()["id"])
        leaving.expect("failed", reason="left")
