"""`typed-raft status --watch`: its choice of a node, and its text."""

import threading

import msgspec
import pytest

from protocol.health.cluster import Rates
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from tests.server.monitoring.views import KILLED, health_of, member
from typed_raft.admin.overview import Overview, Poller
from typed_raft.cli import status, status_watch
from typed_raft.cli.status_watch import overview_text

TRAFFIC = Rates(requests_per_s=1234.4, failed=0, p50_ms=1.5, p99_ms=20)


class Nodes:
    """Three nodes, `db1` to `db3`. `faults` maps a host to `killed`, `frozen`, `cut off`, `foreign` or `restored`."""

    def __init__(self) -> None:
        self.faults, self.asked, self.thawed = {}, [], threading.Event()

    def read(self, address: HostPort) -> Overview:
        self.asked.append(address.host)
        fault = self.faults.get(address.host)
        if fault == "killed":
            raise ClusterError("connection refused")
        if fault == "frozen":
            self.thawed.wait()
        health = health_of(missing="no quorum" if fault == "cut off" else "")
        health = msgspec.structs.replace(
            health, node=f"000{address.host[-1]}", cluster={"foreign": "x", "restored": "r"}.get(fault, "c")
        )
        return Overview(health=health, traffic=TRAFFIC, at=0, ancestors=("c",) * (fault == "restored"))


@pytest.fixture
def nodes():
    nodes = Nodes()
    yield nodes
    nodes.thawed.set()


@pytest.mark.parametrize("fault", ["killed", "frozen", "cut off", "foreign"])
def test_status_watch_moves_to_a_node_that_works_and_stays_there(nodes, fault) -> None:
    poller = Poller(HostPort.parse("db1:7001"), nodes.read)
    nodes.faults["db1"] = fault
    poller.poll()
    poller.poll()
    assert (poller.latest.health.node, poller.is_stale, nodes.asked) == ("0002", False, ["db1", "db1", "db2", "db2"])


def test_status_watch_shows_an_outage_and_then_that_no_node_replies(nodes) -> None:
    poller = Poller(HostPort.parse("db1:7001"), nodes.read)
    nodes.faults = {"db1": "killed", "db2": "cut off", "db3": "killed"}
    poller.poll()
    assert overview_text(poller.latest, is_stale=poller.is_stale).startswith("Unavailable: no quorum.\n")
    nodes.faults["db2"] = "killed"
    poller.poll()
    assert overview_text(poller.latest, is_stale=poller.is_stale).startswith("Unknown: no node replies.")


def test_status_watch_prints_to_a_pipe_only_when_the_health_changes(monkeypatch, capsys) -> None:
    healths = [health_of()] * 3 + [health_of(member(2, **KILLED))] * 2
    replies = iter(Overview(health=each, traffic=TRAFFIC, at=0) for each in healths)
    pauses = iter(range(len(healths) - 1, -1, -1))

    def sleep(_seconds) -> None:
        if not next(pauses):
            raise KeyboardInterrupt

    monkeypatch.setattr(status_watch, "read_overview", lambda *_: next(replies))
    monkeypatch.setattr(status_watch.time, "sleep", sleep)
    assert status.main(["db1:7001", "--watch"]) == 130
    lines = capsys.readouterr().out.splitlines()
    assert [line for line in lines if line.startswith("Available")] == [
        "Available. 3 of 3 voters healthy: the cluster can lose 1 more node.",
        "Available. 2 of 3 voters healthy: the cluster cannot lose another node.",
    ]
    assert " ".join(lines[3].split()) == "0001 db1:7001 leader healthy 0 0 s ago 1.0 MB of 1.0 GB 100 GB"
    assert "1,234 requests per second, median latency 1.5 ms, p99 20.0 ms, 0 failed." in lines


def test_status_watch_names_both_clusters_and_follows_a_restored_one_only_if_its_own_is_unavailable(nodes) -> None:
    poller = Poller(HostPort.parse("db1:7001"), nodes.read)
    nodes.faults = {"db1": "foreign", "db2": "restored"}
    poller.poll()
    stranger = "db1:7001 belongs to cluster x, not to cluster"
    assert (poller.latest.health.node, poller.notes[0]) == ("0003", f"{stranger} c.")
    nodes.faults["db3"] = "cut off"
    poller.poll()
    lines = overview_text(poller.latest, poller.notes).splitlines()
    assert (poller.latest.health.cluster, lines[2]) == ("r", f"{stranger} r.")
    assert lines[1].startswith("The cluster c was replaced by cluster r")
