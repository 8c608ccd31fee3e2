"""The log store makes writes durable in order, with group commit, and reads entries for the replicators."""

import pytest

from messages.codec import entry_bytes
from messages.ids import Term
from messages.log_store import Flush
from messages.replicator import EntriesRead
from tests.actors.log_store_stage import Store, accepted, appended, saved, vote
from tests.actors.samples import OTHER, PEER, index, puts


@pytest.fixture
def store() -> Store:
    return Store()


def test_log_store_reports_no_write_before_it_is_synced(store: Store) -> None:
    store.append(0, puts(1, 2))
    assert store.said() == []
    assert store.flush() == [appended(1, 2, 1)]
    assert store.disk.done == ["append", "sync"]


def test_log_store_syncs_all_pending_writes_at_once(store: Store) -> None:
    """Group commit: it sends itself one flush, which follows everything in its mailbox."""
    store.save(1, PEER)
    store.append(0, puts(1, 1))
    store.append(1, puts(1, 1, first=2))
    assert store.notes.told == [Flush(moves_on=False)]
    store.flush()
    assert store.disk.done == ["save", "append", "append", "sync"]


def test_log_store_schedules_another_flush_for_a_write_after_a_flush(store: Store) -> None:
    store.append(0, puts(1, 1))
    store.flush()
    store.append(1, puts(1, 1, first=2))
    assert store.flush() == [appended(1, 2, 1)]
    assert store.disk.done.count("sync") == 2


def test_log_store_writes_and_reports_votes_and_entries_in_request_order(store: Store) -> None:
    store.append(0, puts(1, 1))
    store.save(2, PEER)
    store.append(1, puts(2, 1, first=2))
    assert store.flush() == [appended(1, 2, 2), saved(2, PEER, 2, 2), appended(2, 2, 2)]
    assert store.disk.done == ["append", "save", "append", "sync"]


def test_log_store_sends_no_durability_report_for_an_append_of_a_follower(store: Store) -> None:
    store.append(0, puts(1, 1), report=False)
    assert store.flush() == []
    assert store.disk.done == ["append", "sync"]


def test_log_store_sends_an_acknowledgement_once_its_entries_are_durable(store: Store) -> None:
    """Raft Figure 2: 'updated on stable storage before responding'."""
    store.append(0, puts(1, 2), report=False)
    store.acknowledge(accepted(1, 2))
    assert store.said() == []
    assert store.flush() == [accepted(1, 2)]


def test_log_store_sends_a_vote_once_it_is_durable(store: Store) -> None:
    store.save(1, OTHER)
    store.acknowledge(vote(1))
    assert store.said() == []
    assert store.flush() == [saved(1, OTHER, 0, 0), vote(1)]


def test_log_store_acknowledges_already_durable_entries_at_once(store: Store) -> None:
    store.append(0, puts(1, 2), report=False)
    store.flush()
    store.acknowledge(accepted(1, 2))
    assert store.said() == [accepted(1, 2)]


def test_log_store_sends_acknowledgements_in_the_order_of_their_writes(store: Store) -> None:
    """Nothing is acknowledged in an older term after a newer one has begun."""
    store.append(0, puts(1, 1), report=False)
    store.acknowledge(accepted(1, 1))
    store.save(2, OTHER)
    store.acknowledge(vote(2))
    store.append(1, puts(2, 1, first=2), report=False)
    store.acknowledge(accepted(2, 2))
    assert store.flush() == [accepted(1, 1), saved(2, OTHER, 2, 2), vote(2), accepted(2, 2)]
    assert store.disk.done.count("sync") == 1


def test_durability_report_names_the_term_of_its_append_request(store: Store) -> None:
    """A follower in term 4 stores an entry that was created in term 2."""
    store.append(0, puts(2, 1), term=4)
    assert store.flush() == [appended(4, 1, 2)]


def test_every_saved_vote_is_reported_even_when_a_newer_one_is_durable_too(store: Store) -> None:
    store.save(1, PEER)
    store.save(2, None)
    assert store.flush() == [saved(1, PEER, 0, 0), saved(2, None, 0, 0)]


