"""The archiver needs a node's health report only to notice quarantines."""

from contextlib import closing
from unittest.mock import Mock

import pytest

from client_failover.identity import parse_info
from protocol.health.report import COUNT_MAX
from protocol.net.address import HostPort
from tests.harness.nodes import Nodes, until
from typed_raft.admin.node_client import NodeClient, node_info
from typed_raft.admin.status import health_in
from typed_raft.archive import source


@pytest.mark.processes
def test_report_of_a_node_with_the_largest_memory_limit_can_be_read(tmp_path):
    with Nodes(tmp_path, size=1) as nodes:
        node = nodes.leader()
        with closing(NodeClient(HostPort.parse(node.name), node.endpoint.admin_access)) as client:
            client.ask("CONFIG", "SET", "maxmemory", str(2**63 - 1))
            until(
                lambda: health_in(node_info(client)).members[0].usage.memory_max_bytes == COUNT_MAX,
                "the limit is not reported",
            )
            assert str(2**63 - 1) in client.ask("CONFIG", "GET", "maxmemory")


def test_unreadable_report_is_logged_once_and_gives_the_members(rig, monkeypatch):
    monkeypatch.setattr(source, "node_info", lambda _: {"members": "0001=db1:7001", "report": '{"members":1}'})
    for _ in range(2):
        members = source.LogSource.members(Mock())
        rig.archiver.bases.note_members(members)
    assert (members.addresses, rig.events().count("archive.health_unknown")) == ({"0001": "db1:7001"}, 1)


def test_line_breaks_of_unicode_in_a_name_leave_a_report_readable():
    name = "é\u2028\x85"
    info = (
        b'# Health\r\nreport:{"cluster":"c","node":"0001","term":1,"leader":"","available":false,"reason":"%b",'
        b'"voters":1,"healthy_voters":0,"failure_tolerance":0,"summary":"","members":[],"problems":[]}\r\n'
    )
    assert health_in(parse_info((info % name.encode()).decode())).reason == name
