"""A counter that does not add up is told apart: something was lost, or applied twice."""

from __future__ import annotations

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
def test_what_is_unknown_may_have_been_applied_or_not(holds: int) -> None:
    assert miscount(HISTORY, "hits", holds=holds) is None


def test_what_was_answered_with_an_error_added_nothing() -> None:
    refused = replace(added("INCR", "hits"), answered=ERROR)
    in_transaction = replace(added(("INCR", "hits"), ("PING",)), answered=(ERROR, "PONG"))
    assert miscount([refused, in_transaction], "hits", holds=0) is None


def test_too_much_was_applied_twice() -> None:
    found = miscount(HISTORY, "hits", holds=13)
    assert found is not None
    assert (found.kind, found.by) == ("applied twice", 3)
    assert found.explanation == (
        "key 'hits' holds 13 instead of 8 to 10: an amount of 3 was applied twice "
        "(5 increments acknowledged, 2 of unknown outcome)"
    )


def test_too_little_was_lost() -> None:
    found = miscount(HISTORY, "hits", holds=106, held=100)
    assert found is not None
    assert (found.kind, found.by) == ("lost", 2)


def test_a_counter_that_counts_down_loses_upwards() -> None:
    found = miscount([added("DECR", "left")] * 3, "left", holds=8, held=10)
    assert found is not None
    assert (found.kind, found.by) == ("lost", 1)


def test_where_it_goes_up_and_down_either_may_have_happened() -> None:
    found = miscount([added("INCR", "k"), added("DECR", "k")], "k", holds=1)
    assert found is not None
    assert (found.kind, found.by) == ("lost or applied twice", 1)
