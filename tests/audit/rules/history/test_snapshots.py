"""The history check for replicas that start from snapshots (Raft §7)."""

from typing import Final

from audit.rules.invariants import Rule
from tests.audit.facts import Facts, Json, chunk, entry
from tests.audit.rules.history.request_facts import get, put

VALUE: Final = ("v/k", "old")
TERMS: Final = ("t/0000000000000001", "1")
NOTHING: Final[Json] = {"term": 1, "voted_for": None, "first": 5, "entries": [], "disks": []}


def restored(facts: Facts, node: int = 0, incarnation: int = 1) -> None:
    """Start a process from a snapshot and one entry after it, and apply that entry."""
    own = {**NOTHING, "entries": [entry(1, "p5", "new")]}
    facts.comes_back(node, own, incarnation, snapshot=chunk(4, TERMS, VALUE))


def installed(facts: Facts, node: int, value: str = "old") -> int:
    """A replica takes a leader's snapshot; in which delivery of Consensus."""
    told = facts.took(node, "consensus", "Inbound", {"peers": [], "requests": [], "at": facts.at})
    facts.takes_chunk(node, chunk(4, TERMS, offset=0, done=False), told)
    facts.takes_chunk(node, chunk(4, ("v/k", value), offset=1), told)
    return told


def test_audit_accepts_a_read_of_a_value_from_the_initial_snapshot() -> None:
    facts = Facts()
    restored(facts)
    get(facts, 0, "g1", "old")
    facts.applies(0, 5, entry(1, "p5", "new"))
    get(facts, 0, "g2", "new")
    assert facts.history_violations() == []


def test_audit_flags_a_read_of_a_value_absent_from_the_initial_snapshot() -> None:
    facts = Facts()
    restored(facts)
    get(facts, 0, "g1", "other")
    assert facts.history_violations() == [Rule.LINEARIZABLE]


def test_audit_flags_a_read_that_goes_back_to_an_overwritten_snapshot_value() -> None:
    facts = Facts()
    restored(facts)
    put(facts, 0, "p6", 6, "newest")
    get(facts, 0, "g1", "newest")
    get(facts, 0, "g2", "old")
    get(facts, 0, "g3", "newest")
    assert facts.history_violations() == [Rule.LINEARIZABLE]


def test_audit_flags_a_stale_read_after_a_snapshot_restore_if_the_earlier_trail_is_complete() -> None:
    """Its trail is there, and shows all that was asked."""
    facts = Facts()
    put(facts, 0, "p1", 1, "one")
    facts.opened(0, incarnation=2)
    restored(facts, incarnation=2)
    get(facts, 0, "g1", "old")
    assert facts.history_violations() == [Rule.LINEARIZABLE]


def test_audit_adds_no_operations_to_the_history_for_snapshot_keys_that_are_never_read() -> None:
    facts = Facts()
    restored(facts)
    assert facts.history().operations() == []


def test_audit_accepts_a_read_from_the_snapshot_of_a_leader_without_a_trail() -> None:
    facts = Facts()
    facts.names.append("0003")
    installed(facts, 0)
    get(facts, 0, "g1", "old")
    assert facts.history_violations() == []


def test_audit_flags_a_forged_snapshot_value_although_a_replica_was_killed() -> None:
    """What was committed is applied by others, too."""
    facts = Facts()
    facts.killed.add(2)
    facts.asks(2, "get", "g0")
    installed(facts, 0, "forged")
    get(facts, 0, "g1", "forged")
    assert facts.history_violations() == [Rule.LINEARIZABLE]


def test_audit_flags_unwritten_snapshot_value_if_trails_are_complete() -> None:
    facts = Facts()
    installed(facts, 0, "forged")
    get(facts, 0, "g1", "forged")
    assert facts.history_violations() == [Rule.LINEARIZABLE]


def answered_behind_a_snapshot(facts: Facts, *, others_apply: bool = False) -> None:
    """A replica was asked for a put, and finds it included in the snapshot of the next leader."""
    facts.asks(0, "put", "p5", "v")
    facts.asks(0, "put", "p1", "old")
    if others_apply:
        facts.applies(1, 1, entry(1, "p1", "old"))
    installed(facts, 0)
    facts.answers(0, "ok", "p1")
    facts.applies(0, 5, entry(1, "p5"))


def test_audit_accepts_an_acknowledged_put_in_a_snapshot_if_a_replica_applied_it() -> None:
    facts = Facts()
    answered_behind_a_snapshot(facts, others_apply=True)
    assert facts.history_violations() == []


def test_audit_flags_an_acknowledged_put_that_no_replica_applied_despite_a_snapshot() -> None:
    facts = Facts()
    answered_behind_a_snapshot(facts)
    assert facts.history_violations() == [Rule.OK_MEANS_COMMITTED]


def test_audit_excuses_an_unapplied_acknowledged_put_only_within_the_snapshot_of_an_unrecorded_leader() -> None:
    facts = Facts()
    facts.names.append("0003")
    answered_behind_a_snapshot(facts)
    assert facts.history_violations() == []
    facts.asks(0, "put", "p6", "v")
    facts.answers(0, "ok", "p6")
    facts.applies(0, 6, entry(1))
    assert facts.history_violations() == [Rule.OK_MEANS_COMMITTED]
