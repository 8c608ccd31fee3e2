"""The shared connections of one client, in the application's event loop or in a thread of their own."""

import asyncio
import os
import secrets
import selectors
import threading
from collections import Counter, deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, Final, Literal

from client_failover.commands import POPS, QUICK, shared_kind
from client_failover.driver import Application, Driver
from client_failover.sharing.circuits import Surroundings
from client_failover.sharing.hub import IDLE_S
from client_failover.sharing.pool import OLD_LOGIN_S, READS, WRITES, Pool
from client_failover.sharing.proxied import ALONE_S
from client_failover.sharing.shared import LARGE_REPLIES_BYTES, NAME, Handback, Share, SharedConnection
from client_failover.state import Profile
from typed_raft.client.failover import Cluster
from typed_raft.client.runtime import log
from typed_raft.driver.sockets import Dialer

POOL_OF: Final[dict[str, Literal["reads", "writes", "objects"]]] = {
    **{name: "reads" if shared_kind([name]) == "read" else "writes" for name in QUICK if name.lower() not in POPS},
    "OCALL": "objects",
}
"""The pool of each command that may share. So a read does not wait for the disk, nor a quick write for a method.

A pop needs a connection of its own, because only the end of that tells a busy leader that the caller has left.
"""

_PACES: Final = {"reads": READS, "writes": WRITES._replace(wait_s=0.0), "objects": WRITES}
"""A quick write waits for no timer: that adds latency, and never ends in a test that has frozen the clock."""
_MAINTAIN_S: Final = 1.0
_CLOSING_S: Final = 1.0
_CLOSED: Final = "the connection was closed"
_Selector: Final = getattr(selectors, "PollSelector", selectors.SelectSelector)  # these need no file descriptor


def _word(options: Mapping[str, Any], name: str) -> str:
    """Return an option as redis-py sends it, with one character per byte; empty if it is not set."""
    if not isinstance(value := options.get(name) or "", bytes | bytearray | memoryview):
        value = str(value).encode(options.get("encoding", "utf-8"), options.get("encoding_errors", "strict"))
    return bytes(value).decode("latin-1")


