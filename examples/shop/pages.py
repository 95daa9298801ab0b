"""The HTML pages. Every value that comes from a buyer or from Stockade is escaped."""

import json
import math
import time
from html import escape
from sqlite3 import Row

from catalog import ITEMS, PAIRS_PER_BUYER, SIZES
from checkout import deadline
from flash_sale import FlashSaleCheckouts
from payments import TEST_CARDS

POLL_SECONDS = 2
NOT_OFFERED = "not in this sale"  # Stockade does not have the SKU.

HEADINGS = {
    "waiting": "You are on the waitlist",
    "reserved": "Your cart is reserved",
    "paid": "Thank you for your order",
    "shipped": "Your order has shipped",
    "refunded": "Your order was refunded",
    "failed": "Your order was not placed, and you were not charged",
}
REASONS = {
    "left": "You left the checkout.",
    "card-declined": "Your card was declined. Try another card.",
    "capture-declined": "Your bank declined the payment.",
    "insufficient-stock": "Too few units are left.",
    "cart-changed": "Your cart was edited in another window, and you were not charged. Check it before you pay.",
    "expired": "The time to pay has run out, and you were not charged.",
    "sku-not-found": "An item is not in this sale.",
    "sku-paused": "Sales are paused. Try again later.",
    "buyer-limit-exceeded": f"This order would exceed the limit of {PAIRS_PER_BUYER} pairs per buyer.",
    "sale-not-open": "The sale is not open.",
    "reservation-expired": "Your reservation expired.",
    "reservation-canceled": "The shop has canceled your reservation.",
    "precondition-failed": "Your reservation no longer matches this cart.",
    "buyer-counted-elsewhere": "Your cart could not be moved to your account.",
    "waitlist-ended": "Your waitlist entry or its offer has ended.",
}


def page(title: str, body: str, refresh_seconds: int | None = None) -> str:
    return f"""<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width">
{f'<meta http-equiv="refresh" content="{refresh_seconds}">' if refresh_seconds else ''}
<title>{escape(title)}</title>
<link rel="stylesheet" href="/style.css">
<nav><a href="/">Example shop</a></nav>
<h1>{escape(title)}</h1>
{body}"""


def product(order_id: str, stock: dict[str, str], row: Row | None = None) -> str:
    """Returns the order form. If row is set, the form is filled in with the cart of that checkout."""
    cart = {line["sku"]: line["quantity"] for line in json.loads(row["lines"])} if row else {}
    pairs = sum(cart.get(sku, 0) for sku in SIZES) or 1
    buyer = row["buyer_id"] if row else ""
    if row and row["state"] == "reserved":
        stock = stock | {sku: f"{quantity} reserved for you" for sku, quantity in cart.items()}

    def choice(sku: str, attributes: str, text: str) -> str:
        if stock.get(sku) == NOT_OFFERED:
            attributes += " disabled"
        elif sku in cart:
            attributes += " checked"
        return f'<label><input {attributes}> {text} <small>{escape(stock.get(sku, "stock unknown"))}</small></label>'

    sizes = "".join(choice(sku, f'type="radio" name="sku" value="{sku}" required', ITEMS[sku].name) for sku in SIZES)
    socks = choice("socks", 'type="checkbox" name="socks" value="1"', f'Add socks for {price(ITEMS["socks"].cents)}')
    if row and row["state"] == "reserved":
        buttons = f'<button>Update the cart</button> <a href="/checkouts/{row["id"]}">Back to the checkout</a>'
    else:
        buttons = '<button>Check out</button> <button name="waitlist" value="1">Join the waitlist</button>'
    return page(f"Trail shoe, {price(ITEMS[SIZES[0]].cents)}", f"""
<form method="post" action="/checkouts">
  <input type="hidden" name="order" value="{escape(order_id)}">
  {sizes}
  <label>Pairs <input type="number" name="quantity" value="{pairs}" min="1" max="9" required></label>
  {socks}
  <label>Your name <input name="buyer" value="{escape(buyer)}" maxlength="32" required></label>
  {buttons}
</form>""")


