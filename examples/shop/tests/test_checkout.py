"""Runs the checkout through the actions of buyers, and through failures of the shop and its configuration."""

import json
import threading
import unittest
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from unittest import mock

from checkout import Checkouts, OrderBusy, deadline, expiry
from flash_sale import OFFER_SECONDS
from stockade import Stockade
from tests.cluster import TIMEOUT_SECONDS, Cluster, DevCluster, error_code, wait_until
from tests.faults import Crash, failing_proxy, intercept
from tests.sale import Sale, concurrently
from web import ShopCheckouts


@cache
def shared_cluster() -> DevCluster:
    return DevCluster(unittest.addModuleCleanup)


class SaleTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = shared_cluster()
        self.sale = Sale(self.cluster)


class BuyerTest(SaleTest):
    def test_plain_sale(self) -> None:
        self.assertEqual(self.sale.buy()["state"], "paid")
        self.sale.expect_paid()

    def test_checkout_without_extensions(self) -> None:
        self.cluster.admin.patch_sku(self.sale.sku, require_token=False)
        shop = Checkouts(self.sale.db, self.cluster.seller, self.sale.payments, ttl_seconds=600)
        shop.start("order", "ann", [{"sku": self.sale.sku, "quantity": 1}], 100)
        row = shop.start("order", "ann", [{"sku": self.sale.sku, "quantity": 2}], 200)
        self.assertEqual(shop.pay(row["id"], "good", row["revision"])["state"], "paid")
        self.sale.expect_charged(200, committed=2)

    def test_old_checkouts_are_not_scanned(self) -> None:
        old_checkouts = 5000
        for number in range(old_checkouts):
            self.sale.db.query(
                "INSERT INTO checkouts (id, order_id, buyer_id, lines, amount, state, expires_at, request_key)"
                " VALUES (?, ?, ?, '[]', 0, ?, 0, '')", number, number, number, "paid" if number % 2 else "failed")
        on_instruction = mock.Mock(return_value=0)
        self.sale.db.connection.set_progress_handler(on_instruction, 1)
        self.sale.buy()
        self.sale.expect_paid()
        self.assertLess(on_instruction.call_count, old_checkouts)

    def test_reload_after_payment(self) -> None:
        self.assertEqual(self.sale.buy()["id"], self.sale.buy()["id"])
        self.sale.expect_paid()

    def test_double_click_on_checkout(self) -> None:
        self.assertEqual(len(set(concurrently(4, lambda _: self.sale.start()["id"]))), 1)
        self.sale.expect("reserved", reserved=1)

    def test_double_click_on_pay(self) -> None:
        checkout_id = self.sale.start()["id"]
        both_clicks = threading.Barrier(2, timeout=TIMEOUT_SECONDS)

        def meet(point: str) -> None:
            if point == "before authorize":
                both_clicks.wait()

        def click(_: int) -> str:
            shop = self.sale.shop()
            shop.payments = intercept(shop.payments, meet)
            return shop.pay(checkout_id, "good", 1)["state"]

        self.assertEqual(concurrently(2, click), ["paid", "paid"])
        self.sale.expect_paid()

    def test_second_click_is_overtaken(self) -> None:
        checkout_id = self.sale.start()["id"]

        def finish_elsewhere(point: str) -> None:
            if point == "before authorize":
                self.sale.shop().advance(checkout_id)

        shop = self.sale.shop()
        shop.payments = intercept(shop.payments, finish_elsewhere)
        self.assertEqual(shop.pay(checkout_id, "good", 1)["state"], "paid")
        self.sale.expect_paid()

    def test_sold_out(self) -> None:
        self.sale.sell_out()
        self.sale.buy()
        self.sale.expect("failed", reserved=5, reason="insufficient-stock")

    def test_limit_covers_all_sizes(self) -> None:
        self.sale.pay(self.sale.start(quantity=5))
        self.sale.shop().start("other", "ann", [{"sku": self.sale.add_size("large", 5), "quantity": 1}], 100)
        self.sale.expect("failed", ["captured"], committed=5, reason="buyer-limit-exceeded")

    def test_leaving(self) -> None:
        self.sale.shop().leave(self.sale.start()["id"])
        self.sale.expect("failed", reason="left")

    def test_leaving_at_the_bank(self) -> None:
        self.sale.shop().leave(self.sale.buy("bank")["id"])
        self.sale.approve()
        self.sale.expect("failed", ["voided"], reason="left")

    def test_leaving_during_each_call(self) -> None:
        for point, payments in {"before create_purchase_token": 0, "after reserve": 0, "before extend": 0,
                                "before authorize": 1, "after authorize": 1}.items():
            with self.subTest(point):
                sale = Sale(self.cluster)

                def leave(now: str) -> None:
                    if now == point:
                        sale.shop().leave(sale.row()["id"])

                sale.buy(shop=intercepted_shop(sale, leave))
                sale.expect("failed", ["voided"] * payments, reason="left")

    def test_leaving_after_payment(self) -> None:
        self.sale.shop().leave(self.sale.buy()["id"])
        self.sale.expect_paid()

    def test_fifty_buyers_for_ten_units(self) -> None:
        sale = Sale(self.cluster, on_hand=10)
        shop = sale.shop()
        rows = concurrently(50, lambda n: sale.pay(sale.start(shop, buyer=f"b{n}", order=f"o{n}"), shop=shop))
        self.assertEqual(Counter(row["state"] for row in rows), {"paid": 10, "failed": 40})
        self.assertCountEqual([tuple(row) for row in sale.payments.db.query("SELECT reference, status FROM payments")],
                              [(row["id"], "captured") for row in rows if row["state"] == "paid"])
        self.assertEqual(self.cluster.admin.get_sku(sale.sku, consistency="strong")["committed"], 10)

    def test_refund_after_shipment(self) -> None:
        checkout_id = self.sale.buy()["id"]
        self.sale.shop().ship(checkout_id)
        self.sale.expect("shipped", ["captured"])
        self.assertEqual(self.cluster.admin.get_sku(self.sale.sku, consistency="strong")["available"], 4)
        concurrently(2, lambda _: self.sale.shop().refund(checkout_id))
        self.sale.expect("refunded", ["refunded"])
        self.assertEqual(self.cluster.admin.get_sku(self.sale.sku, consistency="strong")["available"], 5)


