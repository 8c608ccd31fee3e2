"""The HTTP server behind `--metrics`: one thread per connection, meant for a few monitoring clients.

Connections are limited, and unauthenticated ones are evicted first, so idle connections cannot block health checks.
"""

import contextlib
import io
import ipaddress
import logging
import socket
import ssl
import sys
import threading
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from http import HTTPStatus
from http.client import LineTooLong
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from socketserver import BaseServer
from typing import Final, TypeAlias
from urllib.parse import parse_qsl

import msgspec

from protocol.http.auth import BasicAuth, NotPermittedError, TooManyAttemptsError, credentials_in
from protocol.net.bind import is_loopback, set_accepted_options
from protocol.net.hello import TLS_FIRST_BYTE

CONNECTIONS_MAX: Final = 32
"""Maximum number of concurrent connections."""

EVICTION_WAIT_S: Final = 0.1
"""Maximum wait in seconds for an evicted connection to release its slot."""


class ConnectionSlots:
    """Limits concurrent connections, keyed by client address. When full, it evicts the oldest unauthenticated one.

    The accepting thread calls `enter`; each connection's own thread calls `known` and `leave`.
    """

    def __init__(self) -> None:
        self._slots: Final = threading.Semaphore(CONNECTIONS_MAX)
        self._lock: Final = threading.Lock()
        self._unauthenticated: Final[dict[object, socket.socket]] = {}
        """A duplicate of each unauthenticated connection's socket, oldest first, through which it can be evicted. The
        original socket object becomes unusable when it is wrapped in TLS.
        """

    def enter(self, address: object, stream: socket.socket) -> bool:
        """Acquire a slot for a new connection, evicting another if necessary; False if none can be had."""
        if not self._slots.acquire(blocking=False) and not self._evict_oldest():
            return False
        try:
            handle = stream.dup()
        except OSError:  # out of file descriptors
            self._slots.release()
            return False
        with self._lock:
            self._unauthenticated[address] = handle
        return True

    def _evict_oldest(self) -> bool:
        while True:
            with self._lock:
                oldest = next(iter(self._unauthenticated), None)
            if oldest is None:
                return False
            self.known(oldest, is_welcome=False)
            if self._slots.acquire(timeout=EVICTION_WAIT_S):
                return True

    def known(self, address: object, *, is_welcome: bool = True) -> None:
        """Protect an authenticated connection from eviction, or shut the connection down if `is_welcome` is false."""
        with self._lock:
            stream = self._unauthenticated.pop(address, None)
        if stream is not None:
            if not is_welcome:
                with contextlib.suppress(OSError):
                    stream.shutdown(socket.SHUT_RDWR)
            stream.close()

    def leave(self, address: object) -> None:
        """Release the connection's slot."""
        self.known(address)
        self._slots.release()


IDLE_TIMEOUT_S: Final = 10.0
"""Seconds after which a connection that neither sends nor reads is closed."""

HEAD_BYTES_MAX: Final = 32 * 1024
"""Maximum size of a request's line and headers together."""

_FORWARDING_HEADERS: Final = ("forwarded", "via", "x-forwarded-", "x-real-ip")
"""Prefixes of the headers that reverse proxies add."""

SHUTDOWN_POLL_S: Final = 0.5

_LOG: Final = logging.getLogger("request.failed")

TEXT: Final = "text/plain; charset=utf-8"

_NOT_READY: Final = "is not ready"

PROBES: Final = ("/livez", "/readyz")
"""Paths whose status code, but not whose details, every client gets: without a login, a `Host` header or TLS."""

LOGIN: Final = "/login"
"""The path that asks for a login, and then leads to the console. With `?again`, it refuses a user who is denied."""

_CHALLENGE: Final = 'Basic realm="typed-raft", charset="UTF-8"'
"""The request for a login. A script that sends `X-Requested-With` gets none, since it would open a browser's dialog."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Request:
    """An HTTP request. The values of `query` are Latin-1, with one character per byte."""

    headers: Mapping[str, str] = field(default_factory=dict)
    """The headers, with their names in lower case."""
    query: Mapping[str, str] = field(default_factory=dict)
    login: tuple[str, str] | None = None
    """The user name and password that were sent. They are unchecked if the endpoint needs no login."""
    is_local: bool = False
    """True if the endpoint listens on loopback only, and nothing suggests a reverse proxy or DNS rebinding."""

    def header(self, name: str) -> str:
        """Return a header's value; empty if it is absent."""
        return self.headers.get(name.lower(), "")


