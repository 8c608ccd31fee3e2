"""Commits: what the state machines take."""

import pytest

from audit.rules.invariants import Rule
from tests.audit.facts import Facts, entry


def stored(*nodes: int, size: int = 3) -> Facts:
    """A leader's no-op and a put, stored by `nodes`; 0 leads term 1."""
    facts = Facts(size)
    facts.wins(0, 1, voters=tuple(range(1, size)))
    for node in nodes:
        facts.appends(node, entry(1), entry(1, "a"))
    return facts


def test_audit_accepts_correct_commit() -> None:
    facts = stored(0, 1)
    facts.applies(0, 1, entry(1), entry(1, "a"))
    facts.applies(1, 1, entry(1))
    facts.applies(1, 2, entry(1, "a"))
    assert facts.broken() == []


def test_audit_flags_replicas_applying_different_entries_at_one_index() -> None:
    facts = stored(0, 1)
    facts.applies(0, 1, entry(1), entry(1, "a"))
    facts.applies(1, 1, entry(1), entry(1, "b"))
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.STATE_MACHINE_SAFETY]
    assert found[0].sentence == "0001 applies a different entry at 2 than was applied before"
    assert found[0].places == ("0000.jsonl:10", "0001.jsonl:6")


def test_audit_does_not_claim_a_majority_for_a_second_entry_applied_at_one_index() -> None:
    facts = stored(0, 1)
    facts.applies(0, 1, entry(1), entry(1, "a"))
    assert Rule.COMMIT_BY_MAJORITY in facts.invariants().examined
    facts.appends(2, entry(1), entry(2))
    facts.applies(2, 1, entry(1), entry(2))
    assert Rule.COMMIT_BY_MAJORITY not in facts.invariants().examined


def test_audit_flags_applying_an_entry_other_than_the_stored_one() -> None:
    facts = stored(0, 1)
    facts.applies(0, 1, entry(1), entry(1, "b"))
    assert facts.broken() == [Rule.STATE_MACHINE_SAFETY]


@pytest.mark.parametrize("first", [1, 3])
def test_audit_flags_applying_an_entry_twice_or_out_of_order(first: int) -> None:
    facts = stored(0, 1, 2)
    facts.appends(0, entry(1, "b"))
    facts.appends(1, entry(1, "b"))
    facts.applies(0, 1, entry(1), entry(1, "a"), entry(1, "b"))
    facts.applies(1, 1, entry(1))
    facts.applies(1, first, entry(1) if first == 1 else entry(1, "b"))
    assert facts.broken() == [Rule.APPLIED_IN_ORDER]


def test_audit_requires_applying_to_start_at_the_first_entry() -> None:
    facts = stored(0, 1)
    facts.applies(0, 2, entry(1, "a"))
    assert facts.broken() == [Rule.APPLIED_IN_ORDER]


def test_audit_flags_a_commit_without_a_majority() -> None:
    facts = stored(0)
    facts.applies(0, 1, entry(1), entry(1, "a"))
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.COMMIT_BY_MAJORITY]
    assert found[0].sentence == "0000 applies up to 2, an entry of term 1, which is stored by 0000, but needs 2"


def test_audit_flags_commit_of_an_entry_that_no_replica_stored() -> None:
    facts = Facts()
    facts.applies(0, 1, entry(1))
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.COMMIT_BY_MAJORITY]
    assert found[0].sentence == "0000 applies up to 1, an entry of term 1, which is stored by no replica, but needs 2"


def test_audit_flags_commit_of_an_entry_stored_only_with_another_term() -> None:
    facts = stored(0, 1)
    facts.applies(1, 1, entry(2))
    assert facts.broken() == [Rule.COMMIT_BY_MAJORITY]


def test_audit_does_not_take_a_read_sent_to_the_state_machine_for_a_commit() -> None:
    facts = Facts()
    facts.took(0, "state_machine", "Read", {"requests": [], "leader": "0000"}, ("consensus", 1))
    found = facts.invariants()
    assert (found.violations, found.unchecked) == ((), ())


