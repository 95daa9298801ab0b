"""Makes checkouts through redis-py's blocking client."""

import threading
from collections.abc import Callable
from queue import SimpleQueue

from redis import BlockingConnectionPool, Redis, SSLConnection

from protocol import Settings
from redis_steps import MAX_BATCH, Step, check, checkout_steps, commands, pool_options

type Outcome = SimpleQueue[Exception | None]


def send(db: Redis, steps: list[Step]) -> None:
    pipeline = db.pipeline(transaction=False)
    for command in commands(steps):
        pipeline.execute_command(*command)
    check(pipeline.execute())


class Batcher:
    """Combines the steps of concurrent callers into pipelines."""

    def __init__(self, db: Redis, senders: int) -> None:
        self._db = db
        self._queue = SimpleQueue[tuple[Step, Outcome]]()
        self._taking = threading.Lock()
        for _ in range(senders):
            threading.Thread(target=self._send_batches, daemon=True).start()

    def execute(self, step: Step) -> None:
        outcome: Outcome = SimpleQueue()
        self._queue.put((step, outcome))
        if error := outcome.get():
            raise error

    def _send_batches(self) -> None:
        while True:
            with self._taking:
                batch = [self._queue.get()]
                while len(batch) < MAX_BATCH and not self._queue.empty():
                    batch.append(self._queue.get())
            failure = None
            try:
                send(self._db, [step for step, _ in batch])
            except Exception as error:
                failure = error
            for _, outcome in batch:
                outcome.put(failure)


def redis_checkout(settings: Settings) -> Callable[[], None]:
    db = Redis(connection_pool=BlockingConnectionPool(connection_class=SSLConnection, **pool_options(settings)))
    batcher = Batcher(db, settings["connections"]) if settings["mode"] == "batched" else None

    def checkout() -> None:
        for step in checkout_steps(settings):
            if batcher:
                batcher.execute(step)
            else:
                send(db, [step])

    return checkout
