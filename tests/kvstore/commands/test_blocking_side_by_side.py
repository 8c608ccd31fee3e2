"""Blocked clients are served as in Redis: by the same push, in the same order, and with the same reply."""

import socket
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.node_port import StubNode
from kvstore.connections.subscriptions import Subscriptions
from kvstore.execution.subscriber_counts import SubscriberCounts, report_call
from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from kvstore.store.blocked_clients import BlockedClients
from tests.kvstore.commands.comparing import COMMANDS_IN_ALL
from tests.kvstore.commands.reference import Ours, Real, needs_redis, request
from tests.kvstore.commands.strategies_blocking import KEYS, WAITING, WORDS, on
from tests.sizes import sized
from tests.speed import WITH_FIXTURES

pytestmark = pytest.mark.processes

CLIENTS = range(4)
LENGTH = 12
"""The approximate number of commands in one dialogue of all clients."""
Step = tuple[int, list[tuple[str, ...]]]


class RealClients:
    """Several connections to a Redis, some of which may be blocked."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._sockets = [self._connected() for _ in (*CLIENTS, "control")]

    def _connected(self) -> socket.socket:
        made = socket.socket(socket.AF_UNIX)
        made.connect(str(self._path))
        made.setblocking(False)
        return made

    def close(self) -> None:
        for each in self._sockets:
            each.close()

    def ask(self, client: int, data: bytes) -> dict[int, bytes]:
        """Send a request, and return what each client has received once it is executed."""
        self._sockets[client].sendall(data)
        return self._heard()

    def leave(self, client: int) -> None:
        """Disconnect, and reconnect as a new client."""
        self._sockets[client].close()
        self._sockets[client] = self._connected()
        self._heard()

    def _heard(self) -> dict[int, bytes]:
        control = self._sockets[-1]
        control.settimeout(60)
        for _ in range(2):  # what the server has done before the second question has left it
            control.sendall(request("PING"))
            assert control.recv(100) == b"+PONG\r\n"
        heard = {}
        for client in CLIENTS:
            try:
                heard[client] = self._sockets[client].recv(2**16)
            except BlockingIOError:
                heard[client] = b""
        return heard


class OurClients:
    """The interface of `RealClients`, built from our leader and sessions."""

    def __init__(self) -> None:
        self._keyspace = Keyspace()
        self._waiters = BlockedClients[tuple[int, int]]()
        self._subscriptions = Subscriptions()
        self._index = 0
        self._sessions = [self._session(client) for client in CLIENTS]

    def _session(self, client: int) -> ClientConnection:
        self._subscriptions.forget(client)
        return ClientConnection(id=client, node=StubNode(), subscriptions=self._subscriptions)

    def ask(self, client: int, data: bytes) -> dict[int, bytes]:
        """Send a pipeline, which is one batch unless it blocks."""
        self._sessions[client].receive(data)
        asking = {client}
        while asking:
            client = min(asking)
            calls = self._sessions[client].calls()
            if not calls:
                asking.remove(client)
                continue
            self._index += 1
            now_ms = time.time_ns() // 1_000_000
            batch = BatchExecutor(self._keyspace, index=self._index, now_ms=now_ms, subscribers=SubscriberCounts())
            batch.execute(report_call("gateway", self._subscriptions.take_counts(only_changed=False), is_first=True))
            for number, call in calls:
                answer = batch.execute(call)
                if call.arguments[0] == "PUBLISH":
                    self._publish(call.arguments[1], call.arguments[2])
                if batch.blocked is None:
                    self._sessions[client].answer(number, answer)
                else:
                    self._waiters.add((client, number), call, batch.blocked)
                for (who, awaited), text in self._waiters.serve(batch):
                    self._sessions[who].answer(awaited, text)
                    asking.add(who)
            assert batch.failures == []
            self._keyspace.apply(batch.changes)
        return {each: self._sessions[each].outgoing() for each in CLIENTS}

    def _publish(self, channel: str, text: str) -> None:
        for messages, connections in self._subscriptions.deliveries([(channel, text)]):
            for connection in connections:
                self._sessions[connection].tell(messages)

    def leave(self, client: int) -> None:
        for number in range(100):
            self._waiters.leave((client, number))
        self._sessions[client] = self._session(client)


GIVING = st.one_of(
    on("RPUSH", KEYS, st.lists(WORDS, min_size=1, max_size=3)),
    on("LPUSH", KEYS, WORDS),
    on("ZADD", KEYS, WORDS, WORDS),
    on("ZADD", KEYS, WORDS, WORDS, WORDS, WORDS),
    on("RENAME", KEYS, KEYS),
    on("COPY", KEYS, KEYS),
    on("SET", KEYS, WORDS),
    on("DEL", KEYS),
    on("LPOP", KEYS),
    on("LRANGE", KEYS, st.just(["0", "-1"])),
)
ANY = st.one_of(WAITING, GIVING, GIVING)
CHANNELS = st.sampled_from(["a", "ab", "b"])
LISTENING = st.one_of(
    *(on(name, st.lists(CHANNELS, min_size=1, max_size=2)) for name in ("SUBSCRIBE", "subscribe", "UNSUBSCRIBE")),
    *(on(name, st.sampled_from(["a*", "*", "?"])) for name in ("PSUBSCRIBE", "psubscribe", "PUNSUBSCRIBE")),
    *[on("PUBLISH", CHANNELS, WORDS)] * 4,
    st.sampled_from([("UNSUBSCRIBE",), ("PUNSUBSCRIBE",), ("PING",), ("PING", "x"), ("GET", "a"), ("RESET",)]),
    st.sampled_from([("PUBSUB", "NUMPAT"), ("PUBSUB", "NUMSUB", "a", "b"), ("SUBSCRIBE",), ("PUBSUB",)]),
)
TOGETHER = st.lists(ANY, min_size=1, max_size=3).map(lambda calls: [("MULTI",), *calls, ("EXEC",)])
STEPS: st.SearchStrategy[list[Step]] = st.lists(
    st.tuples(st.sampled_from(CLIENTS), st.one_of(*[ANY.map(lambda call: [call])] * 5, TOGETHER, st.just([]))),
    min_size=1,
    max_size=25,
)


@pytest.mark.parametrize("protocol", ["2", "3"])
@settings(
    max_examples=max(COMMANDS_IN_ALL // 2 // LENGTH, sized(150)),
    deadline=None,
    suppress_health_check=WITH_FIXTURES,
)
@given(steps=STEPS)
def test_blocked_clients_are_served_as_in_redis(real: Real, protocol: str, steps: list[Step]) -> None:
    """A step without a command disconnects its client, and a new one connects."""
    compare(real, protocol, steps)


@pytest.mark.parametrize("protocol", ["2", "3"])
@settings(max_examples=sized(100), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(
    steps=st.lists(st.tuples(st.sampled_from(CLIENTS), LISTENING.map(lambda call: [call]) | st.just([])), max_size=25)
)
def test_subscribers_receive_the_same_messages_as_in_redis(real: Real, protocol: str, steps: list[Step]) -> None:
    compare(real, protocol, steps)


BOTH_PUSHED = [("MULTI",), ("RPUSH", "a", "1"), ("RPUSH", "b", "2"), ("EXEC",)]
BOTH_ADDED = [("MULTI",), ("ZADD", "a", "1", "1"), ("ZADD", "b", "2", "2"), ("EXEC",)]
WOKEN_BY_THE_SECOND_KEY = [
    (("BLPOP", "b", "a", "0"), BOTH_PUSHED, b"*2\r\n$1\r\nb\r\n"),
    (("BLMPOP", "0", "2", "b", "a", "LEFT"), BOTH_PUSHED, b"*2\r\n$1\r\nb\r\n"),
    (("BZPOPMIN", "b", "a", "0"), BOTH_ADDED, b"*3\r\n$1\r\nb\r\n"),
    (("BZMPOP", "0", "2", "b", "a", "MIN"), BOTH_ADDED, b"*2\r\n$1\r\nb\r\n"),
    (("BLPOP", "b", "a", "0"), [("SET", "b", "1"), ("RPUSH", "a", "1")], b"-WRONGTYPE"),
]
"""A blocked command, the calls of another client, and the start of the blocked command's reply."""


