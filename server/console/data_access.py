"""The routes of the console that return stored data, and the rules for who may use them."""

import secrets
import socket
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from functools import partial
from http import HTTPStatus
from typing import Final

from kvstore.commands.admin.permissions import permissions_of
from kvstore.connections.auth import Users
from kvstore.connections.clients import CONSOLE_NAME
from kvstore.execution.errors import CommandError
from messages.ids import NodeId
from protocol.http.http_server import LOGIN, TO_CONSOLE, Request, Response, Route, json_response
from protocol.net.bind import own_address
from protocol.net.tls import Tls
from protocol.resp.constants import DEFAULT_USER
from server.console.cells import Cells
from server.console.keys import Reader, keys_page, parse_offset, value_page
from server.console.locks import locks_page
from server.console.objects import entries_page, object_page, objects_page
from server.console.slow_commands import slow_commands
from server.console.store_client import ConsoleError, StoreClient
from server.console.streams import streams_page
from server.console.text import unescaped
from server.peers.identity import Identity
from util.latin1 import from_text

REQUESTS_MAX: Final = 4
"""Maximum number of concurrent requests for data, so that they can crowd out neither clients nor probes."""

TIMEOUT_S: Final = 8.0
"""Maximum wait in seconds for this node's reply; it reports an outage sooner."""

PEER_TIMEOUT_S: Final = 2.0

_PAGES: Final[Mapping[str, Callable[[Reader, Mapping[str, str]], object]]] = {
    "/api/keys": keys_page,
    "/api/value": value_page,
    "/api/locks": locks_page,
    "/api/streams": streams_page,
    "/api/objects": objects_page,
    "/api/object": object_page,
    "/api/entries": entries_page,
}

_TYPED: Final = frozenset({"prefix", "search"})
"""The parameters that a viewer types, with the escapes that the console shows."""


class DataAccess:
    """Reads data for viewers through the node's port `listener`, logged in as the viewer."""

    def __init__(
        self, listener: socket.socket, tls: Tls | None, users: Users, identity: Callable[[], Identity]
    ) -> None:
        self._address: Final = own_address(listener)
        self._tls: Final = tls
        self._users: Final = users
        self._identity: Final = identity
        self._slots: Final = threading.Semaphore(REQUESTS_MAX)

    def routes(self) -> Mapping[str, Route]:
        """Return the HTTP handlers by path."""
        handlers: dict[str, Route] = {path: partial(self._page, read) for path, read in _PAGES.items()}
        handlers |= {"/api/slow": self._slow_commands, LOGIN: self._log_in}
        return {path: partial(self._guarded, handler) for path, handler in handlers.items()}

    def _guarded(self, handler: Route, request: Request) -> Response:
        try:
            self._check(request)
            if not self._slots.acquire(timeout=1):
                return _error(ConsoleError("Too many viewers are reading data.", HTTPStatus.TOO_MANY_REQUESTS))
            try:
                return handler(request)
            finally:
                self._slots.release()
        except ConsoleError as error:
            return _error(error)
        except CommandError as error:  # the user was deleted meanwhile
            return _error(ConsoleError(str(error), HTTPStatus.UNAUTHORIZED))

    def _check(self, request: Request) -> None:
        """Refuse a request from a page of another origin, and one without a real password unless it is local.

        A user with `nopass` accepts any password, so a foreign page could log in as that user after DNS rebinding.
        """
        if request.header("Sec-Fetch-Site") not in {"", "same-origin", "none"}:
            raise ConsoleError("Pages of other origins may not read data.", HTTPStatus.FORBIDDEN)
        has_password = request.login is not None and not self._users.admits(_user(request), secrets.token_hex(16))
        if not (has_password or request.is_local):
            text = (
                "Without a password, data is served only on loopback, and not through a reverse proxy. "
                "Log in as a user that has one."
            )
            raise ConsoleError(text, HTTPStatus.FORBIDDEN)

    @contextmanager
    def _connect(self, request: Request, node: str = "") -> Iterator[StoreClient]:
        """Connect to a member, by default to this node, and log in as the viewer."""
        identity = self._identity()
        is_peer = node not in {"", identity.node}
        address = identity.members.get(NodeId(node)) if is_peer else self._address
        if address is None:
            raise ConsoleError("It is no member any more.")
        with closing(StoreClient(address, self._tls, PEER_TIMEOUT_S if is_peer else TIMEOUT_S)) as client:
            login = () if request.login is None else ("AUTH", *map(from_text, request.login))
            client.call("HELLO", 2, *login, "SETNAME", CONSOLE_NAME)
            yield client

    def _page(self, read: Callable[[Reader, Mapping[str, str]], object], request: Request) -> Response:
        """Return a page, or with `cell` and `start` a further part of one of its cells."""

        def may_read(key: str) -> bool:  # looked up late: a reply of the store means that the users are current
            permissions = permissions_of(_user(request), self._users.records)
            return permissions is None or permissions.may_read(key)

        query = {name: unescaped(value) if name in _TYPED else value for name, value in request.query.items()}
        with self._connect(request) as client:
            if (db := query.get("db", "0")) != "0":
                client.call("SELECT", db)
            may_read_all = partial(self._may_read_all, request)
            reader = Reader(client=client, may_read=may_read, may_read_all=may_read_all, cells=Cells())
            page = read(reader, query)
            if "cell" in query:
                return json_response(reader.cells.part(query["cell"], parse_offset(query.get("start", ""))))
            return json_response(page)

    def _may_read_all(self, request: Request) -> bool:
        permissions = permissions_of(_user(request), self._users.records)
        return permissions is None or permissions.may_read_all_keys

    def _slow_commands(self, request: Request) -> Response:
        """Merge the slow logs. Their arguments are keys and values, so only a viewer of all keys gets them."""
        reads_all = self._may_read_all(request) and self._users.may(_user(request), "GET", "")
        nodes = sorted(self._identity().members)
        return json_response(slow_commands(nodes, partial(self._connect, request), with_arguments=reads_all))

    def _log_in(self, request: Request) -> Response:
        """Make the browser ask for a login even if the overview needs none, and then return to the console."""
        if request.login is None:
            raise ConsoleError("Log in as a user of this cluster.", HTTPStatus.UNAUTHORIZED)
        with self._connect(request):
            return TO_CONSOLE


def _user(request: Request) -> str:
    return DEFAULT_USER if request.login is None else from_text(request.login[0])


def _error(error: ConsoleError) -> Response:
    return Response(body=f"{error}\n".encode(), status=error.status)
