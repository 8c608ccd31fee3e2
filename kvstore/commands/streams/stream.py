"""A stream and its consumer groups as one command sees them, on top of the records in `keyspace.stream_records`."""

from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import Final, NamedTuple

from kvstore.execution import collections, notifications
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import LimitError
from kvstore.keyspace import stream_records
from kvstore.keyspace.records import STREAM
from kvstore.keyspace.sorted_index import MAX_SUFFIX
from kvstore.keyspace.stream_records import ENTRY, GROUP, HEADER, ID_MAX, NAME_BYTES_MAX, id_in, name_with
from messages.snapshot import Change

UNKNOWN: Final = -1
"""The value of a counter that cannot be determined, or of a time that has not occurred."""


class Pending(NamedTuple):
    """An entry that was delivered to a consumer and is not acknowledged yet."""

    id: int
    consumer: str
    delivered_at_ms: int
    deliveries: int


class Consumer(NamedTuple):
    """A consumer, with the times of its last attempt to get entries and of its last success (`UNKNOWN` if none)."""

    name: str
    seen_at_ms: int
    active_at_ms: int


class Stream:
    """The stream at one key, with the writes of the current command, which `changes` returns.

    A missing key counts as an empty stream; another type raises `WRONGTYPE`. Lookups of single records see the
    command's writes. Iterations and counts show the state before the command.
    """

    def __init__(self, context: ExecutionContext, key: str) -> None:
        self.context: Final = context
        self.key: Final = key
        self._handle: Final = collections.for_update(context, key, STREAM)
        self._writes: Final[dict[str, str | None]] = {}
        self._events: Final[list[str]] = []
        self._is_modified = False
        self.exists: Final = self._handle.value is not None
        header = self._handle.members.get(HEADER) or "0 0 0 0"
        self.length, self.last_id, self.max_deleted_id, self.entries_added = map(int, header.split())

    # --- records -----------------------------------------------------------------------------------------------

    def get(self, name: str) -> str | None:
        """Return the content of a record, or None if there is no such record."""
        return self._writes[name] if name in self._writes else self._handle.members.get(name)

    def put(self, name: str, content: str | None) -> None:
        """Set a record, or remove it if `content` is None."""
        self._writes[name] = content

    def remove_all(self, names: Iterable[str]) -> None:
        """Remove these records."""
        self._writes.update((name, None) for name in names)

    def names(self, prefix: str) -> Iterator[str]:
        """Iterate over the record names with this prefix, in order."""
        return self._handle.members.order.ascending(prefix, prefix + MAX_SUFFIX)

    def count(self, prefix: str) -> int:
        """Count the record names with this prefix."""
        return self._handle.members.order.count_between(prefix, prefix + MAX_SUFFIX)

    def ids(self, prefix: str, start: int = 0, end: int = ID_MAX, *, reverse: bool = False) -> Iterator[int]:
        """Iterate over the IDs from `start` to `end`, both inclusive, of the records with this prefix."""
        if start > end:
            return iter(())
        order = self._handle.members.order
        walk = order.descending if reverse else order.ascending
        return map(id_in, walk(name_with(prefix, start), name_with(prefix, end)))

    def mark_modified(self) -> None:
        """Have `changes` write the header and the key's record, which `WATCH` and blocked clients notice.

        As in Redis, deliveries and acknowledgements do not count as modifications of the key.
        """
        self._is_modified = True

    def notify(self, event: str) -> None:
        """Have `changes` publish a keyspace notification."""
        self._events.append(event)

    def changes(self) -> list[Change]:
        """Publish the command's notifications and return its changes. Call this once, when no error can follow."""
        context, value = self.context, self._handle.value
        if self._is_modified:
            self.put(HEADER, f"{self.length} {self.last_id} {self.max_deleted_id} {self.entries_added}")
        if (rewritten := self._handle.rewrite(self._writes)) is not None:
            changes = rewritten
        elif self._is_modified:
            changes = self._handle.change(self._writes)
        else:
            changes = context.members(value.data, self._writes) if value else []
        if context.overlay.events:
            key = notifications.ChangedKey(context.db, self.key, True)
            context.publish(
                notifications.messages((("t", event, key) for event in self._events), context.overlay.events)
            )
        return changes

    # --- entries -----------------------------------------------------------------------------------------------

    def entry(self, id_: int) -> str | None:
        """Return an entry's fields and values as a RESP array, or None if there is no such entry."""
        return self.get(name_with(ENTRY, id_))

    def count_before(self, id_: int) -> int:
        """Count the entries with a smaller ID."""
        return self._handle.members.order.count_between(ENTRY, name_with(ENTRY, id_))

    def append(self, id_: int, words: Iterable[str]) -> None:
        """Add an entry with these alternating fields and values. Its ID must be above those of all entries."""
        self.put(name_with(ENTRY, id_), stream_records.encode_fields(words))
        self.length += 1
        self.entries_added += 1
        self.last_id = id_
        self.mark_modified()

    def remove_entries(self, names: list[str]) -> None:
        """Remove the existing entries with these record names."""
        self.remove_all(names)
        self.length -= len(names)
        self.mark_modified()

    @cached_property
    def first_id(self) -> int:
        """The ID of the first entry before the command; 0 if the stream is empty."""
        return next(self.ids(ENTRY), 0)

    def has_gaps_from(self, id_: int) -> bool:
        """Return True if `XDEL` may have removed an entry at or after this ID, other than at the stream's start."""
        return bool(self.length and self.max_deleted_id) and max(id_, self.first_id) <= self.max_deleted_id

    def added_until(self, id_: int) -> int:
        """Return the number of entries that were ever added up to this ID, or `UNKNOWN`."""
        if not self.entries_added or id_ == self.last_id or (not self.length and id_ < self.last_id):
            return self.entries_added
        first_id = self.first_id
        if id_ > min(self.last_id, first_id) or self.has_gaps_from(0):
            return UNKNOWN
        return self.entries_added - self.length + (id_ == first_id)

    # --- groups ------------------------------------------------------------------------------------------------

    def group(self, name: str) -> Group | None:
        """Return the consumer group with this name, if there is one."""
        content = self.get(GROUP + name)
        return None if content is None else Group(self, name, *map(int, content.split()))

    def groups(self) -> Iterator[Group]:
        """Iterate over the consumer groups, ordered by name."""
        return filter(None, (self.group(name.removeprefix(GROUP)) for name in self.names(GROUP)))


