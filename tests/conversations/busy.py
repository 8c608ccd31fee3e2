"""Clients that never pause, as ioredis under steady traffic, while their proxy is restarted and nodes fail.

The proxy is the product's `Clients`, on simulated transports. Each attempt at a write pushes its own name to a list,
which shows at the end what has executed.
"""

import math
import re
from collections import Counter, deque
from collections.abc import Iterator
from dataclasses import dataclass
from random import Random
from typing import Final

from client_failover.frames import ReplySplitter, encode
from client_failover.identity import ClusterIdentity
from client_failover.nodes import NodeList
from tests.conversations.proxy import StageProxy, StageSocket
from tests.conversations.stage import OWN_CLUSTER
from typed_raft.proxy.activity import TIMED_OUT_TICKS
from typed_raft.proxy.client import Client
from typed_raft.proxy.clients import TICK_S, Clients, ProxySettings

KEY: Final = "busy"
GAP_S: Final = 0.025
LINK_S: Final = 0.06
"""Seconds between a client's writes, and the delay of the nodes' replies. So a request is always in flight."""
SEND_S: Final = 0.001
READ_S: Final = 0.04
"""Seconds until the proxy has the bytes of a client, and the reverse. A reset destroys those that are unread."""
STOP_S: Final = 3.0
"""Maximum seconds for which a proxy stops, unless a fault delays its replies."""

_NAME: Final = re.compile(rb"attempt-\d+-\d+")


class SlowSocket(StageSocket):
    def write(self, data: bytes) -> None:
        self._proxy.written.update(_NAME.findall(data))
        super().write(data)

    def hears(self, connection: int, data: bytes) -> None:
        self._proxy.call_at(self._proxy.time() + LINK_S, lambda: StageSocket.hears(self, connection, data))


class ProxyProcess(StageProxy):
    """A proxy from its start until it has drained its clients. `written` has the attempts that it has sent."""

    socket_class = SlowSocket

    def _start(self, surroundings, timeout_s: float) -> None:
        settings = ProxySettings(timeout_s=timeout_s, clients_max=100, buffers_bytes_max=10**7)
        self.log, self.written, self.exited_at = [], set(), None
        self.clients = Clients(self.nodes, settings, self.log.append, lambda: "", surroundings)
        self.hub = self.clients.hub
        self._tick()

    def _tick(self) -> None:
        self.clients.tick()
        if self.clients.is_stopping and not self.clients.open:
            self.exited_at = self.time()
            self.hub.abandon()
        else:
            self.call_at(self.time() + TICK_S, self._tick)


class _NumberedClient(Client):
    """A client whose place in a set does not depend on its address in memory, so that a seed determines the run."""

    def __init__(self, clients: Clients) -> None:
        self.number = clients.counters.connections + clients.counters.rejected
        super().__init__(clients)

    def __hash__(self) -> int:
        return self.number


