"""The page of a checkout, from the reservation to the refund."""

import json
import math
import time
from html import escape
from sqlite3 import Row
from typing import NamedTuple

from catalog import ITEMS
from checkout import deadline
from flash_sale import OFFER_SECONDS, UNSEEN_OFFER, FlashSaleCheckouts
from live_stock import Stock
from messages import HEADINGS, OMISSIONS, REASONS, REASONS_FOR_STAFF
from order_changes import changed_lines, has_partly_shipped, overpayment
from pages import page, price, table, warning
from payments import TEST_CARDS
from stockade import Line, Reservation

POLL_SECONDS = 2


class Progress(NamedTuple):
    """The parts of a checkout's state that its row does not have."""

    place: int | None  # On the waitlist.
    payments: list[Row]
    parcel: list[Line]
    omission: str | None  # The reason why the cart lacks the socks that the buyer chose.


def render(row: Row, order: Reservation | None, progress: Progress, stock: Stock) -> str:
    place, payments, parcel, omission = progress
    lines = json.loads(row["lines"])
    summary = {"Order number": row["order_id"], "Buyer": row["buyer_id"], "Items": describe(lines)}
    changed = changed_lines(row, order)
    if changed is not None:
        summary |= {"Items": describe(changed) or "None", "Originally ordered": describe(lines)}
    if row["state"] == "shipped" and parcel:
        summary["Parcel"] = describe(parcel)
    # A checkout stores only its total. The prices in the catalog may have changed since then.
    summary["Total" if changed is None else "Paid"] = price(row["amount"])
    details = {"State": row["state"], "Reservation": row["reservation_id"] or "none"}
    details |= {f"Payment {number}": payment["status"] for number, payment in enumerate(payments, 1)}
    for line in lines:
        level = stock.get(line["sku"])
        details[f'Stock of {line["sku"]}'] = level["label"] if level else "unknown"
    return page(heading(row, order), f"""
<form class="card order" method="post">
  <div class="order-title">
    <img src="/static/shoe.svg" width="640" height="480" alt="">
    <div><h1>{heading(row, order)}</h1>{deadline_notice(row)}</div>
  </div>
  {alert(row)}
  {warning(OMISSIONS[omission]) if omission else ""}
  {waitlist_notice(row, place)}
  {order_notice(row, order)}
  {backorder_notice(order)}
  {table(summary)}
  {buyer_controls(row, payments)}
</form>
<form class="backstage" method="post">
  <h2>Behind the scenes</h2>
  {staff_alert(row)}
  {refund_alert(row, changed)}
  {table(details)}
  {staff_controls(row)}
</form>""", seconds_until_refresh(row))


def describe(lines: list[Line]) -> str:
    """Returns one row of text for each line. After an exchange, a SKU may not be in the catalog."""
    names = {sku: item.name for sku, item in ITEMS.items()}
    return "\n".join(f'{line["quantity"]} × {names.get(line["sku"], line["sku"])}' for line in lines)


def heading(row: Row, order: Reservation | None) -> str:
    if row["state"] in ("paid", "shipped") and order and has_partly_shipped(order):
        return "Part of your order has shipped"
    if row["reason"] == "expired":
        return "Your cart has expired"
    if row["reason"] == "left":
        return HEADINGS["failed"]
    return HEADINGS.get(row["state"], "We are processing your order")


def alert(row: Row) -> str:
    reason: str | None = row["reason"]
    if not reason or row["state"] == "changing" or is_for_staff(row):
        return ""
    text = REASONS.get(reason, reason)
    if row["state"] == "reserved" and reason not in ("card-declined", "cart-changed", UNSEEN_OFFER):
        text = f"Your change was not possible, so you keep the cart below. {text}"
        if reason == "insufficient-stock":
            text += " To join the waitlist instead, leave this checkout first."
    return warning(text)


def order_notice(row: Row, order: Reservation | None) -> str:
    if not order and row["state"] in ("paid", "shipped"):
        return warning("We cannot check for changes to your order, so this page shows it as you placed it.")
    changed = changed_lines(row, order)
    if changed is None:
        return ""
    cents = overpayment(row, changed)
    refund = f" The shop refunds {price(cents)} of your payment." if cents else ""
    return warning(f"Items of your order were canceled, returned or exchanged.{refund}")


