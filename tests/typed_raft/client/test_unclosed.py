"""A client that is never closed does no harm, and closing a client ends its watches."""

import asyncio
import gc
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import AsyncMock, Mock

import pytest
import redis

import typed_raft
import typed_raft.asyncio
from tests.harness.nodes import until
from tests.layout import ROOT
from tests.typed_raft.client.faulty_link import Link, open_sessions
from tests.typed_raft.client.scripted import UNAVAILABLE, ScriptedNode
from typed_raft.client import unclosed
from typed_raft.client.errors import NoNodeError
from typed_raft.client.registry import UNREACHABLE_MAX, Registries
from typed_raft.client.runtime import run_blocking
from typed_raft.client.sync_adapter import SyncAdapter
from typed_raft.testing import LocalCluster

pytestmark = pytest.mark.processes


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
def link(node, plain, monkeypatch):
    for module in ("sync_connection", "asyncio_connection"):
        monkeypatch.setattr(f"typed_raft.client.{module}.FREEING_TIMEOUT_S", 60)
    with Link(node) as link:
        yield link
        link.shutdown()


def watching(store):
    (pipeline := store.pipeline()).watch("n")
    return pipeline


def subscribed(store):
    (subscriber := store.pubsub()).subscribe("news")
    return subscriber


def started(feed):
    next(feed)
    return feed


PARTS = {
    "client": lambda store: store,
    "single connection": lambda store: store.client(),
    "watching pipeline": watching,
    "subscriber": subscribed,
    "watch": lambda store: started(typed_raft.watch(store, "n")),
}


@pytest.mark.parametrize("part", PARTS)
def test_finalizers_send_nothing_and_another_thread_frees_the_sessions(link, plain, part, monkeypatch):
    store = typed_raft.connect(link.address)
    store.incr("n")
    cycle = [store, PARTS[part](store)]
    cycle.append(cycle)
    senders, send = set(), SyncAdapter._send

    def record(adapter, requests):
        senders.add(threading.get_ident())
        send(adapter, requests)

    with monkeypatch.context() as patch:
        patch.setattr(SyncAdapter, "_send", record)
        del store, cycle
        gc.collect()
    assert threading.get_ident() not in senders
    until(lambda: open_sessions(link, plain) == 0, "a session is still open")


def test_subscriber_outlives_its_client(link, plain):
    subscriber = subscribed(typed_raft.connect(link.address))
    gc.collect()
    plain.publish("news", "a")
    assert [subscriber.get_message(timeout=60)["data"] for _ in range(2)] == [1, b"a"]
    subscriber.close()


@pytest.mark.parametrize("collector", ["the loop", "another thread"])
def test_garbage_collected_asyncio_client_frees_its_sessions_and_connections(link, plain, collector):
    def is_freed():
        return open_sessions(link, plain) == 0 and not plain.pubsub_channels()

    async def main():
        store = typed_raft.asyncio.connect(link.address)
        single, subscriber = store.client(), store.pubsub()
        await store.incr("n")
        await subscriber.subscribe("news")
        await store.incr("n")
        del store, single, subscriber
        gc.collect() if collector == "the loop" else await asyncio.to_thread(gc.collect)
        await asyncio.to_thread(until, is_freed, "a session or a connection is still open")

    asyncio.run(main(), debug=True)  # which refuses calls from another thread


PROGRAMS = {
    "parts finalized first": """
store = connect(address)
store.incr("n")
for each in [each for each in gc.get_objects() if type(each) in (socket.socket, types.GeneratorType)] + [store]:
    each.close() if type(each) is socket.socket else each.__del__()
store.incr("n")
""",
    "used by a finalizer in its cycle": """
class Owner:
    def __del__(self):
        self.store.incr("n")
        self.store.close()

store = connect(address)
store.incr("n")
owner = Owner()
owner.store, owner.cycle = store, owner
del store, owner
gc.collect()
""",
    "closed by a finalizer at the exit": """
class Owner:
    def __del__(self):
        assert self.resolver.resolve("db1", 600) == ["127.0.0.1"]  # no thread can start now
        self.store.close()

owner = Owner()
owner.store, owner.resolver = connect(address), typed_raft.driver.resolver.Resolver(lambda _: ["127.0.0.1"])
owner.store.incr("n", 2)
""",
    "dropped just before the exit": """
for _ in range(2):
    connect(address).incr("n")
gc.collect()
""",
    "with a lease, an ephemeral key and a watch": """
def hold():
    with typed_raft.Lock(store, "job"):
        yield

store = connect(address)
store.incr("n", 2)
key, holder = typed_raft.ephemeral(store, "alive", "yes"), hold()
next(holder)
next(updates := typed_raft.watch(store, "other"))
threading.Thread(target=list, args=(updates,), daemon=True).start()
""",
    "asyncio, with a lease and a watch": """
async def main():
    global store, lease, updates
    store = typed_raft.asyncio.connect(address)
    await store.incr("n", 2)
    lease = await typed_raft.asyncio.Lock(store, "job").acquire()
    await anext(updates := typed_raft.asyncio.watch(store, "other"))

asyncio.run(main())
""",
}


