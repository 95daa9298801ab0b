"""Runs the recipe of docs/selling/waiting-room.md against Stockade. The waiting room's clock is simulated."""

import random
import unittest

from tests.cluster import Cluster, wait_until
from waiting_room import PLACE_SECONDS, SizeQueue

PAIRS = 100
VISITORS = {"shoe-41": 1800, "shoe-42": 900, "shoe-43": 300}


class WaitingRoomTest(unittest.TestCase):
    def sell(self, share_that_has_left: float, seconds: int) -> None:
        """Checks that all pairs are reserved in the given time, and that no admitted visitor is rejected."""
        cluster = Cluster(self.addCleanup)
        queues = [SizeQueue(sku) for sku in VISITORS]
        for queue in queues:
            cluster.admin.put_sku(queue.sku, on_hand=PAIRS, limit_group="shoe", max_per_buyer=1, require_token=True)
            for number in range(VISITORS[queue.sku]):
                queue.join(f"{queue.sku}-{number}")
        chance = random.Random(1)
        for now in range(seconds):
            for queue in queues:
                for visitor in queue.admit(cluster.seller, now):
                    if chance.random() < share_that_has_left:
                        continue  # The waiting room never hears from this visitor again.
                    token = cluster.seller.create_purchase_token(limit_group="shoe", buyer_id=visitor)["token"]
                    cluster.seller.reserve(sku=queue.sku, quantity=1, buyer_id=visitor, key=token)
                    queue.free_place(visitor)
        for sku in VISITORS:
            self.assertEqual(cluster.admin.get_sku(sku, consistency="strong")["reserved"], PAIRS, sku)

    def test_popular_size_does_not_stall_the_others(self) -> None:
        self.sell(share_that_has_left=0, seconds=1)

    def test_visitors_who_have_left_lose_their_places(self) -> None:
        self.sell(share_that_has_left=0.3, seconds=8 * PLACE_SECONDS)

    def test_place_ends_and_size_is_gone(self) -> None:
        cluster = Cluster(self.addCleanup)
        cluster.admin.put_sku("shoe-41", on_hand=1)
        queue = SizeQueue("shoe-41")
        queue.join("ann")
        queue.join("ben")
        self.assertEqual(queue.admit(cluster.seller, 0), ["ann"])
        self.assertTrue(queue.has_place("ann", PLACE_SECONDS - 1))
        self.assertFalse(queue.has_place("ann", PLACE_SECONDS))
        self.assertFalse(queue.has_place("ben", 0))
        self.assertFalse(queue.is_gone)

        reservation = cluster.seller.reserve(sku="shoe-41", quantity=1, buyer_id="ann", key="order-ann")
        cluster.seller.confirm(reservation["id"])
        wait_until("the size is gone", lambda: not queue.admit(cluster.seller, 1) and queue.is_gone)
