"""The product page, whose form starts a checkout or edits its cart."""

import json
from html import escape
from sqlite3 import Row

from catalog import ITEMS, SIZES
from pages import page, price

NOT_OFFERED = "not in this sale"  # Stockade does not have the SKU.
SOLD_OUT = "sold out"


def render(order_id: str, stock: dict[str, str], row: Row | None = None) -> str:
    """Returns the page, with the cart of the row's checkout in the form."""
    cart = {line["sku"]: line["quantity"] for line in json.loads(row["lines"])} if row else {}
    if row and row["state"] == "reserved":
        stock = stock | {sku: f"{quantity} in cart" for sku, quantity in cart.items()}
    return form_page(order_id, stock, cart, row["buyer_id"] if row else "", row)


def form_page(order_id: str, stock: dict[str, str], cart: dict[str, int], buyer: str, row: Row | None) -> str:
    """Returns the page with a filled-in form. If row is set, the page links to that earlier checkout."""
    def choice(sku: str, attributes: str, text: str) -> str:
        level = stock.get(sku, "stock unknown")
        if level == NOT_OFFERED:
            attributes += " disabled"
        elif sku in cart:
            attributes += " checked"
        style = "choice sold-out" if level == SOLD_OUT else "choice"
        return f'<label class="{style}"><input {attributes}> <span>{text}</span> <small>{escape(level)}</small></label>'

    sizes = "".join(choice(sku, f'type="radio" name="sku" value="{sku}" required', sku.removeprefix("shoe-"))
                    for sku in SIZES)
    socks = choice("socks", 'type="checkbox" name="socks" value="1"', f'Add socks for {price(ITEMS["socks"].cents)}')
    pairs = sum(cart.get(sku, 0) for sku in SIZES) or 1
    return page("Trail shoe", f"""
{checkout_notice(row)}
<article class="card product">
  <img src="/shoe.svg" width="640" height="480" alt="A green trail shoe with yellow laces and a white sole">
  <form method="post" action="/checkouts">
    <div>
      <p class="eyebrow">Limited edition</p>
      <h1>Trail shoe</h1>
      <p class="price">{price(ITEMS[SIZES[0]].cents)}</p>
      <p class="note">A light shoe for wet rock and long descents.<br>A limit per buyer applies.</p>
    </div>
    <input type="hidden" name="order" value="{escape(order_id)}">
    <fieldset><legend>Size</legend><div class="sizes">{sizes}</div></fieldset>
    {socks}
    <div class="fields">
      <label>Pairs <input type="number" name="quantity" value="{pairs}" min="1" max="9" required></label>
      <label>Your name <input name="buyer" value="{escape(buyer)}" maxlength="32" autocomplete="name" required></label>
    </div>
    <div class="actions">{buttons(stock, row)}</div>
  </form>
</article>""")


def checkout_notice(row: Row | None) -> str:
    if not row or row["state"] == "failed":
        return ""
    if row["payment_id"]:
        text = f'You have already placed order {escape(row["order_id"])}. This cart starts a new order.'
        link_text = "View that order"
    else:
        texts = {"reserved": "Your cart is reserved.", "waiting": "You are on the waitlist."}
        text, link_text = texts.get(row["state"], "Your checkout is in progress."), "Go to your checkout"
    return f'<p class="notice" role="status">{text} <a href="/checkouts/{row["id"]}">{link_text}</a></p>'


def buttons(stock: dict[str, str], row: Row | None) -> str:
    if row and row["state"] == "reserved":
        return '<button class="primary">Update the cart</button>'
    check_out = '<button class="primary">Check out</button>'
    if SOLD_OUT in (stock.get(sku) for sku in SIZES) or row and row["reason"] == "insufficient-stock":
        return check_out + '<button name="waitlist" value="1">Join the waitlist</button>'
    return check_out
