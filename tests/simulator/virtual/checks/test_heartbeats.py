"""A leader that stops sending to a follower is reported, unless its machine prevents it from sending."""

from collections.abc import Callable

import pytest

from messages.ids import NodeId
from simulator.scenarios.events import AnyEvent, Heal, LateTimers, Slow
from simulator.virtual.checks.heartbeats import SHOWS_ITSELF
from tests.simulator.virtual.checks.convergence_stage import SETTINGS, Cluster
from tests.simulator.virtual.stage import FIRST, SECOND, THIRD

BOUND_S = SETTINGS.probe_max_ms / 1000 / 0.98 + 0.3


def found(cluster: Cluster, prepare: Callable[[], object] | None = None) -> list[str]:
    """Return the findings about silent leaders."""
    cluster.play(prepare)
    return [sentence for rule, sentence in cluster.found() if rule == SHOWS_ITSELF]


def silent_towards(*names: NodeId) -> Cluster:
    cluster = Cluster()
    cluster.silent_towards = frozenset(names)
    return cluster


def test_simulator_does_not_report_leader_that_keeps_sending() -> None:
    assert found(Cluster()) == []


@pytest.mark.parametrize("name", [SECOND, THIRD])
def test_simulator_reports_leader_silent_towards_one_follower(name: NodeId) -> None:
    (sentence,) = found(silent_towards(name))
    assert sentence.startswith(f"0000 leads, and has sent {name} nothing for ")
    assert sentence.endswith("; 0.4 s are allowed")


def test_simulator_reports_a_silent_leader_as_soon_as_the_heartbeat_limit_has_passed() -> None:
    cluster = silent_towards(SECOND)
    cluster.play()
    (finding,) = cluster.monitor.findings
    leads_since = 1.0 - cluster.world.run.config.start_wait
    assert BOUND_S <= finding.at - leads_since <= BOUND_S + 0.3


def test_simulator_requires_no_heartbeats_of_followers() -> None:
    cluster = Cluster()
    cluster.silent_towards = frozenset({FIRST})
    assert found(cluster) == []


def test_simulator_requires_no_heartbeats_of_a_paused_leader() -> None:
    cluster = silent_towards(SECOND)

    def paused() -> None:
        cluster.agrees()
        cluster.world.machines.nodes[FIRST].is_paused = True

    assert found(cluster, paused) == []


@pytest.mark.parametrize("event", [Slow(time=-1.5), LateTimers(time=-1.5)])
def test_simulator_requires_no_heartbeats_while_actors_or_timers_are_delayed(event: AnyEvent) -> None:
    cluster = Cluster(event, Heal(time=0.9))
    cluster.silent_towards = frozenset({SECOND})
    cluster.play()
    (finding,) = cluster.monitor.findings
    assert finding.rule == SHOWS_ITSELF
    assert finding.at > 0.9 + BOUND_S
