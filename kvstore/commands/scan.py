"""Going through keys, fields or members some at a time, while others change them."""

import re
from collections.abc import Iterable
from typing import Final

from kvstore.execution import collections, errors
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, CommandError, parse_integer
from kvstore.execution.glob import matcher
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.records import HASH, SET, SORTED_SET
from kvstore.keyspace.scan_cursor import SCAN_POSITIONS
from kvstore.resp import replies
from kvstore.resp.text import ascii_lower

_NUMBER: Final = re.compile(r"(?P<sign>[+-]?)(?P<digits>[0-9]{1,20})|")
_SCANNED_MAX: Final = 1000
"""A step looks at no more, whatever COUNT says, so that nobody waits long for it."""


def scan(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]; a cursor is a place in the database's order."""
    start = _cursor(arguments[1])
    options = _options(arguments[2:], {"match", "count", "type"})
    matches, wanted = matcher(options.get("match", "*")), options.get("type")
    found, next_start = state.scan_keys(start, _count(options))
    return _step(next_start, (key for key, type_ in found if matches(key) and wanted in {None, type_}))


def hscan(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """HSCAN key cursor [MATCH pattern] [COUNT count]."""
    return _scan_members(state, arguments, HASH)


def sscan(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SSCAN key cursor [MATCH pattern] [COUNT count]."""
    return _scan_members(state, arguments, SET)


def zscan(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZSCAN key cursor [MATCH pattern] [COUNT count]."""
    return _scan_members(state, arguments, SORTED_SET)


def _scan_members(state: ExecutionContext, arguments: tuple[str, ...], type_: str) -> Outcome:
    """Where there is no such key, nobody looks at the options."""
    _, key, cursor, *rest = arguments
    start, there = _cursor(cursor), collections.under(state, key, type_)
    if not there.count:
        return _step(0, ())
    options = _options(tuple(rest), {"match", "count"})
    matches = matcher(options.get("match", "*"))
    names, next_start = there.scan(start, _count(options))
    found = filter(matches, names)
    if type_ == SET:
        return _step(next_start, found)
    return _step(next_start, (word for name in found for word in (name, there.get(name) or "")))


def _step(next_start: int, found: Iterable[str]) -> Outcome:
    return replies.array([replies.bulk(str(next_start)), errors.array(map(replies.bulk, found))]), UNCHANGED


def _cursor(text: str) -> int:
    """Any number of 64 bits, as C reads it; the scan is over behind the last place."""
    number = _NUMBER.fullmatch(text)
    if number is None or int(number["digits"] or 0) >= 2**64:
        raise CommandError("ERR invalid cursor")
    return SCAN_POSITIONS if number["sign"] == "-" else min(int(number["digits"] or 0), SCAN_POSITIONS)


def _count(options: dict[str, str]) -> int:
    return min(int(options.get("count", "10")), _SCANNED_MAX)


def _options(arguments: tuple[str, ...], allowed: set[str]) -> dict[str, str]:
    options: dict[str, str] = {}
    for name, value in zip(arguments[::2], (*arguments[1::2], None), strict=False):
        option = ascii_lower(name)
        if value is None or option not in allowed:
            raise CommandError(SYNTAX)
        if option == "count" and parse_integer(value) < 1:
            raise CommandError(SYNTAX)
        options[option] = ascii_lower(value) if option == "type" else value
    return options
