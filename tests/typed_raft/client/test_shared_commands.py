"""Concurrent quick commands share connections, and get the replies that a connection of their own gets."""

import asyncio
import gc
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis
from redis.cache import CacheConfig

import typed_raft
import typed_raft.asyncio
from client_failover.sharing.shared import LARGE_REPLIES_BYTES
from tests.harness.nodes import until
from tests.typed_raft.client.faulty_link import Link, open_sessions
from typed_raft.client import pools, sharing
from typed_raft.testing import LocalCluster

pytestmark = pytest.mark.processes

only_asyncio = pytest.mark.parametrize("stage", [typed_raft.asyncio], ids=["asyncio"], indirect=True)
only_threads = pytest.mark.parametrize("stage", [typed_raft], ids=["threads"], indirect=True)

QUICK = (
    lambda store: store.set("é", "ü", ex=1000),
    lambda store: store.set("é", "x", nx=True),
    lambda store: store.set("é", "ö", get=True),
    lambda store: store.get("é"),
    lambda store: store.execute_command("get", "é", NEVER_DECODE=True),
    lambda store: store.mget("é", "missing"),
    lambda store: store.incr("é"),
    lambda store: store.incrbyfloat("float", 0.1),
    lambda store: store.set("binary", b"\xff\r\n"),
    lambda store: store.get("binary"),
    lambda store: store.expire("binary", 1000),
    lambda store: store.hset("hash", mapping={"a": 1, "b": 2.5}),
    lambda store: store.hmget("hash", ["a", "c"]),
    lambda store: store.sadd("set", "a"),
    lambda store: store.smismember("set", ["a", "b"]),
    lambda store: store.zadd("sorted", {"a": 1.5, "b": float("inf")}),
    lambda store: store.zadd("sorted", {"a": 1}, incr=True),
    lambda store: store.zmscore("sorted", ["a", "b", "c"]),
    lambda store: store.zrank("sorted", "a", withscore=True),
    lambda store: store.xadd("stream", {"a": "b"}, id="1-1"),
    lambda store: store.type("stream"),
    lambda store: store.mget([]),
    lambda store: store.execute_command("SET", "only a key"),
)


@pytest.fixture(scope="module")
def node():
    with LocalCluster(1) as cluster:
        yield cluster.nodes[0]


@pytest.fixture
def plain(node):
    with redis.Redis(node.host, node.port, socket_timeout=60) as plain:
        plain.flushall()
        yield plain


@pytest.fixture
def link(node, plain):
    with Link(node) as link:
        yield link
        link.thawed.set()
        link.shutdown()


@pytest.fixture
def shared(monkeypatch):
    """Let even a single request share, and return the names of those that do."""
    names, add = [], pools.LoopPools.add
    monkeypatch.setattr(sharing, "ALONE_MAX", 0)
    monkeypatch.setattr(pools, "ALONE_S", 600)
    monkeypatch.setattr(pools.LoopPools, "add", lambda *given: (names.append(given[1].requests[0][0]), add(*given)))
    return names


def connect(stage, address, **options):
    stage.stores.append(stage.module.connect(address, failover_timeout_s=60, **options))
    return stage.stores[-1]


def outcome(stage, command, store) -> object:
    """Return a command's reply, or the type and text of its error. The main thread would not share."""
    try:
        with ThreadPoolExecutor(1) as threads:
            return stage(threads.submit(command, store).result())
    except (redis.RedisError, UnicodeError) as error:
        return type(error), str(error)


@pytest.mark.parametrize(
    "options",
    [
        {},
        {"protocol": 2, "decode_responses": True, "encoding_errors": "replace"},
        {"protocol": 3, "decode_responses": True, "db": 2},
    ],
)
def test_shared_commands_get_the_replies_and_errors_of_a_connection_of_their_own(stage, node, plain, shared, options):
    store = connect(stage, node.address, **options)
    found = [outcome(stage, command, store) for command in QUICK]
    plain.flushall()
    with typed_raft.connect(node.address, **options) as alone, alone.client() as own:
        assert repr(found) == repr([outcome(stage, command, own) for command in QUICK])
    assert len(shared) == len(QUICK)


@pytest.mark.parametrize(
    "command",
    [
        lambda store: store.keys(),
        lambda store: store.eval("return 1", 0),
        lambda store: store.lpop("list"),
        lambda store: store.blpop(["list"], 0.001),
        lambda store: store.execute_command("SELECT", 0),
        lambda store: store.pipeline().incr("n").execute(),
        lambda store: store.set("large", "x" * 20_000),
        lambda store: store.set("view", memoryview(b"x")),
    ],
)
def test_slow_large_and_stateful_commands_and_pops_do_not_share(stage, node, shared, command):
    assert not isinstance(outcome(stage, command, connect(stage, node.address)), tuple)
    assert shared == []


