"""The extra markers of a requested comparison use only the log entries that no client needs."""

import pytest

from kvstore.store.digest import MARKER
from messages.entry import Entry
from messages.kvstore.store import AdvanceDigest
from tests.kvstore.single_leader import Leader, call


def comparing(extra_slices, **options):
    leader = Leader(*((f"k/0.0/{n}", "s1::1") for n in range(10)), **options)
    step = AdvanceDigest(slice_records=3, may_begin=True, at=leader.at, extra_slices=extra_slices)
    leader.led.advance_digest(step, leader.at, leader.now_ms)
    return leader


def commits(leader):
    """Commit one entry after another, and yield the name of each one's first change."""
    while proposals := leader.consensus.take():
        (proposal,) = proposals
        leader.records.apply(Entry(term=1, batch=proposal.batch))
        if (name := proposal.batch.changes[0][0]).startswith(MARKER):
            leader.records.digest.apply(name, leader.records.last_applied)
        leader.led.applied(leader.records.last_applied)
        leader.ring()
        yield name.removeprefix(MARKER)


@pytest.mark.parametrize(
    ("extra", "markers", "percent"), [(0, "begin", 0), (2, "begin 3 3", 60), (20, "begin 3 3 3 3 end", None)]
)
def test_extra_markers_end_with_their_number_or_with_the_comparison(extra, markers, percent):
    leader = comparing(extra)
    assert (" ".join(commits(leader)), leader.records.digest.percent) == (markers, percent)


@pytest.mark.parametrize("batch_wait_s", [0.0, 0.001])
def test_write_waits_only_for_the_marker_in_flight(batch_wait_s):
    leader = comparing(3, batch_wait_s=batch_wait_s)
    entries = commits(leader)
    assert next(entries) == "begin"
    leader.take(call("SET", "a", "1"))
    assert list(entries) == ["3", "k/0.0/a", "3", "3"]
