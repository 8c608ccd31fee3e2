"""The demo tells a true story: three real processes, of which the leader is killed and comes back."""

import re
import signal
import socket
import subprocess
import sys

import pytest

from benchmarks.real_nodes import ROOT
from cluster import demo
from cluster.address import Address


def free_port() -> int:
    """Where nobody listens now."""
    with socket.create_server(("127.0.0.1", 0)) as held:
        return held.getsockname()[1]


def test_the_leader_is_killed_and_nothing_is_lost(capfd) -> None:
    assert demo.main(["--once"]) == 0
    said = capfd.readouterr().out
    assert "is killed" in said
    assert "is back, and has caught up" in said
    acknowledged, value = re.search(r"(\d+) increments were acknowledged.*; the counter says (\d+)", said).groups()
    assert 0 < int(acknowledged) <= int(value)


def test_a_story_that_is_broken_off_has_not_shown_anything(monkeypatch) -> None:
    def interrupted(nodes) -> bool:
        raise KeyboardInterrupt

    monkeypatch.setattr(demo, "_story", interrupted)
    assert demo.main(["--once"]) == 130


def test_a_node_is_named_that_still_runs(tmp_path) -> None:
    """With --grow, the first one was removed."""
    nodes = demo.Nodes(tmp_path, addresses := tuple(Address(host="127.0.0.1", port=port) for port in (1, 2, 3)))
    with subprocess.Popen(["/bin/cat"], stdin=subprocess.PIPE) as runs, subprocess.Popen(["/bin/true"]) as ended:
        ended.wait()
        nodes._processes.update(zip(addresses, (ended, runs, ended), strict=True))
        assert nodes.one() == addresses[1]


@pytest.mark.parametrize("ending", [signal.SIGTERM, signal.SIGHUP])
def test_whoever_ends_it_ends_its_nodes_too(ending, tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    before = signal.signal(ending, signal.SIG_DFL)  # under `nohup`, it would inherit that SIGHUP is ignored
    demo = subprocess.Popen([sys.executable, "-m", "typed_raft", "demo"], cwd=ROOT, stdout=subprocess.PIPE)
    signal.signal(ending, before)
    with demo:
        ports = re.findall(rb"127.0.0.1:(\d+)", demo.stdout.readline())
        assert len(ports) == 3
        while b"was elected" not in demo.stdout.readline():
            pass
        demo.send_signal(ending)
        assert demo.wait(20) == 128 + ending
    assert list(tmp_path.iterdir()) == []
    for port in ports:
        with pytest.raises(ConnectionRefusedError), socket.create_connection(("127.0.0.1", int(port))):
            pass