def backorder_notice(order: Reservation | None) -> str:
    lines: list[Line] = [{"sku": line["sku"], "quantity": line["quantity"]}
                         for line in (order.get("backordered", []) if order else [])]
    text = f"Your order ships later, because these items are not in stock yet: {describe(lines)}."
    return warning(text) if lines else ""


def refund_alert(row: Row, changed: list[Line] | None) -> str:
    if changed is None:
        return ""
    if not changed:
        return warning("The order has no units left. Use the refund button below to repay the balance.")
    cents = overpayment(row, changed)
    if cents is None:
        return warning("An item is not in the catalog. Refund any difference in price at the payment provider.")
    text = f"Refund {price(cents)} at the payment provider, unless you already have. This page refunds only in full."
    return warning(text) if cents else ""


def is_for_staff(row: Row) -> bool:
    is_sold = row["state"] in ("paid", "shipping", "shipped", "repaying", "refunded")
    return is_sold and row["reason"] in REASONS_FOR_STAFF


def staff_alert(row: Row) -> str:
    return warning(REASONS_FOR_STAFF[row["reason"]]) if is_for_staff(row) else ""


def waitlist_notice(row: Row, place: int | None) -> str:
    if row["state"] != "waiting":
        return ""
    position = f"You are number {place} on the waitlist. " if place else ""
    return (f'<p class="notice">{position}<strong>Keep this page open.</strong> If your size comes back while the page'
            f" is closed or your phone is locked, it goes to the next buyer within {OFFER_SECONDS} seconds.</p>")


def deadline_notice(row: Row) -> str:
    """Returns the time that is left, because the shop does not know the buyer's time zone."""
    seconds = math.floor(deadline(row) - time.time())
    if row["state"] not in (FlashSaleCheckouts.UNPAID - {"waiting"}) | {"confirming"} or seconds < 0:
        return ""
    text = "Pay within" if row["state"] == "reserved" else "This checkout expires in"
    timer = f'<strong role="timer" data-seconds-left="{seconds}">{seconds // 60} min {seconds % 60} s</strong>'
    return f'<p class="note">{text} {timer}.</p><script type="module" src="/static/deadline.js"></script>'


def seconds_until_refresh(row: Row) -> int | None:
    if row["state"] == "reserved":
        return max(1, math.ceil(deadline(row) - time.time()))
    return POLL_SECONDS if row["state"].endswith("ing") else None


def button(row: Row, action: str, text: str, style: str = "secondary") -> str:
    return f'<button class="{style}" formaction="/checkouts/{row["id"]}/{action}">{text}</button>'


def link(address: str, text: str, style: str = "secondary") -> str:
    return f'<a class="button {style}" href="{address}">{text}</a>'


def actions(*controls: str) -> str:
    return f'<div class="actions">{"".join(controls)}</div>'


def buyer_controls(row: Row, payments: list[Row]) -> str:
    cart = f'/checkouts/{row["id"]}/cart'
    leave = button(row, "leave", "Leave the checkout")
    match row["state"]:
        case "reserved":
            cards = "".join(f'<option value="{card}">{escape(text)}</option>' for card, text in TEST_CARDS.items())
            fields = (f'<input type="hidden" name="revision" value="{row["revision"]}">'
                      f'<label>Test card <select name="card">{cards}</select></label>')
            pay = button(row, "pay", f'Pay {price(row["amount"])}', "primary")
            return fields + actions(pay, link(cart, "Edit the cart"), leave)
        case "authorizing" if any(payment["status"] == "pending" for payment in payments):
            return actions(button(row, "approve", "Approve at the bank", "primary"), leave)
        case state if state in FlashSaleCheckouts.UNPAID:
            return actions(leave)
        case "failed":
            return actions(link(cart, "Check out again, or join the waitlist", "primary"))
        case _:
            return actions(link("/", "Back to the shop", "primary"))


def staff_controls(row: Row) -> str:
    match row["state"]:
        case "paid":
            ship = button(row, "ship", "Staff: ship the order")
            return actions(ship, button(row, "cancel", "Staff: cancel and refund"))
        case "shipped":
            return actions(button(row, "refund", "Staff: accept the return and refund"))
        case _:
            return ""
