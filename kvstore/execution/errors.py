"""What a command refuses, in the words of Redis: clients make their exceptions of the first one.

Answers that are made of many parts, each of which may be long.
"""

from collections.abc import Iterable
from typing import Final

from kvstore.resp import replies
from kvstore.resp.text import integer
from messages.sizes import PART_BYTES_MAX


class CommandError(Exception):
    """A client's mistake: it is told, and nothing is changed."""


class TooLargeError(Exception):
    """No message between nodes could hold what a request changes, or is answered: all of it is refused."""


WRONG_TYPE: Final = "WRONGTYPE Operation against a key holding the wrong kind of value"
NOT_AN_INTEGER: Final = "ERR value is not an integer or out of range"
SYNTAX: Final = "ERR syntax error"
OUT_OF_MEMORY: Final = "OOM command not allowed when used memory > 'maxmemory'."


def wrong_arity(name: str) -> CommandError:
    """The command does not take so many arguments."""
    return CommandError(f"ERR wrong number of arguments for '{name}' command")


def parse_integer(text: str) -> int:
    """An argument that must be an integer."""
    number = integer(text)
    if number is None:
        raise CommandError(NOT_AN_INTEGER)
    return number


def positive(text: str) -> int:
    """An argument that must be an integer, and not negative."""
    number = integer(text)
    if number is None or number < 0:
        raise CommandError("ERR value is out of range, must be positive")
    return number


def bounded(parts: Iterable[str]) -> list[str]:
    """All parts of an answer, in order; `TooLargeError` as soon as that is more than any answer may be."""
    made: list[str] = []
    size = 0
    for part in parts:
        size += len(part)
        if size > PART_BYTES_MAX:
            raise TooLargeError(
                f"ERR the answer has more than {PART_BYTES_MAX} bytes, so nothing was done: ask for less"
            )
        made.append(part)
    return made


def array(parts: Iterable[str]) -> str:
    """Answer all of them, in order."""
    return replies.array(bounded(parts))
