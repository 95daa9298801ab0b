"""Starts and cancels concurrent calls on command, and reports their outcomes. README.md describes the protocol."""

from __future__ import annotations

import asyncio
import json
import os
import sys
import threading
from typing import Any, Callable

import stockade

Call = dict[str, Any]

PLACEHOLDERS = {"$unencodable": "\ud83d", "$nan": float("nan")}  # The values that JSON cannot carry to the runner.


def report(outcome: dict[str, Any]) -> None:
    """Prints an outcome with a single write, so that threads and forked processes need no lock."""
    os.write(sys.stdout.fileno(), json.dumps(outcome).encode() + b"\n")


def describe_error(error: Exception) -> dict[str, Any]:
    fields = {name: getattr(error, name, None) for name in ("problem", "unknown", "key", "request_id")}
    return {**fields, "message": repr(error)}


def invoke(client: Any, call: Call) -> Any:
    fields = {name: PLACEHOLDERS.get(value, value) if isinstance(value, str) else value for name, value in call["with"].items()}
    method = getattr(client, call["method"], None) or getattr(client, call["method"] + "_")
    return method(**fields)


class ThreadRunner:
    """Runs each call in its own thread."""

    client_class = stockade.Stockade

    def start(self, client: Any, calls: list[Call]) -> list[threading.Thread]:
        ready = threading.Barrier(len(calls) + 1)
        threads = [threading.Thread(target=self._run, args=(client, call, ready), daemon=True) for call in calls]
        for thread in threads:
            thread.start()
        ready.wait()
        return threads

    def run_to_completion(self, client: Any, calls: list[Call]) -> None:
        for thread in self.start(client, calls):
            thread.join()

    def _run(self, client: Any, call: Call, ready: threading.Barrier) -> None:
        ready.wait()
        try:
            report({"id": call["id"], "answer": invoke(client, call)})
        except Exception as error:
            report({"id": call["id"], "error": describe_error(error)})


class TaskRunner:
    """Runs each call in its own asyncio task."""

    client_class = stockade.AsyncStockade

    def __init__(self) -> None:
        self._tasks: dict[int, asyncio.Task[None]] = {}
        self._loop = asyncio.new_event_loop()
        threading.Thread(target=self._loop.run_forever, daemon=True).start()

    def start(self, client: Any, calls: list[Call]) -> None:
        def create_tasks() -> None:
            for call in calls:
                self._tasks[call["id"]] = asyncio.create_task(self._run(client, call))

        self._run_in_loop(create_tasks)

    def cancel(self, calls: list[Call]) -> None:
        def cancel_tasks() -> None:
            for call in calls:
                self._tasks[call["id"]].cancel()

        self._run_in_loop(cancel_tasks)

    def run_to_completion(self, client: Any, calls: list[Call]) -> None:
        """Runs the calls in a new event loop."""

        async def run_all() -> None:
            await asyncio.gather(*(self._run(client, call) for call in calls))

        asyncio.run(run_all())

    def _run_in_loop(self, action: Callable[[], None]) -> None:
        """Runs an action in the event loop, and waits until the tasks that it affects have had their turn."""

        async def run() -> None:
            action()
            await asyncio.sleep(0)

        asyncio.run_coroutine_threadsafe(run(), self._loop).result()

    async def _run(self, client: Any, call: Call) -> None:
        try:
            report({"id": call["id"], "answer": await invoke(client, call)})
        except asyncio.CancelledError:
            report({"id": call["id"], "error": {"canceled": True, "message": "CancelledError"}})
        except Exception as error:
            report({"id": call["id"], "error": describe_error(error)})


def run_in_fork(runner: Any, client: Any, calls: list[Call]) -> None:
    if os.fork() != 0:
        return
    try:
        runner.run_to_completion(client, calls)
    finally:
        os._exit(0)


def open_client(runner: Any, options: dict[str, Any]) -> Any:
    batching = {} if options["batch"] else {"batch": False}
    return runner.client_class(options["node"], token=options["token"], timeout=options["timeout_ms"] / 1000, **batching)


def main() -> None:
    runner: Any = TaskRunner() if sys.argv[1:] == ["async"] else ThreadRunner()
    clients: dict[int, Any] = {}
    for line in sys.stdin:
        command = json.loads(line)
        action = command["do"]
        client = clients.get(command["client"])
        if action == "open":
            clients[command["client"]] = open_client(runner, command["options"])
        elif action == "start":
            runner.start(client, command["calls"])
        elif action == "start in fork":
            run_in_fork(runner, client, command["calls"])
        elif action == "start in new loop":
            threading.Thread(target=runner.run_to_completion, args=(client, command["calls"]), daemon=True).start()
        elif action == "cancel":
            runner.cancel(command["calls"])
        else:
            raise ValueError(f"unknown command {action}")
        report({"id": command["id"]})


main()