def test_command_stays_alone_after_a_large_reply_and_others_still_share(stage, node, plain, shared):
    plain.set("large", value := b"x" * LARGE_REPLIES_BYTES)
    store = connect(stage, node.address)
    assert [outcome(stage, lambda store: store.get("large"), store) for _ in range(2)] == [value] * 2
    assert (outcome(stage, lambda store: store.exists("large"), store), shared) == (1, ["GET", "EXISTS"])


def test_shared_connection_has_the_name_of_its_client(stage, node, plain, shared):
    assert outcome(stage, lambda store: store.incr("n"), connect(stage, node.address, client_name="shop")) == 1
    assert (shared, [each["name"] for each in plain.client_list()].count("shop")) == (["INCRBY"], 1)


@only_threads
@pytest.mark.skipif(redis.VERSION < (8, 2), reason="connect has no cache with this version of redis-py")
def test_client_with_a_cache_shares_no_commands(stage, node, plain, shared):
    store = connect(stage, node.address, cache_config=CacheConfig())
    assert outcome(stage, lambda store: (store.incr("n"), store.get("n")), store) == (1, b"1")
    assert (shared, store.get_cache().size) == ([], 1)


@only_threads
def test_garbage_client_frees_its_shared_session(stage, link, plain, shared, monkeypatch):
    monkeypatch.setattr(pools, "IDLE_S", 600)
    store = typed_raft.connect(link.address, failover_timeout_s=60)
    assert (outcome(stage, lambda store: store.incr("n"), store), open_sessions(link, plain)) == (1, 1)
    store = None
    gc.collect()
    until(lambda: b"CLOSE" in link.sent, "the session is not closed")


@only_asyncio
def test_many_tasks_use_few_connections_and_sessions(stage, link):
    store = connect(stage, link.address)

    async def run() -> list[int]:
        return await asyncio.gather(*(store.incr("n") for _ in range(200)))

    assert sorted(stage(run())) == list(range(1, 201))
    assert len(link.sessions) <= sharing.ALONE_MAX + 1


@only_asyncio
def test_shared_commands_need_no_running_clock(stage, node, plain, shared, monkeypatch):
    store, loop = connect(stage, node.address), stage.runner.get_loop()
    monkeypatch.setattr(loop, "time", lambda now=loop.time(): now)  # noqa: B008  # as freezegun does by default

    async def run() -> None:
        for count in (20, 5):
            await asyncio.gather(*(store.incr("n") for _ in range(count)))

    (hang := threading.Timer(60, loop.call_soon_threadsafe, [loop.stop])).start()
    stage(run())
    hang.cancel()
    assert plain.get("n") == b"25"


@only_asyncio
def test_requests_that_are_cancelled_in_an_outage_do_not_pile_up(stage, link, plain, shared, monkeypatch):
    monkeypatch.setattr("client_failover.sharing.pool.CONNECTIONS_MAX", 1)
    store, link.freezes_after = connect(stage, link.address), b"ATTACH"

    async def run() -> int:
        kept = asyncio.ensure_future(store.incr("n"))
        assert await asyncio.to_thread(link.frozen.wait, 60)
        cancelled = asyncio.gather(*(store.incr("n") for _ in range(50)), return_exceptions=True)
        await asyncio.sleep(0)
        cancelled.cancel()
        await asyncio.wait([cancelled])
        found = store.connection_pool.calls._pools
        assert (len(shared), len(found._awaited), len(found._pools["writes"]._waiting)) == (51, 1, 0)
        link.thawed.set()
        return await kept, await store.incr("n")

    assert stage(run()) == (1, 2)


def test_client_shares_in_one_event_loop_after_another(node, plain, shared):
    store = typed_raft.asyncio.connect(node.address, failover_timeout_s=60)

    async def run() -> int:
        await store.ping()
        return await store.incr("n")

    assert ([asyncio.run(run()) for _ in range(2)], len(shared)) == ([1, 2], 2)


def test_copy_of_a_client_with_a_plain_pool_sends_its_commands_alone(stage, node, plain, shared):
    """The scheduler and the worker pool of RQ make such a copy."""
    store = connect(stage, node.address)
    pool, kind = store.connection_pool, type(store.connection_pool).__base__
    copy = type(store)(connection_pool=kind(connection_class=pool.connection_class, **pool.connection_kwargs))

    assert (outcome(stage, lambda each: each.incr("n"), copy), shared) == (1, [])
    stage(copy.connection_pool.disconnect())
