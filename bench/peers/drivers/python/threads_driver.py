"""Makes checkouts from threads, through Stockade's Python client or redis-py."""

import sys
import threading
import time
from collections.abc import Callable
from queue import SimpleQueue

from protocol import Settings, Turn, read_settings

type Checkout = Callable[[], None]


def create_checkout(settings: Settings) -> Checkout:
    """Imports only the measured library, so that the other one uses no memory."""
    if settings["mode"] != "stockade":
        from threads_redis import redis_checkout

        return redis_checkout(settings)

    from stockade import Stockade

    stockade = Stockade(settings["nodes"], token=settings["token"], ca=settings["ca"])

    def checkout() -> None:
        reservation = stockade.reserve(sku=settings["sku"], quantity=1)
        stockade.confirm(reservation["id"])

    return checkout


def repeat(checkout: Checkout, turn: Turn) -> None:
    while True:
        called = time.perf_counter()
        try:
            checkout()
            turn.latencies.append(time.perf_counter() - called)
        except Exception as error:
            turn.errors.append(repr(error))
        if turn.is_over():
            return


def main() -> None:
    settings = read_settings()
    checkout = create_checkout(settings)
    inboxes = [SimpleQueue[Turn]() for _ in range(settings["callers"])]
    finished = SimpleQueue[None]()

    def serve(inbox: SimpleQueue[Turn]) -> None:
        while True:
            repeat(checkout, inbox.get())
            finished.put(None)

    # The threads are started once, like those of a web server.
    for inbox in inboxes:
        threading.Thread(target=serve, args=(inbox,), daemon=True).start()

    for line in sys.stdin:
        turn = Turn(float(line))
        for inbox in inboxes:
            inbox.put(turn)
        for _ in inboxes:
            finished.get()
        turn.report()


if __name__ == "__main__":
    main()
