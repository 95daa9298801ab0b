"""Injects failures between the shop and the services that it calls."""

import http.client
import threading
from collections.abc import Callable, Generator
from contextlib import closing, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, TypeVar, cast

T = TypeVar("T")


class Crash(BaseException):
    """Ends the shop's work at once, because the shop catches only Exception."""


def crash_before_reserve(point: str) -> None:
    if point == "before reserve":
        raise Crash


def intercept(target: T, hook: Callable[[str], None]) -> T:
    """Returns a stand-in for target that calls hook("before METHOD") and hook("after METHOD") around each call."""
    class Interceptor:
        def __getattr__(self, name: str) -> Any:
            def call(*arguments: Any, **options: Any) -> Any:
                hook("before " + name)
                result = getattr(target, name)(*arguments, **options)
                hook("after " + name)
                return result
            return call

    return cast(T, Interceptor())


@contextmanager
def failing_proxy(node: str, path_suffix: str, status: int, body: bytes,
                  forward: bool = True) -> Generator[str, None, None]:
    """Yields the address of a proxy that fails one path. If forward is true, those requests still take effect."""
    class Proxy(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            request = self.rfile.read(int(self.headers["Content-Length"]))
            if not self.path.endswith(path_suffix):
                return self.respond(*self.ask_node(request))
            if forward:
                self.ask_node(request)
            self.respond(status, body)

        def ask_node(self, request: bytes) -> tuple[int, bytes]:
            with closing(http.client.HTTPConnection(node)) as connection:
                connection.request("POST", self.path, request, dict(self.headers))
                response = connection.getresponse()
                return response.status, response.read()

        def respond(self, code: int, content: bytes) -> None:
            self.send_response_only(code)
            self.send_header("Content-Length", str(len(content)))
            self.send_header("Connection", "close")
            with suppress(ConnectionError):  # The client may have timed out.
                self.end_headers()
                self.wfile.write(content)

    with ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
