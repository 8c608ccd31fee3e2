"""The leader adds the cluster time to its entries, for point-in-time recovery."""

import pytest
from msgspec import UNSET

from messages.entry import Entry
from messages.ids import Instant
from messages.kvstore.batch import Batch
from storage.database.rows import entry_from, entry_row
from tests.kvstore.single_leader import NOW_MS, Leader, call


def test_log_entry_has_a_timestamp() -> None:
    leader = Leader()
    leader.take(call("SET", "a", "1"))
    (proposal,) = leader.consensus.take()
    assert proposal.batch.unix_ms == NOW_MS


def test_log_entry_has_no_timestamp_while_the_clocks_disagree() -> None:
    leader = Leader()
    leader.ask(call("SET", "a", "1", "PX", "1"))
    leader.led.tick(Instant(9.0), NOW_MS + 9000, uncertainty_ms=2000)
    leader.commit()
    assert [entry.batch.unix_ms for entry in leader.entries] == [NOW_MS, UNSET]


@pytest.mark.parametrize("value", ["short", "long" * 1000])
def test_stored_log_entry_keeps_its_timestamp(value) -> None:
    entry = Entry(term=1, batch=Batch(changes=(("k/0.0/a", value),), answers=(), unix_ms=NOW_MS))
    index, term, write, checksum = entry_row(1, entry)
    assert entry_from((index, term, write.encode() if isinstance(write, str) else write, checksum)) == entry
