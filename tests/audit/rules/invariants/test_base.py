"""Trails that start from snapshots: earlier commits are trusted, and everything after is checked."""

from typing import Final

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from audit.reading.records import DISK
from audit.rules.invariants import Rule
from audit.rules.invariants.replica import Replica
from audit.rules.invariants.rules import Rules
from audit.rules.invariants.violations import Violations
from audit.rules.model import state_model
from audit.rules.model.facts import Applied, HardState, LoggedEntry
from audit.rules.model.log_terms import LogTerms
from audit.rules.model.processes import ObservedProcesses
from tests.audit.facts import CLIENT, Facts, Json, chunk, entry
from tests.audit.rules.invariants.snapshot_facts import HERE, NAMES, changes, instead, records, without, written
from tests.audit.rules.invariants.snapshot_facts import LOG as SHORTER
from tests.sizes import sized

LOG: Final = (*SHORTER, written(3, "d", "z", "4"), written(3, "e", "y", "5"))
BASES: Final = (3, 5, 4)
"""The last index of the initial snapshots of 0000, 0001 and 0002."""


class RestoredCluster:
    """Three processes whose snapshots are from an earlier run; their logs go on to `end`."""

    def __init__(
        self,
        log: tuple[LoggedEntry, ...] = LOG,
        bases: tuple[int, ...] = BASES,
        *,
        end: int = 5,
        told: dict[int, tuple[tuple[str, str], ...]] | None = None,
        missing: tuple[str, ...] = (),
    ) -> None:
        self.log: Final = log
        self.bases: Final = bases
        self.violations: Final = Violations()
        self._witnesses: Final = ObservedProcesses(Replica, (*NAMES, *missing))
        self.rules: Final = Rules(self._witnesses, self.violations)
        self.replicas: Final = [self._witnesses.enter(name, 1) for name in NAMES]
        for number, (replica, base) in enumerate(zip(self.replicas, bases, strict=True)):
            replica.storage = DISK
            snapshot = (told or {}).get(number, records(log, base))
            self.rules.restored_snapshot(replica, base, log[base - 1].term, snapshot, True, HERE)  # as it is called
            self.rules.restored(replica, HardState(log[-1].term), base + 1, log[base:end], None, HERE)
            self.rules.started(replica, HERE)
            self.rules.state_taken(replica, base, HERE)

    def appends(self, number: int, *entries: LoggedEntry) -> None:
        """A storage keeps entries, durably."""
        self.rules.appended(self.replicas[number], entries, HERE)
        self.replicas[number].synced()

    def applies(self, number: int, first: int, *entries: LoggedEntry) -> None:
        """A state machine takes entries."""
        self.rules.applied(self.replicas[number], Applied(first=first, entries=entries), None, HERE)

    def goes_on(self, *numbers: int) -> None:
        """These store all of the log, and then apply it."""
        for number in numbers:
            self.appends(number, *self.log[5:])
        for number in numbers:
            self.applies(number, self.bases[number] + 1, *self.log[self.bases[number] :])

    def saves(self, number: int, up_to: int, told: tuple[tuple[str, str | None], ...] | None = None) -> None:
        """A storage is told what has changed since its snapshot."""
        made = changes(self.log, self.bases[number], up_to) if told is None else told
        self.rules.snapshot_saved(self.replicas[number], up_to, made, 1 + self.bases[number], HERE)

    @property
    def said(self) -> list[str]:
        """The messages of all violations."""
        return [violation.sentence for violation in self.violations.kept]

    @property
    def broken(self) -> list[Rule]:
        """The violated rules."""
        return [violation.rule for violation in self.violations.kept]


def test_audit_accepts_correct_replicas_starting_from_snapshots() -> None:
    cluster = RestoredCluster()
    cluster.goes_on(0, 1, 2)
    for number in range(3):
        cluster.saves(number, 8)
    assert cluster.said == []


@pytest.mark.parametrize("bases", [(3, 5, 4), (5, 4, 3), (4, 4, 4), (3, 4, 5)])
def test_audit_accepts_initial_snapshots_in_any_order_of_their_indexes(bases: tuple[int, int, int]) -> None:
    cluster = RestoredCluster(bases=bases)
    cluster.goes_on(0, 1, 2)
    for number in range(3):
        cluster.saves(number, 8)
    assert cluster.said == []


def test_audit_requires_equal_content_of_initial_snapshots_at_one_index() -> None:
    cluster = RestoredCluster(bases=(5, 5, 5), told={1: instead(records(LOG, 5), "v/x", "1")})
    assert cluster.said == ["in the snapshot of 0001 up to 5, the key x has the wrong value"]


