"""The console's pages of keys and values. Each reads a bounded amount, whatever the size of the store."""

import re
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final

import msgspec

from protocol.scan_cursor import SCAN_POSITIONS
from server.console.cells import Cell, Cells
from server.console.store_client import ConsoleError, Reply, StoreClient, Words
from server.console.text import KEY_SHOWN_MAX, KeyName, character_end, escaped, key_name, shown_on_one_line
from util.secret_values import masked, secret_end

PAGE_ROWS: Final = 50
SCAN_COUNT_MAX: Final = 1000
SCAN_TIME_S: Final = 0.5
"""Seconds after which a search returns what it has found, and the cursor at which it can continue."""

PREVIEW_BYTES: Final = 120
STRING_PAGE_BYTES: Final = 32_000
COLLECTION_PAGE_BYTES: Final = 1_000_000
"""The size of a page of a collection, if `PAGE_ROWS` of its average members would be larger."""

PREFIXES_MAX: Final = 12

_SORTED: Final = "sorted"
"""The start of a cursor that is a position in the sorted keys, and not one of SCAN."""

_LENGTH: Final = {"string": "STRLEN", "hash": "HLEN", "list": "LLEN", "set": "SCARD", "zset": "ZCARD", "stream": "XLEN"}
_COLUMNS: Final = {
    "string": ("Value",),
    "hash": ("Field", "Value"),
    "list": ("Index", "Element"),
    "set": ("Member",),
    "zset": ("Score", "Member"),
    "stream": ("ID", "Fields"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Reader:
    """A viewer's access to one database. `may_read` tells if the viewer's key patterns allow reading a key."""

    client: StoreClient
    may_read: Callable[[str], bool]
    may_read_all: Callable[[], bool]
    cells: Cells


class Page[T](msgspec.Struct, frozen=True, kw_only=True):
    """Search results. `cursor` continues the search, and is None at its end; `searched` is the share done so far."""

    rows: Sequence[T]
    cursor: str | None
    searched: float
    is_restricted: bool
    """True if the viewer's permissions can hide keys. It does not tell whether there are any."""
    prefixes: Sequence[str] = ()
    total: int | None = None
    """The number of matches, if all are known and the pages are in their order."""


class KeyRow(msgspec.Struct, frozen=True, kw_only=True):
    """A key's description. A field is None if the viewer may not run the command for it; `ttl_ms` is -1 without one."""

    key: KeyName
    type: str | None
    size: int | None
    ttl_ms: int | None
    preview: str | None


class Value(msgspec.Struct, frozen=True, kw_only=True):
    """One page of a key's value, as a table. `cursor` names the next page, if there is one."""

    about: KeyRow
    columns: Sequence[str]
    rows: Sequence[Sequence[Cell]]
    cursor: str | None
    expires_ms: int | None
    """The Unix time at which the key expires; -1 if it does not, and None if the viewer may not ask."""


def search(
    reader: Reader, pattern: str, cursor: str | None, type_: str = "", fits: Callable[[str], bool] = lambda _: True
) -> Page[str]:
    """Find about `PAGE_ROWS` readable keys that match `pattern` and `fits`, from `cursor` on, and sort them.

    SCAN lists even keys that the user may not read, so these are dropped here.
    """
    options = ("MATCH", pattern, *(("TYPE", type_) if type_ else ()))
    position, count, deadline = cursor or "0", PAGE_ROWS, time.monotonic() + SCAN_TIME_S
    found: set[str] = set()
    while True:
        position, keys = reader.client.call("SCAN", position, "COUNT", count, *options)
        found.update(key for key in keys if fits(key) and reader.may_read(key))
        if position == "0" or len(found) >= PAGE_ROWS or time.monotonic() >= deadline:
            following, searched = (None, 1.0) if position == "0" else (position, int(position) / SCAN_POSITIONS)
            return Page(
                rows=sorted(found), cursor=following, searched=searched, is_restricted=not reader.may_read_all()
            )
        if 2 * len(found) < PAGE_ROWS:
            count = min(2 * count, SCAN_COUNT_MAX)


def prefix_pattern(query: Mapping[str, str]) -> str:
    """Return the pattern of the keys with the `prefix` of the query."""
    return escape_glob(query.get("prefix", "")) + "*"


def escape_glob(text: str) -> str:
    """Return the pattern that matches exactly this text."""
    return re.sub(r"[\\*?\[\]]", r"\\\g<0>", text)


def with_rows[T](page: Page[str], rows: Sequence[T]) -> Page[T]:
    """Return the result of `search` with rows that describe its keys."""
    return Page(**{**msgspec.structs.asdict(page), "rows": rows})


def keys_page(reader: Reader, query: Mapping[str, str]) -> Page[KeyRow]:
    """List keys by prefix, with the most common longer prefixes in a sample of them.

    If the sample is the whole database, the pages are sorted. Otherwise they are in the order of SCAN.
    """
    cursor, pattern = query.get("cursor") or f"{_SORTED}0", prefix_pattern(query)
    rest, scanned = reader.client.call("SCAN", 0, "COUNT", SCAN_COUNT_MAX, "MATCH", pattern)
    sample = sorted(set(filter(reader.may_read, scanned)))
    if not cursor.startswith(_SORTED):
        page = search(reader, pattern, cursor)
    elif rest == "0":
        end = parse_offset(cursor.removeprefix(_SORTED)) + PAGE_ROWS
        following = f"{_SORTED}{end}" if end < len(sample) else None
        rows, is_restricted = sample[end - PAGE_ROWS : end], not reader.may_read_all()
        page = Page(rows=rows, cursor=following, searched=1.0, is_restricted=is_restricted, total=len(sample))
    else:
        page = search(reader, pattern, None)
    start = len(query.get("prefix", ""))
    ends = ((key, key.find(":", start, KEY_SHOWN_MAX) + 1) for key in sorted({*sample, *page.rows}))
    common = Counter(key[:end] for key, end in ends if end)
    prefixes = [shown_on_one_line(prefix, KEY_SHOWN_MAX) for prefix in sorted(dict(common.most_common(PREFIXES_MAX)))]
    return with_rows(msgspec.structs.replace(page, prefixes=prefixes), _describe(reader.client, page.rows))


def _describe(client: StoreClient, keys: Sequence[str]) -> list[KeyRow]:
    """Describe the keys that still exist."""
    types = client.try_all(("TYPE", key) for key in keys)
    commands = [_describing(key, type_) for key, type_ in zip(keys, types, strict=True)]
    replies = iter(client.try_all(command for each in commands for command in each.values()))
    rows = []
    for key, type_, asked in zip(keys, types, commands, strict=True):
        found = {name: next(replies) for name in asked}
        size, start = found.get("size"), found.get("start")
        preview = None if start is None else shown_on_one_line(start, PREVIEW_BYTES, size or 0)
        if type_ != "none" and found["ttl"] != -2:  # PTTL's reply for a missing key
            rows.append(KeyRow(key=key_name(key), type=type_, size=size, ttl_ms=found["ttl"], preview=preview))
    return rows


def _describing(key: str, type_: str | None) -> dict[str, Words]:
    commands: dict[str, Words] = {"ttl": ("PTTL", key)}
    if type_ in _LENGTH:
        commands["size"] = (_LENGTH[type_], key)
    if type_ == "string":
        commands["start"] = ("GETRANGE", key, 0, PREVIEW_BYTES)
    return commands


def value_page(reader: Reader, query: Mapping[str, str]) -> Value:
    """Read the page `cursor` of the value of `key`."""
    client, key, cursor = reader.client, query.get("key", ""), query.get("cursor") or "0"
    if not reader.may_read(key):
        raise ConsoleError("NOPERM No permissions to read this key", HTTPStatus.FORBIDDEN)
    type_ = client.call("TYPE", key)
    described = _describe(client, [key])
    if not described or described[0].type != type_:
        raise ConsoleError("This key does not exist.", HTTPStatus.NOT_FOUND)
    (about,) = described
    (expires_ms,) = client.try_all([("PEXPIRETIME", key)])
    if type_ == "string":
        text, following = _string(client, key, parse_offset(cursor))
        cells: list[list[Cell]] = [[text]]
    else:
        rows, following = _members(client, key, type_, cursor, members_per_page(client, key, about.size))
        cells = [[reader.cells.of(each) for each in row] for row in rows]
    return Value(about=about, columns=_COLUMNS[type_], rows=cells, cursor=following, expires_ms=expires_ms)


def members_per_page(client: StoreClient, key: str, size: int | None) -> int:
    """Return the number of members of a collection of `size` that fit on a page."""
    (usage,) = client.try_all([("MEMORY", "USAGE", key)])
    return max(1, min(PAGE_ROWS, COLLECTION_PAGE_BYTES * (size or PAGE_ROWS) // int(usage or 1)))


def parse_offset(cursor: str) -> int:
    """Return the position that a cursor gives as a number."""
    if not re.fullmatch("[0-9]{1,18}", cursor):
        raise ConsoleError("The cursor must be a number.", HTTPStatus.BAD_REQUEST)
    return int(cursor)


def _string(client: StoreClient, key: str, start: int) -> tuple[str, str | None]:
    """Read a page of a string. It divides neither a UTF-8 character nor a secret.

    The page before it is read too, because the string may have changed since `start` was found.
    """
    first, size = max(0, start - STRING_PAGE_BYTES), 3 * STRING_PAGE_BYTES
    while True:
        content = client.call("GETRANGE", key, first, first + size - 1)
        begin = secret_end(content, start - first)
        end = secret_end(content, character_end(content, start - first + STRING_PAGE_BYTES))
        if end < size:  # else a secret may go on
            return escaped(masked(content[begin:end])), str(first + end) if len(content) > end else None
        size *= 2


def _members(
    client: StoreClient, key: str, type_: str, cursor: str, count: int
) -> tuple[Sequence[Sequence[str]], str | None]:
    """Read about `count` members of a collection; return them as rows, and the next cursor."""
    if type_ in {"hash", "set"}:
        cursor, words = client.call("HSCAN" if type_ == "hash" else "SSCAN", key, cursor, "COUNT", count)
        return sorted(pairs(words) if type_ == "hash" else zip(words)), None if cursor == "0" else cursor
    if type_ == "stream":  # here and below, one more is read to learn if another page follows
        entries = client.call("XRANGE", key, cursor, "+", "COUNT", count + 1)
        rows = [(id_, "\n".join(map(": ".join, pairs(fields)))) for id_, fields in entries[:count]]
        return rows, entries[count][0] if len(entries) > count else None
    start = parse_offset(cursor)
    if type_ == "list":
        rows = [(str(at), each) for at, each in enumerate(client.call("LRANGE", key, start, start + count), start)]
    else:
        rows = [(score, each) for each, score in pairs(client.call("ZRANGE", key, start, start + count, "WITHSCORES"))]
    return rows[:count], str(start + count) if len(rows) > count else None


def pairs(words: Sequence[Reply]) -> Iterator[tuple[Reply, Reply]]:
    """Group a flat reply into pairs, such as fields with their values."""
    return zip(words[::2], words[1::2], strict=True)
