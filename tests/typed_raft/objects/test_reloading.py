"""The replacement of a worker process stops no other request, and runs the code that the node started with."""

import asyncio
import re
import shutil
import signal
import sys
from unittest.mock import Mock

import pytest
import redis

import typed_raft.asyncio
from protocol.objects import MethodCall, lacks_worker
from server.monitoring import methods
from tests.thread_limit import no_new_threads
from tests.typed_raft.objects.agenda import Agenda
from tests.typed_raft.objects.in_process import ClockedStore
from typed_raft import Replicated, query
from typed_raft.objects.errors import ObjectError
from typed_raft.objects.worker import host
from typed_raft.objects.worker.sources import Sources
from typed_raft.testing import LocalCluster
from util.threads import NO_THREAD

pytestmark = pytest.mark.processes

SHOP = """
import os, pathlib, time
from typed_raft import Replicated, query
from prices.table import PRICE

while pathlib.Path({gate!r}).exists():
    time.sleep(0.02)

class Shop(Replicated):
    @query
    def price(self) -> int:
        return PRICE + {surcharge}

    @query
    def crash(self) -> None:
        os._exit(1)

    @query
    def fail(self) -> None:
        raise ValueError("surcharge {surcharge}")
"""


class Shop(Replicated):
    @query
    def price(self) -> int: ...


def write_code(folder, price, surcharge):
    (folder / "code/prices").mkdir(parents=True, exist_ok=True)
    (folder / "code/prices/__init__.py").write_text("")
    (folder / "code/prices/table.py").write_text(f"PRICE = {price}\n")
    (folder / "code/shop.py").write_text(SHOP.format(gate=str(folder / "gate"), surcharge=surcharge))


@pytest.fixture
def cluster(tmp_path):
    write_code(tmp_path, price=10, surcharge=1)
    with LocalCluster(1, options=["--objects", f"{tmp_path}/code/shop.py", "--script-time-limit", "30s"]) as running:
        yield running


def call(store, method):
    return store.execute_command("OCALL_RO", "object:Shop:main", method)


def crash(store):
    with pytest.raises(redis.ResponseError, match="crashed its process"):
        call(store, "crash")


@pytest.mark.parametrize("change", ["edited", "deleted"])
def test_replaced_worker_runs_the_code_that_the_node_started_with(tmp_path, cluster, store, change):
    if change == "edited":
        write_code(tmp_path, price=2000, surcharge=200)
    else:
        shutil.rmtree(tmp_path / "code")
    for _ in range(2):
        crash(store)
        assert Shop.open(store, "main").price() == 11
    with pytest.raises(redis.ResponseError, match=r'raise ValueError\(\\"surcharge 1\\"\)'):
        call(store, "fail")


def test_store_serves_other_commands_while_a_replaced_worker_imports_and_python_callers_wait(tmp_path, cluster, store):
    async def call_twice():
        async with typed_raft.asyncio.connect(cluster.addresses) as other:
            calls = asyncio.gather(Shop.open(other, "main").price.aio(), Shop.open(store, "main").price.aio())
            await asyncio.wait([calls], timeout=0.3)
            assert not calls.done()
            (tmp_path / "gate").unlink()
            return await calls

    (tmp_path / "gate").touch()
    crash(store)
    with pytest.raises(redis.ResponseError, match=r"^ABORTED RELOADING .* nothing was changed"):
        call(store, "price")
    assert store.incr("plain") == 1
    assert asyncio.run(call_twice()) == [11, 11]


def test_node_ends_a_replaced_worker_whose_import_never_returns(tmp_path, monkeypatch):
    write_code(tmp_path, price=10, surcharge=1)
    workers = host.WorkerHost(f"{tmp_path}/code/shop.py", 1000, lambda _: None)
    workers._close()
    (tmp_path / "gate").touch()
    monkeypatch.setattr(host, "LOAD_S", 0)  # only the node's limit, as if the module had cancelled the worker's alarm
    try:
        with pytest.raises(ObjectError, match="the import took over 40 s"):
            workers._loaded_worker()
    finally:
        workers._close()


def test_call_is_refused_with_the_cause_while_no_thread_can_start(tmp_path):
    write_code(tmp_path, price=10, surcharge=1)
    workers = host.WorkerHost(f"{tmp_path}/code/shop.py", 1000, lambda _: None)
    workers._close()
    workers.node = "0001"
    call = MethodCall("Shop", "price", "[]", is_read_only=True, name="main")
    with no_new_threads():
        reply = workers.call(call, None, 0).reply
    assert (lacks_worker(reply), NO_THREAD in reply) == (True, True)
    assert signal.SIGUSR1 not in signal.pthread_sigmask(signal.SIG_BLOCK, ())


def test_timers_keep_their_attempts_while_no_worker_can_start(tmp_path, monkeypatch):
    (tmp_path / "served.py").write_text("from tests.typed_raft.objects.agenda import Agenda")
    store, lines = ClockedStore(Agenda), []
    (agenda := Agenda.open(store, "main")).set(1, 1)
    workers = host.WorkerHost(f"{tmp_path}/served.py", 1000, lines.append)
    workers._close()
    workers.node = "0001"
    monitored = methods.MonitoredHost(workers, lines.append)
    monkeypatch.setattr(host, "_Process", Mock(side_effect=OSError("Cannot allocate memory")))
    monkeypatch.setattr(methods, "LOG_INTERVAL_S", 1e9)
    store.host.intercept = lambda call: monitored.call(call, None, 0)
    store.advance(60)
    store.host.intercept = lambda _: None
    assert [each.attempts for each in agenda.list_timers()] == [0]
    (line,) = lines
    assert re.search("Agenda.ring of 'main' waits .*Cannot allocate memory", line)
    store.advance(1)
    assert agenda.numbers() == [1]


def test_import_hook_passes_over_a_finder_of_the_old_protocol(monkeypatch):
    sources = Sources()
    with monkeypatch.context() as patch:
        patch.setattr(sys, "meta_path", [sources, object()])
        spec = sources.find_spec("optional_module", None)
    assert spec is None
