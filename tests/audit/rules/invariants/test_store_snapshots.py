"""The snapshot of a Redis-serving node must match the records that the committed entries produce (Raft §7)."""

from typing import Final

import pytest

from audit.rules.invariants.violations import Rule
from audit.rules.model.facts import LoggedBatch, LoggedEntry
from kvstore.store.state import AppliedState
from messages.entry import Entry
from messages.ids import Term
from messages.kvstore.batch import Batch
from messages.snapshot import Change, Record
from tests.audit.rules.invariants.snapshot_facts import Snapshotting, instead, without


def changing(*changes: Change) -> LoggedEntry:
    return LoggedEntry(term=1, batch=LoggedBatch(changes=changes))


LOG: Final = (
    LoggedEntry(term=1),
    changing(("k/0.0/a", "s2::one"), ("k/0.0/b", "s2::two")),
    changing(("k/0.0/a", "s3::three"), ("k/1.0/a", "s3::else")),
    changing(("k/0.0/b", None)),
    changing(("g/1", "1"), ("k/1.1/c", "s5::new")),
    changing(("m/0.0/6.0/x", "1"), ("k/0.0/h", "h6::6.0"), ("k/0.0/set", "u6::6.1"), ("m/0.0/6.1/a", "")),
    changing(("k/0.0/renamed", "h7::6.0"), ("k/0.0/h", None), ("m/0.0/6.0/x", "2")),
    changing(("k/0.0/set", None), ("k/0.0/renamed", "h8::6.0"), ("m/0.0/f6.0/x", "5000")),
)
LAST: Final = len(LOG)


def changes(after: int, up_to: int) -> tuple[Change, ...]:
    """The changes that a correct store reports for a snapshot up to `up_to`, after one up to `after`."""
    store = AppliedState()
    told: tuple[Change, ...] = ()
    for index, each in enumerate(LOG[:up_to], start=1):
        changed = each.batch.changes if isinstance(each.batch, LoggedBatch) else ()
        store.apply(Entry(term=Term(each.term), batch=Batch(changes=changed, answers=())))
        if index in {after, up_to}:
            told = store.take_changes()
    return told


ALL: Final[tuple[Record, ...]] = tuple((name, content) for name, content in changes(0, LAST) if content is not None)


@pytest.fixture
def cluster() -> Snapshotting:
    return Snapshotting(LOG)


def test_audit_accepts_correct_incremental_store_snapshots(cluster: Snapshotting) -> None:
    for up_to in range(1, LAST + 1):
        cluster.saves(up_to, changes(up_to - 1, up_to), first=up_to)
    assert cluster.broken == []


def test_audit_allows_store_snapshot_to_hold_leftovers_of_a_flushed_database(cluster: Snapshotting) -> None:
    cluster.installs(LAST, ALL)
    cluster.installs(LAST, (*ALL, ("k/1.0/a", "s3::else")), name="0002")
    assert cluster.broken == []


def test_audit_allows_store_snapshot_to_hold_leftovers_of_a_deleted_key(cluster: Snapshotting) -> None:
    cluster.installs(LAST, (*ALL, ("m/0.0/6.1/a", "")))
    assert cluster.broken == []


@pytest.mark.parametrize(
    ("told", "complaint"),
    [
        (without(changes(0, LAST), "k/0.0/a"), "the record k/0.0/a is not updated"),
        (instead(changes(0, LAST), "k/0.0/a", "s2::one"), "the record k/0.0/a has the wrong content"),
        ((*changes(0, LAST), ("k/0.0/b", "s2::two")), "the record k/0.0/b has the wrong content"),
        ((*changes(0, LAST), ("k/0.0/c", "s2::two")), "the record k/0.0/c has the wrong content"),
        (without(changes(0, LAST), "m/0.0/6.0/x"), "the record m/0.0/6.0/x is not updated"),
        (instead(changes(0, LAST), "m/0.0/6.0/x", "1"), "the record m/0.0/6.0/x has the wrong content"),
    ],
)
def test_audit_flags_store_snapshot_changes_that_differ_from_the_log(
    cluster: Snapshotting, told: tuple[Change, ...], complaint: str
) -> None:
    cluster.saves(LAST, told)
    assert cluster.broken == [Rule.SNAPSHOT_MATCHES_LOG]
    assert complaint in cluster.said


@pytest.mark.parametrize("name", ["k/1.1/c", "m/0.0/6.0/x", "m/0.0/f6.0/x"])
def test_audit_flags_installed_store_snapshot_with_a_missing_record(cluster: Snapshotting, name: str) -> None:
    cluster.installs(LAST, without(ALL, name))
    assert cluster.broken == [Rule.SNAPSHOT_MATCHES_LOG]
    assert f"the record {name} is missing" in cluster.said
