"""The preferred leader, in virtual time and on real nodes."""

from itertools import pairwise

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from protocol.health.report import State
from server.monitoring.leader_priority import MEMORY_S, STABLE_S, LeaderPriority
from tests.harness.nodes import Nodes, endpoints_with_metrics, until
from tests.server.monitoring.views import KILLED, health_of, member
from tests.sizes import sized
from typed_raft.cli import status

PREFERRED = "0002"


class Cluster:
    """Three nodes as node 0001 sees them. It leads whenever the preferred node does not."""

    def __init__(self):
        self.preference, self.now, self.leader, self.term, self.starts = LeaderPriority(), 0.0, "0001", 1, 0
        self.transfers = []

    def run(self, seconds, state=State.HEALTHY, *, takes_over=True, priority=5, others=(), slow_sync_ms=0, **more):
        reports = {"leader_priority": priority, "process": str(self.starts), "slow_sync_ms": slow_sync_ms}
        members = member(2, state, reports=reports, **more), *others
        if self.leader == PREFERRED and (more or state != State.HEALTHY):
            self.leader, self.term = "0001", self.term + 1
        for _ in range(int(seconds)):
            self.now += 1
            health = health_of(*members, leader=self.leader, term=self.term)
            successor = self.preference.successor(health, {each.node: each.report for each in members}, self.now)
            if successor is not None:
                self.transfers.append(self.now)
                if takes_over:
                    self.leader, self.term = successor.node, self.term + 1
        return self.leader

    def restart(self, state=State.HEALTHY):
        self.run(2, state, **KILLED)
        self.starts += 1


def test_leader_hands_over_to_the_highest_priority_once_that_has_been_healthy_for_a_while():
    cluster, third = Cluster(), member(3, reports={"leader_priority": 4})
    assert cluster.run(STABLE_S, others=[third]) == "0001"
    assert cluster.run(100, others=[third]) == PREFERRED
    assert len(cluster.transfers) == 1


@pytest.mark.parametrize(
    "condition",
    [
        {"state": State.CATCHING_UP},
        {"state": State.DISK_FULL},
        {"standing": "learner"},
        {"slow_sync_ms": 400},
        {"priority": 0},
        {"others": [member(1, reports={"leader_priority": 5})]},
        KILLED,
    ],
)
def test_leader_does_not_hand_over_to_an_unfit_or_equal_member(condition):
    assert Cluster().run(100, **condition) == "0001"


@pytest.mark.parametrize(("state", "restarts"), [(State.HEALTHY, 1), (State.STOPPING, 10)])
def test_preferred_node_leads_again_soon_after_one_crash_or_many_orderly_restarts(state, restarts):
    cluster = Cluster()
    cluster.run(600)
    for _ in range(restarts):
        cluster.restart(state)
        assert cluster.run(STABLE_S + 1) == PREFERRED


@settings(max_examples=sized(50), deadline=None)
@given(st.lists(st.integers(40, 70), min_size=20, max_size=20))
@pytest.mark.sweep
def test_node_that_keeps_crashing_gets_the_leadership_only_twice_until_it_is_stable(uptimes):
    cluster = Cluster()
    for uptime_s in uptimes:
        cluster.run(uptime_s)
        cluster.restart()
    assert len(cluster.transfers) == 2
    assert cluster.run(3601) == PREFERRED


def test_failed_transfers_are_repeated_at_growing_intervals():
    cluster = Cluster()
    cluster.run(400, takes_over=False)
    assert [later - earlier for earlier, later in pairwise(cluster.transfers)] == [5, 5, 10, 20, 40, 80, 160]


def test_transfers_that_fail_after_an_election_are_repeated_at_growing_intervals_too():
    cluster = Cluster()
    for _ in range(400):
        cluster.run(1, takes_over=False)
        cluster.term = 1 + 2 * len(cluster.transfers)
    assert [later - earlier for earlier, later in pairwise(cluster.transfers)] == [5, 5, 10, 20, 40, 80, 160]


def test_old_failures_do_not_delay_the_transfer_after_an_orderly_restart():
    cluster = Cluster()
    for _ in range(2):
        cluster.run(600)
        cluster.restart()
    assert cluster.run(MEMORY_S) == PREFERRED
    cluster.restart(State.STOPPING)
    assert cluster.run(STABLE_S + 1) == PREFERRED


def test_crash_counts_once_if_the_new_leader_is_known_before_the_old_one_seems_unreachable():
    cluster = Cluster()
    cluster.run(600)
    cluster.leader, cluster.term = "0001", cluster.term + 1
    cluster.run(2)
    cluster.restart()
    assert cluster.run(STABLE_S + 1) == PREFERRED


@pytest.mark.processes
def test_restarted_node_with_a_priority_becomes_the_leader_and_status_shows_it(tmp_path, capsys):
    with Nodes(tmp_path, endpoints_with_metrics()) as nodes:
        leader = nodes.leader()
        preferred = next(node for node in nodes.all if node is not leader)
        preferred.kill()
        preferred.start("--leader-priority", "7")
        until(lambda: nodes.leader() is preferred, "the preferred node does not lead")
        status.main([preferred.name])
    assert " (priority 7)." in capsys.readouterr().out


def test_backoff_after_failed_transfers_is_announced_once_with_the_time_of_the_next_transfer():
    preference, members = LeaderPriority(), [member(2, reports={"leader_priority": 5})]
    health, transfers, announced = health_of(*members, leader="0001"), [], []
    for at in range(200):
        if preference.successor(health, {each.node: each.report for each in members}, at):
            transfers.append(at)
        elif text := preference.announce_backoff(health, at):
            announced.append(at + int(text.split(" is in ")[1].split()[0]) * (60 if "minutes" in text else 1))
    assert len(announced) >= 3
    assert announced[:-1] == transfers[-len(announced) + 1 :]
