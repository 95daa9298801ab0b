"""Compares a paid cart with its order in Stockade, where staff can cancel, return, exchange and ship units."""

import json
from sqlite3 import Row

from catalog import ITEMS, catalog_price
from stockade import Line, Reservation


def changed_lines(row: Row, order: Reservation | None) -> list[Line] | None:
    """Returns the units that the buyer has or will get. It returns None unless they differ from the paid cart."""
    if not order or order["status"] != "confirmed" or row["state"] not in ("paid", "shipped"):
        return None
    units = {line["sku"]: line["quantity"] for line in order["lines"] if line["quantity"]}
    if units == {line["sku"]: line["quantity"] for line in json.loads(row["lines"])}:
        return None
    return [{"sku": sku, "quantity": quantity} for sku, quantity in units.items()]


def overpayment(row: Row, lines: list[Line]) -> int | None:
    """Returns the cents that the buyer has paid beyond the price of these lines, or None if a SKU has no price."""
    cart: list[Line] = json.loads(row["lines"])
    if any(line["sku"] not in ITEMS for line in cart + lines):
        return None
    # A checkout stores only its total, and the catalog may have changed since. The lines get their share of that total.
    return max(0, row["amount"] - row["amount"] * catalog_price(lines) // catalog_price(cart))


def has_partly_shipped(order: Reservation) -> bool:
    """Reports whether the buyer has got a parcel, and can expect another one."""
    return bool(order.get("shipped") and order.get("unshipped"))
