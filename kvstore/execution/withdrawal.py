"""The rules for a request whose client has timed out: it executes, unless its reply may be the only copy of a job.

For a pop, that is known beforehand. A script is tried, and is discarded if its reply carries data.
"""

import re
from collections.abc import Container, Iterator
from typing import Final, cast

from msgspec import UNSET

from kvstore.lua.engine import CommandCallback
from kvstore.resp.replies import Protocol
from kvstore.resp.text import ascii_lower
from messages.kvstore.call import Call

_POPS: Final = """
    blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin lmove lmpop lpop rpop rpoplpush spop xreadgroup zmpop
    zpopmax zpopmin
"""
POPS: Final = frozenset(_POPS.split())
SCRIPT_CALLS: Final = frozenset({"eval", "evalsha", "fcall"})

_STRING: Final = re.compile(r"^[$=](?!-1\r|0\r|2\r\nOK\r)", re.MULTILINE)
_NUMBER_IN_LIST: Final = re.compile(r"\n:(?:[2-9]|1\d)")
_NUMBER_OR_STATUS: Final = re.compile(r"^[:+](.*)\r$", re.MULTILINE)
_ACKNOWLEDGEMENTS: Final = frozenset({"", "0", "1", "OK"})
_NOTED_CHARACTERS_MAX: Final = 100_000


class WithdrawnError(Exception):
    """A client has timed out, and its reply has data, or its transaction is incomplete; the request is rolled back."""


def has_string(reply: str) -> bool:
    """Return True if a reply has a string other than `OK` and the empty one. Up to the first, RESP is only lines."""
    return _STRING.search(reply) is not None


def has_error(reply: str) -> bool:
    """Return True if a transaction's reply has an error. A line of a string may pass for one, which is harmless."""
    return "\r\n-" in reply


def carries_data(reply: str) -> bool:
    """Return True if a script's reply has a string, or a list with a number above 1, which may be the ID of a job."""
    return has_string(reply) or _NUMBER_IN_LIST.search(reply) is not None


class ValuesRead:
    """The first strings that a script reads, if its client has left before it began.

    A number or status in its reply is data if it is one of them, such as the ID of a job, and otherwise only a result.
    Other scripts are not watched: a long one whose count happens to equal the ID of a job would never commit.
    """

    def __init__(self) -> None:
        self._lines: Final[set[str]] = set()
        self._room = _NOTED_CHARACTERS_MAX

    def execute(self, execute_command: CommandCallback, protocol: Protocol, arguments: tuple[str, ...]) -> str:
        """Execute one of the script's commands, and note and return its reply."""
        reply = execute_command(protocol, arguments)
        noted = reply[: self._room]
        self._room -= len(noted)
        lines = set(noted.split("\r\n"))  # in RESP, only a string is a line without a prefix
        self._lines.update(lines if ascii_lower(arguments[0]) in POPS else lines - _ACKNOWLEDGEMENTS)
        return reply

    def are_in(self, reply: str) -> bool:
        """Return True if the script's reply has one of these strings as a number or a status."""
        return not self._lines.isdisjoint(_NUMBER_OR_STATUS.findall(reply))


def parts_of(call: Call) -> tuple[Call, ...]:
    """Return the independent commands and transactions of a request. Only a session's request has several."""
    if call.session is not UNSET and call.transaction is not None and call.transaction.is_pipeline is True:
        return cast("tuple[Call, ...]", call.transaction.calls)
    return (call,)


def commands_of(call: Call) -> Iterator[tuple[str, ...]]:
    """Yield the commands of a transaction or of a session's request; of any other request, only the first."""
    if (group := call.transaction) is None or (group.is_pipeline is True and call.session is UNSET):
        yield call.arguments
    else:
        yield from (command for each in group.calls if isinstance(each, Call) for command in commands_of(each))


def has_command(call: Call, names: Container[str]) -> bool:
    """Return True if one of `commands_of` a call has one of these names."""
    return any(ascii_lower(command[0]) in names for command in commands_of(call))


def is_unwanted(part: Call, discarded: Call | None) -> bool:
    """Return True if a part of an abandoned request is withdrawn untried: a pop, or the script that was `discarded`."""
    return part is discarded or has_command(part, POPS)
