"""Runs the checkout while Stockade is down, fails over or is replaced."""

import json
import sqlite3
import unittest
from contextlib import closing
from pathlib import Path

from tests.cluster import Cluster, wait_until
from tests.faults import Crash, crash_before_reserve, intercept
from tests.sale import Sale

RESTORE_PAGE = Path(__file__).parents[3] / "docs/operations/restore.md"


class OutageTest(unittest.TestCase):
    def test_stockade_down(self) -> None:
        cluster = Cluster(self.addCleanup)
        approved, reserved, new = Sale(cluster), Sale(cluster), Sale(cluster)
        approved.buy("bank")
        approved.approve()
        reserved.start()

        cluster.kill(0)
        approved.shop(approved.client()).work()
        approved.expect_state("confirming")
        self.assertEqual(reserved.buy(shop=reserved.shop(reserved.client()))["state"], "extending")
        self.assertEqual(new.buy(shop=new.shop(new.client()))["state"], "reserving")

        cluster.start(0)
        approved.expect_paid()
        reserved.expect_paid()
        new.expect("reserved", reserved=1)

    def test_leader_failover(self) -> None:
        cluster = Cluster(self.addCleanup, nodes=3)
        sale = Sale(cluster)
        leader = cluster.leader()

        def kill_leader(point: str) -> None:
            if point == "before confirm":
                cluster.kill(leader)

        sale.buy(shop=sale.shop(intercept(cluster.seller, kill_leader)))
        self.assertIsNotNone(cluster.processes[leader].returncode)
        wait_until("the order is paid", lambda: sale.shop().work() or sale.row()["state"] == "paid")
        sale.expect_paid()

    def test_purchase_token_from_another_cluster(self) -> None:
        sale = Sale(Cluster(self.addCleanup))
        self.assertEqual(sale.start(sale.shop(Cluster(self.addCleanup).seller))["state"], "reserving")
        sale.shop().work()
        sale.expect("reserved", reserved=1)

    def test_another_cluster_and_a_restore(self) -> None:
        old, new = Cluster(self.addCleanup), Cluster(self.addCleanup)
        misdirected, in_backup, after_backup, reserving = (Sale(old) for _ in range(4))
        misdirected.buy("bank")
        misdirected.expect_confirm_waits(new.seller)

        backup = str(old.path / "stockade.backup")
        in_backup.buy("bank")
        old.cli("backup", "--to", backup)
        after_backup.buy("bank")
        with self.assertRaises(Crash):
            reserving.start(reserving.shop(intercept(old.seller, crash_before_reserve)))
        old.kill(0)
        new.cli("restore", backup)
        new.cli("cluster", "resume-sales", "--allow", "missing-orders")
        for sale in in_backup, after_backup:
            sale.cluster = new
            sale.approve()
            sale.expect_paid()
        reserving.cluster = new  # The restore has invalidated the checkout's purchase token.
        reserving.shop().work()
        reserving.expect("reserved", reserved=1)

    def test_order_ships_with_its_new_id(self) -> None:
        old, new = Cluster(self.addCleanup), Cluster(self.addCleanup)
        sale = Sale(old)
        backup, orders = old.path / "recovered.backup", old.path / "orders.jsonl"
        old.cli("backup", "--to", str(backup))
        paid = sale.buy()
        orders.write_text(json.dumps(old.seller.get_reservation(paid["reservation_id"])))
        old.kill(0)
        new.cli("restore", str(backup))
        new.cli("reenter", str(backup), str(orders), "--ids", str(old.path / "ids.jsonl"))
        new.cli("cluster", "resume-sales")
        sale.cluster = new
        self.assertEqual(sale.shop().ship(paid["id"])["reason"], "reservation-not-found")

        def read_file(name: str) -> bytes:
            return (old.path / name).read_bytes()

        statement = RESTORE_PAGE.read_text().split("```sql\n")[1].split("```")[0]
        with closing(sqlite3.connect(old.path / f"{sale.group}-shop.db")) as db, db:
            db.create_function("readfile", 1, read_file)  # The sqlite3 command has it.
            self.assertEqual(db.execute(statement).fetchall(), [(paid["order_id"],)])
        self.assertEqual(sale.shop().ship(paid["id"])["state"], "shipped")
