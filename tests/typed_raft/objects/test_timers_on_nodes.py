"""Timers and the instrumentation of methods on real nodes: crashes, metrics, backups, imports and replay."""

import re
import shutil
import time
from contextlib import closing
from datetime import UTC, datetime
from urllib.request import urlopen

import pytest

import typed_raft
from tests.harness.archiver import ArchiverProcess
from tests.typed_raft.objects.agenda import Agenda
from tests.typed_raft.objects.command_line import run
from tests.typed_raft.objects.waiting import wait_until
from typed_raft.archive.replay import recover_state
from typed_raft.command import main
from typed_raft.launcher.ports import reserved_ports
from typed_raft.testing import LocalCluster

pytestmark = pytest.mark.processes

DAY_S = 86_400


@pytest.fixture(scope="module")
def metrics_address():
    with reserved_ports(1) as (port,):
        yield f"127.0.0.1:{port}"


@pytest.fixture(scope="module")
def cluster(metrics_address):
    with LocalCluster(1, objects=[Agenda], options=["--script-time-limit", "30s", "--metrics", metrics_address]) as one:
        yield one


def metrics(address):
    with urlopen(f"http://{address}/metrics", timeout=90) as reply:
        found = re.findall(r'^typed_raft_objects_(\w+)(?:\{\w+="(.*)"\})? (\S+)', reply.read().decode(), re.MULTILINE)
    return {(name, label): float(value) for name, label, value in found}


def test_timers_of_one_batch_keep_their_order_if_the_worker_crashes_between_them(store):
    with store.pipeline() as transaction:
        for method, *arguments in ("set", 1, 0), ("set", 2, 0), ("misbehave", -1), ("set", 3, 0):
            transaction.execute_command("OCALL", "object:Agenda:main", method, str(arguments))
        replies = transaction.execute(raise_on_error=False)
    expected = [1, 2] if isinstance(replies[3], Exception) else [1, 2, 3]  # a slow import refuses the last call
    wait_until(lambda: not store.exists("object:Agenda:main/$due"))
    assert Agenda.open(store, "main").numbers() == expected


def test_object_with_only_timers_is_listed_and_deleted(store):
    agenda = Agenda.open(store, "main")
    agenda.set_many(0, 2, DAY_S)
    assert Agenda.list_objects(store) == ["main"]
    agenda.delete_object()
    assert store.dbsize() == 0


@pytest.fixture
def own_node():
    """A node for a test that gets a method suspended: its cluster, a client, and the address of its metrics."""
    with reserved_ports(1) as (port,):
        options = ["--script-time-limit", "30s", "--metrics", f"127.0.0.1:{port}"]
        with LocalCluster(1, objects=[Agenda], options=options) as one, typed_raft.connect(one.addresses) as client:
            yield one, client, options[-1]


def test_timer_that_crashes_the_worker_fails_for_good_and_is_reported(own_node):
    cluster, store, metrics_address = own_node
    agenda = Agenda.open(store, "main")
    agenda.misbehave_later(-1)
    agenda.set(1, 0.1)
    agenda.set(2, DAY_S)
    (failed,) = wait_until(lambda: agenda.list_timers(failed=True))
    assert (failed.attempts, "crashed its process" in failed.error, agenda.numbers()) == (3, True, [1])
    found = metrics(metrics_address)
    assert [found["timers", "pending"], found["timers", "failed"], found["timer_delay_seconds", ""]] == [1, 1, 0]
    assert found["errors_total", "Agenda.misbehave"] == 3
    wait_until(lambda: "Agenda.misbehave of 'main' has failed for good after 3 attempts" in cluster.nodes[0].log)


def test_metrics_count_calls_errors_and_time_by_method_and_no_unknown_names(store, metrics_address):
    agenda, before = Agenda.open(store, "main"), metrics(metrics_address)
    agenda.misbehave(0.05)
    with pytest.raises(ValueError, match="1"):
        agenda.set_and_fail(1, 2)
    with pytest.raises(Exception, match="NOMETHOD"):
        store.execute_command("OCALL", "object:Agenda:main", "misspelled")
    added = {key: value - before.get(key, 0) for key, value in metrics(metrics_address).items()}
    labels = "Agenda.misbehave", "Agenda.set_and_fail", "other"
    assert [(added["calls_total", each], added["errors_total", each]) for each in labels] == [(1, 0), (1, 1), (1, 1)]
    assert added["call_seconds_total", "Agenda.misbehave"] >= 0.05
    assert not [label for _, label in added if "misspelled" in label]


def test_slow_log_names_a_slow_method_of_a_timer_and_of_a_transaction(store):
    def slow_methods():
        entries = store.execute_command("SLOWLOG", "GET", -1)
        return {(each[5], *each[3]) for each in entries if each[3][0] == "Agenda.misbehave" and each[2] >= 150_000}

    Agenda.open(store, "main").misbehave_later(0.15)
    store.pipeline().execute_command("OCALL", "object:Agenda:main", "misbehave", "[0.15]").execute()
    expected = {
        ("timer", "Agenda.misbehave", "object:Agenda:main", '{"seconds":0.15}'),
        ("method", "Agenda.misbehave", "object:Agenda:main", "[0.15]"),
    }
    assert wait_until(lambda: expected <= slow_methods())


