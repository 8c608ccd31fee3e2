"""The RDB encoding of streams: nodes of entries, each a listpack, followed by the counters and the consumer groups."""

import struct
from collections.abc import Iterable, Iterator
from itertools import chain, islice
from typing import Final

from kvstore.rdb.model import PENDING_MAX, Consumer, Group, Item, Pending, StreamState, UnsupportedError, split_id
from kvstore.rdb.packed import encode_listpack, read_listpack
from kvstore.rdb.primitives import RdbError, Source, encode_length, encode_string

REVISIONS: Final = {15: 1, 19: 2, 21: 3, 26: 4, 27: 5}
"""The revision of the encoding, by RDB type. Redis 7.0 added counters (2), 7.2 a consumer's active time (3), 8.6 the
state of idempotent producers (4), and 8.8 pending entries without a consumer (5).
"""

_ID: Final = struct.Struct(">QQ")
_DELETED, _SAME_FIELDS = 1, 2
_UNKNOWN: Final = 2**64 - 1
_NODE_ENTRIES_MAX: Final = 100
_NODE_BYTES_MAX: Final = 4096
_NODE_FIELDS_MAX: Final = 1_000_000


class StreamReader:
    """The parser of one stream. `state` is complete once `entries` is exhausted."""

    def __init__(self, source: Source, revision: int) -> None:
        self._source: Final = source
        self._revision: Final = revision
        self._room = PENDING_MAX
        """The number of groups, consumers and pending entries that may still be kept; negative if some were not."""
        self.state: Final = StreamState()

    def entries(self) -> Iterator[Item]:
        """Yield the entries in order, then read the rest of the stream."""
        source, state = self._source, self.state
        count, previous = 0, (0, 0)
        for _ in range(source.count()):
            for id_, fields in self._node():
                if id_ <= previous:
                    raise source.error("stream IDs out of order")
                count, previous = count + 1, id_
                yield (f"{id_[0]}-{id_[1]}", *fields)
        # The entries count, not the recorded length: Redis 7.0.0 wrote wrong ones, and every Redis loads those.
        _, state.last_id, state.entries_added = source.length(), self._id(), count
        if split_id(state.last_id) < previous:
            raise source.error("wrong last ID of a stream")
        if self._revision >= 2:
            _, state.max_deleted_id, state.entries_added = self._id(), self._id(), max(count, source.length())
        if state.entries_added >= 2**63:
            raise source.error("wrong number of entries added to a stream")
        state.groups = [group for group in (self._group() for _ in range(source.count())) if self._keeps()]
        self._check_unique([group.name for group in state.groups], "group")
        if self._revision >= 4:
            self._skip_producers()
        if self._room < 0:
            raise UnsupportedError(f"more than {PENDING_MAX:,} pending entries and consumers")

    def _node(self) -> Iterator[tuple[tuple[int, int], list[str]]]:
        """Yield the entries of a node. They hold their IDs as differences, and may share the first one's fields."""
        offset, base = self._source.offset, self._source.blob()
        elements = read_listpack(self._source)
        if (first := next(elements, None)) is None and self._source.skipped_bytes:
            return
        try:
            ms, sequence = _ID.unpack(base)
            count = int(first or "") + int(next(elements))
            names = _take(elements, int(next(elements)))
            next(elements)
            for _ in range(count):
                flags, ms_step, sequence_step = map(int, _take(elements, 3))
                if flags & _SAME_FIELDS:
                    fields = list(chain.from_iterable(zip(names, _take(elements, len(names)), strict=True)))
                else:
                    fields = _take(elements, 2 * int(next(elements)))
                next(elements)
                if not flags & _DELETED:
                    yield ((ms + ms_step) % 2**64, (sequence + sequence_step) % 2**64), fields
        except StopIteration, ValueError, struct.error:
            raise RdbError("invalid stream node", offset) from None
        if next(elements, None) is not None:
            raise RdbError("invalid stream node", offset)

    def _id(self) -> str:
        return f"{self._source.length()}-{self._source.length()}"

    def _raw_id(self) -> str:
        return "{}-{}".format(*_ID.unpack(self._source.take(_ID.size)))

    def _keeps(self) -> bool:
        """Count one more group, consumer or pending entry, and return True if it is within the limit."""
        self._room -= 1
        return self._room >= 0

    def _check_unique(self, names: list[str], kind: str) -> None:
        if len(set(names)) != len(names) and not self._source.skipped_bytes:
            raise self._source.error(f"duplicate {kind} in a stream")

    def _group(self) -> Group:
        source = self._source
        name, last_id = source.string(), self._id()
        entries_read = source.length() if self._revision >= 2 else _UNKNOWN
        listed = (Pending(self._raw_id(), source.signed(8), source.length()) for _ in range(source.count()))
        pending = {each.id: each for each in listed if self._keeps()}
        consumers = [each for each in (self._consumer(pending) for _ in range(source.count())) if self._keeps()]
        self._check_unique([consumer.name for consumer in consumers], "consumer")
        if self._revision >= 5 and (released := self._claim(pending)):
            # Entries released by XNACK go to a consumer with an empty name, which is how XPENDING shows them in Redis.
            if all(consumer.name for consumer in consumers):
                consumers.append(Consumer("", 0, -1, []))
            next(consumer for consumer in consumers if not consumer.name).pending.extend(released)
        if pending and self._room >= 0:
            raise source.error("a pending entry has no consumer")
        return Group(name, last_id, entries_read if entries_read < 2**63 else None, consumers)

    def _consumer(self, pending: dict[str, Pending]) -> Consumer:
        name, seen_at_ms = self._source.string(), self._source.signed(8)
        active_at_ms = self._source.signed(8) if self._revision >= 3 else seen_at_ms
        return Consumer(name, seen_at_ms, active_at_ms, self._claim(pending))

    def _claim(self, pending: dict[str, Pending]) -> list[Pending]:
        """Read a list of IDs, and take their entries out of the group's `pending` entries."""
        claimed = []
        for _ in range(self._source.count()):
            if (entry := pending.pop(self._raw_id(), None)) is not None:
                claimed.append(entry)
            elif self._room >= 0:
                raise self._source.error("a consumer's entry is not pending in its group")
        return claimed

    def _skip_producers(self) -> None:
        """Skip the recent message IDs by which `XADD IDMP` deduplicates, with their settings and counters."""
        source = self._source
        source.length(), source.length()
        for _ in range(source.count()):
            source.blob()
            for _ in range(source.count()):
                source.blob(), self._id()
                source.left_out.add("the state by which XADD IDMP deduplicates the entries of a stream")
        source.length(), source.length()