class EditTest(SaleTest):
    def test_edit_keeps_the_last_unit_from_the_waitlist(self) -> None:
        sale = Sale(self.cluster, on_hand=1)
        large = sale.add_size("large", 1)
        sale.start()
        sale.start(buyer="cy", order="other", waitlist=True)
        row = sale.shop().start("order", "ann", [{"sku": sku, "quantity": 1} for sku in (sale.sku, large)], 200)
        self.assertEqual(sale.pay(row)["amount"], 200)
        sale.expect("waiting", ["captured"], committed=1)

    def test_rejected_edit_keeps_the_cart(self) -> None:
        self.sale.start()
        row = self.sale.shop().start("order", "ann", [{"sku": self.sale.add_size("large", 0), "quantity": 1}], 80)
        self.sale.expect("reserved", reserved=1, reason="insufficient-stock")
        self.sale.pay(row)
        self.sale.expect_charged(100, committed=1)

    def test_invalid_edit_keeps_the_cart(self) -> None:
        page = self.sale.start()
        self.sale.shop().start("order", "ann", [{"sku": "deleted", "quantity": 1}], 80)
        self.sale.expect_state("reserved", "sku-not-found")
        self.sale.start(quantity=-1)
        self.sale.expect_state("reserved", "invalid-request")
        self.sale.pay(page)
        self.sale.expect_charged(100, committed=1)

    def test_edit_during_and_after_a_pause(self) -> None:
        self.sale.start()
        self.cluster.admin.pause(self.sale.sku)
        self.sale.start(quantity=5)
        self.sale.expect_state("reserved", "sku-paused")
        self.cluster.admin.resume(self.sale.sku)
        self.sale.pay(self.sale.start(quantity=5))
        self.sale.expect_charged(500, committed=5)

    def test_pay_on_a_page_with_the_old_price(self) -> None:
        old_page = self.sale.start()
        new_page = self.sale.shop().start("order", "ann", [{"sku": self.sale.sku, "quantity": 1}], 180)
        self.sale.pay(old_page)
        self.sale.expect("reserved", reserved=1, reason="cart-changed")
        self.sale.pay(new_page)
        self.sale.expect_charged(180, committed=1)

    def test_no_payment_while_an_edit_has_an_unknown_outcome(self) -> None:
        old_page = self.sale.start()
        with failing_proxy(self.cluster.urls[0], "/change", 502, b"") as proxy:
            shop = self.sale.shop(self.sale.client(proxy))
            self.sale.start(shop, quantity=2)
            self.assertEqual(self.sale.pay(old_page, shop=shop)["state"], "changing")
        self.sale.expect("reserved", reserved=2)

    def test_change_that_the_database_has_lost(self) -> None:
        row = self.sale.start()
        self.cluster.seller.change(row["reservation_id"], lines=[{"sku": self.sale.sku, "quantity": 5}])
        self.sale.pay(row)
        self.sale.expect("failed", ["voided"], reason="precondition-failed")

    def test_no_edit_during_or_after_the_payment(self) -> None:
        self.sale.buy("bank")
        with self.assertRaises(OrderBusy):
            self.sale.start(quantity=2)
        self.sale.approve()
        with self.assertRaises(OrderBusy):
            self.sale.start(quantity=2)
        self.sale.expect_charged(100, committed=1)

    def test_second_device(self) -> None:
        phone = self.sale.start(order="phone", quantity=5)
        laptop = self.sale.start(order="laptop", quantity=5)
        self.assertEqual(laptop["id"], phone["id"])
        self.sale.pay(laptop)
        self.sale.expect_charged(500, committed=5)

    def test_guest_logs_in(self) -> None:
        reservation_id = self.sale.start(buyer="guest", quantity=5)["reservation_id"]
        self.sale.pay(self.sale.start(buyer="ann", quantity=5))
        self.sale.expect_charged(500, committed=5)
        self.assertEqual(self.cluster.seller.get_reservation(reservation_id).get("buyer_id"), "ann")


