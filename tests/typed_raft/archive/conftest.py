"""Fixtures for the tests of the archive."""

import pytest

from tests.typed_raft.archive.rig import Rig


@pytest.fixture
def rig(request, tmp_path, monkeypatch):
    """A node and its archive. An indirect parameter holds options of the archiver."""
    rig = Rig(tmp_path, monkeypatch, **getattr(request, "param", {}))
    yield rig
    rig.node.storage.close()
