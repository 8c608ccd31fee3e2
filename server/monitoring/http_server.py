"""The address of `--metrics`: a small HTTP server on threads of its own, for few who look, and not for clients.

So many look at a node's figures at once; whoever only holds a place has to give it to the next one.
"""

import contextlib
import ipaddress
import logging
import socket
import ssl
import sys
import threading
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from socketserver import BaseServer
from typing import Final, TypeAlias

from server.monitoring.auth import BasicAuth, TooManyAttemptsError

CONNECTIONS_MAX: Final = 32
"""So many are answered at once."""

EVICTION_WAIT_S: Final = 0.1
"""Who was sent away is given so long to make room."""


class ConnectionSlots:
    """By their addresses. Who has not shown yet that he may look makes room, the longest first: so health is reachable.

    One thread lets them in, and each of them has one of its own.
    """

    def __init__(self) -> None:
        self._slots: Final = threading.Semaphore(CONNECTIONS_MAX)
        self._lock: Final = threading.Lock()
        self._unauthenticated: Final[dict[object, socket.socket]] = {}
        """Another handle of each connection: TLS takes the first one over."""

    def enter(self, address: object, stream: socket.socket) -> bool:
        """Whether there is room for one more."""
        if not self._slots.acquire(blocking=False) and not self._evict_oldest():
            return False
        try:
            handle = stream.dup()
        except OSError:  # no more files can be opened now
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
        """This one may look, and stays until he is answered; or he may not, and is sent away."""
        with self._lock:
            stream = self._unauthenticated.pop(address, None)
        if stream is not None:
            if not is_welcome:
                with contextlib.suppress(OSError):
                    stream.shutdown(socket.SHUT_RDWR)
            stream.close()

    def leave(self, address: object) -> None:
        """Give the place back."""
        self.known(address)
        self._slots.release()


IDLE_TIMEOUT_S: Final = 10.0
"""Who says nothing, or reads nothing, for so long is closed."""

SHUTDOWN_POLL_S: Final = 0.5

_LOG: Final = logging.getLogger("request.failed")

TEXT: Final = "text/plain; charset=utf-8"


@dataclass(frozen=True, slots=True, kw_only=True)
class Response:
    """What one who looks is told; `more` follows, piece by piece, until it ends or he leaves."""

    body: bytes
    status: HTTPStatus = HTTPStatus.OK
    kind: str = TEXT
    more: Iterable[bytes] = ()
    headers: Mapping[str, str] | None = None


Route: TypeAlias = Callable[[Mapping[str, str]], Response]
"""From the headers of a request to its answer."""

IsOpen: TypeAlias = Callable[[], bool]
"""Whether anybody may look who reaches this machine."""


