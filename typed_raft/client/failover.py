"""The parts of `connect` that are the same with threads and with asyncio.

redis-py's connections do not get a socket, but an adapter whose other side is a `ResumableConnection`.
"""

import math
import os
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar
from typing import Any, Final, TypeAlias
from urllib.parse import urlsplit

import redis

from client_failover.attachment import NONE_TRUSTED
from client_failover.commands import KINDS
from client_failover.connection import Errand, ResumableConnection
from client_failover.link import GiveUpError, UntrustedError
from client_failover.link import NoNodeError as FailoverTimeoutError
from client_failover.nodes import NodeList, SocketAddress
from client_failover.requests import Failure
from client_failover.session import ClientSession
from protocol.resp.parser import Request
from typed_raft.client.errors import (
    LostConnectionError,
    NoNodeError,
    NoReplyError,
    UnavailableReplyError,
    UnknownReplyError,
    UntrustedNodesError,
)
from typed_raft.client.options import check_options
from typed_raft.client.places import NO_MAX_CONNECTIONS
from typed_raft.client.requests import Unpacked, unpack
from typed_raft.client.runtime import log
from typed_raft.client.tls import tls_of
from typed_raft.driver.client_tls import ClientTls
from util.method_context import in_method
from util.secret_values import may_hold_password

Addresses: TypeAlias = str | Iterable[str | SocketAddress]
Encode: TypeAlias = Callable[[str], bytes]

FAILOVER_TIMEOUT_S: Final = 10.0
RETRY_PAUSE_S: Final = 0.1
FREEING_TIMEOUT_S: Final = 0.25
"""Maximum wait for each reply while a closing client frees its sessions. Those that remain expire."""

_SUBSCRIBING: Final = frozenset({"MONITOR", "monitor"} | {name for name, kind in KINDS.items() if kind == "subscribe"})

_time_limit_s: Final = ContextVar("time_limit_s", default=math.inf)
_waited_since: Final = ContextVar("waited_since", default=math.inf)


@contextmanager
def _setting(variable: ContextVar[float], value: float) -> Iterator[None]:
    previous = variable.get()
    try:
        variable.set(value)  # inside the block, because a signal handler can raise after any call
        yield
    finally:
        variable.set(previous)


def time_limit(seconds: float) -> AbstractContextManager[None]:
    """Limit each request of this thread or task in this block to `seconds`, plus the time for which it may block."""
    return _setting(_time_limit_s, seconds)


def time_limit_s() -> float:
    """Return the seconds of the enclosing `time_limit`; infinite outside of one."""
    return _time_limit_s.get()


def waited_since(began_at: float) -> AbstractContextManager[None]:
    """Count the failover timeout of the requests in this block from an earlier monotonic time."""
    return _setting(_waited_since, began_at)


def reply_error(error: redis.RedisError) -> redis.RedisError:
    """Return the exception for an error reply, given redis-py's."""
    kind = {"UNAVAILABLE": UnavailableReplyError, "UNKNOWN": UnknownReplyError}.get(str(error).partition(" ")[0])
    return error if kind is None else kind(*error.args)


def lost_error(reason: GiveUpError, *, is_in_doubt: bool) -> LostConnectionError:
    """Return the exception for a request that gets no reply."""
    if is_in_doubt:
        return NoReplyError(f"UNKNOWN {reason}; the request may have executed or may still execute")
    if isinstance(reason, UntrustedError):
        advice = f"{NONE_TRUSTED}; check ssl_ca_certs and the host names"
        return UntrustedNodesError(f"UNAVAILABLE {advice}{str(reason).removeprefix(NONE_TRUSTED)}")
    return NoNodeError(f"UNAVAILABLE {reason}")


def _parse(address: str | SocketAddress) -> SocketAddress:
    try:
        if not isinstance(address, str):
            host, port = address
            return host, int(port)
        parts = urlsplit(f"//{address.strip()}")
        if parts.hostname and parts.port and not parts.path:
            return parts.hostname, parts.port
    except TypeError, ValueError:
        pass
    raise ValueError(f"{address!r} is not an address: use 'host:port' or (host, port).")


