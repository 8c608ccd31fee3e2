"""Actor tests of the actor that makes entries durable. Mocks take the place of all that it talks to."""

from typed_raft import messages as m
from typed_raft.actors import LogStore, Settings
from typed_raft.messages import ClientId, Instant, LogIndex, NodeId, RequestId, Term
from typed_raft.testing import AuditProbe, MemoryStorage, NetworkProbe, Probe, SyncedMemoryStorage

PAPER = Settings.of_profile("paper")

A, B = NodeId("000A"), NodeId("000B")
NONE = LogIndex(0)  # the position before the first entry
NOW = Instant(10.0)
WRITE = m.Write(client=ClientId("0010"), MID=RequestId("put-1"), key="fruit", value="quince")
ENTRY = m.Entry(term=Term(1), write=WRITE)


def test_the_log_store_reports_an_entry_that_it_has_stored() -> None:
    """The leader counts its own log towards the majority only after this report."""
    storage, consensus = MemoryStorage(), Probe[m.Appended | m.HardStateSaved]()
    actor = LogStore(
        settings=PAPER,
        audit=AuditProbe().log,
        storage=storage,
        datagrams=NetworkProbe(),
        consensus=consensus,
        replicators={},
        myself=Probe(),
    )

    actor.on_receive(m.Append(term=Term(1), after=NONE, entries=(ENTRY,), report=True))

    assert storage.last_index() == 1
    assert consensus.told == [m.Appended(term=Term(1), last_log_index=LogIndex(1), last_log_term=Term(1))]


def test_the_log_store_sends_no_reply_before_the_sync() -> None:
    """A follower acknowledges an entry only once it is on disk (Figure 2). The sync waits in the actor's mailbox."""
    storage, network, mailbox = SyncedMemoryStorage(), NetworkProbe(), Probe[m.Flush]()
    actor = LogStore(
        settings=PAPER,
        audit=AuditProbe().log,
        storage=storage,
        datagrams=network,
        consensus=Probe(),
        replicators={},
        myself=mailbox,
    )
    reply = m.AppendAccepted(src=B, dst=A, leader=A, term=Term(1), match_index=LogIndex(1), commit_index=NONE, at=NOW)

    actor.on_receive(m.Append(term=Term(1), after=NONE, entries=(ENTRY,), report=False))
    actor.on_receive(m.Acknowledge(reply=reply))
    assert storage.needs_sync()
    assert network.sent == []

    (flush,) = mailbox.take()
    actor.on_receive(flush)
    assert not storage.needs_sync()
    assert network.sent == [reply]
