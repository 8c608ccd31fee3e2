"""The state machine takes snapshots, installs a leader's, and applies a repeated write once (Raft §7, §8)."""

import pytest
from msgspec import UNSET

from actors.settings import Settings
from messages.entry import no_op
from messages.ids import NOBODY, LogIndex, RequestId, Term
from messages.log_store import SaveSnapshot
from messages.snapshot import Chunk, Record
from messages.state_machine import DiscardChunks, LoadChunk, Read
from messages.wire import Get, GetOk
from tests.actors.samples import CLIENT, ME, PEER, index, put, puts
from tests.actors.state_machine_stage import Machine

STATE: tuple[Record, ...] = (
    ("t/0000000000000001", "1"),
    ("v/k", "theirs"),
    ("v/l", "too"),
    ("w/0000000000000006", '[[6,"0015","six"],[7,"0015","seven"]]'),
)


def machine(*, entries: int = 1000, size: int = 1_000_000) -> Machine:
    return Machine(Settings(snapshot_entries=entries, snapshot_bytes=size))


def saved(machine: Machine) -> list[SaveSnapshot]:
    """Return the snapshots that were sent to the log store since the last call."""
    return machine.log_store.take()


def chunk(*records: Record, last: int = 7, offset: int = 0, done: bool = True) -> LoadChunk:
    return LoadChunk(
        chunk=Chunk(
            last_included_index=index(last), last_included_term=Term(1), offset=offset, records=records, done=done
        )
    )


# --- taking them -------------------------------------------------------------------------------------------------


def test_snapshot_is_taken_after_the_configured_number_of_entries() -> None:
    store = machine(entries=3)
    store.apply(1, *puts(1, 2))
    assert saved(store) == []
    store.apply(3, *puts(1, 1, first=3))
    assert [snapshot.last_included_index for snapshot in saved(store)] == [3]


def test_snapshots_are_taken_at_their_due_indexes_within_one_large_batch_of_applied_entries() -> None:
    store = machine(entries=3)
    store.apply(1, *puts(1, 10))
    assert [snapshot.last_included_index for snapshot in saved(store)] == [3, 6, 9]
    store.apply(11, *puts(1, 2, first=11))
    assert [snapshot.last_included_index for snapshot in saved(store)] == [12]


def test_snapshot_is_taken_after_the_configured_number_of_bytes() -> None:
    store = machine(size=10)
    store.apply(1, put(1, "a", key="k", value="12345678"))
    assert saved(store) == []
    store.apply(2, put(1, "b", key="k", value=""), put(1, "c", key="k", value="1234567890"))
    assert [snapshot.last_included_index for snapshot in saved(store)] == [2, 3]


def test_no_ops_and_repeated_writes_count_towards_the_snapshot_interval() -> None:
    """Otherwise a log of only such entries would never be compacted."""
    store = machine(entries=4)
    store.apply(1, no_op(Term(1)), put(1, "a"), put(1, "a"), no_op(Term(2)))
    (snapshot,) = saved(store)
    assert snapshot.last_included_index == 4
    assert ("t/0000000000000004", "2") in snapshot.changes


def test_snapshot_contains_only_the_changes_since_the_previous_one() -> None:
    store = machine(entries=2)
    store.apply(1, put(1, "a", key="x", value="1"), put(1, "b", key="y", value="2"))
    store.apply(3, put(1, "c", key="y", value="3"), put(1, "d", key="z", value="4"))
    first, second = saved(store)
    assert [change for change in first.changes if change[0].startswith("v/")] == [("v/x", "1"), ("v/y", "2")]
    assert [change for change in second.changes if change[0].startswith("v/")] == [("v/y", "3"), ("v/z", "4")]


# --- giving way to another ---------------------------------------------------------------------------------------


def test_last_chunk_of_a_leaders_snapshot_replaces_the_whole_state() -> None:
    store = machine()
    store.apply(1, put(1, "a", value="mine"), put(1, "b", key="gone", value="x"))
    store.actor.on_receive(chunk(*STATE[:2], done=False))
    assert store.read("k", "l", "gone") == ["mine", "", "x"]
    store.actor.on_receive(chunk(*STATE[2:], offset=2))
    assert store.read("k", "l", "gone") == ["theirs", "too", ""]
    assert store.audit.events("state.replaced")[0]["last"] == store.actor.last_applied == 7


