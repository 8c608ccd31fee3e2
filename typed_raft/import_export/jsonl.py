"""The JSON Lines format of `export` and `import`: one object per key or function library.

    {"db":0,"key":"greeting","type":"string","value":"hello","expires_at_ms":1767225600000}

Lists and sets are arrays. Hashes and sorted sets are objects, or arrays of pairs if a name is not UTF-8. A string that
is not UTF-8 is `{"base64":"..."}`. A large value takes several consecutive lines, all but the last with `"more":true`.

- `db` defaults to 0, and `type` defaults to `string`.
- A name must not occur twice in an object, a hash or a sorted set.
- An infinite score is `"inf"` or `"-inf"`.
- `fields_expire_at_ms` maps fields of the hash on the same line to their expiry times.
- A stream is an array of entries such as `{"id":"1-0","fields":["name","value"]}`. Its consumer groups are under the
  key `stream`.
- A function library has no key: `{"type":"library","value":"#!lua ..."}`.
"""

import io
import json
import math
import re
from collections import Counter, deque
from collections.abc import Generator, Iterable, Iterator, Mapping
from contextlib import closing, nullcontext, suppress
from typing import Annotated, BinaryIO, Final, Literal, TypeAlias

import msgspec
from msgspec import Meta, Struct

from kvstore.rdb.model import Consumer, Group, Item, Key, Library, Pending, StreamState, Value, split_id
from messages.kvstore.sizes import PART_BYTES_MAX
from typed_raft.import_export.errors import InputError, describe_key, quoted
from typed_raft.import_export.parts import chunks
from typed_raft.import_export.seen_keys import SeenKeys
from util.json_errors import json_error
from util.text_files import ENCODING

LINE_CHARACTERS_MAX: Final = 8 * PART_BYTES_MAX
"""Maximum length of a line. It is enough for the largest value, even if every character is escaped."""

_NAME_AT: Final = {"hash": 0, "zset": 1}
"""The position in an item of the name that must be unique, by type."""

_Count: TypeAlias = Annotated[int, Meta(ge=0, le=2**63 - 1)]
_Time: TypeAlias = Annotated[int, Meta(ge=-(2**63), le=2**63 - 1)]


class _Binary(Struct, forbid_unknown_fields=True):
    base64: bytes


_Text: TypeAlias = str | int | _Binary


class _Pending(Struct, forbid_unknown_fields=True):
    id: str
    delivered_at_ms: _Time
    deliveries: _Count


class _Consumer(Struct, forbid_unknown_fields=True):
    name: _Text
    seen_at_ms: _Time
    active_at_ms: _Time
    pending: list[_Pending]


class _Group(Struct, forbid_unknown_fields=True):
    name: _Text
    last_id: str
    entries_read: _Count | None
    consumers: list[_Consumer]


class _Stream(Struct, forbid_unknown_fields=True):
    last_id: str
    max_deleted_id: str
    entries_added: _Count
    groups: list[_Group]


class _Entry(Struct, forbid_unknown_fields=True):
    id: str
    fields: list[_Text]


class _Line(Struct, kw_only=True, forbid_unknown_fields=True):
    db: _Count = 0
    key: _Text | None = None
    type: Literal["string", "list", "set", "zset", "hash", "stream", "library"] = "string"
    value: msgspec.Raw
    expires_at_ms: _Count | None = None
    fields_expire_at_ms: dict[str, _Count] | list[tuple[_Text, _Count]] | None = None
    stream: _Stream | None = None
    more: bool = False


_DECODER: Final = msgspec.json.Decoder(_Line, strict=False)  # other tools write 1 as 1.0 or "1"
_TEXT: Final[msgspec.json.Decoder[_Text]] = msgspec.json.Decoder(_Text)
_TEXTS: Final = msgspec.json.Decoder(list[_Text])
_FIELDS: Final[msgspec.json.Decoder[dict[str, _Text] | list[tuple[_Text, _Text]]]] = msgspec.json.Decoder(
    dict[str, _Text] | list[tuple[_Text, _Text]]
)
_SCORES: Final[msgspec.json.Decoder[dict[str, float | str] | list[tuple[_Text, float | str]]]] = msgspec.json.Decoder(
    dict[str, float | str] | list[tuple[_Text, float | str]]
)
_ENTRIES: Final = msgspec.json.Decoder(list[_Entry])


# --- writing -------------------------------------------------------------------------------------------------------


def encode_lines(contents: Iterable[Key | Library]) -> Iterator[bytes]:
    """Encode keys and libraries as lines of UTF-8."""
    for each in contents:
        lines = [{"type": "library", "value": _text(each.code)}] if isinstance(each, Library) else _lines(each)
        yield from (msgspec.json.encode(line) + b"\n" for line in lines)


