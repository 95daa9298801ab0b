"""Runs the shop as a process, and uses it as a browser without JavaScript does."""

import json
import os
import re
import signal
import subprocess
import sys
import unittest
from collections.abc import Sequence
from http.cookiejar import CookieJar
from pathlib import Path
from typing import Any
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import HTTPCookieProcessor, ProxyHandler, Request, build_opener

from tests.cluster import ROOT, TIMEOUT_SECONDS, Cluster

SHOP = ROOT / "examples/shop"


def find(pattern: str, text: str) -> str:
    match = re.search(pattern, text)
    assert match, f"{pattern} is not in {text!r}"
    return match[1]


def accept_ctrl_c() -> None:
    """Lets a child process receive SIGINT, which it would ignore if the tests run as a background job."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)


class ShopProcess:
    def __init__(self, test: unittest.TestCase, command: Sequence[str], **environment: str) -> None:
        environment = {**os.environ, "SHOP_LISTEN": "127.0.0.1:0", **environment}
        self.process = subprocess.Popen(command, cwd=ROOT, env=environment, text=True, stdout=subprocess.PIPE,
                                        start_new_session=True, preexec_fn=accept_ctrl_c)
        test.addCleanup(self.stop, signal.SIGKILL)
        assert self.process.stdout
        self.output = ""
        for line in self.process.stdout:
            self.output += line
            if line.startswith("The shop is at"):
                break
        self.url = find(r"The shop is at (\S+)", self.output)
        self.browser = build_opener(ProxyHandler({}), HTTPCookieProcessor(CookieJar()))

    def stop(self, signal_number: int) -> None:
        """Sends a signal to the whole process group, as a terminal does."""
        if self.process.returncode is None:
            os.killpg(self.process.pid, signal_number)
            self.process.communicate(timeout=TIMEOUT_SECONDS)

    def request(self, path: str, form: dict[str, str] | None = None, accept: str = "text/html") -> tuple[int, str]:
        body = None if form is None else urlencode(form).encode()
        try:
            response = self.browser.open(Request(self.url + path, body, {"Accept": accept}), timeout=TIMEOUT_SECONDS)
        except HTTPError as error:
            response = error
        with response:
            return response.status or 0, response.read().decode()

    def json(self, path: str, form: dict[str, str] | None = None) -> Any:
        return json.loads(self.request(path, form, "application/json")[1])

    def check_out(self, **form: str) -> str:
        """Submits the form of the product page, and returns the next page."""
        return self.submit(self.request("/")[1], **form)

    def submit(self, product_page: str, **form: str) -> str:
        order = find(r'name="order" value="([\w-]*)"', product_page)
        return self.request("/checkouts", {"order": order, **form})[1]

    def replace_cart(self, question_page: str) -> str:
        """Agrees to replace the reserved cart, and returns the next page."""
        form = dict(re.findall(r'type="hidden" name="(\w+)" value="([\w-]+)"', question_page))
        return self.request("/checkouts", form)[1]

    def click(self, page: str, action: str, **form: str) -> str:
        hidden = dict(re.findall(r'type="hidden" name="(\w+)" value="(\w+)"', page))
        return self.request(find(f'formaction="([^"]*/{action})"', page), hidden | form)[1]


def start_shop(test: unittest.TestCase, cluster: Cluster, data_dir: Path, **environment: str) -> ShopProcess:
    defaults = {"SHOP_DATA_DIR": str(data_dir), "SHOP_STOCKADE_URLS": ",".join(cluster.urls),
                "SHOP_STOCKADE_TOKEN": cluster.sell_token}
    return ShopProcess(test, [sys.executable, "-B", str(SHOP / "shop.py")], **(defaults | environment))