class Connection:
    """A TCP connection to a proxy: asyncio's transport for its `Client`, and the socket of a `BusyClient`."""

    def __init__(self, proxy: ProxyProcess, on_data, on_end) -> None:
        self.proxy, self._on_data, self._on_end = proxy, on_data, on_end
        self._is_closed = self._has_ended = False
        self._unread: deque | None = None
        self.replied_at, self.ended_at = 0.0, math.inf
        self._client = _NumberedClient(proxy.clients)
        self._client.connection_made(self)

    def _after(self, seconds: float, call, *arguments) -> None:
        self.proxy.stage.cluster.at(self.proxy.time() + seconds, call, *arguments)

    # --- the client's side -------------------------------------------------------------------------------------

    def send(self, data: bytes | None) -> None:
        """Send bytes, or with None close the connection."""
        self._has_ended |= data is None
        self._after(SEND_S, self._arrive, data)

    def _read(self, data: bytes | None) -> None:
        if not self._has_ended:
            self._on_end() if data is None else self._on_data(data)

    def _arrive(self, data: bytes | None) -> None:
        if self._is_closed:
            self._read(None)  # a reset
        elif self._unread is not None:
            self._unread.append(data)
        elif data is not None:
            self._client.data_received(data)
        elif not self._client.eof_received():
            self.close()

    # --- the proxy's side --------------------------------------------------------------------------------------

    def write(self, data) -> None:
        self.replied_at = self.proxy.time()
        self._send(bytes(data))

    def write_eof(self) -> None:
        self.ended_at = min(self.ended_at, self.proxy.time())
        self._send(None)

    def _send(self, data: bytes | None) -> None:
        self._after(READ_S, self._read, data)

    def close(self) -> None:
        if not self._is_closed:
            self._is_closed = True
            self.write_eof()
            self._after(0, self._lose)

    def _lose(self) -> None:
        self._client.connection_lost(None)

    def abort(self) -> None:
        self.close()

    def pause_reading(self) -> None:
        self._unread = self._unread or deque()

    def resume_reading(self) -> None:
        if self._unread:
            self._after(0, self._resume)
        else:
            self._unread = None

    def _resume(self) -> None:
        unread, self._unread = self._unread or (), None
        for data in unread:
            self._arrive(data)

    def is_closing(self) -> bool:
        return self._is_closed

    def can_write_eof(self) -> bool:
        return True

    def get_write_buffer_size(self) -> int:
        return 0

    def get_extra_info(self, _name: str) -> None:
        pass

    def set_write_buffer_limits(self, _high: int) -> None:
        pass


@dataclass(slots=True)
class Attempt:
    """A write on one connection. `executions` has the numbers of times that it may have executed."""

    name: bytes
    executions: tuple[int, ...] = (0,)
    fate: str = "had no reply when the proxy closed its connection"


class BusyClient:
    """A client that sends writes without waiting for replies, and sends the unanswered ones again on a new connection.

    It leaves a connection after `timeout_s` without a reply. With `uses_multi`, each write is a transaction.
    """

    node = None

    def __init__(self, episode: Episode, number: int, timeout_s: float, *, uses_multi: bool) -> None:
        self._episode, self._number, self._timeout_s, self._uses_multi = episode, number, timeout_s, uses_multi
        self._cluster = episode.stage.cluster
        self.attempts: list[Attempt] = []
        self.unanswered = deque[Attempt]()
        self._connect()
        self._on_timer()

    def link_for_fault(self, rng: Random) -> StageSocket | None:
        return rng.choice(self._connection.proxy.used_sockets or [None])

    def _connect(self) -> None:
        self._connection = Connection(self._episode.proxies[-1], self._on_data, self._reconnect)
        self._splitter, self._replies = ReplySplitter(), 0
        resent, self.unanswered = self.unanswered, deque()
        for _ in resent:
            self._write()

    def _reconnect(self) -> None:
        self._connection.send(None)
        self._connect()

    def _write(self) -> None:
        if not self.unanswered:
            self._waits_since = self._cluster.now
        self.attempts.append(attempt := Attempt(b"attempt-%d-%d" % (self._number, len(self.attempts))))
        self.unanswered.append(attempt)
        data = encode(["RPUSH", KEY, attempt.name.decode()])
        self._connection.send(b"MULTI\r\n" + data + b"EXEC\r\n" if self._uses_multi else data)

    def _on_timer(self) -> None:
        now = self._cluster.now
        if self.unanswered and now >= self._waits_since + self._timeout_s:
            self._episode.counts["busy: timeouts"] += 1
            self._cluster.at(now + 2 * SEND_S, self._judge_abandoned, self._connection, tuple(self.unanswered))
            self._reconnect()
        if now < self._episode.until:
            self._write()
            self._cluster.at(now + GAP_S * (10 if self._uses_multi else 1), self._on_timer)

    def _judge_abandoned(self, connection: Connection, attempts: tuple[Attempt, ...]) -> None:
        """Allow the execution of what the proxy has sent so far; or of all, if it cannot know of the timeout."""
        is_evident = self._cluster.now > connection.replied_at + (TIMED_OUT_TICKS + 1) * TICK_S
        for attempt in attempts:
            if attempt.name in connection.proxy.written or not is_evident:
                attempt.executions = (0, 1)
            else:
                self._episode.counts["busy: abandoned writes that had not been sent"] += 1
            attempt.fate = "was abandoned at a timeout"

    def _on_data(self, data: bytes) -> None:
        self._waits_since = self._cluster.now
        for reply in self._splitter.feed(data):
            self._replies += 1
            if not (self._uses_multi and self._replies % 3):
                attempt = self.unanswered.popleft()
                attempt.executions = (0, 1) if reply.startswith(b"-UNKNOWN") else (int(reply[:1] != b"-"),)
                attempt.fate = f"got {reply!r}"
                if reply[:1] == b"-" and not re.search(rb"is not sent again|the proxy is stopping", reply):
                    attempt.executions = ()

    def leave(self) -> None:
        self._connection.send(None)


