"""Links need the cluster's secret from data version `PROVEN_LINKS` on, and an older cluster first agrees on one."""

import socket
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import msgspec
import pytest

from messages.ids import NOBODY, Term
from messages.members import at_version
from messages.versions import FLOOR, NEWEST, PROVEN_LINKS
from messages.wire import LeaderCheck
from protocol.net.errors import ClusterError
from protocol.net.hello import BootstrapRequest, Challenge, JoinRequest, LinkRequest, Refusal, Welcome, exchange_hello
from server.peers import outbound
from server.peers.cluster_secret import disk_of, request_proof
from server.peers.dialer import RefusedError
from server.peers.member_registry import MemberRegistry
from server.peers.secret_agreement import OFFER_PREFIX, SecretAgreement
from tests.server.stage import Node, address_of, identity, listening, names

A, B, C = names(3)
SECRET, OTHER = "a" * 64, "b" * 64
UNPROVED = "has not proved that it is a member"


@pytest.fixture(autouse=True)
def impatient(monkeypatch) -> None:
    monkeypatch.setattr(outbound, "OUTAGE_LOG_DELAY_S", 0)


def nodes_with(stage, *states) -> list[Node]:
    """Return members with these secrets and data versions, which do not dial yet."""
    bounds = {name: listening() for name in names(len(states))}
    members = {name: address_of(bound) for name, bound in bounds.items()}
    return [
        stage.add(Node(replace(identity(name, members), secret=secret).at_version(version), bounds[name]))
        for name, (secret, version) in zip(bounds, states, strict=True)
    ]


def start_and_link(stage, nodes) -> None:
    for node in nodes:
        node.network.start()
    stage.until(lambda: all(len(node.audit.events("link.up")) >= 2 * (len(nodes) - 1) for node in nodes))


def meanwhile(stage, function, *arguments):
    with ThreadPoolExecutor(1) as thread:
        result = thread.submit(function, *arguments)
        stage.until(result.done)
    return result.result()


def connected(stage, node) -> socket.socket:
    return stage.enter_context(socket.create_connection(node.bound.getsockname()))


@pytest.mark.parametrize("version", [FLOOR, PROVEN_LINKS], ids=["has missed the upgrade", "upgraded"])
def test_members_with_the_secret_exchange_messages_and_record_no_secret(stage, version) -> None:
    one, two = nodes = nodes_with(stage, (SECRET, PROVEN_LINKS), (SECRET, version))
    start_and_link(stage, nodes)
    one.network.send(LeaderCheck(src=A, dst=B, leader=NOBODY, term=Term(1)))
    two.network.send(LeaderCheck(src=B, dst=A, leader=NOBODY, term=Term(1)))
    stage.until(lambda: one.payloads() and two.payloads())
    assert SECRET not in repr([(each.payloads(), each.said, each.network.registry.identity) for each in nodes])


@pytest.mark.parametrize("stranger", [(OTHER, PROVEN_LINKS), ("", PROVEN_LINKS), (OTHER, FLOOR)])
def test_node_with_a_members_ids_but_not_its_secret_gets_no_link_in_either_direction(stage, stranger) -> None:
    member, other = nodes_with(stage, (SECRET, PROVEN_LINKS), stranger)
    member.network.start()
    other.network.start()
    for start in ("Refused a connection", "Cannot reach node 0002"):
        stage.until(lambda start=start: any(each.startswith(start) and UNPROVED in each for each in member.said))
    assert member.audit.events("link.up") == other.audit.events("link.up") == []
    assert member.network.registry.identity.secret == SECRET


