"""The example programs run as processes, and a watch resyncs, on one shared cluster."""

import json
import os
import signal
import subprocess
import sys
import threading
import time
import urllib.request
from contextlib import contextmanager
from types import SimpleNamespace

import pytest

import typed_raft
from examples import service_discovery
from tests.campaigns.coordination import force_snapshots
from tests.campaigns.support.lock_programs import gunicorn
from tests.campaigns.support.watched_prefix import PREFIX, WatchedPrefix
from tests.harness.nodes import ROOT
from typed_raft.testing import LocalCluster

pytestmark = pytest.mark.processes

PATIENCE_S = 120


@pytest.fixture(scope="module")
def cluster():
    with LocalCluster(size=1) as cluster:
        yield cluster


@contextmanager
def time_limit(give_up):
    """Call `give_up` after `PATIENCE_S` or at the end, so that a missing event fails a test instead of blocking it."""
    timer = threading.Timer(PATIENCE_S, give_up)
    timer.start()
    try:
        yield
    finally:
        timer.cancel()
        give_up()


@contextmanager
def example(name, *arguments):
    command = sys.executable, "-m", f"examples.{name}", *arguments
    process = subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True)
    with process, time_limit(process.kill):
        yield process


def interrupt(process):
    process.send_signal(signal.SIGINT)
    return process.wait()


def token_of(worker, name):
    text, _, token = worker.stdout.readline().rpartition(" ")
    assert text == f"{name} works with token"
    return int(token)


def test_second_singleton_worker_of_the_example_takes_over_from_the_first(cluster):
    with example("singleton_worker", cluster.addresses[0], "first") as first:
        token = token_of(first, "first")
        with example("singleton_worker", cluster.addresses[0], "second") as second:
            assert interrupt(first) == 0
            assert token_of(second, "second") > token
            assert interrupt(second) == 0


def test_live_configuration_example_follows_changes(cluster):
    with typed_raft.connect(cluster.addresses) as store, example("live_configuration", *cluster.addresses) as service:
        assert service.stdout.readline() == "{'mode': 'safe', 'workers': '4'}\n"
        store.mset({"config:mode": "fast", "config:workers": 8})
        assert service.stdout.readline() == "{'mode': 'fast', 'workers': '8'}\n"
        store.delete("config:mode")
        assert service.stdout.readline() == "{'mode': 'safe', 'workers': '8'}\n"
        assert interrupt(service) == 0


def test_service_discovery_example_notices_a_start_an_exit_and_a_crash(cluster):
    with example("service_discovery", *cluster.addresses, "a:1") as first:
        assert first.stdout.readline() == "a:1\n"
        for end in (interrupt, subprocess.Popen.kill):
            with example("service_discovery", *cluster.addresses, "b:2") as second:
                assert first.stdout.readline() == second.stdout.readline() == "a:1 b:2\n"
                end(second)
            assert first.stdout.readline() == "a:1\n"
        assert interrupt(first) == 0


def test_service_discovery_example_keeps_its_services_while_their_keys_return_after_an_outage():
    def updates(*steps):
        state = {}
        for step in steps:
            changes = []
            for key in step.split():
                value = {"-": None, "!": "down"}.get(key[0], "up")
                state[key[-1]] = SimpleNamespace(value=value)
                changes.append(typed_raft.Change(index=1, key=key[-1], type=value and "string", value=value))
            state = {key: item for key, item in state.items() if item.value}
            yield typed_raft.Update(state=state, changes=changes, is_reset=False)

    def shown(*steps):
        return ["".join(keys) for keys in service_discovery.live_keys(updates("a b c", *steps), "a")]

    assert shown("-a -b -c", "a", "a", "b", "-a -b", "a", "a", "c", "b", *"abc" * 9) == ["abc"]
    assert shown("-c", *"ab" * 5) == ["abc", "ab"]
    assert shown("!c -c", "!b", "-b") == ["abc", "ab", "a"]


def test_web_service_example_locks_orders_and_moves_its_singleton_task_to_another_worker(cluster):
    pytest.importorskip("fastapi")
    pytest.importorskip("uvicorn_worker")

    def request(path, data=None):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{port}{path}", data, PATIENCE_S) as response:
            return json.load(response)

    def first(produce, is_wanted):
        deadline = time.monotonic() + PATIENCE_S
        while not is_wanted(found := produce()):
            assert time.monotonic() < deadline
        return found

    with typed_raft.connect(cluster.addresses) as store:
        election, environment = typed_raft.Election(store, "lock:scheduler"), {"STORE": cluster.addresses[0]}
        with gunicorn(
            sys.executable, "--workers=2", "--pythonpath=examples", "web_service:app", environment=environment
        ) as port:
            assert request("/orders/7/payment", b"")["token"] < request("/orders/7/payment", b"")["token"]
            before = first(lambda: request("/scheduler"), lambda found: found["leader"] and found["standby"])
            os.kill(int(before["leader"]), signal.SIGTERM)
            leader = first(election.leader, lambda found: found and found.value != before["leader"])
            assert [leader.value] == before["standby"]
            first(election.waiters, bool)  # the new worker has started
        assert (election.leader(), election.waiters()) == (None, [])


def test_watch_older_than_a_snapshot_resyncs_and_continues(cluster):
    stop = threading.Event()
    with typed_raft.connect(cluster.addresses, decode_responses=True) as store, time_limit(stop.set):
        watched = WatchedPrefix(store, typed_raft.watch(store, PREFIX, stop=stop))

        def catch_up():
            watched.follow(lambda: watched.seen == watched.written)

        store.set(f"{PREFIX}deleted", 1)
        watched.write()
        catch_up()
        store.delete(f"{PREFIX}deleted")
        for _ in range(5):
            watched.write()
        force_snapshots(store)
        cluster.wait_until_serving()
        for node in cluster.nodes:
            node.restart()
        cluster.wait_until_serving()
        catch_up()
        watched.write()
        catch_up()
        assert (watched.resyncs, watched.compared) == (1, [10, 60, 70])
        assert list(watched.violations()) == []