def checkout(row: Row, payments: list[Row], stock: dict[str, str]) -> str:
    lines = json.loads(row["lines"])
    # A checkout stores only its total. The prices in the catalog may have changed since then.
    cart = " and ".join(f'{line["quantity"]} × {ITEMS[line["sku"]].name}' for line in lines)
    details = {"State": row["state"], "Reservation": row["reservation_id"] or "none"}
    details |= {f'Payment {payment["id"]}': payment["status"] for payment in payments}
    details |= {f'Stock of {line["sku"]}': stock.get(line["sku"], "unknown") for line in lines}
    return page(heading(row), f"""
{alert(row)}
{deadline_notice(row)}
{table({"Order number": row["order_id"], "Buyer": row["buyer_id"], "Items": cart, "Total": price(row["amount"])})}
<form method="post">{controls(row, payments)}</form>
<h2>Behind the scenes</h2>
{table(details)}""", seconds_until_refresh(row))


def heading(row: Row) -> str:
    if row["reason"] == "expired":
        return "Your cart has expired"
    if row["reason"] == "left":
        return HEADINGS["failed"]
    return HEADINGS.get(row["state"], "We are processing your order")


def alert(row: Row) -> str:
    reason: str | None = row["reason"]
    if not reason or row["state"] == "changing":
        return ""
    text = REASONS.get(reason, reason)
    if row["state"] == "reserved" and reason not in ("card-declined", "cart-changed"):
        text = f"Your change was not possible, so you keep the cart below. {text}"
        if reason == "insufficient-stock":
            text += " To join the waitlist instead, leave this checkout first."
    return f'<p role="alert">{escape(text)}</p>'


def deadline_notice(row: Row) -> str:
    if row["state"] not in FlashSaleCheckouts.UNPAID | {"confirming"} or deadline(row) < time.time():
        return ""
    texts = {"reserved": "Pay by", "waiting": "You stay on the waitlist until"}
    when = time.strftime("%H:%M:%S %Z on %d %B", time.localtime(deadline(row)))
    return f'<p>{texts.get(row["state"], "This checkout expires at")} <strong>{when}</strong>.</p>'


def seconds_until_refresh(row: Row) -> int | None:
    if row["state"] == "reserved":
        return max(1, math.ceil(deadline(row) - time.time()))
    return POLL_SECONDS if row["state"].endswith("ing") else None


def controls(row: Row, payments: list[Row]) -> str:
    def button(action: str, text: str) -> str:
        return f'<button formaction="/checkouts/{row["id"]}/{action}">{text}</button> '

    def cart_link(text: str) -> str:
        return f'<p><a href="/checkouts/{row["id"]}/cart">{text}</a></p>'

    leave = button("leave", "Leave the checkout")
    match row["state"]:
        case "reserved":
            cards = "".join(f'<option value="{card}">{escape(text)}</option>' for card, text in TEST_CARDS.items())
            fields = (f'<input type="hidden" name="revision" value="{row["revision"]}">'
                      f'<label>Test card <select name="card">{cards}</select></label>')
            return cart_link("Edit the cart") + fields + button("pay", f'Pay {price(row["amount"])}') + leave
        case "authorizing" if any(payment["status"] == "pending" for payment in payments):
            return button("approve", "Approve at the bank") + leave
        case state if state in FlashSaleCheckouts.UNPAID:
            return leave
        case "failed":
            return cart_link("Check out again, or join the waitlist")
        case "paid":
            return button("ship", "Staff: ship the order")
        case "shipped":
            return button("refund", "Staff: accept the return and refund")
        case _:
            return '<a href="/">Back to the product</a>'


def busy(checkout_id: str) -> str:
    return page("Your cart was not changed", f"""
<p role="alert">You have a checkout that is on the waitlist, is being processed, or is already paid.
Finish or leave that checkout before you order another cart.</p>
<a href="/checkouts/{checkout_id}">Go to your checkout</a>""")


def error(title: str, message: str) -> str:
    return page(title, f'<p role="alert">{escape(message)}</p>')


def table(rows: dict[str, str]) -> str:
    cells = "".join(f"<tr><th>{escape(name)}<td>{escape(value)}" for name, value in rows.items())
    return f"<table>{cells}</table>"


def price(cents: int) -> str:
    return f"${cents / 100:.2f}"