class Episode:
    """Busy clients from now `until` a time, and the proxies that serve them. New connections go to the last one.

    With `first_timeout_s`, a new proxy does not know its cluster, and has that timeout until it has reached a node.
    """

    def __init__(
        self,
        stage,
        rng: Random,
        seconds: float,
        counts: Counter[str],
        timeout_s: float = 30.0,
        first_timeout_s: float = math.inf,
    ) -> None:
        self.stage, self.counts, self._rng = stage, counts, rng
        self.timeout_s, self.first_timeout_s = timeout_s, first_timeout_s
        self.until = stage.cluster.now + seconds
        self.proxies: list[ProxyProcess] = []
        self.clients: list[BusyClient] = []
        self.restart_proxy()

    def add_client(self, timeout_s: float, *, uses_multi: bool = False) -> BusyClient:
        self.clients.append(BusyClient(self, len(self.clients), timeout_s, uses_multi=uses_multi))
        return self.clients[-1]

    def restart_proxy(self) -> None:
        """Start a proxy, and stop its predecessor."""
        addresses = [(name, 7001) for name in self._rng.sample(sorted(self.stage.cluster.nodes), 3)]
        nodes = NodeList(addresses, first_timeout_s=self.first_timeout_s)
        for previous in self.proxies[-1:]:
            self.counts["busy: restarts of the proxy"] += 1
            previous.clients.begin_drain()
        if self.first_timeout_s == math.inf:
            nodes.cluster.adopt(ClusterIdentity(OWN_CLUSTER))  # a fault may give an address to another cluster
        self.proxies.append(ProxyProcess(self.stage, nodes, self.timeout_s))

    @property
    def is_over(self) -> bool:
        is_answered = self.stage.cluster.now >= self.until and not any(each.unanswered for each in self.clients)
        return is_answered and all(each.exited_at is not None for each in self.proxies[:-1])

    def findings(self, reply: bytes, *, has_faults: bool) -> Iterator[str]:
        """Compare the attempts with the reply to `LRANGE`."""
        executed = _NAME.findall(reply)
        times = Counter(executed)
        for attempt in (attempt for client in self.clients for attempt in client.attempts):
            if times[attempt.name] not in attempt.executions:
                yield f"{attempt.name.decode()} {attempt.fate}, and executed {times[attempt.name]} times"
        for client in self.clients:
            answered = dict.fromkeys(each.name for each in client.attempts if each.executions == (1,))
            if [name for name in executed if name in answered] != list(answered):
                yield "the writes of a busy client executed out of order"
        for proxy in self.proxies:
            yield from (line for line in proxy.log if "unexpected error" in line)
            if proxy.exited_at and not has_faults and proxy.exited_at > proxy.clients.drains_since + STOP_S:
                yield f"a proxy took {proxy.exited_at - proxy.clients.drains_since:.1f} s to stop"
