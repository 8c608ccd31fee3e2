"""What a command refuses, in the words of Redis: clients make their exceptions of the first one.

Answers that are made of many parts, each of which may be long.
"""

from collections.abc import Iterable
from typing import Final

from kvstore.resp import replies
from kvstore.resp.text import integer
from messages.sizes import PART_BYTES_MAX


class Refusal(Exception):  # noqa: N818 - nothing went wrong here
    """A client's mistake: it is told, and nothing is changed."""


class TooLarge(Exception):  # noqa: N818 - nothing went wrong here
    """No message between nodes could hold what a request changes, or is answered: all of it is refused."""


WRONG_TYPE: Final = "WRONGTYPE Operation against a key holding the wrong kind of value"
NOT_AN_INTEGER: Final = "ERR value is not an integer or out of range"
SYNTAX: Final = "ERR syntax error"
FULL: Final = "OOM command not allowed when used memory > 'maxmemory'."


def wrong_number(name: str) -> Refusal:
    """The command does not take so many arguments."""
    return Refusal(f"ERR wrong number of arguments for '{name}' command")


def whole(text: str) -> int:
    """An argument that must be an integer."""
    number = integer(text)
    if number is None:
        raise Refusal(NOT_AN_INTEGER)
    return number


def positive(text: str) -> int:
    """An argument that must be an integer, and not negative."""
    number = integer(text)
    if number is None or number < 0:
        raise Refusal("ERR value is out of range, must be positive")
    return number


def bounded(parts: Iterable[str]) -> list[str]:
    """All parts of an answer, in order; `TooLarge` as soon as that is more than any answer may be."""
    made: list[str] = []
    size = 0
    for part in parts:
        size += len(part)
        if size > PART_BYTES_MAX:
            raise TooLarge(f"ERR the answer has more than {PART_BYTES_MAX} bytes, so nothing was done: ask for less")
        made.append(part)
    return made


def array(parts: Iterable[str]) -> str:
    """Answer all of them, in order."""
    return replies.array(bounded(parts))
