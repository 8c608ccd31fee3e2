"""The verdict, the report and the evidence of the fault test."""

import re
import tempfile

import pytest
import redis

from tests.campaigns.support import fault_test
from tests.campaigns.support.fault_test import FaultTest, add_arguments, wait_table
from tests.harness import checked_clients
from tests.harness.checked_clients import CheckedClients, _Caller
from tests.harness.evidence import EVIDENCE
from tests.harness.links import relayed
from tests.harness.nodes import Nodes
from tests.harness.proxy import Proxy
from tests.harness.runner import Parser


def test_fault_test_table_has_the_median_and_maximum_of_each_kind_of_fault() -> None:
    kinds = {"1": "kill", "2": "cut", "3": "kill", "4": "kill"}
    waits_s = {"pinned": {"": 9.0, "1": 0.5, "2": 0.25, "3": 2.0, "4": 0.6}, "proxy": {"1": 1.0, "3": 3.0}}
    head, *rows = wait_table(kinds, waits_s).splitlines()
    assert head.split()[-2:] == ["Pinned", "Proxy"]
    assert [" ".join(row.split()) for row in rows] == ["cut 1 0.25 / 0.25 s -", "kill 3 0.60 / 2.00 s 2.00 / 3.00 s"]


@pytest.mark.parametrize(
    ("route", "error", "is_failure"),
    [
        ("pinned", redis.ResponseError("UNAVAILABLE no leader"), False),
        ("pinned", redis.ConnectionError("closed"), False),
        ("pinned", redis.TimeoutError("no reply"), True),
        ("connect", redis.ResponseError("UNKNOWN no leader"), True),
        ("proxy", redis.ResponseError("UNAVAILABLE no leader"), True),
        ("proxy", redis.ConnectionError("closed"), True),
    ],
)
def test_fault_test_fails_on_a_timeout_and_on_any_error_through_connect_or_the_proxy(route, error, is_failure):
    def fail():
        raise error

    clients = CheckedClients([])
    clients._send(_Caller(name="c", store=None, route=route, source="c"), "GET", fail)
    assert clients.errors == {str(error): 1}
    assert [str(error) in each for each in clients.failures] == [True] * is_failure


@pytest.mark.processes
def test_fault_test_keeps_the_times_logs_and_trails_of_a_slow_round(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setattr(fault_test, "GAP_S", 0.0)
    monkeypatch.setattr(checked_clients, "SLOW_S", 0.0)
    EVIDENCE.clear()
    add_arguments(parser := Parser(), rounds=1)
    options = parser.parse_args(["--only", "freeze the leader", "--pause", "200", "--failover-clients", "1"])
    with relayed() as links, Nodes(tmp_path, links.endpoints) as nodes, Proxy(nodes) as proxy:
        nodes.elections.end()
        test = FaultTest(options, nodes, links, proxy)
        assert "with a majority waited" in test.run()[0]
    assert all(outcomes["done"] for outcomes in test.clients.outcomes_by_route.values())
    assert any(operation.client.startswith("proxy") for operation in test.clients.history)
    (folder,) = tmp_path.glob("typed-raft-evidence-*/round-1")
    printed = capsys.readouterr().out
    assert str(folder) in printed
    assert re.search(r"The slowest request: (GET|SET|INCR) \w+1\.\d .*, sent at \S+Z, ", printed)
    times = (folder / "times.txt").read_text()
    assert times.index("with a majority waited") < times.index("SIGSTOP for node") < times.index("SIGCONT for node")
    assert "serves clients at" in (folder / "proxy.log").read_text()
    assert "became leader" in (folder / "node1.log").read_text()
    assert len(list((folder / "trails").iterdir())) == 3