def test_audit_requires_initial_snapshots_to_agree_on_terms() -> None:
    cluster = RestoredCluster(bases=(3, 5, 5), told={1: instead(records(LOG, 5), "t/0000000000000001", "2")})
    assert cluster.broken[0] == Rule.SNAPSHOT_MATCHES_LOG
    assert cluster.said[0] == "in the snapshot of 0001 up to 5, the terms differ from the log"


def test_audit_requires_an_initial_snapshot_to_contain_the_term_of_its_last_entry() -> None:
    cluster = RestoredCluster(bases=(5, 4, 3), told={0: without(records(LOG, 5), "t/0000000000000004")})
    assert cluster.said[0] == "in the snapshot of 0000 up to 5, the terms differ from the log"


def test_audit_checks_log_matching_between_replicas_that_start_from_different_snapshots() -> None:
    cluster = RestoredCluster()
    cluster.appends(0, *LOG[5:7])
    cluster.appends(1, LOG[5], written(3, "d", "z", "other"))
    assert cluster.broken == [Rule.LOG_MATCHING]


def test_audit_checks_log_matching_for_entries_before_the_first_snapshot_that_it_saw() -> None:
    """0000 is seen first, with its log after 5; the others show entry 5 later."""
    cluster = RestoredCluster(bases=(5, 4, 3))
    cluster.goes_on(0)
    assert cluster.broken == [Rule.COMMIT_BY_MAJORITY]
    other = RestoredCluster(bases=(5, 4, 4), end=4)
    other.appends(1, LOG[4])
    other.appends(2, written(3, "c", "x", "other"))
    assert other.broken == [Rule.LOG_MATCHING]


def test_audit_flags_applying_a_different_entry_after_an_initial_snapshot() -> None:
    cluster = RestoredCluster()
    cluster.goes_on(0, 1)
    cluster.applies(2, 5, LOG[4], written(3, "a", "x", "other"))
    assert cluster.broken == [Rule.STATE_MACHINE_SAFETY]


def test_audit_does_not_compare_entries_committed_before_the_trails_begin() -> None:
    cluster = RestoredCluster()
    cluster.applies(0, 4, LOG[3], written(3, "c", "x", "other"))
    assert cluster.said == []


def test_audit_requires_a_leader_to_have_the_entries_committed_before_the_trails_begin() -> None:
    cluster = RestoredCluster(bases=(5, 5, 3), end=3)
    cluster.rules.led(cluster.replicas[2], 4, HERE)
    assert Rule.LEADER_COMPLETENESS in cluster.broken


@pytest.mark.parametrize(
    ("told", "complaint"),
    [
        ((("v/z", "4"), ("v/x", "again"), ("v/y", "5")), "the key x has the wrong value"),
        ((("v/z", "4"),), "the key y, written at 8, is not updated"),
        ((("v/z", "4"), ("v/y", "5")), "the write at 7 is missing from the deduplication records"),
        (
            (("v/z", "4"), ("v/y", "5"), ("w/6", '[[6,"0010","a"]]')),
            "the deduplication record w/6 does not match the applied writes",
        ),
        ((("v/z", "4"), ("v/y", "5"), ("t/6", "3")), "the terms after 5 differ from the log"),
    ],
)
def test_audit_checks_snapshot_changes_after_the_initial_snapshot(
    told: tuple[tuple[str, str | None], ...], complaint: str
) -> None:
    """The write `a` was applied before the trails begin, and its repetition at 6 changes nothing."""
    cluster = RestoredCluster()
    cluster.goes_on(1, 2)
    cluster.saves(1, 8, told)
    (said,) = cluster.said
    assert complaint in said


def test_audit_checks_snapshot_changes_as_far_as_the_state_is_known() -> None:
    """0000 has a snapshot up to 3; what the entries 4 and 5 say is only known from that of 0001."""
    right = changes(LOG, 3, 5)
    for told, count in (
        (right, 0),
        (tuple(each for each in right if each[0][0] != "t"), 1),
        (tuple((name, "9" if name == "v/x" else content) for name, content in right), 1),
        (tuple(each for each in right if each[0][0] != "w"), 1),
    ):
        cluster = RestoredCluster(bases=(3, 5, 5))
        cluster.applies(0, 4, *LOG[3:5])
        cluster.saves(0, 5, told)
        assert len(cluster.said) == count, cluster.said


