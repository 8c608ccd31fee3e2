"""`connect(cache_config=...)`, and redis-py's cache through the proxy, against real nodes."""

import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis
from redis.cache import CacheConfig

import typed_raft
import typed_raft.asyncio
from client_failover.frames import ReplySplitter, encode
from client_failover.tracking import TRUSTED_S
from typed_raft.testing import LocalCluster, LocalProxy

pytestmark = [pytest.mark.processes, pytest.mark.skipif(redis.VERSION < (8, 2), reason="needs redis-py 8.2")]


@pytest.fixture(scope="module")
def cluster():
    with LocalCluster() as cluster:
        yield cluster


@pytest.fixture
def writer(cluster):
    with typed_raft.connect(cluster.addresses) as store:
        store.flushall()
        yield store


@pytest.fixture
def store(cluster):
    follower = next(node for node in cluster.nodes if node is not cluster.leader())
    with typed_raft.connect(follower.address, cache_config=CacheConfig()) as store:
        yield store


def until(condition) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def is_served_from_cache(store: redis.Redis, key, pause_s: float = 0.0) -> bool:
    """Read a key twice. A slow machine may drop the cache in between, so try again after False."""
    store.get(key)
    entries = list(store.get_cache().collection.values())
    time.sleep(pause_s)
    store.get(key)
    after = list(store.get_cache().collection.values())
    return bool(entries) and list(map(id, after)) == list(map(id, entries))


@pytest.mark.parametrize("key", ["k", b"\xff\r\n"])
def test_cached_reply_is_used_until_another_client_writes(store, writer, key) -> None:
    writer.set(key, "old")
    until(lambda: is_served_from_cache(store, key))
    writer.set(key, "new")
    until(lambda: store.get(key) == b"new")


def test_cache_survives_a_pause_of_the_application(store, writer) -> None:
    writer.set("k", "old")
    until(lambda: is_served_from_cache(store, "k", pause_s=1.5 * TRUSTED_S))


def test_client_reads_its_own_writes(store) -> None:
    with store.client() as single:
        for number in range(10):
            for client in (store, single):
                client.set(f"own{id(client)}", number)
                assert int(client.get(f"own{id(client)}")) == number


def test_threads_get_their_own_replies_and_lose_no_update(store, writer) -> None:
    writer.mset({"total": 0, **{f"k{number}": number for number in range(4)}})

    def add(pipeline) -> None:
        total = int(pipeline.get("total"))
        pipeline.multi()
        pipeline.set("total", total + 1)

    def work(thread: int) -> None:
        for number in range(8):
            assert store.incr(f"count{thread}") == number + 1
            assert int(store.get(f"k{number % 4}")) == number % 4
            store.get("total")
            store.transaction(add, "total")

    with ThreadPoolExecutor() as threads:
        list(threads.map(work, range(4)))
    assert writer.get("total") == b"32"


def test_locks_and_subscriptions_work_with_a_cache(store, writer) -> None:
    writer.set("k", "v")
    assert store.get("k") == b"v"
    with typed_raft.Lock(store, "job"), store.pubsub(ignore_subscribe_messages=True) as subscription:
        subscription.subscribe("news")
        writer.publish("news", "hello")
        assert store.get("k") == b"v"
        assert next(subscription.listen())["data"] == b"hello"


def test_redirect_is_refused(writer) -> None:
    with pytest.raises(redis.ResponseError, match="REDIRECT needs the proxy"):
        writer.client_tracking_on(writer.client_id())


def test_handshake_and_cached_read_of_rueidis_work_through_the_proxy(cluster, writer) -> None:
    handshake = "HELLO 3; CLIENT TRACKING ON OPTIN; CLIENT SETINFO LIB-NAME rueidis; CLIENT SETINFO LIB-VER 1.0"
    lines = f"{handshake}; CLIENT CACHING YES; MULTI; PTTL k; GET k; EXEC".split(";")
    with LocalProxy(cluster.addresses) as proxy, socket.create_connection(("127.0.0.1", proxy.port), 60) as client:
        client.sendall(b"".join(encode(line.split()) for line in lines))
        splitter, frames = ReplySplitter(), []
        while len(replies := [frame for frame in frames if frame[:1] != b">"]) < len(lines):
            frames += splitter.feed(client.recv(2**16))
        assert replies[1:] == [b"+OK\r\n"] * 5 + [b"+QUEUED\r\n"] * 2 + [b"*2\r\n:-2\r\n_\r\n"]
        writer.set("k", "new")
        while not frames[-1].startswith(b">2\r\n$10\r\ninvalidate\r\n"):
            frames += splitter.feed(client.recv(2**16))


@pytest.mark.parametrize(
    ("connect", "options", "reason"),
    [(typed_raft.connect, {"protocol": 2}, "protocol=3"), (typed_raft.asyncio.connect, {}, "asyncio")],
)
def test_cache_is_refused_where_it_cannot_work(connect, options: dict, reason: str) -> None:
    with pytest.raises(TypeError, match=reason):
        connect("127.0.0.1:1", cache_config=CacheConfig(), **options)
