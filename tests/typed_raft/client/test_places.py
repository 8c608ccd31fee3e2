"""A client has a bounded number of connections for the requests that do not block."""

import asyncio
import enum
import math
import threading
import weakref
from collections import deque
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

import typed_raft
import typed_raft.asyncio
from client_failover.nodes import AVOID_S, NodeList
from client_failover.sharing.shared import LARGE_REPLIES_BYTES
from tests.harness.nodes import until
from typed_raft import UnavailableError
from typed_raft.client import places
from typed_raft.client.errors import NoNodeError
from typed_raft.client.failover import time_limit
from typed_raft.client.places import NO_MAX_CONNECTIONS, OWN_MAX, REQUESTS_PER_LOAN, Claim, Places, new_places
from typed_raft.testing import LocalCluster

CALLERS = 40


@pytest.fixture(autouse=True)
def two_places(monkeypatch):
    monkeypatch.setattr(places, "OWN_MAX", 2)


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
    monkeypatch.setattr(places, "OWN_MAX", OWN_MAX)
    monkeypatch.setattr(places, "_borrowers", weakref.WeakSet())
    return lambda files: monkeypatch.setattr(places, "open_files_max", lambda: files)


def places_of(max_connections: int, has_failure=lambda _: False) -> tuple[Places, Places]:
    return new_places(max_connections, lambda: 0, has_failure)


def load(own: Places, requests: int = 1100 * REQUESTS_PER_LOAN) -> int:
    """Return the number of places that 1,100 callers have after so many requests, and end their load."""

    def claim() -> Claim:
        return Claim(own, threading.Event, lambda: 0.0, None, 10.0, math.inf).__enter__()

    claims = deque(claim() for _ in range(1100))
    for _ in range(requests):
        claims.popleft().__exit__(None, None, None)
        claims.append(claim())
    count = sum(each.has_place for each in claims)
    for each in reversed(claims):
        each.__exit__(None, None, None)
    return count


@pytest.mark.parametrize(
    ("files", "max_connections", "counts"),
    [
        (2**20, NO_MAX_CONNECTIONS, [48, 48]),
        (256, NO_MAX_CONNECTIONS, [48, 48]),
        (1024, 10_000, [170, 85]),
        (2**20, 10_000, [1000, 500]),
        (1024, 100, [50, 48]),
        (1024, 64, [48, 16]),
        (1024, 20, [15, 5]),
        (1024, 1, [1, 1]),
    ],
)
def test_only_max_connections_allows_more_than_48_places_and_both_limits_keep_room(
    limit_files, files, max_connections, counts
):
    limit_files(files)
    assert list(map(load, places_of(max_connections))) == counts


@pytest.mark.parametrize("loans", [0, 10])
def test_places_are_borrowed_only_as_requests_end(limit_files, loans):
    limit_files(2**20)
    assert load(places_of(1000)[0], loans * REQUESTS_PER_LOAN) == 48 + loans


def test_client_keeps_to_its_own_places_after_a_node_has_failed_or_refused_it(limit_files):
    limit_files(2**20)
    nodes = NodeList([("a", 1), ("b", 1)])
    own = places_of(200, nodes.has_recent_failure)[0]
    nodes.leave(("b", 1), -AVOID_S)
    assert load(own, 2000) == 100
    nodes.leave(("b", 1), 0.0)
    assert load(own, 2000) == 48


def test_clients_of_a_process_share_the_files_until_they_shrink_or_are_closed_or_garbage(limit_files, monkeypatch):
    limit_files(1024)
    monkeypatch.setattr(places, "REQUESTS_PER_LOAN", 1)
    clients = [places_of(1000)[0] for _ in range(7)]
    assert [load(each, 200) for each in clients] == [170, 170, 60] + [48] * 4
    clients[0].close()
    assert load(clients[-1], 200) == 170
    del clients[-1]
    assert load(clients[-1], 200) == 170
    clients[-1].shrink()
    assert load(clients[-2], 200) == 170


@pytest.mark.processes
def test_connections_of_a_past_burst_are_closed_and_the_next_burst_opens_them_again(stage, node, monkeypatch):
    monkeypatch.setattr(places, "REQUESTS_PER_LOAN", 1)
    monkeypatch.setattr(places, "SHRINK_S", 0.05)
    store = stage.module.connect(node.address, client_name="burst", max_connections=100, failover_timeout_s=60)
    stage.stores.append(store)
    stage(store.delete("hits"))
    for done in (0, CALLERS):
        counts = concurrently(stage, lambda: store.eval("return redis.call('incr', 'hits')", 0))
        assert sorted(counts) == list(range(done + 1, done + CALLERS + 1))
        until(lambda: sum(each["name"] == "burst" for each in stage(store.client_list())) <= 2, "they stay open")
    assert len(store.connection_pool._made) > 2


@pytest.mark.processes
def test_burst_leaves_blocked_commands_over_half_of_max_connections(node, monkeypatch):
    async def run() -> None:
        async with typed_raft.asyncio.connect(node.address, max_connections=20, failover_timeout_s=60) as store:
            pops = asyncio.gather(*(store.blpop(["crowded"], 60) for _ in range(14)))
            assert await asyncio.gather(*(store.eval("return 1", 0) for _ in range(CALLERS))) == [1] * CALLERS
            await store.rpush("crowded", *range(14))
            await pops

    monkeypatch.setattr(places, "REQUESTS_PER_LOAN", 1)
    asyncio.run(run())


@pytest.mark.processes
def test_full_pool_is_an_error_only_once_no_place_is_borrowed(stage, node, monkeypatch):
    stage.stores.append(store := stage.module.connect(node.address, max_connections=1, failover_timeout_s=60))
    pool = store.connection_pool
    held, own, pauses = stage(pool.get_connection()), pool.calls._places[0], pool.calls.pauses_for_loans

    def end_loan_after_a_pause(now):
        for pause_s in pauses(now):
            own.shrink()
            yield pause_s

    monkeypatch.setattr(pool.calls, "pauses_for_loans", end_loan_after_a_pause)
    own.borrowed = 1
    with pytest.raises(redis.ConnectionError, match="Too many connections"):
        stage(store.blpop(["none"], 1))
    assert own.borrowed == 0
    stage(pool.release(held))


@pytest.mark.processes
def test_blocking_commands_get_the_connections_that_a_load_has_borrowed(node, monkeypatch):
    async def work(store) -> None:
        while not await store.eval("return redis.call('exists', 'over')", 0):
            pass

    async def run() -> None:
        async with typed_raft.asyncio.connect(node.address, max_connections=20, failover_timeout_s=60) as store:
            workers = asyncio.gather(*(work(store) for _ in range(CALLERS)))
            while store.connection_pool.count_in_use() < 9:
                await store.ping()
            pops = asyncio.gather(*(store.blpop(["late"], 60) for _ in range(17)))
            while (await store.info("clients"))["blocked_clients"] < 17 and not pops.done():
                pass
            await store.pipeline().rpush("late", *range(17)).set("over", 1).execute()
            assert len(await pops) == 17
            await workers

    monkeypatch.setattr(places, "REQUESTS_PER_LOAN", 1)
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
        self.now, self.places = 0.0, Places(2, 2, 0, lambda _: True)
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
