"""Three real nodes with metrics endpoints, shared by the tests of this folder."""

import pytest

from benchmarks.support.nodes import Endpoint, Node, Nodes, free_ports


@pytest.fixture(scope="package")
def nodes(tmp_path_factory):
    ports = free_ports(6)
    places = [
        Endpoint(port=port, options=("--metrics", f"127.0.0.1:{metrics}"))
        for port, metrics in zip(ports[:3], ports[3:], strict=True)
    ]
    with Nodes(tmp_path_factory.mktemp("cluster"), places) as nodes:
        yield nodes


def metrics_of(node: Node) -> str:
    """Return the address of the node's metrics endpoint."""
    return node.endpoint.options[1]
