"""Actor tests of the two actors to which a leader hands a new entry. Mocks take the place of all that they talk to."""

from typed_raft import messages as m
from typed_raft.actors import LogStore, Replicator, Settings
from typed_raft.messages import ClientId, Instant, LogIndex, NodeId, RequestId, Term
from typed_raft.testing import AuditProbe, ManualTimer, MemoryStorage, NetworkProbe, Probe

PAPER = Settings.of_profile("paper")

A, B = NodeId("000A"), NodeId("000B")
NONE = LogIndex(0)  # the position before the first entry
WRITE = m.Write(client=ClientId("0010"), MID=RequestId("put-1"), key="fruit", value="quince")
ENTRY = m.Entry(term=Term(1), write=WRITE)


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

    actor.on_receive(m.Lead(term=Term(1), last_log_index=LogIndex(4), last_log_term=Term(1), commit_index=NONE, at=now))
    actor.on_receive(m.Replicate(first=LogIndex(5), entries=(ENTRY,), sent=False, commit_index=NONE, at=now))

    (sent,) = network.only(m.AppendEntries)
    assert (sent.dst, sent.prev_log_index, sent.entries) == (B, 4, (ENTRY,))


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
