"""Command errors in Redis' wording, and the argument parsers that raise them.

Client libraries choose their exception class by the first word of an error.
"""

from typing import Final

from kvstore.lua.supervisor import Cause
from messages.kvstore.sizes import PART_BYTES_MAX
from protocol.resp.replies import TooLargeError
from protocol.resp.text import integer

WRONG_TYPE: Final = "WRONGTYPE Operation against a key holding the wrong kind of value"
NOT_AN_INTEGER: Final = "ERR value is not an integer or out of range"
SYNTAX: Final = "ERR syntax error"
WRITE_TOO_LARGE: Final = f"ERR write is too large (maximum {PART_BYTES_MAX} bytes per request); nothing was changed"
OUT_OF_MEMORY: Final = "OOM command not allowed when used memory > 'maxmemory'."
TOO_NEW: Final = "ERR '{}' is too new for the cluster's data version: update all nodes, and run 'typed-raft upgrade'"


class CommandError(Exception):
    """An error reply to a command, such as a syntax error or a wrong type. The command changes nothing."""


class LimitError(CommandError):
    """A command has reached a limit. A script that fails there is rolled back, and throttled if it is slow."""

    def __init__(self, text: str, cause: Cause = Cause.INNER_LIMIT) -> None:
        super().__init__(text)
        self.cause: Final = cause


class WriteTooLargeError(TooLargeError):
    """The changes of a request are too large."""

    def __init__(self) -> None:
        super().__init__(WRITE_TOO_LARGE)


class ArityError(CommandError):
    """A call has the wrong number of arguments."""


class AccessDeniedError(CommandError):
    """A failed login or a missing permission, with the details for the ACL log.

    `reason` is `auth`, `command`, `key` or `channel`, and `subject` names what was denied. `user` is set for a login.
    """

    def __init__(self, text: str, reason: str, subject: str, user: str = "") -> None:
        super().__init__(text)
        self.reason: Final = reason
        self.subject: Final = subject
        self.user: Final = user


def wrong_arity(name: str) -> CommandError:
    """Return the error for a call with the wrong number of arguments."""
    return ArityError(f"ERR wrong number of arguments for '{name}' command")


def parse_integer(text: str) -> int:
    """Parse an argument as a 64-bit integer, or raise `CommandError`."""
    number = integer(text)
    if number is None:
        raise CommandError(NOT_AN_INTEGER)
    return number


def parse_non_negative(text: str) -> int:
    """Parse an argument as a non-negative 64-bit integer, or raise `CommandError`."""
    number = integer(text)
    if number is None or number < 0:
        raise CommandError("ERR value is out of range, must be positive")
    return number
