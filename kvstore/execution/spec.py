"""The types of the command table: a command's metadata, its key specifications, and the signature of its handler."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Final, TypeAlias

from kvstore.execution.context import ExecutionContext
from kvstore.execution.notifications import EventRule
from messages.snapshot import Change
from messages.versions import FLOOR

Outcome: TypeAlias = tuple[str, Collection[Change]]
"""The result of a handler: the encoded reply, and the record changes to apply."""

Handler: TypeAlias = Callable[[ExecutionContext, tuple[str, ...]], Outcome]
"""A command handler. It takes the context and the arguments, command name first, and may raise `CommandError`."""


UNCHANGED: Final[tuple[Change, ...]] = ()


@dataclass(frozen=True, slots=True)
class KeySpec:
    """The positions of a command's key arguments: every `step`th from `first` to `last`.

    A `last` of 0 means only `first`; a negative one counts from the end.
    """

    access: str
    """Redis' key flags: `RO`, `RW`, `OW` or `RM`, followed by any of `access`, `update`, `insert` and `delete`."""
    first: int = 1
    last: int = 0
    step: int = 1
    are_counted: bool = False
    """True if the argument at `first` is a `numkeys` count, which the keys follow."""
    follow_streams: bool = False
    """True if the keys are the first half of the arguments after the option `STREAMS`, as in `XREAD`."""
    find: Callable[[tuple[str, ...]], Sequence[int]] | None = None
    """A function from a call to the positions of its keys, for keys that have no fixed position."""
    keyword: str = ""
    """With `find`, the word that precedes the keys, which clients are told to look for from `first` on."""


@dataclass(frozen=True, slots=True)
class Command:
    """A row of the command table."""

    name: str
    """The name in lower case; `command|subcommand` for a subcommand."""
    arity: int
    """The number of arguments, including the name; -N means at least N."""
    flags: str
    """Redis' command flags, such as `write`, `denyoom` (may use more memory) and `no_auth` (allowed before login)."""
    since: str
    """The Redis version that introduced the command; at most 7.2.0 for a command that Redis lacks."""
    summary: str
    run: Handler | None = None
    """The handler; None for a command that the connected node handles locally, because it touches no data."""
    keys: tuple[KeySpec, ...] = ()
    categories: str = ""
    """ACL categories in addition to those that follow from the flags and the group."""
    subcommands: tuple[Command, ...] = ()
    may_write: bool = False
    """True if the command may change replicated state although it lacks the `write` flag, as `EVAL` does."""
    needs: int = FLOOR
    """The data version (of the replicated data's format) that introduced the command or what it writes. The command is
    rejected until the cluster has that version.
    """
    usage: str = ""
    """A subcommand's arguments as `HELP` shows them, such as `<key> [SAMPLES <count>]`."""
    events: EventRule | None = None
    """The rule for the command's keyspace events, from `notifications`. Required with the `write` flag."""

    def __post_init__(self) -> None:
        """Check that a write command declares its events, and add `HELP` to the subcommands, if there are any."""
        if "write" in self.flags and self.events is None:
            raise TypeError(
                f"the write command {self.name!r} must declare its keyspace events: add events=emits(CLASS, NAME), "
                "BY_HANDLER, NO_EVENTS or another rule from kvstore/execution/notifications.py"
            )
        name = f"{self.name}|help"
        if self.subcommands and all(each.name != name for each in self.subcommands):
            row = Command(name, 2, "loading stale", self.since, "List the subcommands")
            object.__setattr__(self, "subcommands", (*self.subcommands, row))

    def takes(self, count: int) -> bool:
        """Return True if `count` arguments, including the name, satisfy the arity."""
        return count == self.arity or (self.arity < 0 and count >= -self.arity)
