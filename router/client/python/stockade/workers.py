"""Runs functions in background threads, which all clients of a process share."""

from __future__ import annotations

import contextvars
import sys
import threading
from concurrent.futures import Future
from typing import Callable, Optional, TypeVar

from .process import PerProcess, is_uwsgi_master

IDLE_TIMEOUT = 2.0  # A thread stops after this many seconds without a job.

T = TypeVar("T")

idle_workers: PerProcess[list[Worker]] = PerProcess(list)


class Worker:
    """The state of one thread."""

    def __init__(self) -> None:
        self._job: Optional[Callable[[], None]] = None
        self._has_job = threading.Lock()  # It is locked while there is no job.
        self._has_job.acquire()

    def assign(self, job: Callable[[], None]) -> None:
        self._job = job
        self._has_job.release()

    def work(self) -> None:
        """Runs jobs, and returns when none has arrived for IDLE_TIMEOUT."""
        idle = idle_workers.get()
        while self._wait_for_job(idle):
            if self._job:
                self._job()
            self._job = None  # An idle thread must not keep a client alive.
            idle.append(self)

    def _wait_for_job(self, idle: list[Worker]) -> bool:
        if self._has_job.acquire(timeout=IDLE_TIMEOUT):
            return True
        try:
            idle.remove(self)
        except ValueError:  # Another thread has just chosen this worker.
            return self._has_job.acquire()
        return False


def start_job(job: Callable[[], None]) -> bool:
    """Runs a job in a daemon thread. Returns False if no thread can start, for example during interpreter shutdown."""
    if sys.is_finalizing():  # Daemon threads no longer run, and starting one can block forever.
        return False
    if is_uwsgi_master():
        return False
    try:
        idle_workers.get().pop().assign(job)
        return True
    except IndexError:
        worker = Worker()
    worker.assign(job)
    try:
        # The empty context keeps the thread from inheriting the context variables of one caller.
        threading.Thread(target=contextvars.Context().run, args=(worker.work,), name="stockade", daemon=True).start()
    except RuntimeError:
        return False
    return True


def run_in_thread(function: Callable[[], T], result: Future[T]) -> None:
    """Runs a function in the background, and stores its outcome in result. The function must have a time limit."""
    context = contextvars.copy_context()

    def run() -> None:
        try:
            value = context.run(function)
        except BaseException as error:
            result.set_exception(error)
        else:
            result.set_result(value)

    if not start_job(run):
        run()
