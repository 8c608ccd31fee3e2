"""A client has a bounded number of connections for the requests that do not block."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

import typed_raft
import typed_raft.asyncio
from client_failover.sharing.shared import LARGE_REPLIES_BYTES
from tests.harness.nodes import until
from typed_raft import UnavailableError
from typed_raft.client import places
from typed_raft.client.failover import time_limit
from typed_raft.client.places import Claim, Places, may_block
from typed_raft.testing import LocalCluster

CALLERS = 40


@pytest.fixture(autouse=True)
def two_places(monkeypatch):
    monkeypatch.setattr(places, "PLACES", 2)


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
    ],
    ids=["large", "script", "pipeline", "pop"],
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


@pytest.mark.parametrize(
    ("words", "blocks"),
    [
        (("BLPOP", "jobs", 0), True),
        ((b"bLpop", b"jobs", 0.5), True),
        (("XREAD", b"BLOCK", "0", b"STREAMS", "s", "$"), True),
        (("XREAD", b"STREAMS", "block", "0"), False),
        (("LPOP", "jobs"), False),
    ],
)
def test_only_a_command_with_a_timeout_blocks(words, blocks):
    assert may_block([("GET", "key"), words]) == blocks


class Queue:
    """Two holders and two waiters that all arrive at time 0, with a timeout of 10 s."""

    def __init__(self) -> None:
        self.now, self.places = 0.0, Places()
        self.claims = [Claim(self.places, threading.Event, lambda: self.now, 0.0, 10.0).__enter__() for _ in range(4)]

    def end(self, number: int, error: BaseException | None, at: float) -> None:
        self.now = at
        self.claims[number].__exit__(None, error, None)


@pytest.mark.parametrize(("error", "ends_at"), [(None, 18), (redis.ResponseError(), 18), (UnavailableError(), 10)])
def test_timeout_of_a_waiter_counts_from_the_latest_reply_to_another_request(error, ends_at):
    (queue := Queue()).end(0, error, at=8)
    first, second = queue.claims[2:]
    assert (first.event.is_set(), first.seconds_to_wait(), first.unserved_since) == (True, 0, ends_at - 10)
    assert (second.event.is_set(), second.seconds_to_wait()) == (False, ends_at - 8)
    queue.now = ends_at
    with pytest.raises(UnavailableError, match="none of the client's 2 connections has had a reply for 10 s"):
        second.seconds_to_wait()


def test_waiter_that_is_cancelled_as_it_gets_its_place_passes_it_on():
    (queue := Queue()).end(0, None, at=1)
    queue.end(2, asyncio.CancelledError(), at=1)
    assert queue.claims[3].has_place
