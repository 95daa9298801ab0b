"""Keeps names that programs could import from earlier releases. The client itself does not use them."""

from __future__ import annotations

import threading
from http.client import HTTPConnection


class Connections(threading.local):
    """The idle connections of one thread, by process and node."""

    def __init__(self) -> None:
        self.open: dict[tuple[int, int], HTTPConnection] = {}
