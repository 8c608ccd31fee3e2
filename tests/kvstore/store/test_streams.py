"""Streams on the leader: blocking reads, leader changes, clocks, permissions and the complete state."""

from dataclasses import replace
from random import Random

import pytest

from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from kvstore.keyspace.sorted_index import SortedIndex
from messages.ids import Instant, Term
from messages.kvstore.call import Call
from messages.kvstore.forwarding import WAITS, ForwardedRequest
from messages.kvstore.gateway import Connected, LeaderReady, Received, Traffic
from messages.wire import Forward
from tests.actors.probes import FakeTimer, Wire
from tests.kvstore.gateway.single_gateway import LEADER, ConnectionsProbe, gateway_of
from tests.kvstore.single_leader import NOW_MS, Leader
from tests.kvstore.stepped_client import clients
from tests.kvstore.store.feed_requests import read
from tests.kvstore.store.gateways import Nodes
from util.work import WORK

GROUP_READ = "XREADGROUP GROUP g {} COUNT 1 BLOCK 0 STREAMS s >"


class Clients:
    """Clients of one leader. Each request has its own connection, and is identified by its number."""

    def __init__(self, *lines: str) -> None:
        self._nodes = Nodes()
        self.leader = self._nodes.leader
        for line in lines:
            self.send(line)

    def send(self, line: str) -> dict[int, object]:
        """Send a request, and return the final replies that follow from it."""
        words = tuple(line.split())
        number = self._nodes._asked["0002"] = self._nodes._asked.get("0002", 0) + 1
        call = Call(db=0, protocol=2, arguments=words, **({"waits_ms": 0} if "BLOCK" in words else {}))
        return _decoded(self._nodes.say("0002", 1.0, number, (ForwardedRequest(connection=number, call=call),)))


def _decoded(told: dict[tuple[str, int], str]) -> dict[int, object]:
    return {
        number: text.split()[0] if text[0] == "-" else read(text) for (_, number), text in told.items() if text != WAITS
    }


def _entry(id_: str, key: str = "s") -> list:
    return [[key, [[id_, ["f", "v"]]]]]


def test_every_blocked_stream_reader_gets_an_entry_added_after_its_id() -> None:
    clients = Clients("XREAD BLOCK 0 STREAMS s 0", "XREAD BLOCK 0 STREAMS t s 0 0", "XREAD BLOCK 0 STREAMS s 5")
    assert clients.send("XADD s 1 f v") == {4: "1-0", 1: _entry("1-0"), 2: _entry("1-0")}
    assert clients.send("DEL s") == {5: 1}
    assert clients.send("XADD s 6 f v") == {6: "6-0", 3: _entry("6-0")}


def test_stream_entry_goes_to_one_blocked_consumer_in_the_log_entry_that_adds_it() -> None:
    clients = Clients("XGROUP CREATE s g $ MKSTREAM", GROUP_READ.format("ann"), GROUP_READ.format("bob"))
    assert clients.send("XADD s 1 f v") == {4: "1-0", 2: _entry("1-0")}
    batch = clients.leader.entries[-1].batch
    assert [each.number for each in batch.answers] == [4, 2]
    assert f"{NOW_MS} 1 ann" in dict(batch.changes).values()
    assert not any("bob" in name for name, _ in batch.changes)
    assert clients.send("XADD s 2 f v") == {5: "2-0", 3: _entry("2-0")}


@pytest.mark.parametrize(
    ("line", "error"),
    [("DEL s", "-NOGROUP"), ("XGROUP DESTROY s g", "-NOGROUP"), ("FLUSHALL", "-NOGROUP"), ("SET s v", "-WRONGTYPE")],
)
def test_losing_the_consumer_group_unblocks_consumers_but_not_plain_readers(line: str, error: str) -> None:
    clients = Clients("XGROUP CREATE s g $ MKSTREAM", GROUP_READ.format("ann"), "XREAD BLOCK 0 STREAMS s 0")
    told = clients.send(line)
    assert (told.keys(), told[2]) == ({2, 4}, error)


