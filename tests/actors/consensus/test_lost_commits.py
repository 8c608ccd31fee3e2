"""A follower keeps the entries that it knows to be committed from a leader that lacks them, and reports that."""

import pytest

from messages.consensus import Restored
from messages.entry import Entry
from messages.kvstore.batch import Batch
from messages.leadership import CommitsLost
from messages.state_machine import LoadChunk
from tests.actors.consensus.builders import B, append, entries
from tests.actors.consensus.driver import Replica, follower
from tests.actors.consensus.snapshot_builders import snapshot

BATCH = Entry(term=1, batch=Batch(changes=(), answers=()))


def restarted() -> Replica:
    """The log has a no-op, three batches and a no-op of term 2, so the first three entries are committed."""
    log = (Entry(term=1), BATCH, BATCH, BATCH, Entry(term=2))
    return Replica(restored=(Restored(term=2, voted_for=None, first=1, entries=log),))


def running() -> Replica:
    return follower(1, 1, 1, 1, 2, commit=3, term=2)


@pytest.mark.parametrize("start", [restarted, running])
@pytest.mark.parametrize(
    "messages",
    [
        [append(B, term=3, prev=(2, 1), entries=entries(3))],
        snapshot(B, 1, 1, 3, term=3),
        snapshot(B, 1, 1, 3, 3, 3, 3, term=3, each=1),
    ],
    ids=["entries", "short snapshot", "long snapshot"],
)
def test_committed_entry_is_kept_and_its_loss_is_reported(start, messages) -> None:
    (replica := start()).hears(*messages)
    assert replica.superior.only(CommitsLost) == [CommitsLost(leader=B, index=3)]
    assert (replica.log_terms, replica.storage.last_index()) == ([1, 1, 1, 1, 2], 5)
    assert not any(each.chunk.done for each in replica.state_machine.only(LoadChunk))


@pytest.mark.parametrize("start", [restarted, running])
@pytest.mark.parametrize(
    "messages",
    [[append(B, term=3, prev=(3, 1), entries=entries(3))], snapshot(B, 1, 1, 1, 3, term=3, each=1)],
    ids=["entries", "snapshot"],
)
def test_last_batch_and_the_entries_after_it_may_be_replaced(start, messages) -> None:
    (replica := start()).hears(*messages)
    assert (replica.log_terms, replica.superior.only(CommitsLost)) == ([1, 1, 1, 3], [])
