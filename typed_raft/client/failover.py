"""The choice of a node, and the parts of a connection that are the same with threads and with asyncio."""

import math
import ssl
import time
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from typing import Any, Final, TypeAlias
from urllib.parse import urlsplit

import redis

from typed_raft.client.errors import (
    NoNodeError,
    NoReplyError,
    UnavailableReplyError,
    UnknownReplyError,
    UntrustedNodesError,
    is_transient,
)
from typed_raft.client.timeouts import SUBSCRIBING, blocking_s, text_of

Address: TypeAlias = tuple[str, int]
Addresses: TypeAlias = str | Iterable[str | Address]

TIMEOUT_S: Final = 6.0
"""Default wait for a reply. A running node replies within 4 s, if only with an error."""
FAILOVER_TIMEOUT_S: Final = 10.0
HANDSHAKE_TIMEOUT_S: Final = 1.0
"""Wait for each step of a new connection. It doubles after every round over the nodes, for slow networks."""
RETRY_PAUSE_S: Final = 0.1

_REFUSED_OPTIONS: Final = {
    **dict.fromkeys(("host", "port", "unix_socket_path", "connection_pool"), "pass the nodes as addresses"),
    **dict.fromkeys(("retry", "retry_on_error", "retry_on_timeout"), "a resent write could execute twice"),
    **dict.fromkeys(("socket_timeout", "socket_connect_timeout"), "use timeout_s and failover_timeout_s"),
}

_time_limit_s: Final = ContextVar("time_limit_s", default=math.inf)


@contextmanager
def time_limit(seconds: float) -> Iterator[None]:
    """Shorten both timeouts of the requests in this block, in this thread or task."""
    previous = _time_limit_s.get()
    try:
        _time_limit_s.set(seconds)  # inside the block, because a signal handler can raise after any call
        yield
    finally:
        _time_limit_s.set(previous)


def _parse(address: str | Address) -> Address:
    try:
        if not isinstance(address, str):
            host, port = address
            return host, int(port)
        parts = urlsplit(f"//{address.strip()}")
        if parts.hostname and parts.port and parts.username is None and not parts.path:
            return parts.hostname, parts.port
    except (TypeError, ValueError):
        pass
    raise ValueError(f"{address!r} is not an address: use 'host:port' or (host, port).")


class Nodes:
    """The addresses and timeouts of one client. All its connections use one node, until that node fails."""

    def __init__(self, addresses: Addresses, timeout_s: float, failover_timeout_s: float) -> None:
        listed = addresses.split(",") if isinstance(addresses, str) else addresses
        self.addresses: Final = tuple(dict.fromkeys(map(_parse, listed)))
        if not self.addresses:
            raise ValueError("addresses must name at least one node.")
        if not (timeout_s > 0 and failover_timeout_s > 0):
            raise ValueError("timeout_s and failover_timeout_s must be positive.")
        self.timeout_s: Final = timeout_s
        self.failover_timeout_s: Final = failover_timeout_s
        self.current = self.addresses[0]

    def leave(self, address: Address) -> None:
        """Move on to the next node, unless another connection has already left `address`."""
        if address == self.current:
            self.current = self.addresses[(self.addresses.index(address) + 1) % len(self.addresses)]

    def pool_options(self, options: dict[str, Any], *, is_tls: bool) -> dict[str, Any]:
        """Return the arguments of a connection pool, given the user's options for redis-py."""
        for name, reason in _REFUSED_OPTIONS.items():
            if name in options:
                raise TypeError(f"connect() does not take {name}: {reason}.")
        if not is_tls and (names := [name for name in options if name.startswith("ssl_")]):
            raise TypeError(f"connect() takes {', '.join(names)} only together with ssl=True.")
        for name in ("ssl_ca_certs", "ssl_certfile", "ssl_keyfile"):
            if options.get(name) is not None:
                Path(options[name]).open("rb").close()  # or an unreadable file would look like an unreachable cluster
        host, port = self.current
        # Each waiter for a lock occupies a connection, so a full pool would stop the holder's renewals.
        defaults = {"max_connections": 2**31, "socket_keepalive": True}
        return {**defaults, **options, "nodes": self, "host": host, "port": port}


def require_majority(role: Sequence[object]) -> None:
    """Raise an error unless this reply to `ROLE` is from a node that reaches a majority."""
    if text_of(role[0]) != "MASTER":
        raise redis.ConnectionError("it does not reach a majority")


def _describe(reasons: Mapping[Address, BaseException]) -> str:
    return "; ".join(f"{host}:{port}: {error}" for (host, port), error in reasons.items())


