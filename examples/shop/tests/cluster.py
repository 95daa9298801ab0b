"""Runs real Stockade nodes on the loopback interface."""

import json
import os
import random
import socket
import subprocess
import sys
import tempfile
import time
import uuid
from collections.abc import Callable
from contextlib import ExitStack
from datetime import datetime, timezone
from pathlib import Path
from urllib.request import ProxyHandler, Request, build_opener

from stockade import Stockade, StockadeError

ROOT = Path(__file__).resolve().parents[3]
BINARY = os.environ.get("TEST_STOCKADE_BINARY", str(ROOT / "bin/stockade"))
TIMEOUT_SECONDS = 60  # A passing test never reaches this limit, even on a busy machine.
RETENTION_SECONDS = 60


def wait_until(what: str, condition: Callable[[], object], seconds: float = TIMEOUT_SECONDS) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out waiting until {what}")
        time.sleep(0.05)


def error_code(call: Callable[[], object]) -> str | None:
    try:
        call()
    except StockadeError as error:
        return error.code
    return None


def free_addresses(count: int) -> list[str]:
    # On 127.0.0.1, another test can take a port while its node is not running. Linux has other loopback addresses.
    host = f"127.{random.randint(1, 254)}.{random.randint(0, 255)}.1" if sys.platform == "linux" else "127.0.0.1"
    with ExitStack() as stack:
        servers = [stack.enter_context(socket.create_server((host, 0))) for _ in range(count)]
        return [f"{host}:{server.getsockname()[1]}" for server in servers]


class Cluster:
    """A cluster that requires API tokens. It stops when the cleanup function that it registers is called."""

    def __init__(self, add_cleanup: Callable[[Callable[[], None]], None], nodes: int = 1, shards: int = 1) -> None:
        self.shards = str(shards)
        self.directory = tempfile.TemporaryDirectory()
        self.path = Path(self.directory.name)
        addresses = free_addresses(3 * nodes)
        self.urls, self.admin_urls, self.peers = addresses[0::3], addresses[1::3], addresses[2::3]
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        add_cleanup(self.close)
        self.start(*range(nodes))
        self.admin_token = ""
        self.admin_token = self.create_token("admin")
        self.sell_token = self.create_token("sell")
        for url in self.urls:
            self.wait_for_tokens(url)
        self.admin = Stockade(self.admin_urls, token=self.admin_token, timeout=TIMEOUT_SECONDS)
        self.seller = Stockade(self.urls, token=self.sell_token, timeout=TIMEOUT_SECONDS)

    def start(self, *nodes: int) -> None:
        for node in nodes:
            (self.path / f"n{node}.json").unlink(missing_ok=True)
            self.processes[node] = subprocess.Popen([
                BINARY, *self.command(node),
                "--http", self.urls[node], "--ops", self.admin_urls[node], "--peer", self.peers[node],
                "--shards", self.shards, "--in-use", self.shards, "--retention", f"{RETENTION_SECONDS}s",
                "--log-level", "error", "--addr-file", self.path / f"n{node}.json",
            ], stdout=subprocess.DEVNULL, env=os.environ | {"TMPDIR": str(self.path)})
        for node in nodes:
            wait_until(f"node {node} is ready", (self.path / f"n{node}.json").exists)

    def command(self, node: int) -> list[str]:
        members = ",".join(f"n{number}={peer}" for number, peer in enumerate(self.peers))
        return ["node", "--id", f"n{node}", "--initial-cluster", members, "--data-dir", str(self.path / f"n{node}")]

    def kill(self, node: int) -> None:
        self.processes[node].kill()
        self.processes[node].wait()

    def leader(self) -> int:
        """Returns the node that leads the first shard."""
        return int(json.loads(self.cli("cluster", "status", "--json"))["shards"][0]["leader"][1:])

    def close(self) -> None:
        for node in self.processes:
            self.kill(node)
        self.directory.cleanup()

    def cli(self, *arguments: str) -> str:
        environment = os.environ | {"STOCKADE_TOKEN": self.admin_token}
        command = [BINARY, *arguments, "--ops-url", "http://" + self.admin_urls[0]]
        result = subprocess.run(command, env=environment, text=True, capture_output=True)
        assert result.returncode == 0, result.stderr
        return result.stdout.strip()

    def create_token(self, role: str, *flags: str) -> str:
        return self.cli("token", "create", f"{role}-{uuid.uuid4().hex[:8]}", "--role", role, *flags)

    def wait_for_tokens(self, url: str) -> None:
        """Waits until a node has both tokens. A node that has neither of them accepts every request."""
        for token, code in ("stk_wrong", "unauthorized"), (self.sell_token, "sku-not-found"):
            node = Stockade(url, token=token)
            wait_until(f"{url} returns {code}", lambda: error_code(lambda: node.availability("missing")) == code)

    def has_waiting_request(self, sku: str) -> bool:
        return any(shard["waiting"] for shard in self.seller.availability(sku, consistency="strong").get("shards", []))


class DevCluster(Cluster):
    """A cluster of one node whose clock can be advanced. Its data does not survive a restart."""

    def command(self, node: int) -> list[str]:
        return ["dev", "--nodes", "1", "--seed", "none"]

    def advance_clock(self, to: float) -> None:
        body = {"to": datetime.fromtimestamp(to, timezone.utc).isoformat()}
        headers = {"Content-Type": "application/json", "Authorization": "Bearer " + self.admin_token}
        request = Request(f"http://{self.admin_urls[0]}/v1/dev/advance-clock", json.dumps(body).encode(), headers)
        build_opener(ProxyHandler({})).open(request).close()
