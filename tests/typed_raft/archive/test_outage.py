"""The archiver against a storage that retains its entries."""

import pytest

from messages.batch import Batch
from messages.entry import Entry
from tests.sizes import sized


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