def test_state_machine_discards_the_chunks_of_an_abandoned_snapshot() -> None:
    store = machine()
    store.actor.on_receive(chunk(("v/half", "x"), done=False))
    store.actor.on_receive(DiscardChunks())
    store.actor.on_receive(chunk(*STATE))
    assert store.read("k", "l", "half") == ["theirs", "too", ""]


def test_state_machine_applies_entries_between_snapshot_chunks() -> None:
    """A transfer may take long, and the log may go on meanwhile, up to where the snapshot ends at most."""
    store = machine()
    store.actor.on_receive(chunk(*STATE[:2], done=False))
    store.apply(1, *puts(1, 6))
    store.actor.on_receive(chunk(*STATE[2:], offset=2))
    store.apply(8, put(1, "eight", value="on top"))
    assert store.read("k") == ["on top"]


def test_state_machine_keeps_no_chunk_of_a_restarted_snapshot_transfer() -> None:
    store = machine()
    store.actor.on_receive(chunk(("v/half", "x"), STATE[0], done=False))
    store.actor.on_receive(chunk(*STATE))
    assert store.read("half", "k") == ["", "theirs"]


def test_writes_are_deduplicated_by_the_records_of_an_installed_snapshot() -> None:
    store = machine()
    store.actor.on_receive(chunk(*STATE))
    store.apply(8, put(1, "six", value="again"))
    assert store.read("k") == ["theirs"]
    assert [(event["mid"], event["index"]) for event in store.audit.events("write.repeated")] == [("six", 8)]


def test_snapshot_interval_and_changes_restart_from_an_installed_snapshot() -> None:
    store = machine(entries=3)
    store.apply(1, put(1, "a", key="gone"), put(1, "b", key="gone"))
    store.actor.on_receive(chunk(*STATE))
    store.apply(8, put(1, "c", key="x"), put(1, "d", key="y"))
    assert saved(store) == []
    store.apply(10, put(1, "e", key="z"))
    (snapshot,) = saved(store)
    assert snapshot.last_included_index == 10
    assert [name for name, _ in snapshot.changes if name.startswith("v/")] == ["v/x", "v/y", "v/z"]


@pytest.mark.parametrize("last", [1, 2])
def test_state_machine_refuses_a_snapshot_at_or_below_its_applied_index(last: int) -> None:
    store = machine()
    store.apply(1, *puts(1, 2))
    with pytest.raises(AssertionError, match="does not go beyond"):
        store.actor.on_receive(chunk(*STATE, last=last))


def test_state_machine_raises_on_snapshot_chunks_that_are_not_consecutive() -> None:
    store = machine()
    store.actor.on_receive(chunk(STATE[0], done=False))
    with pytest.raises(AssertionError, match="out of order"):
        store.actor.on_receive(chunk(STATE[2], offset=2))


# --- each write once ---------------------------------------------------------------------------------------------


def test_state_machine_advances_its_index_for_a_repeated_write_and_audits_it_with_that_index() -> None:
    store = machine()
    store.apply(1, put(1, "a", value="first"), put(1, "b", value="second"), put(1, "a", value="first"))
    assert store.read("k") == ["second"]
    assert store.actor.last_applied == 3
    repeated = store.audit.events("write.repeated")
    assert [(event["mid"], event["client"], event["index"]) for event in repeated] == [("a", CLIENT, 3)]


def answer(store: Machine, since: int | None) -> GetOk:
    """Return the reply to a read from a client that has seen the index `since`."""
    known = None if since is None else LogIndex(since)
    request = Get(src=CLIENT, dst=ME, leader=NOBODY, MID=RequestId("r"), key="k", since=known)
    store.actor.on_receive(Read(requests=(request,), leader=PEER))
    (said,) = store.wire.take()
    assert isinstance(said, GetOk)
    return said


@pytest.mark.parametrize("since", [0, 1, 99])
def test_read_with_a_deduplication_since_index_gets_the_applied_index_in_the_reply(since: int) -> None:
    store = machine()
    store.apply(1, put(1, "a"), no_op(Term(2)))
    assert answer(store, since).index == 2


def test_read_without_a_deduplication_since_index_gets_no_index_in_the_reply() -> None:
    """Third-party clients may expect only the fields of the simulator protocol."""
    store = machine()
    store.apply(1, put(1, "a"))
    assert answer(store, None).index is UNSET
