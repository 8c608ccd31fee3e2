"""Locks and ephemeral keys on a real node, in programs with thread pools, forks, signals and exits."""

import asyncio
import contextvars
import gc
import subprocess
import sys
import threading
import weakref
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

import typed_raft
import typed_raft.asyncio
from tests.layout import ROOT
from tests.typed_raft.objects.waiting import wait_until
from typed_raft import Lock, LockCancelledError, LockLostError, LockTimeoutError
from typed_raft.client.lock import process_name
from typed_raft.testing import LocalCluster

pytestmark = pytest.mark.processes

TTL_S = 600
"""Longer than any test, so that only a release frees a lock."""
PATIENCE_S = 120


@pytest.fixture(scope="module")
def address():
    with LocalCluster(size=1) as cluster:
        yield cluster.addresses[0]


@pytest.fixture(autouse=True)
def _wait_for_releases(monkeypatch):
    monkeypatch.setattr("typed_raft.client.registry.CLOSING_TIMEOUT_S", PATIENCE_S)


@pytest.fixture
def store(address):
    with typed_raft.connect(address, decode_responses=True, timeout_s=PATIENCE_S) as store:
        store.flushall()
        yield store


@pytest.fixture
def lock(store):
    return Lock(store, "job", ttl_s=TTL_S)


@contextmanager
def dependency(lock):
    with lock as lease:
        yield lease


def test_lock_context_manager_can_be_exited_by_another_thread(lock):
    block = dependency(lock)
    with ThreadPoolExecutor(1) as one, ThreadPoolExecutor(1) as other:
        one.submit(block.__enter__).result()
        other.submit(block.__exit__, None, None, None).result()
    assert lock.holder() is None


def test_pooled_thread_waits_for_a_lock_of_its_earlier_task_but_nested_acquisition_is_refused(lock):
    with dependency(lock), pytest.raises(RuntimeError, match="not reentrant"), dependency(lock):
        pass
    first, second = dependency(lock), dependency(lock)
    with ThreadPoolExecutor(1) as pool:
        pool.submit(contextvars.copy_context().run, first.__enter__).result()
        entering = pool.submit(contextvars.copy_context().run, second.__enter__)
        wait_until(lambda: lock.waiters() or entering.done())
        first.__exit__(None, None, None)
        assert entering.result().token == lock.holder().token
        second.__exit__(None, None, None)


@pytest.mark.parametrize("ends_first", ["lost", "held"])
def test_each_with_block_of_a_shared_lock_object_releases_its_own_lease(store, lock, ends_first):
    blocks = {"lost": dependency(lock), "held": dependency(lock)}
    lost = contextvars.copy_context().run(blocks["lost"].__enter__)
    store.delete(*store.keys("job:lease:*"))
    held = contextvars.copy_context().run(blocks["held"].__enter__)
    blocks.pop(ends_first).__exit__(None, None, None)
    assert (lost.is_lost, held.is_lost) == (ends_first == "lost", ends_first == "held")


def test_stop_event_cancels_a_wait_for_a_lock_and_the_lock_lists_its_waiters(store, lock):
    stop, election = threading.Event(), typed_raft.Election(store, "job", ttl_s=TTL_S)
    with lock as lease, ThreadPoolExecutor(1) as pool:
        waiter = pool.submit(election.campaign, "second one", stop=stop)
        wait_until(lock.waiters)
        assert [each.value for each in election.waiters()] == ["second one"]
        assert lock.holder() == (lease.token, process_name())
        stop.set()
        assert isinstance(waiter.exception(PATIENCE_S), LockCancelledError)
        assert lock.waiters() == []
        wait_until(lambda: store.info("clients")["blocked_clients"] == 0)


def test_election_leader_can_change_its_published_value_until_it_resigns(store):
    election = typed_raft.Election(store, "job", ttl_s=TTL_S)
    with pytest.raises(LockLostError):
        election.proclaim("too early")
    lease, leaders = election.campaign("starting"), election.observe()
    assert next(leaders) == (lease.token, "starting")
    election.proclaim("ready: ü")
    assert next(leaders) == (lease.token, "ready: ü")
    election.resign()
    with pytest.raises(LockLostError):
        election.proclaim("too late")


def test_garbage_collected_lock_lease_and_ephemeral_key_are_released_with_a_warning(store, lock, caplog):
    lock.acquire()
    typed_raft.ephemeral(store, "service", "a", ttl_s=TTL_S)
    wait_until(lambda: not store.exists("job:owner", "service"))
    assert caplog.text.count("garbage-collected") == 2


def test_interrupted_lock_release_is_completed_in_the_background(store, lock):
    def interrupt_once(*_, **__):
        del store.execute_command
        raise KeyboardInterrupt

    lease = lock.acquire()
    store.execute_command = interrupt_once
    with pytest.raises(KeyboardInterrupt):
        lease.release()
    wait_until(lambda: lock.holder() is None)


def test_timed_out_lock_attempt_keeps_no_reference_to_its_client(address, lock):
    with lock, typed_raft.connect(address) as other, pytest.raises(LockTimeoutError):
        Lock(other, "job").acquire(timeout_s=0)
    reference = weakref.ref(other)
    del other
    wait_until(lambda: gc.collect() >= 0 and reference() is None)


