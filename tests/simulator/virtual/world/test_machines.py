"""Virtual machines: processes that start, exit and restart, each with its own clock."""

from typing import Final

import pytest

from actors.settings import Settings
from messages.ids import Instant, NodeId
from simulator.network.actions import Exit
from simulator.network.cluster import State
from simulator.scenarios.config import Clocks, Virtual
from simulator.scenarios.events import AnyEvent, Pause, Restart, Resume
from simulator.virtual.factory import WiredFactory
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World
from tests.simulator.virtual.stage import (
    FIRST,
    NAMES,
    SECOND,
    Probes,
    actor,
    as_the_run_sees,
    config,
    hello,
    nothing,
    play,
    world,
)


class NodeRecorder:
    """A factory whose nodes send hello, and which records every node that it builds."""

    def __init__(self) -> None:
        self.nodes: Final[list[Node]] = []
        self.began: Final[list[float]] = []
        self.factory: Final = Probes(self._furnish)

    def _furnish(self, node: Node) -> None:
        self.nodes.append(node)
        self.began.append(node.world.now)
        hello(node)

    def of(self, name: NodeId) -> list[Node]:
        """All nodes of one name, in the order in which they began."""
        return [node for node in self.nodes if node.name == name]


def killed(started: World, name: NodeId) -> Exit:
    """What happens when the run ends a replica."""
    as_the_run_sees(started, name).state = State.KILLED
    return started.machines.terminate(name)


# --- their clocks ------------------------------------------------------------------------------------------------


def rates(clocks: Clocks, error_percent: int) -> set[float]:
    """The rates of the clocks of thirty nodes."""
    shown = set()
    for seed in range(10):
        settings = Settings(clock_error_percent=error_percent)
        played = play(nothing, config(virtual=Virtual(clocks=clocks)), seed=seed, settings=settings)
        for node in played.machines.nodes.values():
            second_s = node.time_of(Instant(1e6)) - node.time_of(Instant(1e6 - 1))
            shown.add(round(1 / second_s, 6))
    return shown


@pytest.mark.parametrize("error_percent", [1, 2, 10])
def test_extreme_simulated_clocks_are_the_fastest_and_slowest_that_the_settings_allow_for(error_percent: int) -> None:
    error = error_percent / 100
    assert rates("extreme", error_percent) == {round(1 - error, 6), round(1 + error, 6)}


@pytest.mark.parametrize("error_percent", [1, 2, 10])
def test_random_simulated_clocks_are_wrong_within_what_the_settings_allow_for(error_percent: int) -> None:
    error, shown = error_percent / 100, rates("random", error_percent)
    assert len(shown) == 30
    assert 1 - error <= min(shown) < 1 - error / 2 < 1 + error / 2 < max(shown) <= 1 + error


def test_exact_simulated_clocks_run_at_rate_one() -> None:
    assert rates("exact", 2) == {1.0}


def test_drifting_simulated_clocks_alternate_between_both_bounds() -> None:
    """Each of them, within some of the longest election timeouts."""
    settings = Settings(clock_error_percent=10, election_timeout_min_ms=20, election_timeout_max_ms=40, heartbeat_ms=5)
    seen: dict[NodeId, set[float]] = {name: set() for name in NAMES}

    def build(node: Node) -> None:
        def look(_: None) -> None:
            seen[node.name].add(round(node.time_of(Instant(1e6)) - node.time_of(Instant(1e6 - 1)), 6))
            node.world.at(node.world.now + 0.02, look, None)

        look(None)

    play(build, config(virtual=Virtual(clocks="drifting")), settings=settings)
    assert [rates - {1.0} for rates in seen.values()] == [{round(1 / 0.9, 6), round(1 / 1.1, 6)}] * 3


@pytest.mark.parametrize(("stops_clock", "lost_s"), [(False, 0.0), (True, 2.0)])
def test_simulated_pause_that_stops_a_nodes_clock_postpones_all_its_later_deadlines(
    stops_clock: bool, lost_s: float
) -> None:
    started = world(NodeRecorder().factory, config(virtual=Virtual(clocks="exact")))
    due_s: list[float] = []

    def pause(_: None) -> None:
        due_s.append(started.machines.nodes[FIRST].time_of(Instant(1e6)))
        started.machines.nodes[FIRST].pause(stops_clock=stops_clock)

    def resume(_: None) -> None:
        started.machines.nodes[FIRST].resume()
        due_s.append(started.machines.nodes[FIRST].time_of(Instant(1e6)))

    started.at(0.5, pause, None)
    started.at(2.5, resume, None)
    started.play()
    assert due_s[1] - due_s[0] == pytest.approx(lost_s, abs=1e-6)