def test_audit_does_not_count_entry_of_another_term_towards_a_commit_majority() -> None:
    facts = stored(0)
    facts.appends(1, entry(1), entry(2))
    facts.applies(0, 1, entry(1), entry(1, "a"))
    assert facts.broken() == [Rule.COMMIT_BY_MAJORITY]


def test_audit_does_not_count_truncated_entry_towards_a_commit_majority() -> None:
    facts = stored(0, 1)
    facts.truncates(1, 1)
    facts.applies(0, 1, entry(1), entry(1, "a"))
    assert facts.broken() == [Rule.COMMIT_BY_MAJORITY]


def test_audit_does_not_count_unsynced_entry_towards_a_commit_majority() -> None:
    facts = stored(0, 1)
    facts.syncs(0)
    facts.syncs(1)
    facts.appends(0, entry(1, "b"))
    facts.appends(1, entry(1, "b"))
    facts.syncs(0)
    facts.applies(0, 1, entry(1), entry(1, "a"))
    facts.applies(0, 3, entry(1, "b"))
    assert facts.broken() == [Rule.COMMIT_BY_MAJORITY]


def test_audit_flags_a_leader_that_commits_an_older_term_by_counting_replicas() -> None:
    facts = stored(0, 1)
    facts.wins(0, 2, voters=(1, 2))
    facts.applies(0, 1, entry(1), entry(1, "a"))
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.COMMIT_OWN_TERM]
    assert found[0].sentence == "0000, leading term 2, commits up to 2, an entry of term 1"


def test_audit_accepts_a_leader_that_commits_an_older_term_with_an_entry_of_its_own() -> None:
    facts = stored(0, 1)
    facts.wins(0, 2, voters=(1, 2))
    facts.appends(0, entry(2))
    facts.appends(1, entry(2))
    facts.applies(0, 1, entry(1), entry(1, "a"), entry(2))
    assert facts.broken() == []


def test_audit_allows_a_follower_to_commit_an_older_term_by_itself() -> None:
    facts = stored(0, 1)
    facts.wins(0, 2, voters=(1, 2))
    facts.applies(1, 1, entry(1), entry(1, "a"))
    assert facts.broken() == []


def test_audit_checks_the_own_term_commit_rule_by_the_role_at_commit_time_not_apply_time() -> None:
    facts = stored(0, 1)
    told = facts.took(0, "consensus", "Inbound", {"peers": [], "requests": [], "at": 0.0})
    facts.wins(0, 2, voters=(1, 2))
    facts.takes_apply(0, 1, entry(1), entry(1, "a"), by=told)
    assert facts.broken() == []


def test_audit_applies_the_own_term_commit_rule_to_a_leader_that_has_since_stepped_down() -> None:
    facts = stored(0, 1)
    facts.wins(0, 2, voters=(1, 2))
    told = facts.took(0, "consensus", "Inbound", {"peers": [], "requests": [], "at": 0.0})
    facts.follows(0, 3)
    facts.takes_apply(0, 1, entry(1), entry(1, "a"), by=told)
    assert facts.broken() == [Rule.COMMIT_OWN_TERM]


def test_audit_allows_a_commit_as_follower_in_the_step_that_deposes_a_leader() -> None:
    facts = stored(0, 1)
    facts.wins(0, 2, voters=(1, 2))
    told = facts.follows(0, 3)
    facts.takes_apply(0, 1, entry(1), entry(1, "a"), by=told)
    assert facts.broken() == []


def test_audit_applies_the_own_term_commit_rule_in_the_step_that_elects_a_leader() -> None:
    facts = stored(0, 1)
    facts.votes(1, 0, 2)
    facts.saves(0, 2, 0)
    told = facts.leads(0, 2)
    facts.takes_apply(0, 1, entry(1), entry(1, "a"), by=told)
    assert facts.broken() == [Rule.COMMIT_OWN_TERM]