def test_expiry_of_a_stream_unblocks_its_consumers() -> None:
    leader = Clients("XGROUP CREATE s g $ MKSTREAM", "PEXPIRE s 10", GROUP_READ.format("ann")).leader
    leader.led.tick(Instant(2.0), NOW_MS + 5_000)
    leader.commit()
    assert [(number, text[:8]) for message in leader.wire.take() for number, text in message.answers] == [
        (3, "-NOGROUP")
    ]


def test_many_readers_of_one_stream_entry_are_served_in_bounded_batches(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kvstore.store.blocked_clients.BATCH_WORK", 1)
    clients = Clients(*["XREAD BLOCK 0 STREAMS s 0"] * 5)
    assert clients.send("XADD s 1 f v") == {6: "1-0"} | {number: _entry("1-0") for number in range(1, 6)}
    assert len(clients.leader.entries[-1].batch.answers) == 2


def test_blocked_stream_reader_misses_no_entry_added_during_a_leader_change() -> None:
    wire, connections = Wire(), ConnectionsProbe()
    gateway = gateway_of(wire, FakeTimer(), connections)

    def lead(term: int, *lines: str) -> None:
        """Start a term whose leader has executed these commands before the gateway reaches it."""
        leader: Leader = Clients(*lines).leader
        gateway.on_receive(LeaderReady(term=Term(term), leader=LEADER, is_certain=True))
        while forwards := [message for message in wire.take() if isinstance(message, Forward)]:
            leader.led.accept([replace(each, src="0003", term=1) for each in forwards], Instant(1.0), NOW_MS)
            leader.commit()
            for answers in leader.wire.take():
                gateway.on_receive(replace(answers, term=term))

    data = b"XREAD BLOCK 0 STREAMS s $\r\nPING\r\n"
    events = (Connected(connection=1, address=""), Received(connection=1, data=data))
    gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    lead(1, "XADD s 1 f v")
    assert not connections.sent
    lead(2, "XADD s 1 f v", "XADD s 2 f v")
    assert read(f"*2\r\n{connections.sent[1].decode()}") == [_entry("2-0"), "PONG"]
    assert gateway.stats.counts().answered == 2


@pytest.mark.parametrize("position", ["0", "$"])
def test_timeout_of_a_blocking_stream_read_counts_from_its_arrival(position: str) -> None:
    stage, _, reader = clients()
    for _ in range(2):
        asked_at = stage.cluster.now
        assert reader.ask(f"XREAD BLOCK 250 STREAMS s {position}", for_s=1.0) == b"*-1\r\n"
        assert 0.24 <= reader.heard_at - asked_at < 0.3


class Store:
    """A keyspace on which each command is a log entry."""

    def __init__(self) -> None:
        self.keyspace, self.index = Keyspace(), 0

    def run(self, line: str, now_ms: int = NOW_MS, **more: str) -> object:
        self.index += 1
        batch = BatchExecutor(self.keyspace, index=self.index, now_ms=now_ms)
        reply = batch.execute(Call(db=0, protocol=2, arguments=tuple(line.split()), **more))
        self.keyspace.apply(batch.changes)
        return reply[1:].strip() if reply[0] == "-" else read(reply)


def test_stream_ids_grow_and_idle_times_stay_positive_when_the_clock_goes_back() -> None:
    store = Store()
    assert [store.run("XADD s MAXLEN 0 * f v", now_ms) for now_ms in (900, 900, 5)] == ["900-0", "900-1", "900-2"]
    assert store.run("XADD s * f v", 901) == "901-0"
    store.run("XGROUP CREATE s g 0")
    store.run("XREADGROUP GROUP g ann STREAMS s >", 901)
    assert store.run("XPENDING s g - + 9", 5) == [["901-0", "ann", 0, 1]]
    assert store.run("XCLAIM s g bob 100 901 JUSTID", 1000) == []
    assert store.run("XCLAIM s g bob 100 901 JUSTID", 1001) == ["901-0"]


def test_approximate_trimming_of_large_stream_entries_keeps_few_extra_ones() -> None:
    store = Store()
    for _ in range(20):
        store.run(f"XADD s MAXLEN ~ 3 * f {'v' * 5000}")
    assert store.run("XLEN s") == 3


@pytest.mark.parametrize("trim", ["MAXLEN ~ 1", "MINID ~ 100"])
def test_approximate_trimming_does_not_visit_the_entries_of_an_incomplete_block(trim: str) -> None:
    store = Store()
    for number in range(1, 101):
        store.run(f"XADD s {number} f v")
    before = WORK.units
    assert store.run(f"XTRIM s {trim}") == 0
    assert WORK.units - before < 10


def test_a_consumer_named_streams_does_not_hide_keys_from_permission_checks() -> None:
    store = Store()
    store.run("ACL SETUSER ann on +@stream ~s ~STREAMS")
    store.run("XGROUP CREATE s g 0 MKSTREAM")
    line = "XREADGROUP COUNT 1 GROUP g streams STREAMS {} >"
    assert store.run(line.format("s"), user="ann") is None
    assert store.run(line.format("other"), user="ann").startswith("NOPERM")


def test_stream_is_copied_completely_and_all_its_memory_is_released() -> None:
    store = Store()
    for line in ("XADD s 1 a b c d", "XADD s 2 f v", "XADD s 3 f v", "XGROUP CREATE s g 0", "XGROUP CREATE s h $"):
        store.run(line)
    for line in ("XREADGROUP GROUP g ann COUNT 2 STREAMS s >", "XCLAIM s g bob 0 1", "XDEL s 2", "SET t text"):
        store.run(line)
    store.run("COPY s t REPLACE")
    assert store.run("XINFO STREAM t FULL") == store.run("XINFO STREAM s FULL")
    assert (store.run("DEL s t"), store.keyspace.bytes) == (2, 0)


def test_sorted_index_returns_ranges_that_span_several_chunks() -> None:
    random, texts = Random(0), [f"{number:05}" for number in range(0, 8_000, 2)]
    index = SortedIndex.of(texts)
    edges = [f"{number:05}" for number in (0, 1, 2046, 2047, 2048, 4096, 7998, 9000)]
    for _ in range(60):
        low, high = sorted(random.choices(edges, k=2))
        expected = [text for text in texts if low <= text <= high]
        assert [*index.ascending(low, high)] == expected == [*index.descending(low, high)][::-1]
        assert index.count_between(low, high) == len(expected) - (high in texts)


@pytest.mark.parametrize("line", [GROUP_READ, "XREAD BLOCK 0 STREAMS s 99999"])
def test_idle_blocked_stream_readers_add_no_lookups_to_xadd(line, monkeypatch) -> None:
    clients = Clients("XGROUP CREATE s g $ MKSTREAM", GROUP_READ.format("first"), *map(line.format, range(200)))
    lookups, is_ready = [], BatchExecutor.is_ready
    monkeypatch.setattr(BatchExecutor, "is_ready", lambda *arguments: lookups.append(1) or is_ready(*arguments))
    assert clients.send("XADD s 1-1 f v")[2] == _entry("1-1")
    assert len(lookups) == 2


def test_xadd_wakes_matching_blocked_readers_behind_idle_ones_of_another_group_or_position() -> None:
    idle = ("XREAD BLOCK 0 STREAMS s 9", GROUP_READ.format("a"), GROUP_READ.format("b"))
    others = ("XREADGROUP GROUP h c BLOCK 0 STREAMS s >", "XREAD BLOCK 0 STREAMS s 0")
    clients = Clients("XGROUP CREATE s g $ MKSTREAM", "XGROUP CREATE s h $", *idle, *others)
    assert clients.send("XADD s 1-1 f v") == {4: _entry("1-1"), 6: _entry("1-1"), 7: _entry("1-1"), 8: "1-1"}
