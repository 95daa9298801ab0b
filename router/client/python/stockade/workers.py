"""Runs functions in background threads, which all clients of a process share."""

from __future__ import annotations

import contextvars
import queue
import sys
import threading
from contextlib import suppress
from typing import Callable

from .process import PerProcess, is_uwsgi_master

IDLE_TIMEOUT = 2.0  # A thread stops after this many seconds without a job.

Job = Callable[[], object]

idle_inboxes: PerProcess[list[queue.SimpleQueue[Job]]] = PerProcess(list)  # Each belongs to a thread without a job.


def work(inbox: queue.SimpleQueue[Job]) -> None:
    """Runs jobs, and returns when none has arrived for IDLE_TIMEOUT."""
    idle = idle_inboxes.get()
    while True:
        try:
            job = inbox.get(timeout=IDLE_TIMEOUT)
        except queue.Empty:
            with suppress(ValueError):  # Another thread has just chosen this inbox.
                return idle.remove(inbox)
        else:
            job()
            del job  # An idle thread must not keep a client alive.
            idle.append(inbox)


def start_job(job: Job) -> bool:
    """Runs a job in a daemon thread. Returns False if no thread can start, for example during interpreter shutdown."""
    if sys.is_finalizing():  # Daemon threads no longer run, and starting one can block forever.
        return False
    if is_uwsgi_master():
        return False
    try:
        idle_inboxes.get().pop().put(job)
        return True
    except IndexError:
        inbox: queue.SimpleQueue[Job] = queue.SimpleQueue()
    inbox.put(job)
    try:
        # The empty context keeps the thread from inheriting the context variables of one caller.
        threading.Thread(target=contextvars.Context().run, args=(work, inbox), name="stockade", daemon=True).start()
    except RuntimeError:
        return False
    return True
