"""A follower discards a partial snapshot when the rest will not come (Raft §7)."""

import pytest

from messages.ids import NodeId
from messages.log_store import DropChunks
from messages.state_machine import DiscardChunks
from messages.wire import InstallSnapshot
from tests.actors.consensus.builders import A, B, C, append, entries
from tests.actors.consensus.driver import Replica, campaigns, is_elected
from tests.actors.consensus.snapshot_builders import sent_again, snapshot

TERMS = (1, 1, 2, 2, 2)


def taking() -> tuple[Replica, tuple[InstallSnapshot, ...]]:
    """Return A as a follower of B in term 3, with one of the four chunks of B's snapshot."""
    replica = Replica(3)
    replica.auto_sync = False
    parts = tuple(snapshot(B, *TERMS, term=3, each=1))
    replica.hears(append(B, term=3, entries=entries(1)), parts[0])
    assert dropped(replica) == 0
    return replica, parts


def dropped(replica: Replica) -> int:
    """Return how often the log store and the state machine were told to discard the chunks."""
    stores, machines = replica.log_store.only(DropChunks), replica.state_machine.only(DiscardChunks)
    assert len(stores) == len(machines)
    return len(stores)


@pytest.mark.parametrize("leader", [B, C])
def test_partial_snapshot_is_discarded_when_a_new_term_begins(leader: NodeId) -> None:
    replica, _ = taking()
    replica.hears(append(leader, term=4, entries=()))
    assert dropped(replica) == 1


def test_partial_snapshot_is_discarded_only_once() -> None:
    replica, _ = taking()
    replica.hears(append(C, term=4, entries=()), append(C, term=4, entries=()), append(B, term=5, entries=()))
    assert dropped(replica) == 1


def test_heartbeat_of_the_same_leader_keeps_a_partial_snapshot() -> None:
    replica, parts = taking()
    replica.hears(append(B, term=3, entries=()), *parts[1:])
    assert (dropped(replica), replica.commit_index) == (0, 5)


def test_partial_snapshot_is_discarded_when_the_log_catches_up() -> None:
    """The leader still had the entries, and sent them once it learned where this log ends."""
    replica, parts = taking()
    replica.hears(append(B, term=3, entries=entries(*TERMS)), sent_again(parts[1], at=9.0))
    assert dropped(replica) == 1


def test_late_chunk_of_an_already_covered_snapshot_does_not_discard_a_newer_partial_one() -> None:
    """Otherwise a single delayed datagram would discard the chunks received so far."""
    replica, parts = taking()
    replica.hears(sent_again(snapshot(B, 1, term=3)[0], at=9.0))
    assert dropped(replica) == 0
    replica.hears(*parts[1:])
    assert replica.commit_index == 5


def test_new_term_discards_nothing_after_a_snapshot_is_installed() -> None:
    replica, parts = taking()
    replica.hears(*parts[1:], append(C, term=4, entries=()))
    assert (dropped(replica), replica.commit_index) == (0, 5)


def test_gap_between_chunks_discards_the_partial_snapshot_and_restarts_the_transfer() -> None:
    replica, parts = taking()
    replica.hears(sent_again(parts[2], at=8.0))
    assert dropped(replica) == 1
    replica.hears(*(sent_again(part, at=10.0 + part.offset) for part in parts))
    assert replica.commit_index == 5


def test_replica_that_becomes_leader_discards_its_partial_snapshot() -> None:
    replica, _ = taking()
    replica.hears(append(B, term=3, entries=entries(*TERMS)))
    replica.auto_sync = True
    campaigns(replica)
    replica.auto_sync = False
    is_elected(replica)
    assert replica.state.leader == A
    assert dropped(replica) == 1