class DeadlineTest(SaleTest):
    def test_worker_ends_an_abandoned_cart(self) -> None:
        self.sale.start()
        self.sale.reach_deadline()
        self.sale.expect("failed", reason="expired")

    def test_pay_after_the_deadline(self) -> None:
        page = self.sale.start()
        self.sale.reach_deadline()
        self.sale.pay(page)
        self.sale.expect("failed", reason="expired")

    def test_edits_and_declined_cards_gain_no_time(self) -> None:
        first = self.sale.start()
        self.sale.buy("declined")
        self.assertEqual(deadline(self.sale.start(quantity=2)), deadline(first))

    def test_buyer_stays_at_the_bank(self) -> None:
        self.sale.now = self.sale.buy("bank")["expires_at"]
        self.sale.expect("authorizing", ["pending"], reserved=1)
        self.sale.reach_deadline()
        self.sale.expect("failed", ["voided"], reason="expired")

    def test_waitlist_after_the_deadline(self) -> None:
        self.sale.start()
        self.sale.expire()
        self.sale.reach_deadline()
        self.sale.sell_out()
        self.assertEqual(self.sale.start(waitlist=True)["state"], "waiting")

    def test_pause_ends_a_new_checkout_at_once(self) -> None:
        self.cluster.admin.pause(self.sale.sku)
        for waitlist in False, True:
            self.sale.start(waitlist=waitlist)
            self.sale.expect_state("failed", "sku-paused")


class WaitlistTest(SaleTest):
    def setUp(self) -> None:
        super().setUp()
        self.rival = self.sale.sell_out()

    def test_offer_becomes_a_checkout(self) -> None:
        checkout_id = self.sale.start(waitlist=True)["id"]
        self.sale.shop().pay(checkout_id, "good", 1)
        self.sale.expect("waiting", reserved=5)
        self.cluster.seller.cancel(self.rival)
        wait_until("the offer arrives", lambda: self.sale.shop().work() or self.sale.row()["state"] == "reserved")
        self.sale.shop().pay(checkout_id, "good", 1)
        self.sale.expect_paid()

    def test_offer_is_extended_once(self) -> None:
        self.sale.start(waitlist=True)
        self.cluster.seller.cancel(self.rival)
        wait_until("the offer arrives", lambda: self.sale.shop().work() or self.sale.row()["state"] == "reserved")
        offer = self.sale.row()
        extended = self.sale.shop().extend_offer(offer)
        self.assertGreaterEqual(deadline(extended) - deadline(offer), self.sale.ttl_seconds - OFFER_SECONDS)
        self.assertEqual(deadline(extended), expiry(self.cluster.seller.get_reservation(offer["reservation_id"])))
        self.sale.ttl_seconds *= 2
        self.assertEqual(deadline(self.sale.shop().extend_offer(extended)), deadline(extended))

    def test_leaving(self) -> None:
        self.sale.shop().leave(self.sale.start(waitlist=True)["id"])
        self.cluster.seller.cancel(self.rival)
        self.sale.expect("failed", reason="left")

    def test_entry_outlasts_the_ttl_but_its_offer_does_not(self) -> None:
        self.sale.start(waitlist=True)
        self.sale.now += 3600
        self.sale.expect("waiting", reserved=5)
        self.cluster.seller.cancel(self.rival)
        wait_until("the offer arrives", lambda: self.sale.shop().work() or self.sale.row()["state"] != "waiting")
        self.sale.expect("failed", reason="expired")

    def test_another_cart_keeps_the_entry(self) -> None:
        self.sale.start(waitlist=True)
        with self.assertRaises(OrderBusy):
            self.sale.start(quantity=2)
        self.sale.expect("waiting", reserved=5)

    def test_offer_expires_unseen(self) -> None:
        self.sale.start(waitlist=True)
        self.cluster.seller.cancel(self.rival)
        self.sale.expire()
        self.sale.expect("failed", reason="waitlist-ended")


