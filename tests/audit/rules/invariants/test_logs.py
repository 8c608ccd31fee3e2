"""Logs: what the storages were told, compared across replicas."""

from audit.rules.invariants import Rule
from tests.audit.facts import Facts, entry


def test_audit_accepts_equal_logs() -> None:
    facts = Facts()
    for node in range(3):
        facts.appends(node, entry(1), entry(1, "a"))
        facts.appends(node, entry(2))
    assert facts.broken() == []


def test_audit_allows_logs_to_differ_at_an_index_if_the_terms_differ() -> None:
    facts = Facts()
    facts.appends(0, entry(1), entry(1, "a"))
    facts.appends(1, entry(1), entry(2, "b"))
    facts.appends(2, entry(1), entry(2, "b"))
    facts.truncates(0, 1)
    facts.appends(0, entry(2, "b"))
    assert facts.broken() == []


def test_audit_reports_different_entries_with_one_index_and_term_as_a_log_matching_violation() -> None:
    facts = Facts()
    facts.appends(0, entry(1), entry(1, "a"))
    facts.appends(1, entry(1))
    facts.appends(1, entry(1, "b"))
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.LOG_MATCHING]
    assert found[0].sentence == "0001 writes a different entry of term 1 at 2 than was seen before"
    assert found[0].places == ("0000.jsonl:2", "0001.jsonl:3")


def test_audit_checks_log_matching_for_every_term_seen_at_an_index() -> None:
    facts = Facts()
    facts.appends(0, entry(1, "a"))
    facts.appends(1, entry(2, "b"))
    facts.appends(2, entry(2, "c"))
    assert facts.broken() == [Rule.LOG_MATCHING]


def test_audit_reports_different_predecessors_of_one_entry_as_a_log_matching_violation() -> None:
    facts = Facts()
    facts.appends(0, entry(1), entry(3))
    facts.appends(1, entry(2), entry(3))
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.LOG_MATCHING]
    assert found[0].sentence == (
        "0001 writes the entry of term 3 at 2 after one of term 2, but it previously followed one of term 1"
    )


def test_audit_flags_leader_truncating_its_log() -> None:
    facts = Facts()
    facts.appends(0, entry(1), entry(1, "a"))
    facts.wins(0, 2, voters=(1,))
    facts.truncates(0, 1)
    assert facts.broken() == [Rule.LEADER_APPEND_ONLY]


def test_audit_allows_former_leader_to_truncate_its_log() -> None:
    facts = Facts()
    facts.appends(0, entry(1), entry(1, "a"))
    facts.wins(0, 2, voters=(1,))
    facts.follows(0, 3)
    facts.truncates(0, 1)
    assert facts.broken() == []


def test_audit_flags_truncating_an_applied_entry() -> None:
    facts = Facts()
    for node in range(3):
        facts.appends(node, entry(1), entry(1, "a"))
    facts.applies(0, 1, entry(1))
    facts.truncates(0, 1)
    assert facts.broken() == []
    facts.truncates(0, 0)
    assert facts.broken() == [Rule.COMMITTED_NOT_TRUNCATED]


def test_audit_allows_storage_to_truncate_an_uncommitted_entry_after_a_later_apply() -> None:
    facts = Facts()
    facts.appends(0, entry(1, "never"))
    for node in (1, 2):
        facts.appends(node, entry(2, "a"))
    facts.applies(0, 1, entry(2, "a"))
    facts.truncates(0, 0)
    facts.appends(0, entry(2, "a"))
    assert facts.broken() == []


def of_a_later_term() -> Facts:
    """An entry of term 1 that is committed in term 3, as one replica knows."""
    facts = Facts()
    for node in range(3):
        facts.saves(node, 1)
        facts.appends(node, entry(1), entry(1, "a"))
    facts.saves(0, 3)
    facts.applies(0, 1, entry(1), entry(1, "a"))
    return facts


def test_audit_allows_replica_unaware_of_a_commit_to_truncate_for_an_older_leader() -> None:
    facts = of_a_later_term()
    facts.saves(2, 2)
    facts.truncates(2, 1)
    assert facts.broken() == []


def test_audit_flags_truncating_an_entry_in_the_term_of_its_commit() -> None:
    facts = of_a_later_term()
    facts.saves(2, 3)
    facts.truncates(2, 1)
    assert facts.broken() == [Rule.COMMITTED_NOT_TRUNCATED]


def lagging() -> Facts:
    """A replica follows the leader of term 3, but has applied what that one committed; its storage is in term 2."""
    facts = of_a_later_term()
    facts.saves(2, 2)
    facts.says(2, "term.advanced", term=3, previous=2)
    facts.applies(2, 1, entry(1), entry(1, "a"))
    return facts


def test_audit_allows_lagging_storage_to_truncate_an_applied_entry_for_an_older_leader() -> None:
    """The truncation was decided earlier, and the later leader's entries follow it; a majority has them meanwhile."""
    facts = lagging()
    facts.truncates(2, 1)
    facts.appends(2, entry(1, "a"))
    assert facts.broken() == []


def test_audit_flags_truncating_an_applied_entry_in_the_term_that_committed_it() -> None:
    facts = lagging()
    facts.saves(2, 3)
    facts.truncates(2, 1)
    assert facts.broken() == [Rule.COMMITTED_NOT_TRUNCATED]


def test_audit_flags_decreasing_terms_along_a_log() -> None:
    facts = Facts()
    facts.appends(0, entry(2), entry(2))
    assert facts.broken() == []
    facts.appends(0, entry(1))
    assert facts.broken() == [Rule.LOG_TERMS_MONOTONIC]
