"""A backup waits for one that the node is already sending."""

from contextlib import ExitStack

import pytest

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from tests.harness.nodes import Nodes
from typed_raft.admin import backup
from typed_raft.admin.node_client import Access


@pytest.mark.processes
def test_second_backup_waits_for_the_first_up_to_a_limit(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(backup, "BUSY_POLL_S", 0.05)
    with Nodes(tmp_path, size=1) as nodes, ExitStack() as first:
        address, said = HostPort.parse(nodes.addresses[0]), []
        first.enter_context(backup.request_backup(address, Access()))
        with monkeypatch.context() as impatient:
            impatient.setattr(backup, "BUSY_WAIT_S", 0.1)
            with pytest.raises(ClusterError, match="in progress"):
                first.enter_context(backup.open_backup(address, Access(), say=said.append))
        assert len(said) == 1
        with backup.open_backup(address, Access(), say=lambda _: first.close()) as reader:
            assert reader.head.index
