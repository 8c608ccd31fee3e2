"""A node creates no reference cycles, because it never frees one that was frozen while it was in use."""

import re

import pytest

from tests.harness.client_churn import abrupt_clients
from tests.harness.gc_probe import PROGRAM
from tests.harness.nodes import Nodes, endpoints_with_metrics, run_command, until
from tests.harness.scraping import http_get


def await_collections(node) -> None:
    count = node.output.count("gc cycles")
    until(lambda: node.output.count("gc cycles") > count + 1, "the node does not collect")


@pytest.mark.processes
def test_clients_elections_backups_and_scrapes_leave_no_reference_cycles(tmp_path) -> None:
    nodes = Nodes(tmp_path, endpoints_with_metrics())
    for each in nodes.all:
        each.program = PROGRAM
    with nodes:
        nodes.elections.end()
        leader, (follower, third) = nodes.leader(), nodes.followers()
        with abrupt_clients(leader.endpoint.port), abrupt_clients(follower.endpoint.port):
            run_command("backup", leader.name, tmp_path / "backup")
            nodes.transfer(follower)
            for path in ("/metrics", "/readyz", "/"):
                until(lambda path=path: http_get(follower.endpoint.options[1], path)[0] == 200)
        third.restart()
        with leader.endpoint.connect() as client:
            client.flushall()
        nodes.remove(third, by=follower)
        await_collections(leader)
        assert {names for each in nodes.all for names in re.findall(r"gc cycles \[(.+)\]", each.output)} == set()
