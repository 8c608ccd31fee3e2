"""The fast path of a client of the proxy: each request goes straight to a pool, and its reply straight to the socket.

A client stays on it while it sends one small request at a time, and gets ordinary replies. Meanwhile its session and
its bookkeeping are out of date. They catch up when the client leaves the path. For that, they need only the latest
finished *exchange* (a request and its reply), and the request that still waits, if there is one.

The entry is `Client._enter_fast_path`, and the exit is `Client._leave_fast_path`. No event has to remember the exit:
the client takes it whenever it reaches for its session, and the session whenever it continues by itself.
"""

from collections.abc import Callable
from typing import Final

from client_failover.commands import shared_kind
from client_failover.sharing.pool import Pool
from client_failover.sharing.proxied import ONLY_READER_AFTER, ProxiedConnection
from client_failover.sharing.shared import LARGE_REPLIES_BYTES, Share
from protocol.resp.parser import SHORT_MAX, parse_single
from typed_raft.proxy.activity import Activity
from typed_raft.proxy.client_socket import ClientSocket
from typed_raft.proxy.clients import Clients

UNCOUNTED_BYTES: Final = 4096
"""Maximum size of the replies after which the proxy checks whether the client has left some unread."""

_ERROR: Final = ord("-")
_KEPT_BYTES: Final = 3
"""Length of the start of a delivered reply, which shows whether it had an element. An idle client keeps no more."""

type _Exchange = tuple[Share, Pool, float, int]
"""A request, with its pool, and the time and the tick of its arrival."""


def may_take_fast_path(data: bytes) -> bool:
    """Return False for input that would leave the fast path at once: a large or binary request, or several."""
    return len(data) <= SHORT_MAX and data.isascii() and b"\n*" not in data


class FastPath:
    """One stay of a client on the fast path. `tick` lets its session continue, which ends the stay."""

    def __init__(
        self, clients: Clients, core: ProxiedConnection, socket: ClientSocket, tick: Callable[[], None]
    ) -> None:
        self._clients: Final = clients
        self._core: Final = core
        self._socket: Final = socket
        self._tick: Final = tick
        self._profile: Final = core.state.profile
        self._connected_at: Final = core.connected_at
        self._address: Final = clients.nodes.current
        self._replacements: Final = clients.nodes.cluster.replacements
        self._waiting: _Exchange | None = None
        self._finished: _Exchange | None = None
        self._replied_at = self._uncounted_bytes = 0

    @property
    def is_waiting(self) -> bool:
        """True while a request has no reply."""
        return self._waiting is not None

    def send(self, data: bytes) -> bool:
        """Give the client's input to a pool, and return True, if it can take the fast path."""
        clients = self._clients
        if self._waiting is not None or len(data) > SHORT_MAX or not (request := parse_single(data)):
            return False
        kind, nodes, now = shared_kind(request), clients.nodes, clients.loop.time()
        if kind is None or nodes.current != self._address or nodes.cluster.replacements != self._replacements:
            return False
        if (pool := clients.hub.pool(self._profile, kind == "write", self._connected_at, now)) is None:
            return False
        share = Share([request], len(data), kind == "write", self._on_progress, self._replacements)
        self._waiting = share, pool, now, clients.ticks
        clients.counters.requests += 1
        pool.add(share, now, may_send=True)
        return True

    def _on_progress(self) -> None:
        """Write the reply. The session takes any other outcome, and decides on a socket for the only reader."""
        assert self._waiting is not None
        share, clients = self._waiting[0], self._clients
        if not 0 < share.reply_bytes < LARGE_REPLIES_BYTES or (reply := share.replies[0])[0] == _ERROR:
            return self._tick()
        reads = clients.hub.count_reads(self._core, has_written=share.may_write)
        if reads and not reads % ONLY_READER_AFTER:
            return self._tick()
        self._finished, self._waiting = self._waiting, None
        self._replied_at, share.replies[0] = clients.ticks, reply[:_KEPT_BYTES]
        self._socket.write(reply)
        self._uncounted_bytes += share.reply_bytes
        if self._uncounted_bytes > UNCOUNTED_BYTES:
            self._uncounted_bytes = 0
            if self._socket.unsent_bytes():
                self._tick()
        return None

    def catch_up(self, activity: Activity) -> None:
        """Tell the session and the client's activity of the latest finished exchange, and of one that waits."""
        for exchange, replied_at in (self._finished, self._replied_at), (self._waiting, None):
            if exchange is not None:
                share, pool, sent_at, sent_tick = exchange
                self._core.adopt_share(share, pool, sent_at, is_delivered=replied_at is not None)
                activity.note_exchange(sent_at, sent_tick, replied_at)
