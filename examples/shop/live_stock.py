"""The stock that all visitors see. It is one document without personal data, so a CDN can cache it."""

import time
from dataclasses import dataclass, field
from datetime import datetime
from typing import TypedDict

from catalog import ITEMS
from stockade import Availability, Stockade, StockadeError

REFRESH_SECONDS = 1

# This many waiting buyers can take the units that the winners release. docs/selling/waitlists.md has the formula.
WAITLIST_LENGTH = 50


class Level(TypedDict):
    """The public state of one SKU."""

    label: str
    opens_at_ms: int | None  # In Unix time. It is None once the sale has started.
    draw_ends_at_ms: int | None  # It is None unless a draw is scheduled or running.
    ends_at_ms: int | None
    is_paused: bool
    is_sold_out: bool
    offers_waitlist: bool
    is_gone: bool


Stock = dict[str, Level]  # It omits the SKUs that Stockade does not have.


def unix_ms(timestamp: str | None) -> int | None:
    if timestamp is None:
        return None
    return round(datetime.fromisoformat(timestamp.replace("Z", "+00:00")).timestamp() * 1000)


def has_ended(availability: Availability) -> bool:
    """Reports whether the sale is over. The status is not enough, because it stays "paused" after the end."""
    end_ms, now_ms = unix_ms(availability.get("ends_at")), unix_ms(availability["as_of"])
    return availability["status"] == "ended" or bool(end_ms and now_ms and end_ms <= now_ms)


def has_long_waitlist(availability: Availability) -> bool:
    return availability.get("waiting", 0) >= WAITLIST_LENGTH


def offers_waitlist(availability: Availability) -> bool:
    return availability["status"] == "sold_out" and not has_long_waitlist(availability)


def is_gone(availability: Availability) -> bool:
    """Reports whether a buyer who comes now has no prospect of a unit, not even on the waitlist."""
    if has_ended(availability):
        return True
    return availability["sold_out"] and (has_long_waitlist(availability) or not availability["may_return"])


def label(availability: Availability) -> str:
    if has_ended(availability):
        return "ended"
    if availability["sold_out"]:
        # Availability does not say whether a SKU has sold all its units or never had any.
        return "all in carts" if availability["may_return"] else "out of stock"
    texts = {"on_sale": f'{availability["available"]} left', "not_open": "opens soon"}
    return texts.get(availability["status"], availability["status"])


def level(availability: Availability) -> Level:
    return {
        "label": label(availability),
        "opens_at_ms": unix_ms(availability.get("opens_at")),
        "draw_ends_at_ms": unix_ms(availability.get("draw_ends_at")),
        "ends_at_ms": unix_ms(availability.get("ends_at")),
        "is_paused": availability["status"] == "paused" and not has_ended(availability),
        "is_sold_out": availability["status"] == "sold_out",
        "offers_waitlist": offers_waitlist(availability),
        "is_gone": is_gone(availability),
    }


def read_stock(stockade: Stockade) -> Stock | None:
    """Reads all SKUs with one request. It returns None while Stockade is unavailable."""
    try:
        found = stockade.availabilities(skus=list(ITEMS))["data"]
    except StockadeError:
        return None
    return {availability["sku"]: level(availability) for availability in found}


@dataclass
class LiveStock:
    """The last stock that this process has read. Viewers never cause a read."""

    stockade: Stockade
    current: Stock | None = field(default=None, init=False)

    def refresh(self) -> None:
        stock = read_stock(self.stockade)
        if stock is not None:
            self.current = stock

    def refresh_forever(self) -> None:
        while True:
            time.sleep(REFRESH_SECONDS)
            self.refresh()
