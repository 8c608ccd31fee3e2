"""Division of the data into parts that each fit one request: batches of small keys, and chunks of large ones."""

from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from typing import Final, NamedTuple, TypeAlias

from kvstore.execution.conversion import NAME_AT, check_item, check_stream
from kvstore.keyspace.records import KEY_BYTES_MAX, VALUE_BYTES_MAX
from kvstore.rdb.model import PENDING_MAX, Item, Key, Library, StreamState, UnsupportedError, Value
from messages.kvstore.sizes import PART_BYTES_MAX, call_bytes
from protocol.resp.constants import DATABASES
from protocol.resp.parser import Limits

ITEMS_MAX: Final = 2000
BYTES_MAX: Final = 1_000_000
"""Maximum number of keys or items in a part, and their size. A larger item is a part by itself.

A part takes the leader a few milliseconds, so other clients are served in between.
"""

_REQUEST: Final = Limits()
_SCRIPT_WORDS_MAX: Final = 7_990
"""Maximum number of strings in an item that a script writes. Lua passes at most 8,000 values to a function."""

_GROUP_BYTES_MAX: Final = 40_000_000
"""Maximum estimated size of the records of a stream's groups, which are written in one request."""
_GROUP_RECORD_BYTES: Final = 200


class Batch(NamedTuple):
    """Small keys of one database; their items are lists."""

    db: int
    keys: list[Key]


class LargeKey(NamedTuple):
    """A collection that needs several requests. Iterating over its `chunks` may raise `UnsupportedError`."""

    key: Key
    chunks: Iterator[list[Item]]


Part: TypeAlias = Batch | LargeKey | Library


class Splitter:
    """Divides keys into parts, and leaves out those that are empty, unsupported, or expired at `now_ms`.

    The same input always gives the same parts.
    """

    def __init__(self, now_ms: int, on_unsupported: Callable[[Key, UnsupportedError], None]) -> None:
        self._now_ms: Final = now_ms
        self._on_unsupported: Final = on_unsupported
        self.expired = 0
        """The number of keys that have expired or are empty."""

    def parts(self, contents: Iterable[Key | Library]) -> Iterator[Part]:
        """Yield the parts. A large key must be read before the next part."""
        batch, count, size = Batch(0, []), 0, 0
        for each in contents:
            found = each if isinstance(each, Library) else self._read(each)
            if isinstance(found, Library | LargeKey):
                yield found
            elif found is not None:
                key, its_count, its_size = found
                if key.db != batch.db or count + its_count > ITEMS_MAX or size + its_size > BYTES_MAX:
                    if batch.keys:
                        yield batch
                    batch, count, size = Batch(key.db, []), 0, 0
                batch.keys.append(key)
                count, size = count + its_count, size + its_size
        if batch.keys:
            yield batch

    def _read(self, key: Key) -> tuple[Key, int, int] | LargeKey | None:
        """Return a small key with the number and the size of its items, or a large key, or None to leave it out."""
        if has_expired(key, self._now_ms):
            self.expired += 1
            return None
        try:
            _check_name(key)
            return _read_string(key) if key.value.type == "string" else self._read_collection(key)
        except UnsupportedError as error:
            self._on_unsupported(key, error)
            return None

    def _read_collection(self, key: Key) -> tuple[Key, int, int] | LargeKey | None:
        type_, _, state = key.value
        rest = chunks(self._live_items(key))
        first, second = next(rest, []), next(rest, None)
        if not first and state is None:
            self.expired += 1
            return None
        if type_ in NAME_AT and len({item[NAME_AT[type_]] for item in first}) < len(first):
            raise UnsupportedError("duplicate members")
        group_count, group_size = (0, 0) if state is None else _measure_groups(state)
        size = sum(map(len, chain.from_iterable(first))) + group_size
        if second is not None or size > BYTES_MAX:
            return LargeKey(key, chain(filter(None, (first, second)), rest))
        return key._replace(value=Value(type_, first, state)), 2 + len(first) + group_count, len(key.name) + size

    def _live_items(self, key: Key) -> Iterator[Item]:
        """Yield a collection's items except expired fields, and check them against the limits."""
        value = key.value
        for item in value.items:
            check_item(value.type, item)
            if needs_script(key, item):
                _check_scripted(key, item)
            if value.type != "hash" or len(item) == 2 or int(item[2]) > self._now_ms:
                yield item
        if value.stream is not None:
            check_stream(value.stream)
            count, size = _measure_groups(value.stream)
            if count > PENDING_MAX or size > _GROUP_BYTES_MAX:
                raise UnsupportedError(f"{count:,} pending entries and consumers, too many for one request")


