"""What an entry of the log holds for clients of the Redis protocol: what their commands change, and were answered."""

from dataclasses import dataclass

from msgspec import Struct

from messages.message import Message, with_dataclass_fields
from messages.snapshot import Change


@with_dataclass_fields
class Answered(Struct, frozen=True, kw_only=True):
    """What the request `number` of the node process `asker` was answered; None where that is too long to be kept.

    Text has a character for each byte (Latin-1).
    """

    asker: str
    number: int
    answer: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Batch(Message):
    """Commands that a leader has worked out on all that was committed before: followers need know no command.

    The answers are for the node that was asked, if it never hears them from the leader.
    """

    changes: tuple[Change, ...]
    answers: tuple[Answered, ...]
