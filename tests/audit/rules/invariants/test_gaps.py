"""Missing records cause no false violation, and are reported as unchecked."""

import pytest

from audit.reading.records import Event
from audit.rules.invariants import Invariants, Rule
from tests.audit.facts import Facts, entry


def shed(facts: Facts, node: int) -> None:
    """A replica says that it left out a record."""
    facts.write(
        Event(at=facts.at, clock=0, node=facts.names[node], event="trail.shed", level="warning", fields={"count": 1})
    )


def of(invariants: Invariants) -> list[str]:
    """Return the beginning of each message about what was not checked."""
    return [sentence.partition(": ")[0] for sentence in invariants.unchecked]


def test_audit_leaves_nothing_unchecked_if_trails_are_complete() -> None:
    facts = Facts()
    facts.wins(0, 1, voters=(1,))
    assert facts.invariants().unchecked == ()


def test_audit_does_not_check_the_log_of_a_replica_whose_trail_dropped_records() -> None:
    facts = Facts()
    facts.saves(1, 1, 0)
    facts.appends(0, entry(1), entry(1, "a"))
    shed(facts, 1)
    facts.appends(1, entry(1, "a"))  # at 2, or anywhere
    facts.sends(1, "append_accepted", 0, "log_store", term=1, match_index=2, commit_index=0)
    facts.applies(1, 7, entry(1))
    facts.applies(1, 9, entry(1))
    found = facts.invariants()
    assert found.violations == ()
    assert of(found) == ["For 0001, it dropped records that it could not write fast enough"]


def test_audit_still_reports_a_violation_before_a_trail_gap() -> None:
    facts = Facts()
    facts.applies(1, 7, entry(1))
    shed(facts, 1)
    assert facts.broken() == [Rule.APPLIED_IN_ORDER]


def test_audit_still_reports_a_double_vote_after_a_trail_gap() -> None:
    facts = Facts()
    shed(facts, 1)
    facts.saves(1, 1, 0)
    facts.saves(1, 1, 2)
    assert facts.broken() == [Rule.ONE_VOTE]


def test_audit_allows_a_replica_with_a_trail_gap_to_be_part_of_a_majority() -> None:
    facts = Facts()
    shed(facts, 1)
    facts.saves(0, 1, 0)
    facts.leads(0, 1)
    facts.appends(0, entry(1))
    facts.applies(0, 1, entry(1))
    assert facts.broken() == []


def test_audit_assumes_that_votes_and_entries_acknowledged_after_a_trail_gap_were_saved_in_it() -> None:
    facts = Facts()
    shed(facts, 1)
    facts.sends(1, "request_vote", 0, term=1, last_log_index=0, last_log_term=0)
    facts.sends(1, "vote_reply", 0, "log_store", term=2, granted=True)
    facts.sends(1, "append_accepted", 0, "log_store", term=2, match_index=2, commit_index=0)
    assert facts.broken() == []


def test_audit_reports_only_the_first_gap_of_a_trail() -> None:
    facts = Facts()
    shed(facts, 1)
    facts.opened(1, part=3)
    assert of(facts.invariants()) == ["For 0001, it dropped records that it could not write fast enough"]


def test_audit_assumes_that_a_leader_with_a_trail_gap_has_all_committed_entries() -> None:
    facts = Facts()
    shed(facts, 2)
    facts.wins(0, 1, voters=(1,))
    facts.appends(0, entry(1))
    facts.appends(1, entry(1))
    facts.applies(0, 1, entry(1))
    facts.wins(2, 2, voters=(0, 1))
    assert facts.broken() == []


def test_audit_allows_a_replica_that_was_killed_to_have_stored_more_than_its_trail_shows() -> None:
    facts = Facts()
    facts.wins(0, 1, voters=(1,))
    facts.appends(0, entry(1))
    facts.applies(0, 1, entry(1))
    assert facts.broken() == [Rule.COMMIT_BY_MAJORITY]
    facts.killed.add(1)
    assert facts.broken() == []


def test_audit_reports_trail_without_its_beginning_as_unchecked() -> None:
    facts = Facts()
    del facts.records[1]
    facts.applies(1, 7, entry(1))
    found = facts.invariants()
    assert found.violations == ()
    assert of(found) == ["For 0001, the beginning of its trail is missing"]


def test_audit_reports_trail_with_a_missing_part_as_unchecked() -> None:
    facts = Facts()
    facts.opened(1, part=3)
    facts.applies(1, 7, entry(1))
    found = facts.invariants()
    assert found.violations == ()
    assert of(found) == ["For 0001, part 2 of its trail is missing"]


def test_audit_sees_no_gap_between_consecutive_trail_files() -> None:
    facts = Facts()
    facts.opened(1, part=2)
    facts.opened(1, part=3)
    assert facts.invariants().unchecked == ()


def test_audit_reports_a_trail_with_events_but_no_messages_as_unchecked() -> None:
    facts = Facts(level="events")
    facts.wins(0, 1, voters=())
    facts.says(1, "role.changed", role="leader", term=1)
    found = facts.invariants()
    assert [each.rule for each in found.violations] == [Rule.ELECTION_SAFETY]
    assert of(found) == [f"For 000{n}, its trail was written at level events, without messages" for n in range(3)]


def test_audit_reports_replica_without_a_trail_as_unchecked() -> None:
    facts = Facts()
    facts.names.append("0003")
    assert of(facts.invariants()) == ["0003 left no trail"]


def test_audit_reports_a_gap_found_by_the_trail_reader_as_unchecked() -> None:
    facts = Facts()
    facts.applies(1, 7, entry(1))
    found = facts.invariants({"0001": "a line is missing"})
    assert found.violations == ()
    assert of(found) == ["For 0001, a line is missing"]


@pytest.mark.parametrize("value", [{"after": "seven"}, {}, []])
def test_audit_treats_an_undecodable_record_as_a_trail_gap(value: object) -> None:
    facts = Facts()
    facts.did(1, "log_store", "storage", "truncate", value)
    facts.applies(1, 7, entry(1))
    found = facts.invariants()
    assert found.violations == ()
    assert of(found) == ["For 0001, the record at 0001.jsonl:2 cannot be decoded"]


@pytest.mark.parametrize("term", ["one", None])
def test_audit_ignores_event_without_a_valid_term(term: object) -> None:
    facts = Facts()
    facts.says(0, "role.changed", role="leader", term=term)
    facts.says(0, "term.advanced", term=term)
    assert facts.broken() == []


def test_audit_leaves_nothing_unchecked_for_a_restarted_durable_replica() -> None:
    facts = Facts(storage="disk")
    facts.opened(1, incarnation=2, storage="disk")
    assert of(facts.invariants()) == []


def test_audit_keeps_the_first_violations_of_each_rule_and_counts_all() -> None:
    facts = Facts()
    for _ in range(50):
        facts.applies(1, 7, entry(1))
    found = facts.invariants()
    assert len(found.violations) == 20
    assert found.counts == {Rule.APPLIED_IN_ORDER: 50}