def test_audit_checks_a_snapshot_older_than_the_known_state_only_by_its_terms() -> None:
    cluster = RestoredCluster(bases=(5, 3, 3))
    cluster.applies(1, 4, LOG[3])
    cluster.saves(1, 4)
    assert cluster.said == []


def test_audit_allows_an_unseen_snapshot_to_come_from_a_replica_without_a_trail() -> None:
    cluster = RestoredCluster(bases=(3, 3, 3), end=3, missing=("0003",))
    cluster.rules.snapshot_installed(cluster.replicas[1], 5, 3, records(LOG, 5), HERE)
    assert cluster.said == []
    cluster.rules.snapshot_installed(cluster.replicas[2], 5, 3, instead(records(LOG, 5), "v/x", "1"), HERE)
    assert cluster.broken == [Rule.SNAPSHOT_MATCHES_LOG]


def test_audit_flags_unseen_snapshot_if_all_replicas_have_trails() -> None:
    cluster = RestoredCluster(bases=(3, 3, 3), end=3)
    cluster.rules.snapshot_installed(cluster.replicas[1], 5, 3, records(LOG, 5), HERE)
    assert cluster.broken == [Rule.SNAPSHOT_COMMITTED]


def test_audit_flags_truncating_applied_entries_below_another_replicas_initial_snapshot() -> None:
    cluster = RestoredCluster(bases=(3, 5, 5))
    cluster.applies(0, 4, *LOG[3:5])
    cluster.rules.truncated(cluster.replicas[0], 4, HERE)
    assert cluster.broken == [Rule.COMMITTED_NOT_TRUNCATED]


def test_audit_finds_a_wrong_snapshot_that_follows_a_restored_one_in_trail_records() -> None:
    facts = Facts(storage=DISK)
    state = (("t/0000000000000001", "1"), ("v/k", "one"), ("w/0000000000000002", f'[[2,"{CLIENT}","p1"]]'))
    back: Json = {"term": 1, "voted_for": "0000", "first": 3, "entries": [entry(1, "p2", "two")]}
    for node in range(3):
        facts.comes_back(node, back, snapshot=chunk(2, *state))
        facts.takes_chunk(node, chunk(2, *state), 1)
    for node in range(3):
        facts.applies(node, 3, entry(1, "p2", "two"))
    assert facts.broken() == []
    saved = {"last_included": 3, "changes": [("v/k", "one")], "first": 3}
    facts.did(0, "log_store", "storage", "save_snapshot", saved)
    assert facts.broken() == [Rule.SNAPSHOT_MATCHES_LOG]


# --- the model ---


def test_audit_state_model_allows_a_snapshot_to_forget_writes_outside_the_deduplication_window(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(state_model, "DEDUPLICATION_WINDOW", 2)
    model = state_model.StateModel()
    model.begin(5, {"x": "3"}, {5: 77}, {})
    assert [model.has_write(index, 77) for index in (2, 3, 4, 5, 6)] == [True, True, False, True, False]
    assert not model.has_write(5, 78)


def test_audit_model_of_log_terms_can_restart_at_a_snapshot() -> None:
    log = LogTerms()
    for term in (1, 1, 2):
        log.append(term)
    log.begin(9, {1: 1, 3: 2, 8: 5})
    assert (log.last_index, log.last_term, log.term_at(7), log.term_at(8)) == (9, 5, 2, 5)
    log.append(6)
    assert log.runs(7, 10) == [(8, 5), (10, 6)]


@given(
    log=st.lists(
        st.tuples(st.booleans(), st.sampled_from("abcdefgh"), st.sampled_from("xyz"), st.sampled_from("12")),
        min_size=3,
        max_size=30,
    ),
    cuts=st.lists(st.integers(1, 30), min_size=3, max_size=3),
)
@settings(max_examples=sized(150), deadline=None)
def test_audit_accepts_correct_replicas_for_any_initial_snapshots(
    log: list[tuple[bool, str, str, str]], cuts: list[int]
) -> None:
    term = 1
    entries: list[LoggedEntry] = [LoggedEntry(term=term)]
    for begins, mid, key, value in log:
        term += begins
        entries.append(LoggedEntry(term=term) if begins else written(term, mid, key, value))
    bases = [min(cut, len(entries)) for cut in cuts]
    cluster = RestoredCluster(tuple(entries), (bases[0], bases[1], bases[2]), end=max(bases))
    for number in range(3):
        cluster.appends(number, *entries[max(bases) :])
    for number, base in enumerate(bases):
        if base < len(entries):
            cluster.applies(number, base + 1, *entries[base:])
            cluster.saves(number, len(entries))
    assert cluster.said == []
