"""Runs launches with 3,000 visitors, and checks who wins. "make launch" runs this file, which needs an idle machine."""

from catalog import SIZES
from tests.cluster import Cluster
from tests.launch import LaunchTest, Scale

SCALE = Scale(visitors=3000, pairs=100, arrival_seconds=8, draw_seconds=60, decision_seconds=4)
MIN_RIGHTFUL_SHARE = 0.95


class FullLaunchTest(LaunchTest):
    def check_fairness(self, shards: int, kills_leader: bool = False) -> None:
        """Compares the winners with the rightful ones: the first buyers of the draw who are present and pay."""
        visitors = self.launch(Cluster(self.addCleanup, nodes=3, shards=shards), SCALE, kills_leader)
        self.assertTrue(all(visitor.turn for visitor in visitors), "the machine was too slow to serve the arrivals")
        buyers = [visitor for visitor in visitors if visitor.kind != "absent" and not visitor.cancels]
        buyers.sort(key=lambda buyer: buyer.turn or 0)
        rightful: set[str] = set()
        for sku in SIZES:
            rightful.update([buyer.name for buyer in buyers if buyer.sku == sku][:SCALE.pairs])

        winners = [visitor for visitor in visitors if visitor.result == "paid"]
        rightful_winners = sum(winner.name in rightful for winner in winners)
        programs = [buyer for buyer in buyers if buyer.kind == "program"]
        print(f"{rightful_winners} of {len(winners)} winners are rightful."
              f' Programs won {sum(program.result == "paid" for program in programs)} pairs,'
              f" and the draw gave them {sum(program.name in rightful for program in programs)}.")
        self.assertGreaterEqual(rightful_winners, MIN_RIGHTFUL_SHARE * len(winners))

    def test_one_shard(self) -> None:
        self.check_fairness(shards=1)

    def test_several_shards(self) -> None:
        self.check_fairness(shards=3)

    def test_leader_failover(self) -> None:
        self.check_fairness(shards=1, kills_leader=True)
