"""The products of the shop. Stockade has their stock, and the shop has their names and prices."""

from typing import NamedTuple

from stockade import Line


class Item(NamedTuple):
    name: str
    cents: int


LIMIT_GROUP = "shoe"
# The shoes' max_per_buyer, which run.sh sets from this value. A storefront cannot read policies on the data port.
MAX_PAIRS = 2
SIZES = ["shoe-41", "shoe-42", "shoe-43"]
ITEMS = {
    "shoe-41": Item("Trail shoe, size 41", 12000),
    "shoe-42": Item("Trail shoe, size 42", 12000),
    "shoe-43": Item("Trail shoe, size 43", 12000),
    "socks": Item("Socks", 900),
}


def catalog_price(lines: list[Line]) -> int:
    return sum(ITEMS[line["sku"]].cents * line["quantity"] for line in lines)
