"""The pytest plugin, which provides the fixture `raft_cluster`. It imports no server code until that is used."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from typed_raft.testing import LocalCluster

__all__ = ["raft_cluster"]


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker."""
    config.addinivalue_line("markers", "raft_cluster(size, **keywords): the arguments of the fixture's LocalCluster")


@pytest.fixture
def raft_cluster(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator["LocalCluster"]:
    """A running `typed_raft.testing.LocalCluster` of three nodes. The marker `raft_cluster` passes other arguments."""
    from typed_raft.testing import LocalCluster  # noqa: PLC0415  # every pytest run loads this plugin

    marker = request.node.get_closest_marker("raft_cluster") or pytest.mark.raft_cluster.mark
    with LocalCluster(*marker.args, **{"directory": tmp_path_factory.mktemp("raft"), **marker.kwargs}) as cluster:
        yield cluster
        request.node.add_report_section("teardown", "typed-raft logs", cluster.logs())  # shown if the test failed
