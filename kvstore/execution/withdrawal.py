"""The rules for a request whose client has timed out: it executes, unless its reply may be the only copy of a job.

These heuristics are no promise. They begin when a client leaves a stall after 1 s (a pop) or 3.5 s (a script):

1. Its pop is withdrawn, and so is a whole transaction with a pop.
2. Its script is dropped if it is resent: the identical call arrives after the departure. One call replaces one other.
   A call on a new connection waits for its login, so it tells the leader how long it has waited, and after a stall the
   leader lets such calls arrive before it goes on (`Turns.pause_for_logins`).
3. Its script is discarded if the reply `carries_data`, and a transaction with it also if a command fails. The entry
   of a script that returns data after over 1 s is held, to see whether its client stays (`EntrySlot`).
4. A session's request ends before a withdrawn command. A proxy whose client still waits sends the rest again.

A job is still lost in the middle of a pipeline, in a request that the proxy shares with a waiting client, or if the
client leaves during a shorter script, another's transaction with `WATCH`, or the commit.
"""

import re
from collections.abc import Container, Iterator
from itertools import takewhile
from typing import Final, cast

from msgspec import UNSET

from kvstore.lua.engine import CommandCallback
from messages.kvstore.call import Call
from protocol.resp.replies import Protocol
from protocol.resp.text import ascii_lower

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


def wanted_parts(call: Call, discarded: Call | None) -> tuple[Call, ...]:
    """Return an abandoned request's parts before the first pop, or the script that was `discarded` already."""
    return tuple(takewhile(lambda part: part is not discarded and not has_command(part, POPS), parts_of(call)))
