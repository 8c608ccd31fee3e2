"""A client has a bounded number of connections for the requests that do not block."""

import asyncio
import enum
import math
import threading
import weakref
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

import typed_raft
import typed_raft.asyncio
from client_failover.sharing.shared import LARGE_REPLIES_BYTES
from tests.harness.nodes import until
from typed_raft import UnavailableError
from typed_raft.client import places
from typed_raft.client.errors import NoNodeError
from typed_raft.client.failover import time_limit
from typed_raft.client.places import PLACES_MAX, Claim, Places, new_places
from typed_raft.testing import LocalCluster

CALLERS = 40


@pytest.fixture(autouse=True)
def two_places(monkeypatch):
    monkeypatch.setattr(places, "PLACES_MAX", 2)


@pytest.fixture(scope="module")
def node():
    with LocalCluster(1) as cluster:
        yield cluster.nodes[0]


@pytest.fixture
def store(stage, node):
    stage.stores.append(store := stage.module.connect(node.address, failover_timeout_s=60))
    stage(store.flushall())
    return store


def concurrently(stage, request) -> list:
    async def gather() -> list:
        return await asyncio.gather(*(request() for _ in range(CALLERS)))

    if stage.module is typed_raft.asyncio:
        return stage(gather())
    with ThreadPoolExecutor(CALLERS) as threads:
        return list(threads.map(lambda _: request(), range(CALLERS)))


@pytest.mark.processes
@pytest.mark.parametrize(
    ("send", "reply"),
    [
        (lambda store: store.get("large"), b"x" * LARGE_REPLIES_BYTES),
        (lambda store: store.eval("return redis.call('setbit', 'bit', 0, 0)", 0), 0),
        (lambda store: store.pipeline().set("a", 1).get("a").execute(), [True, b"1"]),
        (lambda store: store.lpop("none"), None),
        (lambda store: store.pipeline().blpop(["none"], 0).execute(), [None]),
    ],
    ids=["large", "script", "pipeline", "pop", "queued pop"],
)
def test_burst_waits_for_the_few_connections(stage, store, send, reply):
    stage(store.set("large", b"x" * LARGE_REPLIES_BYTES))
    for _ in range(2):
        assert concurrently(stage, lambda: send(store)) == [reply] * CALLERS
    assert len(store.connection_pool._made) <= 2


@pytest.mark.processes
def test_blocked_commands_hold_up_no_other(node):
    with typed_raft.connect(node.address) as store, ThreadPoolExecutor(5) as threads:
        pops = [threads.submit(store.blpop, ["jobs"], 60) for _ in range(4)]
        until(lambda: store.info("clients")["blocked_clients"] == 4, "the pops do not all block")
        threads.submit(store.rpush, "jobs", *"abcd").result()
        assert sorted(each.result()[1] for each in pops) == [b"a", b"b", b"c", b"d"]


@pytest.mark.processes
def test_renewals_pass_the_queue_and_closing_the_client_fails_it(node):
    async def run() -> None:
        async with typed_raft.asyncio.connect(node.address, failover_timeout_s=60) as store:
            calls = store.connection_pool.calls
            holders = [asyncio.create_task(calls.alone(asyncio.Event().wait)) for _ in range(2)]
            waiting = asyncio.create_task((pipeline := store.pipeline().incr("waited")).execute())
            await asyncio.sleep(0)
            with time_limit(60):
                assert await store.get("waited") is None
        with pytest.raises(UnavailableError, match="the client was closed"):
            await waiting
        assert len(pipeline) == 0
        for holder in holders:
            holder.cancel()

    asyncio.run(run())


@pytest.fixture
def limit_files(monkeypatch):
    monkeypatch.setattr(places, "PLACES_MAX", PLACES_MAX)
    monkeypatch.setattr(places, "_borrowers", weakref.WeakSet())
    return lambda files: monkeypatch.setattr(places, "open_files_max", lambda: files)


def burst(own: Places) -> int:
    """Return the number of places that a burst gets at once, and end it."""
    claims = [Claim(own, threading.Event, lambda: 0.0, None, 10.0, math.inf).__enter__() for _ in range(1100)]
    count = sum(each.has_place for each in claims)
    for each in reversed(claims):
        each.__exit__(None, None, None)
    return count


@pytest.mark.parametrize(
    ("files", "max_connections", "counts"),
    [(1024, 2**31, [170, 85]), (2**20, 2**31, [1000, 500]), (1024, 100, [50, 25]), (1024, 1, [1, 1])],
)
def test_places_leave_room_within_both_limits(limit_files, files, max_connections, counts):
    limit_files(files)
    assert list(map(burst, new_places(max_connections, lambda: 0))) == counts


