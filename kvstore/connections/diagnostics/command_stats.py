"""Counters of calls, durations and errors, for the `commandstats` and `errorstats` sections of INFO."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from kvstore.commands.table import COMMANDS, find
from kvstore.execution.errors import CommandError
from kvstore.execution.spec import Command
from protocol.resp.text import ascii_lower

ERROR_CODES_MAX: Final = 128
"""Maximum number of distinct error codes. Scripts can return any code; further ones count only towards the total."""
_CODE_BYTES_MAX: Final = 32


@dataclass(slots=True)
class CommandCounts:
    """The counters of one command. `rejected` calls never ran; `failed` ones are among the `calls`."""

    calls: int = 0
    seconds: float = 0.0
    rejected: int = 0
    failed: int = 0


class CommandStats:
    """The counters of all commands and error codes since the node started, or since CONFIG RESETSTAT."""

    def __init__(self) -> None:
        self._by_name: Final[defaultdict[str, CommandCounts]] = defaultdict(CommandCounts)
        self.by_spelling: Final[dict[str, CommandCounts]] = {}
        """A cache for `of`, by first argument. It omits subcommands, blocking commands, EXEC and the flushes."""
        self._errors: Final[Counter[str]] = Counter()
        self.error_count = 0

    def reset(self) -> None:
        """Set all counters to zero."""
        self._by_name.clear()
        self.by_spelling.clear()
        self._errors.clear()
        self.error_count = 0

    def of(self, arguments: Sequence[str]) -> CommandCounts:
        """Return the counters for a request. Those of an unknown command are not reported."""
        spelling = arguments[0]
        if spelling in self.by_spelling:
            return self.by_spelling[spelling]
        command = COMMANDS.get(ascii_lower(spelling))
        if command is None:
            return CommandCounts()
        if command.subcommands:
            with suppress(CommandError):
                command = find(tuple(arguments))
        elif spelling in {command.name, command.name.upper()} and not _needs_inspection(command):
            self.by_spelling[spelling] = self._by_name[command.name]
        return self._by_name[command.name]

    def count_error(self, reply: str) -> None:
        """Count an encoded error reply by its first word."""
        self.error_count += 1
        code = reply[1 : _CODE_BYTES_MAX + 1].partition(" ")[0].partition("\r")[0]
        if code.isascii() and code.isalnum() and (code in self._errors or len(self._errors) < ERROR_CODES_MAX):
            self._errors[code] += 1

    def commandstats(self) -> dict[str, object]:
        """Return the fields of INFO COMMANDSTATS."""
        return {
            f"cmdstat_{name}": f"calls={each.calls},usec={int(each.seconds * 1e6)},"
            f"usec_per_call={each.seconds * 1e6 / (each.calls or 1):.2f},"
            f"rejected_calls={each.rejected},failed_calls={each.failed}"
            for name, each in sorted(self._by_name.items())
        }

    def errorstats(self) -> dict[str, object]:
        """Return the fields of INFO ERRORSTATS."""
        return {f"errorstat_{code}": f"count={count}" for code, count in sorted(self._errors.items())}


def _needs_inspection(command: Command) -> bool:
    """Return True if recording a call of this command needs more than its name."""
    return command.name in {"exec", "flushall", "flushdb", "swapdb"} or "blocking" in command.flags


def errors_in(replies: str) -> Iterator[tuple[int, str]]:
    """Yield the errors among consecutive encoded replies, each with its position. Nested errors are not yielded."""
    last = replies.rfind("\r\n-") + 2
    for position, reply in enumerate(split_replies(replies, last)):
        if reply[0] == "-":
            yield position, reply


def split_replies(replies: str, last: int) -> Iterator[str]:
    """Yield consecutive encoded replies, as long as their parts begin at the offset `last` or before it."""
    at, start, missing = 0, 0, 1
    while at <= last and at < len(replies):
        kind, end = replies[at], replies.index("\r\n", at)
        head, at, missing = replies[at + 1 : end], end + 2, missing - 1
        if kind in "$=" and head != "-1":
            at += int(head) + 2
        elif kind in "*~%" and head != "-1":
            missing += int(head) * (2 if kind == "%" else 1)
        if not missing:
            yield replies[start:at]
            start, missing = at, 1
