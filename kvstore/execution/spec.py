"""What is known of a command, whoever works it out."""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import Final, TypeAlias

from kvstore.execution.context import ExecutionContext
from messages.snapshot import Change
from messages.versions import FIRST

Outcome: TypeAlias = tuple[str, Collection[Change]]
"""The answer, and what changes."""

Run: TypeAlias = Callable[[ExecutionContext, tuple[str, ...]], Outcome]
"""A command's function: from the state and the arguments, its own name first; it may raise `Refusal`."""

REDIS_VERSION: Final = "7.2.4"
"""Clients choose by it what they may ask for."""

UNCHANGED: Final[tuple[Change, ...]] = ()


@dataclass(frozen=True, slots=True)
class KeySpec:
    """Which arguments are keys: from `first` to `last` (0: `first` alone; negative: from the end), every `step`th."""

    access: str
    """What becomes of them, in Redis' words: `RO`, `RW`, `OW` or `RM`, then `access`, `update`, `insert`, `delete`."""
    first: int = 1
    last: int = 0
    step: int = 1
    are_counted: bool = False
    """Whether `first` says how many there are, and they stand behind it."""


@dataclass(frozen=True, slots=True)
class Command:
    """A row of the table of commands."""

    name: str
    """In lower case; that of a subcommand stands behind its command's and `|`."""
    arity: int
    """How many arguments there are, the name included; negative: at least so many."""
    flags: str
    """In Redis' words: `write`; `denyoom` for what grows; `no_auth` for what needs no password."""
    since: str
    """The version of Redis that had it first."""
    summary: str
    run: Run | None = None
    """None for what the node answers by itself, because it concerns no data."""
    keys: tuple[KeySpec, ...] = ()
    categories: str = ""
    """Those of access control, in Redis' words, that follow neither from the flags nor from the group."""
    subcommands: tuple["Command", ...] = ()
    may_write: bool = False
    """Whether it may change something though it has no flag `write`."""
    needs: int = FIRST
    """The version of the data that has what it writes, or that came with it: only nodes that know it can run it."""

    def takes(self, count: int) -> bool:
        """Whether `count` arguments, the name included, are as many as there should be."""
        return count == self.arity or (self.arity < 0 and count >= -self.arity)
