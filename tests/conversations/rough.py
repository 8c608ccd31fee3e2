"""Rough clients of a proxy: they read slowly, send garbage, half-close and reset, in any state of their connection.

Meanwhile nodes fail, the proxy reaches its limits, denies service, and stops. Half of the clients behave as over TLS.

The property: the proxy has no unexpected error, and frees every client. Each write executes as its reply says, and at
most once. A patient client gets all replies, or the end of its connection; a write without a reply has not executed.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import count
from random import Random
from typing import Final
from unittest import mock

from client_failover.frames import ReplySplitter, encode
from protocol.net.hello import MAGIC
from tests.conversations.busy import Connection, Episode, ProxyProcess
from tests.conversations.play import Result
from tests.conversations.stage import ConversationStage, PlainClient
from typed_raft.proxy import keepalive

_UNREAD_BYTES: Final = 10_000
_STEPS_S: Final = 9.0
_END_S: Final = 120.0
"""Maximum seconds until all requests have their replies, and again until the proxy has freed all clients."""
_WRITE: Final = re.compile(rb"write-\d+")
_LOGIN: Final = ("AUTH", "default", "secret")
_REDIS_PY: Final = (
    ("HELLO", "3"),
    ("CLIENT", "SETINFO", "LIB-NAME", "redis-py"),
    ("CLIENT", "SETINFO", "LIB-VER", "8.0.0"),
)
_OTHERS: Final = (
    ("GET", "large"),
    ("GET", "large"),
    ("PING",),
    ("SELECT", "0"),
    ("SET", "piece", "x" * 5000),
    ("SET", "piece", "x" * 70_000),
    ("BLPOP", "none", "0.5"),
    ("BLPOP", "none", "8"),
    ("WATCH", "none"),
)


class RoughConnection(Connection):
    """A connection whose client may stop reading, and may end it in any way."""

    def __init__(self, proxy: ProxyProcess, on_data, on_end, *, is_tls: bool = False) -> None:
        self._is_tls, self._is_paused, self._is_lost = is_tls, False, False
        self.was_dropped = False
        """True if the connection was ended at once, which may have destroyed replies."""
        self._unsent: list[bytes | None] | None = None
        """The output of the proxy since the client stopped reading."""
        if is_tls:
            self.set_read_buffer_limits = lambda _: None
        super().__init__(proxy, on_data, on_end)

    # --- the client's side -------------------------------------------------------------------------------------

    def half_close(self) -> None:
        self._after(0.001, self._arrive, None)

    def reset(self) -> None:
        self._has_ended = True
        self._after(0.001, self.abort)

    def stop_reading(self) -> None:
        self._unsent = self._unsent or []

    def read_on(self, writes_max: int | None = None) -> None:
        """Read some of what the proxy has written; by default all, and what follows."""
        unsent = self._unsent or []
        self._unsent = None if writes_max is None or self._unsent is None else unsent[writes_max:]
        for data in unsent[:writes_max]:
            super()._send(data)
        if self._is_paused and not self._unsent and not self._is_lost:
            self._is_paused = False
            self._client.resume_writing()
        if self._is_closed and not self._unsent:
            self._after(0, self._lose)

    # --- the proxy's side --------------------------------------------------------------------------------------

    def _send(self, data: bytes | None) -> None:
        if self._unsent is None:
            super()._send(data)
            return
        self._unsent.append(data)
        if self._unsent_bytes > _UNREAD_BYTES and not self._is_paused:
            self._is_paused = True
            self._client.pause_writing()

    def _arrive(self, data: bytes | None) -> None:
        if not self._is_closed:
            super()._arrive(data)
        if data is None and self._is_tls and self._unread is None:
            self.close()

    def _lose(self) -> None:
        if not (self._is_lost or self._unsent_bytes):
            self._is_lost = True
            super()._lose()

    def abort(self) -> None:
        self._unsent, self.was_dropped = None, True
        self.close()
        self._send(None)
        self._after(0, self._lose)

    def shutdown(self, _how: int) -> None:
        """End the input of the socket."""

    def can_write_eof(self) -> bool:
        return not self._is_tls

    def get_write_buffer_size(self) -> int:
        if self._is_tls and self.was_dropped:
            raise AttributeError("asyncio's TLS transport drops its buffers before it reports the loss")
        return self._unsent_bytes

    @property
    def _unsent_bytes(self) -> int:
        return sum(map(len, filter(None, self._unsent or ())))

    def get_extra_info(self, name: str) -> RoughConnection | None:
        return self if name == "socket" else None


class _RoughClient:
    """A client with random steps. It `is_patient` while it reads all replies, and can match them to its requests."""

    def __init__(self, proxy: ProxyProcess, rng: Random, names: Iterator[str], *, needs_login: bool) -> None:
        self._rng, self._names, self._is_tls = rng, names, rng.random() < 0.5
        self.requests: list[tuple[str, ...]] = []
        self.replies: list[bytes] = []
        self.is_patient = self._sends = self._is_in_step = True
        self._was_ended = False
        self._splitter, self._rest = ReplySplitter(), b""
        self.connection = RoughConnection(proxy, self._on_data, self._on_end, is_tls=self._is_tls)
        if (chance := rng.random()) < 0.05:
            self.is_patient = self._is_in_step = False
            self.connection.send(MAGIC)
        elif chance < 0.85:
            self._send(*[_LOGIN] * needs_login, *_REDIS_PY * (chance < 0.3))

    def _on_data(self, data: bytes) -> None:
        if self._is_in_step:
            self.replies += [each for each in self._splitter.feed(data) if each != keepalive.PUSH]

    def _on_end(self) -> None:
        self._was_ended = True

    def step(self) -> None:
        rng, connection = self._rng, self.connection
        steps = {connection.stop_reading: 2, connection.read_on: 2, lambda: connection.read_on(1): 1, self._reset: 0.5}
        if self._sends:
            steps |= {self._pipeline: 12, self._transaction: 2, self._garbage: 0.7, self._silence: 0.3}
            steps |= {self._half_close: 1, self._leave: 0.5}
        rng.choices(tuple(steps), tuple(steps.values()))[0]()

    def _write(self) -> tuple[str, ...]:
        return "RPUSH", "log", next(self._names)

    def _send(self, *requests: tuple[str, ...]) -> None:
        """Send requests in small reads, and sometimes keep the last bytes for the next step."""
        self.requests += requests
        data = self._rest + b"".join(map(encode, requests))
        cut = len(data) - (3 if requests and self._rng.random() < 0.2 else 0)
        data, self._rest = data[:cut], data[cut:]
        for start in range(0, len(data), 30_000):
            self.connection.send(data[start : start + 30_000])

    def _pipeline(self) -> None:
        rng = self._rng
        self._send(*(rng.choice((self._write(), rng.choice(_OTHERS))) for _ in range(rng.choice((1, 1, 2, 6)))))

    def _transaction(self) -> None:
        is_open = self.requests.count(("MULTI",)) > self.requests.count(("EXEC",))
        self._send(("EXEC",) if is_open else ("MULTI",))

    def _garbage(self) -> None:
        self._send()
        self.connection.send(b"*1\r\n$x\r\n")

    def _silence(self) -> None:
        self._send(("CLIENT", "REPLY", "OFF"))
        self.is_patient = self._is_in_step = False

    def _half_close(self) -> None:
        self._send()
        self._sends, self.is_patient = False, self.is_patient and not self._is_tls
        self.connection.half_close()

    def _reset(self) -> None:
        self._sends = self.is_patient = False
        self.connection.reset()

    def _leave(self) -> None:
        self.is_patient = False
        self.close()

    def close(self) -> None:
        if self._sends:
            self._sends = False
            self.connection.send(None)

    @property
    def is_waiting(self) -> bool:
        return self.is_patient and not self._was_ended and len(self.replies) < len(self.requests)

    def findings(self, times: Counter[str]) -> Iterator[str]:
        """Compare the replies with the numbers of times that the writes have executed."""
        knows_all, is_queued = self.is_patient and not self.connection.was_dropped, False
        for position, request in enumerate(self.requests):
            reply = self.replies[position] if position < len(self.replies) else b""
            is_queued = request == ("MULTI",) or (is_queued and request != ("EXEC",))
            if request[0] == "RPUSH":
                is_known = not is_queued and (reply or knows_all) and not reply.startswith(b"-UNKNOWN")
                if times[request[2]] not in ({reply[:1] == b":"} if is_known else {0, 1}):
                    yield f"{request[2]} got {reply!r:.80}, and executed {times[request[2]]} times"

    def finish(self) -> None:
        """Send the rest, and read from now on."""
        if self._sends:
            self._send()
        self.connection.read_on()


class _Run:
    def __init__(self, seed: int) -> None:
        self._rng = rng = Random(f"rough {seed}")
        self._stage = ConversationStage(seed, size=3)
        self._cluster, self._result = self._stage.cluster, Result()
        self._needs_login = False
        self._ask("SET", "large", "x" * 8000)
        if rng.random() < 0.25:
            self._ask("ACL", "SETUSER", "default", ">secret")
            self._needs_login = True
        (self._proxy,) = Episode(self._stage, rng, 0, self._result.counts, rng.choice((1.0, 2.0, 6.0))).proxies
        limits = {"clients_max": rng.choice((3, 100)), "buffers_bytes_max": rng.choice((150_000, 10**7))}
        self._proxy.clients.settings = replace(self._proxy.clients.settings, **limits)
        self._names = (f"write-{number}" for number in count())
        self._clients: list[_RoughClient] = []
        self._findings: list[str] = []
        self._steps_until = self._cluster.now + _STEPS_S

    def _ask(self, *request: str) -> bytes:
        for _ in range(100):
            self._stage.run_until(lambda: self._stage.is_available)
            client = PlainClient(self._stage, self._stage.leader().name)
            if (reply := client.call(*[_LOGIN] * self._needs_login, request)[-1])[:1] != b"-":
                break
        return reply

    def _note(self, text: str) -> None:
        self._result.story.append(f"{self._cluster.now:7.3f} {text}")

    def play(self) -> Result:
        rng, cluster, clients = self._rng, self._cluster, self._proxy.clients
        for fault, chance in ((self._outage, 0.7), (self._stop, 0.5), (self._deny, 0.1)):
            if rng.random() < chance:
                cluster.at(cluster.now + rng.uniform(0.5, 5), fault)
        for _ in range(6):
            cluster.at(cluster.now + rng.random() ** 2 * 6, self._connect)
        cluster.run(_STEPS_S + rng.choice((0, 0, 12)))
        for client in self._clients:
            client.finish()
        self._wait(lambda: not any(client.is_waiting for client in self._clients), "a request has no reply")
        cluster.run(0.5)
        for client in self._clients:
            client.close()
        self._wait(lambda: not clients.open, "the proxy has not freed a client that has left")
        is_empty = clients.room == clients.settings.clients_max
        if clients.buffered_bytes or clients.throttled or clients.refusing or not is_empty:
            self._findings.append("the proxy still counts a client that it has freed")
        times = Counter(name.decode() for name in _WRITE.findall(self._ask("LRANGE", "log", "0", "-1")))
        self._findings += [each for client in self._clients for each in client.findings(times)]
        self._findings += [line for line in self._proxy.log if "unexpected error" in line]
        self._result.counts.update(f"rough: {line.event}" for line in self._proxy.log)
        self._result.counts["rough: departed clients that gave way"] += sum("make room" in x for x in self._proxy.log)
        self._result.finding = "; ".join(dict.fromkeys(self._findings))
        return self._result

    def _wait(self, condition: Callable[[], bool], finding: str) -> None:
        until = self._cluster.now + _END_S
        while not condition() and self._cluster.now < until:
            self._cluster.run(0.5)
        self._findings += [] if condition() else [finding]

    def _connect(self) -> None:
        rng, cluster = self._rng, self._cluster
        if self._proxy.exited_at is None and cluster.now < self._proxy.clients.drains_since + 1:
            client = _RoughClient(self._proxy, Random(rng.random()), self._names, needs_login=self._needs_login)
            self._clients.append(client)
            at = cluster.now
            for _ in range(rng.choice((0, 3, 8, 20))):
                if (at := at + rng.choice((0.0, 0.003, 0.05, 0.3, 0.8))) < self._steps_until:
                    cluster.at(at, client.step)

    def _outage(self) -> None:
        until = self._cluster.now + self._rng.choice((0.7, 3.0, 8.0))
        is_frozen = self._rng.random() < 0.3
        self._note(f"all nodes are {'frozen' if is_frozen else 'killed'} until {until:.3f}")
        for name, node in self._cluster.nodes.items():
            if is_frozen:
                node.paused_until = until
            else:
                self._stage.kill(name)
                self._cluster.at(until, self._stage.restart, name)

    def _stop(self) -> None:
        self._note("the proxy stops")
        self._proxy.clients.begin_drain()

    def _deny(self) -> None:
        self._note("the proxy denies service")
        self._proxy.clients.denial = lambda: "DENIED the cluster has no password"


def play(seed: int) -> Result:
    """Run the rough clients of a seed. Few requests fill a client's queue."""
    with mock.patch("typed_raft.proxy.client.QUEUED_BYTES", 2000):
        return _Run(seed).play()
