"""Requests are paced so that their replies fit the socket buffer; none is lost or waits forever."""

from simulator.real.pacing import PacedRequests
from simulator.real.sockets import buffer_cost

PAYLOADS = [b"%04d" % number * 25 for number in range(100)]
ROOM_FOR_TEN = buffer_cost(PAYLOADS[0]) * 10.0


def asked(room_bytes: float) -> PacedRequests:
    requests = PacedRequests(room_bytes)
    for payload in PAYLOADS:
        requests.add(payload)
    return requests


def test_simulator_request_pacing_limits_open_requests_and_sends_one_more_per_reply() -> None:
    requests = asked(ROOM_FOR_TEN)
    sent = list(requests.due(0.0, 100))
    assert len(sent) == 10
    answered = 0
    while requests:
        assert not list(requests.due(0.0, 100 - answered))
        answered += 1
        sent += requests.due(0.0, 100 - answered)
        assert len(sent) == answered + 10
    assert sent == PAYLOADS


def test_simulator_request_pacing_sends_a_request_of_any_size_if_none_is_open() -> None:
    requests = PacedRequests(10.0)
    requests.add(b"x" * 60_000)
    assert len(list(requests.due(0.0, 1))) == 1


def test_simulator_request_pacing_sends_an_occasional_request_to_a_silent_replica() -> None:
    requests = asked(ROOM_FOR_TEN)
    sent = [len(list(requests.due(tick / 100, 100))) for tick in range(100)]
    assert sent[0] == 10
    assert max(sent[1:]) == 1
    assert 15 <= sum(sent[1:]) <= 20


def test_simulator_request_pacing_drops_the_queued_requests_of_a_dead_replica() -> None:
    requests = asked(ROOM_FOR_TEN)
    requests.clear()
    assert not list(requests.due(10.0, 0))
