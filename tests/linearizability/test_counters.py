"""A wrong counter is classified: increments were lost, or applied twice."""

from dataclasses import replace

import pytest

from linearizability import ERROR, Request, miscount


def added(*asked: object, outcome_is_known: bool = True) -> Request:
    returned_at = 1 if outcome_is_known else None
    return Request(client="a", asked=asked, answered=1, invoked_at=0, returned_at=returned_at)


HISTORY = [
    *[added("INCR", "hits")] * 3,
    added("INCRBY", b"hits", 4),
    added(("INCR", "hits"), ("SET", "k", "v")),
    added("INCR", "other"),
    *[added("INCR", "hits", outcome_is_known=False)] * 2,
]


@pytest.mark.parametrize("holds", [8, 9, 10])
def test_counter_check_allows_increments_with_unknown_outcomes_to_count_or_not(holds: int) -> None:
    assert miscount(HISTORY, "hits", holds=holds) is None


def test_counter_check_does_not_count_an_increment_answered_with_an_error() -> None:
    refused = replace(added("INCR", "hits"), answered=ERROR)
    in_transaction = replace(added(("INCR", "hits"), ("PING",)), answered=(ERROR, "PONG"))
    assert miscount([refused, in_transaction], "hits", holds=0) is None


def test_counter_check_reports_a_value_too_high_as_applied_twice() -> None:
    found = miscount(HISTORY, "hits", holds=13)
    assert found is not None
    assert (found.kind, found.by) == ("applied twice", 3)
    assert found.explanation == (
        "key 'hits' holds 13 instead of 8 to 10: an amount of 3 was applied twice "
        "(5 increments acknowledged, 2 of unknown outcome)"
    )


def test_counter_check_reports_a_value_too_low_as_a_lost_increment() -> None:
    found = miscount(HISTORY, "hits", holds=106, held=100)
    assert found is not None
    assert (found.kind, found.by) == ("lost", 2)


def test_counter_check_reports_a_decremented_value_too_high_as_a_lost_decrement() -> None:
    found = miscount([added("DECR", "left")] * 3, "left", holds=8, held=10)
    assert found is not None
    assert (found.kind, found.by) == ("lost", 1)


def test_counter_check_reports_a_miscount_after_incr_and_decr_as_lost_or_applied_twice() -> None:
    found = miscount([added("INCR", "k"), added("DECR", "k")], "k", holds=1)
    assert found is not None
    assert (found.kind, found.by) == ("lost or applied twice", 1)