@pytest.mark.parametrize("name", PROGRAMS)
def test_program_that_never_closes_its_client_ends_silently_and_leaves_nothing_behind(link, plain, name):
    program = (
        "import asyncio, gc, socket, sys, threading, types, typed_raft.client.failover\n"
        "typed_raft.client.failover.FREEING_TIMEOUT_S = 60\n"
        "import typed_raft.asyncio, typed_raft.client.unclosed\n"
        "typed_raft.client.unclosed.EXIT_TIMEOUT_S = 60\n"
        f"connect, address = typed_raft.connect, sys.argv[1]\n{PROGRAMS[name]}"
    )
    command = sys.executable, "-c", program, link.address
    ended = subprocess.run(command, cwd=ROOT, text=True, capture_output=True, check=False, timeout=60)
    assert (ended.returncode, ended.stderr, plain.get("n")) == (0, "", b"2")
    assert plain.exists("job:owner", "alive") == 0
    if "watch" not in name:  # the connection of a waiting watch keeps its session
        assert open_sessions(link, plain) == 0


@pytest.mark.parametrize(("is_reachable", "attempts"), [(True, 30), (False, UNREACHABLE_MAX)])
def test_exit_waits_in_vain_for_the_leases_of_only_a_few_clients(is_reachable, attempts):
    registries, runtime = Registries(), Mock(spawn=lambda work: work.close())
    leases = [Mock(leave=AsyncMock(return_value=is_reachable)) for _ in range(30)]
    kept = [registries.of(lease, runtime) for lease in leases]
    for registry, lease in zip(kept, leases, strict=True):
        registry.add(lease)
    run_blocking(registries.close_on_exit())
    assert [lease for lease in leases if lease.leave.called] == leases[-attempts:]
    assert all(lease.end.called for lease in leases)


def test_exit_waits_in_vain_for_the_counters_of_only_a_few_clients():
    execute = AsyncMock(side_effect=NoNodeError("UNAVAILABLE no node"))
    registries, runtime = Registries(), Mock(spawn=lambda work: work.close(), now=lambda: 0, execute=execute)
    kept = [registries.of(client, runtime) for client in range(30)]
    for registry in kept:
        run_blocking(registry.retire("job", 1))
    run_blocking(registries.close_on_exit())
    assert execute.call_count == UNREACHABLE_MAX


def test_exit_has_one_time_limit_for_the_sessions_of_all_clients(monkeypatch):
    waits = []
    monkeypatch.setattr(unclosed, "time", Mock(monotonic=lambda: sum(waits)))
    unclosed.Backlog().finish([lambda: waits.append(0.25)] * 100)
    assert sum(waits) == unclosed.EXIT_TIMEOUT_S


FEEDS = {
    "watch": lambda module, store: module.watch(store, "n"),
    "observe": lambda module, store: module.Election(store, "n").observe(),
}


def wait_until_blocked(plain):
    until(lambda: plain.info("clients")["blocked_clients"] == 1, "the watch does not wait")


@pytest.fixture
def no_other_watch(plain):
    until(lambda: plain.info("clients")["blocked_clients"] == 0, "an earlier watch still waits")


@pytest.mark.usefixtures("no_other_watch")
@pytest.mark.parametrize("feed", FEEDS)
@pytest.mark.parametrize("is_single", [False, True])
def test_closing_a_client_ends_its_waiting_watch_silently_and_a_new_watch_works(link, plain, feed, is_single, caplog):
    with ThreadPoolExecutor(1) as threads, typed_raft.connect(link.address) as store:
        rest = threads.submit(list, started(FEEDS[feed](typed_raft, store.client() if is_single else store)))
        wait_until_blocked(plain)
        store.close()
        assert rest.result(60) == []
        started(FEEDS[feed](typed_raft, store))
    assert not caplog.text


@pytest.mark.usefixtures("no_other_watch")
@pytest.mark.parametrize("feed", FEEDS)
def test_closing_an_asyncio_client_ends_its_waiting_watch_silently(link, plain, feed, caplog):
    async def main():
        async with typed_raft.asyncio.connect(link.address) as store:
            await anext(updates := FEEDS[feed](typed_raft.asyncio, store))
            waiting = asyncio.ensure_future(anext(updates, "ended"))
            await asyncio.to_thread(wait_until_blocked, plain)
        assert await asyncio.wait_for(waiting, 60) == "ended"

    asyncio.run(main())
    assert not caplog.text


def test_closing_a_client_ends_its_watch_during_an_outage():
    is_asked = threading.Event()
    node = ScriptedNode({"CHANGES": lambda: is_asked.set() or UNAVAILABLE})
    with node, ThreadPoolExecutor(1) as threads:
        with typed_raft.connect([node.server_address], protocol=2, failover_timeout_s=600) as store:
            rest = threads.submit(list, typed_raft.watch(store, "n"))
            assert is_asked.wait(60)
        assert rest.result(60) == []
        node.shutdown()


def test_closing_a_single_connection_client_leaves_the_watches_of_its_parent_running(link, plain):
    with typed_raft.connect(link.address) as store:
        updates = started(typed_raft.watch(store, "n"))
        store.client().close()
        plain.set("n", 1)
        assert next(updates).state["n"].value == "1"
