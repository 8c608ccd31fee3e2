"""The replicated function libraries: their records, and the checks for adding one."""

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Final, NamedTuple

import msgspec

from kvstore.execution.errors import CommandError
from kvstore.keyspace.records import FUNCTION, LIBRARY
from messages.snapshot import Change
from protocol.resp.parser import split_inline
from protocol.resp.text import ascii_lower
from util.work import BYTES_PER_UNIT, WORK

FUNCTIONS_MAX: Final = 5000
LIBRARIES_BYTES_MAX: Final = 4_000_000
"""Maximum total size in bytes of the records of all libraries and functions."""
FUNCTION_NAME_BYTES_MAX: Final = 1000
"""Maximum length in bytes of a function's name, and of the first line of a library, which holds its name."""

_NAME: Final = re.compile(r"[A-Za-z0-9_]+")


class Function(msgspec.Struct, frozen=True, omit_defaults=True):
    """The metadata of a function, which its record holds as JSON."""

    name: str
    description: str | None = None
    flags: tuple[str, ...] = ()
    library: str = ""
    digest: str = ""
    """The SHA-1 digest of the library's code."""


class Library(NamedTuple):
    """A library's name, its code including the first line, and the functions that the code registers."""

    name: str
    code: str
    functions: Sequence[Function]


_decoder: Final = msgspec.json.Decoder(Function)


def function_record(name: str) -> str:
    """Return the name of a function's record. Function names ignore case; library names do not."""
    return FUNCTION + ascii_lower(name)


def decode_function(content: str) -> Function:
    """Decode a function's record."""
    return _decoder.decode(content)


def codes(records: Mapping[str, str]) -> dict[str, str]:
    """Return the code of each library in `records`, by library name and in that order."""
    WORK.units += len(records)
    return {name.removeprefix(LIBRARY): records[name] for name in sorted(records) if name.startswith(LIBRARY)}


def decode_all(records: Mapping[str, str]) -> list[Library]:
    """Decode the records of all libraries and functions. Both are sorted by name."""
    found = codes(records)
    functions: dict[str, list[Function]] = {name: [] for name in found}
    for name in sorted(records):
        if name.startswith(FUNCTION):
            WORK.units += 1 + len(records[name]) // BYTES_PER_UNIT
            function = decode_function(records[name])
            functions[function.library].append(function)
    return [Library(name, code, functions[name]) for name, code in found.items()]


def parse_name(code: str) -> str:
    """Return a library's name from the first line of its code, such as `#!lua name=locks`."""
    if not code.startswith("#!"):
        raise CommandError("ERR Missing library metadata")
    end = code.find("\n", 0, FUNCTION_NAME_BYTES_MAX + 1)
    words = None if end < 0 else split_inline(code[:end])
    if not words:
        raise CommandError("ERR Invalid library metadata")
    name = None
    for word in words[1:]:
        if not ascii_lower(word).startswith("name="):
            raise CommandError(f"ERR Invalid metadata value given: {word}")
        if name is not None:
            raise CommandError("ERR Invalid metadata value, name argument was given multiple times")
        name = word.partition("=")[2]
    if name is None:
        raise CommandError("ERR Library name was not given")
    if not _NAME.fullmatch(name):
        raise CommandError(
            "ERR Library names can only contain letters, numbers, or underscores(_) "
            "and must be at least one character long"
        )
    if ascii_lower(words[0]) != "#!lua":
        raise CommandError(f"ERR Engine '{words[0][2:]}' not found")
    return name


def without(records: Mapping[str, str], names: Iterable[str]) -> dict[str, str]:
    """Return `records` without the named libraries and their functions."""
    remaining = dict(records)
    removed = {name for name in names if remaining.pop(LIBRARY + name, None) is not None}
    for library in decode_all(records) if removed else ():
        for function in library.functions if library.name in removed else ():
            del remaining[function_record(function.name)]
    return remaining


def add(records: dict[str, str], library: Library) -> None:
    """Add a new library to `records`. Raise `CommandError` if the name of one of its functions is taken."""
    records[LIBRARY + library.name] = library.code
    for function in library.functions:
        if len(function.name) > FUNCTION_NAME_BYTES_MAX:
            raise CommandError(f"ERR function name is too long (maximum {FUNCTION_NAME_BYTES_MAX} bytes)")
        if function_record(function.name) in records:
            raise CommandError(f"ERR Function {function.name} already exists")
        records[function_record(function.name)] = msgspec.json.encode(function).decode()


def check_limits(functions: int, size: int) -> None:
    """Raise `CommandError` if this number of functions or size in bytes is too large for all libraries together."""
    if functions > FUNCTIONS_MAX or size > LIBRARIES_BYTES_MAX:
        raise CommandError(
            f"ERR function libraries are too large (maximum {FUNCTIONS_MAX} functions and {LIBRARIES_BYTES_MAX} bytes "
            "in total); use FUNCTION DELETE to free space"
        )


def changes_between(old: Mapping[str, str], new: Mapping[str, str]) -> list[Change]:
    """Return the changes that turn the records `old` into `new`. Raise `CommandError` if `new` exceeds the limits."""
    check_limits(sum(name.startswith(FUNCTION) for name in new), sum(map(len, new.values())))
    WORK.units += len(old) + len(new)
    return [(name, new.get(name)) for name in sorted({*old, *new}) if old.get(name) != new.get(name)]
