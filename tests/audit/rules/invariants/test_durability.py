"""Sent messages are checked against durable storage, and terms and commit indexes only grow."""

import pytest

from audit.rules.invariants import Rule
from tests.audit.facts import Facts, entry


def acknowledges(facts: Facts, node: int, match_index: int, term: int, commit_index: int = 0) -> None:
    """An acknowledgement leaves the log store."""
    facts.sends(node, "append_accepted", 0, "log_store", term=term, match_index=match_index, commit_index=commit_index)


def test_audit_flags_granting_an_unsaved_vote() -> None:
    facts = Facts()
    facts.saves(1, 2, None)
    facts.sends(1, "vote_reply", 0, "log_store", term=2, granted=True)
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.DURABLE_BEFORE_REPLY]
    assert found[0].sentence == "0001 gives 0000 its vote of term 2, but its storage holds term 2 and no vote"


@pytest.mark.parametrize(("term", "vote", "also"), [(1, 0, []), (2, 2, [Rule.ONE_VOTE])])
def test_audit_flags_granting_a_vote_saved_for_another_term_or_candidate(
    term: int, vote: int, also: list[Rule]
) -> None:
    facts = Facts()
    facts.saves(1, term, vote)
    facts.sends(1, "vote_reply", 0, "log_store", term=2, granted=True)
    found = facts.invariants().violations
    assert [each.rule for each in found] == [*also, Rule.DURABLE_BEFORE_REPLY]
    assert found[-1].sentence.endswith(f"its storage holds term {term} and a vote for 000{vote}")


def test_audit_accepts_late_vote_reply_if_the_vote_was_saved_earlier() -> None:
    facts = Facts()
    facts.saves(1, 1, 0)
    facts.saves(1, 2, None)
    facts.sends(1, "vote_reply", 0, "log_store", term=1, granted=True)
    assert facts.broken() == []


def test_audit_does_not_require_a_vote_refusal_to_be_saved() -> None:
    facts = Facts()
    facts.sends(1, "vote_reply", 0, term=2, granted=False)
    assert facts.broken() == []


def test_audit_flags_requesting_votes_before_saving_the_own_vote() -> None:
    facts = Facts()
    facts.sends(1, "request_vote", 0, term=1, last_log_index=0, last_log_term=0)
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.DURABLE_BEFORE_REPLY]
    assert found[0].sentence == "0001 asks 0000 for its vote of term 1, but its storage holds term 0 and no vote"


def test_audit_accepts_requesting_votes_after_saving_the_own_vote() -> None:
    facts = Facts()
    facts.saves(1, 1, 1)
    facts.sends(1, "request_vote", 0, term=1, last_log_index=0, last_log_term=0)
    assert facts.broken() == []


def test_audit_flags_acknowledging_unstored_entries() -> None:
    facts = Facts()
    facts.saves(1, 1, 0)
    facts.appends(1, entry(1))
    acknowledges(facts, 1, 1, term=1)
    assert facts.broken() == []
    acknowledges(facts, 1, 2, term=1)
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.DURABLE_BEFORE_REPLY]
    assert found[0].sentence == "0001 acknowledges entries up to 2 in term 1, but its storage holds them only up to 1"


def test_audit_flags_acknowledging_entries_in_an_unsaved_term() -> None:
    facts = Facts()
    facts.appends(1, entry(1))
    acknowledges(facts, 1, 1, term=1)
    assert facts.broken() == [Rule.DURABLE_BEFORE_REPLY]


def test_audit_does_not_check_acknowledgement_of_a_past_term() -> None:
    facts = Facts()
    facts.saves(1, 1, 0)
    facts.appends(1, entry(1))
    facts.saves(1, 2, None)
    facts.truncates(1, 0)
    acknowledges(facts, 1, 1, term=1)
    assert facts.broken() == []


def test_audit_flags_granting_an_unsynced_vote() -> None:
    facts = Facts(storage="disk")
    facts.saves(1, 1, 0)
    facts.sends(1, "vote_reply", 0, "log_store", term=1, granted=True)
    assert facts.broken() == [Rule.DURABLE_BEFORE_REPLY]


def test_audit_accepts_acknowledging_a_synced_vote_and_synced_entries() -> None:
    facts = Facts(storage="disk")
    facts.saves(1, 1, 0)
    facts.appends(1, entry(1))
    facts.syncs(1)
    facts.sends(1, "vote_reply", 0, "log_store", term=1, granted=True)
    acknowledges(facts, 1, 1, term=1)
    assert facts.broken() == []


def test_audit_flags_acknowledging_unsynced_entries() -> None:
    facts = Facts(storage="disk")
    facts.saves(1, 1, 0)
    facts.syncs(1)
    facts.appends(1, entry(1))
    acknowledges(facts, 1, 1, term=1)
    assert facts.broken() == [Rule.DURABLE_BEFORE_REPLY]


def test_audit_flags_acknowledging_entries_rewritten_since_the_sync() -> None:
    facts = Facts(storage="disk")
    facts.saves(1, 1, 0)
    facts.appends(1, entry(1), entry(1))
    facts.syncs(1)
    facts.truncates(1, 1)
    facts.appends(1, entry(1, "a"))
    acknowledges(facts, 1, 2, term=1)
    assert Rule.DURABLE_BEFORE_REPLY in facts.broken()


def test_audit_flags_saving_a_lower_term() -> None:
    facts = Facts()
    facts.saves(1, 2, None)
    facts.saves(1, 2, 0)
    assert facts.broken() == []
    facts.saves(1, 1, None)
    assert facts.broken() == [Rule.TERM_MONOTONIC]


def test_audit_flags_advancing_to_a_term_that_is_not_newer() -> None:
    facts = Facts()
    facts.says(1, "term.advanced", term=3, previous=0)
    facts.says(1, "term.advanced", term=2, previous=3)
    facts.says(1, "term.advanced", term=4, previous=3)
    assert facts.broken() == [Rule.TERM_MONOTONIC]
    facts.says(1, "term.advanced", term=4, previous=4)
    assert facts.broken() == [Rule.TERM_MONOTONIC, Rule.TERM_MONOTONIC]


def test_audit_flags_actor_sending_a_lower_term_than_before() -> None:
    facts = Facts()
    facts.sends(1, "pre_vote", 0, term=3, last_log_index=0, last_log_term=0)
    facts.sends(1, "leader_check", 0, term=2)
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.TERM_MONOTONIC]
    assert found[0].sentence == "consensus of 0001 sends leader_check of term 2 after term 3"
    assert found[0].places == ("0001.jsonl:2", "0001.jsonl:3")


def test_audit_allows_one_actor_to_send_an_older_term_than_another_actor_of_its_node() -> None:
    facts = Facts()
    facts.saves(1, 3, None)
    facts.sends(1, "pre_vote", 0, term=3, last_log_index=0, last_log_term=0)
    acknowledges(facts, 1, 0, term=2)
    assert facts.broken() == []


def test_audit_flags_actor_sending_a_lower_commit_index_than_before() -> None:
    facts = Facts()
    facts.saves(1, 1, None)
    for commit_index in (0, 4, 4):
        acknowledges(facts, 1, 0, term=1, commit_index=commit_index)
    assert facts.broken() == []
    acknowledges(facts, 1, 0, term=1, commit_index=3)
    assert facts.broken() == [Rule.COMMIT_INDEX_MONOTONIC]
