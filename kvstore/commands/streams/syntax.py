"""Parsers for the arguments that stream commands share, and encoders for their replies."""

import re
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final

from kvstore.commands.streams.stream import Stream
from kvstore.execution.errors import CommandError
from kvstore.keyspace.stream_records import ID_MAX, PART_MAX, id_text, make_id
from protocol.resp import replies
from protocol.resp.text import integer

INVALID_ID: Final = "ERR Invalid stream ID specified as stream command argument"
_ID: Final = re.compile(r"\s*\+?(\d+)(?:-\s*\+?(\d+))?", re.ASCII)
_ID_CHARACTERS_MAX: Final = 127


def id_or_none(text: str, default_sequence: int = 0) -> int | None:
    """Parse an ID such as `5-1` or `5`; return None if it is invalid."""
    match = _ID.fullmatch(text) if len(text) <= _ID_CHARACTERS_MAX else None
    if match is None:
        return None
    milliseconds, sequence = int(match[1]), int(match[2] or default_sequence)
    return make_id(milliseconds, sequence) if max(milliseconds, sequence) <= PART_MAX else None


def parse_id(text: str, default_sequence: int = 0) -> int:
    """Parse an ID such as `5-1` or `5`, or raise `CommandError`."""
    id_ = id_or_none(text, default_sequence)
    if id_ is None:
        raise CommandError(INVALID_ID)
    return id_


def parse_bound(text: str, default_sequence: int = 0) -> int:
    """Parse an ID, or `-` or `+` for the smallest or largest one."""
    if text in {"-", "+"}:
        return 0 if text == "-" else ID_MAX
    return parse_id(text, default_sequence)


def parse_start(text: str) -> int:
    """Parse the start of a range into the first ID that it includes; a leading `(` excludes the given ID."""
    start = parse_id(text[1:]) + 1 if text.startswith("(") else parse_bound(text)
    if start > ID_MAX:
        raise CommandError("ERR invalid start ID for the interval")
    return start


def parse_end(text: str) -> int:
    """Parse the end of a range into the last ID that it includes; a leading `(` excludes the given ID."""
    end = parse_id(text[1:], PART_MAX) - 1 if text.startswith("(") else parse_bound(text, PART_MAX)
    if end < 0:
        raise CommandError("ERR invalid end ID for the interval")
    return end


def parse_number(text: str, error: str) -> int:
    """Parse a 64-bit integer, or raise `CommandError` with this text."""
    number = integer(text)
    if number is None:
        raise CommandError(error)
    return number


def subcommand_error(arguments: tuple[str, ...]) -> CommandError:
    """Return the error for a subcommand with invalid options."""
    command, subcommand = arguments[0].upper(), arguments[1]
    return CommandError(f"ERR unknown subcommand or wrong number of arguments for '{subcommand}'. Try {command} HELP.")


def limited[T](items: Iterable[T], count: int) -> Iterator[T]:
    """Iterate over the first `count` items, or over all if `count` is 0."""
    return islice(items, count or None)


def id_reply(id_: int) -> str:
    """Encode an ID."""
    return replies.bulk(id_text(id_))


def entry_reply(stream: Stream, id_: int) -> str:
    """Encode an entry as its ID and its fields; a deleted entry has null for fields."""
    return f"*2\r\n{id_reply(id_)}{stream.entry(id_) or replies.null_array(stream.context.protocol)}"


def entries_reply(stream: Stream, ids: Iterable[int]) -> str:
    """Encode the entries with these IDs as an array."""
    return replies.bounded_array(entry_reply(stream, id_) for id_ in ids)
