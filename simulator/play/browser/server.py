"""The web server of the view. It listens on loopback, and takes commands only from its own page.

The address that `play` prints ends with a random token, which the page sends with each request. So neither another
site nor another user of this machine can send a command.
"""

import os
import secrets
import sys
import threading
import webbrowser
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Final

import msgspec

from simulator.play.browser.session import PageRequest
from util.typed_json import decode_json

_ASSETS: Final = Path(__file__).with_name("assets")
_TYPES: Final = {".html": "text/html", ".css": "text/css", ".js": "text/javascript"}
_POLICY: Final = "default-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
_BODY_BYTES_MAX: Final = 65_536


class _Server(ThreadingHTTPServer):
    def __init__(self, reply: Callable[[PageRequest], object]) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.reply: Final = reply
        self.token: Final = secrets.token_urlsafe(16)
        self.files: Final = {f"/{each.name}": each for each in _ASSETS.iterdir() if each.suffix in _TYPES}

    def server_bind(self) -> None:
        """Bind without the base class's lookup of the host's name, which can take seconds."""
        self.socket.bind(self.server_address)
        self.server_port = self.socket.getsockname()[1]


class _Handler(BaseHTTPRequestHandler):
    server: _Server
    protocol_version, timeout, disable_nagle_algorithm = "HTTP/1.1", 60, True

    def handle(self) -> None:
        with suppress(ConnectionError):
            super().handle()

    def log_message(self, *_: object, **__: object) -> None:
        """Print nothing, because the terminal belongs to the prompt."""

    def _is_local(self) -> bool:
        return self.headers.get("Host", "").partition(":")[0] in {"127.0.0.1", "localhost"}

    def do_GET(self) -> None:
        file = self.server.files.get("/index.html" if self.path == "/" else self.path)
        if file is None or not self._is_local():
            self.send_error(HTTPStatus.NOT_FOUND if self._is_local() else HTTPStatus.FORBIDDEN)
        else:
            self._send(file.read_bytes(), _TYPES[file.suffix])

    def do_POST(self) -> None:
        header, size = self.headers.get, self.headers.get("Content-Length", "")
        has_token = secrets.compare_digest(header("X-Token", "").encode(), self.server.token.encode())
        if not (has_token and self._is_local() and header("Origin") == f"http://{header('Host')}"):
            self.send_error(HTTPStatus.FORBIDDEN)
        elif not (size.isdecimal() and len(size) < 10 and int(size) <= _BODY_BYTES_MAX):
            self.send_error(HTTPStatus.REQUEST_ENTITY_TOO_LARGE)
        else:
            try:
                request = decode_json(self.rfile.read(int(size)), PageRequest)
            except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
                self.send_error(HTTPStatus.BAD_REQUEST)
            else:
                self._send(msgspec.json.encode(self.server.reply(request)), "application/json")

    def _send(self, body: bytes, kind: str) -> None:
        self.send_response(HTTPStatus.OK)
        self.send_header("Content-Type", f"{kind}; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Content-Security-Policy", _POLICY)
        self.send_header("X-Content-Type-Options", "nosniff")
        self.send_header("Cache-Control", "no-store")
        self.end_headers()
        self.wfile.write(body)


@contextmanager
def serving(reply: Callable[[PageRequest], object]) -> Iterator[str]:
    """Serve the page during the block, and yield its address. `reply` is called on the threads of the server."""
    with _Server(reply) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), name="view", daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/#{server.token}"
        finally:
            server.shutdown()


def open_in_browser(address: str) -> None:
    """Open the page, unless there is no desktop: Python would then start a text browser on the prompt's terminal."""
    if sys.platform in {"darwin", "win32"} or any(map(os.environ.get, ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER"))):
        threading.Thread(target=webbrowser.open, args=(address,), name="browser", daemon=True).start()
