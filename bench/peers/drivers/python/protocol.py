"""The settings and results of the Python drivers. See ../README.md for the protocol."""

import json
import os
import time
from typing import Literal, TypedDict


class Settings(TypedDict):
    mode: Literal["stockade", "pool", "batched"]
    callers: int
    ca: str
    nodes: list[str]
    token: str
    sku: str
    redisHost: str
    redisPort: int
    connections: int
    reserveScript: str
    confirmScript: str


def read_settings() -> Settings:
    return json.loads(os.environ["DRIVER_SETTINGS"])


class Turn:
    """Collects the results of all callers during one turn."""

    def __init__(self, seconds: float) -> None:
        self.latencies: list[float] = []
        self.errors: list[str] = []
        self._began = time.perf_counter()
        self._end = self._began + seconds

    def is_over(self) -> bool:
        return time.perf_counter() >= self._end

    def report(self) -> None:
        seconds = time.perf_counter() - self._began
        print(json.dumps({"seconds": seconds, "latencies": self.latencies, "errors": self.errors}), flush=True)
