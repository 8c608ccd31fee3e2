"""Observations of a `Replica` that receives a snapshot."""

from messages.state_machine import LoadChunk
from messages.wire import SnapshotReply
from tests.actors.consensus.driver import Replica

TERMS = (1, 1, 2, 2, 2)
"""The terms of the entries that the snapshot covers. It has two records of terms and two of values."""


def offsets(replica: Replica) -> list[int]:
    """Return the offset that each reply since the last call requests next."""
    return [reply.offset for reply in replica.says(SnapshotReply)]


def refusals(replica: Replica) -> list[object]:
    return [event["reason"] for event in replica.audit.events("snapshot.refused")]


def delivered_chunks(replica: Replica) -> list[tuple[int, bool]]:
    """Return the offset of each chunk sent to the state machine, and whether it is the last."""
    return [(message.chunk.offset, message.chunk.done) for message in replica.state_machine.only(LoadChunk)]


def is_installed(replica: Replica) -> bool:
    return replica.commit_index == len(TERMS) == replica.storage.snapshot_index()
