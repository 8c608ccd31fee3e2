"""A node with a full trail can be replayed: every actor, including store and gateway, repeats what it did."""

import contextlib
import runpy

import pytest

from audit.__main__ import main
from kvstore.connections.auth import hash_of
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from tests.audit.page_blocks import block
from tests.harness.nodes import Endpoint, Nodes, free_ports, until
from typed_raft.admin.node_client import Access, NodeClient


@contextlib.contextmanager
def recorded_node(directory, *options, password=None):
    """Run a node with a full trail in `directory/node1` and yield its address; then stop it."""
    endpoint = Endpoint(port=free_ports(1)[0], options=("--trail", "full", *options), access={"password": password})
    with Nodes(directory, [endpoint]) as nodes:
        yield HostPort.parse(endpoint.advertised)
        assert nodes.all[0].stop() == 0


def check_replay(directory, capsys) -> None:
    code = main(["verify", str(directory / "trail")])
    assert "all match the trail" in capsys.readouterr().out
    assert code == 0


@pytest.mark.processes
@pytest.mark.parametrize("options", [(), ("--stale-reads",)])
def test_node_that_served_redis_clients_replays_from_its_audit_trail(options, tmp_path, capsys) -> None:
    with (
        recorded_node(tmp_path, "--memory", "1", *options) as address,
        contextlib.closing(NodeClient(address, Access())) as client,
    ):
        assert [client.ask("INCR", "n") for _ in range(20)] == list(range(1, 21))
        assert client.ask("SET", "brief", "x", "PX", "1") == "OK"
        until(lambda: client.ask("GET", "brief") is None, "the key has not expired")
        queued = [("INCR", "m"), ("INFO", "all"), ("CLIENT", "LIST"), ("CONFIG", "GET", "*")]
        assert client.ask_all([("MULTI",), *queued, ("EXEC",)])[-1][0] == 1
        assert "ruling" in client.ask("RAFT", "UPGRADE", "request-1")
        assert client.ask("READONLY") == "OK"
        assert ("flags=r " in str(client.ask("CLIENT", "INFO"))) == bool(options)
        assert [client.ask("GET", "n") for _ in range(10)] == ["20"] * 10
        assert client.ask("SETRANGE", "large", "1100000", "x") == 1_100_001
        assert str(client.ask("SET", "more", "x")).startswith("OOM ")
    check_replay(tmp_path / "node1", capsys)
    assert main(["extract", str(tmp_path / "node1/trail"), "--node", "0001", "--actor", "gateway", "-o", "-"]) == 0
    generated = tmp_path / "generated.py"
    generated.write_text(capsys.readouterr().out)
    (test,) = (value for name, value in runpy.run_path(str(generated)).items() if name.startswith("test_"))
    test()


@pytest.mark.processes
def test_client_side_caching_replays_from_the_audit_trail(tmp_path, capsys) -> None:
    with recorded_node(tmp_path) as address, contextlib.closing(NodeClient(address, Access())) as client:
        assert client.ask("CLIENT", "TRACKING", "ON", "NOLOOP") == "OK"
        assert client.ask_all([("MGET", "k", "j"), ("SET", "k", "v"), ("FLUSHALL",)]) == [[None, None], "OK", "OK"]
    check_replay(tmp_path / "node1", capsys)


@pytest.mark.processes
def test_logins_with_the_node_password_replay_from_the_audit_trail(tmp_path, capsys) -> None:
    node, password_file, password = tmp_path / "node1", tmp_path / "password", "a-long-secret-word"
    password_file.touch(0o600)
    password_file.write_text(password)
    with recorded_node(tmp_path, "--password-file", str(password_file), password=password) as address:
        with contextlib.closing(NodeClient(address, Access(password=password))) as client:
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