class LoopPools:
    """The pools of one event loop, with the settings in a client's `options`. They close once they are unused."""

    def __init__(
        self, options: Mapping[str, Any], protocol: str, dial: Dialer, loop: asyncio.AbstractEventLoop
    ) -> None:
        user, password, db = (_word(options, name) for name in ("username", "password", "db"))
        login = (user, password) if user else (password,) if password else ()
        self._profile: Final = Profile(login, db or "0", protocol)
        self._name: Final = _word(options, "client_name") or NAME
        self._cluster: Final[Cluster] = options["nodes"]
        self._dial: Final = dial
        self.loop: Final = loop
        self.pid: Final = os.getpid()
        surroundings = Surroundings(loop, dial, secrets.token_urlsafe, log.error)
        self._pools: Final = {name: Pool(surroundings, self._connect, pace) for name, pace in _PACES.items()}
        self._awaited: Final[dict[Share, None]] = {}
        self._alone_until: Final[dict[str, float]] = {}
        self.closed: Final[asyncio.Future[None]] = loop.create_future()
        self._timer = loop.call_later(_MAINTAIN_S, self._maintain)

    def _connect(self, application: Application) -> Driver[SharedConnection]:
        cluster, profile, name = self._cluster, self._profile, self._name

        def create(driver: Driver[SharedConnection]) -> SharedConnection:
            now, timeout_s, spare = self.loop.time(), cluster.failover_timeout_s, cluster.spare_sessions
            return SharedConnection(driver, cluster, now, profile, timeout_s, Counter(), spare, cluster.timeout_s, name)

        return Driver(application, self.loop, self._dial, cluster, create)

    def takes(self, command: str) -> bool:
        """Return False for a command that has recently held up others. Any thread may call this."""
        return command not in self._alone_until or self.loop.time() >= self._alone_until[command]

    def add(self, share: Share) -> None:
        """Send a share with the next run, or hand it back."""
        now, pool = self.loop.time(), self._pools[POOL_OF[share.requests[0][0]]]
        if not self.closed.done() and pool.admits(now - OLD_LOGIN_S, now):
            self._awaited[share] = None
            pool.add(share, now, may_send=False)
        else:
            share.hand_back(Handback())
            share.wake()

    def finish(self, share: Share) -> None:
        """Forget a share that is done. Any thread may call this.

        After a large reply or a rejection, a quick command stays alone for a while, as a client of the proxy does.
        """
        self._awaited.pop(share, None)
        if (share.reply_bytes >= LARGE_REPLIES_BYTES or share.was_rejected) and share.requests[0][0] in QUICK:
            self._alone_until[share.requests[0][0]] = self.loop.time() + ALONE_S

    def withdraw(self, share: Share) -> None:
        """Send a share no more, because its caller has left."""
        self._awaited.pop(share, None)
        self._pools[POOL_OF[share.requests[0][0]]].discard(share)

    def _maintain(self) -> None:
        self._timer = self.loop.call_later(_MAINTAIN_S, self._maintain)
        is_inherited = self.pid != os.getpid()  # a child must not close the sessions of its parent
        if is_inherited or all(pool.is_unused for pool in self._pools.values()):
            self.close()
        else:
            self.close_idle(IDLE_S)

    def close_idle(self, idle_s: float) -> None:
        """Close the connections that have had no request for some seconds, and their sessions."""
        for pool in self._pools.values():
            pool.close_idle(idle_s)

    def close(self) -> None:
        """Drop the connections and the requests in flight. The sessions become spare ones."""
        if not self.closed.done():
            self.closed.set_result(None)
        self._timer.cancel()
        for pool in self._pools.values():
            pool.abandon()
        for share in self._awaited.copy():
            if not share.is_done:
                share.hand_back(Handback(_CLOSED, in_doubt=1))
            share.wake()


class PoolThread(threading.Thread):
    """A thread that runs pools until they are closed. Any thread may call its methods."""

    def __init__(self, new_pools: Callable[[asyncio.AbstractEventLoop], LoopPools]) -> None:
        super().__init__(name="typed-raft calls", daemon=True)
        # A forked child would share an epoll instance with its parent.
        self._runner: Final = asyncio.Runner(loop_factory=lambda: asyncio.SelectorEventLoop(_Selector()))
        self._inbox: Final[deque[Share]] = deque()
        self._is_woken = False
        try:
            self.pools: Final = new_pools(self._runner.get_loop())
            self.start()
        except OSError, RuntimeError:
            self._runner.get_loop().close()
            raise

    def run(self) -> None:
        """Run the event loop."""
        with self._runner:
            try:
                self.pools.loop.run_until_complete(self.pools.closed)
            finally:
                self.pools.close()
                self._take()

    def add(self, share: Share) -> None:
        """Pass a share to the pools."""
        self._inbox.append(share)
        if self.pools.closed.done():
            self._take()
        elif not self._is_woken:
            self._is_woken = True
            with suppress(RuntimeError):  # the pools were closed meanwhile
                self.pools.loop.call_soon_threadsafe(self._take)

    def _take(self) -> None:
        self._is_woken = False
        with suppress(IndexError):
            while True:
                self.pools.add(self._inbox.popleft())

    def close_idle(self) -> None:
        """Let the idle connections close their sessions. This takes no lock and does not wait."""
        with suppress(RuntimeError):  # the pools are closed
            self.pools.loop.call_soon_threadsafe(self.pools.close_idle, 0.0)

    def close(self) -> None:
        """Close the pools, and wait for the end of the thread."""
        with suppress(RuntimeError):  # the pools are closed, or a finalizer runs in this thread
            self.pools.loop.call_soon_threadsafe(self.pools.close)
            self.join(_CLOSING_S)