class WaitQueueTest(SaleTest):
    def setUp(self) -> None:
        super().setUp()
        self.rival = self.sale.sell_out()
        self.shop = self.sale.shop()
        self.shop.wait_ms = 30000

    def test_worker_skips_a_waiting_request(self) -> None:
        with ThreadPoolExecutor() as pool:
            pool.submit(self.sale.start, self.shop)
            wait_until("the request waits for stock", lambda: self.cluster.has_waiting_request(self.sale.sku))
            self.shop.work()
            self.cluster.seller.cancel(self.rival)
        self.sale.expect("reserved", reserved=1)

    def test_worker_does_not_wait_for_stock(self) -> None:
        self.sale.start(self.sale.shop(self.sale.client(token="stk_wrong")))
        with mock.patch.object(self.shop.stockade, "reserve", wraps=self.shop.stockade.reserve) as reserve:
            self.shop.work()
        self.assertEqual(reserve.call_args.kwargs["wait_ms"], 0)
        self.sale.expect("failed", reserved=5, reason="insufficient-stock")


class ProviderTest(SaleTest):
    def test_card_declined_then_accepted(self) -> None:
        self.sale.buy("declined")
        self.sale.expect("reserved", ["declined"], reserved=1, reason="card-declined")
        self.sale.buy()
        self.sale.expect("paid", ["declined", "captured"], committed=1)

    def test_capture_declined(self) -> None:
        self.sale.buy("capture-declined")
        self.sale.expect("failed", ["voided"], reason="capture-declined")

    def test_authorization_and_capture_time_out(self) -> None:
        self.assertEqual(self.sale.buy("timeout")["state"], "authorizing")
        self.sale.expect("capturing", ["captured"], committed=1)
        self.sale.expect_paid()


def intercepted_shop(sale: Sale, hook: Callable[[str], None]) -> ShopCheckouts:
    shop = sale.shop()
    shop.stockade, shop.payments = intercept(shop.stockade, hook), intercept(shop.payments, hook)
    return shop


