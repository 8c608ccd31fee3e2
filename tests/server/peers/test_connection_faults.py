"""A node names the cause for which a running peer is not connected."""

from messages.members import Configuration, Member
from tests.server.monitoring.views import FROZEN, health_of, member
from tests.server.secured import Secured
from tests.server.stage import Node, Stage, address_of, bound_to, identity, listening, names

A, B, C = names(3)


def test_node_that_can_only_dial_out_names_its_own_address_until_it_is_reached(stage: Stage) -> None:
    bounds = {A: bound_to(), B: listening()}
    members = {name: address_of(bound) for name, bound in bounds.items()}
    closed, other = Node(identity(A, members), bounds[A]), stage.add(Node(identity(B, members), bounds[B]))
    closed.network.start()
    other.network.start()
    stage.until(closed.network.connection_faults)
    (problem,) = health_of(member(2, **FROZEN), connection_faults=closed.network.connection_faults()).problems
    bounds[A].listen()
    stage.add(closed)
    assert f"not reached at its own address {members[A]}" in problem.text
    assert "frozen" not in problem.text
    stage.until(lambda: not closed.network.connection_faults())


def test_peer_that_freezes_is_not_blamed_on_the_own_address(stage: Stage) -> None:
    one, two = stage.cluster(2)
    stage.until(lambda: B in one.network.router.heard)
    two.network._is_closed.set()  # its reports end, and its connections stay
    stage.until(one.network.silent)
    assert one.network.connection_faults() == {}


def test_both_nodes_name_the_refusal_of_a_member_whose_join_one_has_missed(stage: Stage, tmp_path) -> None:
    cluster = Secured(stage, tmp_path, 3)
    sleeper, third, new = cluster.nodes.values()
    members = tuple(
        Member(node=each, disk=cluster.credentials[each].disk, address=str(cluster.members[each])) for each in (A, B, C)
    )
    sleeper.network.configure(Configuration(members=members[:2], next=3))
    stage.nodes.remove(third)
    third.bound.close()
    third.network.close()
    new.network.start()
    stage.until(new.network.connection_faults)
    assert new.network.connection_faults()[A] == sleeper.network.connection_faults()[C]
    assert new.network.connection_faults()[A].startswith("node 0001 refuses node 0003")
    sleeper.network.configure(Configuration(members=members, next=4))
    stage.until(
        lambda: not sleeper.network.connection_faults() and "refuses" not in str(new.network.connection_faults())
    )
