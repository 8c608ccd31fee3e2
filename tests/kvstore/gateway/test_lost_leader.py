"""While the leader is unreachable, the gateway forwards nothing, and clients get UNAVAILABLE."""

from itertools import pairwise

import pytest

from kvstore.gateway.deadlines import REPLY_TIMEOUT_S
from kvstore.gateway.pending import NOT_EXECUTED
from messages.ids import Instant, NodeId, Term
from messages.kvstore.gateway import Connected, Disconnected, LeaderReachability, LeaderReady, Received, Traffic
from messages.leadership import Leadership
from messages.members import Member
from messages.wire import Forward
from protocol.resp import replies
from tests.kvstore.gateway.single_gateway import LEADER, OneNode
from tests.kvstore.scripted_client import ScriptedClient, counting
from tests.kvstore.single_leader import store_of
from tests.kvstore.stage import Stage, followers

NOTICED_S = 2.0
"""The time after which a node has noticed that its leader is unreachable."""


def set_reachable_leader(node: OneNode, leader: NodeId | None) -> None:
    node.gateway.on_receive(LeaderReachability(leader=leader))


@pytest.mark.parametrize("survivor", ["leader", "follower"])
def test_clients_get_unavailable_without_a_majority(survivor: str) -> None:
    stage = Stage(1)
    cluster = stage.cluster
    cluster.run(3.0)
    alive = stage.leader().name if survivor == "leader" else followers(stage)[0]
    for node in cluster.nodes.values():
        node.is_dead = node.name != alive
    cluster.run(NOTICED_S)
    writer = ScriptedClient(stage, alive, counting)
    writer.begin()
    cluster.run(10.0)
    assert [str(asked.answer) for asked in writer.done] == [NOT_EXECUTED] * 2
    assert all(asked.returned_at - asked.at < 4 for asked in writer.done)


class WithLearner(Stage):
    """Three voters, and the learner 0003."""

    def _member(self, name: str) -> Member:
        return Member(node=name, disk=f"disk of {name}", standing="learner" if name == "0003" else "voter")


def test_learner_that_loses_the_leader_replies_unavailable() -> None:
    stage = WithLearner(1, size=4)
    cluster = stage.cluster
    cluster.run(4.0)
    for node in cluster.nodes.values():
        node.is_dead = node.name != "0003"
    cluster.run(NOTICED_S)
    writer = ScriptedClient(stage, "0003", counting)
    writer.begin()
    cluster.run(10.0)
    assert [str(asked.answer) for asked in writer.done] == [NOT_EXECUTED] * 2


def test_briefly_partitioned_node_resumes_serving_in_the_same_term() -> None:
    stage = Stage(2)
    cluster = stage.cluster
    cluster.run(3.0)
    lonely, term = followers(stage)[0], stage.leader().consensus._state.term
    writer = ScriptedClient(stage, lonely, counting)
    writer.begin()
    cluster.run(1.0)
    for _ in range(5):
        cluster.cut = {pair for other in cluster.nodes for pair in ((lonely, other), (other, lonely))}
        cluster.run(NOTICED_S)
        cluster.cut = set()
        cluster.run(1.0)
    assert stage.leader().consensus._state.term == term
    assert [later.number - earlier.number for earlier, later in pairwise(writer.done)] == [1] * (len(writer.done) - 1)
    assert max(asked.returned_at - asked.at for asked in writer.done) > NOTICED_S / 2
    assert len(writer.done) > 100


def test_gateway_continues_the_numbering_of_queued_requests_when_the_leader_is_reachable_again() -> None:
    node = OneNode()
    node.receive(b"INCR one\r\n")
    node.answer(1, replies.integer(1))
    node.wire.take()
    set_reachable_leader(node, None)
    node.receive(b"INCR two\r\n", at=1.0)
    node.ring(2.0)
    assert node.wire.take() == []
    set_reachable_leader(node, LEADER)
    (forward,) = node.wire.only(Forward)
    assert (forward.first, [asked.call.arguments for asked in forward.asked]) == (2, [("INCR", "two")])


def test_disconnect_of_a_blocked_client_is_forwarded_when_the_leader_is_reachable_again() -> None:
    """However long the leader was unreachable, it may still have the client blocked."""
    node = OneNode()
    node.receive(b"BLPOP l 0\r\n")
    node.answer(1, "")
    node.wire.take()
    set_reachable_leader(node, None)
    node.gateway.on_receive(Traffic(events=(Disconnected(connection=1),), at=Instant(1.0)))
    node.ring(1.0 + 2 * REPLY_TIMEOUT_S)
    assert node.asked == []
    assert not any(node.gateway.stats.counts().failed.values())
    set_reachable_leader(node, LEADER)
    assert [ends for _, ends in node.asked] == [1]


def test_new_leader_gets_no_cancellation_of_a_request_blocked_at_the_old_leader() -> None:
    """In the new term, that number belongs to another request."""
    node = OneNode()
    node.receive(b"BLPOP l 0\r\n")
    node.answer(1, "")
    node.wire.take()
    set_reachable_leader(node, None)
    events = (
        Disconnected(connection=1),
        Connected(connection=2, address=""),
        Received(connection=2, data=b"BLPOP l 0\r\n"),
    )
    node.gateway.on_receive(Traffic(events=events, at=Instant(1.0)))
    node.lead(2)
    assert [arguments for arguments, _ in node.asked] == [("BLPOP", "l", "0")]


def test_store_reports_to_its_gateway_whether_the_leader_is_reachable() -> None:
    store, gateway = store_of(("k/0.0/one", "s::1"))
    for term, leader in ((1, LEADER), (1, None), (1, None), (1, LEADER), (2, LEADER)):
        store.on_receive(Leadership(term=Term(term), leader=leader))
    assert gateway.told == [
        LeaderReady(term=Term(1), leader=LEADER, is_certain=True),
        LeaderReachability(leader=None),
        LeaderReachability(leader=LEADER),
        LeaderReachability(leader=None),
    ]
