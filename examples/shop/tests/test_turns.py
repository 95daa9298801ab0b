"""Takes a buyer's turn in each state of a size, and reads the public stock."""

import threading
import unittest
from unittest import mock
from urllib.request import ProxyHandler, build_opener

from catalog import ITEMS, Item
from checkout import SCHEMA
from database import Database
from live_stock import LiveStock, Stock, level
from omissions import find_omission
from stockade import Line
from tests.cluster import Cluster, wait_until
from tests.faults import intercept
from tests.sale import Sale
from turns import Outcome, take_turn
from web import Server, ShopCheckouts

START = "2036-11-27T18:00:00Z"
START_MS = 2_111_421_600_000


class TurnTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Cluster(cls.addClassCleanup)

    def setUp(self) -> None:
        self.sale = Sale(self.cluster, on_hand=1)
        self.lines: list[Line] = [{"sku": self.sale.sku, "quantity": 1}]
        mock.patch.dict(ITEMS, {self.sale.sku: Item("Shoe", 100)}).start()
        mock.patch("live_stock.WAITLIST_LENGTH", 1).start()
        self.addCleanup(mock.patch.stopall)

    def take_turn(self, buyer: str, shop: ShopCheckouts | None = None) -> Outcome:
        return take_turn(shop or self.sale.shop(), "order-" + buyer, buyer, self.lines)

    def add_extra(self, on_hand: int) -> None:
        extra = self.sale.add_size("extra", on_hand)
        ITEMS[extra] = Item("Socks", 10)
        self.lines.append({"sku": extra, "quantity": 1})

    def wait_for_label(self, label: str) -> None:
        """Waits until reads of the size have seen the earlier changes."""
        live = LiveStock(self.cluster.seller)
        wait_until(f"the size is {label}", lambda: live.refresh() or labels(live.current)[self.sale.sku] == label)

    def test_early_call_writes_nothing(self) -> None:
        self.cluster.admin.patch_sku(self.sale.sku, sale_starts_at=START, draw_seconds=60)
        calls: list[str] = []
        early = self.take_turn("ann", self.sale.shop(intercept(self.cluster.seller, calls.append)))
        assert early["outcome"] == "early", early
        self.assertIn(early["turn_ms"] - START_MS, range(60_001))
        self.assertEqual(self.take_turn("ann"), early)
        self.assertEqual(calls, ["before availability", "after availability"])
        self.assertEqual(self.sale.db.query("SELECT * FROM checkouts"), [])

    def test_pair_then_waitlist_then_gone(self) -> None:
        winner = self.take_turn("ann")
        self.sale.expect_state("reserved")
        self.take_turn("ben")
        self.sale.expect_state("waiting")
        wait_until("the waitlist is long", lambda: self.cluster.seller.availability(self.sale.sku).get("waiting"))
        self.assertEqual(self.take_turn("cy"), {"outcome": "gone"})
        self.assertEqual(self.take_turn("ann"), winner)  # Her page may have lost the first response.

    def test_size_whose_pairs_are_paid_is_gone(self) -> None:
        self.sale.buy()
        self.wait_for_label("out of stock")
        self.assertEqual(self.take_turn("ben"), {"outcome": "gone"})

    def test_buyer_can_ask_to_wait_for_a_restock(self) -> None:
        self.sale.buy()
        self.wait_for_label("out of stock")
        take_turn(self.sale.shop(), "order-ben", "ben", self.lines, wants_waitlist=True)
        self.sale.expect_state("waiting")

    def test_buyer_learns_that_the_sale_has_ended(self) -> None:
        self.cluster.admin.patch_sku(self.sale.sku, sale_ends_at="2020-01-01T00:00:00Z")
        self.wait_for_label("ended")
        self.assertEqual(self.take_turn("ann"), {"outcome": "ended"})

    def test_buyer_learns_that_a_paused_sale_has_ended(self) -> None:
        self.cluster.admin.pause(self.sale.sku)
        self.cluster.admin.patch_sku(self.sale.sku, sale_ends_at="2020-01-01T00:00:00Z")
        availability = self.cluster.seller.availability(self.sale.sku, consistency="strong")
        self.assertFalse(level(availability)["is_paused"])  # A page does not call during a pause.
        self.wait_for_label("ended")
        self.assertEqual(self.take_turn("ann"), {"outcome": "ended"})

    def test_buyer_who_just_misses_the_last_pair_waits(self) -> None:
        def overtake(point: str) -> None:
            if point == "after availability":
                self.take_turn("rival")

        self.take_turn("ann", self.sale.shop(intercept(self.cluster.seller, overtake)))
        self.sale.expect("waiting", reserved=1)

    def test_retry_of_a_cart_with_an_extra_finds_the_waitlist_entry(self) -> None:
        self.take_turn("rival")
        self.add_extra(on_hand=1)
        entry = self.take_turn("ann")
        self.sale.expect_state("waiting")
        self.assertEqual(self.take_turn("ann"), entry)
        self.assertEqual(find_omission(self.sale.db, self.sale.row()), "waitlist")

    def test_sold_out_extra_does_not_cost_the_pair(self) -> None:
        self.add_extra(on_hand=0)
        checkout = self.take_turn("ann")
        self.sale.expect("reserved", reserved=1)
        self.assertEqual(find_omission(self.sale.db, self.sale.row()), "sold-out")
        self.assertEqual(self.take_turn("ann"), checkout)

    def test_buyer_chooses_if_too_few_pairs_are_left(self) -> None:
        self.lines[0]["quantity"] = 2
        self.assertEqual(self.take_turn("ann"), {"outcome": "too-few", "pairs_left": 1})
        take_turn(self.sale.shop(), "order-ann", "ann", self.lines, wants_waitlist=True)
        self.sale.expect_state("waiting")
        self.assertIsNone(find_omission(self.sale.db, self.sale.row()))

    def test_write_outlasts_the_lock_of_a_stalled_process(self) -> None:
        other_process = Database(self.cluster.path / f"{self.sale.group}-shop.db", SCHEMA)
        other_process.query("BEGIN IMMEDIATE")
        threading.Timer(6, other_process.query, ["COMMIT"]).start()  # By default, Python waits for five seconds.
        self.take_turn("ann")
        self.sale.expect_state("reserved")

    def test_pause_and_outage_keep_the_buyer_trying(self) -> None:
        broken_shop = self.sale.shop(self.sale.client(token="stk_wrong"))
        self.assertEqual(self.take_turn("ann", broken_shop), {"outcome": "retry"})
        self.cluster.admin.pause(self.sale.sku)
        self.assertEqual(self.take_turn("ann"), {"outcome": "retry"})
        self.cluster.admin.resume(self.sale.sku)
        outcomes: list[str] = []

        def is_decided() -> bool:
            outcomes.append(self.take_turn("ann")["outcome"])
            return outcomes[-1] != "retry"

        wait_until("the pause has ended", is_decided)
        self.assertEqual(outcomes[-1], "checkout")
        self.sale.expect("reserved", reserved=1)

    def test_viewers_cause_no_reads(self) -> None:
        calls: list[str] = []
        stockade = intercept(self.cluster.seller, calls.append)
        live = LiveStock(stockade)
        live.refresh()
        with Server(("127.0.0.1", 0), self.sale.shop(stockade), live) as server:
            threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
            for path, body in ("/", None), ("/stock.json", None), ("/time", b""), ("/order", b""):
                build_opener(ProxyHandler({})).open(f"http://127.0.0.1:{server.server_port}{path}", body).close()
            server.shutdown()
        self.assertEqual(calls, ["before availabilities", "after availabilities"])

    def test_last_stock_outlasts_an_outage(self) -> None:
        live = LiveStock(self.cluster.seller)
        live.refresh()
        live.stockade = self.sale.client(token="stk_wrong")
        live.refresh()
        self.assertEqual(labels(live.current), {self.sale.sku: "1 left"})


def labels(stock: Stock | None) -> dict[str, str]:
    return {sku: level["label"] for sku, level in (stock or {}).items()}
