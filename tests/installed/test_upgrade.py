"""A rolling upgrade with TLS, a password, proxies, an archiver, a rate limiter, collections, the feed, and objects.

Both releases call the objects, and hold ephemeral keys. One proxy keeps the older release, and another is replaced
under load, like the archiver. At the end, an undo goes back to a moment before the upgrade. `pytest -s` shows counts.
"""

import json
import shlex
import signal
import sys
import time
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

import typed_raft
from kvstore.executor import BatchExecutor
from server.backup.restore import adopt_restored
from tests.harness.archiver import ArchiverProcess
from tests.harness.checked_clients import CheckedClients
from tests.harness.faults import Faults
from tests.harness.load import Load
from tests.harness.nodes import ROOT, Endpoint, Nodes, free_ports, run_command, until
from tests.harness.programs import running
from tests.harness.proxy import Proxy
from tests.installed.checked_binary_data import CheckedBinaryData
from tests.installed.checked_collections import CheckedCollections
from tests.installed.checked_hashes import STEPS, CheckedHashes, step_of
from tests.installed.checked_rate_limiter import CheckedRateLimiter
from tests.installed.counter import SOURCE, Counter
from tests.installed.releases import (
    PREVIOUS,
    TOO_OLD,
    extract_source,
    release_of,
)
from tests.released.archives import held, records_of_replica, reply_to
from tests.server.certificates import Authority
from tests.sizes import SOAK

pytestmark = pytest.mark.processes

NEWER = (sys.executable, "-m", "typed_raft")
CALLER = Path(__file__).with_name("ringing_caller.py")
CALLERS = ("old", "new")
PASSWORD = "quince and fig"
KINDS = {"string": "str", "hash": "dict", "set": "list", "list": "a list", "zset": "a zset", "stream": "a stream"}
TRANSIENT = {"catching_up", "no_leader", "stopping", "unreachable", "broken_link", "slow_link", "slow_disk"}
"""The problems that a restart or a busy machine may cause. Any other is a false alarm."""


def false_alarms(node, login) -> list[dict]:
    """Wait until all voters are healthy, as the manual says, and return the problems that should not be there."""
    status = json.loads(run_command("status", node.name, "--wait", "--timeout", "2m", "--json", *login))
    return [each for each in status["health"]["problems"] if each["kind"] not in TRANSIENT]


def check_health_and_data(nodes, login) -> None:
    assert false_alarms(nodes.leader(), login) == []
    run_command("scrub", nodes.leader().name, *login)


def checked_objects(store, name, totals) -> dict:
    """Check the totals of a caller, and return the fields that its objects must have."""
    counts, watched, clock = totals["counts"], totals["watched"], Counter.open(store, f"{name}-timers")
    assert counts == list(range(1, len(counts) + 1))
    assert (watched, watched[-1]) == (sorted(set(watched)), len(counts))
    assert set(totals["presence"]) == {True}, "an ephemeral key has vanished"
    until(lambda: not clock.list_timers(), "a timer has not run")
    assert (clock.count, clock.rung) == (0, totals["timers"])
    return {
        f"object:Counter:{name}": {"count": len(counts)},
        f"object:Counter:{name}-timers": {"count": 0, "rung": totals["timers"]},
    }


def check_archive(archiver, expected) -> None:
    archiver.wait_until_complete(int(1000 * time.time()) + 1)
    run_command("verify", archiver.location)
    exported = map(json.loads, run_command("export", archiver.location, "-", "--format", "jsonl").splitlines())
    archived = {str(each["key"]): each["value"] for each in exported}
    assert {key: {name: int(archived[key][name]) for name in each} for key, each in expected.items()} == expected


def restored(source, directory):
    run_command("restore", source, str(directory))
    adopt_restored(directory, "0001", ())
    return records_of_replica(directory, "0001", ()).keyspace


def lasting_values(keyspace) -> dict:
    """Return the values of all keys but the callers' ephemeral ones."""
    batch = BatchExecutor(keyspace, index=1, now_ms=1)
    keys = [key for key in reply_to(batch, 0, ("KEYS", "*")) if not key.startswith("alive:")]
    return {key: held(batch, 0, key, KINDS[reply_to(batch, 0, ("TYPE", key))]) for key in keys}


def check_restore(archiver, collections, node, login, folder) -> int:
    """Restore the archive's latest state, from a base backup of the earlier release. Return the number of its keys."""
    keyspace = restored(archiver.location, folder / "restored")
    assert collections.values_in(keyspace) == collections.values_in(collections.model.keyspace)
    run_command("backup", node.name, backup := str(folder / "live.backup"), *login)
    values = lasting_values(keyspace)
    assert values == lasting_values(restored(backup, folder / "live"))
    return len(values)


