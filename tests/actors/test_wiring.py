"""The wiring builds one actor of each kind and a replicator per peer, connects them, and sends `Start` first."""

import pytest

from actors.consensus import Consensus
from actors.election_timer import ElectionTimer
from actors.log_store import LogStore
from actors.replicator import Replicator
from actors.settings import Settings
from actors.socket_reader import SocketReader
from actors.state_machine import StateMachine
from actors.storage import MemoryStorage
from actors.wiring import Replica, wire
from messages.codec import encode, stamped
from messages.consensus import ElectionTimeout, Start
from messages.election_timer import Reset
from messages.ids import NOBODY, NodeId, Term
from messages.socket_reader import Datagrams
from messages.wire import AppendEntries, Hello, PreVote, VoteReply
from tests.actors.probes import AuditProbe, Wire
from tests.actors.samples import ME, PEERS, at
from tests.actors.still_runtime import StillRuntime


class Node:
    """One wired replica that has not run yet."""

    def __init__(self, seed: str = "seed", me: NodeId = ME, peers: tuple[NodeId, ...] = PEERS) -> None:
        self.runtime = StillRuntime()
        self.wire = Wire()
        self.audit = AuditProbe()
        replica = Replica(
            me=me,
            peers=peers,
            settings=Settings.of_profile("simulator"),
            seed=seed,
            audit=self.audit.log,
            datagrams=self.wire,
            storage=MemoryStorage(),
        )
        self.consensus = wire(self.runtime, replica, started_at=at(50.0))


@pytest.fixture
def node() -> Node:
    return Node()


def test_node_wiring_gives_every_actor_a_unique_name(node: Node) -> None:
    others = {"consensus", "election_timer", "log_store", "socket_reader", "state_machine"}
    assert sorted(node.runtime.names) == sorted({*others, *(f"replicator/{peer}" for peer in PEERS)})


@pytest.mark.parametrize(
    ("kind", "count"),
    [(Consensus, 1), (ElectionTimer, 1), (LogStore, 1), (StateMachine, 1), (SocketReader, 1), (Replicator, 2)],
)
def test_node_wiring_builds_one_actor_of_each_kind_and_a_replicator_for_each_peer(
    node: Node, kind: type, count: int
) -> None:
    assert sum(isinstance(actor, kind) for actor in node.runtime.built) == count


def test_wired_node_sends_nothing_before_its_runtime_runs_and_has_only_start_queued(node: Node) -> None:
    assert node.wire.sent == []
    assert [message for _, message in node.runtime.waiting] == [Start(at=at(50.0))]


def test_started_replica_sends_hello_and_delays_its_first_election(node: Node) -> None:
    node.runtime.settle()
    assert node.wire.sent == [Hello(src=ME, dst=NOBODY, leader=NOBODY)]
    (due,) = node.runtime.dues()
    assert due > at(52.0)


@pytest.mark.parametrize(
    ("other", "same"),
    [
        (Node(), True),
        (Node(seed="another"), False),
        (Node(me=PEERS[0], peers=(ME, PEERS[1])), False),
    ],
)
def test_seed_and_node_name_determine_the_first_election_timeout(node: Node, other: Node, same: bool) -> None:
    """Replicas with the same seed would split the vote forever if their timeouts were equal."""
    node.runtime.settle()
    other.runtime.settle()
    assert (node.runtime.dues() == other.runtime.dues()) is same


def test_wired_replica_wins_an_election_that_involves_every_actor(node: Node) -> None:
    """The timer, Consensus, the log store, the reader, the replicators and the network all take part."""
    node.runtime.settle()
    node.wire.take()
    node.consensus.tell(ElectionTimeout(epoch=1, at=at(60.0)))
    node.runtime.settle()
    assert [ask.dst for ask in node.wire.only(PreVote)] == list(PEERS)
    granted = (
        b'{"src":"0001","dst":"0000","leader":"FFFF","type":"pre_vote_reply","term":0,"proposed":1,"granted":true}'
    )
    node.runtime.reader.on_receive(Datagrams(payloads=(stamped(granted, 1),), at=at(60.01)))
    node.runtime.settle()
    vote = VoteReply(src=PEERS[0], dst=ME, leader=NOBODY, term=Term(1), granted=True)
    node.runtime.reader.on_receive(Datagrams(payloads=(stamped(encode(vote), 1),), at=at(60.02)))
    node.runtime.settle()
    assert [(append.dst, append.term) for append in node.wire.only(AppendEntries)] == [(peer, 1) for peer in PEERS]
    assert [event["role"] for event in node.audit.events("role.changed")][-1] == "leader"


def test_every_actor_names_itself_in_its_audit_records(node: Node) -> None:
    node.runtime.settle()
    node.consensus.tell(ElectionTimeout(epoch=1, at=at(60.0)))
    node.runtime.reader.on_receive(Datagrams(payloads=(b"noise",), at=at(60.0)))
    node.runtime.settle()
    signed = {event["event"]: event["actor"] for event in node.audit.events("role.changed")}
    rejected = {event["event"]: event["actor"] for event in node.audit.events("datagram.rejected")}
    assert (signed, rejected) == ({"role.changed": "consensus"}, {"datagram.rejected": "socket_reader"})


def test_start_of_a_wired_replica_sends_a_reset_to_the_election_timer(node: Node) -> None:
    node.runtime.waiting[0][0].handle(node.runtime.waiting[0][1])
    assert [type(message) for _, message in node.runtime.waiting[1:]] == [Reset]
