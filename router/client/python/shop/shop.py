"""A small shop that tells no lie, whatever is lost on the way. Beside "stockade dev": python shop.py [127.0.0.1:8080]

STOCKADE_URL and STOCKADE_OPS_URL name another cluster.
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
WORDS = {
    "ordering": "We are looking for your order. Please reload the page.",
    "held": "It is held for you.",
    "paying": "We are finishing your payment. Please reload the page.",
    "paid": "Paid. Thank you!",
    "refunding": "We are taking it back. Please reload the page.",
    "refunded": "You have your money back.",
    "kept": "It is too late to give it back.",
    "refused": "It is not to be had. Nothing was paid.",
}
BUTTONS = {"held": ("pay", "paying"), "paid": ("refund", "refunding")}  # what a buyer can do with an order, and what it is then


@dataclass
class Order:
    units: dict[str, int]
    status: str = "ordering"
    id: str = ""


stockade = Stockade(os.environ.get("STOCKADE_URL", "http://127.0.0.1:8400"))
# The orders of each buyer; yours are in your database, before any call is made for them. Without the lock a late answer would set one back.
buyers: dict[str, tuple[dict[str, Order], Lock]] = {}


def advance(buyer: str, key: str, order: Order) -> None:
    """Does the step that an order waits for. Without a clear answer it goes on waiting, and the same call is made again."""
    try:
        if order.status == "ordering":
            lines: list[CartLine] = [{"sku": sku, "quantity": n} for sku, n in order.units.items()]
            order.id = stockade.reserve(lines=lines, buyer_id=buyer, ttl_seconds=1800, key=key)["id"]
            order.status = "held"
        if order.status == "held":
            if stockade.get_reservation(order.id)["status"] != "reserved":  # its time is over
                order.status = "refused"
        elif order.status == "paying":
            stockade.confirm(order.id)  # take the money after this
            order.status = "paid"
        elif order.status == "refunding":
            stockade.return_(order.id, lines=[{"sku": sku, "quantity": n} for sku, n in order.units.items()], key=f"refund-{key}")
            order.status = "refunded"
    except StockadeError as error:
        if not error.unknown and error.problem and error.problem["status"] in (400, 404, 409, 410):
            order.status = "kept" if order.status == "refunding" else "refused"


def act(orders: dict[str, Order], form: dict[str, str]) -> None:
    """Notes what a form asks for. The page has made the order's key, so a second click orders nothing more."""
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
        html += f': <b>{WORDS[order.status]}</b><input type="hidden" name="order" value="{key}">'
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
            self.answer(200, cookie, ("Content-Type", "text/html"), page(orders).encode())

    def do_POST(self) -> None:
        cookie = self.cookie()
        orders, lock = buyers.setdefault(cookie, ({}, Lock()))
        with lock:
            act(orders, dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode())))
        self.answer(303, cookie, ("Location", "/"))

    def cookie(self) -> str:
        found = re.search(r"\bbuyer=(\w+)", self.headers.get("Cookie", ""), re.ASCII)
        return found[1] if found else secrets.token_hex()

    def answer(self, status: int, cookie: str, header: tuple[str, str], body: bytes = b"") -> None:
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
        if failure.code != "precondition-failed":  # it is there already
            raise
host, port = (sys.argv[1:] or ["127.0.0.1:8080"])[0].split(":")
print(f"http://{host}:{port}", flush=True)
ThreadingHTTPServer((host, int(port)), Shop).serve_forever()