def saved_with_an_overdue_timer(store, save):
    """Save an object whose timer 1 is overdue and whose timer 2 is pending. Then 1 runs, and 3 replaces 2."""
    agenda = Agenda.open(store, "main")
    agenda.toggle(1)
    agenda.set(1, 0)
    agenda.set(2, DAY_S)
    result = save()
    agenda.toggle(1)
    agenda.cancel(2)
    agenda.set(3, DAY_S)
    wait_until(agenda.numbers)
    return result


def check_saved_timers(store):
    agenda = Agenda.open(store, "main")
    assert ([each.arguments["number"] for each in agenda.list_timers()], agenda.numbers()) == ([1, 2], [])
    agenda.toggle(1)
    assert wait_until(agenda.numbers) == [1]
    assert agenda.cancel(2)


@pytest.mark.parametrize(("command", "name"), [("backup", "saved"), ("export", "saved.rdb"), ("export", "saved.jsonl")])
def test_import_replaces_the_timers_of_an_object(cluster, store, tmp_path, command, name):
    address, path = cluster.addresses[0], str(tmp_path / name)
    assert saved_with_an_overdue_timer(store, lambda: main([command, address, path])) == 0
    assert main(["import", path, address, "--replace"]) == 0
    check_saved_timers(store)


def test_import_reports_the_timers_that_it_makes_run_again(cluster, store, tmp_path, capsys):
    address, path, agenda = cluster.addresses[0], tmp_path / "saved.jsonl", Agenda.open(store, "main")
    agenda.set_at(1, datetime(2100, 1, 1, tzinfo=UTC))
    agenda.set(2, DAY_S)
    assert main(["export", address, str(path)]) == 0
    path.write_text(path.read_text().replace("4102444800000", "1000"))  # as if the export were old
    for options in ["--dry-run", "--match", "*"], [], []:
        capsys.readouterr()
        assert main(["import", str(path), address, "--replace", *options]) == 0
        printed = capsys.readouterr().out
        assert "Overdue timers, which run at once even if they have run before: 1." in printed
        assert ('run 1 overdue timer of object "object:Agenda:main"' in printed) == bool(options)
        assert options or wait_until(agenda.numbers) == [1]


def test_undo_from_an_archive_brings_back_its_timers_and_removes_newer_ones(cluster, store, tmp_path):
    def save():
        with closing(ArchiverProcess(tmp_path / "archive", cluster.addresses[0])) as archiver:
            archiver.start()
            Agenda.open(store, "empty").toggle(1)
            archiver.wait_until_complete(int(1000 * time.time()) + 1)
        return recover_state(tmp_path / "archive", None, print).index

    index = saved_with_an_overdue_timer(store, save)
    Agenda.open(store, "empty").set(1, DAY_S)
    assert main(["import", str(tmp_path / "archive"), cluster.addresses[0], "--until", str(index), "--replace"]) == 0
    check_saved_timers(store)
    assert Agenda.open(store, "empty").list_timers() == []


def test_restored_cluster_runs_the_timers_of_its_backup(cluster, store, tmp_path):
    backup = str(tmp_path / "backup")
    assert saved_with_an_overdue_timer(store, lambda: main(["backup", cluster.addresses[0], backup])) == 0
    assert main(["restore", backup, str(tmp_path / "data")]) == 0
    with (
        reserved_ports(1) as (port,),
        typed_raft.Node(tmp_path / "data", address=f"127.0.0.1:{port}", objects=[Agenda]) as node,
    ):
        check_saved_timers(node.connect(failover_timeout_s=90))


def test_full_trail_with_timers_and_a_failover_replays_without_the_users_module(tmp_path):
    (source := tmp_path / "served.py").write_text("from tests.typed_raft.objects.agenda import Agenda")
    options = ["--trail", "full", "--objects", str(source)]
    with LocalCluster(options=options, directory=tmp_path / "nodes") as cluster:
        with typed_raft.connect(cluster.addresses, failover_timeout_s=60) as store:
            agenda = Agenda.open(store, "main")
            agenda.toggle(1)
            agenda.set(1, 0)
            agenda.set(3, 0.05, repeats=2)
            wait_until(lambda: agenda.numbers() == [3, 3, 3] and agenda.list_timers()[0].attempts)
            cluster.leader().stop()
            agenda.toggle(1)
            wait_until(lambda: agenda.numbers() == [3, 3, 3, 1])
        for node in cluster.nodes:
            node.stop()
    source.unlink()
    for file in (tmp_path / "nodes").glob("*/trail/*"):
        shutil.copy(file, tmp_path)
    verified = run("audit", "verify", tmp_path)
    assert verified.returncode == 0, verified.stdout + verified.stderr
    assert verified.stdout.count("replayed, all match the trail") == 3
    assert sum('"Agenda.ring"' in path.read_text() for path in tmp_path.glob("*.jsonl")) >= 2
