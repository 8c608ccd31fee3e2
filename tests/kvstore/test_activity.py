"""Which work of a node or of its peers is reported to the gateway and to Consensus."""

import pytest

from kvstore.activity import LARGE_WORK_CPU_S, LARGE_WORK_LASTS_S, WINDOW_TICKS, Activity
from messages.consensus import ExpectPauses
from messages.ids import Instant, NodeId
from messages.kvstore.gateway import NodeBusy
from server.peers.relay import ReachabilityReport

ME, LEADER, OTHER = NodeId("0001"), NodeId("0002"), NodeId("0003")
START = Instant(100.0)
ON, OFF = ExpectPauses(is_on=True), ExpectPauses(is_on=False)


class Node:
    """An `Activity` and the notices that it has sent."""

    def __init__(self, leader: NodeId | None = LEADER) -> None:
        self.linked = {LEADER: True, OTHER: True}
        self.sent: list[object] = []
        self.activity = Activity(ME, lambda: self.linked, lambda: leader, self.sent.append, self.sent.append)

    def window(self, cpu_s: float | None = None, at: float = START) -> list[object]:
        self.sent.clear()
        for _ in range(WINDOW_TICKS):
            self.activity.tick(cpu_s, Instant(at))
        return self.sent

    def hears(self, node: NodeId, *, may_pause: bool = False, hears: tuple[NodeId, ...] = (ME,)) -> None:
        report = ReachabilityReport(node=node, hears={node: hears}, is_working=True, may_pause=may_pause)
        self.activity.reported(report, START)


def test_busy_node_extends_request_deadlines_only_while_it_is_busy_and_has_a_leader() -> None:
    node = Node()
    assert node.window(0.0) == [NodeBusy(at=START)]
    assert node.window() == []
    assert Node(leader=None).window(LARGE_WORK_CPU_S) == []


@pytest.mark.parametrize(
    ("peer", "hears", "sent"),
    [
        (LEADER, (ME,), [ON, NodeBusy(at=START)]),
        (LEADER, (), []),
        (OTHER, (ME,), [NodeBusy(at=START)]),
        (OTHER, (), []),
    ],
)
def test_busy_peer_extends_request_deadlines_only_if_that_peer_hears_this_node(peer, hears, sent) -> None:
    node = Node()
    node.hears(peer, may_pause=True, hears=hears)
    assert node.window() == sent


def test_election_timeout_is_extended_for_a_while_after_cpu_heavy_work() -> None:
    node = Node()
    assert ON in node.window(LARGE_WORK_CPU_S)
    assert node.window(at=START + LARGE_WORK_LASTS_S - 0.1) == []
    assert node.window(at=START + LARGE_WORK_LASTS_S) == [OFF]


def test_idle_leader_extends_its_timeouts_while_a_follower_is_busy() -> None:
    node = Node(leader=ME)
    node.hears(OTHER, may_pause=True)
    assert node.window() == [ON, NodeBusy(at=START)]


def test_follower_stops_extending_its_election_timeout_when_the_busy_leader_disconnects() -> None:
    node = Node()
    node.hears(LEADER, may_pause=True)
    node.window()
    node.linked[LEADER] = False
    assert node.window() == [OFF]
