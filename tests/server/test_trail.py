"""A node with a full trail can be replayed: every actor, including store and gateway, repeats what it did."""

import contextlib
import runpy
import subprocess
import sys
import time

import pytest

from audit.__main__ import main
from kvstore.session.auth import hash_of
from server.net.address import HostPort
from server.net.errors import ClusterError
from tests.audit.test_page import block
from tests.typed_raft.cli.test_demo import free_port
from typed_raft.admin.node_client import Access, NodeClient

PATIENCE_S = 30


def asking(address, password=None):
    """Connect as soon as the node listens."""
    access, deadline = Access(password=password), time.monotonic() + PATIENCE_S
    while True:
        with contextlib.suppress(ClusterError), contextlib.closing(NodeClient(address, access)) as client:
            if client.ask("PING") == "PONG":
                return NodeClient(address, access)
        assert time.monotonic() < deadline


@contextlib.contextmanager
def recorded_node(directory, *options):
    """Run a node with a full trail and yield its address; then stop it."""
    address = HostPort(host="127.0.0.1", port=free_port())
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
def test_node_that_served_redis_clients_replays_from_its_audit_trail(tmp_path, capsys) -> None:
    with recorded_node(tmp_path, "--memory", "1") as address, contextlib.closing(asking(address)) as client:
        assert [client.ask("INCR", "n") for _ in range(20)] == list(range(1, 21))
        assert client.ask("SET", "brief", "x", "PX", "1") == "OK"
        assert client.ask("GET", "brief") is None or client.ask("GET", "brief") is None
        queued = [("INCR", "m"), ("INFO", "all"), ("CLIENT", "LIST"), ("CONFIG", "GET", "*")]
        assert client.ask_all([("MULTI",), *queued, ("EXEC",)])[-1][0] == 1
        assert "ruling" in client.ask("RAFT", "UPGRADE", "request-1")
        assert client.ask("READONLY") == "OK"
        assert [client.ask("GET", "n") for _ in range(10)] == ["20"] * 10
        assert client.ask("SETRANGE", "large", "1100000", "x") == 1_100_001
        assert str(client.ask("SET", "more", "x")).startswith("OOM ")
    check_replay(tmp_path, capsys)
    assert main(["extract", str(tmp_path / "trail"), "--node", "0001", "--actor", "gateway", "-o", "-"]) == 0
    generated = tmp_path / "generated.py"
    generated.write_text(capsys.readouterr().out)
    (test,) = (value for name, value in runpy.run_path(str(generated)).items() if name.startswith("test_"))
    test()


@pytest.mark.processes
def test_client_side_caching_replays_from_the_audit_trail(tmp_path, capsys) -> None:
    with recorded_node(tmp_path) as address, contextlib.closing(asking(address)) as client:
        assert client.ask("CLIENT", "TRACKING", "ON", "NOLOOP") == "OK"
        assert client.ask_all([("MGET", "k", "j"), ("SET", "k", "v"), ("FLUSHALL",)]) == [[None, None], "OK", "OK"]
    check_replay(tmp_path, capsys)


@pytest.mark.processes
def test_logins_with_the_node_password_replay_from_the_audit_trail(tmp_path, capsys) -> None:
    node, password_file, password = tmp_path / "node", tmp_path / "password", "a-long-secret-word"
    password_file.touch(0o600)
    password_file.write_text(password)
    with recorded_node(node, "--password-file", str(password_file)) as address:
        with contextlib.closing(asking(address, password)) as client:
            assert client.ask("SET", "a", "1") == "OK"
        with contextlib.closing(NodeClient(address, Access())) as client, pytest.raises(ClusterError):
            client.ask("SET", "a", "2")
    check_replay(node, capsys)
    trail, digest = str(node / "trail"), hash_of(password.encode())
    assert main(["extract", trail, "--node", "0001", "--actor", "consensus", "-o", "-"]) == 0
    assert digest not in capsys.readouterr().out
    assert main(["page", trail, "-o", "-"]) == 0
    records = block(capsys.readouterr().out, "records")
    assert '"memory_max"' in records
    assert digest not in records