class Group:
    """A consumer group. `last_id` is the last delivered ID, and `entries_read` its position among all added entries."""

    def __init__(self, stream: Stream, name: str, last_id: int, entries_read: int) -> None:
        self.stream: Final = stream
        self.name: Final = name
        self.last_id = last_id
        self.entries_read = entries_read
        self._consumers: Final = stream_records.consumers_prefix(name)

    def save(self) -> None:
        """Write the group's own record."""
        check_name(self.name)
        self.stream.put(GROUP + self.name, f"{self.last_id} {self.entries_read}")

    def destroy(self) -> None:
        """Remove the group with its consumers and pending entries."""
        self.stream.put(GROUP + self.name, None)
        for prefix in (self._consumers, self._pending_prefix(None), stream_records.owned_prefix(self.name)):
            self.stream.remove_all(self.stream.names(prefix))

    def advance(self, id_: int) -> None:
        """Move the group's position to the next entry, which has this ID."""
        stream = self.stream
        if self.entries_read != UNKNOWN and self.last_id >= stream.first_id and not stream.has_gaps_from(self.last_id):
            self.entries_read += 1
        elif stream.entries_added:
            self.entries_read = stream.added_until(id_)
        self.last_id = id_

    @property
    def lag(self) -> int | None:
        """The number of entries that are still to be delivered; None if deletions have made it unknown."""
        stream, read = self.stream, self.entries_read
        if not stream.length or max(self.last_id, stream.max_deleted_id) < stream.first_id:
            return stream.length
        if read == UNKNOWN or stream.has_gaps_from(self.last_id):
            read = stream.added_until(self.last_id)
        return None if read == UNKNOWN else stream.entries_added - read

    # --- consumers ---------------------------------------------------------------------------------------------

    def consumer(self, name: str) -> Consumer | None:
        """Return the consumer with this name, if there is one."""
        content = self.stream.get(self._consumers + name)
        return None if content is None else Consumer(name, *map(int, content.split()))

    def consumers(self) -> Iterator[Consumer]:
        """Iterate over the consumers, ordered by name."""
        names = self.stream.names(self._consumers)
        return filter(None, (self.consumer(name.removeprefix(self._consumers)) for name in names))

    @property
    def consumer_count(self) -> int:
        """The number of consumers."""
        return self.stream.count(self._consumers)

    def put_consumer(self, consumer: Consumer) -> None:
        """Create or update a consumer."""
        check_name(consumer.name)
        self.stream.put(self._consumers + consumer.name, f"{consumer.seen_at_ms} {consumer.active_at_ms}")

    def touch_consumer(self, name: str, *, is_active: bool = False) -> None:
        """Record a consumer's attempt to get entries, which succeeded if `is_active`. A new consumer is created."""
        old, now_ms = self.consumer(name), self.stream.context.now_ms
        if old is None:
            self.stream.notify("xgroup-createconsumer")
        active_at_ms = UNKNOWN if old is None else old.active_at_ms
        self.put_consumer(Consumer(name, now_ms, now_ms if is_active else active_at_ms))

    def remove_consumer(self, name: str) -> None:
        """Remove a consumer and its pending entries."""
        for id_ in self.pending_ids(name):
            self.remove_pending(id_)
        self.stream.put(self._consumers + name, None)

    # --- pending entries ---------------------------------------------------------------------------------------

    def _pending_prefix(self, consumer: str | None) -> str:
        if consumer is None:
            return stream_records.pending_prefix(self.name)
        return stream_records.owned_prefix(self.name, consumer)

    def pending(self, id_: int) -> Pending | None:
        """Return the pending entry with this ID, if there is one."""
        content = self.stream.get(name_with(self._pending_prefix(None), id_))
        if content is None:
            return None
        delivered_at_ms, deliveries, consumer = content.split(" ", 2)
        return Pending(id_, consumer, int(delivered_at_ms), int(deliveries))

    def pending_ids(
        self, consumer: str | None = None, start: int = 0, end: int = ID_MAX, *, reverse: bool = False
    ) -> Iterator[int]:
        """Iterate over the pending IDs from `start` to `end` of one consumer, or of the whole group."""
        return self.stream.ids(self._pending_prefix(consumer), start, end, reverse=reverse)

    def pending_entries(self, consumer: str | None = None, start: int = 0, end: int = ID_MAX) -> Iterator[Pending]:
        """Iterate over the pending entries from `start` to `end` of one consumer, or of the whole group."""
        return filter(None, map(self.pending, self.pending_ids(consumer, start, end)))

    def pending_count(self, consumer: str | None = None) -> int:
        """Count the pending entries of one consumer, or of the whole group."""
        return self.stream.count(self._pending_prefix(consumer))

    def put_pending(self, pending: Pending) -> None:
        """Create or update a pending entry, taking it from its previous consumer."""
        id_, consumer, delivered_at_ms, deliveries = pending
        old = self.pending(id_)
        if old is None or old.consumer != consumer:
            if old is not None:
                self.stream.put(name_with(self._pending_prefix(old.consumer), id_), None)
            self.stream.put(name_with(self._pending_prefix(consumer), id_), "")
        self.stream.put(name_with(self._pending_prefix(None), id_), f"{delivered_at_ms} {deliveries} {consumer}")

    def remove_pending(self, id_: int) -> bool:
        """Remove a pending entry, and return True if it existed."""
        old = self.pending(id_)
        if old is not None:
            self.stream.remove_all(name_with(self._pending_prefix(owner), id_) for owner in (None, old.consumer))
        return old is not None


def check_name(name: str) -> None:
    """Raise `CommandError` if a group or consumer name is too long."""
    if len(name) > NAME_BYTES_MAX:
        raise LimitError(f"ERR group or consumer name exceeds maximum allowed size ({NAME_BYTES_MAX} bytes)")
