"""A sample storefront that reserves, sells and refunds orders.

It shows each buyer the correct order status even if requests or responses are lost.
Start "stockade dev", and then run: python shop.py [127.0.0.1:8080]
To use another cluster, set STOCKADE_URL (data port) and STOCKADE_OPS_URL (admin port).
"""

import hashlib
import os
import re
import secrets
import sys
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Lock
from urllib.parse import parse_qsl

from stockade import CartLine, Stockade, StockadeError, new_key

PRODUCTS = ["mug", "tee"]
MESSAGES = {
    "ordering": "We are processing your order. Please reload the page.",
    "reserved": "Your items are reserved.",
    "paying": "We are processing your payment. Please reload the page.",
    "paid": "Paid. Thank you!",
    "refunding": "We are processing your refund. Please reload the page.",
    "refunded": "Your order was refunded.",
    "refund_rejected": "This order can no longer be refunded.",
    "rejected": "These items are not available. You were not charged.",
}
# Maps an order's status to the action that the buyer can take and the status that follows.
BUTTONS = {"reserved": ("pay", "paying"), "paid": ("refund", "refunding")}


@dataclass
class Order:
    units: dict[str, int]
    status: str = "ordering"
    id: str = ""


stockade = Stockade(os.environ.get("STOCKADE_URL", "http://127.0.0.1:8400"))
# The orders of each buyer. A real shop saves each order in its database before it calls Stockade.
# The lock prevents a late response from overwriting a newer order status.
buyers: dict[str, tuple[dict[str, Order], Lock]] = {}


def advance(buyer: str, key: str, order: Order) -> None:
    """Performs the order's pending step.

    If the outcome is unknown or Stockade is unavailable, the order keeps its status, and the next page load repeats
    the same call.
    """
    try:
        if order.status == "ordering":
            lines: list[CartLine] = [{"sku": sku, "quantity": n} for sku, n in order.units.items()]
            order.id = stockade.reserve(lines=lines, buyer_id=buyer, ttl_seconds=1800, key=key)["id"]
            order.status = "reserved"
        if order.status == "reserved":
            # Read the current state, because the reservation may have expired.
            if stockade.get_reservation(order.id)["status"] != "reserved":
                order.status = "rejected"
        elif order.status == "paying":
            stockade.confirm(order.id)  # Capture the payment after this succeeds.
            order.status = "paid"
        elif order.status == "refunding":
            stockade.return_(order.id, lines=[{"sku": sku, "quantity": n} for sku, n in order.units.items()], key=f"refund-{key}")
            order.status = "refunded"
    except StockadeError as error:
        if not error.unknown and error.problem and error.problem["status"] in (400, 404, 409, 410):
            order.status = "refund_rejected" if order.status == "refunding" else "rejected"


def act(orders: dict[str, Order], form: dict[str, str]) -> None:
    """Records the buyer's action.

    The form contains the order's idempotency key, so a double click does not create a second order.
    """
    key = form.get("order", "")
    units = {sku: int(form[sku]) for sku in PRODUCTS if re.fullmatch(r"[1-9]\d{0,8}", form.get(sku, ""))}
    if form.get("do") == "order" and units and re.fullmatch(r"[0-9a-f-]{36}", key):
        orders.setdefault(key, Order(units))
    elif key in orders and (button := BUTTONS.get(orders[key].status)) and form.get("do") == button[0]:
        orders[key].status = button[1]


def left(sku: str) -> str:
    try:
        return str(stockade.availability(sku)["available"])
    except StockadeError:
        return "some"


def page(orders: dict[str, Order]) -> str:
    html = '<!doctype html><html lang="en"><meta charset="utf-8"><title>Shop</title><h1>Shop</h1><form method="post">'
    for sku in PRODUCTS:
        html += f'<p><label><input type="number" name="{sku}" value="0" min="0"> × {sku}, {left(sku)} left</label></p>'
    html += f'<input type="hidden" name="order" value="{new_key()}"><button name="do" value="order">order</button></form><h2>Orders</h2>'
    for key, order in orders.items():
        html += '<form method="post"><p>' + ", ".join(f"{n} × {sku}" for sku, n in order.units.items())
        html += f': <b>{MESSAGES[order.status]}</b><input type="hidden" name="order" value="{key}">'
        if button := BUTTONS.get(order.status):
            html += f' <button name="do" value="{button[0]}">{button[0]}</button>'
        html += "</p></form>"
    return html


class Shop(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        cookie = self.cookie()
        orders, lock = buyers.setdefault(cookie, ({}, Lock()))
        with lock:
            for key, order in orders.items():
                advance(hashlib.sha256(cookie.encode()).hexdigest(), key, order)
            self.respond(200, cookie, ("Content-Type", "text/html"), page(orders).encode())

    def do_POST(self) -> None:
        cookie = self.cookie()
        orders, lock = buyers.setdefault(cookie, ({}, Lock()))
        with lock:
            act(orders, dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode())))
        self.respond(303, cookie, ("Location", "/"))

    def cookie(self) -> str:
        found = re.search(r"\bbuyer=(\w+)", self.headers.get("Cookie", ""), re.ASCII)
        return found[1] if found else secrets.token_hex()

    def respond(self, status: int, cookie: str, header: tuple[str, str], body: bytes = b"") -> None:
        self.send_response_only(status)
        self.send_header(*header)
        self.send_header("Set-Cookie", f"buyer={cookie}; HttpOnly; SameSite=Lax")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


stock = Stockade(os.environ.get("STOCKADE_OPS_URL", "http://127.0.0.1:8401"))
for product in PRODUCTS:
    try:
        stock.put_sku(product, on_hand=5, if_none_match="*")
    except StockadeError as failure:
        if failure.code != "precondition-failed":  # This code means that the SKU exists.
            raise
host, port = (sys.argv[1:] or ["127.0.0.1:8080"])[0].split(":")
print(f"http://{host}:{port}", flush=True)
ThreadingHTTPServer((host, int(port)), Shop).serve_forever()
