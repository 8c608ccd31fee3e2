"""Three real nodes with metrics endpoints, shared by the tests of this folder."""

import shutil
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest
import redis

from tests.harness.nodes import Node, Nodes, endpoints_with_metrics


@pytest.fixture(scope="package")
def nodes(tmp_path_factory):
    with Nodes(tmp_path_factory.mktemp("cluster"), endpoints_with_metrics()) as nodes:
        yield nodes


def metrics_of(node: Node) -> str:
    """Return the address of the node's metrics endpoint."""
    return node.endpoint.options[1]


def name_of(node: Node) -> str:
    with node.endpoint.connect() as client:
        return f"{client.info('raft')['node']:04}"


def on_small_disk(directory: Path) -> tuple[str, ...]:
    """Return a command prefix that mounts 32 MB on `directory`, for that process only. Skips the test if it cannot."""
    directory.mkdir(exist_ok=True)
    prefix = ("unshare", "-rm", "sh", "-c", 'mount -t tmpfs -o size=32m tmpfs "$0" && exec "$@"', str(directory))
    if (
        shutil.which("unshare") is None
        or subprocess.run([*prefix, "true"], capture_output=True, check=False).returncode
    ):
        pytest.skip("needs mount namespaces")
    return prefix


def fill_disk(node: Node, write_through: Node) -> Path:
    """Fill the small disk of `node`, and send a write that does not fit. Returns the file that takes up the space."""
    filler = Path(f"/proc/{node.pid}/root{node.directory}/filler")
    with pytest.raises(OSError, match="No space"):
        filler.write_bytes(bytes(32 << 20))
    with suppress(redis.RedisError), write_through.endpoint.connect() as client:
        client.set("large", bytes(6 << 20))
    return filler
