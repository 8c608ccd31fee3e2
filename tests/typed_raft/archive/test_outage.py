"""The archiver against a storage that retains its entries."""

import shutil
from dataclasses import replace

import pytest

from messages.entry import Entry
from messages.kvstore.batch import Batch
from tests.sizes import sized
from tests.typed_raft.archive.rig import TimedDirectory


@pytest.mark.sweep
@pytest.mark.parametrize(("bytes_max", "has_gap"), [(10**9, False), (100_000, True)])
def test_outage_leaves_a_gap_only_beyond_the_nodes_bound(rig, bytes_max, has_gap) -> None:
    node, count = rig.node, sized(100_000)
    node.storage.retention.free_bytes = lambda: 10**12
    node.storage.retention.hold([node.position.index + 1], bytes_max)
    for number in range(1, count + 1):
        changes = (("k/0.0/key", f"s{node.position.index + 1}::{number}"),)
        entry = Entry(term=node.term, batch=Batch(changes=changes, answers=(), unix_ms=node.now_ms))
        node.storage.append((entry,))
        node.applied.apply(entry)
        if number % 2000 == 0:
            node.compact()
    rig.restart()
    rig.tick()
    rig.tick()
    assert ("archive.gap" in rig.events()) == has_gap
    assert rig.state()["k/0.0/key"].endswith(f"::{count}")


def test_copy_of_an_archive_reports_its_progress_under_another_id(rig, tmp_path) -> None:
    original = rig.node.stored.id
    rig.restart()
    rig.tick()
    assert rig.node.stored.id == original
    copy = shutil.copytree(rig.archive, tmp_path / "copy")
    rig.options = replace(rig.options, store=TimedDirectory(copy, rig.wall_clock))
    rig.restart()
    rig.tick()
    assert rig.node.stored.id != original
