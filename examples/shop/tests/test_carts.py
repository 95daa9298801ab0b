"""Checks that a buyer loses no shoes, either to a new cart or to an extra that is not on sale."""

import json
import unittest
from typing import Any

from tests.cluster import Cluster
from tests.shop_process import find, start_shop

QUESTION = "<h1>Replace your cart?"


class CartTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Cluster(cls.addClassCleanup)
        for sku, on_hand in ("shoe-41", 50), ("shoe-42", 50), ("shoe-43", 0):
            cls.cluster.admin.put_sku(sku, on_hand=on_hand, limit_group="shoe", max_per_buyer=9, require_token=True)
        cls.cluster.admin.put_sku("socks", on_hand=50)

    def setUp(self) -> None:
        self.shop = start_shop(self, self.cluster, self.cluster.path / self.id())

    def check_out(self, buyer: str, sku: str, **form: str) -> str:
        """Checks out on a new device, which has its own order number."""
        return self.shop.request("/checkouts", {"order": f"{buyer}-{sku}", "buyer": buyer, "sku": sku, **form})[1]

    def path_of(self, checkout_page: str) -> str:
        return find(r'formaction="(/checkouts/\w+)/', checkout_page)

    def cart(self, path: str) -> dict[str, Any]:
        return {line["sku"]: line["quantity"] for line in json.loads(self.shop.json(path)["lines"])}

    def pause_socks(self) -> None:
        self.cluster.admin.pause("socks")
        self.addCleanup(self.cluster.admin.resume, "socks")

    def test_new_cart_takes_units_away_only_with_consent(self) -> None:
        path = self.path_of(self.check_out("ann", "shoe-41", quantity="2", socks="1"))
        for sku, form in ("shoe-42", {"quantity": "2"}), ("shoe-41", {"socks": "1"}), ("shoe-43", {"waitlist": "1"}):
            self.assertIn(QUESTION, self.check_out("ann", sku, **form))
            self.assertEqual(self.shop.request("/turn", {"buyer": "ann", "sku": sku} | form)[0], 409)
        self.assertEqual(self.cart(path), {"shoe-41": 2, "socks": 1})
        self.shop.replace_cart(self.check_out("ann", "shoe-42"))
        self.assertEqual(self.cart(path), {"shoe-42": 1})

    def test_consent_covers_only_the_cart_that_the_page_showed(self) -> None:
        path = self.path_of(self.check_out("ben", "shoe-41"))
        shown = find(r'name="replaces" value="([\w-]+)"', self.shop.request(path + "/cart")[1])
        self.assertIn("Your cart is reserved", self.check_out("ben", "shoe-42", replaces=shown))
        self.assertIn(QUESTION, self.check_out("ben", "shoe-41", replaces=shown))
        self.assertEqual(self.cart(path), {"shoe-42": 1})

    def test_new_cart_does_not_replace_an_offer_from_the_waitlist(self) -> None:
        path = self.path_of(self.check_out("cy", "shoe-43", quantity="2", waitlist="1"))
        self.cluster.admin.restock("shoe-43", quantity=2)
        self.assertIn(QUESTION, self.check_out("cy", "shoe-41"))
        self.assertEqual(self.cart(path), {"shoe-43": 2})

    def test_paused_or_ended_extra_does_not_cost_the_pair(self) -> None:
        def expect_shoes(buyer: str) -> None:
            form = {"order": buyer, "buyer": buyer, "sku": "shoe-41", "socks": "1"}
            turn = self.shop.json("/turn", form)
            self.assertEqual(turn["outcome"], "checkout")
            self.assertEqual(self.shop.json("/turn", form), turn)  # The page may have lost the first response.
            without_script = self.check_out(buyer + "-2", "shoe-41", socks="1")
            edited = self.shop.replace_cart(self.check_out(buyer + "-2", "shoe-42", socks="1"))
            self.assertEqual(self.cart(self.path_of(edited)), {"shoe-42": 1})
            for page in self.shop.request("/checkouts/" + turn["checkout_id"])[1], without_script, edited:
                self.assertIn("Your cart is reserved", page)
                self.assertIn("because they are not on sale right now", page)
                self.assertNotIn("Your change was not possible", page)

        self.cluster.admin.pause("socks")
        expect_shoes("di")
        self.cluster.admin.resume("socks")
        self.cluster.admin.patch_sku("socks", sale_ends_at="2020-01-01T00:00:00Z")
        expect_shoes("ed")
        self.cluster.admin.patch_sku("socks", sale_ends_at=None)
        self.assertNotIn("We removed the socks", self.check_out("ed", "shoe-41", socks="1"))

    def test_extra_that_is_paused_in_the_cart_does_not_block_the_payment(self) -> None:
        page = self.check_out("flo", "shoe-41", socks="1")
        self.pause_socks()
        self.assertIn("Thank you", self.shop.click(page, "pay", card="good"))

    def test_order_has_shipped_if_the_rest_was_canceled(self) -> None:
        page = self.shop.click(self.check_out("gus", "shoe-41", socks="1"), "pay", card="good")
        reservation_id = find(r"Reservation<td>([\w-]+)", page)
        self.cluster.seller.return_(reservation_id, from_="unshipped", lines=[{"sku": "socks", "quantity": 1}])
        self.assertIn("<h1>Your order has shipped", self.shop.click(page, "ship"))