@dataclass(frozen=True, slots=True, kw_only=True)
class Response:
    """An HTTP response. The chunks of `more` are streamed after `body`, until they end or the client disconnects."""

    body: bytes
    status: HTTPStatus = HTTPStatus.OK
    kind: str = TEXT
    more: Iterable[bytes] = ()
    headers: Mapping[str, str] | None = None


TO_CONSOLE: Final = Response(body=b"", status=HTTPStatus.SEE_OTHER, headers={"Location": "./"})


def json_response(content: object) -> Response:
    """Return a response with `content` as JSON."""
    return Response(body=msgspec.json.encode(content), kind="application/json")


Route: TypeAlias = Callable[[Request], Response]
"""A request handler. It may raise TimeoutError if the node's core thread does not respond."""

IsOpen: TypeAlias = Callable[[], bool]
"""Predicate that is True while the endpoint requires no authentication."""


class MetricsServer:
    """An HTTP server for GET and HEAD requests to the paths in `routes`, on the socket `listener`.

    With a `guard`, requests need authentication unless `is_open`, which is evaluated per request. Until `knows_users`
    is true, the node is live, but not ready. It then serves only `PROBES` and the console's `files`, and rejects other
    requests with its `state`.
    A request without authentication must name the host by an IP address, as `localhost`, or by one of `hosts`.
    """

    def __init__(
        self,
        listener: socket.socket,
        routes: Mapping[str, Route],
        *,
        context: ssl.SSLContext | None = None,
        guard: BasicAuth | None = None,
        is_open: IsOpen = lambda: False,
        knows_users: Callable[[], bool] = lambda: True,
        hosts: Collection[str] = (),
        files: Mapping[str, Route] | None = None,
        state: Callable[[], str] = lambda: _NOT_READY,
    ) -> None:
        self._server: Final = _Server(listener, routes, context, guard, is_open)
        self._server.knows_users, self._server.hosts = knows_users, hosts
        self._server.files, self._server.state = files or {}, state
        self._thread: Final = threading.Thread(target=self._serve, name="metrics", daemon=True)

    def _serve(self) -> None:
        with self._server, contextlib.suppress(_StoppedError):
            self._server.serve_forever(SHUTDOWN_POLL_S)

    def start(self) -> None:
        """Start serving on a background thread."""
        self._thread.start()

    def use_routes(self, routes: Mapping[str, Route]) -> None:
        """Replace the routes for new connections."""
        self._server.routes = routes

    def use_tls(self, context: ssl.SSLContext) -> None:
        """Require TLS from new connections."""
        self._server.context = context

    @property
    def is_serving(self) -> bool:
        """True from `start` until the listener is closed."""
        return self._thread.is_alive()

    def stop(self) -> None:
        """Let the server close its listener within `SHUTDOWN_POLL_S`, without waiting for that. A node just exits."""
        self._server.is_stopping = True

    def close(self) -> None:
        """Stop serving, and wait until the listener is closed."""
        self.stop()
        self._thread.join()


class _StoppedError(Exception):
    """The end of `serve_forever`. The usual way, `shutdown`, blocks its caller."""


