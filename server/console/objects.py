"""The console's pages of replicated objects. They are read from the stored keys, so no method runs."""

import re
import time
from collections.abc import Mapping, Sequence
from functools import partial
from http import HTTPStatus
from itertools import accumulate
from typing import Final

import msgspec

from protocol.objects import DUE, KEY_PREFIX, MAP_SEPARATOR, NAME_SEPARATOR, ORDER_SUFFIX, TIMERS, object_of
from protocol.timers import FAILED, decode_timer
from server.console.cells import Cell, Part
from server.console.keys import (
    PAGE_ROWS,
    SCAN_COUNT_MAX,
    SCAN_TIME_S,
    Page,
    Reader,
    escape_glob,
    members_per_page,
    pairs,
    parse_offset,
    search,
    with_rows,
)
from server.console.store_client import ConsoleError
from server.console.text import KEY_SHOWN_MAX, KeyName, key_name, shown_on_one_line
from util.latin1 import from_text
from util.typed_json import decode_json

VALUE_BYTES_MAX: Final = 100_000
"""Maximum length of a value that is read before the viewer asks for it."""

_LINE_BYTES: Final = 100
"""Maximum length of a value that is shown on one line."""

_INDENTED_DEPTH_MAX: Final = 16
"""Maximum nesting of a value that is indented. Indentation multiplies a value's length by up to its depth."""

_NOT_BRACKETS: Final = re.compile(r'(?:"(?:[^"\\]++|\\.)*+"?|[^"\[\]{}]++)++', re.DOTALL)
_STAMPED: Final = re.compile(r'\[ "v[0-9.]+",(.*)\]', re.DOTALL)
_IN_ORDER: Final = "sorted"
"""The start of a cursor that is a rank in the index of a SortedMap, and not one of HSCAN."""


class ObjectRow(msgspec.Struct, frozen=True, kw_only=True):
    """An object, with the numbers of its timers; these are None if the viewer may not read them."""

    key: KeyName
    class_name: str
    name: str
    pending: int | None
    failed: int | None


class FieldRow(msgspec.Struct, frozen=True, kw_only=True):
    """A plain field with its `value`, or a map with its `key` and `size`, which is None if it may not be read."""

    name: str
    kind: str
    value: Cell | None = None
    key: KeyName | None = None
    size: int | None = None


class TimerRow(msgspec.Struct, frozen=True, kw_only=True):
    """A timer. `next_ms` is the time of its next attempt, or None if it has failed."""

    id: str
    method: str
    arguments: Cell
    due_ms: int
    next_ms: float | None
    attempts: int
    error: Cell
    traceback: Cell


class ObjectPage(msgspec.Struct, frozen=True, kw_only=True):
    """One object, with its first timers. `is_partial` says that it may have further fields."""

    about: ObjectRow
    fields: Sequence[FieldRow]
    pending: Sequence[TimerRow]
    failed: Sequence[TimerRow]
    is_partial: bool


class Entries(msgspec.Struct, frozen=True, kw_only=True):
    """A page of the keys and values of a map. `size` is that of the whole map."""

    about: ObjectRow
    rows: Sequence[tuple[str, Cell]]
    cursor: str | None
    size: int
    is_sorted: bool


class _StoredField(msgspec.Struct):
    slot: str
    form: str
    has_index: bool = False


class _Record(msgspec.Struct):
    """The part of an object's entry `$schema` that names its fields."""

    fields: dict[str, _StoredField] = {}


def objects_page(reader: Reader, query: Mapping[str, str]) -> Page[ObjectRow]:
    """List the objects whose name, `CLASS NAME` or `CLASS:NAME` has the `prefix` of the query.

    An object is listed for its own hash, so on one page only. Release 0.3.0 may have stored only its maps.
    """
    prefix = query.get("prefix", "")
    pattern = f"{KEY_PREFIX}*{escape_glob(prefix).replace(' ', '?', 1)}*"
    page = search(reader, pattern, query.get("cursor"), "hash", partial(_is_named, prefix))
    owners = sorted({owner for key in page.rows if (owner := object_of(key))})
    exists = reader.client.try_all(("EXISTS", each) for each in owners)
    listed = [each for each, has_hash in zip(owners, exists, strict=True) if each in page.rows or not has_hash]
    return with_rows(page, _describe(reader, listed))