class Route:
    """The node that one connection uses, the timeout of its request, and the meaning of its errors."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes: Final = nodes
        self.address = nodes.current
        self._handshake_s: float | None = None
        self._is_subscriber = False
        self._noted: Sequence[Sequence[object]] = ()
        self._blocking_s = 0.0
        """The blocking time of the commands in flight."""
        self._unread_replies = 0

    @property
    def has_unread_replies(self) -> bool:
        """True while a request is in flight. After an interrupted one, the next request would read the wrong reply."""
        return self._unread_replies > 0

    @property
    def is_outdated(self) -> bool:
        """True if the client has left this node. A subscriber stays, because it would miss messages unnoticed."""
        return self.address != self._nodes.current and not self._is_subscriber

    @property
    def send_timeout_s(self) -> float | None:
        """The timeout for sending a request; None for no limit."""
        return self._timeout_s(0)

    @property
    def read_timeout_s(self) -> float | None:
        """The timeout for reading a reply; None for no limit."""
        return self._timeout_s(math.inf if self._is_subscriber else self._blocking_s)

    def _timeout_s(self, extra_s: float) -> float | None:
        seconds = self._handshake_s or min(self._nodes.timeout_s, _time_limit_s.get()) + extra_s
        return seconds if seconds < 1e9 else None  # sockets refuse timeouts of centuries

    async def open(self, connect: Callable[[], Awaitable[None]], sleep: Callable[[float], Awaitable[None]]) -> None:
        """Call `connect` with one `address` after another until it succeeds.

        Raises UnavailableError after the failover timeout, or as soon as every node has failed TLS verification.
        """
        nodes, patience_s = self._nodes, HANDSHAKE_TIMEOUT_S
        deadline = time.monotonic() + min(nodes.failover_timeout_s, _time_limit_s.get())
        reasons: dict[Address, BaseException] = {}
        self._is_subscriber = False
        while True:
            for _ in nodes.addresses:
                if (left_s := deadline - time.monotonic()) <= 0:
                    raise NoNodeError(f"UNAVAILABLE no node is available ({_describe(reasons)})")
                self.address, self._handshake_s = nodes.current, min(patience_s, left_s)
                try:
                    return await connect()
                except redis.RedisError as error:
                    if not is_transient(error):
                        raise
                    cause = error.__context__
                    reasons[self.address] = cause if isinstance(cause, ssl.SSLCertVerificationError) else error
                    nodes.leave(self.address)
                finally:
                    self._handshake_s = None
            if all(isinstance(reasons.get(each), ssl.SSLCertVerificationError) for each in nodes.addresses):
                raise UntrustedNodesError(
                    "UNAVAILABLE no node's TLS certificate could be verified; check ssl_ca_certs and the host names "
                    f"({_describe(reasons)})"
                )
            patience_s = min(2 * patience_s, nodes.timeout_s)
            await sleep(RETRY_PAUSE_S)

    def note_disconnect(self) -> None:
        """Record that the socket is closed, so that its replies can no longer be read."""
        self._unread_replies = 0

    def note(self, commands: Sequence[Sequence[object]]) -> None:
        """Record the commands that will be sent next."""
        self._noted = commands

    @contextmanager
    def sending(self) -> Iterator[Callable[[], None]]:
        """Wrap the sending of the noted commands, which a handshake or health check may precede.

        Call the yielded function after those, and before the first byte is written.
        """
        commands, self._noted = self._noted, ()

        def expect_replies() -> None:
            self._unread_replies += len(commands)

        with self._translating_errors():
            yield expect_replies
        first = text_of(commands[0][0]) if commands else ""
        self._is_subscriber |= first in SUBSCRIBING
        self._blocking_s = 0 if first == "MULTI" else sum(map(blocking_s, commands))  # a transaction never blocks

    @contextmanager
    def reading(self) -> Iterator[None]:
        """Wrap the reading of one reply."""
        with self._translating_errors():
            try:
                yield
            except redis.ResponseError:
                self._unread_replies = max(0, self._unread_replies - 1)
                raise
        self._unread_replies = max(0, self._unread_replies - 1)

    @contextmanager
    def _translating_errors(self) -> Iterator[None]:
        """Replace redis-py's errors by those that tell the outcome, and leave a node that has failed."""
        try:
            yield
        except redis.ResponseError as error:
            code = str(error).partition(" ")[0]
            if code in {"UNAVAILABLE", "UNKNOWN", "RESYNC"}:  # another node may still have a feed's position
                self._nodes.leave(self.address)
            if kind := {"UNAVAILABLE": UnavailableReplyError, "UNKNOWN": UnknownReplyError}.get(code):
                raise kind(*error.args) from None
            raise
        except (redis.AuthenticationError, NoNodeError):
            raise
        except (redis.ConnectionError, redis.TimeoutError) as error:
            if self._handshake_s or self._is_subscriber:
                raise
            self._nodes.leave(self.address)
            raise NoReplyError(f"UNKNOWN no reply from {self.address[0]}:{self.address[1]}: {error}") from error