def test_no_two_simulated_clocks_begin_at_the_same_time() -> None:
    played = play(nothing)
    assert len({node.now() for node in played.machines.nodes.values()}) == 3


# --- how they begin ----------------------------------------------------------------------------------------------


def test_simulated_replicas_start_at_distinct_times_within_tenths_of_a_second() -> None:
    recorder = NodeRecorder()
    play(recorder.factory)
    assert {node.name for node in recorder.nodes} == set(NAMES)
    assert len(set(recorder.began)) == 3
    assert all(0.1 <= time <= 0.4 for time in recorder.began)


def test_simulated_process_that_is_killed_before_its_startup_completes_never_runs() -> None:
    recorder = NodeRecorder()
    started = world(recorder.factory)
    exits: list[Exit] = []
    started.at(0.05, lambda name: exits.append(killed(started, name)), SECOND)
    started.play()
    assert exits == [Exit(code=0)]
    assert recorder.of(SECOND) == []
    assert SECOND not in started.machines.nodes


def test_simulated_process_that_is_restarted_before_its_startup_completes_runs_only_once() -> None:
    recorder = NodeRecorder()
    started = world(recorder.factory)
    started.at(0.05, started.machines.start, SECOND)
    started.play()
    assert [node.incarnation for node in recorder.of(SECOND)] == [2]


# --- how they end ------------------------------------------------------------------------------------------------


def test_simulated_process_that_is_killed_twice_is_dead_and_stopped_only_once() -> None:
    recorder = NodeRecorder()
    started = world(recorder.factory)
    started.at(1.0, lambda name: (killed(started, name), killed(started, name), None)[-1], SECOND)
    started.at(1.1, lambda _: living.append(set(started.machines.living)), None)
    living: list[set[NodeId]] = []
    started.play()
    assert living == [set(NAMES) - {SECOND}]
    assert [node.name for node in recorder.factory.stops].count(SECOND) == 1


def test_every_simulated_process_is_stopped_at_the_end_of_the_run() -> None:
    recorder = NodeRecorder()
    played = play(recorder.factory)
    assert {node.name for node in recorder.factory.stops} == set(NAMES)
    assert not played.machines.living


# --- how they come back ------------------------------------------------------------------------------------------


def restarted(*more: AnyEvent) -> tuple[NodeRecorder, World]:
    """A world in which a replica is ended a second before the first request, and comes back."""
    recorder = NodeRecorder()
    return recorder, play(recorder.factory, config(Restart(time=-1.0, replica=FIRST, after_s=0.1), *more))


def test_simulated_restart_replaces_the_node_with_a_new_incarnation() -> None:
    recorder, played = restarted()
    before, after = recorder.of(FIRST)
    assert (before.incarnation, after.incarnation) == (1, 2)
    assert before.is_dead
    assert played.machines.nodes[FIRST] is after
    assert as_the_run_sees(played, FIRST).incarnation == 2


def test_simulator_gives_a_restarted_replica_another_random_seed() -> None:
    recorder, played = restarted()
    factory = WiredFactory(NAMES, played.settings, 7)
    assert [factory.seed_of(node) for node in recorder.of(FIRST)] == ["7", "7.2"]


def test_simulated_replica_without_a_disk_loses_its_log_and_vote_on_restart() -> None:
    """What an earlier process of its name held no longer counts as stored."""
    recorder, played = restarted()
    replica = played.monitor.replicas[FIRST]
    assert (replica.incarnation, replica.log.last_index, replica.hard_state) == (2, 0, (0, None))
    assert len(recorder.of(FIRST)) == 2


def test_messages_queued_for_a_dead_simulated_process_do_not_reach_its_successor() -> None:
    taken: list[tuple[int, object]] = []

    def build(node: Node) -> None:
        hello(node)
        clerk = actor(node, "clerk", lambda message: taken.append((node.incarnation, message)))
        if node.name == FIRST:
            node.world.at(1.5 if node.incarnation == 1 else 1.6, clerk.tell, "late")

    play(build, config(Restart(time=-1.0, replica=FIRST, after_s=0.1)))
    assert taken == [(2, "late")]


def test_scenario_events_pause_and_resume_a_simulated_node() -> None:
    seen: list[bool] = []

    def build(node: Node) -> None:
        hello(node)
        if node.name == FIRST:
            for time in (0.9, 1.1, 1.6):
                node.world.at(time, lambda _: seen.append(node.is_paused), None)

    play(build, config(Pause(time=-1.0, replica=FIRST), Resume(time=-0.5)))
    assert seen == [False, True, False]
