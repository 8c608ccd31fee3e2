"""Elections: what a trail shows of votes and leaders, and what it must not show."""

import pytest

from audit.rules.invariants import Rule
from tests.audit.facts import Facts, entry


def test_audit_accepts_correct_elections() -> None:
    facts = Facts()
    facts.wins(0, 1, voters=(1,))
    facts.sends(0, "append", 1, term=1, commit_index=0)
    facts.wins(1, 2, voters=(0, 2))
    assert facts.broken() == []


def test_audit_flags_two_leaders_in_one_term() -> None:
    facts = Facts()
    facts.wins(0, 1, voters=(1,))
    facts.sends(2, "append", 1, "replicator/0001", term=1, commit_index=0)
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.ELECTION_SAFETY]
    assert found[0].sentence == "0000 and 0002 both lead term 1"
    assert found[0].places == ("0000.jsonl:6", "0002.jsonl:2")


def test_audit_counts_the_announcement_and_the_appends_of_one_leader_as_one_leader() -> None:
    facts = Facts()
    facts.wins(0, 1, voters=(1,))
    facts.sends(0, "append", 1, "replicator/0001", term=1, commit_index=0)
    facts.sends(0, "append", 2, term=1, commit_index=0)
    assert facts.broken() == []


def test_audit_flags_a_leader_without_the_votes_of_a_majority() -> None:
    facts = Facts(5)
    facts.wins(0, 1, voters=(1,))
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.ELECTED_BY_A_MAJORITY]
    assert found[0].sentence == "0000 leads term 1 with the votes of 0000, 0001, but needs 3"


def test_audit_flags_leader_without_any_vote() -> None:
    facts = Facts()
    facts.leads(0, 1)
    assert [each.sentence for each in facts.invariants().violations] == [
        "0000 leads term 1 with the votes of no replica, but needs 2"
    ]


def test_audit_counts_a_repeated_vote_once_towards_a_majority() -> None:
    facts = Facts(5)
    facts.saves(0, 1, 0)
    facts.votes(1, 0, 1)
    facts.votes(1, 0, 1)
    facts.leads(0, 1)
    assert facts.broken() == [Rule.ELECTED_BY_A_MAJORITY]


def test_audit_assumes_that_replicas_with_incomplete_trails_may_have_granted_votes() -> None:
    facts = Facts(5)
    facts.names.append("0005")  # it left no trail
    facts.killed.add(4)
    facts.wins(0, 1, voters=(1,))
    assert facts.broken() == []


@pytest.mark.parametrize(
    ("voter", "candidate", "is_allowed"),
    [([1, 1], [1], False), ([1, 2], [1, 1, 1], False), ([1, 1], [1, 1], True), ([1, 1, 1], [1, 2], True)],
)
def test_audit_compares_the_logs_at_each_vote_by_last_term_and_then_by_length(voter, candidate, is_allowed) -> None:
    facts = Facts()
    facts.appends(0, *map(entry, candidate))
    facts.appends(1, *map(entry, voter))
    facts.wins(0, 3, voters=(1,))
    assert facts.broken() == [Rule.ELECTION_RESTRICTION] * (not is_allowed)
    assert Rule.ELECTION_RESTRICTION in facts.invariants().examined


def test_audit_names_a_wrong_vote_that_elected_nobody_with_the_ends_of_both_logs() -> None:
    facts = Facts(5)
    facts.appends(1, entry(1), entry(1))
    facts.saves(0, 2, 0)
    facts.votes(1, 0, 2)
    (found,) = facts.invariants().violations
    assert found.sentence == (
        "0001 votes for 0000 in term 2, but its own log ends at index 2 of term 1, "
        "and the candidate's at index 0 of term 0"
    )
    assert found.places == ("0000.jsonl:2", "0001.jsonl:3")


def test_audit_allows_a_vote_that_leaves_after_the_entries_of_the_winner_have_arrived() -> None:
    facts = Facts()
    facts.wins(0, 1, voters=(1,))
    facts.saves(2, 1, 0)
    facts.appends(2, entry(1))
    facts.sends(2, "vote_reply", 0, "log_store", term=1, granted=True)
    assert facts.broken() == []


def test_audit_does_not_judge_a_vote_for_a_candidate_whose_log_is_unknown() -> None:
    facts = Facts()
    facts.appends(1, entry(1))
    facts.votes(1, 0, 2)
    assert facts.broken() == []
    assert Rule.ELECTION_RESTRICTION not in facts.invariants().examined


def test_audit_flags_saving_two_votes_in_one_term() -> None:
    facts = Facts()
    facts.saves(1, 1, 0)
    facts.saves(1, 1, 2)
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.ONE_VOTE]
    assert found[0].sentence == "0001 voted for 0000 and for 0002 in term 1"


def test_audit_flags_granting_two_votes_in_one_term() -> None:
    facts = Facts()
    facts.votes(1, 0, 1)
    facts.saves(1, 2, None)
    facts.sends(1, "vote_reply", 2, "log_store", term=1, granted=True)
    assert Rule.ONE_VOTE in facts.broken()


def test_audit_does_not_count_a_vote_refusal_as_a_vote() -> None:
    facts = Facts()
    facts.votes(1, 0, 1)
    facts.sends(1, "vote_reply", 2, term=1, granted=False)
    assert facts.broken() == []


def test_audit_allows_granting_the_same_vote_again() -> None:
    facts = Facts()
    facts.votes(1, 0, 1)
    facts.votes(1, 0, 1)
    facts.votes(1, 2, 2)
    assert facts.broken() == []


def test_audit_flags_a_vote_by_a_replica_that_lost_its_earlier_votes() -> None:
    facts = Facts()
    facts.opened(1, incarnation=2)
    facts.saves(1, 3, 0, incarnation=2)
    facts.saves(1, 4, 0, incarnation=2)
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.NO_VOTE_AFTER_DATA_LOSS]
    assert found[0].places == ("0001.2.jsonl:2",)


def test_audit_allows_a_replica_that_lost_its_votes_to_enter_new_terms() -> None:
    facts = Facts()
    facts.opened(1, incarnation=2)
    facts.saves(1, 3, None, incarnation=2)
    assert facts.broken() == []


def test_audit_allows_durable_replica_to_vote_after_a_restart() -> None:
    facts = Facts(storage="disk")
    facts.opened(1, incarnation=2, storage="disk")
    facts.saves(1, 3, 0, incarnation=2)
    assert facts.broken() == []


def test_audit_does_not_assume_that_a_replica_with_an_unreadable_trail_header_lost_its_state() -> None:
    facts = Facts()
    facts.saves(1, 3, 0, incarnation=2)
    assert facts.broken() == []


def test_audit_flags_two_votes_in_one_term_across_a_restart() -> None:
    facts = Facts(storage="disk")
    facts.opened(1, incarnation=2, storage="disk")
    facts.saves(1, 3, 0)
    facts.saves(1, 3, 2, incarnation=2)
    assert facts.broken() == [Rule.ONE_VOTE]