class _Server(ThreadingHTTPServer):
    daemon_threads = True
    is_stopping = False
    knows_users: Callable[[], bool]
    hosts: Collection[str]
    files: Mapping[str, Route]
    state: Callable[[], str]

    def __init__(
        self,
        listener: socket.socket,
        routes: Mapping[str, Route],
        context: ssl.SSLContext | None,
        guard: BasicAuth | None,
        is_open: IsOpen,
    ) -> None:
        super().__init__(listener.getsockname()[:2], _Handler, bind_and_activate=False)
        self.socket.close()
        self.socket = listener
        self.is_on_loopback: Final = is_loopback(listener.getsockname()[0])
        self.routes = routes
        self.guard: Final = guard
        self.is_open: Final = is_open
        self.context = context
        self.slots: Final = ConnectionSlots()

    def service_actions(self) -> None:
        """End `serve_forever` after `stop`."""
        if self.is_stopping:
            raise _StoppedError

    def get_request(self) -> tuple[socket.socket, object]:
        """Accept no connection after `stop`. It is left to another process that has the same socket."""
        self.service_actions()
        return self.socket.accept()

    def process_request(self, request: socket.socket | tuple[bytes, socket.socket], client_address: object) -> None:
        """Start a thread for the connection, or close it if no slot is available."""
        assert isinstance(request, socket.socket)
        if not self.slots.enter(client_address, request):
            self.shutdown_request(request)
            return
        try:
            super().process_request(request, client_address)
        except RuntimeError:  # the thread could not be started, so it cannot release its slot
            self.slots.leave(client_address)
            raise

    def process_request_thread(
        self, request: socket.socket | tuple[bytes, socket.socket], client_address: object
    ) -> None:
        """Handle the connection, then release its slot."""
        try:
            super().process_request_thread(request, client_address)
        finally:
            self.slots.leave(client_address)

    def finish_request(self, request: socket.socket | tuple[bytes, socket.socket], client_address: object) -> None:
        """Complete the TLS handshake, if TLS is configured and the client begins one, and handle the request."""
        assert isinstance(request, socket.socket)
        set_accepted_options(request)
        request.settimeout(IDLE_TIMEOUT_S)
        if self.context is None or request.recv(1, socket.MSG_PEEK) != bytes([TLS_FIRST_BYTE]):
            _Handler(request, client_address, self)
            return
        with self.context.wrap_socket(request, server_side=True) as safe:
            _Handler(safe, client_address, self)

    def handle_error(self, request: object, client_address: object) -> None:
        """Log a failed request, unless the client just disconnected early or failed the TLS handshake."""
        del request, client_address
        if not isinstance(sys.exc_info()[1], OSError):
            _LOG.exception("Cannot serve a metrics request: unexpected error.")


class _HeadReader(io.BufferedReader):
    """The input of one request. `http.server` alone would accept 100 headers of 64 kB each."""

    _left = HEAD_BYTES_MAX

    def readline(self, size: int | None = -1, /) -> bytes:
        """Read a line of the head. Raises `LineTooLong` beyond `HEAD_BYTES_MAX` in all, whatever `size` is."""
        del size
        line = super().readline(self._left + 1)
        self._left -= len(line)
        if self._left < 0:
            raise LineTooLong("the head of the request")
        return line