def _lines(key: Key) -> Iterator[Mapping[str, object]]:
    parts = list(chunks(key.value.items)) or [[]]
    for items in parts:
        line: dict[str, object] = {"db": key.db, "key": _text(key.name), "type": key.value.type}
        line["value"] = _value(key.value.type, items)
        if key.expires_at_ms is not None:
            line["expires_at_ms"] = key.expires_at_ms
        if key.value.type == "hash" and (expiries := [(item[0], int(item[2])) for item in items if len(item) == 3]):
            line["fields_expire_at_ms"] = _mapping(expiries)
        if items is not parts[-1]:
            line["more"] = True
        elif key.value.stream is not None:
            line["stream"] = _stream(key.value.stream)
        yield line


def _value(type_: str, items: list[Item]) -> object:
    match type_:
        case "string":
            return _text(items[0][0])
        case "hash":
            return _mapping([(item[0], _text(item[1])) for item in items])
        case "zset":
            return _mapping([(name, score if math.isinf(float(score)) else float(score)) for score, name in items])
        case "stream":
            return [_Entry(id_, list(map(_text, fields))) for id_, *fields in items]
        case _:
            return [_text(element) for (element,) in items]


def _text(data: str) -> _Text:
    try:
        return data.encode("latin-1").decode()
    except UnicodeDecodeError:
        return _Binary(data.encode("latin-1"))


def _mapping[T](pairs: list[tuple[str, T]]) -> object:
    named = [(_text(name), value) for name, value in pairs]
    return dict(named) if all(isinstance(name, str) for name, _ in named) else named


def _stream(state: StreamState) -> _Stream:
    def consumer(each: Consumer) -> _Consumer:
        pending = [_Pending(*entry) for entry in each.pending]
        return _Consumer(_text(each.name), each.seen_at_ms, each.active_at_ms, pending)

    groups = [_Group(_text(name), id_, read, list(map(consumer, members))) for name, id_, read, members in state.groups]
    return _Stream(state.last_id, state.max_deleted_id, state.entries_added, groups)


# --- reading -------------------------------------------------------------------------------------------------------


class LineReader:
    """The parser of one file. A defect raises InputError, which gives the file's `name` and the line.

    The search for repeated keys and names takes longer than the parsing. `is_checked` skips it, for a further pass.
    """

    def __init__(self, file: BinaryIO, name: str, *, is_checked: bool = False) -> None:
        self._is_checked: Final = is_checked
        self._file: Final = file
        self._name: Final = name
        self._number = 0
        self._check_names: Final = json.JSONDecoder(object_pairs_hook=self._check_pairs, parse_int=len).decode
        """A second parser, because msgspec keeps the last of an object's values that have the same name."""
        self._lines: Final = self._read_lines()

    def contents(self) -> Iterator[Key | Library]:
        """Yield the keys and libraries. As in an RDB file, a value must be read before the next key."""
        with closing(SeenKeys()) as seen, closing(self._lines):
            for line in self._lines:
                if line.type == "library":
                    yield Library(self._parse_items(line)[0][0])
                    continue
                if line.key is None:
                    raise self._error('"key" is missing')
                name = _data(line.key)
                if not (self._is_checked or seen.add(line.db, name)):
                    raise self._error(f"{describe_key(line.db, name)} occurs twice")
                state = StreamState() if line.type == "stream" else None
                items = self._items(line) if state is None else self._entries(line, state)
                yield Key(line.db, name, line.expires_at_ms, Value(line.type, items, state))
                deque(items, maxlen=0)

    def _error(self, reason: str) -> InputError:
        return InputError(f"{self._name}, line {self._number}: {reason}.")

    def _check_pairs(self, pairs: list[tuple[str, object]]) -> None:
        if len(dict(pairs)) < len(pairs):
            raise self._repeated(_data(Counter(name for name, _ in pairs).most_common(1)[0][0]))

    def _repeated(self, name: str) -> InputError:
        return self._error(f"the name {quoted(name)} occurs twice")

    def _read_lines(self) -> Generator[_Line]:
        self._file.seek(0)
        text = io.TextIOWrapper(self._file, ENCODING, errors="surrogateescape")
        line = ""
        try:
            while line := text.readline(LINE_CHARACTERS_MAX):
                self._number += 1
                if len(line) == LINE_CHARACTERS_MAX:
                    raise self._error(f"the line exceeds {LINE_CHARACTERS_MAX:,} characters")
                if line := line.strip("\ufeff\x1a \t\n"):  # concatenated files may have several byte-order marks
                    decoded = _DECODER.decode(line.encode())
                    if not self._is_checked:
                        self._check_names(line)
                    yield decoded
        except UnicodeError:
            raise self._error("the text is not valid UTF-8; save the file as UTF-8") from None
        except msgspec.ValidationError as error:
            raise self._error(str(error)) from None
        except (msgspec.DecodeError, RecursionError) as error:
            raise self._error(f"{json_error(line, error)}; each line must be one JSON object") from None
        finally:
            with suppress(ValueError):  # the file may be closed already
                text.detach()

    def _continued(self, first: _Line) -> Iterator[_Line]:
        """Yield the lines of one key."""
        yield (line := first)
        while line.more:
            following = next(self._lines, None)
            if following is None or _identity(following) != _identity(first) or first.type == "string":
                raise self._error('"more" announces another line with the same db, key, type and expiry time')
            yield (line := following)

    def _items(self, first: _Line) -> Iterator[Item]:
        at = _NAME_AT.get(first.type) if first.more and not self._is_checked else None
        with nullcontext() if at is None else closing(SeenKeys()) as earlier:
            for line in self._continued(first):
                items = self._parse_items(line)
                if earlier and at is not None and (name := earlier.add_all(item[at] for item in items)) is not None:
                    raise self._repeated(name)
                yield from items

    def _entries(self, first: _Line, state: StreamState) -> Iterator[Item]:
        """Yield the entries of a stream, and fill in its `state`."""
        count, line = 0, first
        for line in self._continued(first):
            for entry in self._parse_items(line):
                if split_id(entry[0]) <= split_id(state.last_id) or len(entry) == 1 or not len(entry) % 2:
                    raise self._error(f"entry {entry[0]} needs a higher ID than the one before, and fields with values")
                count, state.last_id = count + 1, entry[0]
                yield entry
        state.entries_added = count
        if line.stream is not None:
            try:
                _fill_state(state, line.stream)
            except ValueError as error:
                raise self._error(str(error)) from None

    def _parse_items(self, line: _Line) -> list[Item]:
        try:
            return _parse_items(line)
        except (ValueError, msgspec.DecodeError) as error:
            hint = '; other values need a "type", such as "list" or "hash"' if line.type == "string" else ""
            raise self._error(f'invalid "value" for the type {line.type}: {error}{hint}') from None


