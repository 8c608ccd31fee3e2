"""Real nodes keep their log for an archiver that is down."""

import json
import sys

import pytest

from protocol.archiving import log_protocol
from protocol.archiving.archiver_table import Stored
from protocol.archiving.log_protocol import ArchiveAge
from protocol.net.address import HostPort
from tests.campaigns import archiver_outage
from tests.harness.nodes import Nodes
from typed_raft.admin.backup_request import request_backup
from typed_raft.admin.node_client import Access
from typed_raft.command import main
from typed_raft.testing import LocalCluster

pytestmark = pytest.mark.processes

WITH_A_SHORT_LOG = """
import dataclasses, sys
from server import process
process.SETTINGS = dataclasses.replace(process.SETTINGS, snapshot_margin=20, snapshot_entries=20)
from typed_raft.command import main
sys.exit(main())
"""


def test_nodes_keep_their_log_for_an_archiver_across_restarts_and_within_the_bound(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(archiver_outage, "BOUND_MB", 10)
    monkeypatch.setattr(archiver_outage, "VALUE_BYTES", 20_000)
    nodes = Nodes(tmp_path, options=("--archive-log", "10"))
    for node in nodes.all:
        node.program = (sys.executable, "-c", WITH_A_SHORT_LOG)
    assert archiver_outage.check(nodes, tmp_path, 200, exceeds_bound=True) == []


def test_archivers_command_lists_archivers_and_forgets_only_the_one_that_is_named(capsys) -> None:
    with LocalCluster(1) as cluster:
        address = cluster.addresses[0]

        def run(*options: str) -> tuple[int, str]:
            return main(["archivers", address, *options]), "".join(capsys.readouterr())

        assert run() == (0, "No archiver is known.\n")
        with (
            request_backup(HostPort.parse(address), Access(), log=True) as (stream, _),
            stream.makefile("rb") as replies,
        ):
            for name in ("aaaa1111", "aaaa2222", "bbbb1111"):
                log_protocol.send(stream, ArchiveAge(age_ms=0, stored=Stored(id=name, location=f"/{name[0]}", index=1)))
            log_protocol.send(stream, log_protocol.LogRequest(after=None))
            log_protocol.read_reply(replies)
        assert len(run()[1].splitlines()) == 4
        assert run("--forget", "/a") == (2, "Several archives match '/a'; give an ID: aaaa1111 (/a), aaaa2222 (/a).\n")
        assert run("--forget", "")[0] == run("--forget", "/c")[0] == 2
        assert run("--forget", "/b/") == (0, "Forgot the archiver of /b.\n")
        assert [each["id"] for each in json.loads(run("--forget", "aaaa1", "--json")[1])["archivers"]] == ["aaaa2222"]
        assert run("--forget", "all")[0] == 0
        cluster.nodes[0].kill()
        cluster.nodes[0].restart()
        assert run() == (0, "No archiver is known.\n")
