"""Real nodes repair damaged files."""

from pathlib import Path

import pytest

from audit.reading.directory import read
from audit.replaying.comparison import check_replay
from storage.maintenance.open_files import _HEAD_BYTES
from tests.harness.damage import flip_in, scrub, stored_records
from tests.harness.load import retrying
from tests.harness.nodes import Nodes, run_command, until

pytestmark = pytest.mark.processes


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
        assert 'record "' not in run_command("status", node.name, "--json")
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
