"""A real node survives a bug that has changed no state, and stops at any other."""

import sys

import pytest
import redis

from tests.harness.nodes import Nodes, until

pytestmark = pytest.mark.processes

BUGGY_NODE = """
import sys
from server.node_info import NodeInfo
from typed_raft.command import main

NodeInfo.memory_stats = NodeInfo.reset_stats = lambda _: {}["planted"]
sys.exit(main())
"""


def test_bug_stops_a_node_only_where_state_changes(tmp_path) -> None:
    nodes = Nodes(tmp_path, size=1)
    (node,) = nodes.all
    node.program = sys.executable, "-c", BUGGY_NODE

    def use() -> None:
        with nodes, node.endpoint.connect() as client:
            nodes.elections.end()
            with pytest.raises(redis.ResponseError, match="internal error in 'MEMORY'"):
                client.memory_stats()
            assert client.set("a", 1)
            assert client.info("metrics")["clients_internal_errors_total"] == 1
            until(lambda: "KeyError: 'planted'" in node.output, "no traceback is logged")
            with pytest.raises(redis.ConnectionError):
                client.config_resetstat()
            assert node.wait() == 1

    with pytest.raises(AssertionError, match="because of an internal error"):  # the harness hides no such bug
        use()
