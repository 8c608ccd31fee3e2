"""A Redis history is accepted if one store could have produced it, and otherwise rejected briefly."""

import random
from dataclasses import replace

import pytest

from linearizability import ERROR, Action, Commands, Request, Undecided, Unexplained, judge
from linearizability.requests import Values
from tests.linearizability.effort import Effort
from tests.linearizability.histories import History, asked
from tests.linearizability.stores import Command, history

LINEARIZABLE: dict[str, History] = {
    "nothing happened": [],
    "all commands": [
        asked("SET k 1", "OK", 0, 1),
        asked("SET k 2 NX", None, 2, 3),
        asked("SET k 2 XX GET", "1", 4, 5),
        asked("INCR k", 3, 6, 7),
        asked("INCRBY k 4", 7, 8, 9),
        asked("DECR k", 6, 10, 11),
        asked("DECRBY k 7", -1, 12, 13),
        asked("APPEND k x", 3, 14, 15),
        asked("INCR k", ERROR, 16, 17),
        asked("GETSET k y", "-1x", 18, 19),
        asked("EXISTS k k other", 2, 20, 21),
        asked("MSET k a other b", "OK", 22, 23),
        asked("MGET k other none", ("a", "b", None), 24, 25),
        asked("DEL k k other", 2, 26, 27),
        asked("SET k z NX GET", None, 28, 29),
        asked("GET k", "z", 30, 31),
    ],
    "answers as clients make them of bytes": [asked("SET k é", True, 0, 1), asked("GET k", "é".encode(), 2, 3)],
    "a transaction sees what it did itself": [
        asked("INCR k;GET k;DEL k", (1, "1", 1), 0, 1),
        asked("GET k", None, 2, 3),
    ],
    "a counter is answered out of order": [asked("INCR k", 2, 0, 9), asked("INCR k", 1, 1, 8)],
    "an unknown increment is seen late": [
        asked("INCR k", None, 0),
        asked("GET k", None, 1, 2),
        asked("GET k", "1", 3, 4),
    ],
    "two unknown requests are needed by one answer": [
        asked("SET x 1", None, 0),
        asked("SET y 1", None, 0),
        asked("DEL x y", 2, 1, 2),
    ],
    "a refused request with an error changes nothing": [
        asked("SET k 9223372036854775807", "OK", 0, 1),
        asked("INCR k", ERROR, 2, 3),
        asked("DECR k", 9223372036854775806, 4, 5),
    ],
}

# What is left of the history when all that is not needed is left out.
NOT_LINEARIZABLE: dict[str, tuple[History, list[int]]] = {
    "stale read": (
        [
            asked("SET k a", "OK", 0, 1),
            asked("SET k b", "OK", 2, 3),
            asked("GET k", "b", 4, 5),
            asked("GET k", "a", 6, 7),
        ],
        [1, 3],
    ),
    "lost update": ([asked("INCR k", 1, 0, 1), asked("INCR k", 2, 2, 3), asked("INCR k", 2, 4, 5)], [1, 2]),
    "applied twice": ([asked("INCR k", 1, 0, 1), asked("INCR k", 3, 2, 3)], [1]),
    "never written": ([asked("APPEND k a", 1, 0, 1), asked("GET k", "b", 2, 3)], [1]),
    "lock given twice": ([asked("SET k a NX", "OK", 0, 9), asked("SET k b NX", "OK", 1, 8)], [0, 1]),
    "MSET half seen": (
        [asked("MSET x 1 y 1", "OK", 0, 9), asked("GET x", "1", 1, 2), asked("EXISTS y", 0, 3, 4)],
        [0, 1, 2],
    ),
    "transaction half seen": ([asked("SET x 1;SET y 1", None, 0), asked("MGET x y", ("1", None), 1, 2)], [1]),
}


@pytest.mark.parametrize("history", LINEARIZABLE.values(), ids=LINEARIZABLE)
def test_linearizable_redis_history_is_accepted(history: History) -> None:
    assert judge(history) is None


@pytest.mark.parametrize(("history", "core"), NOT_LINEARIZABLE.values(), ids=NOT_LINEARIZABLE)
def test_non_linearizable_history_is_rejected_with_a_minimal_set_of_conflicting_requests(
    history: History, core: list[int]
) -> None:
    found = judge(history)
    assert isinstance(found, Unexplained)
    assert [each.invoked_at for each in found.requests] == [history[number].invoked_at for number in core]