def test_closing_a_client_releases_its_locks_and_cancels_its_lock_waiters(address, store, lock):
    lost = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        with typed_raft.connect(address) as other:
            lease = Lock(other, "job", ttl_s=TTL_S).acquire()
            lease.on_lost(lost.set)
            waiter = pool.submit(Lock(other, "job", ttl_s=TTL_S).acquire)
            wait_until(lock.waiters)
        assert isinstance(waiter.exception(PATIENCE_S), LockCancelledError)
    assert lost.wait(PATIENCE_S)
    assert not store.exists("job:owner", "job:queue", "job:token")


def test_closing_a_client_does_not_hand_over_a_lock_whose_block_is_still_running(address, lock):
    other, holders = typed_raft.connect(address), []
    with pytest.raises(LockLostError), Lock(other, "job", ttl_s=TTL_S):  # noqa: PT012  # the block's end raises
        other.close()
        holders.append(lock.holder())
    assert (bool(holders[0]), lock.holder()) == (True, None)
    other.close()


def test_asyncio_lock_leases_end_when_dropped_stopped_or_closed(address, store, lock):
    async def main():
        async with typed_raft.asyncio.connect(address) as other:
            shared, stop = typed_raft.asyncio.Lock(other, "job", ttl_s=TTL_S, value="me"), threading.Event()
            await shared.acquire()
            lease, lost = await shared.acquire(), asyncio.Event()
            lease.on_lost(lost.set)
            waiter = asyncio.create_task(shared.acquire(stop=stop))
            while not await shared.waiters():
                pass
            await asyncio.to_thread(stop.set)
            with pytest.raises(LockCancelledError):
                await waiter
            assert (await shared.holder(), await shared.waiters()) == ((lease.token, "me"), [])
            key = await typed_raft.asyncio.ephemeral(other, "service", "a", ttl_s=TTL_S)
            await key.update(b"b")
            assert store.get("service") == "b"
        await lost.wait()

    asyncio.run(asyncio.wait_for(main(), PATIENCE_S))
    assert not store.exists("job:owner", "job:queue", "job:token", "service")


PRELUDE = f"""
import asyncio, multiprocessing, os, signal, sys, threading, typed_raft, typed_raft.asyncio
import typed_raft.client.registry
typed_raft.client.registry.CLOSING_TIMEOUT_S = {PATIENCE_S}
store = typed_raft.connect(sys.argv[1])
lock = typed_raft.Lock(store, "job", ttl_s={TTL_S})
"""

PROGRAMS = {
    "a normal exit releases": """
lease, key = lock.acquire(), typed_raft.ephemeral(store, "service", "a", ttl_s=600)
""",
    "an exit releases for daemon threads, silently": """
def work():
    while True:
        with lock as lease:
            lease.wait_lost()
for _ in range(3):
    threading.Thread(target=work, daemon=True).start()
while len(lock.waiters()) < 2 or not lock.holder():
    pass
""",
    "the end of asyncio.run releases, but not before the end of a block": """
async def work(shared, entered):
    async with shared:
        try:
            entered.set()
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0.2)
            print(end="" if lock.holder() else "released too early", file=sys.stderr)
async def main():
    global kept
    other, entered = typed_raft.asyncio.connect(sys.argv[1]), asyncio.Event()
    task = asyncio.create_task(work(typed_raft.asyncio.Lock(other, "job", ttl_s=600), entered))
    await entered.wait()
    kept = task, await typed_raft.asyncio.Lock(other, "job:2", ttl_s=600).acquire()
asyncio.run(main())
""",
    "a worker of multiprocessing releases": """
def work():
    global lease
    lease = lock.acquire()
(worker := multiprocessing.get_context("fork").Process(target=work)).start()
worker.join()
""",
    "a forked child does not release for its parent": """
with lock as lease, typed_raft.ephemeral(store, "service", "a"):
    if os.fork() == 0:
        assert lease.is_lost
        store.close()
        sys.exit()
    assert os.wait()[1] == 0
    assert lock.holder().token == lease.token and not lease.is_lost and store.get("service")
""",
    "a forked child waits for an inherited lock": """
with lock:
    if os.fork() == 0:
        with lock:
            pass
        sys.exit()
    while not lock.waiters():
        pass
assert os.wait()[1] == 0
""",
    "a signal handler resigns at any moment": """
election = typed_raft.Election(store, "job", ttl_s=600)
signal.signal(signal.SIGALRM, lambda *_: election.resign())
for number in range(90):
    lease = election.campaign("me")
    signal.setitimer(signal.ITIMER_REAL, 0.001)
    step = [lambda: None, lambda: lease.wait_lost(1e-6), election.leader][number % 3]
    while not lease.is_lost:
        step()
""",
    "an interrupted wait leaves the queue": """
def interrupt():
    while not lock.waiters():
        pass
    signal.pthread_kill(threading.main_thread().ident, signal.SIGALRM)
signal.signal(signal.SIGALRM, signal.default_int_handler)
with lock:
    try:
        threading.Thread(target=interrupt).start()
        lock.acquire()
    except KeyboardInterrupt:
        assert not lock.waiters()
""",
}


@pytest.mark.parametrize("name", PROGRAMS)
def test_program_that_uses_locks_exits_without_an_error_and_leaves_no_lock_held(address, store, name):
    command = sys.executable, "-W", "ignore::DeprecationWarning", "-c", PRELUDE + PROGRAMS[name], address
    ended = subprocess.run(command, cwd=ROOT, text=True, capture_output=True, check=False, timeout=PATIENCE_S)
    assert (ended.returncode, ended.stderr) == (0, "")
    lasting = [key for key in store.scan_iter() if not (":wake:" in key or key.endswith(":last-token"))]
    assert [key for key in lasting if ":lease:" not in key or store.get(key) != "left"] == []