class CrashTest(SaleTest):
    def crashed_sales(self, calls: str,
                      scenario: Callable[[Sale, ShopCheckouts], object]) -> Iterator[tuple[str, Sale]]:
        """Runs the scenario with a crash before and after each of the calls, and yields the interrupted sales."""
        for point in (f"{when} {call}" for call in calls.split() for when in ("before", "after")):
            def crash(now: str) -> None:
                if now == point:
                    raise Crash

            sale = Sale(self.cluster)
            with self.assertRaises(Crash, msg=point):
                scenario(sale, intercepted_shop(sale, crash))
            yield point, sale

    def test_worker_finishes_a_reserve(self) -> None:
        for point, sale in self.crashed_sales("create_purchase_token reserve", lambda sale, shop: sale.start(shop)):
            with self.subTest(point):
                sale.expect("reserved", reserved=1)
                sale.buy()
                sale.expect_paid()

    def test_worker_joins_the_waitlist(self) -> None:
        def join(sale: Sale, shop: ShopCheckouts) -> None:
            sale.start(shop, waitlist=True)

        for point, sale in self.crashed_sales("join_waitlist get_reservation", join):
            with self.subTest(point):
                sale.expect("reserved", reserved=1, reason="offered")

    def test_worker_finishes_a_sale(self) -> None:
        calls = "extend authorize confirm capture"
        for point, sale in self.crashed_sales(calls, lambda sale, shop: sale.buy("good", shop)):
            with self.subTest(point):
                sale.expect_paid()

    def test_worker_finishes_a_declined_capture(self) -> None:
        calls = "extend authorize confirm capture return_ void"
        for point, sale in self.crashed_sales(calls, lambda sale, shop: sale.buy("capture-declined", shop)):
            with self.subTest(point):
                sale.expect("failed", ["voided"], reason="capture-declined")

    def test_worker_finishes_leaving(self) -> None:
        calls = "authorize cancel void"
        for point, sale in self.crashed_sales(calls, lambda sale, shop: shop.leave(sale.buy("bank")["id"])):
            with self.subTest(point):
                sale.expect("failed", ["voided"], reason="left")

    def test_worker_finishes_a_refund(self) -> None:
        def ship_and_refund(sale: Sale, shop: ShopCheckouts) -> None:
            shop.refund(shop.ship(sale.buy()["id"])["id"])

        for point, sale in self.crashed_sales("ship return_ refund", ship_and_refund):
            with self.subTest(point):
                sale.shop().work()
                sale.shop().refund(sale.row()["id"])
                sale.expect("refunded", ["refunded"])
                self.assertEqual(self.cluster.admin.get_sku(sale.sku, consistency="strong")["available"], 5)

    def test_leaving_after_an_interrupted_reserve(self) -> None:
        for point, sale in self.crashed_sales("reserve", lambda sale, shop: sale.start(shop)):
            with self.subTest(point):
                sale.shop().leave(sale.row()["id"])
                sale.expect("failed", reason="left")

    def test_worker_finishes_an_edit(self) -> None:
        def edit(sale: Sale, shop: ShopCheckouts) -> None:
            sale.start()
            sale.start(shop, quantity=3)

        for point, sale in self.crashed_sales("change", edit):
            with self.subTest(point):
                sale.expect("reserved", reserved=3)
                sale.pay(sale.row())
                sale.expect_charged(300, committed=3)

    def test_deadline_after_an_interrupted_reserve(self) -> None:
        for point, sale in self.crashed_sales("reserve", lambda sale, shop: sale.start(shop)):
            with self.subTest(point):
                sale.reach_deadline()
                sale.expect("failed", reason="expired")

    def test_deadline_after_an_interrupted_confirm(self) -> None:
        for point, sale in self.crashed_sales("confirm", lambda sale, shop: sale.buy(shop=shop)):
            with self.subTest(point):
                sale.reach_deadline()
                sale.expect_paid()

    def test_pause_after_an_interrupted_reserve(self) -> None:
        sales = dict(self.crashed_sales("reserve", lambda sale, shop: sale.start(shop)))
        for sale in sales.values():
            self.cluster.admin.pause(sale.sku)
        sales["before reserve"].expect("failed", reason="sku-paused")
        sales["after reserve"].expect("reserved", reserved=1)

    def test_two_workers(self) -> None:
        self.sale.buy("bank")
        self.sale.approve()
        concurrently(2, lambda _: self.sale.shop().work())
        self.sale.expect_state("paid")
        self.sale.expect_paid()


class ExpiryTest(SaleTest):
    def expire_at_the_bank(self) -> None:
        self.sale.buy("bank")
        self.sale.expire()
        self.sale.approve()

    def test_shop_that_is_slower_than_the_ttl(self) -> None:
        calls: list[str] = []

        def outlast_reservation(point: str) -> None:
            if point in calls:
                raise Crash(f"the shop repeats a step: {point}")
            calls.append(point)
            if point == "before extend":
                self.sale.expire()
                self.sale.now = self.sale.row()["expires_at"] + 1

        self.sale.buy(shop=intercepted_shop(self.sale, outlast_reservation))
        self.sale.expect_paid()

    def test_edit_replaces_an_expired_reservation(self) -> None:
        self.sale.start()
        self.sale.expire()
        self.sale.start(quantity=2)
        self.sale.expect("reserved", reserved=2)

    def test_pause_outlasts_a_late_payment(self) -> None:
        self.expire_at_the_bank()
        self.cluster.admin.pause(self.sale.sku)
        self.sale.expect("confirming", ["authorized"])
        self.sale.reach_deadline()
        self.sale.expect("failed", ["voided"], reason="sku-paused")

    def test_delayed_confirmation_overtakes_the_cancel(self) -> None:
        def confirm(point: str) -> None:
            if point == "before cancel":
                self.cluster.admin.resume(self.sale.sku)
                self.cluster.seller.confirm(self.sale.row()["reservation_id"])

        self.expire_at_the_bank()
        self.cluster.admin.pause(self.sale.sku)
        self.sale.expect("confirming", ["authorized"])
        self.sale.reach_deadline()
        intercepted_shop(self.sale, confirm).work()
        self.sale.expect_paid()

    def test_late_payment_with_stock(self) -> None:
        self.expire_at_the_bank()
        self.sale.expect_paid()

    def test_late_payment_without_stock(self) -> None:
        self.expire_at_the_bank()
        self.sale.sell_out()
        self.sale.expect("failed", ["voided"], reserved=5, reason="reservation-expired")

    def test_late_payment_during_a_pause(self) -> None:
        self.expire_at_the_bank()
        self.cluster.admin.pause(self.sale.sku)
        self.sale.expect("confirming", ["authorized"])
        self.cluster.admin.resume(self.sale.sku)
        self.sale.expect_paid()

    def test_release_by_staff(self) -> None:
        self.cluster.admin.release(self.sale.sku, id=self.sale.buy("bank")["reservation_id"], reason="bot")
        self.sale.approve()
        self.sale.expect("failed", ["voided"], reason="reservation-canceled")