def _is_named(prefix: str, key: str) -> bool:
    class_name, _, name = (object_of(key) or "").removeprefix(KEY_PREFIX).partition(":")
    return any(each.startswith(prefix) for each in (name, f"{class_name} {name}", f"{class_name}:{name}"))


def _describe(reader: Reader, keys: Sequence[str]) -> list[ObjectRow]:
    ranges = ("-inf", f"({FAILED}"), (FAILED, FAILED)
    counts = reader.client.try_all(("ZCOUNT", f"{key}{MAP_SEPARATOR}{DUE}", *each) for key in keys for each in ranges)
    rows = []
    for key, (pending, failed) in zip(keys, pairs(counts), strict=True):
        class_name, name = map(_name, key.removeprefix(KEY_PREFIX).split(":", 1))
        rows.append(ObjectRow(key=key_name(key), class_name=class_name, name=name, pending=pending, failed=failed))
    return rows


def _name(text: str) -> str:
    return shown_on_one_line(text, KEY_SHOWN_MAX)


def _owner(reader: Reader, key: str) -> str:
    if (owner := object_of(key)) is None:
        raise ConsoleError("This is not the key of an object.", HTTPStatus.NOT_FOUND)
    if not reader.may_read(key):
        raise ConsoleError("NOPERM No permissions to read this key", HTTPStatus.FORBIDDEN)
    return owner


def object_page(reader: Reader, query: Mapping[str, str]) -> ObjectPage:
    """Read the fields and the first timers of the object `key`."""
    client, key = reader.client, _owner(reader, query.get("key", ""))
    start, fields = key + MAP_SEPARATOR, _recorded_fields(reader, key)
    is_partial = client.call("HLEN", key) > SCAN_COUNT_MAX
    stored = [] if is_partial else client.call("HKEYS", key)
    plain = [each for each in stored if not each.startswith("$")]
    maps = [slot for slot, (_, field) in fields.items() if field.form != "plain"]
    if not fields:  # release 0.3.0 keeps no record
        found = search(reader, f"{escape_glob(start)}*", None, "hash")
        maps = [slot for each in found.rows if not (slot := each.removeprefix(start)).startswith("$")]
        is_partial |= found.cursor is not None
    (about,) = _describe(reader, [key])
    if not (stored or maps or is_partial or about.pending or about.failed):
        raise ConsoleError("This object holds no data.", HTTPStatus.NOT_FOUND)
    rows = [
        FieldRow(
            name=_name(fields[slot][0] if slot in fields else slot),
            kind="former dict" if slot in maps else "plain",
            value=value,
        )
        for slot, value in _values(reader, key, plain)
    ]
    for slot, size in zip(maps, client.try_all(("HLEN", start + each) for each in maps), strict=True):
        name, field = fields.get(slot, (slot, _StoredField(slot, "map")))
        kind = "SortedMap" if field.has_index else "Map"
        rows.append(FieldRow(name=_name(name), kind=kind, key=key_name(start + slot), size=size))
    return ObjectPage(
        about=about,
        fields=sorted(rows, key=lambda row: row.name),
        pending=_timers(reader, start, "-inf", f"({FAILED}"),
        failed=_timers(reader, start, FAILED, FAILED),
        is_partial=is_partial,
    )


def _recorded_fields(reader: Reader, key: str) -> dict[str, tuple[str, _StoredField]]:
    """Return the current name and the record of each field, by the name under which it is stored."""
    (text,) = reader.client.try_all([("HGET", key, "$schema")])
    try:
        record = decode_json((text or "{}").encode("latin-1"), _Record)
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return {}
    return {from_text(field.slot): (from_text(name), field) for name, field in record.fields.items()}


def _timers(reader: Reader, start: str, least: str, greatest: str) -> list[TimerRow]:
    client = reader.client
    (found,) = client.try_all(
        [("ZRANGE", start + DUE, least, greatest, "BYSCORE", "LIMIT", 0, PAGE_ROWS, "WITHSCORES")]
    )
    scores, rows = dict(pairs(found or ())), []
    for timer, text in _read(reader, start + TIMERS, list(scores)).items():
        record = decode_timer(text) if isinstance(text, str) else None
        rows.append(
            TimerRow(
                id=_name(timer),
                method=_name(from_text(record.method)) if record else "",
                arguments=_formatted(reader, bytes(record.arguments).decode("latin-1") if record else text),
                due_ms=record.due_ms if record else 0,
                next_ms=None if scores[timer] == FAILED else max(float(scores[timer]), 0),
                attempts=record.attempts if record else 0,
                error=reader.cells.of(from_text(record.error), is_text=True) if record else "",
                traceback=reader.cells.of(from_text(record.traceback), is_text=True) if record else "",
            )
        )
    return rows


