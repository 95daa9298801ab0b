"""Asks a buyer before a new cart takes reserved units away. The new cart can come from any page or device."""

import json
from html import escape
from sqlite3 import Row

from checkout import Checkouts, OrderBusy
from checkout_page import describe
from pages import page, table
from stockade import Line


class NeedsConsent(OrderBusy):
    """The new cart lacks units of the reserved cart, and the buyer has not agreed to give them up."""


def cart_version(row: Row) -> str:
    """Identifies the cart that a page shows. A form that replaces this cart sends the value as "replaces"."""
    return f'{row["id"]}-{row["revision"]}'


def require_consent(checkouts: Checkouts, order_id: str, buyer_id: str, lines: list[Line], replaces: str = "") -> None:
    """Raises OrderBusy or NeedsConsent if the lines would take units from a cart other than the one in replaces."""
    existing = checkouts.find(order_id, buyer_id)
    if not existing:
        return
    row = checkouts.advance(existing["id"])  # The cart may have expired, and a waitlist entry may have an offer.
    wanted = {line["sku"]: line["quantity"] for line in lines}
    loses_units = any(wanted.get(line["sku"], 0) < line["quantity"] for line in json.loads(row["lines"]))
    if loses_units and row["state"] != "failed" and replaces != cart_version(row):
        raise NeedsConsent(row["id"]) if row["state"] == "reserved" else OrderBusy(row["id"])


def question_page(row: Row, lines: list[Line], form: dict[str, str]) -> str:
    """Returns the page that shows both carts, and can send the form again with the buyer's consent."""
    fields = "".join(f'<input type="hidden" name="{escape(name)}" value="{escape(value)}">'
                     for name, value in (form | {"replaces": cart_version(row)}).items())
    return page("Replace your cart?", f"""
<form class="card message" method="post" action="/checkouts">
  <h1>Replace your cart?</h1>
  <p role="alert">You already have a reserved cart. If you replace it, other buyers can take the items that you give up.
    To buy two sizes, pay for your reserved cart first.</p>
  {table({"Reserved cart": describe(json.loads(row["lines"])), "New cart": describe(lines)})}
  {fields}
  <div class="actions">
    <a class="button primary" href="/checkouts/{row["id"]}">Keep my reserved cart</a>
    <button class="secondary">Replace the cart</button>
  </div>
</form>""")
