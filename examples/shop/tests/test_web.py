"""Uses the shop as a process, over HTTP."""

import os
import re
import signal
import tempfile
import unittest
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from http.cookiejar import CookieJar
from typing import Any
from urllib.request import HTTPCookieProcessor, ProxyHandler, build_opener

from checkout import SCHEMA
from database import Database
from live_stock import WAITLIST_LENGTH
from tests.cluster import BINARY, Cluster, wait_until
from tests.shop_process import SHOP, ShopProcess, find, start_shop


class RunScriptTest(unittest.TestCase):
    def start(self, command: Sequence[str], data_dir: str) -> ShopProcess:
        # The last variable would pass the options of the make that runs this test on to the command.
        return ShopProcess(self, command, SHOP_DATA_DIR=data_dir,
                           STOCKADE_HTTP="127.0.0.1:0", STOCKADE_OPS="127.0.0.1:0", MAKEFLAGS="")

    def test_sale_survives_ctrl_c(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        shop = self.start([str(SHOP / "run.sh"), BINARY], directory.name)
        shop.check_out(buyer="ann", sku="shoe-41", quantity="2")
        page = shop.replace_cart(shop.check_out(buyer="ann", sku="shoe-42", quantity="2", socks="1"))
        self.assertIn("$249.00", page)
        page = shop.click(page, "pay", card="bank")

        shop.stop(signal.SIGINT)
        self.assertEqual(shop.process.returncode, 0)
        with self.assertRaises(ProcessLookupError):
            os.killpg(shop.process.pid, 0)

        shop = self.start("make shop".split(), directory.name)
        self.assertIn("Thank you", shop.click(page, "approve"))
        self.assertIn("limit per buyer", shop.check_out(buyer="ann", sku="shoe-43"))
        self.assertEqual(re.findall(r"(\d+) left", shop.request("/")[1]), ["2", "2", "99"])
        shop.stop(signal.SIGINT)


class WebTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Cluster(cls.addClassCleanup)
        for sku, on_hand in ("shoe-41", 50), ("shoe-42", 0):
            cls.cluster.admin.put_sku(sku, on_hand=on_hand, limit_group="shoe", max_per_buyer=9, require_token=True)

    def start(self, **environment: str) -> ShopProcess:
        self.data_dir = self.cluster.path / self.id()
        return start_shop(self, self.cluster, self.data_dir, **environment)

    def checkouts(self) -> list[Any]:
        return Database(self.data_dir / "shop.db", SCHEMA).query("SELECT * FROM checkouts")

    def test_buyer_text_stays_text(self) -> None:
        page = self.start().check_out(buyer='<b>"Ann" & Bo</b>', sku="shoe-41")
        self.assertIn("&lt;b&gt;&quot;Ann&quot; &amp; Bo&lt;/b&gt;", page)
        self.assertNotIn("<b>", page)

    def test_page_shows_the_stored_order(self) -> None:
        shop = self.start()
        path = "/checkouts/" + shop.json("/checkouts", {"order": "W-17", "buyer": "cy", "sku": "shoe-41"})["id"]
        Database(self.data_dir / "shop.db", SCHEMA).query("UPDATE checkouts SET amount = 9900")  # An earlier price.
        page = shop.request(path)[1]
        self.assertIn("Order number<td>W-17", page)
        self.assertEqual(set(re.findall(r"\$[\d.]+", page)), {"$99.00"})

    def test_order_number_is_short_and_finds_the_reservation(self) -> None:
        page = self.start().check_out(buyer="di", sku="shoe-41")
        reservation = self.cluster.seller.get_reservation(find(r"Reservation<td>([\w-]+)", page))
        self.assertEqual(find(r"Order number<td>(\w{4}-\w{4})<", page), reservation.get("reference"))

    def test_product_page_leads_to_the_open_checkout(self) -> None:
        shop = self.start()
        shop.check_out(buyer="ed", sku="shoe-41")
        checkout_id = self.checkouts()[0]["id"]
        self.assertEqual(shop.json("/order", {})["checkout_id"], checkout_id)
        shop.browser = build_opener(ProxyHandler({}), HTTPCookieProcessor(CookieJar()))  # This is a second device.
        self.assertIsNone(shop.json("/order", {})["checkout_id"])
        shop.check_out(buyer="ed", sku="shoe-41")
        self.assertEqual(shop.json("/order", {})["checkout_id"], checkout_id)

    def test_cached_product_page_hands_over_no_reservation(self) -> None:
        shop = self.start()
        shop.check_out(buyer="kim", sku="shoe-41")
        cached_page = shop.request("/")[1]
        for column in "id", "order_id", "buyer_id":
            self.assertNotIn(self.checkouts()[0][column], cached_page)
        shop.browser = build_opener(ProxyHandler({}))  # The CDN also removes cookies.
        for buyer in "lou", "max":
            shop.submit(cached_page, buyer=buyer, sku="shoe-41")
        self.assertCountEqual([row["buyer_id"] for row in self.checkouts()], ["kim", "lou", "max"])

    def test_cached_checkout_page_charges_once_and_only_for_its_cart(self) -> None:
        shop = self.start()
        first_page = shop.check_out(buyer="pia", sku="shoe-41")
        second_page = shop.check_out(buyer="pia", sku="shoe-41", quantity="2")
        self.assertIn("you were not charged", shop.click(first_page, "pay", card="good"))
        for _ in range(2):
            page = shop.click(second_page, "pay", card="good")
            self.assertEqual(re.findall(r"Payment \d<td>(\w+)", page), ["captured"])

    def test_waitlist_page_shows_the_position_and_the_short_offer(self) -> None:
        self.addCleanup(self.cluster.admin.clear_waitlist, "shoe-42")
        page = self.start().check_out(buyer="ned", sku="shoe-42", waitlist="1")
        self.assertRegex(page, "number 1 on the waitlist.*Keep this page open.*60 seconds")
        self.assertNotIn("data-seconds-left", page)

    def test_another_cart_on_the_form_of_a_paid_order(self) -> None:
        shop = self.start()
        old_form = f'name="order" value="{shop.json("/order", {})["order"]}"'  # As the page's script fills it in.
        paid = shop.click(shop.submit(old_form, buyer="flo", sku="shoe-41"), "pay", card="good")
        new_form = shop.submit(old_form, buyer="flo", sku="shoe-41", quantity="2")
        self.assertIn("<option selected>2", new_form)
        self.assertIn("Your cart is reserved", shop.submit(new_form, buyer="flo", sku="shoe-41", quantity="2"))
        self.assertIn("Your order was refunded", shop.click(paid, "cancel"))

    def test_canceling_a_partly_shipped_order_names_the_refund(self) -> None:
        self.cluster.admin.put_sku("socks", on_hand=1)
        shop = self.start()
        page = shop.click(shop.check_out(buyer="gus", sku="shoe-41", quantity="2", socks="1"), "pay", card="good")
        self.assertNotIn("refunds", page)
        self.cluster.seller.ship(find(r"Reservation<td>([\w-]+)", page), lines=[{"sku": "shoe-41", "quantity": 1}])
        self.assertIn("Part of your order has shipped", shop.request("/checkouts/" + self.checkouts()[0]["id"])[1])
        for_buyer, for_staff = shop.click(page, "cancel").split("Behind the scenes")
        self.assertIn("<h1>Your order has shipped", for_buyer)  # No second parcel will come.
        self.assertIn("Items<td>1 × Trail shoe, size 41<", for_buyer)
        self.assertIn("refunds $129.00", for_buyer)
        self.assertIn("Refund $129.00", for_staff)

    def test_limit_is_stated_and_checked_before_the_turn(self) -> None:
        shop = self.start()
        page = shop.request("/")[1]
        self.assertIn("At most 2 pairs", page)
        self.assertEqual(re.findall(r"<option[^>]*>(\d)", page), ["1", "2"])
        self.assertEqual(shop.request("/turn", {"buyer": "oz", "sku": "shoe-41", "quantity": "3"})[0], 400)
        self.assertEqual(self.checkouts(), [])

    def test_rejection_states_no_outdated_limit(self) -> None:
        self.cluster.admin.patch_sku("shoe-41", max_per_buyer=1)
        self.addCleanup(self.cluster.admin.patch_sku, "shoe-41", max_per_buyer=9)
        shop = self.start()
        page = shop.check_out(buyer="hal", sku="shoe-41", quantity="2")
        self.assertIn("would exceed the limit", page)
        self.assertNotIn("2 pairs", page)

    def test_buyer_learns_of_backordered_units(self) -> None:
        self.cluster.admin.patch_sku("shoe-42", backorder_limit=1)
        self.addCleanup(self.cluster.admin.patch_sku, "shoe-42", backorder_limit=0)
        shop = self.start()
        checkout = shop.check_out(buyer="ida", sku="shoe-42")
        order = shop.click(checkout, "pay", card="good")
        shop.click(order, "cancel")
        for page in checkout, order:
            self.assertIn("not in stock yet: 1 × Trail shoe, size 42", page)

    def test_bad_input_changes_nothing(self) -> None:
        shop = self.start()
        valid = {"order": "1", "buyer": "ann", "sku": "shoe-41"}
        for bad in ({"order": "\n"}, {"buyer": " "}, {"buyer": "é" * 65}, {"buyer": "a\nb"}, {"sku": "socks"},
                    {"quantity": "0"}, {"quantity": "12"}, {"quantity": "x"}, {"socks": "1", "waitlist": "1"}):
            self.assertEqual(shop.request("/checkouts", valid | bad)[0], 400, bad)
        self.assertEqual(shop.request("/checkouts/unknown")[0], 404)
        self.assertEqual(shop.request("/checkouts/unknown/pay", {"card": "good"})[0], 404)
        self.assertEqual(self.checkouts(), [])

        path = "/checkouts/" + shop.json("/checkouts", valid)["id"]
        self.assertEqual(shop.request(path + "/pay", {"card": "unknown"})[0], 400)
        self.assertEqual(shop.request(path + "/pay", {"card": "good", "revision": "x"})[0], 400)
        self.assertEqual(shop.json(path)["state"], "reserved")

    def test_rejected_edit_and_expiry(self) -> None:
        shop = self.start()
        self.assertRegex(shop.check_out(buyer="bo", sku="shoe-41"), r"Pay within <strong[^>]*>\d+ min")
        self.assertIn("you keep the cart below", shop.replace_cart(shop.check_out(buyer="bo", sku="shoe-42")))

        Database(self.data_dir / "shop.db", SCHEMA).query("UPDATE checkouts SET expires_at = 0")
        path = "/checkouts/" + self.checkouts()[0]["id"]
        self.assertIn("Your cart has expired", shop.request(path)[1])
        wait_until("the checkout has ended", lambda: shop.json(path)["state"] == "failed")
        form = shop.request(find(r'href="([^"]*)">Check out again', shop.request(path)[1]))[1]
        self.assertIn('value="shoe-41" required checked', form)
        self.assertIn('value="shoe-43" required disabled', form)
        self.assertIn("Your cart is reserved", shop.check_out(buyer="bo", sku="shoe-41"))

    def test_page_shows_a_release_by_staff(self) -> None:
        shop = self.start()
        checkout = shop.json("/checkouts", {"order": "W-18", "buyer": "di", "sku": "shoe-41"})
        self.cluster.admin.release("shoe-41", id=checkout["reservation_id"], reason="bot")
        page = shop.request("/checkouts/" + checkout["id"])[1]
        self.assertIn("The shop has canceled your reservation.", page)
        self.assertNotIn("Your cart is reserved", page)
        self.assertIn("Your cart is reserved", shop.check_out(buyer="di", sku="shoe-41"))

    def test_size_that_was_never_on_sale_is_not_sold_out(self) -> None:
        self.cluster.admin.put_sku("shoe-43", on_hand=0)
        self.addCleanup(self.cluster.admin.delete_sku, "shoe-43")
        self.addCleanup(self.cluster.admin.pause, "shoe-43")
        self.assertIn("<span>43</span> <small>out of stock<", self.start().request("/")[1])

    def test_form_cannot_join_a_waitlist_that_the_page_no_longer_offers(self) -> None:
        seller = self.cluster.seller
        self.addCleanup(self.cluster.admin.clear_waitlist, "shoe-42")
        for buyer in map(str, range(WAITLIST_LENGTH)):
            token = seller.create_purchase_token(limit_group="shoe", buyer_id=buyer)["token"]
            seller.join_waitlist(sku="shoe-42", quantity=1, buyer_id=buyer, key=token)
        shop = self.start()
        wait_until("the shop has read the stock", lambda: shop.json("/stock.json"))
        self.assertIn("The waitlist is full.", shop.check_out(buyer="jo", sku="shoe-42", waitlist="1"))
        self.assertEqual(self.checkouts(), [])

    def test_only_the_stock_is_public(self) -> None:
        shop = self.start()
        checkout = "/checkouts/" + shop.json("/checkouts", {"buyer": "quin", "sku": "shoe-41"})["id"]
        for path in "/stock.json", "/", checkout, checkout + "/cart":
            caching = "public, max-age=1" if path == "/stock.json" else "no-store"
            with shop.browser.open(shop.url + path) as response:
                self.assertEqual(response.headers["Cache-Control"], caching, path)
                self.assertNotIn("Set-Cookie", response.headers, path)

    def test_pages_work_without_stockade(self) -> None:
        shop = self.start(SHOP_STOCKADE_TOKEN="stk_wrong")
        self.assertIn("stock unknown", shop.request("/")[1])
        page = shop.check_out(buyer="ann", sku="shoe-41")
        self.assertIn("We are processing your order", page)
        self.assertIn("You left the checkout", shop.click(page, "leave"))

    def test_worker_continues_after_a_kill_in_the_wait_queue(self) -> None:
        shop = self.start(SHOP_WAIT_MS="30000")
        with ThreadPoolExecutor() as pool:
            pool.submit(shop.check_out, buyer="ann", sku="shoe-42")
            wait_until("the request waits for stock", lambda: self.cluster.has_waiting_request("shoe-42"))
            shop.stop(signal.SIGKILL)

        self.cluster.admin.restock("shoe-42", quantity=1)
        shop = self.start()
        path = "/checkouts/" + self.checkouts()[0]["id"]
        wait_until("the worker has reserved the unit", lambda: shop.json(path)["state"] == "reserved")
        self.assertEqual(shop.json(path + "/pay", {"card": "good"})["state"], "paid")
