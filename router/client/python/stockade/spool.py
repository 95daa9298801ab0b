"""Downloads a snapshot of the event stream ahead of a slow consumer."""

from __future__ import annotations

import json
import math
import time
import zlib
from typing import Any, Iterator, Mapping

# A snapshot counts as complete after this many seconds without one of its events. Normally a checkpoint marks the end,
# but only once the stream has caught up with all shards.
MAX_SNAPSHOT_PAUSE = 5.0
EVENTS_PER_BLOCK = 256  # The number of events that a spool compresses together.


def is_snapshot_event(event: Mapping[str, Any]) -> bool:
    return event.get("type") in ("reservation.present", "sku.present")


class Spool:
    """Holds compressed events in memory, so that their buyer IDs never reach a disk."""

    def __init__(self) -> None:
        self._blocks: list[bytes] = []
        self._newest: list[Any] = []

    def add(self, event: Any) -> None:
        self._newest.append(event)
        if len(self._newest) == EVENTS_PER_BLOCK:
            self._blocks.append(zlib.compress(json.dumps(self._newest).encode()))
            self._newest = []

    def replay(self) -> Iterator[Any]:
        """Yields the events and removes them."""
        blocks, newest = self._blocks, self._newest
        self._blocks, self._newest = [], []
        for block in blocks:
            yield from json.loads(zlib.decompress(block))
        yield from newest


def spool_snapshot(events: Iterator[Any]) -> Iterator[Any]:
    """Yields the events of a stream, but downloads a snapshot before it yields the first event.

    Nodes and proxies close the connection of a slow reader, so the snapshot would otherwise restart every time.
    """
    spool = Spool()
    spool_until = -math.inf
    try:
        for event in events:
            if is_snapshot_event(event):
                spool_until = time.monotonic() + MAX_SNAPSHOT_PAUSE
            elif "type" not in event and "behind_since" not in event:
                spool_until = -math.inf
            if time.monotonic() <= spool_until:
                spool.add(event)
            else:
                yield from spool.replay()
                yield event
    except Exception:
        yield from spool.replay()
        raise
    yield from spool.replay()
