"""Keeps state that a forked child process must not share with its parent."""

from __future__ import annotations

import os
import sys
from typing import Any, Callable, Generic, TypeVar

T = TypeVar("T")


class PerProcess(Generic[T]):
    """A value that each process creates for itself on first use.

    A fork copies locks, queues and connections, but not the threads that use them. The process ID reveals every fork,
    whereas os.register_at_fork misses those of servers that fork in C, such as uWSGI.
    """

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        self._values: dict[int, T] = {}

    def get(self) -> T:
        """Returns the value of the current process."""
        process = os.getpid()
        value = self._values.get(process)
        if value is not None:
            return value
        for ancestor in list(self._values):
            if ancestor != process:
                self._values.pop(ancestor, None)
        return self._values.setdefault(process, self._create())


def is_uwsgi_master() -> bool:
    """Reports whether uWSGI forks its workers from this process.

    uWSGI forks without resetting the GIL. If a thread is waiting for the GIL at that moment, the new worker tries to
    hand the GIL to that thread, which it does not have, and deadlocks.
    """
    uwsgi: Any = sys.modules.get("uwsgi")
    if uwsgi is None or not hasattr(uwsgi, "worker_id"):
        return False
    # Mules and spoolers also have the worker ID 0. Without --master, masterpid is 0, and the first process forks.
    return uwsgi.worker_id() == 0 and uwsgi.masterpid() in (0, os.getpid())
