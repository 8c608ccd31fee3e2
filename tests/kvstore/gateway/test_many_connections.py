"""Connections that are served together get what the general path gives each of them, also through faults."""

from random import Random

import pytest

from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.dispatcher import Dispatcher
from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from messages.ids import Instant
from messages.kvstore.gateway import Connected, Disconnected, Published, Received, Traffic
from messages.wire import Forward, ForwardReplies
from tests.kvstore.gateway.single_gateway import LEADER, ME, OneNode
from tests.sizes import sized

SIMPLE = ["GET a", "SET a 1", "INCR a", "HSET a f v", "SET b 2 GET", "DEL a", "GET"]
OTHERS = [
    *("PING", "MULTI", "EXEC", "DISCARD", "WATCH a", "SELECT 1", "HELLO 3", "RESET", "QUIT", "READONLY"),
    *("SUBSCRIBE c", "UNSUBSCRIBE", "CLIENT REPLY SKIP", "CLIENT REPLY OFF", "CLIENT REPLY ON", "CLIENT TRACKING ON"),
    *("AUTH nobody wrong", "CLIENT KILL ID 3", "LPUSH q x", "BLPOP q 1", "*x", "GET 'a"),
]
FIRST = (Connected(connection=998, address="client"), Received(connection=998, data=b"GET a\r\n"))
"""A request that makes the gateway set its timer."""


class Story:
    """Random traffic, replies in any order, failovers and timeouts at one gateway, and all that it does."""

    def __init__(self, seed: int) -> None:
        self.random, self.node, self.seen = Random(seed), OneNode(), []
        self._store = BatchExecutor(Keyspace(), index=1, now_ms=1)
        self._open, self._connections, self._replies, self._paused = [], 0, {}, {}
        self._term, self._taken, self._now = 1, 0, 0.0
        self.node.connections.set_paused = self._paused.__setitem__
        self.node.connections.close = lambda connection: self.seen.append(("closed", connection))
        if seed % 2:
            monitor = (Connected(connection=999, address="monitor"), Received(connection=999, data=b"MONITOR\r\n"))
            self.node.gateway.on_receive(Traffic(events=monitor, at=Instant(0.0)))
        self.node.gateway.on_receive(Traffic(events=FIRST, at=Instant(0.0)))
        for _ in range(150):
            steps = [self._send, self._reply, self._wait, self._fail_over, self._publish]
            self.random.choices(steps, [10, 12, 2, 1, 1])[0]()
            self._observe()

    def _send(self) -> None:
        events, random = [], self.random
        while len(self._open) < 6:
            self._connections += 1
            self._open.append(self._connections)
            events.append(Connected(connection=self._connections, address="client"))
        for connection in random.sample(self._open, 3):
            count = random.choice([1, 1, 1, 1, 2, 3])
            lines = [random.choice(SIMPLE if random.random() < 0.75 else OTHERS) for _ in range(count)]
            events.append(Received(connection=connection, data="".join(f"{each}\r\n" for each in lines).encode()))
            if random.random() < 0.1:
                self._open.remove(connection)
                events.append(Disconnected(connection=connection, half_closed=random.random() < 0.5))
        self.node.gateway.on_receive(Traffic(events=tuple(events), at=Instant(self._now)))

    def _reply(self) -> None:
        numbers = self.random.sample(list(self._replies), min(len(self._replies), self.random.randint(1, 9)))
        names = {"src": LEADER, "dst": ME, "leader": LEADER, "asker": "p", "term": self._term, "taken": self._taken}
        answers = tuple((number, self._replies.pop(number)) for number in numbers)
        self.node.gateway.on_receive(ForwardReplies(**names, answers=answers, applied=0))

    def _wait(self) -> None:
        self._now += self.random.choice([0.2, 1.1, 4.0])
        self.node.ring(self._now)

    def _fail_over(self) -> None:
        self._term, self._taken, self._replies = self._term + 1, 0, {}
        self.node.lead(self._term)

    def _publish(self) -> None:
        self.node.gateway.on_receive(Published(messages=(("c", "news"),)))

    def _observe(self) -> None:
        for forward in self.node.wire.take():
            self.seen.append(forward)
            for number, asked in enumerate(forward.asked, forward.first):
                if number > self._taken:
                    self._taken, self._replies[number] = number, self._store.execute(asked.call)
        output = {connection: data for connection, data in self.node.connections.sent.items() if data}
        sessions = self.node.gateway._clients
        for connection, session in sessions.items():  # a pause may last until the reply that is in flight
            if not session.has_failed_auth:  # its delay neither begins nor ends a pause
                assert session.should_pause_reading <= self._paused.get(connection, False) <= session.is_waiting
        self.seen.append((output, self.node.gateway.stats.counts()))
        self.node.connections.sent.clear()


@pytest.mark.parametrize("seed", range(sized(200)))
def test_short_paths_forward_and_reply_exactly_as_the_general_path(seed, monkeypatch):
    short = Story(seed).seen
    monkeypatch.setattr(Dispatcher, "start_single", lambda _: None)
    monkeypatch.setattr(ClientConnection, "plain_output", lambda _: b"")
    assert short == Story(seed).seen
    assert any(isinstance(each, Forward) and len({one.connection for one in each.asked}) > 1 for each in short)
