"""Runs a small launch. Its fairness depends on the speed of the machine, so only full_launch.py checks that."""

from tests.cluster import Cluster
from tests.launch import LaunchTest, Scale


class SmallLaunchTest(LaunchTest):
    def test_every_pair_is_sold(self) -> None:
        scale = Scale(visitors=300, pairs=10, arrival_seconds=1, draw_seconds=5, decision_seconds=1)
        self.launch(Cluster(self.addCleanup), scale)