class _Handler(BaseHTTPRequestHandler):
    server_version = "typed-raft"
    sys_version = ""

    def __init__(self, request: socket.socket, client_address: object, server: BaseServer) -> None:
        assert isinstance(server, _Server)
        self._slots: Final = server.slots
        self._access: Final = server
        super().__init__(request, client_address, server)

    def handle(self) -> None:
        """Serve one request, or refuse it as soon as its head is too large."""
        self.rfile.close()
        self.rfile = _HeadReader(self.connection.makefile("rb", buffering=0))
        try:
            self.handle_one_request()
        except LineTooLong:  # in the request line; `http.server` itself replies to one in the headers
            self.requestline = self.request_version = self.command = ""
            self.send_error(HTTPStatus.REQUEST_URI_TOO_LONG)

    def do_GET(self) -> None:
        """Check access, and send the response of the requested route."""
        answer = self._answer()
        self.send_response(answer.status)
        self.send_header("Content-Type", answer.kind)
        self.send_header("Cache-Control", "no-store")
        self.send_header("X-Content-Type-Options", "nosniff")
        self.send_header("Cross-Origin-Resource-Policy", "same-origin")
        if answer.status is HTTPStatus.UNAUTHORIZED and "X-Requested-With" not in self.headers:
            self.send_header("WWW-Authenticate", _CHALLENGE)
        for name, value in (answer.headers or {}).items():
            self.send_header(name, value)
        if not answer.more:
            self.send_header("Content-Length", str(len(answer.body)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(answer.body)
            for piece in answer.more:
                self.wfile.write(piece)

    do_HEAD = do_GET  # noqa: N815 # the name is fixed by http.server

    def _answer(self) -> Response:
        path, _, query = self.path.partition("?")
        refusal = self._refusal(path)
        if refusal is not None:
            return self._probe(path, refusal) if path in PROBES else refusal
        self._slots.known(self.client_address)
        route = self._access.routes.get(path)
        if route is None:
            there = " ".join(each for each in self._access.routes if each.count("/") == 1)
            return Response(body=f"Not found. Available paths: {there}\n".encode(), status=HTTPStatus.NOT_FOUND)
        request = Request(
            headers={name.lower(): value for name, value in self.headers.items()},
            query=dict(parse_qsl(query, encoding="latin-1")),
            login=credentials_in(self.headers.get("Authorization", "")),
            is_local=self._is_local(),
        )
        return _respond(route, request)

    def _is_local(self) -> bool:
        """Return True if the request seems to come from this machine. nginx adds no header, but speaks HTTP/1.0."""
        is_forwarded = any(name.lower().startswith(_FORWARDING_HEADERS) for name in self.headers)
        is_direct = not is_forwarded and self.request_version == "HTTP/1.1"
        return self._access.is_on_loopback and is_direct and is_loopback(self._host())

    def _host(self) -> str:
        """Return the `Host` header in lower case, without its port."""
        host = self.headers.get("Host", "")
        name, _, port = host.rpartition(":")
        return (name if port.isdigit() else host).strip("[]").lower().removesuffix(".")

    def _probe(self, path: str, refusal: Response) -> Response:
        """Respond with a probe's status code, and with the reason why there are no details.

        A node that is starting or has not confirmed its users is not ready. It is live: a restart would not help.
        """
        route = self._access.routes.get(path)
        if path == "/readyz" and not self._access.knows_users():
            status = HTTPStatus.SERVICE_UNAVAILABLE
        else:
            status = HTTPStatus.OK if route is None else _respond(route, Request()).status
        reason = b"Log in for the full report.\n" if refusal.status is HTTPStatus.UNAUTHORIZED else refusal.body
        return Response(body=reason + (b"ok\n" if status is HTTPStatus.OK else b"not ok\n"), status=status)

    def _refusal(self, path: str) -> Response | None:
        """Return the response for a request that is denied access; None if it is allowed."""
        if self._access.context is not None and not isinstance(self.request, ssl.SSLSocket):
            return Response(body=b"This node requires TLS: use https.\n", status=HTTPStatus.BAD_REQUEST)
        return self._login_refusal(path) if self._access.knows_users() else self._not_ready(path)

    def _not_ready(self, path: str) -> Response:
        """Respond while no login can be checked. The console's page is served, so that it can wait for the node.

        The state may name other members. The main port tells it to any client, but a foreign web page must not read it.
        """
        if (file := self._access.files.get(path)) is not None:
            return replace(file(Request()), status=HTTPStatus.SERVICE_UNAVAILABLE if path == "/" else HTTPStatus.OK)
        is_direct = isinstance(self.request, ssl.SSLSocket) or self._has_known_host()
        state = self._access.state() if is_direct else _NOT_READY
        return Response(body=f"This node {state}.\n".encode(), status=HTTPStatus.SERVICE_UNAVAILABLE)

    def _has_known_host(self) -> bool:
        return _is_ip_or_localhost(host := self._host()) or host in self._access.hosts

    def _login_refusal(self, path: str) -> Response | None:
        guard = None if self._access.is_open() else self._access.guard
        if guard is None:
            if self._has_known_host():
                return None
            text = b"Invalid Host header: use an IP address or localhost, or allow the name with --metrics-hosts.\n"
            return Response(body=text, status=HTTPStatus.FORBIDDEN)
        try:
            if guard.admits(self.headers.get("Authorization", "")):
                return None
        except NotPermittedError as error:
            return self._not_permitted(path, error)
        except TooManyAttemptsError:
            return Response(
                body=b"Too many failed logins; try again later.\n",
                status=HTTPStatus.TOO_MANY_REQUESTS,
                headers={"Retry-After": "1"},
            )
        return Response(
            body=b"Authentication required: log in as a user of this cluster.\n",
            status=HTTPStatus.UNAUTHORIZED,
        )

    def _not_permitted(self, path: str, error: NotPermittedError) -> Response:
        """Respond to a user who lacks a permission. The console's page is served, so that it can say which."""
        if (file := self._access.files.get(path)) is not None:
            return file(Request())
        if self.path == LOGIN:
            return TO_CONSOLE
        status = HTTPStatus.UNAUTHORIZED if path == LOGIN else HTTPStatus.FORBIDDEN
        return Response(body=f"{error}\n".encode(), status=status)

    def log_message(self, format: str, *args: object) -> None:
        """Suppress the access log."""


def _respond(route: Route, request: Request) -> Response:
    try:
        return route(request)
    except TimeoutError as error:
        return Response(body=f"{error}\n".encode(), status=HTTPStatus.SERVICE_UNAVAILABLE)


def _is_ip_or_localhost(name: str) -> bool:
    """Return True if a host name is an IP address or `localhost`.

    This prevents DNS rebinding, where a foreign web page points its own host name at loopback to read this endpoint.
    """
    try:
        ipaddress.ip_address(name)
    except ValueError:
        return name == "localhost"
    return True
