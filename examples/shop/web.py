"""The HTTP routes of the shop."""

import json
import time
from contextlib import suppress
from http import HTTPStatus
from http.cookies import SimpleCookie
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from sqlite3 import Row
from urllib.parse import parse_qsl, urlsplit

import checkout_page
import pages
import product_page
from catalog import SIZES, catalog_price
from checkout import OrderBusy
from flash_sale import FlashSaleCheckouts
from fulfillment import FulfillmentCheckouts
from live_stock import REFRESH_SECONDS, LiveStock, Stock, read_stock
from omissions import find_omission, reserve_cart
from orders import is_order_number, new_order_number
from payments import TEST_CARDS
from replacement import NeedsConsent, question_page, require_consent
from stockade import Line, Reservation, StockadeError
from turns import take_turn

MAX_FORM_BYTES = 4096
CONTENT_TYPES = {".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}
STATIC_FILES = {path.name: path for path in Path(__file__).with_name("static").iterdir()}

# A CDN can share these responses among all visitors. Some CDNs also cache other responses despite no-store, so a
# GET response has personal data only if its URL has the secret ID of a checkout. It never depends on a cookie.
PUBLIC = {"Cache-Control": f"public, max-age={REFRESH_SECONDS}"}


def order_cookie(order_id: str) -> dict[str, str]:
    """Returns the header that makes the browser remember its order. Scripts can use order numbers of their own."""
    return {"Set-Cookie": f"order={order_id}; Path=/; HttpOnly; SameSite=Lax"} if is_order_number(order_id) else {}


def is_placed(row: Row) -> bool:
    return bool(row["payment_id"]) and row["state"] != "failed"


def cart_of(form: dict[str, str]) -> dict[str, int]:
    quantity = form.get("quantity", "1")
    if form.get("sku") not in SIZES or quantity not in list("123456789"):
        raise ValueError("Choose a size, and a quantity from 1 to 9.")
    return {form["sku"]: int(quantity)} | ({"socks": 1} if "socks" in form else {})


def order_of(form: dict[str, str]) -> tuple[str, str, list[Line]]:
    """Returns the order number, the buyer and the lines. The shoes are the first line."""
    # A real shop takes the buyer from its login session. Here, anyone can enter any name, and get another turn.
    order_id, buyer_id = form.get("order", ""), form.get("buyer", "").strip()
    if not buyer_id:
        raise ValueError("Enter your name.")
    if not all(text.isprintable() and 0 < len(text.encode()) <= 128 for text in (order_id, buyer_id)):
        raise ValueError("Your name and the order number must each have 1 to 128 bytes of text.")
    return order_id, buyer_id, [{"sku": sku, "quantity": quantity} for sku, quantity in cart_of(form).items()]


class ShopCheckouts(FlashSaleCheckouts, FulfillmentCheckouts):
    """The checkout with both extensions."""


class Server(ThreadingHTTPServer):
    request_queue_size = 1024

    def __init__(self, address: tuple[str, int], checkouts: ShopCheckouts, live_stock: LiveStock) -> None:
        super().__init__(address, Handler)
        self.checkouts = checkouts
        self.live_stock = live_stock


class Handler(BaseHTTPRequestHandler):
    @property
    def checkouts(self) -> ShopCheckouts:
        assert isinstance(self.server, Server)
        return self.server.checkouts

    @property
    def stock(self) -> Stock | None:
        assert isinstance(self.server, Server)
        return self.server.live_stock.current

    @property
    def is_script(self) -> bool:
        return self.headers["Accept"] == "application/json"

    def do_GET(self) -> None:
        match urlsplit(self.path).path.split("/")[1:]:
            case [""]:
                self.respond(200, product_page.render("", self.stock))
            case ["stock.json"]:
                self.respond_json(self.stock, PUBLIC)
            case ["static", name] if name in STATIC_FILES:
                path = STATIC_FILES[name]
                self.respond(200, path.read_text(), PUBLIC | {"Content-Type": CONTENT_TYPES[path.suffix]})
            case ["checkouts", checkout_id] if self.exists(checkout_id):
                self.show(self.load(checkout_id))
            case ["checkouts", checkout_id, "cart"] if self.exists(checkout_id):
                row = self.load(checkout_id)
                order_id = self.unused_order() if is_placed(row) else row["order_id"]
                self.respond(200, product_page.render(order_id, self.stock, row))
            case _:
                self.fail(404, "This page does not exist.")

    def do_POST(self) -> None:
        try:
            form = self.read_form()
            match self.path.split("/")[1:]:
                case ["time"]:
                    self.respond_json({"now_ms": round(time.time() * 1000)})
                case ["order"]:
                    order_id, row = self.current_order(form.get("order"))
                    order = {"order": order_id, "checkout_id": row["id"] if row else None}
                    self.respond_json(order, order_cookie(order_id))
                case ["checkouts"]:
                    self.check_out(self.with_order(form))
                case ["turn"]:
                    self.take_turn(self.with_order(form))
                case ["checkouts", checkout_id, action] if self.exists(checkout_id):
                    self.show(self.act(checkout_id, action, form))
                case _:
                    self.fail(404, "This page does not exist.")
        except ValueError as error:
            self.fail(400, str(error))

    def load(self, checkout_id: str) -> Row:
        """Returns a checkout for its buyer. It ends an expired cart first, because the worker may be behind."""
        row = self.checkouts.get(checkout_id)
        if row["state"] == "reserved" and self.checkouts.is_overdue(row):
            return self.checkouts.advance(checkout_id)
        return self.checkouts.extend_offer(row)

    def take_turn(self, form: dict[str, str]) -> None:
        try:
            self.respond_json(take_turn(self.checkouts, *order_of(form), wants_waitlist="waitlist" in form))
        except OrderBusy:
            self.fail(409, "This order already has another cart.")

    def check_out(self, form: dict[str, str]) -> None:
        try:
            self.show(self.start(form))
        except ValueError as error:
            self.reject_form(form, str(error))
        except NeedsConsent as reserved:
            _, _, lines = order_of(form)
            self.respond(409, question_page(self.checkouts.get(reserved.checkout_id), lines, form))
        except OrderBusy as busy:
            row = self.checkouts.get(busy.checkout_id)
            if is_placed(row):  # The buyer has gone back to the form of an order that is already paid.
                page = product_page.form_page(self.unused_order(), self.stock, cart_of(form), form["buyer"], row)
            else:
                text = "Your checkout is on the waitlist or in progress. Open it to finish or leave it."
                link = f"/checkouts/{row['id']}"
                page = pages.message("Your cart was not changed", text, link, "Go to your checkout")
            self.respond(409, page)

    def reject_form(self, form: dict[str, str], error: str) -> None:
        """Shows the form again, with the buyer's choices and the reason for its rejection."""
        cart: dict[str, int] = {}
        with suppress(ValueError):  # The page offers no invalid cart, so only a program can send one.
            cart = cart_of(form)
        page = product_page.form_page(form["order"], self.stock, cart, form.get("buyer", ""), None, error=error)
        self.respond(400, page)

    def start(self, form: dict[str, str]) -> Row:
        order_id, buyer_id, lines = order_of(form)
        if "socks" in form and "waitlist" in form:
            raise ValueError("The waitlist is only for shoes. Remove the socks.")
        if not self.is_script:
            require_consent(self.checkouts, order_id, buyer_id, lines, form.get("replaces", ""))
        if "waitlist" not in form:
            return reserve_cart(self.checkouts, order_id, buyer_id, lines)
        level = (self.stock or {}).get(lines[0]["sku"])
        is_full = level and level["is_sold_out"] and not level["offers_waitlist"]
        if is_full and not self.checkouts.find(order_id, buyer_id):  # A program can send the form without the button.
            raise ValueError("The waitlist is full. Choose another size.")
        return self.checkouts.join_waitlist(order_id, buyer_id, lines[0], catalog_price(lines))

    def act(self, checkout_id: str, action: str, form: dict[str, str]) -> Row:
        revision = form.get("revision", "1")
        match action:
            case "pay" if form.get("card") in TEST_CARDS and revision.isdecimal():
                return self.checkouts.pay(checkout_id, form["card"], int(revision))
            case "approve":
                self.checkouts.payments.approve(checkout_id)
                return self.checkouts.advance(checkout_id)
            case "leave":
                return self.checkouts.leave(checkout_id)
            case "ship":
                return self.checkouts.ship(checkout_id)
            case "cancel":
                return self.checkouts.cancel(checkout_id)
            case "refund":
                return self.checkouts.refund(checkout_id)
            case _:
                raise ValueError("The action, card or revision is invalid. Use the buttons on the checkout page.")

    def show(self, row: Row) -> None:
        if self.is_script:
            self.respond_json({name: row[name] for name in row.keys() if name != "request_key"})
        elif self.command == "POST":
            cookie = {} if is_placed(row) else order_cookie(row["order_id"])  # It may be from another device.
            self.respond(303, "", {"Location": f"/checkouts/{row['id']}"} | cookie)
        else:
            payments = self.checkouts.payments.find(row["id"])
            # The page of a waiting buyer reloads itself, and must not cause a read each time.
            stock = self.stock if row["state"] == "waiting" else read_stock(self.checkouts.stockade)
            order = self.reservation(row) if stock else None  # During an outage, the page waits for only one timeout.
            if order:
                row = self.checkouts.end_if_released(row, order)
            place = self.checkouts.places.get(row["id"])
            omission = find_omission(self.checkouts.db, row)
            progress = checkout_page.Progress(place, payments, self.checkouts.parcel(row), omission)
            self.respond(200, checkout_page.render(row, order, progress, stock or {}))

    def reservation(self, row: Row) -> Reservation | None:
        """Returns the reservation of an open cart or a paid order, or None if Stockade cannot provide it."""
        if row["state"] not in ("reserved", "paid", "shipped"):
            return None
        try:
            return self.checkouts.stockade.get_reservation(row["reservation_id"])
        except StockadeError:
            return None

    def with_order(self, form: dict[str, str]) -> dict[str, str]:
        """Adds the order number, which the form lacks in a browser without JavaScript."""
        return form if "order" in form else form | {"order": self.current_order()[0]}

    def current_order(self, of_page: str | None = None) -> tuple[str, Row | None]:
        """Returns the page's or else the browser's order number, and its open checkout. A sale starts a new order."""
        cookie = SimpleCookie(self.headers["Cookie"]).get("order")
        order_id = of_page or (cookie.value if cookie else "")
        if not is_order_number(order_id):
            return self.unused_order(), None
        row = self.live_checkout(order_id)
        return (self.unused_order(), None) if row and is_placed(row) else (order_id, row)

    def unused_order(self) -> str:
        order_id = new_order_number()
        return self.unused_order() if self.live_checkout(order_id) else order_id

    def live_checkout(self, order_id: str) -> Row | None:
        found = self.checkouts.db.query("SELECT id FROM checkouts WHERE order_id = ? AND state != 'failed'", order_id)
        return self.load(found[0]["id"]) if found else None

    def exists(self, checkout_id: str) -> bool:
        return bool(self.checkouts.db.query("SELECT 1 FROM checkouts WHERE id = ?", checkout_id))

    def read_form(self) -> dict[str, str]:
        length = int(self.headers.get("Content-Length", 0))
        if not 0 <= length <= MAX_FORM_BYTES:
            raise ValueError("The form is too large.")
        return dict(parse_qsl(self.rfile.read(length).decode()))

    def fail(self, status: int, message: str) -> None:
        self.respond(status, pages.message(HTTPStatus(status).phrase, message))

    def respond_json(self, value: object, headers: dict[str, str] | None = None) -> None:
        self.respond(200, json.dumps(value), {"Content-Type": "application/json"} | (headers or {}))

    def respond(self, status: int, body: str, headers: dict[str, str] | None = None) -> None:
        content = body.encode()
        defaults = {
            "Content-Type": "text/html; charset=utf-8",
            "Content-Length": str(len(content)),
            "Cache-Control": "no-store",
        }
        self.send_response(status)
        for name, value in (defaults | (headers or {})).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
        """Logs nothing, so that warnings about checkouts stand out."""
