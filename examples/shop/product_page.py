"""The product page, whose form starts a checkout or edits its cart. static/launch.js keeps it up to date."""

import json
import time
from html import escape
from sqlite3 import Row

from catalog import ITEMS, MAX_PAIRS, SIZES
from live_stock import Stock
from pages import page, price, warning
from replacement import cart_version


def render(order_id: str, stock: Stock | None, row: Row | None = None) -> str:
    """Returns the page, with the cart of the row's checkout in the form."""
    cart = {line["sku"]: line["quantity"] for line in json.loads(row["lines"])} if row else {}
    return form_page(order_id, stock, cart, row["buyer_id"] if row else "", row)


def form_page(order_id: str, stock: Stock | None, cart: dict[str, int], buyer: str, row: Row | None,
              *, error: str = "") -> str:
    """Returns the page with a filled-in form. If row is set, the page links to that earlier checkout."""
    is_editing = bool(row and row["state"] == "reserved")

    def choice(sku: str, attributes: str, text: str) -> str:
        if stock is None:
            label, is_sold_out = "stock unknown", False
        elif sku in stock:
            label, is_sold_out = stock[sku]["label"], stock[sku]["is_sold_out"]
        else:
            label, is_sold_out = "not in this sale", False
            attributes += " disabled"
        if sku in cart and (stock is None or sku in stock):
            attributes += " checked"
        if sku in cart and is_editing:
            label, is_sold_out = f"{cart[sku]} in cart", False
        return (f'<label class="{"choice sold-out" if is_sold_out else "choice"}" data-sku="{sku}">'
                f'<input {attributes}> <span>{text}</span> <small>{escape(label)}</small></label>')

    sizes = "".join(choice(sku, f'type="radio" name="sku" value="{sku}" required', sku.removeprefix("shoe-"))
                    for sku in SIZES)
    socks = choice("socks", 'type="checkbox" name="socks" value="1"', f'Add socks for {price(ITEMS["socks"].cents)}')
    pairs = sum(cart.get(sku, 0) for sku in SIZES) or 1
    quantities = "".join(f'<option{" selected" if count == pairs else ""}>{count}' for count in range(1, MAX_PAIRS + 1))
    limit = f"{MAX_PAIRS} pairs" if MAX_PAIRS > 1 else "1 pair"
    return page("Trail shoe", f"""
{checkout_notice(row)}
<article class="card product">
  <img src="/static/shoe.svg" width="640" height="480" alt="A green trail shoe with yellow laces and a white sole">
  <form method="post" action="/checkouts">
    <div>
      <p class="eyebrow">Limited edition</p>
      <h1>Trail shoe</h1>
      <p class="price">{price(ITEMS[SIZES[0]].cents)}</p>
      <p class="note">A light shoe for wet rock and long descents.<br>At most {limit} per buyer.</p>
    </div>
    {"" if is_editing else launch_panel(stock or {})}
    <input type="hidden" name="order" value="{escape(order_id)}">
    <fieldset><legend>Size</legend><div class="sizes">{sizes}</div></fieldset>
    {socks}
    <div class="fields">
      <label>Pairs <select name="quantity" required>{quantities}</select></label>
      <label>Your name <input name="buyer" value="{escape(buyer)}" maxlength="32" autocomplete="name" required
        {"autofocus" if error else ""}></label>
    </div>
    {warning(error) if error else ""}
    {edit_controls(row) if row and is_editing else launch_controls(stock or {}, row)}
  </form>
</article>""")


def checkout_notice(row: Row | None) -> str:
    if not row or row["state"] == "failed":  # The script shows this notice if the browser has an open checkout.
        return '<p class="notice" role="status" hidden>You have an open checkout. <a>Go to your checkout</a></p>'
    if row["payment_id"]:
        text = f'You have already placed order {escape(row["order_id"])}. This cart starts a new order.'
        link_text = "View that order"
    else:
        texts = {"reserved": "Your cart is reserved.", "waiting": "You are on the waitlist."}
        text, link_text = texts.get(row["state"], "Your checkout is in progress."), "Go to your checkout"
    return f'<p class="notice" role="status">{text} <a href="/checkouts/{row["id"]}">{link_text}</a></p>'


def opening_text(stock: Stock) -> str:
    if opening := next((level["opens_at_ms"] for level in stock.values() if level["opens_at_ms"]), None):
        return time.strftime("The sale opens on %d %B %Y at %H:%M %Z", time.localtime(opening / 1000))
    return "A draw is running." if any(level["draw_ends_at_ms"] for level in stock.values()) else ""


def launch_panel(stock: Stock) -> str:
    """Returns the panel that shows one countdown at a time, together with what the buyer has to do."""
    text = opening_text(stock)
    return f"""<div id="launch">
      <p id="opening" class="countdown" {"" if text else "hidden"}>
        <span>{text}</span> <strong role="timer"></strong> <noscript>Turn on JavaScript to take part.</noscript>
      </p>
      <p id="fairness" hidden></p>
      <p id="turn" class="countdown" hidden><span>Your turn is in</span> <strong role="timer"></strong></p>
      <p id="status" role="status"></p>
    </div>"""


def edit_controls(row: Row) -> str:
    return f"""<input type="hidden" name="replaces" value="{cart_version(row)}">
    <div class="actions"><button class="primary">Update the cart</button></div>"""


def launch_controls(stock: Stock, row: Row | None) -> str:
    """Returns the buttons of a new cart, with the script that waits for the buyer's turn."""
    was_rejected = row and row["reason"] == "insufficient-stock"
    offers_waitlist = was_rejected or any(stock[sku]["offers_waitlist"] for sku in SIZES if sku in stock)
    return f"""<div class="actions">
      <button id="check-out" class="primary">Check out</button>
      <button id="take-fewer" type="button" class="primary" hidden></button>
      <button name="waitlist" value="1" {"" if offers_waitlist else "hidden"}>Join the waitlist</button>
      <button id="stop" type="button">Stop waiting</button>
    </div>
    <script type="module" src="/static/launch.js"></script>"""
