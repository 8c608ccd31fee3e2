"""The verdict "can lose N nodes", checked by stopping N nodes of a cluster with random faults, in virtual time."""

from itertools import combinations
from random import Random

import pytest

from messages.codec import encode
from messages.wire import Put, PutOk
from server.monitoring.journal import Journal
from server.monitoring.report import State
from server.monitoring.tolerance import failure_tolerance, pair_of
from tests.server.monitoring.virtual_cluster import MonitoredCluster
from tests.sizes import sized

STARTED_S = 4.0
NOTICED_S = 6.0
"""The time within which the verdict must reflect a fault."""

CASES_MAX = sized(10, sample=3)
"""Maximum number of sets of nodes that are stopped, each in a run of its own. Five nodes have ten sets of two."""


def commits(cluster: MonitoredCluster) -> bool:
    """Return True if a write is acknowledged within ten seconds, when it is offered to every node again and again."""
    replies = []
    cluster.to_client = replies.append
    for attempt in range(20):
        for name, node in cluster.nodes.items():
            request = Put(src="C001", dst=name, leader="FFFF", MID=f"{cluster.now}/{name}", key="k", value=str(attempt))
            node.receive(encode(request))
        cluster.run(0.5)
        if any(isinstance(each, PutOk) for each in replies):
            return True
    return False


def with_faults(seed: int) -> MonitoredCluster:
    """Return a cluster some time after random faults: dead nodes, stalled disks, and cut or slow links."""
    random = Random(seed)
    cluster = MonitoredCluster(random.choice((3, 4, 3, 5, 5, 5, 6)), seed)
    cluster.older = {name for name in cluster.nodes if random.random() < 0.2}
    cluster.run(STARTED_S)
    names = list(cluster.nodes)
    for _ in range(random.randint(1, len(names))):
        one, other = random.sample(names, 2)
        match random.choices(("dead", "stalled", "cut", "one way", "slow"), (1, 1, 6, 2, 2))[0]:
            case "dead":
                cluster.nodes[one].is_dead = True
            case "stalled":
                cluster.nodes[one].storage.stalled_at = cluster.nodes[one].now()
            case "cut":
                cluster.cut |= {(one, other), (other, one)}
            case "one way":
                cluster.cut.add((one, other))
            case _:
                cluster.older -= {one, other}  # they measure no round trips
                cluster.round_trips_s[pair_of(one, other)] = random.uniform(0.1, 1.5)
        cluster.run(random.uniform(0, 0.5))
    if random.random() < 0.5:
        commits(cluster)
    cluster.run(NOTICED_S)
    return cluster


@pytest.mark.parametrize("seed", range(sized(300, sample=12)))
def test_cluster_commits_after_any_nodes_are_stopped_that_a_verdict_says_it_can_lose(seed) -> None:
    cluster = with_faults(seed)
    verdicts = [each for each in cluster.verdicts() if each.available]
    count = max((each.failure_tolerance for each in verdicts), default=0)
    running = [name for name, node in cluster.nodes.items() if not node.is_dead]
    cases = list(combinations(running, count)) if count else []
    for stopped in Random(seed).sample(cases, min(len(cases), CASES_MAX)):
        again = with_faults(seed)
        for name in stopped:
            again.nodes[name].is_dead = True
        again.run(0.1)
        assert commits(again), f"stopped {stopped} after {[each.summary for each in verdicts]}"


