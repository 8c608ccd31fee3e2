"""Short descriptions of snapshot messages for the timeline: the last included index and the range of records."""

from audit.decoding.contents import InstalledSnapshot, SavedSnapshot
from messages.consensus import RestoredChunk
from messages.log_store import ReadChunk, SaveSnapshot, StoreChunk
from messages.replicator import ChunkRead, ChunkTaken
from messages.snapshot import Chunk
from messages.state_machine import TakeChunk
from messages.wire import InstallSnapshot, SnapshotReply


def describe_snapshot_message(message: object) -> str | None:  # noqa: PLR0911  # a case for each message
    """Describe a snapshot-related actor message or storage call. Returns None for any other message."""
    match message:
        case SaveSnapshot():
            return f"up to {message.last_included_index}, {_counted(len(message.changes), 'change')}"
        case StoreChunk() | TakeChunk() | RestoredChunk():
            return describe_chunk(message.chunk)
        case ReadChunk():
            offset = _counted(message.offset, "record")
            return f"for {message.peer} up to {message.last_included_index}, after {offset}"
        case ChunkRead():
            return f"t{message.term} {describe_chunk(message.chunk)}"
        case ChunkTaken():
            return describe_chunk_reply(message)
        case SavedSnapshot():
            changes = _counted(len(message.changes), "change")
            return f"up to {message.last_included}, {changes}, log kept from {message.first} on"
        case InstalledSnapshot():
            return f"up to {message.last_included}/t{message.term}, {_counted(len(message.records), 'record')}"
        case _:
            return None


def describe_chunk(part: InstallSnapshot | Chunk) -> str:
    """Describe a snapshot chunk: the last included index and term, and the range of records in the chunk."""
    first, last = part.offset + 1, part.offset + len(part.records)
    which = {0: "no records", 1: f"record {first}"}.get(len(part.records), f"records {first} to {last}")
    end = ", the last" if part.done else ""
    return f"up to {part.last_included_index}/t{part.last_included_term}, {which}{end}"


def describe_chunk_reply(taken: SnapshotReply | ChunkTaken) -> str:
    """Describe a reply to a snapshot chunk: the last included index, and how many records the follower has."""
    return f"up to {taken.last_included_index}, has {_counted(taken.offset, 'record')}"


def _counted(count: int, what: str) -> str:
    return f"{count or 'no'} {what}{'' if count == 1 else 's'}"