class Cluster(NodeList):
    """The nodes, timeouts and spare sessions that the connections of one client share."""

    def __init__(self, addresses: Addresses, timeout_s: float, failover_timeout_s: float) -> None:
        entries = addresses.split(",") if isinstance(addresses, str) else list(addresses)
        if may_hold_password(str([tuple(each) if isinstance(each, tuple) else each for each in entries])):
            raise ValueError("An address is 'host:port', not a URL: pass username, password, db and ssl as arguments.")
        given = list(map(_parse, entries))
        if not given:
            raise ValueError("addresses must name at least one node.")
        if not (timeout_s > 0 and failover_timeout_s > 0):
            raise ValueError("timeout_s and failover_timeout_s must be positive.")
        super().__init__(given, on_replaced=log.warning)
        self.client_ids = None
        self.tls: ClientTls | None = None
        self.timeout_s: Final = timeout_s
        self.failover_timeout_s: Final = failover_timeout_s
        self._spare_sessions: Final[dict[int, list[ClientSession]]] = {}

    @property
    def spare_sessions(self) -> list[ClientSession]:
        """The sessions of this process that no connection uses. A forked child does not see those of its parent."""
        return self._spare_sessions.setdefault(os.getpid(), [])

    def pool_options(self, options: dict[str, Any], *, is_tls: bool) -> dict[str, Any]:
        """Return the arguments of a connection pool, given the user's options for redis-py, and set `tls`."""
        check_options(options, is_tls=is_tls)
        self.tls = tls_of(options) if is_tls else None
        host, port = self.current
        # Each waiter for a lock occupies a connection, so a full pool would stop the holder's renewals.
        defaults = {"max_connections": NO_MAX_CONNECTIONS, "socket_keepalive": True}
        return {**defaults, **options, "nodes": self, "host": host, "port": port, "socket_timeout": None}


def check_outside_method() -> None:
    """Refuse a request from a method of a replicated object, which would stop the store until the time limit."""
    if in_method.get():
        raise redis.RedisError("A method cannot send a request, because the store waits for the method: use an outbox.")


class SocketAdapter(ABC):
    """The requests of one redis-py connection, and the meaning of their errors. A subclass drives `core`."""

    core: ResumableConnection

    def __init__(self, cluster: Cluster) -> None:
        self._cluster: Final = cluster
        self.pid: Final = os.getpid()
        self.is_subscriber = self.is_closed = False
        self._unread_replies = 0
        self._batch_size = 0
        """The number of requests that were last sent together."""
        self._is_transaction = False

    @property
    def is_reusable(self) -> bool:
        """False if the next request could read the reply to an interrupted one, or to one of the parent process."""
        return not (self._unread_replies or self.is_subscriber or self.is_closed) and self.pid == os.getpid()

    def send(self, packed: Iterable[bytes] | Unpacked) -> None:
        """Send the requests that redis-py has encoded; or none of them, if a node would disconnect at one."""
        check_outside_method()
        self._send(unpack(packed))

    def free_sessions(self) -> None:
        """Close the session of this adapter and the spare ones, and then the adapter. One reply follows."""
        self.core.begin(Errand.FREE_SESSIONS)
        self._send([["QUIT"]])

    def _send(self, requests: list[Request]) -> None:
        self._unread_replies += len(requests)
        name = requests[0][0] if requests else ""
        self._batch_size, self._is_transaction = len(requests), name == "MULTI"
        self.is_subscriber |= name in _SUBSCRIBING
        if (began_at := _waited_since.get()) < math.inf:
            self.core.node.backdate_outage(began_at)
        self._submit(requests, _time_limit_s.get())

    @abstractmethod
    def _submit(self, requests: list[Request], limit_s: float) -> None:
        """Pass requests to the core."""

    @contextmanager
    def _renewing_login(self, encode: Encode) -> Iterator[list[str]]:
        """Give the core the credentials that the block adds to a list. If that fails, it keeps the old ones."""
        words: list[str] = []
        login = None
        try:
            yield words
            login = tuple(bytes(encode(word)).decode("latin-1") for word in words)
        except Exception:  # noqa: BLE001  # the application's code
            log.exception("The credential provider has failed; trying the previous login.")
        self.core.take_login(login)

    def note_reply(self) -> None:
        """Count a reply that redis-py has read."""
        self._unread_replies = max(0, self._unread_replies - 1)

    def translate(self, error: redis.RedisError) -> redis.RedisError:
        """Return the exception that tells the outcome of a request, given the one that redis-py has raised."""
        if isinstance(error, redis.ResponseError):
            self.note_reply()
            code = str(error).partition(" ")[0]
            if code == "RESYNC" and self.core.link.address is not None:  # another node may still have a feed's position
                self._cluster.leave(self.core.link.address, time.monotonic())
            return reply_error(error)
        is_lost = self.is_closed and type(error) is redis.ConnectionError
        return self.error() if is_lost else error

    def error(self) -> redis.ConnectionError:
        """Return the exception for the unanswered requests of an adapter that is closed."""
        closed = Failure(GiveUpError("the connection was closed"), 0, 0 if self.is_subscriber else self._batch_size)
        reason, unanswered, in_doubt = self.core.failure or closed
        error = lost_error(reason, is_in_doubt=bool(in_doubt))
        if not in_doubt and 0 < unanswered < self._batch_size and not self._is_transaction:
            error = NoReplyError(f"UNKNOWN {reason}; the pipeline has executed in part")
        error.is_outage = isinstance(reason, FailoverTimeoutError)
        return error
