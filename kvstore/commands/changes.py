"""Argument parsing and limits of `CHANGES`, the command with which clients read the change feed.

Each change in a reply is a list `[index, key, type, expires, what]`; see `docs/change-feed.md`.

- For a collection, `what` is a flat list of the changed members. Each member is followed by its value, by its score, or
  in a set by `""`. A removed member is followed by nil.
- The elements of a list have stable, sortable names such as `8000000000000006`.
- For a stream, `what` has the entry IDs, each followed by a list of fields and values. Consumer groups are not
  reported.
- If a collection is replaced, it is first reported with the type `none`, and then with its new contents at the same
  index.
- If a large collection is renamed, the change does not list its members. If you use a cursor, they follow in later
  pages.
"""

from typing import Final, NamedTuple

import msgspec
from msgspec import UNSET, UnsetType

from kvstore.execution.errors import SYNTAX, CommandError, parse_integer
from messages.kvstore.store import Cursor, Reads
from protocol.feed_cursor import CURSOR_BLOCK_MS_MAX, FROM_NOW_ON, parse_cursor
from protocol.resp.text import ascii_lower
from protocol.scan_cursor import SCAN_POSITIONS

CHANGED_ENTRIES_MAX: Final = 10_000
CHANGED_CHARACTERS_MAX: Final = 32_000_000
"""Maximum number of entries that a node keeps for the feed, and their maximum size; one entry is always kept."""

RENAMED_MEMBERS_MAX: Final = 1_000
"""Maximum number of members of renamed collections that one entry reports. Larger collections are sent in pages."""


READS_CHARACTERS_MAX: Final = 32_000
"""Maximum length of the keys and fields in `READS`. Every write under the request's prefix is compared with them."""


INDEX_MAX: Final = 2**53 - 1

_decode_reads: Final = msgspec.json.Decoder(dict[str, tuple[str, ...] | None]).decode


class ChangesOptions(NamedTuple):
    """The parsed arguments of `CHANGES`. `since` is the last log index that the client has seen, or None for now."""

    since: int | None
    prefix: str
    block_ms: int | None
    """The time to wait for a change, in milliseconds; 0 means no limit, and None means not to wait."""
    cursor: Cursor | None = None
    """The client's position apart from the index; None if the reply is to hold a plain index instead of a cursor."""
    reads: Reads | UnsetType = UNSET


def parse_changes(arguments: tuple[str, ...]) -> ChangesOptions:
    """Parse CHANGES <index | $ | INITIAL | cursor> [PREFIX prefix] [BLOCK milliseconds] [WITHCURSOR] [READS json].

    `READS` is for watched queries. Its JSON maps the rest of a key after the prefix to fields of its hash, or to null.
    """
    since, cursor = _position(arguments[1])
    prefix, block_ms, reads = "", None, None
    options = iter(arguments[2:])
    for name in map(ascii_lower, options):
        if name == "withcursor":
            cursor = cursor or Cursor()
        elif name == "prefix" and (value := next(options, None)) is not None:
            prefix = value
        elif name == "block" and (value := next(options, None)) is not None:
            block_ms = _positive(value)
        elif name == "reads" and (value := next(options, None)) is not None:
            reads = value
        else:
            raise CommandError(SYNTAX)
    if cursor is not None and block_ms is not None:
        block_ms = min(block_ms or CURSOR_BLOCK_MS_MAX, CURSOR_BLOCK_MS_MAX)
    return ChangesOptions(since, prefix, block_ms, cursor, UNSET if reads is None else _parse_reads(reads, prefix))


def _parse_reads(text: str, prefix: str) -> Reads:
    try:
        if len(text) + text.count(":") * len(prefix) <= READS_CHARACTERS_MAX:
            return tuple((prefix + suffix, fields) for suffix, fields in _decode_reads(text.encode("latin-1")).items())
    except msgspec.DecodeError, UnicodeDecodeError:
        pass
    raise CommandError(SYNTAX)


def parse_message_position(arguments: tuple[str, ...]) -> ChangesOptions:
    """Parse SESSION MESSAGES [position]."""
    parsed = (None, Cursor()) if len(arguments) == 2 else parse_cursor(arguments[2])
    if parsed is None or len(arguments) > 3:
        raise CommandError("ERR invalid position")
    return ChangesOptions(parsed[0], "", None, parsed[1])


def _position(text: str) -> tuple[int | None, Cursor | None]:
    if text == FROM_NOW_ON:
        return None, None
    if ascii_lower(text) == "initial":
        return None, Cursor(pending=((0, SCAN_POSITIONS),))
    if "-" not in text[1:]:
        return _positive(text), None
    if (parsed := parse_cursor(text)) is None:
        raise CommandError("ERR invalid cursor")
    return parsed


def _positive(text: str) -> int:
    number = parse_integer(text)
    if not 0 <= number <= INDEX_MAX:
        raise CommandError("ERR value is out of range, must be positive")
    return number
