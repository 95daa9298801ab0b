"""Keeps names that programs could import from earlier releases. The client itself does not use them."""

from __future__ import annotations

import threading
from concurrent.futures import Future
from http.client import HTTPConnection
from typing import Callable, TypeVar

from .attempt import AbortHandle

T = TypeVar("T")

Stream = AbortHandle


class Connections(threading.local):
    """The idle connections of one thread, by process and node."""

    def __init__(self) -> None:
        self.open: dict[tuple[int, int], HTTPConnection] = {}


def run_in_thread(function: Callable[[], T], result: Future[T]) -> None:
    """Runs a function in the background, and stores its outcome in result."""

    def run() -> None:
        try:
            result.set_result(function())
        except BaseException as error:
            result.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
