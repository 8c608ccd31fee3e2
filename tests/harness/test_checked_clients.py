"""The checks of a real cluster's clients: increments that were lost, applied twice, or answered out of order."""

import pytest
import redis

from tests.harness.checked_clients import CheckedClients, Increment, counter_violations, outcome_of
from tests.harness.nodes import Endpoint, Node, until
from typed_raft.client.errors import NoNodeError, NoReplyError


def increments(*asked):
    return [
        Increment(counter="c", value=value, asked_at=asked_at, returned_at=None if value is None else asked_at + 1)
        for asked_at, value in asked
    ]


@pytest.mark.parametrize(
    ("asked", "final"),
    [
        ([(0, 1), (2, 2), (4, 3)], 3),
        ([(0, 2), (0.5, 1)], 2),
        ([(0, 1), (2, None), (4, 3)], 3),
        ([(0, 1), (2, None), (4, 2)], 2),
        ([(0, 1), (2, 2), (4, None)], 3),
    ],
)
def test_benchmark_checker_accepts_a_possible_counter_history(asked, final) -> None:
    assert list(counter_violations(increments(*asked), {"c": final})) == []


@pytest.mark.parametrize(
    ("asked", "final", "complaint"),
    [
        ([(0, 1), (2, 2)], 1, "c is 1, with 2 increments acknowledged and 0 unknown"),
        ([(0, 1), (2, None)], 3, "c is 3, with 1 increments acknowledged and 1 unknown"),
        ([(0, 1), (2, 1)], 2, "c returned 1 twice, or more than its final value"),
        ([(0, 2), (2, 1)], 2, "c returned 1 after a higher value"),
    ],
)
def test_benchmark_checker_reports_an_impossible_counter_history(asked, final, complaint) -> None:
    assert complaint in list(counter_violations(increments(*asked), {"c": final}))


@pytest.mark.parametrize(("final", "complaints"), [(1, 0), (3, 0), (0, 1), (4, 1)])
def test_benchmark_checker_allows_a_resent_increment_to_be_applied_once_per_send(final, complaints) -> None:
    asked = [Increment(counter="c", value=1, asked_at=0, returned_at=1, sends=3)]
    assert len([each for each in counter_violations(asked, {"c": final}) if "acknowledged" in each]) == complaints


def test_pinned_client_follows_its_node_to_a_new_port(tmp_path, monkeypatch) -> None:
    ports = []

    def refuse(endpoint, **_):
        ports.append(endpoint.port)
        raise redis.ConnectionError

    monkeypatch.setattr(Endpoint, "connect", refuse)
    node = Node(tmp_path / "node", Endpoint(port=7001))
    clients = CheckedClients([node], each=1)
    node.move(7002)
    with clients:
        until(lambda: ports)
    assert set(ports) == {7002}


def test_benchmark_maps_client_errors_to_request_outcomes() -> None:
    assert outcome_of(redis.ResponseError("UNAVAILABLE nobody leads")) == "not done"
    assert outcome_of(redis.ResponseError("UNKNOWN the leader was lost")) == "unknown"
    assert outcome_of(redis.ConnectionError("UNAVAILABLE")) == "lost"


def test_benchmark_counts_a_request_as_unsent_if_its_failover_client_found_no_node() -> None:
    assert outcome_of(NoNodeError("UNAVAILABLE no node is available")) == "not done"
    assert outcome_of(NoReplyError("UNKNOWN no reply")) == "lost"