def _take(elements: Iterator[str], count: int) -> list[str]:
    """Return the next `count` elements, at least one, or raise ValueError."""
    taken = list(islice(elements, min(count, _NODE_FIELDS_MAX)))
    if not 0 < count == len(taken):
        raise ValueError(count)
    return taken


def encode_stream(entries: list[Item], state: StreamState, revision: int, *, pads: bool) -> Iterator[bytes]:
    """Encode a stream in revision 2 or 3. `pads` is that of `encode_listpack`."""
    nodes = list(_nodes(entries))
    yield encode_length(len(nodes))
    yield from (_encode_node(node, pads=pads) for node in nodes)
    yield encode_length(len(entries))
    yield from map(_encode_id, (state.last_id, entries[0][0] if entries else "0-0", state.max_deleted_id))
    yield encode_length(state.entries_added) + encode_length(len(state.groups))
    for group in state.groups:
        yield from _encode_group(group, revision)


def _nodes(entries: Iterable[Item]) -> Iterator[list[Item]]:
    """Split entries into nodes of the size that Redis uses by default."""
    node: list[Item] = []
    size = 0
    for entry in entries:
        entry_size = sum(map(len, entry))
        if node and (len(node) == _NODE_ENTRIES_MAX or size + entry_size > _NODE_BYTES_MAX):
            yield node
            node, size = [], 0
        node.append(entry)
        size += entry_size
    if node:
        yield node


def _encode_node(entries: list[Item], *, pads: bool) -> bytes:
    base, names = split_id(entries[0][0]), entries[0][1::2]
    elements: list[str | int] = [len(entries), 0, len(names), *names, 0]
    for entry in entries:
        steps = [(part - start + 2**63) % 2**64 - 2**63 for part, start in zip(split_id(entry[0]), base, strict=True)]
        if entry[1::2] == names:
            elements += (_SAME_FIELDS, *steps, *entry[2::2], len(names) + 3)
        else:
            elements += (0, *steps, len(entry) // 2, *entry[1:], len(entry) + 3)
    listpack = encode_listpack(elements, pads=pads)
    return encode_length(_ID.size) + _ID.pack(*base) + encode_length(len(listpack)) + listpack


def _encode_id(id_: str) -> bytes:
    return b"".join(map(encode_length, split_id(id_)))


def _encode_group(group: Group, revision: int) -> Iterator[bytes]:
    yield encode_string(group.name) + _encode_id(group.last_id)
    yield encode_length(_UNKNOWN if group.entries_read is None else group.entries_read)
    pending = sorted((split_id(each.id), each) for consumer in group.consumers for each in consumer.pending)
    yield encode_length(len(pending))
    for id_, each in pending:
        yield _ID.pack(*id_) + struct.pack("<q", each.delivered_at_ms) + encode_length(each.deliveries)
    yield encode_length(len(group.consumers))
    for consumer in group.consumers:
        yield encode_string(consumer.name) + struct.pack("<q", consumer.seen_at_ms)
        if revision >= 3:
            yield struct.pack("<q", consumer.active_at_ms)
        yield encode_length(len(consumer.pending))
        yield from (_ID.pack(*split_id(each.id)) for each in consumer.pending)
