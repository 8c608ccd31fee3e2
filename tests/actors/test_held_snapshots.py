"""The log store sends its snapshot to no peer from which it is held, and resumes when the hold ends."""

import pytest

from messages.log_store import NO_HOLD, HoldSnapshots
from messages.replicator import RecallSnapshot
from tests.actors.log_store_stage import RECORDS, filled_store
from tests.actors.samples import OTHER, PEER


@pytest.mark.parametrize("has_begun", [False, True])
def test_transfer_waits_until_the_hold_ends(has_begun) -> None:
    store = filled_store()
    store.snapshot(10, *RECORDS)
    store.actor.on_receive(HoldSnapshots(from_all=not has_begun, peers=(OTHER,)))
    store.read(1, bytes_max=1)
    if has_begun:
        (first,) = store.given()
        store.actor.on_receive(HoldSnapshots(from_all=False, peers=(PEER,)))
        store.read_on(first)
    assert store.given() == []
    store.actor.on_receive(NO_HOLD)
    assert [each.offset for each in store.given()] == [int(has_begun)]


def test_hold_recalls_a_last_chunk_that_a_replicator_could_resend() -> None:
    store = filled_store()
    store.snapshot(10, *RECORDS)
    store.read(1)
    assert [each.done for each in store.given()] == [True]
    for _ in range(2):
        store.actor.on_receive(HoldSnapshots(from_all=True, peers=()))
    assert (store.replicators[PEER].take(), store.replicators[OTHER].take()) == ([RecallSnapshot()], [])
