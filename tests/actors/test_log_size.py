"""What is kept of the log is bounded by what its entries hold."""

import tracemalloc

from actors.snapshots.log_size import LogSize
from messages.entry import Entry, Write
from messages.ids import ClientId, LogIndex, RequestId, Term


def entries(*sizes):
    return tuple(
        Entry(term=Term(1), write=Write(client=ClientId("0010"), MID=RequestId("m"), key="k", value="v" * (size - 1)))
        for size in sizes
    )


def test_as_many_of_the_last_entries_are_kept_as_fit() -> None:
    size = LogSize(100)
    for index in range(10):
        size.appended(LogIndex(index), entries(30))
    assert size.first_within(LogIndex(10)) == 8, "8, 9 and 10 hold 90"
    assert size.first_within(LogIndex(10)) == 8
    size.appended(LogIndex(10), entries(95))
    assert size.first_within(LogIndex(11)) == 11


def test_small_entries_are_all_kept() -> None:
    size = LogSize(1000)
    size.appended(LogIndex(0), entries(10, 10, 10))
    assert size.first_within(LogIndex(3)) == 0


def test_what_was_truncated_holds_nothing() -> None:
    size = LogSize(100)
    size.appended(LogIndex(0), entries(50))
    size.appended(LogIndex(1), entries(90))
    size.appended(LogIndex(1), entries(40))
    assert size.first_within(LogIndex(2)) == 0, "50 and 40"


def test_one_entry_that_is_larger_than_all_may_be_is_dropped_with_the_snapshot() -> None:
    size = LogSize(100)
    size.appended(LogIndex(0), entries(500))
    size.appended(LogIndex(1), entries(10))
    assert size.first_within(LogIndex(2)) == 2


def test_what_was_found_goes_as_more_is_written() -> None:
    """Nobody has looked how much it holds; if it stayed, the log would grow with every start."""
    size = LogSize(100)
    size.appended(LogIndex(29), entries(10), LogIndex(10))
    assert size.first_within(LogIndex(30)) == 12, "a tenth of 20 entries"
    size.appended(LogIndex(30), entries(40))
    assert size.first_within(LogIndex(31)) == 20
    size.appended(LogIndex(31), entries(50))
    assert size.first_within(LogIndex(32)) == 30
    size.appended(LogIndex(32), entries(10))
    assert size.first_within(LogIndex(33)) == 31


def test_what_is_known_of_entries_goes_with_them() -> None:
    """A log of small entries is cut by their number, long before they hold as much as may be kept."""
    size = LogSize(10**9)
    for index in range(1000):
        size.appended(LogIndex(index), entries(10), LogIndex(max(index - 20, 1)))
    tracemalloc.start()
    for index in range(1000, 20_000):
        size.appended(LogIndex(index), entries(10), LogIndex(index - 20))
    grown, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert grown < 100_000, "without that, 2 MB"
    assert size.first_within(LogIndex(20_000)) <= 19_980, "the log itself keeps what it keeps"