def test_clients_of_a_process_share_the_files_until_they_shrink_or_are_closed_or_garbage(limit_files):
    limit_files(1024)
    clients = [new_places(2**31, lambda: 0)[0] for _ in range(20)]
    assert list(map(burst, clients)) == [170, 150] + [32] * 18
    clients[0].close()
    assert burst(clients[-1]) == 170
    del clients[-1]
    assert burst(clients[-1]) == 170
    clients[-1].shrink()
    assert burst(clients[-2]) == 170


@pytest.mark.processes
def test_connections_of_a_past_burst_are_closed_and_the_next_burst_opens_them_again(stage, node, monkeypatch):
    monkeypatch.setattr(places, "PLACES_MAX", CALLERS)
    monkeypatch.setattr(places, "OWN_MAX", 2)
    monkeypatch.setattr(places, "SHRINK_S", 0.05)
    stage.stores.append(store := stage.module.connect(node.address, client_name="burst", failover_timeout_s=60))
    stage(store.delete("hits"))
    for done in (0, CALLERS):
        counts = concurrently(stage, lambda: store.eval("return redis.call('incr', 'hits')", 0))
        assert sorted(counts) == list(range(done + 1, done + CALLERS + 1))
        until(lambda: sum(each["name"] == "burst" for each in stage(store.client_list())) <= 2, "they stay open")


@pytest.mark.processes
def test_burst_leaves_blocked_commands_over_half_of_max_connections(limit_files, node):
    async def run() -> None:
        async with typed_raft.asyncio.connect(node.address, max_connections=20, failover_timeout_s=60) as store:
            pops = asyncio.gather(*(store.blpop(["crowded"], 60) for _ in range(14)))
            assert await asyncio.gather(*(store.eval("return 1", 0) for _ in range(CALLERS))) == [1] * CALLERS
            await store.rpush("crowded", *range(14))
            await pops

    limit_files(128)
    asyncio.run(run())


Option = enum.Enum("Option", {"BLOCK": "BLOCK"}, type=str)


@pytest.mark.parametrize("module", [typed_raft, typed_raft.asyncio])
@pytest.mark.parametrize(
    ("words", "blocks"),
    [
        (("BLPOP", "jobs", 0), True),
        ((b"bLpop", b"jobs", 0.5), True),
        (("XREAD", b"BLOCK", "0", b"STREAMS", "s", "$"), True),
        (("XREAD", b"STREAMS", "block", "0"), False),
        (("LPOP", "jobs"), False),
        (("BLPOP zażółć 0",), True),
        ((b"XREAD BLOCK", 0, "STREAMS", "s", "$"), True),
        (("XREAD", Option.BLOCK, 0, "STREAMS", "s", "$"), True),
        (("BLPOP", "jobs", memoryview(b"0")), True),
        (("XREAD STREAMS", "block", "0"), False),
        (("",), False),
    ],
)
def test_only_a_command_with_a_timeout_blocks(module, words, blocks):
    assert module.connect("127.0.0.1:1").connection_pool.calls.may_block([("GET", "key"), words]) == blocks


class Queue:
    """Two holders and two waiters that all arrive at time 0, with a failover timeout of 10 s."""

    def __init__(self, limit_s: float = math.inf) -> None:
        self.now, self.places = 0.0, Places(2, 2, 0, lambda: True)
        self.claims = [
            Claim(self.places, threading.Event, lambda: self.now, None, 10.0, limit_s).__enter__() for _ in range(4)
        ]

    def end(self, number: int, error: BaseException | None, at: float) -> None:
        self.now = at
        self.claims[number].__exit__(None, error, None)


def outage() -> NoNodeError:
    (error := NoNodeError()).is_outage = True
    return error


@pytest.mark.parametrize(
    ("error", "unserved_since"),
    [(None, math.inf), (asyncio.CancelledError(), math.inf), (NoNodeError(), math.inf), (outage(), 15)],
)
def test_wait_counts_towards_the_failover_timeout_only_as_far_as_a_holder_has_seen_an_outage(error, unserved_since):
    (queue := Queue()).end(0, error, at=25)
    first, second = queue.claims[2:]
    assert (first.event.is_set(), first.seconds_to_wait(), first.unserved_since) == (True, 0, unserved_since)
    assert (second.event.is_set(), second.seconds_to_wait() > 0) == (False, True)


@pytest.mark.parametrize(("error", "ends_at"), [(None, 5), (redis.ResponseError(), 5), (UnavailableError(), 3)])
def test_time_limit_of_a_waiter_counts_from_the_latest_reply_to_another_request(error, ends_at):
    (queue := Queue(limit_s=3)).end(0, error, at=2)
    assert queue.claims[3].seconds_to_wait() == ends_at - 2
    queue.now = ends_at
    with pytest.raises(UnavailableError, match="none of the client's 2 connections has had a reply for 3 s"):
        queue.claims[3].seconds_to_wait()


def test_waiter_that_is_cancelled_as_it_gets_its_place_passes_it_on():
    (queue := Queue()).end(0, None, at=1)
    queue.end(2, asyncio.CancelledError(), at=1)
    assert queue.claims[3].has_place
