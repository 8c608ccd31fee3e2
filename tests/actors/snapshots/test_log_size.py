"""The retained log is bounded by the size of its entries."""

import tracemalloc

from actors.snapshots.log_size import LogSize
from messages.entry import Entry, Write
from messages.ids import ClientId, LogIndex, RequestId, Term


def entries(*sizes):
    return tuple(
        Entry(term=Term(1), write=Write(client=ClientId("0010"), MID=RequestId("m"), key="k", value="v" * (size - 1)))
        for size in sizes
    )


def test_log_retains_as_many_recent_entries_as_fit_its_size_limit() -> None:
    size = LogSize(100)
    for index in range(10):
        size.appended(LogIndex(index), entries(30))
    assert size.first_within(LogIndex(10)) == 8, "8, 9 and 10 hold 90"
    assert size.first_within(LogIndex(10)) == 8
    size.appended(LogIndex(10), entries(95))
    assert size.first_within(LogIndex(11)) == 11


def test_log_of_small_entries_is_not_cut_by_the_size_limit() -> None:
    size = LogSize(1000)
    size.appended(LogIndex(0), entries(10, 10, 10))
    assert size.first_within(LogIndex(3)) == 0


def test_truncated_entries_do_not_count_towards_the_log_size() -> None:
    size = LogSize(100)
    size.appended(LogIndex(0), entries(50))
    size.appended(LogIndex(1), entries(90))
    size.appended(LogIndex(1), entries(40))
    assert size.first_within(LogIndex(2)) == 0, "50 and 40"


def test_entry_larger_than_the_log_size_limit_is_not_retained() -> None:
    size = LogSize(100)
    size.appended(LogIndex(0), entries(500))
    size.appended(LogIndex(1), entries(10))
    assert size.first_within(LogIndex(2)) == 2


def test_restored_entries_of_unknown_size_are_dropped_as_new_ones_are_written() -> None:
    """If they stayed, the log would grow with every restart."""
    size = LogSize(100)
    size.appended(LogIndex(29), entries(10), LogIndex(10))
    assert size.first_within(LogIndex(30)) == 12, "a tenth of 20 entries"
    size.appended(LogIndex(30), entries(40))
    assert size.first_within(LogIndex(31)) == 20
    size.appended(LogIndex(31), entries(50))
    assert size.first_within(LogIndex(32)) == 30
    size.appended(LogIndex(32), entries(10))
    assert size.first_within(LogIndex(33)) == 31


def test_log_size_tracking_frees_its_memory_for_compacted_entries() -> None:
    """A log of small entries is compacted by count, long before it reaches the size limit."""
    size = LogSize(10**9)
    for index in range(1000):
        size.appended(LogIndex(index), entries(10), LogIndex(max(index - 20, 1)))
    tracemalloc.start()
    for index in range(1000, 20_000):
        size.appended(LogIndex(index), entries(10), LogIndex(index - 20))
    grown, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert grown < 100_000, "the sizes of compacted entries were not freed"
    assert size.first_within(LogIndex(20_000)) <= 19_980, "the size limit must not cut a log of small entries"