@pytest.mark.parametrize(("to", "is_fresh", "kind"), [(A, True, Welcome), (A, False, Refusal), (C, True, Refusal)])
def test_proof_holds_only_for_its_challenge_and_its_receiver(stage, to, is_fresh, kind) -> None:
    member, other, _ = nodes_with(stage, *[(SECRET, PROVEN_LINKS)] * 3)
    request = LinkRequest(sender=other.network.admission.me, to=A, lane="urgent")
    earlier = meanwhile(stage, exchange_hello, connected(stage, member), request)
    challenge = meanwhile(stage, exchange_hello, stream := connected(stage, member), request)
    assert isinstance(challenge, Challenge)
    proof = request_proof(SECRET, msgspec.structs.replace(request, to=to), (challenge if is_fresh else earlier).nonce)
    assert isinstance(meanwhile(stage, exchange_hello, stream, msgspec.structs.replace(request, proof=proof)), kind)


@pytest.mark.parametrize(("secret", "is_final"), [(SECRET, True), (OTHER, False)])
def test_only_a_member_can_tell_a_node_that_it_was_removed(stage, secret, is_final) -> None:
    node, other = nodes_with(stage, (SECRET, PROVEN_LINKS), (secret, PROVEN_LINKS))
    known = other.network.registry.identity.last_configuration
    other.network.configure(replace(known, members=known.members[1:]))
    with pytest.raises(RefusedError, match="was removed") as refused:
        meanwhile(stage, node.network._dialer.request_link, address_of(other.bound), B, "urgent")
    assert refused.value.is_final == is_final


def test_secret_is_given_only_for_the_seed_of_a_member(stage) -> None:
    bound = listening()
    who = identity(A, {A: address_of(bound)}).at_version(PROVEN_LINKS)
    admission = stage.add(Node(replace(who, disks={A: disk_of("seed")}, secret=SECRET), bound)).network.admission
    for seed, given in (("seed", SECRET), ("guess", ""), (disk_of("seed"), ""), ("", "")):
        assert (
            admission.reply(BootstrapRequest(disk=disk_of("seed"), address="a:1", cluster=(), seed=seed)).secret
            == given
        )
    refusal = admission.reply(JoinRequest(disk="new", address="a:1", knows=NEWEST))
    assert refusal == Refusal(reason="another release has created the data directory of a:1; use a new one")


def test_older_cluster_agrees_on_a_saved_secret_and_the_upgrade_ends_a_strangers_link(stage) -> None:
    nodes = nodes_with(stage, *((secret, FLOOR) for secret in ("", OTHER, "")))
    first = nodes[0].network
    assert first.without_secret(first.met()) == (A,)
    start_and_link(stage, nodes)
    stage.until(lambda: first.met().keys() == {A, B, C} and not first.without_secret(first.met()))
    assert {(each.kept or [each.network.registry.identity])[-1].secret for each in nodes} == {
        first.registry.identity.secret
    }

    stranger = msgspec.structs.replace(first.admission.me, node="0009", address=str(address_of(nodes[0].bound)))
    request = LinkRequest(sender=stranger, to=A, lane="urgent")
    stream = connected(stage, nodes[0])
    assert isinstance(meanwhile(stage, exchange_hello, stream, request), Welcome)
    for node in nodes:
        node.network.configure(at_version(node.network.registry.identity.last_configuration, PROVEN_LINKS))
    stream.settimeout(1)
    assert stream.recv(1) == b""
    stage.until(lambda: all(len(node.network.admission._others()) == 2 for node in nodes))


def test_secret_that_cannot_be_saved_is_neither_used_nor_offered(stage) -> None:
    def fail(_) -> None:
        raise ClusterError("the disk is full")

    one, two = (each.network for each in nodes_with(stage, *[(OTHER, FLOOR)] * 2))
    registry = MemberRegistry(one.registry.identity, fail)
    agreement = SecretAgreement(registry, one.admission.me, lambda: {B: two.admission.me})
    agreement.receive(OFFER_PREFIX + b"malformed")
    agreement.receive(
        OFFER_PREFIX + msgspec.json.encode({"node": B, "process": two.admission.me.process, "secret": SECRET})
    )
    agreement.offer(pytest.fail)
    assert (registry.identity.secret, agreement.lacking({B: two.admission.me})) == (OTHER, (B,))
