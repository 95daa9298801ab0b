"""Reads the head of an ordinary HTTP response.

http.client passes all headers to the email parser, which takes a tenth of the CPU time of a lone caller. The rest of
http.client stays in use, because tracing libraries patch it.
"""

from __future__ import annotations

import re
from http.client import HTTPMessage, HTTPResponse
from io import BufferedReader
from typing import Any

# A complete head without folded lines, whose status allows a body.
PLAIN_HEAD = re.compile(
    rb"HTTP/1\.1 (?!204|304)([2-5][0-9][0-9]) ([ -~]*)\r\n((?:[A-Za-z0-9-]+: [!-~][ -~]*\r\n){1,99})\r\n"
)
MAX_PLAIN_HEAD_BYTES = 4096  # Such a head exceeds neither http.client's limit for a line, nor int's limit for digits.


class Response(HTTPResponse):
    """An HTTPResponse that leaves every unusual head to its base class, which also reads all bodies."""

    _method: str  # The base class sets it.

    def begin(self, **options: Any) -> None:
        is_socket_file = type(self.fp) is BufferedReader  # The file of a mocked socket may lack peek.
        if not (is_socket_file and self._begin_plain()):
            super().begin(**options)

    def _begin_plain(self) -> bool:
        """Reads a plain head that has arrived whole, and that states the body's length. Otherwise, it reads nothing."""
        head = PLAIN_HEAD.match(self.fp.peek(1), 0, MAX_PLAIN_HEAD_BYTES)
        if not head or self._method == "HEAD" or self.debuglevel > 0:
            return False
        headers = HTTPMessage()
        values: dict[str, str] = {}
        for line in head[3].decode().splitlines():
            name, _, value = line.partition(": ")
            headers.set_raw(name, value)
            values.setdefault(name.lower(), value)
        length = values.get("content-length", "")
        if not length.isdecimal() or "transfer-encoding" in values:
            return False
        self.fp.read(head.end())
        self.version = 11
        self.status = self.code = int(head[1])
        self.reason = head[2].decode().strip()
        self.headers = self.msg = headers
        self.chunked = False
        self.length = int(length)
        self.will_close = "close" in values.get("connection", "").lower()
        return True
