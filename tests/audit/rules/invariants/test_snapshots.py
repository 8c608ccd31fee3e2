"""A snapshot covers only committed, applied entries, and matches their state (Raft §7, §8)."""

from typing import Final

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from audit.rules.invariants import snapshots
from audit.rules.invariants.violations import Rule
from audit.rules.model import state_model
from audit.rules.model.facts import LoggedEntry
from tests.audit.rules.invariants.snapshot_facts import (
    HERE,
    LAST,
    LOG,
    ONE,
    Snapshotting,
    changes,
    instead,
    records,
    without,
    written,
)
from tests.sizes import sized

WRITES: Final = "w/0000000000000002"
SECOND_TERM: Final = "t/0000000000000004"


@pytest.fixture
def cluster() -> Snapshotting:
    return Snapshotting()


def test_audit_accepts_correct_saved_and_installed_snapshots(cluster: Snapshotting) -> None:
    cluster.saves(LAST)
    cluster.installs(LAST)
    assert cluster.broken == []


def test_audit_accepts_correct_incremental_snapshots(cluster: Snapshotting) -> None:
    for up_to in range(1, LAST + 1):
        cluster.saves(up_to, after=up_to - 1, first=up_to)
    assert cluster.broken == []


def test_audit_flags_second_snapshot_at_the_same_index(cluster: Snapshotting) -> None:
    cluster.saves(3)
    cluster.saves(3, ())
    assert cluster.broken == [Rule.SNAPSHOT_COMMITTED]


def test_audit_flags_snapshot_of_unapplied_entries(cluster: Snapshotting) -> None:
    cluster.applies("0002", 1, LOG[:3])
    cluster.saves(4, name="0002")
    assert cluster.broken == [Rule.SNAPSHOT_COMMITTED]
    assert cluster.said == "0002 takes a snapshot up to 4, but has applied 3"


@pytest.mark.parametrize("first", [0, 5])
def test_audit_flags_compaction_past_the_snapshot_or_backwards(cluster: Snapshotting, first: int) -> None:
    cluster.saves(3, first=first)
    assert cluster.broken == [Rule.SNAPSHOT_COMMITTED]


@pytest.mark.parametrize(
    ("told", "complaint"),
    [
        (without(records(LOG, LAST), "v/y"), "the key y, written at 3, is not updated"),
        (instead(records(LOG, LAST), "v/x", "1"), "the key x has the wrong value"),
        (instead(records(LOG, LAST), "v/x", "again"), "the key x has the wrong value"),
        ((*records(LOG, LAST), ("v/z", "1")), "the key z has the wrong value"),
        ((*records(LOG, LAST), ("v/y", None)), "the key y has the wrong value"),
        (without(records(LOG, LAST), SECOND_TERM), "the terms after 0 differ from the log"),
        (instead(records(LOG, LAST), SECOND_TERM, "2"), "the terms after 0 differ from the log"),
        (
            without(records(LOG, LAST), WRITES),
            "the write at 2 is missing from the deduplication records; "
            "the write at 3 is missing from the deduplication records",
        ),
        (
            instead(records(LOG, LAST), WRITES, '[[2,"0010","a"],[3,"0010","b"]]'),
            "the write at 5 is missing from the deduplication records",
        ),
        (
            (*records(LOG, LAST), ("w/x", '[[4,"0010","a"]]')),
            "the deduplication record w/x does not match the applied writes",
        ),
        (
            (*records(LOG, LAST), ("w/x", '[[6,"0010","a"]]')),
            "the deduplication record w/x does not match the applied writes",
        ),
        ((*records(LOG, LAST), ("w/x", "none")), "the record w/x is invalid"),
        ((*records(LOG, LAST), ("q/x", "")), "the record q/x is invalid"),
    ],
)
def test_audit_flags_snapshot_changes_that_differ_from_the_log(
    cluster: Snapshotting, told: tuple[tuple[str, str | None], ...], complaint: str
) -> None:
    cluster.saves(LAST, told)
    assert set(cluster.broken) == {Rule.SNAPSHOT_MATCHES_LOG}
    assert complaint in cluster.said


