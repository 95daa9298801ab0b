"""The products of the shop. Stockade has their stock, and the shop has their names and prices."""

from typing import NamedTuple


class Item(NamedTuple):
    name: str
    cents: int


LIMIT_GROUP = "shoe"
PAIRS_PER_BUYER = 2  # For messages only. Stockade enforces the --max-per-buyer that run.sh sets.
SIZES = ["shoe-41", "shoe-42", "shoe-43"]
ITEMS = {
    "shoe-41": Item("Trail shoe, size 41", 12000),
    "shoe-42": Item("Trail shoe, size 42", 12000),
    "shoe-43": Item("Trail shoe, size 43", 12000),
    "socks": Item("Socks", 900),
}