def has_expired(key: Key, now_ms: int) -> bool:
    """Return True if a key's TTL has run out."""
    return key.expires_at_ms is not None and key.expires_at_ms <= now_ms


def chunks(items: Iterable[Item]) -> Iterator[list[Item]]:
    """Yield `items` in non-empty lists that respect `ITEMS_MAX` and `BYTES_MAX`."""
    chunk: list[Item] = []
    size = 0
    for item in items:
        its_size = sum(map(len, item)) + len(item)
        if chunk and (len(chunk) == ITEMS_MAX or size + its_size > BYTES_MAX):
            yield chunk
            chunk, size = [], 0
        chunk.append(item)
        size += its_size
    if chunk:
        yield chunk


def needs_script(key: Key, item: Item) -> bool:
    """Return True if an item is too large to be sent in one command, so that a script must join its pieces."""
    if (size := sum(map(len, item))) + len(item) <= BYTES_MAX // 2:
        return False
    return (
        max(map(len, item)) > _REQUEST.argument_bytes_max
        or size > _REQUEST.request_bytes_max - _overhead(key)
        or len(item) + 2 > _REQUEST.arguments_max
        or call_bytes(item) > PART_BYTES_MAX - _overhead(key)
    )


def _overhead(key: Key) -> int:
    """Return a bound on the encoded bytes that the names of the temporary keys add to the request for an item."""
    return 10 * (call_bytes((key.name,)) + 100)


def _check_scripted(key: Key, item: Item) -> None:
    size, size_max = sum(map(len, item)), PART_BYTES_MAX - _overhead(key) - 10 * len(item)
    if len(item) > _SCRIPT_WORDS_MAX:
        raise UnsupportedError(f"an entry of {len(item) // 2:,} fields and {size:,} bytes, too much for one request")
    if size > size_max:
        raise UnsupportedError(f"a value of {size:,} bytes (maximum {size_max:,})")


def _check_name(key: Key) -> None:
    if key.db >= DATABASES:
        raise UnsupportedError(f"a database number above {DATABASES - 1}")
    if len(key.name) > KEY_BYTES_MAX:
        raise UnsupportedError(f"a name of {len(key.name):,} bytes (maximum {KEY_BYTES_MAX:,})")


def _read_string(key: Key) -> tuple[Key, int, int]:
    if not isinstance(key.value.items, list):
        key = key._replace(value=Value("string", list(key.value.items)))
    (item,) = key.value.items
    if len(item[0]) > VALUE_BYTES_MAX:
        check_item("string", item)
    return key, 1, len(key.name) + len(item[0])


def _measure_groups(state: StreamState) -> tuple[int, int]:
    """Return the number of a stream's groups, consumers and pending entries, and a bound on the size of their records.

    Their `DUMP` payload takes less than a fifth of that size, so it fits into one argument.
    """
    count = size = 0
    for group in state.groups:
        count, size = count + 1, size + _GROUP_RECORD_BYTES + 5 * len(group.name)
        for consumer in group.consumers:
            records, names = 1 + len(consumer.pending), len(group.name) + len(consumer.name)
            count, size = count + records, size + records * (_GROUP_RECORD_BYTES + 2 * names) + 3 * names
    return count, size
