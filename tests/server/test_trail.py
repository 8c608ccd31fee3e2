"""A node that records everything can be run again: each actor, the store and the gateway too, does what it did then."""

import contextlib
import subprocess
import sys
import time

import pytest

from audit.__main__ import main
from server.net.address import Address
from server.net.errors import ClusterError
from tests.typed_raft.cli.test_demo import free_port
from typed_raft.cli.client import Access, NodeClient

PATIENCE_S = 30


def asking(address):
    """A connection, once the node listens."""
    deadline = time.monotonic() + PATIENCE_S
    while True:
        with contextlib.suppress(ClusterError), contextlib.closing(NodeClient(address, Access())) as client:
            if client.ask("PING") == "PONG":
                return NodeClient(address, Access())
        assert time.monotonic() < deadline


@contextlib.contextmanager
def recorded_node(directory, *options):
    """Run a node with a full trail and yield its address; then stop it."""
    address = Address(host="127.0.0.1", port=free_port())
    start = [sys.executable, "-m", "typed_raft", "start", str(directory), "--trail", "full", *options]
    process = subprocess.Popen([*start, "--address", str(address)], stderr=subprocess.DEVNULL)
    try:
        yield address
        process.terminate()
        assert process.wait(PATIENCE_S) == 0
    finally:
        process.kill()
        process.wait()


def check_replay(directory, capsys) -> None:
    code = main(["verify", str(directory / "trail")])
    assert "all match the trail" in capsys.readouterr().out
    assert code == 0


@pytest.mark.processes
def test_a_node_that_served_redis_clients_is_run_again_from_its_trail(tmp_path, capsys) -> None:
    with recorded_node(tmp_path, "--memory", "1") as address, contextlib.closing(asking(address)) as client:
        assert [client.ask("INCR", "n") for _ in range(20)] == list(range(1, 21))
        assert client.ask("SET", "brief", "x", "PX", "1") == "OK"
        assert client.ask("GET", "brief") is None or client.ask("GET", "brief") is None
        assert client.ask("READONLY") == "OK"
        assert [client.ask("GET", "n") for _ in range(10)] == ["20"] * 10
        assert client.ask("SETRANGE", "large", "1100000", "x") == 1_100_001
        assert str(client.ask("SET", "more", "x")).startswith("OOM ")
    check_replay(tmp_path, capsys)
