"""Makes checkouts through redis-py's asyncio client."""

import asyncio
from collections.abc import Awaitable, Callable

from redis.asyncio import BlockingConnectionPool, Redis, SSLConnection

from protocol import Settings
from redis_steps import MAX_BATCH, Step, check, checkout_steps, commands, pool_options


async def send(db: Redis, steps: list[Step]) -> None:
    pipeline = db.pipeline(transaction=False)
    for command in commands(steps):
        pipeline.execute_command(*command)
    check(await pipeline.execute())


class Batcher:
    """Combines the steps of concurrent callers into pipelines."""

    def __init__(self, db: Redis, senders: int) -> None:
        self._db = db
        self._queue = asyncio.Queue[tuple[Step, asyncio.Future[None]]]()
        # The event loop keeps only weak references to tasks.
        self._senders = [asyncio.create_task(self._send_batches()) for _ in range(senders)]

    def execute(self, step: Step) -> asyncio.Future[None]:
        outcome: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._queue.put_nowait((step, outcome))
        return outcome

    async def _send_batches(self) -> None:
        while True:
            batch = [await self._queue.get()]
            while len(batch) < MAX_BATCH and not self._queue.empty():
                batch.append(self._queue.get_nowait())
            try:
                await send(self._db, [step for step, _ in batch])
            except Exception as error:
                for _, outcome in batch:
                    outcome.set_exception(error)
            else:
                for _, outcome in batch:
                    outcome.set_result(None)


def redis_checkout(settings: Settings) -> Callable[[], Awaitable[None]]:
    db = Redis(connection_pool=BlockingConnectionPool(connection_class=SSLConnection, **pool_options(settings)))
    batcher = Batcher(db, settings["connections"]) if settings["mode"] == "batched" else None

    async def checkout() -> None:
        for step in checkout_steps(settings):
            if batcher:
                await batcher.execute(step)
            else:
                await send(db, [step])

    return checkout
