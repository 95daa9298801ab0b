"""The fixture of the launch tests: a crowd, two shop processes and a draw of three sizes."""

import asyncio
import os
import random
import time
import unittest
from collections import Counter
from dataclasses import dataclass
from datetime import datetime, timezone

from catalog import LIMIT_GROUP, SIZES
from checkout import SCHEMA
from database import Database
from payments import Payments
from tests.cluster import Cluster
from tests.crowd import Crowd, Visitor, new_visitors
from tests.shop_process import start_shop

TIMEOUT_SECONDS = 300


@dataclass
class Scale:
    visitors: int
    pairs: int  # Of each size.
    arrival_seconds: float  # The sale opens soon after the last visitor has arrived.
    draw_seconds: int
    decision_seconds: float


class LaunchTest(unittest.TestCase):
    def launch(self, cluster: Cluster, scale: Scale, kills_leader: bool = False) -> list[Visitor]:
        """Runs a launch, and makes the checks whose result does not depend on the speed of the machine."""
        seed = int(os.environ.get("TEST_SEED") or 1)
        print(f"\nTo repeat: make build && cd examples/shop && TEST_SEED={seed} "
              f"PYTHONPATH=$PWD/../../router/client/python python3 -m unittest {self.id()}")
        chance = random.Random(seed)
        visitors = new_visitors(scale.visitors, chance)
        for sku in SIZES:
            cluster.admin.put_sku(sku, on_hand=scale.pairs, limit_group=LIMIT_GROUP, max_per_buyer=1,
                                  buyer_required=True, sale_starts_at="2036-11-27T18:00:00Z")
        # The processes share only the database of orders.
        shops = [start_shop(self, cluster, cluster.path / "shop") for _ in range(2)]

        opening = round(time.time() + 1.3 * scale.arrival_seconds + 1)
        start = datetime.fromtimestamp(opening, timezone.utc).isoformat()
        for sku in SIZES:
            cluster.admin.patch_sku(sku, sale_starts_at=start, draw_seconds=scale.draw_seconds)
        crowd = Crowd([shop.url for shop in shops], opening, chance, scale.decision_seconds)

        async def kill_leader() -> None:
            await asyncio.sleep(opening + 2 / 3 * scale.draw_seconds - time.time())  # The first size is selling out.
            await asyncio.to_thread(lambda: cluster.kill(cluster.leader()))

        async def run() -> None:
            faults = [kill_leader()] if kills_leader else []
            await asyncio.wait_for(asyncio.gather(crowd.run(visitors, scale.arrival_seconds), *faults), TIMEOUT_SECONDS)

        asyncio.run(run())
        results = Counter(visitor.result for visitor in visitors)
        print(f"Results: {dict(results)}. Programs made {crowd.early_calls} early calls.")
        self.assertLessEqual(set(results), {"paid", "canceled", "waiting", "gone", "left"})
        self.check_orders(cluster, visitors, scale.pairs)
        return visitors

    def check_orders(self, cluster: Cluster, visitors: list[Visitor], pairs: int) -> None:
        """Checks that every pair is sold, that every paid order is confirmed, and that no winner was early."""
        winners = {visitor.name: visitor for visitor in visitors if visitor.result == "paid"}
        self.assertEqual(Counter(winner.sku for winner in winners.values()), dict.fromkeys(SIZES, pairs))
        for sku in SIZES:
            stock = cluster.admin.get_sku(sku, consistency="strong")
            self.assertEqual((stock["available"], stock["reserved"], stock["committed"]), (0, 0, pairs), sku)

        orders = Database(cluster.path / "shop/shop.db", SCHEMA).query("SELECT * FROM checkouts WHERE state = 'paid'")
        self.assertCountEqual([order["buyer_id"] for order in orders], winners)
        payments = Payments(cluster.path / "shop/payments.db").db.query("SELECT reference, status FROM payments")
        self.assertCountEqual(map(tuple, payments), [(order["id"], "captured") for order in orders])
        for order in orders:
            reservation = cluster.seller.get_reservation(order["reservation_id"])
            self.assertEqual(reservation["status"], "confirmed")
            created = datetime.fromisoformat(reservation["created_at"].replace("Z", "+00:00")).timestamp()
            self.assertGreaterEqual(created, winners[order["buyer_id"]].turn or 0, order["buyer_id"])
