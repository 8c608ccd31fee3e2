"""Requests reach a replica so many at a time that their answers find room; none waits for ever, and none is lost."""

from simulator.real.pacing import PacedRequests
from simulator.real.sockets import buffer_cost

PAYLOADS = [b"%04d" % number * 25 for number in range(100)]
ROOM_FOR_TEN = buffer_cost(PAYLOADS[0]) * 10.0


def asked(room_bytes: float) -> PacedRequests:
    requests = PacedRequests(room_bytes)
    for payload in PAYLOADS:
        requests.add(payload)
    return requests


def test_no_more_are_open_than_have_room_and_each_answer_lets_the_next_go() -> None:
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


def test_a_request_goes_to_a_replica_with_none_open_however_large_it_is() -> None:
    requests = PacedRequests(10.0)
    requests.add(b"x" * 60_000)
    assert len(list(requests.due(0.0, 1))) == 1


def test_who_answers_nothing_gets_one_more_now_and_then() -> None:
    requests = asked(ROOM_FOR_TEN)
    sent = [len(list(requests.due(tick / 100, 100))) for tick in range(100)]
    assert sent[0] == 10
    assert max(sent[1:]) == 1
    assert 15 <= sum(sent[1:]) <= 20


def test_what_waits_for_a_replica_that_is_gone_is_lost() -> None:
    requests = asked(ROOM_FOR_TEN)
    requests.clear()
    assert not list(requests.due(10.0, 0))
