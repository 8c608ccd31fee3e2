"""Real nodes start with damaged files."""

import shutil
import signal
import sqlite3
from contextlib import closing

import pytest

from audit.reading.directory import read
from audit.replaying.comparison import check_replay
from tests.harness.damage import database_of, scrub, stored_records
from tests.harness.load import retrying
from tests.harness.nodes import Endpoint, Nodes, free_ports, run_command, until
from tests.server.certificates import Authority

pytestmark = [pytest.mark.processes, pytest.mark.real_starts]

DATA = {f"key{n}": "v" for n in range(3000)}


def fill(nodes):
    nodes.elections.end()
    with nodes.leader().endpoint.connect() as client:
        retrying(lambda: client.mset(DATA))
    until(lambda: all(stored_records(each) >= len(DATA) for each in nodes.all))


def alter(node, statement):
    with closing(sqlite3.connect(database_of(node))) as database, database:
        assert database.execute(statement).rowcount


def has_data(node):
    with node.endpoint.connect() as client:
        return retrying(lambda: client.mget(list(DATA))) == list(DATA.values())


@pytest.mark.parametrize("recovers", [False, True])
def test_single_node_starts_and_repairs_an_entry_that_the_snapshot_covers(tmp_path, recovers):
    with Nodes(tmp_path, options=("--trail", "full"), size=1) as nodes:
        (node,) = nodes.all
        fill(nodes)
        node.stop()
        alter(node, "UPDATE entries SET write = replace(write, 'key7', 'kez7') WHERE instr(write, 'key7')")
        if recovers:
            run_command("recover", node.directory, "--yes")
        node.restart()
        assert has_data(node)
        until(lambda: recovers or "Rebuilt" in node.output)  # `recover` has repaired it already
        assert scrub(node) == (0, {node.name: "intact the only copy"})
        node.stop()
        stopped = check_replay(read(node.directory / "trail").nodes[-1]).stopped
        assert ("found its data damaged" in (stopped or "")) != recovers
        run_command("audit", "check", node.directory)


SPOIL = "UPDATE records SET content = 'bad' WHERE name LIKE '%key7'"


def is_healed(nodes, node, old):
    members = nodes.members(node)
    return old not in members and [each["standing"] for each in members.values()] == ["voter"] * 3


def test_damaged_node_waits_for_a_majority_and_heals_once_until_its_old_copy_is_removed(tmp_path):
    with Nodes(tmp_path, options=("--auto-replace",)) as nodes:
        fill(nodes)
        node, other, third = nodes.all
        old, copy = node.id(), node.directory / "damaged"
        node.stop()
        other.stop()
        alter(node, SPOIL)
        content = database_of(node).read_bytes()
        node.start()
        until(lambda: "no quorum" in node.output)
        assert node.stop() == -signal.SIGTERM
        assert not copy.exists()
        node.start()
        other.start()
        until(lambda: is_healed(nodes, node, old))
        assert (copy / old / "raft.sqlite").read_bytes() == content
        assert has_data(node)
        until(lambda: str(copy) in run_command("status", third.name))

        old = node.id()
        node.stop()
        (node.directory / "node.json").write_bytes(bytes(512))
        assert f"delete {copy}" in refusal(node)
        copy.rename(tmp_path / "elsewhere")
        node.start()
        until(lambda: is_healed(nodes, node, old))
        assert (copy / "node.json").read_bytes() == bytes(512)
        assert has_data(node)
        shutil.rmtree(copy)
        until(lambda: str(copy) not in run_command("status", third.name))


def test_damaged_node_heals_with_tls_and_a_password(tmp_path):
    files = Authority().directory(tmp_path / "tls", names=("localhost",))
    (password := tmp_path / "password").write_text("a long and secret password")
    options = ("--auto-replace", "--tls", str(files), "--password-file", str(password))
    access = {"ssl": True, "ssl_ca_certs": str(files / "authority.pem"), "password": password.read_text()}
    endpoints = [Endpoint(host="localhost", port=port, access=access) for port in free_ports(3)]
    with Nodes(tmp_path, endpoints, options) as nodes:
        fill(nodes)
        node = nodes.leader()
        old = node.id()
        node.stop()
        alter(node, SPOIL)
        node.start()
        until(lambda: is_healed(nodes, node, old))
        assert has_data(node)


def refusal(node, code=2):
    """Start the node, and return what it logs before it exits with `code`."""
    logged = len(node.output)
    node.start()
    until(lambda: node.exit_code == code, "the node has not refused to start")
    return node.output[logged:]


def test_node_does_not_heal_what_is_no_damage(tmp_path):
    with Nodes(tmp_path, options=("--auto-replace",)) as nodes:
        fill(nodes)
        node = nodes.all[0]
        node.stop()
        alter(node, SPOIL)
        (marker := database_of(node).with_name("QUARANTINED")).touch()
        assert "QUARANTINED" in refusal(node, code=3)
        marker.unlink()
        alter(node, "PRAGMA user_version = 99")
        assert "version 99" in refusal(node)
        (node.directory / "node.json").write_text('{"format": 3, "disk": []}')
        assert "newer release" in refusal(node)
        assert not (node.directory / "damaged").exists()
        assert len(nodes.members(nodes.all[1])) == 3