def entries_page(reader: Reader, query: Mapping[str, str]) -> Entries:
    """Read a page of the map `key`: in its order if it has one, or the entries whose keys contain `search`."""
    client, key, text, cursor = reader.client, *(query.get(each, "") for each in ("key", "search", "cursor"))
    owner, size = _owner(reader, key), client.call("HLEN", key)
    (indexed,) = client.try_all([("ZCARD", key + ORDER_SUFFIX)])
    if is_sorted := cursor.startswith(_IN_ORDER) or (not (text or cursor) and indexed == size):
        first = parse_offset(cursor.removeprefix(_IN_ORDER) or "0")
        members = client.call("ZRANGE", key + ORDER_SUFFIX, first, first + PAGE_ROWS)
        names = [each.rpartition(NAME_SEPARATOR)[2] for each in members[:PAGE_ROWS]]
        following = f"{_IN_ORDER}{first + PAGE_ROWS}" if len(members) > PAGE_ROWS else None
    else:
        names, following = _search_keys(reader, key, text, cursor, members_per_page(client, key, size))
    rows = [(_name(name), value) for name, value in _values(reader, key, names)]
    return Entries(about=_describe(reader, [owner])[0], rows=rows, cursor=following, size=size, is_sorted=is_sorted)


def _search_keys(reader: Reader, key: str, text: str, cursor: str, rows: int) -> tuple[list[str], str | None]:
    """Return about `rows` names that contain `text`, and the next cursor. The first page begins with `text`."""
    names, count, deadline = set[str](), rows, time.monotonic() + SCAN_TIME_S
    exact = [text] if not cursor else []
    while True:
        options = "MATCH", f"*{escape_glob(text)}*", "COUNT", count
        cursor, found = reader.client.call("HSCAN", key, cursor or "0", *options)
        names.update(found[::2])
        if cursor == "0" or len(names) >= rows or time.monotonic() >= deadline:
            ranked = sorted(names - {text}, key=lambda name: (name.isdecimal() and len(name), name))
            return exact + ranked, None if cursor == "0" else cursor
        if 2 * len(names) < rows:
            count = min(2 * count, SCAN_COUNT_MAX)


def _read(reader: Reader, key: str, names: Sequence[str]) -> dict[str, str | Part]:
    """Return the entries of a hash that exist. A large value is left unread."""
    client = reader.client

    def unread(name: str, size: int) -> Part:
        return reader.cells.unread(f"{key} {name}", size, lambda: _unstamped(client.call("HGET", key, name) or ""))

    sizes = dict(zip(names, client.try_all(("HSTRLEN", key, each) for each in names), strict=True))
    small = [name for name, size in sizes.items() if size and size <= VALUE_BYTES_MAX]
    values = dict(zip(small, client.try_all(("HGET", key, each) for each in small), strict=True))
    found = {name: values[name] if name in values else unread(name, size) for name, size in sizes.items() if size}
    return {name: value for name, value in found.items() if value}


def _values(reader: Reader, key: str, names: Sequence[str]) -> list[tuple[str, Cell]]:
    return [(name, _formatted(reader, value)) for name, value in _read(reader, key, names).items()]


def _unstamped(value: str) -> str:
    return stamped[1] if (stamped := _STAMPED.fullmatch(value)) else value


def _formatted(reader: Reader, value: str | Part) -> Cell:
    """Return stored JSON without its stamp, and indented unless it is short or deep. Other text stays as it is."""
    if isinstance(value, Part):
        return value
    text = _unstamped(value)
    indent = 2 if len(text) > _LINE_BYTES and _depth(text) <= _INDENTED_DEPTH_MAX else 0
    try:
        return reader.cells.built(
            lambda: msgspec.json.format(text.encode("latin-1"), indent=indent).decode("latin-1"), is_text=True
        )
    except msgspec.DecodeError, RecursionError:
        return reader.cells.of(text)


def _depth(text: str) -> int:
    """Return the deepest nesting of JSON."""
    return max(accumulate(1 if each in "[{" else -1 for each in _NOT_BRACKETS.sub("", text)), default=0)
