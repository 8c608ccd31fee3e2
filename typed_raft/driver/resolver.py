"""A cache of the nodes' IP addresses, so that a slow or failing resolver does not stop new connections.

A name is looked up at most once a second, in a thread of its own. Meanwhile, and after a failure, its last known
addresses are used. An outdated address is safe, because each connection checks the node's cluster and certificate.
"""

import asyncio
import ipaddress
import math
import os
import socket
import ssl
import threading
import time
from collections.abc import Awaitable, Callable, Iterable
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache, partial
from typing import Final

from client_failover.nodes import SocketAddress
from typed_raft.driver.client_tls import ClientTls
from util.dialing import new_socket, refuse_self_connection

FRESH_S: Final = 1.0
"""Seconds for which the result of a lookup is used without another lookup."""
REFRESH_WAIT_S: Final = 0.1
"""Maximum seconds from the start of a lookup for which connections wait for it, if they have an earlier result."""


def _system_lookup(host: str) -> list[str]:
    found = (each[4] for each in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM))
    return [f"{each[0]}%{each[3]}" if len(each) == 4 and each[3] else str(each[0]) for each in found]


def _start_thread(target: Callable[[], object]) -> bool:
    """Start a daemon thread, and return True; or False if the interpreter is exiting, or has too many threads."""
    with suppress(RuntimeError):
        threading.Thread(target=target, name="typed-raft resolver", daemon=True).start()
        return True
    return False


@lru_cache(maxsize=256)
def _is_ip(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


@dataclass(slots=True)
class _Lookup:
    started_at: float
    ended_at: float = math.inf
    error: str = "the lookup of its name has not finished"
    pid: int = field(default_factory=os.getpid)
    done: Future[None] = field(default_factory=Future)


class Resolver:
    """The last known addresses of host names. It takes no lock, so threads and signal handlers may share it."""

    def __init__(
        self, lookup: Callable[[str], list[str]] = _system_lookup, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._lookup: Final = lookup
        self._clock: Final = clock
        self._known: Final[dict[str, list[str]]] = {}
        self._latest: Final[dict[str, _Lookup]] = {}

    def prefetch(self, addresses: Iterable[SocketAddress]) -> None:
        """Start looking up the names that are unknown, because the resolver may be down when they are needed."""
        for host, _ in addresses:
            if host not in self._known and not _is_ip(host):
                self._current(host)

    def resolve(self, host: str, timeout_s: float) -> list[str]:
        """Return the IP addresses of a host. Raises OSError if none are known after `timeout_s`."""
        if _is_ip(host):
            return [host]
        lookup = self._current(host)
        with suppress(TimeoutError):
            lookup.done.result(min(timeout_s, self._wait_s(host, lookup)))
        return self._result(host, lookup)

    async def resolve_async(self, host: str) -> list[str]:
        """Return the IP addresses of a host. Raises OSError if none are known after a lookup."""
        if _is_ip(host):
            return [host]
        lookup = self._current(host)
        if not lookup.done.done() and (wait_s := self._wait_s(host, lookup)):
            with suppress(TimeoutError):
                await asyncio.wait_for(asyncio.wrap_future(lookup.done), None if wait_s == math.inf else wait_s)
        return self._result(host, lookup)

    def _wait_s(self, host: str, lookup: _Lookup) -> float:
        return max(0.0, lookup.started_at + REFRESH_WAIT_S - self._clock()) if host in self._known else math.inf

    def _result(self, host: str, lookup: _Lookup) -> list[str]:
        if host not in self._known:
            raise OSError(lookup.error)
        return self._known[host]

    def _current(self, host: str) -> _Lookup:
        """Return the lookup that is running or fresh, or else start one. A forked child lacks its parent's threads."""
        lookup, now = self._latest.get(host), self._clock()
        if lookup is None or now >= lookup.ended_at + FRESH_S or lookup.pid != os.getpid():
            lookup = _Lookup(now)
            lookup.done.set_running_or_notify_cancel()  # so a waiter that gives up cannot cancel it
            if not _start_thread(partial(self._run, host, lookup)):
                self._run(host, lookup)
            self._latest[host] = lookup  # last, so an interrupt cannot leave a lookup that never ends
        return lookup

    def _run(self, host: str, lookup: _Lookup) -> None:
        try:
            self._known[host] = self._lookup(host)
        except (OSError, UnicodeError) as error:
            lookup.error = getattr(error, "strerror", None) or str(error)
        finally:
            lookup.ended_at = self._clock()
            lookup.done.set_result(None)


RESOLVER: Final = Resolver()


async def connect_by_name[T](opener: Callable[..., Awaitable[T]], address: SocketAddress, tls: ClientTls | None) -> T:
    """Call a function like `asyncio.open_connection` with each IP address of a host, until one accepts."""
    host, port = address
    *others, last = await RESOLVER.resolve_async(host)
    options = {} if tls is None else {"ssl": tls.context(), "server_hostname": host}
    for ip in others:
        try:
            return await opener(sock=await _dial(ip, port), **options)
        except ssl.SSLError:
            raise
        except OSError:
            continue
    return await opener(sock=await _dial(last, port), **options)


async def _dial(ip: str, port: int) -> socket.socket:
    """Open a TCP connection to an IP address. Raises OSError."""
    (family, kind, protocol, _, target), *_ = socket.getaddrinfo(
        ip, port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST
    )
    stream = new_socket(family, kind, protocol)  # asyncio sets TCP_NODELAY only if the protocol is given
    try:
        stream.setblocking(False)
        await asyncio.get_running_loop().sock_connect(stream, target)
    except BaseException:
        stream.close()
        raise
    return refuse_self_connection(stream)
