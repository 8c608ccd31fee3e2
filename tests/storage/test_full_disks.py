"""A node with a journal on real full disks: writes wait, a restart works, and no acknowledged write is lost."""

import re
import signal
from contextlib import suppress
from pathlib import Path

import pytest
import redis

from storage.schema import JOURNAL
from tests.end_to_end.disks import disk, give_back, take
from tests.harness.damage import database_of
from tests.harness.load import retrying
from tests.harness.nodes import Nodes, until
from tests.sizes import sampled

pytestmark = pytest.mark.root

VALUE = "v" * 3000


@pytest.mark.processes
@pytest.mark.parametrize("kind", sampled(["btrfs", "xfs", "ext4"], every=3))
def test_full_disk_delays_writes_to_the_journal_and_loses_none(kind: str, tmp_path: Path) -> None:
    written = []

    def write() -> None:
        with node.endpoint.connect() as client:
            client.set(key := f"key{len(written)}", VALUE)
            written.append(key)

    def is_full() -> bool:
        with suppress(redis.RedisError):
            while True:
                write()
        return bool(re.search("disk.* is full", node.output))

    with disk(kind, tmp_path) as place:
        nodes = Nodes(tmp_path, size=1)
        (node,) = nodes.all
        node.directory.symlink_to(place)
        with nodes:
            retrying(write)
            assert database_of(node).with_name(JOURNAL).exists()
            take(place / "ballast")
            until(is_full, "the disk is not reported as full")
            node.signal(signal.SIGKILL)
            node.wait()
            node.start()
            until(lambda: node.output.count("Connect with") == 2, "the node does not start on a full disk")
            give_back(place / "ballast")
            retrying(write)
            node.restart()
            with node.endpoint.connect() as client:
                assert retrying(lambda: client.mget(written)) == [VALUE] * len(written)
