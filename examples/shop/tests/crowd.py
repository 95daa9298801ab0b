"""Simulates the visitors of a launch. A person's page follows the same steps as static/launch.js."""

import asyncio
import json
import random
import time
from dataclasses import dataclass, field
from typing import Any, Literal
from urllib.parse import urlencode, urlsplit

from catalog import SIZES
from live_stock import REFRESH_SECONDS, Level, Stock

SIZE_SHARES = dict(zip(SIZES, (0.6, 0.3, 0.1)))
ABSENT_SHARE = 0.3
PROGRAM_SHARE = 0.05
CANCEL_SHARE = 0.2

PROGRAM_PAUSE_SECONDS = 0.5
CHECKOUT_POLL_SECONDS = 2
MAX_BACKOFF_SECONDS = 30

Kind = Literal["person", "program", "absent"]


@dataclass
class Visitor:
    name: str
    sku: str
    kind: Kind
    cancels: bool  # The visitor leaves the checkout after winning a pair.
    turn: float | None = None  # In Unix time. It stays None if the turn had come at the first call.
    result: str = "left"


def new_visitors(count: int, chance: random.Random) -> list[Visitor]:
    """Returns a crowd in which each size has the same shares of absent visitors, programs and cancellations."""
    visitors: list[Visitor] = []
    for sku, share in SIZE_SHARES.items():
        total = round(count * share)
        absent, programs = round(total * ABSENT_SHARE), round(total * PROGRAM_SHARE)
        present = total - absent
        canceling = set(chance.sample(range(present), round(present * CANCEL_SHARE)))
        for number in range(total):
            kind = "program" if number < programs else "person" if number < present else "absent"
            visitors.append(Visitor(f"{sku}-{number}", sku, kind, cancels=number in canceling))
    chance.shuffle(visitors)
    return visitors


async def sleep_until(moment: float) -> None:
    await asyncio.sleep(moment - time.time())


@dataclass
class Crowd:
    shop_urls: list[str]
    opening: float
    chance: random.Random
    decision_seconds: float  # The longest time that a winner takes to pay or cancel.
    cached_stock: Stock = field(default_factory=dict[str, Level])
    early_calls: int = 0

    async def run(self, visitors: list[Visitor], arrival_seconds: float) -> None:
        """Lets the visitors arrive evenly, and returns when each of them has a result."""
        self.cached_stock = await self.request("/stock.json")
        cdn = asyncio.create_task(self.cache_stock())
        gap = arrival_seconds / len(visitors)
        await asyncio.gather(*(self.visit(visitor, number * gap) for number, visitor in enumerate(visitors)))
        cdn.cancel()

    async def cache_stock(self) -> None:
        while True:
            await asyncio.sleep(REFRESH_SECONDS)
            self.cached_stock = await self.request("/stock.json")

    async def visit(self, visitor: Visitor, delay: float) -> None:
        await asyncio.sleep(delay)
        while (response := await self.call(visitor))["outcome"] == "retry":
            await asyncio.sleep(1)
        if response["outcome"] == "early":
            visitor.turn = response["turn_ms"] / 1000
            if visitor.kind == "absent":
                return
            wait = self.wait_as_program if visitor.kind == "program" else self.wait_as_person
            response = await wait(visitor, response["turn_ms"] / 1000)
        if response["outcome"] == "gone":
            visitor.result = "gone"
        else:
            visitor.result = await self.check_out(visitor, "/checkouts/" + response["checkout_id"])

    async def wait_as_person(self, visitor: Visitor, turn: float) -> Any:
        await sleep_until(turn + self.chance.uniform(0.05, 1))  # A hidden tab is up to a second late.
        if self.cached_stock[visitor.sku]["is_gone"]:
            return {"outcome": "gone"}
        backoff = 1
        while (response := await self.call(visitor))["outcome"] in ("early", "retry"):
            await asyncio.sleep(1 + self.chance.uniform(0, backoff))
            backoff = min(2 * backoff, MAX_BACKOFF_SECONDS)
        return response

    async def wait_as_program(self, visitor: Visitor, turn: float) -> Any:
        """Calls in a loop from the opening, and also exactly at the turn."""
        await sleep_until(self.opening)
        while (response := await self.call(visitor))["outcome"] in ("early", "retry"):
            self.early_calls += response["outcome"] == "early"
            await asyncio.sleep(min(PROGRAM_PAUSE_SECONDS, max(0.01, turn - time.time())))
        return response

    async def check_out(self, visitor: Visitor, path: str) -> str:
        """Waits for a pair, and then pays or cancels. It returns the last state of the checkout."""
        while (checkout := await self.request(path))["state"] == "waiting":
            if self.cached_stock[visitor.sku]["label"] == "out of stock":
                return "waiting"
            await asyncio.sleep(CHECKOUT_POLL_SECONDS)
        await asyncio.sleep(self.decision_seconds * self.chance.uniform(0.25, 1))
        # On a slow machine, an absent visitor can arrive after the turn, and get a pair.
        action = "/leave" if visitor.cancels or visitor.kind == "absent" else "/pay"
        checkout = await self.request(path + action, {"card": "good"})
        while checkout["state"].endswith("ing"):
            await asyncio.sleep(CHECKOUT_POLL_SECONDS)
            checkout = await self.request(path)
        return "canceled" if checkout["reason"] == "left" else checkout["state"]

    async def call(self, visitor: Visitor) -> Any:
        return await self.request("/turn", {"order": visitor.name, "buyer": visitor.name, "sku": visitor.sku})

    async def request(self, path: str, form: dict[str, str] | None = None) -> Any:
        """Sends a request to a random process of the shop, as a load balancer would."""
        address = urlsplit(self.chance.choice(self.shop_urls))
        body = urlencode(form or {})
        reader, writer = await asyncio.open_connection(address.hostname, address.port)
        try:
            writer.write(f'{"POST" if form else "GET"} {path} HTTP/1.0\r\nAccept: application/json\r\n'
                         f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
            response = await reader.read()
        finally:
            writer.close()
        assert response.startswith(b"HTTP/1.0 200"), f"{path} returned {response!r}"
        return json.loads(response.partition(b"\r\n\r\n")[2])
