"""A node of this release starts from the directory of any earlier one, serves its data, and enables the new formats."""

import pytest

from messages.versions import NEWEST
from server.peers.identity_file import IdentityFile
from tests.harness.nodes import Nodes
from tests.released.archives import CLUSTERS, unpacked
from tests.sizes import sampled

pytestmark = [pytest.mark.processes, pytest.mark.real_starts]

ALONE = [each for each in CLUSTERS if each.name != "cluster_8.tar.xz"]
"""The clusters of which an archive has all members."""


@pytest.mark.parametrize("archive", sampled(ALONE, every=3), ids=lambda archive: archive.name)
def test_stopped_cluster_of_an_earlier_release_starts_and_rises_by_itself(archive, tmp_path, monkeypatch) -> None:
    values, nodes = unpacked(archive, tmp_path), Nodes(tmp_path, size=1)
    (node,) = nodes.all
    (tmp_path / "node").rename(node.directory)
    if archive.name == "cluster_21.tar.xz":
        node.endpoint.access["password"] = "open sesame"
        (tmp_path / "password").write_text("open sesame")
        monkeypatch.setenv("TYPED_RAFT_PASSWORD_FILE", str(tmp_path / "password"))

    def check() -> None:
        with node.endpoint.connect() as client:
            for db, key, value, deadline, *_ in values:
                if deadline == -1:
                    client.execute_command("SELECT", db)
                    assert client.exists(key.encode("latin-1"))
                    assert not isinstance(value, str) or client.strlen(key.encode("latin-1")) == len(value)

    with nodes:
        check()
        node.restart()
        check()
    assert IdentityFile(node.directory).identity().last_configuration.version == NEWEST
