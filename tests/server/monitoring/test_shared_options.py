"""Settings that differ between nodes, and options without an effect, are reported."""

import pytest

from protocol.health.report import State
from tests.harness.nodes import Nodes, run_command, until
from tests.server.monitoring.views import KILLED, health_of, member

SMALL = {"memory_max_bytes": 10**7, "memory_bytes": 2 * 10**7}


def test_follower_with_a_lower_memory_limit_than_the_data_is_named() -> None:
    (problem,) = health_of(member(3, usage=SMALL)).problems
    assert (problem.kind, problem.node) == ("settings_differ", "0003")
    assert "--memory 10 (node 0001: 1000)" in problem.text
    assert "The data exceeds its memory limit" in problem.text


@pytest.mark.parametrize("odd", [1, 2, 3])
def test_node_that_differs_from_the_majority_is_named_even_if_it_leads(odd) -> None:
    members = (member(each, reports={"options": {"reads": str(each == odd)}}) for each in (1, 2, 3))
    assert [each.node for each in health_of(*members).problems] == [f"000{odd}"]


@pytest.mark.parametrize(
    "unusual",
    [
        member(2, usage={"memory_max_bytes": 985 * 10**6}),
        member(2, reports={"options": {"new": "1"}}),
        member(2, usage=SMALL, **KILLED),
        member(2, State.CATCHING_UP, usage=SMALL),
    ],
    ids=["similar machine", "other release", "unreachable", "may not know maxmemory yet"],
)
def test_no_difference_is_reported_without_evidence(unusual) -> None:
    assert "settings_differ" not in {each.kind for each in health_of(unusual).problems}


@pytest.mark.processes
def test_status_names_each_differing_option_and_the_node_logs_an_overridden_limit(tmp_path) -> None:
    options = ["--memory 20", "--reads lease", "--fast-failover off", "--script-time-limit 900ms", "--archive-log 7"]
    options += ["--election-timeout 1700ms", "--heartbeat 70ms"]
    with Nodes(tmp_path, size=1) as nodes:
        nodes.elections.end()
        first = nodes.leader()
        odd = nodes.join(*" ".join(options).split())
        until(lambda: "Use the same settings" in odd.output, "the difference is not logged")
        status = run_command("status", first.name)
        assert [each for each in options if each not in status] == []
        with first.endpoint.connect() as client:
            client.config_set("maxmemory", 50_000_000)
        until(lambda: "Ignoring --memory" in odd.output, "the override is not logged")
        assert "Ignoring --memory" not in first.output
        until(lambda: "--memory" not in run_command("status", first.name), "the limits still differ")
