"""A mutex for each checkout, which keeps the worker away from a checkout that a request is handling."""

import threading
from weakref import WeakValueDictionary


class Locks:
    """Keeps each mutex only while a thread uses it."""

    def __init__(self) -> None:
        self.guard = threading.Lock()
        self.in_use: WeakValueDictionary[str, threading.Lock] = WeakValueDictionary()

    def __getitem__(self, name: str) -> threading.Lock:
        with self.guard:
            return self.in_use.setdefault(name, threading.Lock())