def test_audit_does_not_treat_a_commit_between_two_step_downs_as_a_leaders_commit() -> None:
    facts = stored(0, 1)
    facts.wins(0, 2, voters=(1, 2))
    facts.follows(0, 3)
    told = facts.took(0, "consensus", "Inbound", {"peers": [], "requests": [], "at": 0.0})
    facts.follows(0, 4)
    facts.takes_apply(0, 1, entry(1), entry(1, "a"), by=told)
    assert facts.broken() == []


@pytest.mark.parametrize("by", [None, ("log_store", 99)])
def test_audit_own_term_commit_rule_ignores_an_apply_not_sent_by_consensus(by: tuple[str, int] | None) -> None:
    facts = stored(0, 1)
    facts.wins(0, 2, voters=(1, 2))
    facts.took(0, "state_machine", "Apply", {"first": 1, "entries": [entry(1)]}, by)
    assert facts.broken() == []


def test_audit_flags_later_leader_without_a_committed_entry() -> None:
    facts = stored(0, 1)
    facts.applies(0, 1, entry(1), entry(1, "a"))
    facts.wins(2, 2, voters=(0, 1))
    found = facts.invariants().violations
    assert [each.rule for each in found] == [*[Rule.ELECTION_RESTRICTION] * 2, Rule.LEADER_COMPLETENESS]
    assert found[-1].sentence == (
        "0002 was elected in term 2 without the entry of term 1 at 1, which was committed before that term"
    )


def test_audit_accepts_later_leader_with_all_committed_entries() -> None:
    facts = stored(0, 1)
    facts.applies(0, 1, entry(1), entry(1, "a"))
    facts.wins(1, 2, voters=(0, 2))
    assert facts.broken() == []


def test_audit_flags_later_leader_with_a_different_entry_at_a_committed_index() -> None:
    facts = stored(0, 1)
    facts.appends(2, entry(1), entry(2))
    facts.applies(0, 1, entry(1), entry(1, "a"))
    facts.wins(2, 3, voters=(0, 1))
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.LEADER_COMPLETENESS]
    assert "term 1 at 2" in found[0].sentence


def test_audit_checks_leader_completeness_for_a_commit_seen_after_the_election() -> None:
    facts = stored(0, 1)
    facts.wins(2, 2, voters=(1,))
    facts.applies(0, 1, entry(1), entry(1, "a"))
    assert facts.broken() == [Rule.ELECTION_RESTRICTION, Rule.LEADER_COMPLETENESS]


def test_audit_does_not_require_a_leader_to_have_entries_committed_in_a_later_term() -> None:
    facts = Facts()
    facts.wins(2, 2, voters=(0,))
    facts.appends(1, entry(1), entry(1, "a"))
    facts.says(1, "term.advanced", term=2, previous=1)
    facts.appends(2, entry(2))
    facts.truncates(1, 0)
    facts.appends(1, entry(2))
    facts.applies(2, 1, entry(2))
    facts.applies(1, 1, entry(2))
    assert facts.broken() == []


def test_audit_does_not_require_a_leader_seen_late_to_have_entries_of_a_later_term() -> None:
    facts = Facts()
    facts.saves(2, 2, 2)
    facts.votes(1, 2, 2)
    facts.wins(0, 3, voters=(1,))
    facts.appends(0, entry(3))
    facts.appends(1, entry(3))
    facts.applies(0, 1, entry(3))
    facts.leads(2, 2)
    assert facts.broken() == []


def test_audit_checks_leader_completeness_for_a_leader_known_only_by_its_appends() -> None:
    facts = stored(0, 1)
    facts.applies(0, 1, entry(1), entry(1, "a"))
    facts.votes(0, 2, 2)
    facts.saves(2, 2, 2)
    facts.sends(2, "append", 1, term=2, commit_index=0)
    assert facts.broken() == [Rule.LEADER_COMPLETENESS]
