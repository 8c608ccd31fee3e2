"""What Consensus and the store say to each other: who leads, what the log is to hold, which reads may be served."""

from dataclasses import dataclass
from typing import TypeAlias

from messages.batch import Batch
from messages.ids import Instant, LogIndex, NodeId, Term
from messages.members import Configured, Ruled, Surveyed
from messages.message import Message
from messages.versions import FIRST


@dataclass(frozen=True, slots=True, kw_only=True)
class Leadership(Message):
    """From now on `leader` leads `term`, or nobody is known to; told behind all that was committed before."""

    term: Term
    leader: NodeId | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Propose(Message):
    """Append `batch`, if this replica still leads `term` and its log still ends at `after`: it was worked out on that.

    Otherwise nothing happens, and the store hears of it by `Leadership`. Where the cluster is not at the version of the
    data that the batch `needs`, the entry that raises it takes this place, and the batch is worked out anew.
    `at` is the latest time that the store knows; trails of older releases have none.
    """

    term: Term
    after: LogIndex
    batch: Batch
    needs: int = FIRST
    at: Instant = Instant(0.0)  # noqa: RUF009


@dataclass(frozen=True, slots=True, kw_only=True)
class Usable(Message):
    """What is new up to this `version` of the data may be used: all members know it.

    Why it is no newer one is in the middle of a sentence; nothing where this replica knows none.
    """

    version: int = FIRST
    obstacle: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Confirm(Message):
    """Say `Confirmed` when this replica is known to lead `term` at `at` or later (Raft §8)."""

    term: Term
    number: int
    at: Instant


@dataclass(frozen=True, slots=True, kw_only=True)
class Confirmed(Message):
    """It was so when the store asked for the confirmation `number`."""

    term: Term
    number: int


@dataclass(frozen=True, slots=True, kw_only=True)
class HandedOver(Message):
    """What a `HandOver` has come to, told once: `leader` leads now, as far as is known.

    It is this replica itself when nobody has taken over, and None when nobody was heard of in time.
    """

    leader: NodeId | None


ForSuperior: TypeAlias = HandedOver | Configured | Ruled | Surveyed
"""What whoever runs a replica is told by it."""
