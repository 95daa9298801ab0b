"""Makes checkouts from asyncio tasks, through Stockade's Python client or redis-py."""

import asyncio
import sys
import time
from collections.abc import Awaitable, Callable

from protocol import Settings, Turn, read_settings

type Checkout = Callable[[], Awaitable[None]]


def create_checkout(settings: Settings) -> Checkout:
    """Imports only the measured library, so that the other one uses no memory."""
    if settings["mode"] != "stockade":
        from asyncio_redis import redis_checkout

        return redis_checkout(settings)

    from stockade import AsyncStockade

    stockade = AsyncStockade(settings["nodes"], token=settings["token"], ca=settings["ca"])

    async def checkout() -> None:
        reservation = await stockade.reserve(sku=settings["sku"], quantity=1)
        await stockade.confirm(reservation["id"])

    return checkout


async def repeat(checkout: Checkout, turn: Turn) -> None:
    while True:
        called = time.perf_counter()
        try:
            await checkout()
            turn.latencies.append(time.perf_counter() - called)
        except Exception as error:
            turn.errors.append(repr(error))
        if turn.is_over():
            return


async def main() -> None:
    settings = read_settings()
    checkout = create_checkout(settings)
    while line := await asyncio.to_thread(sys.stdin.readline):
        turn = Turn(float(line))
        await asyncio.gather(*(repeat(checkout, turn) for _ in range(settings["callers"])))
        turn.report()


if __name__ == "__main__":
    asyncio.run(main())
