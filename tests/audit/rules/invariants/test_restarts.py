"""Durable state must be restored after a restart, and the restored state replaces what was known."""

from typing import Final

import pytest

from audit.reading.records import DISK
from audit.rules.invariants.replica import Replica
from audit.rules.invariants.rules import Rules
from audit.rules.invariants.violations import Rule, Violations
from audit.rules.model.facts import Applied, HardState, LoggedEntry, Sent
from audit.rules.model.processes import ObservedProcesses
from simulator.virtual.world.monitor import Step
from tests.audit.facts import Facts, entry

NAMES: Final = ("0000", "0001", "0002")
HERE: Final = Step(1)


class Restarting:
    """Three replicas with disks, of which 0001 is restarted."""

    def __init__(self) -> None:
        self.violations = Violations()
        self.witnesses = ObservedProcesses(Replica, NAMES, sees_all=True)
        self.rules = Rules(self.witnesses, self.violations)
        self.replicas = {name: self.begun(name, 1) for name in NAMES}

    def begun(self, name: str, incarnation: int) -> Replica:
        replica = self.witnesses.enter(name, incarnation)
        replica.storage = DISK
        return replica

    def synced(self, *terms: int, term: int, vote: str | None = None, name: str = "0001") -> None:
        """A replica makes durable a term, a vote and entries of these terms."""
        replica = self.replicas[name]
        self.rules.saved(replica, HardState(term, vote), HERE)
        self.rules.appended(replica, log(*terms), HERE)
        replica.synced()

    def comes_back(self, *terms: int, term: int, vote: str | None = None, disk: str | None = None) -> Replica:
        """Restart 0001 with this state."""
        replica = self.replicas["0001"] = self.begun("0001", 2)
        self.rules.restored(replica, HardState(term, vote), 1, log(*terms), disk, HERE)
        self.rules.started(replica, HERE)
        return replica

    @property
    def broken(self) -> list[Rule]:
        """The violated rules."""
        return [violation.rule for violation in self.violations.kept]


def log(*terms: int) -> tuple[LoggedEntry, ...]:
    return tuple(LoggedEntry(term=term) for term in terms)


def test_audit_accepts_restoring_all_durable_state() -> None:
    cluster = Restarting()
    cluster.synced(1, 1, 2, term=3, vote="0002")
    cluster.comes_back(1, 1, 2, term=3, vote="0002")
    assert cluster.broken == []


def test_audit_allows_restart_to_restore_more_than_was_known_to_be_durable() -> None:
    """A transaction can be on disk without having been acknowledged."""
    cluster = Restarting()
    cluster.synced(1, term=3)
    cluster.comes_back(1, 3, term=4, vote="0001")
    assert cluster.broken == []


@pytest.mark.parametrize(
    ("terms", "term", "vote"),
    [
        ((1, 1, 2), 2, "0002"),  # an older term
        ((1, 1, 2), 3, None),  # no vote
        ((1, 1, 2), 3, "0000"),  # another one
        ((1, 1), 3, "0002"),  # fewer entries
        ((), 3, "0002"),  # none
    ],
)
def test_audit_flags_durable_state_lost_in_a_restart(terms: tuple[int, ...], term: int, vote: str | None) -> None:
    cluster = Restarting()
    cluster.synced(1, 1, 2, term=3, vote="0002")
    cluster.comes_back(*terms, term=term, vote=vote)
    assert Rule.RESTORED_AFTER_RESTART in cluster.broken


def test_audit_flags_restoring_a_different_log_of_the_same_length() -> None:
    cluster = Restarting()
    cluster.synced(1, 1, 2, term=3)
    cluster.comes_back(1, 1, 3, term=3)
    assert cluster.broken == [Rule.RESTORED_AFTER_RESTART]


def test_audit_allows_unsynced_state_to_be_lost_in_a_restart() -> None:
    cluster = Restarting()
    cluster.synced(1, term=1)
    cluster.rules.saved(cluster.replicas["0001"], HardState(5, "0000"), HERE)
    cluster.rules.appended(cluster.replicas["0001"], log(5), HERE)
    cluster.comes_back(1, term=1)
    assert cluster.broken == []


def test_audit_flags_second_vote_in_a_term_after_a_restart() -> None:
    cluster = Restarting()
    cluster.synced(term=3, vote="0002")
    replica = cluster.comes_back(term=3, vote="0002")
    vote = Sent(type="vote_reply", src="0001", dst="0000", term=3, granted=True)
    cluster.rules.saved(replica, HardState(3, "0000"), HERE)
    replica.synced()
    cluster.rules.sent(replica, "log_store", vote, HERE)
    assert set(cluster.broken) == {Rule.ONE_VOTE}


def test_audit_does_not_count_an_unsynced_vote_lost_in_a_restart() -> None:
    cluster = Restarting()
    cluster.synced(term=3)
    cluster.rules.saved(cluster.replicas["0001"], HardState(4, "0001"), HERE)
    replica = cluster.comes_back(term=3)
    cluster.rules.saved(replica, HardState(4, "0000"), HERE)
    assert cluster.broken == []


def test_audit_counts_a_restored_log_once_towards_a_majority() -> None:
    """The process that is gone stores nothing any more; the one that took its place does."""
    cluster = Restarting()
    cluster.synced(1, term=1)
    cluster.comes_back(1, term=1)
    cluster.rules.applied(cluster.replicas["0001"], Applied(first=1, entries=log(1)), None, HERE)
    assert cluster.broken == [Rule.COMMIT_BY_MAJORITY]
    cluster = Restarting()
    cluster.synced(1, term=1)
    cluster.synced(1, term=1, name="0000")
    cluster.comes_back(1, term=1)
    cluster.rules.applied(cluster.replicas["0001"], Applied(first=1, entries=log(1)), None, HERE)
    assert cluster.broken == []


def test_audit_finds_state_lost_in_a_restart_in_trail_records() -> None:
    facts = Facts(storage=DISK)
    facts.saves(1, 4, 2)
    facts.appends(1, entry(1), entry(4))
    facts.syncs(1)
    back = {"term": 3, "voted_for": None, "first": 1, "entries": [entry(1)]}
    facts.opened(1, incarnation=2, storage=DISK)
    facts.comes_back(1, back, incarnation=2)
    assert set(facts.broken()) == {Rule.RESTORED_AFTER_RESTART}


def test_audit_accepts_replica_starting_from_the_data_of_an_earlier_run() -> None:
    facts = Facts(storage=DISK)
    for node in range(3):
        facts.comes_back(node, {"term": 3, "voted_for": None, "first": 1, "entries": [entry(1), entry(3)]})
    facts.applies(0, 1, entry(1), entry(3))
    assert facts.broken() == []
