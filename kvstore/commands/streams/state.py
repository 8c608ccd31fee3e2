"""The complete state of a stream as plain data, for serializing and restoring it.

IDs are integers; `make_id` and `split_id` in `keyspace.stream_records` convert them from and to their two halves.
"""

from typing import NamedTuple

from kvstore.commands.streams.stream import Consumer, Group, Pending, Stream
from kvstore.execution.context import ExecutionContext
from kvstore.keyspace.records import STREAM, collection_id_of
from kvstore.keyspace.stream_records import ENTRY, decode_fields
from messages.snapshot import Change


class GroupState(NamedTuple):
    """A consumer group. `entries_read` is -1 if it is unknown, and each pending entry names one of the consumers."""

    name: str
    last_id: int
    entries_read: int
    consumers: list[Consumer]
    pending: list[Pending]


class StreamState(NamedTuple):
    """A stream. `entries` holds each ID, in ascending order, with its alternating fields and values."""

    entries: list[tuple[int, list[str]]]
    last_id: int
    max_deleted_id: int
    entries_added: int
    groups: list[GroupState]


def read_stream(context: ExecutionContext, key: str) -> StreamState:
    """Return the state of the stream at `key`."""
    stream = Stream(context, key)
    entries = [(id_, decode_fields(stream.entry(id_) or "")) for id_ in stream.ids(ENTRY)]
    groups = [
        GroupState(group.name, group.last_id, group.entries_read, [*group.consumers()], [*group.pending_entries()])
        for group in stream.groups()
    ]
    return StreamState(entries, stream.last_id, stream.max_deleted_id, stream.entries_added, groups)


def write_stream(
    context: ExecutionContext, key: str, state: StreamState, expires_at_ms: int | None = None
) -> list[Change]:
    """Return the changes that overwrite a key of any type with a stream. They need the data version `STREAMS`."""
    stream = Stream(context, key, replaces=True)
    for id_, words in state.entries:
        stream.append(id_, words)
    stream.last_id, stream.max_deleted_id = state.last_id, state.max_deleted_id
    stream.entries_added = state.entries_added
    stream.mark_modified()
    for each in state.groups:
        group = Group(stream, each.name, each.last_id, each.entries_read)
        group.save()
        for consumer in each.consumers:
            group.put_consumer(consumer)
        for pending in each.pending:
            group.put_pending(pending)
    (_, record), *members = stream.changes()
    return [context.put(key, collection_id_of(record or ""), expires_at_ms=expires_at_ms, type_=STREAM), *members]
