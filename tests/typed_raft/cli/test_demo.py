"""The demo reports what happens to three real processes, whose leader is killed and restarted."""

import re
import signal
import socket
import subprocess
import sys
import threading
from types import SimpleNamespace

import hiredis
import pytest

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from tests.harness.nodes import ROOT
from typed_raft.admin.status import ClusterStatus, NodeStatus
from typed_raft.cli import demo


@pytest.mark.processes
def test_demo_kills_the_leader_and_loses_no_increment(capfd) -> None:
    assert demo.main(["--once"]) == 0
    said = capfd.readouterr().out
    assert "Killed the leader" in said
    assert re.search(r"console: http://127.0.0.1:\d+/\n", said)
    assert "; it has caught up" in said
    acknowledged, value = re.search(r"(\d+) increments were acknowledged.*; the counter is (\d+)", said).groups()
    assert 0 < int(acknowledged) == int(value)


ADDRESSES = tuple(HostPort(host="127.0.0.1", port=port) for port in (1, 2, 3))
"""Only names: the tests that use them connect to nothing."""


def status(*applied: int | None) -> ClusterStatus:
    """A serving cluster with these applied indexes; None stands for a node that does not reply."""
    nodes = tuple(
        NodeStatus(node=str(at.port), address=str(at), applied_index=index or 0, trouble="" if index else "away")
        for at, index in zip(ADDRESSES, applied, strict=True)
    )
    return ClusterStatus(cluster="c", leader="2", serves=True, nodes=nodes)


def test_demo_waits_until_the_restarted_node_replies_and_has_caught_up(tmp_path, monkeypatch) -> None:
    seen = [status(None, 40, 40), status(5, 50, 49), status(None, 55, 55), status(49, 60, 60), status(50, 70, 70)]
    monkeypatch.setattr(demo, "status_of", lambda *_: seen.pop(0))
    demo._catch_up(demo.Nodes(tmp_path, ADDRESSES), ADDRESSES[0], ADDRESSES[1])
    assert seen == []


@pytest.mark.parametrize(("value", "held"), [("7", True), ("6", False), ("8", False), (None, False)])
def test_demo_retries_a_failed_get_before_comparing_its_counter_with_the_increments(
    value, held, tmp_path, monkeypatch
) -> None:
    replies = [hiredis.ReplyError("UNAVAILABLE no leader"), value]
    monkeypatch.setattr(
        demo, "NodeClient", lambda *_: SimpleNamespace(ask=lambda *_: replies.pop(0), close=lambda: None)
    )
    client = demo.CounterClient(ADDRESSES[0], ends := threading.Event())
    client.acknowledged = 7
    assert demo._conclude(demo.Nodes(tmp_path, ADDRESSES), [client], ends, ADDRESSES[0]) is held
    assert replies == []


@pytest.mark.processes
def test_demo_stops_waiting_as_soon_as_a_node_exits(tmp_path) -> None:
    nodes = demo.Nodes(tmp_path, ADDRESSES)
    nodes.start(ADDRESSES[0], "--no-such-option")
    with pytest.raises(ClusterError, match="stopped with exit code 2"):
        nodes.until(lambda: None, "nothing")
    nodes.stop()


def test_interrupted_demo_exits_with_130(monkeypatch) -> None:
    def interrupted(nodes) -> bool:
        raise KeyboardInterrupt

    monkeypatch.setattr(demo, "_failover_demo", interrupted)
    assert demo.main(["--once"]) == 130


def test_demo_that_lost_data_exits_with_1_and_keeps_the_logs(tmp_path, monkeypatch) -> None:
    def press_ctrl_c(_nodes):
        raise KeyboardInterrupt

    monkeypatch.setattr(demo.tempfile, "tempdir", str(tmp_path))
    monkeypatch.setattr(demo, "_failover_demo", lambda _nodes: False)
    monkeypatch.setattr(demo, "_keep_running", press_ctrl_c)
    assert demo.main([]) == 1
    assert list(tmp_path.iterdir())


def test_demo_suggests_a_node_that_is_still_running(tmp_path) -> None:
    """With --grow, the first one was removed."""
    nodes = demo.Nodes(tmp_path, ADDRESSES)
    nodes._processes.update({each: SimpleNamespace(is_running=each == ADDRESSES[1]) for each in ADDRESSES})
    assert nodes.one() == ADDRESSES[1]
    assert nodes.running() == (ADDRESSES[1],)


@pytest.mark.processes
@pytest.mark.parametrize("ending", [signal.SIGTERM, signal.SIGHUP])
def test_signal_to_the_demo_also_stops_its_nodes(ending, tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    with subprocess.Popen([sys.executable, "-m", "typed_raft", "demo"], cwd=ROOT, stdout=subprocess.PIPE) as demo:
        ports = re.findall(rb"127.0.0.1:(\d+)", demo.stdout.readline())
        assert len(ports) == 3
        while b"was elected" not in demo.stdout.readline():
            pass
        demo.send_signal(ending)
        assert demo.wait(60) == 128 + ending
    assert list(tmp_path.iterdir()) == []
    for port in ports:
        with pytest.raises(ConnectionRefusedError), socket.create_connection(("127.0.0.1", int(port))):
            pass