def note_moment(store, hashes) -> tuple[str, dict]:
    """Return a time for `--until`, and the range of each writer's count at that time."""

    def counts():
        return {
            "hashes": int(store.hget(STEPS, "count")),
            **{name: Counter.open(store, name).count for name in CALLERS},
        }

    before, unix_ms = counts(), int(1000 * time.time()) + 1
    hashes.wait_for_steps(1)
    return f"@{unix_ms}", {name: range(before[name], count + 1) for name, count in counts().items()}


def check_undo_and_revert(undo, store, hashes, ranges) -> None:
    revert = shlex.split(run_command(*undo).splitlines()[-1])
    found = hashes.stored()
    assert step_of(found) in ranges["hashes"]
    assert found == hashes.history[-1] | hashes.history[step_of(found)]  # keys that were created later stay
    for name in CALLERS:
        assert Counter.open(store, name).count in ranges[name]
        clock = Counter.open(store, f"{name}-timers")
        until(lambda clock=clock: not clock.list_timers(), "a restored timer has not run")
        assert clock.count == 0
    run_command(*revert[revert.index("import") :], "--replace")  # the restored timers have run
    assert hashes.stored() == hashes.history[-1]


def wait_for_snapshots(nodes, store) -> None:
    """Write until each node has saved a snapshot, so that the earlier writes are not only in its log."""

    def count(node):
        return sum(each.read_bytes().count(b'"snapshot.saved"') for each in node.directory.glob("trail/*"))

    before = {node: count(node) for node in nodes.all}
    for _ in range(10):
        store.set("filler", "x" * 500_000)
    until(lambda: all(count(node) > before[node] for node in nodes.all), "a node has saved no snapshot")


@contextmanager
def replaceable_proxy(nodes):
    """Yield a function that replaces a proxy as the manual says, while a client with redis-py's defaults counts."""
    with ExitStack() as stack:
        proxies, counts, load = [stack.enter_context(Proxy(nodes, name="replaced-0"))], [], Load(0.01)

        def replace(program) -> None:
            old, new = proxies[-1], proxies[-1].successor(f"replaced-{len(proxies)}")
            new.program = program
            proxies.append(stack.enter_context(new))
            old.signal(signal.SIGTERM)
            assert old.wait() == 0, old.output
            before = len(counts)
            until(lambda: len(counts) > before + 5, "the new proxy does not serve the old one's client")

        connect = partial(proxies[0].endpoint.connect, retries=True, timeout_s=90)
        load.add(connect, lambda client: counts.append(client.incr("proxied")))
        with load:
            yield replace
        print(f"{len(counts)} increments through {len(proxies)} proxies in turn, {len(load.exceptions)} errors")
        assert (load.exceptions, counts) == ([], list(range(1, len(counts) + 1)))


def install_everywhere(cluster, program, replace_proxy) -> None:
    """Restart each node, and then a proxy and the archiver, with this program."""
    nodes, login, go_on = cluster.nodes, cluster.login, cluster.go_on
    for node in nodes.all:
        nodes.transfer(node)  # so that both releases lead while the cluster is mixed
        go_on()
        with Faults(nodes).applied("stop", node):
            node.program = program
        go_on()
        assert false_alarms(node, login) == []
        nodes.transfer(node)
        go_on()
        assert false_alarms(node, login) == []
    cluster.limiter.check_exact_limit()
    replace_proxy(program)
    cluster.archiver.kill()
    cluster.archiver.program = program
    cluster.archiver.start()