class ConfigurationTest(SaleTest):
    def expect_order_waits(self, stockade: Stockade) -> None:
        """Checks that the client ends neither a new checkout nor one that is about to be confirmed."""
        self.assertEqual(self.sale.start(self.sale.shop(stockade))["state"], "reserving")
        self.sale.buy("bank")
        self.sale.expect_confirm_waits(stockade)

    def test_wrong_token(self) -> None:
        self.expect_order_waits(self.sale.client(token="stk_wrong"))

    def test_expired_token(self) -> None:
        self.sale = Sale(Cluster(self.addCleanup))  # API tokens do not follow the shared cluster's clock.
        stockade = self.sale.client(token=self.sale.cluster.create_token("sell", "--valid-for", "1s"))
        wait_until("the token expires",
                   lambda: error_code(lambda: stockade.availability(self.sale.sku)) == "unauthorized")
        self.expect_order_waits(stockade)

    def test_read_only_token(self) -> None:
        self.expect_order_waits(self.sale.client(token=self.cluster.create_token("read")))

    def test_admin_port(self) -> None:
        self.expect_order_waits(self.sale.client(self.cluster.admin_urls[0]))

    def test_url_ends_in_v1(self) -> None:
        self.expect_order_waits(self.sale.client(self.cluster.urls[0] + "/v1"))

    def test_purchase_token_for_another_product(self) -> None:
        shop = self.sale.shop()
        shop.limit_group = Sale(self.cluster).group
        self.sale.start(shop)
        shop.work()  # The second token is rejected too, as in a pause that outlasts two tokens.
        self.sale.expect("reserved", reserved=1)

    def test_admin_port_after_an_unrecorded_confirm(self) -> None:
        self.cluster.seller.confirm(self.sale.buy("bank")["reservation_id"])
        self.sale.expect_confirm_waits(self.sale.client(self.cluster.admin_urls[0]))

    def test_rate_limit(self) -> None:
        reservation_id = self.sale.buy("bank")["reservation_id"]
        token = self.cluster.create_token("sell", "--requests-per-second", "1")
        Stockade(self.cluster.urls, token=token, timeout=TIMEOUT_SECONDS).actions_batch(
            actions=[{"op": "extend", "id": reservation_id, "ttl_seconds": 600}] * 100)
        stockade = self.sale.client(token=token)
        wait_until("the token is over its limit",
                   lambda: error_code(lambda: stockade.extend(reservation_id, ttl_seconds=600)) == "rate-limited")
        self.sale.expect_confirm_waits(stockade)

    def test_error_responses_to_applied_requests(self) -> None:
        internal_error = {"status": 500, "code": "internal-error", "kind": "unknown", "detail": "A bug."}
        without_kind = {"status": 409, "code": "insufficient-stock", "detail": "A gateway has removed the kind."}
        for status, body in (500, json.dumps(internal_error)), (502, "Bad Gateway"), (409, json.dumps(without_kind)):
            for path, state in ("/reservations", "reserving"), ("/extend", "extending"), ("/confirm", "confirming"):
                with self.subTest(status=status, path=path):
                    sale = Sale(self.cluster)
                    with failing_proxy(self.cluster.urls[0], path, status, body.encode()) as proxy:
                        shop = sale.shop(sale.client(proxy))
                        # The client gives up quickly, so a slow step can leave the checkout in an earlier state.
                        wait_until(f"the checkout is {state}",
                                   lambda: sale.buy(shop=shop)["state"] in (state, "failed", "paid"))
                        sale.expect_state(state)
                    sale.shop().work()
                    sale.buy()
                    sale.expect_paid()
