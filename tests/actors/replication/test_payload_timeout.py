"""The sizes by which timeouts are extended for large entries."""

from actors.replication.payload_timeout import ORDINARY_CHANGES, SAMPLED_CHANGES, estimated_characters, weight_of
from messages.entry import Entry
from messages.ids import Term
from messages.kvstore.batch import Batch


def entries_of(changes: int) -> tuple[Entry, ...]:
    return (Entry(term=Term(1), batch=Batch(changes=(("name", "text"),) * changes, answers=())),)


def test_payload_size_estimate_of_a_huge_entry_is_extrapolated() -> None:
    assert estimated_characters(entries_of(3 * SAMPLED_CHANGES)) == 8 * 3 * SAMPLED_CHANGES


def test_payload_size_estimate_counts_an_overhead_for_each_small_change() -> None:
    assert weight_of(entries_of(ORDINARY_CHANGES)) == 8 * ORDINARY_CHANGES
    assert weight_of(entries_of(2 * ORDINARY_CHANGES)) > 50 * 2 * ORDINARY_CHANGES