@pytest.mark.parametrize("seed", range(sized(50, sample=3)))
def test_no_problem_is_reported_without_faults(seed) -> None:
    random = Random(seed)
    cluster = MonitoredCluster(size := random.choice((1, 2, 3, 5)), seed)
    cluster.older = {name for name in cluster.nodes if random.random() < 0.2}
    cluster.round_trips_s = {pair: random.uniform(0, 0.05) for pair in combinations(cluster.nodes, 2)}
    cluster.run(STARTED_S + 2)
    verdicts = []
    cluster.on_health = verdicts.append
    for _ in range(20):
        assert commits(cluster)
    assert {(each.available, each.failure_tolerance, each.problems) for each in verdicts} == {
        (True, (size - 1) // 2, ())
    }


@pytest.mark.parametrize("seed", range(sized(50, sample=4)))
def test_paused_or_killed_node_is_not_blamed_on_its_links(seed) -> None:
    random = Random(seed)
    cluster = MonitoredCluster(random.choice((3, 5)), seed)
    kinds = set()
    cluster.on_health = lambda health: kinds.update(each.kind for each in health.problems)
    for _ in range(3):
        cluster.run(STARTED_S)
        random.choice(list(cluster.nodes.values())).paused_until = cluster.now + random.choice((0.5, 1, 2, 3.5))
    cluster.run(STARTED_S)
    cluster.leader().is_dead = True
    cluster.run(STARTED_S)
    assert State.UNREACHABLE in kinds
    assert kinds <= {State.UNREACHABLE, State.NO_LEADER, State.CATCHING_UP}


@pytest.mark.parametrize("seed", range(sized(50, sample=3)))
def test_follower_is_not_healthy_while_the_messages_of_a_partition_arrive_late(seed) -> None:
    cluster, delay_s = MonitoredCluster(3, seed), Random(seed).uniform(3, 6)
    cluster.run(STARTED_S)
    late = next(name for name, node in cluster.nodes.items() if node is not cluster.leader())
    own, states = cluster.monitoring[late], set()
    cluster.round_trips_s = {pair_of(late, other): 2 * delay_s for other in cluster.nodes}
    cluster.run(2)
    cluster.on_health = lambda _: states.add(own.health.member(late).state)
    assert commits(cluster)
    cluster.run(delay_s + 2)
    assert states == {State.NO_LEADER, State.CATCHING_UP}
    cluster.round_trips_s = {}
    cluster.run(delay_s + 2)
    assert own.health.member(late).state == State.HEALTHY


def problems_of(cluster: MonitoredCluster) -> set[tuple[str, str, str]]:
    return {(each.kind, each.node, each.peer) for health in cluster.verdicts() for each in health.problems}


@pytest.mark.parametrize("older", [set(), {"0000", "0001", "0002"}])
def test_every_node_names_a_broken_link_until_it_is_repaired(older) -> None:
    cluster = MonitoredCluster(3, 1)
    cluster.older = older
    cluster.run(STARTED_S)
    cluster.cut = {("0000", "0002"), ("0002", "0000")}
    cluster.run(NOTICED_S)
    assert problems_of(cluster) == {("broken_link", "0000", "0002")}
    assert {(each.summary, each.problems[0].text) for each in cluster.verdicts()} == {
        (
            "3 of 3 voters healthy, but not all reach each other directly: the cluster cannot lose any node.",
            "The link between nodes 0000 and 0002 is broken, and another node relays their messages. "
            "Check the network.",
        )
    }
    cluster.cut = set()
    cluster.run(2)
    assert (problems_of(cluster), {each.failure_tolerance for each in cluster.verdicts()}) == (set(), {1})


@pytest.mark.parametrize("seed", range(3))
def test_slow_network_is_logged_as_the_only_cause_and_the_outage_does_not_end_with_each_election(seed) -> None:
    cluster, log = MonitoredCluster(3, seed), []
    cluster.run(STARTED_S)
    journal = Journal(log.append)
    cluster.on_health = lambda health: health.node == "0000" and journal.record(health, cluster.now)
    cluster.run(1)
    cluster.round_trips_s = dict.fromkeys(combinations(cluster.nodes, 2), 0.69)
    cluster.run(20)
    assert {(each.event, each.fields.get("problem")) for each in log} == {
        ("cluster.unavailable", None),
        ("health.problem", "slow_link"),
    }
    assert cluster.verdicts()[0].problems[-3].text == (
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