class MetricsServer:
    """Answers GET for the paths of `routes`, on `listener`, from `start` on.

    With a `guard`, only to who is let in, but for times when it `is_open`, which is looked at for each request.
    Until the node `knows_users`, nobody is admitted, and `/livez` gives its status code only.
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
    ) -> None:
        self._server: Final = _Server(listener, routes, context, guard, is_open)
        self._server.knows_users = knows_users
        self._thread: Final = threading.Thread(
            target=self._server.serve_forever, args=(SHUTDOWN_POLL_S,), name="metrics", daemon=True
        )

    def start(self) -> None:
        """Begin to answer."""
        self._thread.start()

    def close(self) -> None:
        """Let go of the address; for tests, a node just exits."""
        self._server.shutdown()
        self._server.server_close()


class _Server(ThreadingHTTPServer):
    daemon_threads = True
    knows_users: Callable[[], bool]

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
        self.routes: Final = routes
        self.guard: Final = guard
        self.is_open: Final = is_open
        self._context: Final = context
        self.slots: Final = ConnectionSlots()

    def process_request(self, request: socket.socket | tuple[bytes, socket.socket], client_address: object) -> None:
        """On a thread of its own, if there is one left."""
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
        """Give the thread back."""
        try:
            super().process_request_thread(request, client_address)
        finally:
            self.slots.leave(client_address)

    def finish_request(self, request: socket.socket | tuple[bytes, socket.socket], client_address: object) -> None:
        """In TLS, if there is any."""
        assert isinstance(request, socket.socket)
        request.settimeout(IDLE_TIMEOUT_S)
        if self._context is None:
            _Handler(request, client_address, self)
            return
        with self._context.wrap_socket(request, server_side=True) as safe:
            _Handler(safe, client_address, self)

    def handle_error(self, request: object, client_address: object) -> None:
        """Log a failed request, unless the client only left early or spoke no TLS."""
        del request, client_address
        if not isinstance(sys.exc_info()[1], OSError):
            _LOG.exception("Cannot serve a metrics request: unexpected error.")


class _Handler(BaseHTTPRequestHandler):
    server_version = "typed-raft"
    sys_version = ""

    def __init__(self, request: socket.socket, client_address: object, server: BaseServer) -> None:
        assert isinstance(server, _Server)
        self._slots: Final = server.slots
        self._routes: Final = server.routes
        self._access: Final = server
        super().__init__(request, client_address, server)

    def do_GET(self) -> None:
        """Answer, if whoever asks may know."""
        answer = self._answer()
        self.send_response(answer.status)
        self.send_header("Content-Type", answer.kind)
        self.send_header("Cache-Control", "no-store")
        self.send_header("X-Content-Type-Options", "nosniff")
        for name, value in (answer.headers or {}).items():
            self.send_header(name, value)
        if not answer.more:
            self.send_header("Content-Length", str(len(answer.body)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(answer.body)
            for piece in answer.more:
                self.wfile.write(piece)

    do_HEAD = do_GET  # noqa: N815  # likewise

    def _answer(self) -> Response:
        if not self._access.knows_users():
            return self._too_early()
        if (refusal := self._refusal()) is not None:
            return refusal
        self._slots.known(self.client_address)
        route = self._routes.get(self.path.partition("?")[0])
        if route is None:
            there = " ".join(self._routes)
            return Response(body=f"There is nothing here, but at {there}\n".encode(), status=HTTPStatus.NOT_FOUND)
        return route(dict(self.headers.items()))

    def _too_early(self) -> Response:
        """The reply while no password can be checked. `/livez` must not fail for that: a restart would not help."""
        path, status = self.path.partition("?")[0], HTTPStatus.SERVICE_UNAVAILABLE
        if path == "/livez" and path in self._routes:
            status = self._routes[path]({}).status
        return Response(body=b"This node has not confirmed the current users with a leader yet.\n", status=status)

    def _refusal(self) -> Response | None:
        """What is answered to who may not look."""
        guard = None if self._access.is_open() else self._access.guard
        if guard is None:
            if _is_ip_or_localhost(self.headers.get("Host", "")):
                return None
            return Response(body=b"Ask by address, or as localhost.\n", status=HTTPStatus.FORBIDDEN)
        try:
            if guard.admits(self.headers.get("Authorization", "")):
                return None
        except TooManyAttemptsError:
            return Response(
                body=b"Too many wrong passwords are given at the moment.\n",
                status=HTTPStatus.TOO_MANY_REQUESTS,
                headers={"Retry-After": "1"},
            )
        return Response(
            body=b"Give the name and password of a user of this cluster.\n",
            status=HTTPStatus.UNAUTHORIZED,
            headers={"WWW-Authenticate": 'Basic realm="typed-raft", charset="UTF-8"'},
        )

    def log_message(self, format: str, *args: object) -> None:
        """Nobody reads it."""


def _is_ip_or_localhost(host: str) -> bool:
    """Whether a request names this machine as only its own users do.

    A page from elsewhere can make a browser ask here, under a name of its own that it lets point to loopback.
    """
    name = host.rpartition(":")[0] if host.rpartition(":")[2].isdigit() else host
    try:
        ipaddress.ip_address(name.strip("[]"))
    except ValueError:
        return name == "localhost"
    return True
