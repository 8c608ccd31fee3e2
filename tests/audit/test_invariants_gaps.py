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


def test_whole_trails_leave_nothing_unchecked() -> None:
    facts = Facts()
    facts.wins(0, 1, voters=(1,))
    assert facts.invariants().unchecked == ()


def test_log_of_a_replica_with_shed_records_is_not_checked() -> None:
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


def test_violation_before_a_trail_gap_is_still_reported() -> None:
    facts = Facts()
    facts.applies(1, 7, entry(1))
    shed(facts, 1)
    assert facts.broken() == [Rule.APPLIED_IN_ORDER]


def test_double_vote_after_a_trail_gap_is_still_reported() -> None:
    facts = Facts()
    shed(facts, 1)
    facts.saves(1, 1, 0)
    facts.saves(1, 1, 2)
    assert facts.broken() == [Rule.ONE_VOTE]


def test_a_replica_with_a_gap_may_be_part_of_a_majority() -> None:
    facts = Facts()
    shed(facts, 1)
    facts.saves(0, 1, 0)
    facts.leads(0, 1)
    facts.appends(0, entry(1))
    facts.applies(0, 1, entry(1))
    assert facts.broken() == []


def test_promise_after_a_trail_gap_may_have_been_saved_in_the_gap() -> None:
    facts = Facts()
    shed(facts, 1)
    facts.sends(1, "request_vote", 0, term=1, last_log_index=0, last_log_term=0)
    facts.sends(1, "vote_reply", 0, "log_store", term=2, granted=True)
    facts.sends(1, "append_accepted", 0, "log_store", term=2, match_index=2, commit_index=0)
    assert facts.broken() == []


def test_only_the_first_gap_of_a_trail_is_reported() -> None:
    facts = Facts()
    shed(facts, 1)
    facts.opened(1, part=3)
    assert of(facts.invariants()) == ["For 0001, it dropped records that it could not write fast enough"]


def test_leader_with_a_trail_gap_is_assumed_to_have_all_commits() -> None:
    facts = Facts()
    shed(facts, 2)
    facts.wins(0, 1, voters=(1,))
    facts.appends(0, entry(1))
    facts.appends(1, entry(1))
    facts.applies(0, 1, entry(1))
    facts.wins(2, 2, voters=(0, 1))
    assert facts.broken() == []


def test_a_replica_that_was_killed_may_have_stored_more_than_its_trail_shows() -> None:
    facts = Facts()
    facts.wins(0, 1, voters=(1,))
    facts.appends(0, entry(1))
    facts.applies(0, 1, entry(1))
    assert facts.broken() == [Rule.COMMIT_BY_MAJORITY]
    facts.killed.add(1)
    assert facts.broken() == []


def test_trail_without_its_beginning_is_reported_as_unchecked() -> None:
    facts = Facts()
    del facts.records[1]
    facts.applies(1, 7, entry(1))
    found = facts.invariants()
    assert found.violations == ()
    assert of(found) == ["For 0001, the beginning of its trail is missing"]


def test_trail_with_a_missing_part_is_reported_as_unchecked() -> None:
    facts = Facts()
    facts.opened(1, part=3)
    facts.applies(1, 7, entry(1))
    found = facts.invariants()
    assert found.violations == ()
    assert of(found) == ["For 0001, part 2 of its trail is missing"]


def test_consecutive_trail_parts_are_no_gap() -> None:
    facts = Facts()
    facts.opened(1, part=2)
    facts.opened(1, part=3)
    assert facts.invariants().unchecked == ()


def test_events_only_trail_is_reported_as_unchecked() -> None:
    facts = Facts(level="events")
    facts.wins(0, 1, voters=())
    facts.says(1, "role.changed", role="leader", term=1)
    found = facts.invariants()
    assert [each.rule for each in found.violations] == [Rule.ELECTION_SAFETY]
    assert of(found) == [f"For 000{n}, its trail was written at level events, without messages" for n in range(3)]


def test_replica_without_a_trail_is_reported_as_unchecked() -> None:
    facts = Facts()
    facts.names.append("0003")
    assert of(facts.invariants()) == ["0003 left no trail"]


def test_gap_found_by_the_reader_is_reported_as_unchecked() -> None:
    facts = Facts()
    facts.applies(1, 7, entry(1))
    found = facts.invariants({"0001": "a line is missing"})
    assert found.violations == ()
    assert of(found) == ["For 0001, a line is missing"]


@pytest.mark.parametrize("value", [{"after": "seven"}, {}, []])
def test_undecodable_record_counts_as_a_trail_gap(value: object) -> None:
    facts = Facts()
    facts.did(1, "log_store", "storage", "truncate", value)
    facts.applies(1, 7, entry(1))
    found = facts.invariants()
    assert found.violations == ()
    assert of(found) == ["For 0001, the record at 0001.jsonl:2 cannot be decoded"]


@pytest.mark.parametrize("term", ["one", None])
def test_event_without_a_valid_term_is_ignored(term: object) -> None:
    facts = Facts()
    facts.says(0, "role.changed", role="leader", term=term)
    facts.says(0, "term.advanced", term=term)
    assert facts.broken() == []


def test_restarted_durable_replica_leaves_nothing_unchecked() -> None:
    facts = Facts(storage="disk")
    facts.opened(1, incarnation=2, storage="disk")
    assert of(facts.invariants()) == []


def test_first_violations_of_each_rule_are_kept_and_all_are_counted() -> None:
    facts = Facts()
    for _ in range(50):
        facts.applies(1, 7, entry(1))
    found = facts.invariants()
    assert len(found.violations) == 20
    assert found.counts == {Rule.APPLIED_IN_ORDER: 50}
