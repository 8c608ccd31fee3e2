"""Clients that send a request twice, as a client does when the outcome is unknown."""

import pytest

from simulator.report.request_stats import count_requests
from tests.simulator.repeating import LONGEST_S, attempt_of, staged, twice
from tests.simulator.stage import Message, requests_in


def said(request: Message) -> Message:
    """Return the request without its destination."""
    return {name: value for name, value in request.items() if name not in {"dst", "leader"}}


def test_request_duplicated_by_the_simulator_is_identical_to_the_original() -> None:
    first, second = twice(staged())
    assert said(first) == said(second)


def test_simulator_duplicates_a_request_only_once() -> None:
    stage = staged()
    twice(stage)
    assert requests_in(stage.until(9.0)) == []
    assert stage.run.clients.has_repeats_due is False
    assert count_requests(stage.run).repeats == 1


@pytest.mark.parametrize(("repeats", "least", "most"), [(0, 0, 0), (30, 35, 85), (100, 190, 200)])
def test_simulator_duplicates_the_configured_share_of_requests(repeats: float, least: int, most: int) -> None:
    stage = staged(repeats=repeats, requests=200)
    for _ in range(120):
        for request in requests_in(stage.until(stage.now + 0.1 - 0.5)):
            stage.answer(request)
    assert least <= count_requests(stage.run).repeats <= most
    assert count_requests(stage.run).sent == 200


def test_simulator_duplicates_requests_after_delays_from_milliseconds_to_seconds() -> None:
    delays = []
    for seed in range(60):
        stage = staged(seed=seed)
        request = twice(stage)[0]
        first, second = attempt_of(stage, request).transmissions
        delays.append(second.sent_at - first.sent_at)
    assert 0.0002 <= min(delays) < 0.001
    assert 0.2 < max(delays) <= LONGEST_S


def test_simulator_sends_a_duplicate_request_to_the_same_replica_or_to_another() -> None:
    pairs = [twice(staged(seed=seed)) for seed in range(40)]
    same = sum(first["dst"] == second["dst"] for first, second in pairs)
    assert 10 < same < 40


def test_simulator_may_duplicate_a_request_after_ok_but_not_after_redirect_or_fail() -> None:
    """A refused client knows the outcome, and has already retried elsewhere."""
    counts = []
    for kind in ("ok", "redirect", "fail"):
        stage = staged()
        stage.answer(stage.first_request(), kind)
        again = requests_in(stage.until(LONGEST_S))
        counts.append(sum(request["MID"].endswith("-000000") for request in again if isinstance(request["MID"], str)))
    assert counts == [1, 0, 0]


def test_simulator_stops_duplicating_a_request_that_was_often_retried() -> None:
    stage = staged()
    waiting = [stage.first_request()]
    for _ in range(50):
        waiting += requests_in(stage.answer(waiting.pop(), "fail"))
    assert stage.run.repeats.due == 3


def test_duplicating_requests_does_not_change_which_requests_the_simulator_generates() -> None:
    """Each part draws from a generator of its own."""
    plain, repeated = staged(repeats=0.0, requests=30), staged(requests=30)
    for stage in (plain, repeated):
        stage.until(10.0)
    assert [said_of(request) for request in plain.run.clients.requests] == [
        said_of(request) for request in repeated.run.clients.requests
    ]


def said_of(request: object) -> tuple[object, ...]:
    return tuple(getattr(request, name) for name in ("client", "kind", "key", "value", "asked_at"))