@contextmanager
def cluster_under_load(release, tmp_path):
    """Run everything with an earlier release. After the block, check that nothing has failed or is lost."""
    older = release.folder / "bin"
    (source := tmp_path / "counter.py").write_text(SOURCE)
    (tmp_path / "password").write_text(PASSWORD)
    tls = Authority().directory(tmp_path / "tls", names=("127.0.0.1",))
    login = ("--tls", str(tls), "--password-file", str(tmp_path / "password"))
    access = {"password": PASSWORD, "ssl": True, "ssl_ca_certs": str(tls / "authority.pem")}
    nodes = Nodes(
        tmp_path, [Endpoint(port=n, access=access) for n in free_ports(3)], ("--objects", str(source), *login)
    )
    archiver = ArchiverProcess(tmp_path / "archive", ",".join(nodes.addresses), login)
    for process in (*nodes.all, archiver):
        process.program = ("env", "-u", "PYTHONPATH", str(older / "typed-raft"))
    pythons = {
        "old": ("env", "-u", "PYTHONPATH", older / "python"),
        "new": ("env", f"PYTHONPATH={ROOT}", sys.executable),
    }

    with nodes, Proxy(nodes) as proxy, closing(archiver), ExitStack() as stack:
        archiver.start()
        archiver.wait_until_complete(0)
        callers = {
            name: stack.enter_context(
                running((*python, "-P", CALLER, ",".join(nodes.addresses), name), tmp_path / f"{name}.log", tmp_path)
            )
            for name, python in pythons.items()
        }

        def read_until(name, is_wanted):
            found = next(filter(is_wanted, callers[name].stdout), None)
            assert found, (tmp_path / f"{name}.log").read_text()
            return found

        def go_on(steps=5):
            hashes.wait_for_steps(steps)
            for name in callers:
                least = Counter.open(store, name).count
                read_until(name, lambda line, least=least: int(line) > least)

        store = stack.enter_context(typed_raft.connect(nodes.addresses, failover_timeout_s=90, **access))
        hashes = stack.enter_context(closing(CheckedHashes(proxy.endpoint, store)))
        collections = stack.enter_context(closing(CheckedCollections(proxy.endpoint)))
        limiter = stack.enter_context(closing(CheckedRateLimiter(proxy.endpoint)))
        with CheckedClients(nodes.all, each=0, failover=1 if SOAK else 0, proxied=2, proxy=proxy.endpoint) as clients:
            go_on(50)
            moment, ranges = note_moment(store, hashes)
            yield SimpleNamespace(
                nodes=nodes, archiver=archiver, store=store, login=login, go_on=go_on, limiter=limiter
            )
        print(f"\n{clients.outcomes.total()} requests for counters and registers, {len(clients.failures)} errors")
        assert [*clients.failures, *clients.violations()] == []
        hashes.stop_writing_and_check()
        collections.stop_writing_and_check()
        limiter.stop_sending_and_check()

        (tmp_path / "stop").touch()
        expected = {}
        for name in callers:
            expected |= checked_objects(store, name, json.loads(read_until(name, lambda line: line.startswith("{"))))

        check_archive(archiver, expected)
        count = check_restore(archiver, collections, nodes.leader(), login, tmp_path)
        print(f"{len(hashes.history) - 1} transactions; calls and timers: {expected}; {count} keys restored")
        check_health_and_data(nodes, login)

        undo = ("import", archiver.location, nodes.leader().name, "--until", moment, "--replace", *login)
        check_undo_and_revert(undo, store, hashes, ranges)
        assert (proxy.is_running, nodes.failed) == (True, ())


def test_rolling_upgrade_and_downgrade_cause_no_error_or_false_alarm_and_lose_nothing(
    tmp_path, tmp_path_factory
) -> None:
    release = release_of(PREVIOUS, tmp_path_factory.getbasetemp())
    with cluster_under_load(release, tmp_path) as cluster:
        nodes, data = cluster.nodes, CheckedBinaryData(cluster.store)
        with replaceable_proxy(nodes) as replace_proxy:
            for program in NEWER, nodes.all[0].program:
                data.add()
                wait_for_snapshots(nodes, cluster.store)
                data.add()
                cluster.archiver.wait_until_complete(int(1000 * time.time()))
                install_everywhere(cluster, program, replace_proxy)
                with Faults(nodes).applied("kill", nodes.leader()):
                    cluster.go_on()
                data.check()
    for command in ("verify", cluster.archiver.location), ("audit", "summary", str(nodes.all[0].directory / "trail")):
        done = release.run("typed-raft", *command)
        assert done.returncode == 0, done.stdout + done.stderr


def test_node_refuses_too_old_a_release_and_serves_its_data_once_all_nodes_were_stopped(tmp_path) -> None:
    if not extract_source(TOO_OLD, source := tmp_path / "source"):
        pytest.skip(f"needs git, and the commit {TOO_OLD[:7]}")
    advice = "upgrade all nodes to 2.1.0 first, or stop all nodes and start them on"
    with Nodes(tmp_path / "nodes", checkout=source) as nodes:
        first, second, _ = nodes.all
        assert first.stop() == 0
        first.program = NEWER
        first.start()
        until(lambda: advice in first.output and advice in second.output, "the nodes do not log the refusal")
        with typed_raft.connect([second.name]) as store:
            store.set("key", "written by the old majority")
        assert [node.stop() for node in nodes.all] == [0, 0, 0]
        for node in nodes.all:
            node.program = NEWER
            node.start()
        run_command("status", first.name, "--wait", "--timeout", "2m")
        with typed_raft.connect([first.name], decode_responses=True) as store:
            assert store.get("key") == "written by the old majority"
