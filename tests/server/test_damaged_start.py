"""Real nodes start with damaged files."""

import sqlite3
from contextlib import closing

import pytest

from audit.reading.directory import read
from audit.replaying.comparison import check_replay
from tests.harness.damage import database_of, scrub, stored_records
from tests.harness.load import retrying
from tests.harness.nodes import Nodes, run_command, until

pytestmark = pytest.mark.processes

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
        until(lambda: "Rebuilt" in node.output)
        assert scrub(node) == (0, {node.name: "intact the only copy"})
        node.stop()
        assert "found its data damaged" in check_replay(read(node.directory / "trail").nodes[-1]).stopped
        run_command("audit", "check", node.directory)
