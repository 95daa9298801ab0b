"""Generates idempotency keys."""

from __future__ import annotations

import os
import time
from typing import NamedTuple

KEYS_PER_READ = 64
RANDOM_BYTES_PER_KEY = 10
MAX_BUFFER_AGE_MS = 20


class RandomBuffer(NamedTuple):
    """Random values for the next keys. Each read from the system releases the GIL, which costs a thread switch.

    A copy of the process must never use the same values. A fork has another process ID, and a process that is restored
    from a snapshot finds the buffer too old.
    """

    process: int
    read_at_ms: int
    values: list[str]  # Each value is hexadecimal.


_buffer = RandomBuffer(0, 0, [])


def new_key() -> str:
    """Returns a new idempotency key, which is a UUIDv7.

    Store the key before you send the request, so that you can retry after a crash. By default, Stockade retains
    the key of a sale or stock movement for 60 days, and of a canceled or expired reservation for 15 minutes.
    """
    now_ms = time.time_ns() // 1_000_000
    now = f"{now_ms:012x}"
    digits = random_digits(now_ms)
    variant = "89ab"[int(digits[3], 16) % 4]
    return f"{now[:8]}-{now[8:]}-7{digits[:3]}-{variant}{digits[4:7]}-{digits[7:19]}"


def random_digits(now_ms: int) -> str:
    """Returns the random hexadecimal digits for one key."""
    global _buffer
    process, read_at_ms, values = _buffer
    if process == os.getpid() and 0 <= now_ms - read_at_ms <= MAX_BUFFER_AGE_MS:
        try:
            return values.pop()
        except IndexError:
            pass
    values = os.urandom(KEYS_PER_READ * RANDOM_BYTES_PER_KEY).hex(" ", RANDOM_BYTES_PER_KEY).split()
    digits = values.pop()
    _buffer = RandomBuffer(os.getpid(), now_ms, values)
    return digits