def test_audit_flags_deleting_a_deduplication_record_too_early(cluster: Snapshotting) -> None:
    cluster.saves(4)
    cluster.saves(5, (*changes(LOG, 4, 5), (WRITES, None)), after=4)
    assert cluster.broken == [Rule.SNAPSHOT_MATCHES_LOG]
    assert cluster.said.endswith(f"the deduplication record {WRITES} is deleted too early")


def test_audit_allows_deleting_a_deduplication_record_outside_the_window(
    cluster: Snapshotting, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(snapshots, "DEDUPLICATION_WINDOW", 2)
    cluster.saves(4)
    cluster.saves(5, (*changes(LOG, 4, 5), (WRITES, None)), after=4)
    assert cluster.broken == []


def test_audit_allows_snapshot_to_delete_a_deduplication_record_that_it_never_had(cluster: Snapshotting) -> None:
    """Changes that were held back are merged: it came and went between two snapshots."""
    cluster.saves(4, (*changes(LOG, 0, 4), ("w/0000000000000001", None)))
    assert cluster.broken == []


# --- all of a snapshot ---


@pytest.mark.parametrize(
    ("told", "complaint"),
    [
        (without(records(LOG, LAST), "v/y"), "there are 1 keys, but 2 were written"),
        (instead(records(LOG, LAST), "v/y", "3"), "the key y has the wrong value"),
        (without(records(LOG, LAST), "t/0000000000000001"), "the terms after 0 differ from the log"),
        (without(records(LOG, LAST), WRITES), "the write at 2 is missing from the deduplication records"),
    ],
)
def test_audit_requires_an_installed_snapshot_to_contain_the_whole_state(
    cluster: Snapshotting, told: tuple[tuple[str, str], ...], complaint: str
) -> None:
    cluster.installs(LAST, told)
    assert cluster.broken == [Rule.SNAPSHOT_MATCHES_LOG]
    assert complaint in cluster.said


def test_audit_requires_an_installed_snapshot_to_end_with_the_committed_term(cluster: Snapshotting) -> None:
    cluster.installs(LAST, term=2)
    assert cluster.broken == [Rule.SNAPSHOT_COMMITTED]


def test_audit_flags_installing_a_snapshot_of_uncommitted_entries() -> None:
    cluster = Snapshotting(LOG[:4])
    cluster.rules.snapshot_installed(cluster.replicas["0001"], 5, 3, records(LOG, 5), HERE)
    assert cluster.broken == [Rule.SNAPSHOT_COMMITTED]
    assert cluster.said.endswith("but the log is committed only up to 4")


def test_audit_flags_installing_a_snapshot_behind_the_applied_index(cluster: Snapshotting) -> None:
    cluster.installs(4, name=ONE)
    assert Rule.SNAPSHOT_COMMITTED in cluster.broken


def test_audit_allows_storage_to_install_a_snapshot_after_its_state_machine_moved_on(cluster: Snapshotting) -> None:
    cluster.rules.state_taken(cluster.replicas["0001"], 4, HERE)
    cluster.applies("0001", 5, LOG[4:])
    cluster.installs(4)
    assert cluster.broken == []


def test_audit_allows_storage_to_lag_its_state_machine_by_two_snapshots(cluster: Snapshotting) -> None:
    for last in (2, 4):
        cluster.rules.state_taken(cluster.replicas["0001"], last, HERE)
    for last in (2, 4):
        cluster.installs(last)
    assert cluster.broken == []


def test_audit_flags_state_machine_loading_an_older_snapshot(cluster: Snapshotting) -> None:
    cluster.rules.state_taken(cluster.replicas[ONE], 4, HERE)
    assert cluster.broken == [Rule.APPLIED_IN_ORDER]


def test_audit_flags_snapshot_install_that_drops_committed_entries() -> None:
    """A replica that has the snapshot's last entry keeps the entries after it (Raft §7)."""
    cluster = Snapshotting()
    cluster.installs(4, name="0002")
    assert cluster.broken == [Rule.COMMITTED_NOT_TRUNCATED]


# --- restarts ---


def test_audit_allows_restart_to_restore_a_snapshot_and_the_log_after_it(cluster: Snapshotting) -> None:
    cluster.saves(4)
    cluster.replicas[ONE].synced()
    cluster.comes_back(4, entries=LOG[4:])
    assert cluster.broken == []


def test_audit_allows_restart_to_restore_entries_that_the_snapshot_covers(cluster: Snapshotting) -> None:
    cluster.saves(4, first=3)
    cluster.replicas[ONE].synced()
    cluster.comes_back(4, first=3, entries=LOG[2:])
    assert cluster.broken == []


def test_audit_flags_durable_snapshot_lost_in_a_restart(cluster: Snapshotting) -> None:
    cluster.saves(4)
    cluster.replicas[ONE].synced()
    cluster.comes_back(3, entries=LOG[3:])
    assert cluster.broken == [Rule.RESTORED_AFTER_RESTART]


def test_audit_allows_restart_to_restore_the_last_synced_snapshot_instead_of_a_newer_one(cluster: Snapshotting) -> None:
    cluster.saves(3)
    cluster.replicas[ONE].synced()
    cluster.saves(4, after=3)
    cluster.comes_back(3, entries=LOG[3:])
    assert cluster.broken == []


def test_audit_flags_gap_between_restored_snapshot_and_log(cluster: Snapshotting) -> None:
    cluster.saves(4)
    cluster.replicas[ONE].synced()
    cluster.comes_back(4, first=6, entries=LOG[5:])
    assert Rule.RESTORED_AFTER_RESTART in cluster.broken


def test_audit_flags_restored_entries_that_differ_from_the_snapshot(cluster: Snapshotting) -> None:
    cluster.saves(4, first=3)
    cluster.replicas[ONE].synced()
    cluster.comes_back(4, first=3, entries=(written(1, "b", "y", "other"), *LOG[3:]))
    assert cluster.broken == [Rule.RESTORED_AFTER_RESTART]


def test_audit_flags_restored_snapshot_with_different_content(cluster: Snapshotting) -> None:
    cluster.saves(4)
    cluster.replicas[ONE].synced()
    cluster.comes_back(4, instead(records(LOG, 4), "v/x", "2"), entries=LOG[4:])
    assert cluster.broken == [Rule.SNAPSHOT_MATCHES_LOG]


# --- beside the actors' own ---


@given(
    log=st.lists(
        st.tuples(st.booleans(), st.sampled_from("abcdefgh"), st.sampled_from("xyz"), st.sampled_from("12")),
        min_size=1,
        max_size=40,
    ),
    cuts=st.sets(st.integers(1, 40)),
)
@settings(max_examples=sized(150), deadline=None)
def test_audit_accepts_the_snapshots_of_a_real_state_machine_for_any_log(
    log: list[tuple[bool, str, str, str]], cuts: set[int]
) -> None:
    term = 1
    entries: list[LoggedEntry] = []
    for begins, mid, key, value in log:
        term += begins
        entries.append(LoggedEntry(term=term) if begins else written(term, mid, key, value))
    cluster = Snapshotting(tuple(entries))
    before = 0
    for up_to in sorted(cut for cut in cuts if cut <= len(entries)):
        cluster.saves(up_to, changes(cluster.log, before, up_to))
        before = up_to
    cluster.installs(len(entries))
    assert cluster.broken == []


def test_audit_state_model_shortens_long_message_ids_as_snapshots_do() -> None:
    assert state_model.mid_in_snapshot("m" * 32) == "m" * 32
    assert len(state_model.mid_in_snapshot("m" * 33)) == 33
