"""Real nodes repair damaged files, and quarantine the one whose data differs."""

import sys
from contextlib import closing
from pathlib import Path

import pytest
import redis

from audit.reading.directory import read
from audit.replaying.comparison import check_replay
from server.net.address import HostPort
from server.net.errors import ClusterError
from storage.open_files import _HEAD_BYTES
from storage.schema import QUARANTINED
from tests.harness.damage import database_of, flip_in, plant, scrub, stored_records
from tests.harness.load import retrying
from tests.harness.nodes import Nodes, run_command, until
from typed_raft.admin.node_client import NodeClient
from typed_raft.archive.source import LogSource

pytestmark = pytest.mark.processes

WITH_SHORT_LOG = """
import dataclasses, runpy, server.process as process
process.SETTINGS = dataclasses.replace(process.SETTINGS, snapshot_entries=10, snapshot_margin=0)
runpy.run_module("typed_raft", run_name="__main__")
"""


def fill(nodes: Nodes) -> None:
    with nodes.leader().endpoint.connect() as client:
        retrying(lambda: client.mset({"balance": "EUR 100"} | {f"key{n}": "v" for n in range(3000)}))
    until(lambda: all(stored_records(each) > 3000 for each in nodes.all))
    nodes.elections.end()


def test_single_node_repairs_what_a_scrub_or_a_backup_finds(tmp_path: Path) -> None:
    with Nodes(tmp_path, options=("--trail", "full"), size=1) as nodes:
        (node,) = nodes.all
        fill(nodes)
        assert scrub(node) == (0, {node.name: "intact the only copy"})
        assert flip_in(node, b"EUR 100", start=_HEAD_BYTES)  # the node checks the first pages without a request
        assert scrub(node) == (1, {node.name: "repaired the only copy"})
        assert "were damaged, and are repaired" in run_command("status", node.name)
        assert flip_in(node, b"EUR 100", start=_HEAD_BYTES)
        run_command("backup", node.name, tmp_path / "backup")
        until(lambda: node.output.count("Rebuilt") == 2)
        (node.directory / "node.json").write_bytes(b"damaged")
        assert scrub(node) == (1, {node.name: "repaired the only copy"})
        node.stop()
        (trail,) = read(node.directory / "trail").nodes
        assert "found its data damaged" in check_replay(trail).stopped
        node.restart()
        with node.endpoint.connect() as client:
            assert client.get("balance") == "EUR 100"


def test_node_with_other_data_serves_none_of_it_but_keeps_the_majority(tmp_path: Path) -> None:
    with Nodes(tmp_path) as nodes:
        fill(nodes)
        first, second, odd = nodes.all
        odd.stop()
        plant(odd, b"EUR 100", b"EUR 900")
        odd.restart()
        until(lambda: "differs from that of the majority" in odd.output)
        nodes.transfer(first)
        assert scrub(first)[1][odd.name] == "intact differs from the majority"
        for command in (("transfer", first.name, odd.name), ("backup", odd.name, tmp_path / "backup")):
            with pytest.raises(RuntimeError, match="differs"):
                run_command(*command)
        run_command("backup", f"{odd.name},{first.name}", tmp_path / "backup")
        with closing(LogSource(HostPort.parse(first.name), first.endpoint.admin_access)) as source:
            assert source.members().quarantined == {odd.id()}
        source = LogSource(HostPort.parse(odd.name), odd.endpoint.admin_access)
        with closing(source), pytest.raises(ClusterError, match="differs"):
            source.fetch(None)
        with closing(NodeClient(HostPort.parse(odd.name), odd.endpoint.admin_access)) as exporter:
            exporter.ask_all([("REPLCONF", "rdb-only", "1"), ("SYNC",)])
        until(lambda: "ran SYNC: FAILED" in odd.output)
        assert "ran SYNC: OK" not in odd.output

        second.stop()
        with first.endpoint.connect() as client:
            retrying(lambda: client.set("late", "write"))
        odd.stop()
        first.stop()
        assert len(list(first.directory.glob("*/QUARANTINED-*"))) == 1
        restore = ("restore", "--from", odd.directory, "--from", second.directory, tmp_path / "restored")
        for command in (restore, ("recover", odd.directory, "--yes")):
            with pytest.raises(RuntimeError, match="differs"):
                run_command(*command)
        run_command(*restore, "--from", first.directory)
        odd.start()  # only its log is complete now, and no majority can repeat the comparison
        second.restart()
        odd.wait_until_serving()
        with odd.endpoint.connect() as client:
            client.execute_command("READONLY")
            for _ in range(20):
                assert retrying(lambda: client.mget("balance", "late")) == ["EUR 100", "write"]
            with pytest.raises(redis.ResponseError, match="differs"):
                client.execute_command("CHANGES", "0")
        run_command("remove", second.name, first.name)
        with pytest.raises(RuntimeError, match="only quarantined voters"):
            nodes.remove(second, by=second)


def test_node_with_other_users_admits_no_client(tmp_path: Path) -> None:
    with Nodes(tmp_path) as nodes:
        first, _, odd = nodes.all
        with first.endpoint.connect() as client:
            retrying(lambda: client.execute_command("ACL", "SETUSER", "ann", "on", "nopass", "&public", "+@all"))
        fill(nodes)
        odd.stop()
        plant(odd, b"&public", b"&secret")
        odd.start()
        until(lambda: "differs from that of the majority" in odd.output)
        ann = redis.Redis(port=odd.endpoint.port, username="ann", password="any")
        with ann, pytest.raises(redis.ResponseError, match="UNAVAILABLE"):
            ann.execute_command("SUBSCRIBE", "secret")


def test_sentinel_clients_are_sent_away_from_a_quarantined_master(tmp_path: Path) -> None:
    with Nodes(tmp_path) as nodes:
        odd = min(nodes.all, key=lambda each: each.id())  # the first choice after a start
        for node in nodes.all:
            node.stop()
        database_of(odd).with_name(QUARANTINED).touch()
        odd.start()
        other = next(each for each in nodes.all if each is not odd)
        other.restart()
        with other.endpoint.connect() as client:

            def master() -> object:
                return client.execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")

            until(lambda: retrying(master) == [other.endpoint.host, str(other.endpoint.port)])


def test_copy_of_a_wrong_leaders_snapshot_does_not_outvote_the_correct_node(tmp_path: Path) -> None:
    nodes = Nodes(tmp_path)
    odd, right, late = nodes.all
    for each in nodes.all:
        each.program = (sys.executable, "-c", WITH_SHORT_LOG)
    with nodes:
        nodes.elections.end()
        nodes.transfer(odd)
        late.stop()
        with odd.endpoint.connect() as client:
            retrying(lambda: client.set("balance", "EUR 100"))
            for number in range(100):
                retrying(lambda number=number: client.set(f"key{number}", "v"))
        until(lambda: stored_records(odd) > 50)
        odd.stop()
        plant(odd, b"EUR 100", b"EUR 900")
        odd.restart()
        nodes.transfer(odd)
        late.restart()
        until(lambda: set(scrub(odd)[1].values()) == {"intact differs, no majority"})
        nodes.transfer(right)
        for wrong in (late, odd):
            nodes.remove(wrong, by=right)
        with right.endpoint.connect() as client:
            assert retrying(lambda: client.get("balance")) == "EUR 100"
        assert scrub(right) == (0, {right.name: "intact the only copy"})
