"""The values that a client may read back after its own writes."""

import pytest

from simulator.clients.requests import Attempt, Kind, Outcome, Request, Transmission, is_permitted
from simulator.scenarios.ids import NodeId


def attempt(kind: Kind, value: str, sent_at: float, answered_at: float | None, outcome: Outcome) -> Attempt:
    request = Request(client=NodeId("0015"), kind=kind, key="k", value=value, asked_at=sent_at)
    return Attempt(
        mid="m",
        request=request,
        transmissions=[Transmission(replica=NodeId("0000"), sent_at=sent_at)],
        answered_at=answered_at,
        outcome=outcome,
        redirects=int(outcome is Outcome.REDIRECTED),
    )


def put(value: str, sent_at: float, answered_at: float | None = None) -> Attempt:
    outcome = Outcome.WAITING if answered_at is None else Outcome.OK
    return attempt("put", value, sent_at, answered_at, outcome)


def permitted(value: str, *writes: Attempt, read_from: float, to: float) -> bool:
    read = attempt("get", "", read_from, None, Outcome.WAITING)
    return is_permitted(read, value, to, list(writes))


def test_simulator_permits_reading_the_last_acknowledged_value_and_not_the_one_before() -> None:
    writes = (put("a", 1, 2), put("b", 3, 4))
    assert permitted("b", *writes, read_from=5, to=6)
    assert not permitted("a", *writes, read_from=5, to=6)


def test_simulator_permits_an_empty_read_only_before_the_first_acknowledged_put() -> None:
    assert permitted("", put("a", 1), read_from=2, to=3)
    assert not permitted("", put("a", 1, 2), read_from=3, to=4)


def test_simulator_permits_reading_an_outstanding_put_as_well_as_the_acknowledged_one() -> None:
    writes = (put("a", 1, 2), put("b", 3))
    assert permitted("a", *writes, read_from=5, to=6)
    assert permitted("b", *writes, read_from=5, to=6)


def test_simulator_allows_failed_put_to_take_effect_at_any_later_time() -> None:
    failed = attempt("put", "b", 3, 4, Outcome.FAILED)
    assert permitted("b", put("a", 1, 2), failed, read_from=9, to=10)
    assert permitted("b", put("a", 1, 2), failed, put("c", 5, 6), read_from=9, to=10)


def test_simulator_does_not_permit_reading_the_value_of_a_redirected_put() -> None:
    redirected = attempt("put", "b", 3, 4, Outcome.REDIRECTED)
    assert not permitted("b", put("a", 1, 2), redirected, read_from=9, to=10)


@pytest.mark.parametrize("value", ["a", "b"])
def test_simulator_permits_reading_either_of_two_overlapping_puts(value: str) -> None:
    assert permitted(value, put("a", 1, 4), put("b", 2, 3), read_from=5, to=6)


@pytest.mark.parametrize("value", ["a", "b"])
def test_simulator_orders_a_put_acknowledged_during_a_read_before_or_after_it(value: str) -> None:
    assert permitted(value, put("a", 1, 2), put("b", 3, 5.5), read_from=5, to=6)


def test_simulator_does_not_permit_reading_a_value_that_was_never_written() -> None:
    assert not permitted("x", put("a", 1, 2), read_from=3, to=4)


def test_simulator_leaves_a_redirected_attempt_out_of_the_history() -> None:
    assert attempt("put", "a", 1, 2, Outcome.REDIRECTED).operation() is None


def test_simulator_leaves_an_unanswered_get_out_of_the_history() -> None:
    assert attempt("get", "", 1, None, Outcome.WAITING).operation() is None


@pytest.mark.parametrize("outcome", [Outcome.WAITING, Outcome.FAILED])
def test_simulator_history_lets_an_unacknowledged_put_take_effect_at_any_time(outcome: Outcome) -> None:
    operation = attempt("put", "a", 1, 2, outcome).operation()
    assert operation is not None
    assert operation.returned_at is None


def test_simulator_enters_an_answered_get_in_the_history_with_its_value() -> None:
    read = attempt("get", "", 1, 2, Outcome.OK)
    read.value = "a"
    operation = read.operation()
    assert operation is not None
    assert (operation.kind, operation.value, operation.invoked_at, operation.returned_at) == ("get", "a", 1, 2)