def _identity(line: _Line) -> tuple[object, ...]:
    return line.db, line.key, line.type, line.expires_at_ms


def _parse_items(line: _Line) -> list[Item]:
    if (line.fields_expire_at_ms and line.type != "hash") or (line.stream and line.type != "stream"):
        raise ValueError('only a hash has "fields_expire_at_ms", and only a stream has "stream"')
    match line.type:
        case "string" | "library":
            return [(_data(_TEXT.decode(line.value)),)]
        case "list" | "set":
            return [(_data(element),) for element in _TEXTS.decode(line.value)]
        case "zset":
            return [(_score(score), name) for name, score in _pairs(_SCORES.decode(line.value))]
        case "stream":
            return [(_id(entry.id), *map(_data, entry.fields)) for entry in _ENTRIES.decode(line.value)]
        case "hash":
            ends = dict(_pairs(line.fields_expire_at_ms or {}))
            fields = [(name, _data(value)) for name, value in _pairs(_FIELDS.decode(line.value))]
            if missing := ends and ends.keys() - dict(fields):
                raise ValueError(f'the field {quoted(min(missing))} has an expiry time, but is not in this "value"')
            return [(*field, str(ends[field[0]])) if field[0] in ends else field for field in fields]


def _data(text: _Text) -> str:
    return (text.base64 if isinstance(text, _Binary) else str(text).encode()).decode("latin-1")


def _pairs[T](pairs: dict[str, T] | list[tuple[_Text, T]]) -> list[tuple[str, T]]:
    found = [(_data(name), value) for name, value in (pairs.items() if isinstance(pairs, dict) else pairs)]
    _check_unique([name for name, _ in found], "name")
    return found


def _score(score: float | str) -> str:
    if math.isnan(number := float(score)):
        raise ValueError("a score cannot be NaN")
    return repr(number)


def _id(text: str) -> str:
    if not re.fullmatch("[0-9]{1,20}-[0-9]{1,20}", text) or max(split_id(text)) >= 2**64:
        raise ValueError(f"{text[:50]!r} is not a stream ID")
    return "{}-{}".format(*split_id(text))


def _fill_state(state: StreamState, given: _Stream) -> None:
    """Copy the counters and groups into `state`, whose counters describe the entries so far. Raises ValueError."""
    if split_id(_id(given.last_id)) < split_id(state.last_id) or given.entries_added < state.entries_added:
        raise ValueError('"last_id" or "entries_added" is lower than the entries imply')
    state.last_id, state.max_deleted_id = _id(given.last_id), _id(given.max_deleted_id)
    state.entries_added = given.entries_added
    for group in given.groups:
        consumers = [
            Consumer(
                _data(each.name),
                each.seen_at_ms,
                each.active_at_ms,
                [Pending(_id(entry.id), entry.delivered_at_ms, entry.deliveries) for entry in each.pending],
            )
            for each in group.consumers
        ]
        _check_unique([consumer.name for consumer in consumers], "consumer")
        _check_unique([entry.id for consumer in consumers for entry in consumer.pending], "pending entry")
        state.groups.append(Group(_data(group.name), _id(group.last_id), group.entries_read, consumers))
    _check_unique([group.name for group in state.groups], "group")


def _check_unique(names: list[str], kind: str) -> None:
    if len(set(names)) < len(names):
        raise ValueError(f"a {kind} occurs twice")
