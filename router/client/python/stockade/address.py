"""Parses the addresses of nodes."""

from __future__ import annotations

import re
from typing import NamedTuple, Optional
from urllib.parse import urlsplit

VISIBLE_ASCII = re.compile(r"[!-~]+")


class Address(NamedTuple):
    url: str
    is_secure: bool
    host: str  # It is in lowercase.
    port: int
    path_prefix: str

    def host_and_port(self) -> str:
        """Returns the address in the form in which nodes name each other."""
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def parse_address(text: str) -> Optional[Address]:
    """Parses an address, whose default scheme is http. Returns None if no request can be sent to it."""
    try:
        url = urlsplit(text if "://" in text else f"http://{text}")
        host = (url.hostname or "").encode("idna").decode()
        port = url.port
    except ValueError:
        return None
    if not host or not VISIBLE_ASCII.fullmatch(host + url.path):
        return None
    is_secure = url.scheme == "https"
    if port is None:
        port = 443 if is_secure else 80
    return Address(url.geturl(), is_secure, host, port, url.path.rstrip("/"))
