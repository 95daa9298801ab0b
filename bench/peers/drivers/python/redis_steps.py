"""The Redis commands of a checkout, for threads and asyncio."""

import secrets
import time
from typing import Any

from protocol import Settings

MAX_BATCH = 256

# A step is the hash of a script and the order to call it for.
type Step = tuple[str, str]


def checkout_steps(settings: Settings) -> list[Step]:
    order = secrets.token_hex(16)
    return [(settings["reserveScript"], order), (settings["confirmScript"], order)]


def pool_options(settings: Settings) -> dict[str, Any]:
    return {
        "host": settings["redisHost"],
        "port": settings["redisPort"],
        "ssl_ca_certs": settings["ca"],
        "max_connections": settings["connections"],
    }


def commands(steps: list[Step]) -> list[tuple[str | int, ...]]:
    """Returns a pipeline that executes the steps, and waits until a replica has them."""
    now_ms = time.time_ns() // 1_000_000
    return [*(("EVALSHA", script, 0, order, now_ms) for script, order in steps), ("WAIT", 1, 0)]


def check(results: list[int]) -> None:
    if min(results) < 0:
        raise RuntimeError("the script rejected the order")