@pytest.mark.parametrize(("blocked", "calls", "start"), WOKEN_BY_THE_SECOND_KEY)
def test_woken_command_looks_at_all_its_keys_in_order(blocked, calls, start) -> None:
    ours = OurClients()
    assert ours.ask(0, request(*blocked))[0] == b""
    assert ours.ask(1, b"".join(request(*words) for words in calls))[0].startswith(start)


@needs_redis(7, 2)
@pytest.mark.parametrize(("blocked", "calls"), [case[:2] for case in WOKEN_BY_THE_SECOND_KEY])
def test_woken_commands_with_several_keys_are_served_as_in_redis(real: Real, blocked, calls) -> None:
    compare(real, "2", [(0, [blocked]), (2, [blocked]), (3, [("BLPOP", "a", "0")]), (1, calls)])


UNORDERED = [[("UNSUBSCRIBE",)], [("PUNSUBSCRIBE",)]]
"""UNSUBSCRIBE without arguments replies in a server-specific order, as do matching patterns."""


def in_any_order(said: dict[int, bytes]) -> Iterator[tuple[int, list[bytes]]]:
    """The lines that each client gets."""
    return ((client, sorted(data.splitlines())) for client, data in said.items())


def compare(real: Real, protocol: str, steps: list[Step]) -> None:
    real.reset()
    theirs, ours = RealClients(real._path), OurClients()
    try:
        waiting = set[int]()
        for client in CLIENTS:
            theirs.ask(client, request("HELLO", protocol))
            ours.ask(client, request("HELLO", protocol))
        for client, calls in steps:
            if not calls:
                theirs.leave(client)
                ours.leave(client)
                theirs.ask(client, request("HELLO", protocol))
                ours.ask(client, request("HELLO", protocol))
                waiting.discard(client)
            elif client not in waiting:
                data = b"".join(request(*words) for words in calls)
                expected, answered = theirs.ask(client, data), ours.ask(client, data)
                if any(words[0].upper() == "PUBLISH" for words in calls) or calls in UNORDERED:
                    expected, answered = dict(in_any_order(expected)), dict(in_any_order(answered))
                assert answered == expected, (client, calls)
                waiting -= {each for each, said in expected.items() if said}
                waiting |= set() if expected[client] else {client}
    finally:
        theirs.close()


@needs_redis(7, 2)
@pytest.mark.parametrize("timeout", [2**31, 2**53 - 1, 2**63 - 2**42, 2**63 - 1, 2**63, -0.0005, -0.002])
@pytest.mark.parametrize("line", ["BLPOP list {}", "BLMPOP {} 1 list LEFT", "XREAD BLOCK {} STREAMS s 0", "WAIT 0 {}"])
def test_timeout_is_taken_or_refused_as_in_redis(real: Real, line: str, timeout: float) -> None:
    real.reset()
    data = b"".join(request(*each.split()) for each in ("RPUSH list a", "XADD s 1-1 f v", line.format(timeout)))
    assert Ours().ask(data) == real.ask(data)
