"""Who may run next in virtual time, and what happens when: the least that all else stands on."""

from __future__ import annotations

import heapq
from collections.abc import Callable
from itertools import count
from typing import Final, Protocol, TypeVar

from messages.ids import NodeId

T = TypeVar("T")


class Schedulable(Protocol):
    """The process whose actors are scheduled, as far as the schedule must know it."""

    @property
    def name(self) -> NodeId:
        """The replica's."""

    @property
    def is_dead(self) -> bool:
        """Whether it has ended."""

    @property
    def is_paused(self) -> bool:
        """Whether it stands still."""

    def park(self, mailbox: AnyMailbox) -> None:
        """It stands still, and this actor would have been next."""

    def is_hung(self, mailbox: AnyMailbox) -> bool:
        """Whether this actor waits for a disk that hangs; it is kept until that is over."""

    def begins_commit(self, mailbox: AnyMailbox, draw: Callable[[], float]) -> bool:
        """Whether this actor is about to write to the disk, and waits for it until `wakes_at`."""


class AnyMailbox(Protocol):
    """A mailbox, whatever its messages are."""

    name: str
    needs_disk: bool
    """Whether its actor writes to a disk, and waits for it."""
    wakes_at: float
    is_rested: bool

    @property
    def node(self) -> Schedulable:
        """Whose it is."""

    @property
    def told(self) -> int:
        """How many messages wait in it that actors told."""

    def take(self) -> None:
        """Let the actor handle the oldest message."""

    def holds(self, kind: type[object]) -> bool:
        """Whether a message of this class waits in it."""

    def begins_with(self, kind: type[object]) -> bool:
        """Whether the oldest message is of this class."""


class Schedule:
    """The time, in seconds since the run began; the mailboxes from which somebody may take; and what is to happen."""

    def __init__(self) -> None:
        self.now = 0.0
        self.ready: Final[list[AnyMailbox]] = []
        self._events: Final[list[tuple[float, int, Callable[[object], None], object]]] = []
        self._order: Final = count()

    def at(self, time_s: float, event: Callable[[T], None], value: T) -> None:
        """Have `event` happen at `time_s`, or now if that is past."""
        due = time_s if time_s > self.now else self.now
        heapq.heappush(self._events, (due, next(self._order), event, value))  # type: ignore[misc]  # they fit
