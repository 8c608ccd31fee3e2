"""A node names the cause for which a running peer is not connected."""

import os

import pytest

from messages.members import Configuration, Member
from protocol.net.tls import DAMAGED, tls_from
from tests.protocol.net.tls_pair import pair
from tests.server.certificates import Authority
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


@pytest.fixture
def tls_pair(stage: Stage, tmp_path):
    authority = Authority()
    one, two = pair(stage, *(tls_from(authority.directory(tmp_path / name)) for name in "ab"))
    stage.until(lambda: B in one.network.router.heard and two.network.linked()[A])
    return one, two


def write_past_tls(node: Node, header: str) -> None:
    """Put a record of 32 bytes with this header on the node's connection to A."""
    with (link := node.network._links["urgent"][A])._lock:
        os.write(link._stream.fileno(), bytes.fromhex(header) + bytes(32))


@pytest.mark.parametrize("header", ["17 0303 0020", "13 0303 0020", "17 0703 0020", "17 0303 8020", "17 0303 0000"])
def test_damaged_tls_record_is_logged(stage: Stage, tls_pair, header) -> None:
    one, two = tls_pair
    write_past_tls(two, header)
    stage.until(lambda: any(f"node {B}, {DAMAGED}" in line for line in one.said))


def test_silence_after_damaged_data_is_not_blamed_on_the_firewall(stage: Stage, tls_pair, monkeypatch) -> None:
    one, two = tls_pair
    monkeypatch.setattr("server.peers.inbound.DAMAGE_KEPT_S", 3600)
    write_past_tls(two, "17 0303 0020")
    two.network._is_closed.set()  # its reports end
    stage.until(lambda: DAMAGED in one.network.connection_faults().get(B, ""))
    monkeypatch.setattr("server.peers.inbound.DAMAGE_KEPT_S", 0)
    stage.until(lambda: not one.network.connection_faults())


def test_tls_connection_that_ends_within_a_record_is_not_called_damaged(stage: Stage, tls_pair) -> None:
    one, two = tls_pair
    stage.until(lambda: two.network._links["bulk"][A].is_up)  # a later hello would add B to `dialed_by` again
    write_past_tls(two, "17 0303 3000")
    two.network._links["urgent"][A].close()
    stage.until(lambda: B not in one.network._listener.inbound.dialed_by)
    assert not any(DAMAGED in line for line in one.said)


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
