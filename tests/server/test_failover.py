"""The failover policy: which node is named, what is announced, and when clients are sent away."""

from messages.ids import Instant
from messages.kvstore.topology import TopologyChanged
from server.failover import DISMISS_AFTER_S, STOPPING, FailoverPolicy
from server.failover_master import DOWN_AFTER_S, Observation
from server.peers.relay import ReachabilityReport
from tests.server.topologies import node


def seen(*down: int, members: tuple[int, ...] = (2, 3), learner: int = 0) -> Observation:
    return Observation(
        cluster="c",
        me=node(1),
        others=tuple(node(each, is_up=each not in down) for each in members),
        voters=[node(each).node for each in (1, *members) if each != learner],
        missing="no quorum" if len(down) > 1 else "",
        reports={
            node(each).node: ReachabilityReport(node=node(each).node, hears={}, is_candidate=each != learner)
            for each in members
            if each not in down
        },
    )


def healthy(wait_scale: float = 1.0) -> FailoverPolicy:
    policy = FailoverPolicy(wait_scale)
    first = told(policy, seen(), 0)
    assert (first.topology.master, first.lost, first.returned) == (node(1), (), ())
    return policy


def told(policy: FailoverPolicy, observation: Observation, at: float, *, closes_all: bool = False) -> TopologyChanged:
    message = policy.observe(observation, Instant(at), closes_all=closes_all)
    assert message is not None
    return message


def test_brief_peer_stall_causes_no_failover() -> None:
    policy = healthy()
    for at, observation in enumerate((seen(2, 3), seen(), seen(2, 3), seen(), seen(2), seen())):
        assert policy.observe(observation, Instant(at)) is None


def test_sentinel_events_announce_a_lost_peer_once_and_also_its_return() -> None:
    policy = healthy()
    assert policy.observe(seen(2), Instant(1)) is None
    message = told(policy, seen(2), 1 + DOWN_AFTER_S)
    assert (message.lost, message.topology.master, message.dismissal) == ((node(2),), node(1), "none")
    assert policy.observe(seen(2), Instant(60)) is None
    assert told(policy, seen(), 61).returned == (node(2),)


def test_sentinel_announces_a_removed_member_and_lists_a_new_one() -> None:
    message = told(healthy(), seen(members=(3, 4)), 1)
    assert (message.lost, message.returned, message.topology.others) == ((node(2),), (), (node(3), node(4)))


def test_node_without_quorum_names_no_master_and_disconnects_clients_once() -> None:
    policy = healthy()
    for start in (10, 100):
        assert policy.observe(seen(2, 3), Instant(start)) is None
        message = told(policy, seen(2, 3), start + DOWN_AFTER_S)
        assert (message.topology.master, message.topology.trouble) == (None, "no quorum")
        assert (message.lost, message.dismissal) == ((node(1),), "none")
        assert told(policy, seen(2, 3), start + DISMISS_AFTER_S).dismissal == "except_readonly"
        assert policy.observe(seen(2, 3), Instant(start + 50)) is None
        assert told(policy, seen(), start + 51).topology.master == node(1)


def test_node_started_without_quorum_names_no_master_and_disconnects_no_client() -> None:
    policy = FailoverPolicy()
    assert told(policy, seen(2, 3), 0).topology.master is None
    assert policy.observe(seen(2, 3), Instant(60)) is None


def test_failover_delays_scale_with_the_election_timeout() -> None:
    policy = healthy(wait_scale=10)
    assert policy.observe(seen(2, 3), Instant(1)) is None
    assert policy.observe(seen(2, 3), Instant(1 + DISMISS_AFTER_S)) is None


def test_stopping_node_names_a_reachable_voter_as_master_then_closes_all_clients() -> None:
    policy, observation = healthy(), seen(2, members=(2, 3, 4), learner=3)
    policy.is_stopping = True
    message = told(policy, observation, 1)
    assert (message.topology.master, message.lost, message.dismissal) == (node(4), (node(1),), "none")
    assert message.is_stopping
    last = told(policy, observation, 1, closes_all=True)
    assert (last.lost, last.dismissal) == ((), "all")


def test_stopping_single_node_names_no_master() -> None:
    policy = FailoverPolicy()
    policy.is_stopping = True
    topology = told(policy, seen(members=()), 0).topology
    assert (topology.master, topology.trouble) == (None, STOPPING)