def test_durability_report_of_replaced_entries_names_the_last_entry_now_in_the_log(store: Store) -> None:
    store.append(0, puts(1, 3))
    store.truncate(1)
    store.append(1, puts(2, 1, first=2), term=3)
    assert store.flush() == [appended(1, 2, 2), appended(3, 2, 2)]
    assert store.disk.read(index(1), 10) == (*puts(1, 1), *puts(2, 1, first=2))


def test_log_truncation_is_audited(store: Store) -> None:
    store.append(0, puts(1, 3))
    store.truncate(1)
    assert [(event["after"], event["last"]) for event in store.audit.events("log.truncated")] == [(1, 3)]


@pytest.mark.parametrize("after", [1, 3])
def test_log_store_refuses_an_append_that_does_not_follow_the_last_entry(store: Store, after: int) -> None:
    store.append(0, puts(1, 2))
    with pytest.raises(AssertionError, match="do not start at the end"):
        store.append(after, puts(1, 1))


def test_log_store_refuses_a_truncation_that_removes_nothing(store: Store) -> None:
    store.append(0, puts(1, 2))
    with pytest.raises(AssertionError, match="no entries after"):
        store.truncate(2)


def test_disk_error_is_raised_and_no_write_is_reported_as_durable(store: Store) -> None:
    """Fail-stop: an fsync that failed once may have lost the data, even if the next one succeeds."""
    store.disk.error = OSError(5, "Input/output error")
    store.append(0, puts(1, 1))
    store.acknowledge(accepted(1, 1))
    with pytest.raises(OSError, match="Input/output"):
        store.flush()
    assert store.said() == []


def test_log_read_returns_the_entries_and_previous_term_to_the_requesting_replicator(store: Store) -> None:
    store.append(0, (*puts(1, 1), *puts(2, 2, first=2)))
    store.read(2, peer=OTHER)
    read = EntriesRead(term=Term(9), first=index(2), entries=puts(2, 2, first=2))
    assert store.replicators[OTHER].told == [read]
    assert store.replicators[PEER].told == []


def test_log_read_sees_earlier_appends_whether_synced_or_not(store: Store) -> None:
    store.append(0, puts(1, 2))
    store.read(1)
    assert store.replicators[PEER].only(EntriesRead)[0].entries == puts(1, 2)


def test_log_read_is_bounded_by_entry_count(store: Store) -> None:
    store.append(0, puts(1, 9))
    store.read(3, count_max=4)
    assert store.replicators[PEER].only(EntriesRead)[0].entries == puts(1, 4, first=3)


@pytest.mark.parametrize(("spare_bytes", "count"), [(-1, 1), (0, 2), (1, 2)])
def test_log_read_is_bounded_by_bytes(store: Store, spare_bytes: int, count: int) -> None:
    log = puts(1, 3)
    store.append(0, log)
    store.read(1, bytes_max=entry_bytes(log[0]) + entry_bytes(log[1]) + spare_bytes)
    assert store.replicators[PEER].only(EntriesRead)[0].entries == log[:count]


def test_log_read_returns_at_least_one_entry_however_large(store: Store) -> None:
    store.append(0, puts(1, 2))
    store.read(1, bytes_max=1)
    assert store.replicators[PEER].only(EntriesRead)[0].entries == puts(1, 1)


def test_log_read_of_truncated_entries_gets_no_reply(store: Store) -> None:
    store.append(0, puts(1, 5))
    store.truncate(2)
    store.read(4)
    store.read(3)
    assert [read.first for read in store.replicators[PEER].only(EntriesRead)] == [3]


def test_volatile_log_store_reports_writes_without_waiting_for_a_flush(store: Store) -> None:
    store.disk.needs_sync = lambda: False  # type: ignore[method-assign]  # a disk that is memory, for this test
    store.append(0, puts(1, 1))
    assert store.said() == [appended(1, 1, 1)]
    assert store.notes.told == []