def test_linearizability_violation_report_names_key_client_reply_and_time() -> None:
    found = judge([asked("INCR hits", 57, 1, 2), asked("INCR hits", 57, 1.5, 3, client="b")])
    assert isinstance(found, Unexplained)
    assert found.explanation == (
        "key 'hits': INCR hits of client a answered 57 (1.000000 s to 2.000000 s), "
        "which no request invoked by then can explain"
    )
    history = [asked("SET k a", "OK", 10, 11), asked("SET x 1;GET k", ("OK", None), 12, 13, client="b")]
    found = judge(history, zero_s=10)
    assert isinstance(found, Unexplained)
    assert found.keys == ("x", "k")
    assert found.explanation == (
        "keys 'x', 'k': SET x 1, GET k of client b answered ('OK', nothing) (2.000000 s to 3.000000 s), "
        "which is not linearizable together with SET k a of client a answered 'OK' (0.000000 s to 1.000000 s)"
    )


def test_linearizability_violation_explanation_omits_a_reply_that_does_not_matter() -> None:
    found = judge(NOT_LINEARIZABLE["MSET half seen"][0])
    assert isinstance(found, Unexplained)
    assert found.requests[0].returned_at is None
    assert "MSET x 1 y 1 of client a (from 0.000000 s, with any outcome)" in found.explanation


def test_linearizability_check_of_a_contended_lock_with_unknown_outcomes_takes_few_steps() -> None:
    def command(rng: random.Random, number: int) -> Command:
        take: Command = ("SET", "lock", f"token{number}", "NX")
        return rng.choice([take, take, ("DEL", "lock"), ("GET", "lock")])

    with Effort() as effort:
        for seed in range(3):
            assert judge(history(seed, 400, command, unknown=0.02)) is None
    assert effort.calls < 2_000_000


def test_linearizability_search_that_takes_too_long_is_reported_as_undecided() -> None:
    words = [asked(f"APPEND k {number:02}", None, 0) for number in range(30)]
    found = judge([*words, asked("GET k", "".join(f"{n:02}" for n in (*range(0, 30, 2), 99)), 1, 2)], steps_max=5_000)
    assert isinstance(found, Undecided)
    assert found.explanation == "undecided after 5000 steps: 31 requests on 'k'"


def test_linearizability_violation_on_one_key_outranks_an_undecided_key() -> None:
    words = [asked(f"APPEND k {number:02}", None, 0) for number in range(30)]
    hard = [*words, asked("GET k", "".join(f"{n:02}" for n in (*range(0, 30, 2), 99)), 1, 2)]
    assert isinstance(judge([*hard, asked("GET other", "x", 0, 1)], steps_max=5_000), Unexplained)


@pytest.mark.parametrize("command", ["LPUSH k a", "SET k v EX 10", "SET k v NX XX", "GET", "MSET a b c"])
def test_linearizability_checker_refuses_a_command_without_a_model(command: str) -> None:
    with pytest.raises(ValueError, match="the checker has no model of"):
        judge([asked(command, "OK", 0, 1)])


def test_transaction_in_a_checked_history_needs_a_reply_for_each_command() -> None:
    with pytest.raises(ValueError, match="expected a tuple of 2 replies, not None"):
        judge([asked("GET a;GET b", None, 0, 1)])


def test_request_in_a_checked_history_cannot_return_before_it_was_invoked() -> None:
    with pytest.raises(ValueError, match="returned at 1 s, but was invoked at 2 s"):
        asked("GET k", None, 2, 1)


class Queues:
    """Another store: PUT adds to the end of a queue, TAKE answers what is first."""

    initial = ()

    def action(self, request: Request) -> Action:
        name, queue, *item = request.asked

        def step(values: Values) -> Values | None:
            (waiting,) = values
            if name == "PUT":
                return ((*waiting, *item),)
            is_possible = request.returned_at is None or request.answered == (waiting[0] if waiting else None)
            return (waiting[1:],) if is_possible else None

        return Action(keys=(str(queue),), step=step)


def test_linearizability_checker_accepts_a_custom_model() -> None:
    puts = [asked("PUT q a", None, 0, 5), asked("PUT q b", None, 1, 4)]
    takes = [asked("TAKE q", "b", 6, 7), asked("TAKE q", "a", 8, 9)]
    assert judge([*puts, *takes], model=Queues()) is None
    found = judge([*puts, *takes, replace(takes[0], invoked_at=10, returned_at=11)], model=Queues())
    assert isinstance(found, Unexplained)
    assert found.requests[-1].invoked_at == 10


def test_linearizability_checker_defaults_to_the_redis_command_model() -> None:
    history = [asked("INCR k", 2, 0, 1)]
    assert judge(history) == judge(history, model=Commands()) is not None
