"""Actor tests. The test plays an actor's peers, so no thread or socket is needed."""

from random import Random

from typed_raft.actors import ElectionTimer, LogStore, Replicator, Settings, SocketReader, StateMachine
from typed_raft.messages import (
    Append,
    Appended,
    AppendEntries,
    Apply,
    ClientId,
    Datagrams,
    ElectionTimeout,
    Entry,
    Get,
    GetOk,
    HardStateSaved,
    Inbound,
    Instant,
    Lead,
    LogIndex,
    NodeId,
    Read,
    Replicate,
    RequestId,
    Reset,
    Term,
    VoteReply,
    Write,
)
from typed_raft.testing import AuditProbe, ConsensusDriver, ManualTimer, MemoryStorage, NetworkProbe, Probe

PAPER = Settings.of_profile("paper")

A, B, CLIENT = NodeId("000A"), NodeId("000B"), ClientId("0010")
NONE = LogIndex(0)  # the position before the first entry
ENTRY = Entry(term=Term(1), write=Write(client=CLIENT, MID=RequestId("put-1"), key="fruit", value="quince"))
GET = Get(src=CLIENT, dst=A, leader=A, MID=RequestId("get-1"), key="fruit")


def test_a_node_votes_once_in_a_term() -> None:
    """The first candidate gets the vote (Raft §5.2)."""
    node = ConsensusDriver("A", peers=["B", "C"], settings=PAPER)

    node.request_vote("B", term=1)
    node.request_vote("C", term=1)

    assert [(reply.dst, reply.granted) for reply in node.network.only(VoteReply)] == [("B", True), ("C", False)]


def test_a_vote_is_sent_only_when_it_is_on_disk() -> None:
    """A node that forgot its vote in a crash could vote twice (Figure 2)."""
    node = ConsensusDriver("A", peers=["B", "C"], settings=PAPER, auto_sync=False)

    node.request_vote("B", term=1)
    assert node.network.only(VoteReply) == []

    node.sync()
    assert [reply.granted for reply in node.network.only(VoteReply)] == [True]


def test_a_leader_commits_an_entry_that_a_majority_has() -> None:
    """The leader's own log counts towards the majority (Raft §5.3)."""
    node = ConsensusDriver("A", peers=["B", "C", "D", "E"], settings=PAPER)
    node.win_election()
    node.put("fruit", "quince")
    assert node.log_terms == [1, 1]  # the new leader's no-op, and the put

    node.acknowledge("B", match_index=2)
    assert node.commit_index == 0

    node.acknowledge("C", match_index=2)
    assert node.commit_index == 2


def test_the_timeout_reaches_consensus() -> None:
    """Any other actor takes its mocks as arguments."""
    consensus, timer = Probe[ElectionTimeout](), ManualTimer()
    actor = ElectionTimer(settings=PAPER, consensus=consensus, timer=timer, random=Random(1))

    actor.on_receive(Reset(epoch=7, since=Instant(10.0)))
    actor.on_receive(timer.expiry())
    assert consensus.told == [ElectionTimeout(epoch=7, at=timer.due)]


def test_a_replicator_sends_an_entry_after_the_one_before_it() -> None:
    """AppendEntries names the previous entry, so that the follower can check its log (Raft §5.3)."""
    network, now = NetworkProbe(), Instant(10.0)
    actor = Replicator(
        me=A,
        peer=B,
        settings=PAPER,
        audit=AuditProbe().log,
        datagrams=network,
        consensus=Probe(),
        log_store=Probe(),
        timer=ManualTimer(),
    )

    actor.on_receive(Lead(term=Term(1), last_log_index=LogIndex(4), last_log_term=Term(1), commit_index=NONE, at=now))
    actor.on_receive(Replicate(first=LogIndex(5), entries=(ENTRY,), sent=False, commit_index=NONE, at=now))

    assert [(sent.dst, sent.prev_log_index, sent.entries) for sent in network.only(AppendEntries)] == [(B, 4, (ENTRY,))]


def test_the_log_store_reports_an_entry_that_it_has_stored() -> None:
    """The leader counts its own log towards the majority only after this report."""
    storage, consensus = MemoryStorage(), Probe[Appended | HardStateSaved]()
    actor = LogStore(
        settings=PAPER,
        audit=AuditProbe().log,
        storage=storage,
        datagrams=NetworkProbe(),
        consensus=consensus,
        replicators={},
        myself=Probe(),
    )

    actor.on_receive(Append(term=Term(1), after=NONE, entries=(ENTRY,), report=True))

    assert storage.last_index() == 1
    assert consensus.told == [Appended(term=Term(1), last_log_index=LogIndex(1), last_log_term=Term(1))]


def test_the_state_machine_reads_what_it_has_applied() -> None:
    """It gets only committed entries, and replies to the client itself."""
    network = NetworkProbe()
    actor = StateMachine(me=A, settings=PAPER, audit=AuditProbe().log, datagrams=network, log_store=Probe())

    actor.on_receive(Apply(first=LogIndex(1), entries=(ENTRY,)))
    actor.on_receive(Read(requests=(GET,), leader=A))

    assert [(reply.dst, reply.value) for reply in network.only(GetOk)] == [(CLIENT, "quince")]


def test_the_socket_reader_passes_on_only_valid_messages() -> None:
    """It turns bytes into typed messages, and logs what it drops."""
    consensus, audit = Probe[Inbound](), AuditProbe()
    actor = SocketReader(me=A, peers=(B,), audit=audit.log, consensus=consensus)
    get = b'{"src": "0010", "dst": "000A", "leader": "000A", "type": "get", "MID": "get-1", "key": "fruit"}'

    actor.on_receive(Datagrams(payloads=(b"not JSON", get), at=Instant(10.0)))

    assert [batch.requests for batch in consensus.told] == [(GET,)]
    assert audit.names() == ["datagram.rejected"]
