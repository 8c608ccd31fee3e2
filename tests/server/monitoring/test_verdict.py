"""The verdicts of whole nodes in virtual time, with slow links, which the fuzzer lacks."""

from random import Random

import pytest

from protocol.health.report import State
from protocol.health.tolerance import failure_tolerance
from server.monitoring.health_events import HealthEvents
from simulator.scenarios.events import CutLink, KillLeader, PartEnd, Pause, Resume
from tests.server.control.whole_nodes import WholeNodes
from tests.sizes import sized


@pytest.mark.parametrize("seed", range(sized(50, sample=3)))
def test_no_problem_is_reported_without_faults(seed) -> None:
    random = Random(seed)
    size, delay_s = random.choice((1, 2, 3, 5)), random.uniform(0, 0.025)
    played = WholeNodes(10, size=size, delay_s=lambda *_: delay_s).run(seed)
    verdicts = {(each.available, each.failure_tolerance, each.problems) for each in played.between(2, 10)}
    assert verdicts == {(True, (size - 1) // 2, ())}


@pytest.mark.parametrize("seed", range(sized(50, sample=4)))
def test_paused_or_killed_node_is_not_blamed_on_its_links(seed) -> None:
    random, events = Random(seed), []
    for at in (0, 4, 8):
        events += Pause(time=at, replica="random"), Resume(time=at + random.choice((0.5, 1, 2, 3.5)))
    played = WholeNodes(16, (*events, KillLeader(time=12)), size=random.choice((3, 5))).run(seed)
    kinds = {each.kind for health in played.between(0, 16) for each in health.problems}
    assert State.UNREACHABLE in kinds
    assert kinds <= {State.UNREACHABLE, State.NO_LEADER, State.CATCHING_UP}


@pytest.mark.parametrize("seed", range(sized(50, sample=3)))
def test_follower_is_not_healthy_while_the_messages_of_a_partition_arrive_late(seed) -> None:
    delay_s = Random(seed).uniform(3, 6)
    end = delay_s + 4
    played = WholeNodes(2 * end, delay_s=lambda at, to: delay_s * (to == "0000" and 0 < at < end)).run(seed)
    states = {each.member("0000").state for each in played.between(2.5, end, "0000")}
    assert states == {State.NO_LEADER, State.CATCHING_UP}
    assert played.between(0, 2 * end, "0000")[-1].member("0000").state == State.HEALTHY


def test_every_node_names_a_broken_link_until_it_is_repaired() -> None:
    played = WholeNodes(9, (CutLink(time=0, a="0000", b="0002"), PartEnd(time=6))).run()
    broken = played.between(5, 6)
    assert {(each.kind, each.node, each.peer) for health in broken for each in health.problems} == {
        ("broken_link", "0000", "0002")
    }
    assert {(each.summary, each.problems[0].text) for each in broken} == {
        (
            "3 of 3 voters healthy, but not all reach each other directly: the cluster cannot lose any node.",
            "The link between nodes 0000 and 0002 is broken, and another node relays their messages. "
            "Check the network.",
        )
    }
    assert {(each.problems, each.failure_tolerance) for each in played.between(8, 9)} == {((), 1)}


@pytest.mark.parametrize("seed", range(3))
def test_slow_network_is_logged_as_the_only_cause_and_the_outage_does_not_end_with_each_election(seed) -> None:
    verdicts = WholeNodes(21, delay_s=lambda at, _: 0.345 * (at > 1)).run(seed).between(0, 21, "0000")
    log = []
    timeline = HealthEvents(log.append)
    for number, health in enumerate(verdicts):
        timeline.record(health, 21 * number / len(verdicts))
    assert {(each.event, each.fields.get("problem")) for each in log} == {
        ("cluster.unavailable", None),
        ("health.problem", "slow_link"),
    }
    assert verdicts[-1].problems[-3].text == (
        "The round trip between nodes 0000 and 0001 takes 0.7 s, which can cause elections. Use a faster network, or "
        "start all nodes with --election-timeout 7s."
    )


@pytest.mark.parametrize(
    ("voters", "learners", "broken", "tolerance"),
    [
        ("abc", "", ["ab"], 0),
        ("abc", "x", ["ab"], 1),
        ("abc", "x", ["ab", "ax"], 0),
        ("abcde", "", ["ab"], 2),
        ("abcde", "", ["ab", "ac"], 1),
        ("abcde", "", ["ab", "ac", "ad", "bc", "bd", "cd"], 0),
        ("abcdefghijklmnopqrstuvwxy", "", ["ab"], 11),
    ],
)
def test_failure_tolerance_counts_the_relays_around_broken_links(voters, learners, broken, tolerance) -> None:
    links, running = frozenset(map(tuple, broken)), frozenset(voters + learners)
    assert failure_tolerance(len(voters) // 2 + 1, frozenset(voters), running, links, frozenset()) == tolerance
