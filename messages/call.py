"""What a client of the Redis protocol asks for, once its bytes are read."""

from dataclasses import dataclass
from typing import Final, Literal

from msgspec import UNSET, Struct, UnsetType

from messages.message import Message, with_dataclass_fields

OLD_MAX_S: Final = 5.0
"""So old an answer may be at most where that was asked for."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Watched(Message):
    """A key of a database, and the number of its last change when it was looked at; `0` when there was no such key."""

    db: int
    key: str
    number: str


@with_dataclass_fields
class Call(Struct, frozen=True, kw_only=True):
    """One command: the database that its connection has selected, the version of RESP for the answer, name, arguments.

    Text has a character for each byte (Latin-1).
    """

    db: int
    protocol: Literal[2, 3]
    arguments: tuple[str, ...]
    transaction: "Transaction | None" = None
    """What EXEC works out."""
    may_be_old: bool | UnsetType = UNSET
    """Whether the node that is asked may answer from what it has applied, as after READONLY."""
    user: str | UnsetType = UNSET
    """Who asks, if it is not `default`: whoever works it out knows what that user may."""

    waits_ms: int | UnsetType = UNSET
    """For how long its client waits until there is something to take; 0: for ever."""

    @property
    def characters(self) -> int:
        """How much it says, with one for each argument, so that what holds many calls can be bounded."""
        characters = 0
        for argument in self.arguments:
            characters += len(argument) + 1
        if self.transaction is not None:
            for each in self.transaction.calls:
                for argument in each.arguments if isinstance(each, Call) else (each,):
                    characters += len(argument) + 1
        return characters


@dataclass(frozen=True, slots=True, kw_only=True)
class Transaction(Message):
    """Calls that take effect together, if none of the watched keys has changed.

    Where the node has an answer already, because no data is concerned, that stands in the place of the call.
    """

    watched: tuple[Watched, ...]
    calls: tuple[Call | str, ...]
