"""What a command refuses, in the words of Redis: clients make their exceptions of the first one."""

from typing import Final

from kvstore.resp.text import integer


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
