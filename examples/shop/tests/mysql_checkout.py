"""Runs the checkout with schema.mysql.sql on MariaDB. The name of this file keeps it out of make test-shop."""

import threading
import unittest
from collections import Counter
from functools import cache
from sqlite3 import Row

from checkout import SCHEMA, deadline
from database import Database
from stockade import Line
from tests.cluster import TIMEOUT_SECONDS, Cluster
from tests.mariadb import MySQLDatabase, Server, translate
from tests.sale import Sale, concurrently

CLICKS = 8


@cache
def shared_servers() -> tuple[Cluster, Server]:
    return Cluster(unittest.addModuleCleanup), Server(unittest.addModuleCleanup)


class MySQLTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster, server = shared_servers()
        self.sale = Sale(self.cluster)
        self.db = MySQLDatabase(server)
        self.sale.db = self.db

    def click_together(self) -> list[Row]:
        """Starts one order several times. Every click has found no live checkout before any click inserts one."""
        all_clicks = threading.Barrier(CLICKS, timeout=TIMEOUT_SECONDS)

        def meet(sql: str) -> None:
            if sql.startswith("INSERT"):
                all_clicks.wait()

        self.db.before_statement = meet
        return concurrently(CLICKS, lambda _: self.sale.start())

    def expect(self, states: list[str], reserved: int = 0, committed: int = 0) -> None:
        """Compares the states of all checkouts, and the stock."""
        self.assertCountEqual([row["state"] for row in self.db.query("SELECT state FROM checkouts")], states)
        stock = self.cluster.admin.get_sku(self.sale.sku, consistency="strong")
        self.assertEqual((stock["reserved"], stock["committed"]), (reserved, committed))

    def payment_statuses(self) -> list[str]:
        return [row["status"] for row in self.sale.payments.db.query("SELECT status FROM payments")]

    def test_schema_has_the_columns_of_sqlite(self) -> None:
        sqlite = Database(self.cluster.path / "columns.db", SCHEMA)
        for table in sqlite.query("SELECT name FROM sqlite_master WHERE type = 'table'"):
            want = [column["name"] for column in sqlite.query(f"PRAGMA table_info({table['name']})")]
            columns = self.db.query(f"SHOW COLUMNS FROM {table['name']}")
            self.assertEqual([column["Field"] for column in columns if "GENERATED" not in column["Extra"]], want)

    def test_double_clicks_on_checkout(self) -> None:
        self.assertEqual(len({row["id"] for row in self.click_together()}), 1)
        self.expect(["reserved"], reserved=1)

    def test_double_clicks_on_pay(self) -> None:
        page = self.sale.start()
        all_clicks = threading.Barrier(CLICKS, timeout=TIMEOUT_SECONDS)

        def meet(sql: str) -> None:
            if "card = ?" in sql:
                all_clicks.wait()

        self.db.before_statement = meet
        concurrently(CLICKS, lambda _: self.sale.pay(page))
        self.expect(["paid"], committed=1)
        self.assertEqual(self.payment_statuses(), ["captured"])

    def test_new_attempt_after_failed_checkouts(self) -> None:
        self.sale.shop().leave(self.sale.start()["id"])
        self.sale.buy("capture-declined")
        self.expect(["failed", "failed"])
        self.sale.pay(self.click_together()[0])
        self.expect(["failed", "failed", "paid"], committed=1)

    def test_paid_order_gets_no_second_checkout(self) -> None:
        self.assertEqual(self.sale.buy()["id"], self.sale.buy()["id"])
        self.expect(["paid"], committed=1)

    def test_crowd_buys_exactly_the_stock(self) -> None:
        concurrently(30, lambda n: self.sale.pay(self.sale.start(buyer=f"b{n}", order=f"o{n}")))
        self.expect(["paid"] * 5 + ["failed"] * 25, committed=5)
        self.assertEqual(Counter(self.payment_statuses()), {"captured": 5})

    def test_stale_row_is_not_saved(self) -> None:
        row = self.sale.start()
        self.assertEqual([self.sale.shop().save(row, {"reason": None}) for _ in range(2)], [True, False])

    def test_edit_shipment_and_refund(self) -> None:
        self.sale.start()
        row = self.sale.pay(self.sale.start(quantity=2))
        self.expect(["paid"], committed=2)
        shop = self.sale.shop()
        self.assertEqual(shop.parcel(shop.ship(row["id"])), [{"sku": self.sale.sku, "quantity": 2}])
        shop.refund(row["id"])
        self.expect(["refunded"])
        self.assertEqual(self.payment_statuses(), ["refunded"])

    def test_worker_continues_a_payment_and_ends_an_abandoned_cart(self) -> None:
        at_the_bank = self.sale.buy("bank")
        abandoned = self.sale.start(buyer="bob", order="other")
        self.sale.payments.approve(at_the_bank["id"])
        self.sale.shop().work()
        self.expect(["paid", "reserved"], reserved=1, committed=1)
        self.sale.now = deadline(abandoned)
        self.sale.shop().work()
        self.expect(["paid", "failed"], committed=1)

    def test_case_and_accents_matter(self) -> None:
        names = ["rene", "Rene", "rené"]
        for name in names:
            self.sale.start(buyer=name, order=name)
        self.expect(["reserved"] * len(names), reserved=len(names))
        self.assertEqual(self.db.query("SELECT id FROM checkouts WHERE lines LIKE ?", f"%{self.sale.sku.upper()}%"), [])

    def test_largest_values_fit(self) -> None:
        lines: list[Line] = [{"sku": f"{number:064}", "quantity": 1} for number in range(2000)]
        shop = self.sale.shop()
        row = shop.start("o" * 255, "b" * 128, lines, 2**40)
        self.assertEqual(shop.start("o" * 255, "b" * 128, lines, 2**40)["id"], row["id"])

    def test_old_checkouts_are_not_scanned(self) -> None:
        self.db.query("INSERT INTO checkouts (id, order_id, buyer_id, lines, amount, state, expires_at, request_key)"
                      " SELECT seq, seq, seq, '[]', 0, IF(seq MOD 2, 'paid', 'failed'), 0, '' FROM seq_1_to_5000")
        self.db.query("ANALYZE TABLE checkouts")
        statements: set[str] = set()
        self.db.before_statement = statements.add
        self.sale.buy()
        self.sale.shop().work()
        self.expect_index_lookups([sql for sql in statements if sql.startswith("SELECT")])

    def expect_index_lookups(self, queries: list[str]) -> None:
        self.assertTrue(queries)
        for sql in queries:
            plan, _ = self.db.execute("EXPLAIN " + translate(sql), ("0",) * sql.count("?"))
            self.assertNotIn(plan[0]["type"], ("ALL", "index"), f"{sql} reads all checkouts")
